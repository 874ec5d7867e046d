import LiveCodecs
import Protocols
import COpenSSL

/// Why a file or a JWKS URL yields no key of an identity provider. The raw value is the message.
public enum IssuerKeyError: String, Error, Equatable, Sendable, CustomStringConvertible {
    /// Neither PEM nor JSON with keys.
    case missing =
        "holds neither a JWK set nor a public key in PEM, which begins with -----BEGIN PUBLIC KEY-----"
    case certificate =
        "holds a certificate: extract the key with openssl x509 -pubkey -noout -in FILE"
    /// A private key, which only the identity provider may have.
    case secret = "holds a private key: extract the public key with openssl pkey -pubout -in FILE"
    /// A JWK with private parameters, or a symmetric key.
    case secretJWK = "holds a JWK with a secret: only public keys belong here"
    case unsupported =
        "must be an Ed25519 key (EdDSA), a P-256 key (ES256), a P-384 key (ES384) or an RSA key of 2048 bits or more (RS256)"
    case damaged = "holds a damaged key"
    case damagedPEM =
        "holds a damaged key: a PEM block must be complete, with its line breaks, and without indentation or quotes"
    case notUTF8 = "is not text in UTF-8: save the keys as JSON or PEM in UTF-8"
    /// The document is complete, but a key in it is not.
    case invalidJWK = "holds a JWK whose parameters are not a key"
    /// It starts like JSON but does not parse.
    case notJSON = "is not valid JSON, as a JWK set must be"
    case empty = "is a JWK set without a key for signatures"
    /// The provider's metadata (OpenID Connect Discovery, section 3).
    case discovery = "is a discovery document: use the URL in its jwks_uri"
    /// More than `KeySet.maximumCount`.
    case tooMany = "holds more than 100 keys"

    /// True if the source has a complete set of keys, though no usable one. That is not an outage:
    /// the provider has withdrawn its earlier keys.
    public var withdrawsKeys: Bool {
        switch self {
        case .empty, .unsupported, .secretJWK, .invalidJWK, .tooMany: true
        case .missing, .certificate, .secret, .damaged, .damagedPEM, .notUTF8, .notJSON,
            .discovery:
            false
        }
    }

    /// The message, phrased to follow the name of the file.
    public var description: String { rawValue }
}

/// The public key of an identity provider. The key type determines the algorithm (RFC 8725, 3.1).
final class IssuerKey: Equatable, @unchecked Sendable {
    /// The `alg` that a token's header must have (RFC 7518, RFC 8037).
    enum Algorithm: String {
        case eddsa = "EdDSA"
        case es256 = "ES256"
        case es384 = "ES384"
        case rs256 = "RS256"
    }

    /// The `kid`. A key without one, such as a key from PEM, is tried for every token.
    let id: String?
    let algorithm: Algorithm
    /// Immutable, so threads may share it.
    private let raw: OpaquePointer

    /// Reads one block of a PEM file.
    convenience init(pem: PEMBlock) throws(IssuerKeyError) {
        guard pem.label.hasSuffix("PUBLIC KEY") else {
            throw pem.label.hasSuffix("PRIVATE KEY")
                ? .secret : pem.label.hasSuffix("CERTIFICATE") ? .certificate : .missing
        }
        let key = withBIO(pem.bytes) { source in
            PEM_read_bio_PUBKEY(source, nil, { _, _, _, _ in -1 }, nil)
        }
        try self.init(owning: key, id: nil)
    }

    /// Takes the key from a certificate. Its signer and dates are not checked: the source is trusted.
    convenience init(certificate pem: String, id: String) throws(IssuerKeyError) {
        let certificate = withBIO(Array(pem.utf8)) { source in
            PEM_read_bio_X509(source, nil, { _, _, _, _ in -1 }, nil)
        }
        defer { X509_free(certificate) }
        try self.init(owning: certificate.flatMap { X509_get_pubkey($0) }, id: id)
    }

    /// Reads a SubjectPublicKeyInfo in DER (RFC 5280, 4.1).
    convenience init(der: [UInt8], id: String?) throws(IssuerKeyError) {
        let key = der.withUnsafeBufferPointer {
            var start = $0.baseAddress
            return d2i_PUBKEY(nil, &start, $0.count)
        }
        try self.init(owning: key, id: id)
    }

    private init(owning key: OpaquePointer?, id: String?) throws(IssuerKeyError) {
        // The error queue is per thread: a leftover error would fail an unrelated TLS connection.
        defer { ERR_clear_error() }
        guard let key else { throw .damaged }
        guard let algorithm = Self.algorithm(of: key) else {
            EVP_PKEY_free(key)
            throw .unsupported
        }
        self.id = id
        self.algorithm = algorithm
        raw = key
    }

