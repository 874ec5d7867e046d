import LiveCodecs
import COpenSSL
import Glibc

/// The private key of a certificate.
final class PrivateKey {
    let raw: OpaquePointer

    /// Generates a P-256 key, which every TLS 1.3 client supports (RFC 8446, 9.1).
    init() throws {
        let context = EVP_PKEY_CTX_new_from_name(nil, "EC", nil)
        defer { EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        guard EVP_PKEY_keygen_init(context) == 1,
            EVP_PKEY_CTX_set_group_name(context, "P-256") == 1,
            EVP_PKEY_generate(context, &key) == 1, let key
        else { throw SetupError(openSSL: "cannot generate a key") }
        raw = key
    }

    /// If the key has a passphrase, OpenSSL asks for it on the terminal.
    init(pem: [UInt8], from source: String) throws {
        do { _ = try PEMBlock.all(in: pem) } catch {
            throw SetupError("\(source) \(error.rawValue)")
        }
        guard let key = withBIO(pem, { PEM_read_bio_PrivateKey($0, nil, nil, nil) }) else {
            throw SetupError("\(source) holds no private key in PEM, or its passphrase is wrong")
        }
        raw = key
    }

    convenience init(file: String) throws {
        try self.init(pem: SetupFiles.bytes(of: file), from: file)
    }

    deinit { EVP_PKEY_free(raw) }

    var pem: String { written { PEM_write_bio_PrivateKey($0, raw, nil, nil, 0, nil, nil) } }
}

/// An X.509 certificate.
final class Certificate {
    let raw: OpaquePointer

    init(owning raw: OpaquePointer) { self.raw = raw }

    deinit { X509_free(raw) }

    static func all(in file: String) throws -> [Certificate] {
        try all(pem: SetupFiles.bytes(of: file), from: file)
    }

    /// The certificates of a PEM file; at least one.
    static func all(pem: [UInt8], from source: String) throws -> [Certificate] {
        // This explains what is wrong with a file.
        do { _ = try TLSContext.client(authorities: pem) } catch {
            throw SetupError("\(source) \(error)")
        }
        return withBIO(pem) { input in
            var all: [Certificate] = []
            while let next = PEM_read_bio_X509_AUX(input, nil, nil, nil) {
                all.append(Certificate(owning: next))
            }
            return all
        }
    }

    /// True if the file has exactly these certificates.
    static func file(_ path: String, has certificates: [Certificate]) -> Bool {
        (try? all(in: path))?.map(\.pem) == certificates.map(\.pem)
    }

    var pem: String { written { PEM_write_bio_X509($0, raw) } }
    var subject: String { written { X509_NAME_print($0, X509_get_subject_name(raw), 0) } }
    var isPrivateCA: Bool { subject.hasPrefix("CN=Parley CA ") }
    var isSelfSigned: Bool { X509_self_signed(raw, 0) == 1 }

    /// The last day of its validity, such as 2030-01-31.
    var expiryDate: String {
        let time = written {
            ASN1_TIME_print_ex($0, X509_get0_notAfter(raw), UInt(ASN1_DTFLGS_ISO8601))
        }
        return String(time.prefix(10))
    }

    func expires(withinDays days: Int) -> Bool {
        ASN1_TIME_cmp_time_t(X509_get0_notAfter(raw), time(nil) + days * 86_400) < 0
    }

    func isNewer(than other: Certificate) -> Bool {
        ASN1_TIME_compare(X509_get0_notBefore(raw), X509_get0_notBefore(other.raw)) > 0
    }

    func matches(_ key: PrivateKey) -> Bool { X509_check_private_key(raw, key.raw) == 1 }

    /// - Parameter isStrict: Ignore the common name, as browsers and Go do.
    func covers(_ host: HostName, isStrict: Bool = false) -> Bool {
        host.isAddress
            ? X509_check_ip_asc(raw, host.text, 0) == 1
            : X509_check_host(
                raw, host.text, 0, isStrict ? UInt32(X509_CHECK_FLAG_NEVER_CHECK_SUBJECT) : 0, nil)
                == 1
    }
}

/// What a node presents to TLS clients.
struct ServerIdentity {
    let key: PrivateKey
    let certificate: Certificate
    let intermediates: [Certificate]

