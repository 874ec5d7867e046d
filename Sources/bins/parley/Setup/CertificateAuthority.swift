import LiveCodecs
import COpenSSL

/// Issues the certificates of nodes.
struct CertificateAuthority {
    /// The longest validity that Apple's systems accept from a private authority.
    static let defaultDays = 825

    /// Its own certificate, and those of its issuers.
    let chain: [Certificate]
    let key: PrivateKey
    private let certificate: Certificate

    /// Creates a private authority that is valid for 30 years.
    init(key: PrivateKey) throws {
        self.key = key
        // Clients look up an authority by its name, and may trust several clusters.
        certificate = try Self.makeCertificate(
            name: "Parley CA \(hexString(randomBytes(4)))", key: key, days: 30 * 365, issuer: nil,
            extensions: [
                "basicConstraints": "critical,CA:TRUE,pathlen:0",
                "keyUsage": "critical,keyCertSign,cRLSign", "subjectKeyIdentifier": "hash",
            ])
        chain = [certificate]
    }

    /// Nil if no certificate of the chain belongs to the key.
    init?(chain: [Certificate], key: PrivateKey) {
        guard let own = chain.first(where: { $0.matches(key) }) else { return nil }
        self.chain = chain
        self.key = key
        certificate = own
    }

    /// True if Parley has created it. Another CA may restrict the names that it certifies.
    var isPrivate: Bool { certificate.isPrivateCA }

    /// The certificate expires after `days`, or with the authority if that is sooner.
    func issue(
        to name: String, hosts: [HostName], key: PrivateKey, days: Int = defaultDays
    ) throws -> ServerIdentity {
        let names = hosts.map { ($0.isAddress ? "IP:" : "DNS:") + $0.text }
        let leaf = try Self.makeCertificate(
            name: "Parley \(name)", key: key, days: days, issuer: self,
            extensions: [
                "basicConstraints": "critical,CA:FALSE", "keyUsage": "critical,digitalSignature",
                "extendedKeyUsage": "serverAuth", "subjectAltName": names.joined(separator: ","),
                "subjectKeyIdentifier": "hash", "authorityKeyIdentifier": "keyid,issuer",
            ])
        let identity = try ServerIdentity(key: key, chain: [leaf] + chain, from: name)
        if let problem = identity.problem(for: hosts, trusting: chain) {
            throw SetupError("this CA cannot issue a valid certificate for \(name): \(problem)")
        }
        return identity
    }

    private static func makeCertificate(
        name: String, key: PrivateKey, days: Int, issuer: CertificateAuthority?,
        extensions: KeyValuePairs<String, String>
    ) throws -> Certificate {
        func check(_ status: Int32) throws {
            if status <= 0 { throw SetupError(openSSL: "cannot create the certificate of \(name)") }
        }
        let certificate = Certificate(owning: X509_new())
        let raw = certificate.raw
        let parent = (issuer?.certificate ?? certificate).raw
        try check(X509_set_version(raw, Int(X509_VERSION_3)))
        try check(ASN1_INTEGER_set_uint64(X509_get_serialNumber(raw), randomNumber() | 1))
        try check(
            X509_NAME_add_entry_by_txt(
                X509_get_subject_name(raw), "CN", MBSTRING_UTF8, name, -1, -1, 0))
        try check(X509_set_issuer_name(raw, X509_get_subject_name(parent)))
        try check(X509_set_pubkey(raw, key.raw))
        // Valid since yesterday, for machines whose clock is behind.
        X509_gmtime_adj(X509_getm_notBefore(raw), -86_400)
        X509_gmtime_adj(X509_getm_notAfter(raw), days * 86_400)
        if issuer?.certificate.expires(withinDays: days) == true {
            try check(X509_set1_notAfter(raw, X509_get0_notAfter(parent)))
        }
        var context = X509V3_CTX()
        X509V3_set_ctx(&context, parent, raw, nil, nil, 0)
        for (field, value) in extensions {
            let entry = X509V3_EXT_nconf(nil, &context, field, value)
            defer { X509_EXTENSION_free(entry) }
            try check(entry == nil ? 0 : X509_add_ext(raw, entry, -1))
        }
        // Without a digest, OpenSSL uses the default for the type of key. Ed25519 allows no other.
        try check(X509_sign(raw, (issuer?.key ?? key).raw, nil))
        return certificate
    }
}