    static func == (a: IssuerKey, b: IssuerKey) -> Bool {
        defer { ERR_clear_error() }
        return a.id == b.id && EVP_PKEY_eq(a.raw, b.raw) == 1
    }

    deinit { EVP_PKEY_free(raw) }

    private static func algorithm(of key: OpaquePointer) -> Algorithm? {
        if EVP_PKEY_is_a(key, "ED25519") == 1 { return .eddsa }
        if EVP_PKEY_is_a(key, "RSA") == 1 { return EVP_PKEY_get_bits(key) >= 2048 ? .rs256 : nil }
        var group = [CChar](repeating: 0, count: 32)
        let hasGroup = EVP_PKEY_get_group_name(key, &group, group.count, nil) == 1
        if hasGroup, strcmp(group, "secp384r1") == 0 { return .es384 }
        return hasGroup && strcmp(group, "prime256v1") == 0 ? .es256 : nil
    }

    /// True if `signature` is a valid signature of `bytes` under this key.
    func verifies(_ bytes: ArraySlice<UInt8>, _ signature: [UInt8]) -> Bool {
        guard let signature = converted(signature) else { return false }
        let context = EVP_MD_CTX_new()
        defer {
            EVP_MD_CTX_free(context)
            ERR_clear_error()
        }
        // Ed25519 does its own hashing.
        let hash =
            algorithm == .eddsa ? nil : algorithm == .es384 ? EVP_sha384() : Algorithms.sha256
        return EVP_DigestVerifyInit(context, nil, hash, nil, raw) == 1
            && bytes.withUnsafeBufferPointer {
                EVP_DigestVerify(context, signature, signature.count, $0.baseAddress, $0.count)
            } == 1
    }

    /// Converts an ECDSA signature to the DER form that OpenSSL expects. A token has the two
    /// integers concatenated, with equal lengths (RFC 7518, 3.4).
    private func converted(_ signature: [UInt8]) -> [UInt8]? {
        guard algorithm == .es256 || algorithm == .es384 else { return signature }
        let half = algorithm == .es256 ? 32 : 48
        guard signature.count == 2 * half else { return nil }
        return DER.sequence(DER.integer(signature[..<half]) + DER.integer(signature[half...]))
    }
}

/// Encodes the few ASN.1 types that keys and signatures need (X.690).
enum DER {
    static func sequence(_ content: [UInt8]) -> [UInt8] { value(0x30, content) }

    static func bitString(_ bytes: [UInt8]) -> [UInt8] { value(3, [0] + bytes) }

    /// A non-negative integer, from its big-endian bytes.
    static func integer(_ bytes: some Collection<UInt8>) -> [UInt8] {
        let digits = Array(bytes.drop { $0 == 0 })
        // Without a leading zero, a set top bit would make it negative.
        return value(2, digits.first ?? 0xFF >= 0x80 ? [0] + digits : digits)
    }

    private static func value(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] {
        guard content.count >= 0x80 else { return [tag, UInt8(content.count)] + content }
        let length = withUnsafeBytes(of: content.count.bigEndian) { Array($0.drop { $0 == 0 }) }
        return [tag, 0x80 | UInt8(length.count)] + length + content
    }
}

/// HMAC with SHA-256 (RFC 2104): 32 bytes.
public func hmacSHA256(key: [UInt8], _ bytes: some Collection<UInt8>) -> [UInt8] {
    let bytes = Array(bytes)
    return [UInt8](unsafeUninitializedCapacity: 32) { mac, count in
        let result = EVP_Q_mac(
            nil, "HMAC", nil, "SHA2-256", nil, key, key.count, bytes, bytes.count, mac.baseAddress,
            32, &count)
        precondition(result != nil && count == 32, "libcrypto cannot compute HMAC-SHA256")
    }
}

/// URL-safe Base64, as in tokens: `-` and `_` for `+` and `/`, and no padding (RFC 4648, section
/// 5).
package enum Base64URL {
    static func encode(_ bytes: [UInt8]) -> String {
        let text = Base64.encode(bytes).utf8.compactMap { character -> UInt8? in
            switch character {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            case UInt8(ascii: "="): nil
            default: character
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Returns nil unless the input is the canonical encoding of its bytes.
    package static func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        let plain = text.map { character -> UInt8 in
            switch character {
            case UInt8(ascii: "-"): UInt8(ascii: "+")
            case UInt8(ascii: "_"): UInt8(ascii: "/")
            default: character
            }
        }
        guard let bytes = Base64.decode(plain), encode(bytes).utf8.elementsEqual(text) else {
            return nil
        }
        return bytes
    }
}