    init(key: PrivateKey, chain: [Certificate], from source: String) throws {
        guard let leaf = chain.first(where: { $0.matches(key) }) else {
            throw SetupError("\(source): the certificate does not belong to the key")
        }
        self.key = key
        certificate = leaf
        intermediates = chain.filter { $0 !== leaf && !$0.isSelfSigned }
    }

    var chainPEM: String { ([certificate] + intermediates).map(\.pem).joined() }

    /// Why a client that trusts these authorities would reject it; nil if it would not.
    func problem(for hosts: [HostName], trusting authorities: [Certificate], isStrict: Bool = false)
        -> String?
    {
        if let host = hosts.first(where: { !certificate.covers($0, isStrict: isStrict) }) {
            return "it does not name \(host.text) as a subject alternative name"
        }
        return verify(trusting: authorities, isStrict: isStrict).problem
    }

    /// The last day on which both the certificate and all its issuers are valid.
    func expiryDate(trusting authorities: [Certificate]) -> String {
        verify(trusting: authorities, isStrict: false).chain.map(\.expiryDate).min() ?? ""
    }

    /// What affects only some clients, or will soon affect all.
    func warnings(for host: HostName, trusting authorities: [Certificate]) -> [String] {
        var warnings = verify(trusting: authorities, isStrict: false).chain.dropFirst()
            .filter { $0.expires(withinDays: 30) }
            .map {
                "the CA \($0.subject) expires on \($0.expiryDate), and its certificates with it"
            }
        if let problem = problem(for: [host], trusting: authorities, isStrict: true) {
            warnings.append(
                "strict clients, such as Python 3.13, reject the certificate: \(problem)")
        }
        return warnings.map {
            "parley: warning: \($0). parley cluster renew --new-ca changes the CA"
        }
    }

    private func verify(trusting authorities: [Certificate], isStrict: Bool) -> (
        chain: [Certificate], problem: String?
    ) {
        let store = X509_STORE_new()
        let context = X509_STORE_CTX_new()
        defer {
            X509_STORE_CTX_free(context)
            X509_STORE_free(store)
        }
        // A chain must end in a self-signed certificate, so the intermediates add no trust.
        for issuer in authorities + intermediates { X509_STORE_add_cert(store, issuer.raw) }
        X509_STORE_CTX_init(context, store, certificate.raw, nil)
        X509_STORE_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER)
        if isStrict {
            // Python's defaults: RFC 5280 to the letter, and neither SHA-1 nor short keys.
            X509_STORE_CTX_set_flags(context, UInt(X509_V_FLAG_X509_STRICT))
            X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(context), 2)
        }
        guard X509_verify_cert(context) == 1 else {
            let code = Int(X509_STORE_CTX_get_error(context))
            return ([certificate], String(cString: X509_verify_cert_error_string(code)))
        }
        let stack = X509_STORE_CTX_get0_chain(context)
        let chain = (0..<OPENSSL_sk_num(stack)).map {
            Certificate(owning: X509_dup(OpaquePointer(OPENSSL_sk_value(stack, $0))))
        }
        return (chain, nil)
    }
}

extension SetupError {
    /// Adds the reason for OpenSSL's last failure.
    init(openSSL message: String) {
        let reason = ERR_reason_error_string(ERR_peek_last_error()).map { String(cString: $0) }
        self.init("\(message): \(reason ?? "OpenSSL gives no reason")")
    }
}

private func written(by write: (OpaquePointer?) -> Int32) -> String {
    let output = BIO_new(BIO_s_mem())
    defer { BIO_free(output) }
    _ = write(output)
    var bytes = [UInt8](repeating: 0, count: BIO_ctrl_pending(output))
    BIO_read(output, &bytes, Int32(bytes.count))
    return String(decoding: bytes, as: UTF8.self)
}
