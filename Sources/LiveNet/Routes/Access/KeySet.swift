import LiveCodecs
import Protocols

/// The public keys of an identity provider, with which a node verifies that issuer's tokens. They
/// come from a PEM file, a JWK set, a single JWK (RFC 7517), or a JSON object that maps key IDs to
/// certificates, as Firebase publishes it.
public struct KeySet: Equatable, Sendable {
    /// A token without `kid` is tried with every key, so their number is limited.
    static let maximumCount = 100

    private(set) var keys: [IssuerKey] = []
    /// A message for each unusable key. Such keys do not invalidate the others (RFC 7517, section
    /// 5).
    public private(set) var skipped: [String] = []

    public init() {}

    /// Reads the content of a file or a response. Throws if it has no usable key.
    public init(_ bytes: [UInt8]) throws(IssuerKeyError) {
        guard let text = try? TextFile.read(bytes) else { throw .notUTF8 }
        let isJSON = text.first { !$0.isWhitespace } == "{"
        var firstError: IssuerKeyError?
        func add(_ name: String, _ read: () throws(IssuerKeyError) -> IssuerKey) {
            do { keys.append(try read()) } catch {
                skipped.append("\(name) is not used: it \(error)")
                firstError = firstError ?? error
            }
        }
        let certificates = try Self.certificates(in: text)
        for (id, pem) in certificates {
            add("key \(id.debugDescription)") { () throws(IssuerKeyError) in
                try IssuerKey(certificate: pem, id: id)
            }
        }
        guard let blocks = isJSON ? [] : try? PEMBlock.all(in: Array(text.utf8)) else {
            throw .damagedPEM
        }
        guard isJSON || !blocks.isEmpty else { throw .missing }
        for (index, block) in blocks.enumerated() {
            add("PEM block \(index + 1)") { () throws(IssuerKeyError) in try IssuerKey(pem: block) }
        }
        if isJSON, certificates.isEmpty {
            // Providers publish their encryption keys in the same set.
            for (index, jwk) in try Self.jwks(in: text).enumerated() where Self.isForSignatures(jwk)
            {
                add("key \(jwk.string("kid")?.debugDescription ?? "\(index + 1)")") {
                    () throws(IssuerKeyError) in
                    do throws(IssuerKeyError) { return try Self.key(jwk) } catch {
                        throw error == .damaged ? .invalidJWK : error
                    }
                }
            }
        }
        guard !keys.isEmpty else { throw firstError ?? .empty }
        guard keys.count <= Self.maximumCount else { throw .tooMany }
    }

    /// The members of a JSON object that has only certificates; empty for anything else.
    private static func certificates(
        in text: String
    ) throws(IssuerKeyError) -> [(id: String, pem: String)] {
        let json = Array(text.utf8)
        guard (try? JSONReader().parse(json)) != nil else { return [] }
        let document = JSONObject(json)
        var certificates: [(id: String, pem: String)] = []
        for id in document.names {
            guard let pem = document.string(id), pem.contains("-----BEGIN CERTIFICATE-----") else {
                return []
            }
            guard certificates.count < maximumCount else { throw .tooMany }
            certificates.append((id, pem))
        }
        return certificates
    }

    private static func jwks(in text: String) throws(IssuerKeyError) -> [JSONObject] {
        let json = Array(text.utf8)
        do { try JSONReader().parse(json) } catch { throw .notJSON }
        let document = JSONObject(json)
        if document.has("kty") { return [document] }
        guard document.has("keys") else { throw document.has("jwks_uri") ? .discovery : .missing }
        return document.objects("keys")
    }

    private static func isForSignatures(_ jwk: JSONObject) -> Bool {
        (jwk.string("use") ?? "sig") == "sig"
            && (!jwk.has("key_ops") || jwk.values("key_ops").contains("verify"))
    }

    /// Converts the parameters of RFC 7518, section 6, and of RFC 8037 to a SubjectPublicKeyInfo.
    private static func key(_ jwk: JSONObject) throws(IssuerKeyError) -> IssuerKey {
        func parameter(_ name: String) throws(IssuerKeyError) -> [UInt8] {
            // Some providers pad their Base64, which RFC 7515 does not allow.
            guard let text = jwk.string(name),
                let bytes = Base64URL.decode(Array(text.utf8).prefix { $0 != UInt8(ascii: "=") })
            else { throw .damaged }
            return bytes
        }
        guard !jwk.has("d"), !jwk.has("k") else { throw .secretJWK }
        let (identifier, key): ([UInt8], [UInt8])
        switch (jwk.string("kty"), jwk.string("crv")) {
        case ("RSA", _):
            identifier = rsaEncryption
            key = DER.sequence(try DER.integer(parameter("n")) + DER.integer(parameter("e")))
        case ("EC", "P-256"), ("EC", "P-384"):
            identifier = jwk.string("crv") == "P-256" ? ecPublicKeyP256 : ecPublicKeyP384
            key = try [4] + parameter("x") + parameter("y")
        case ("OKP", "Ed25519"):
            identifier = ed25519
            key = try parameter("x")
        default: throw .unsupported
        }
        let result = try IssuerKey(
            der: DER.sequence(DER.sequence(identifier) + DER.bitString(key)), id: jwk.string("kid"))
        guard jwk.string("alg") ?? result.algorithm.rawValue == result.algorithm.rawValue else {
            throw .unsupported
        }
        return result
    }

    // The contents of an AlgorithmIdentifier in DER: RFC 3279, RFC 5480 and RFC 8410.
    private static let rsaEncryption: [UInt8] = [
        6, 9, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 1, 5, 0,
    ]
    private static let ecPublicKeyP256: [UInt8] = [
        6, 7, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1, 6, 8, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 3, 1, 7,
    ]
    private static let ecPublicKeyP384: [UInt8] = [
        6, 7, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1, 6, 5, 0x2B, 0x81, 4, 0, 0x22,
    ]
    private static let ed25519: [UInt8] = [6, 3, 0x2B, 0x65, 0x70]
}
