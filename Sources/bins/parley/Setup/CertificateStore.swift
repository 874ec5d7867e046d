import Glibc
import ProgramKit

/// The CA and the certificates in the operator's directory. Nothing is written before `save`, so a
/// refused change leaves the directory as it was.
struct CertificateStore {
    /// nginx verifies all nodes against one DNS name, so the private CA adds this one. It is never
    /// looked up.
    static let sharedName = try! HostName("node.parley.internal")

    /// The certificates that clients trust.
    private(set) var trusted: [Certificate] = []
    /// Nil if its key is not available.
    private(set) var authority: CertificateAuthority?
    /// True if another CA takes the place of the directory's.
    let replacesAuthority: Bool

    private let options: SetupOptions
    private var unsaved: [(path: String, text: String)] = []
    private let stored, storedKey: String

    init(_ options: SetupOptions) throws {
        self.options = options
        stored = "\(options.path)/ca.crt"
        storedKey = "\(options.path)/tls/ca.key"
        // The private CA cannot revoke the certificate of a stolen key.
        let isRetired =
            try options.hasNewKeys && Certificate.all(in: stored).allSatisfy(\.isPrivateCA)
        replacesAuthority = options.hasNewCA || isRetired
        if isRetired, !options.hasNewCA, (options.authorityFile ?? options.authorityKeyFile) != nil
        {
            throw UsageError(
                "--new-keys replaces the private CA: leave out --ca-cert and --ca-key, or add --new-ca"
            )
        }
        if options.authorityFile == nil, replacesAuthority || !SetupFiles.exists(stored) {
            try createAuthority()
        } else {
            try loadAuthority()
        }
        unsaved.append((stored, trusted.map(\.pem).joined()))
    }

    private var usesStoredKey: Bool { !replacesAuthority && SetupFiles.exists(storedKey) }

    private mutating func createAuthority() throws {
        guard options.authorityKeyFile == nil else {
            throw UsageError("--ca-key requires --ca-cert")
        }
        let tls = "\(options.path)/tls"
        if !replacesAuthority,
            let name = Files.names(in: tls).first(where: { $0.hasPrefix("node") })
        {
            throw UsageError("\(tls)/\(name) exists: name the certificate of its CA with --ca-cert")
        }
        // An interrupted run may have left the key.
        let key = usesStoredKey ? try PrivateKey(file: storedKey) : try PrivateKey()
        if !usesStoredKey { unsaved.append((storedKey, key.pem)) }
        let new = try CertificateAuthority(key: key)
        trusted = new.chain
        authority = new
    }

    private mutating func loadAuthority() throws {
        let file = options.authorityFile ?? stored
        trusted = try Certificate.all(in: file)
        guard trusted.contains(where: \.isSelfSigned) else {
            throw SetupError(
                "\(file) has no root certificate: append the certificates of its issuers")
        }
        if !replacesAuthority, SetupFiles.exists(stored), !Certificate.file(stored, has: trusted) {
            throw SetupError(
                "\(options.path) uses another CA. To change it, let all clients trust both, and run "
                    + "parley cluster renew --new-ca with these files")
        }
        guard let keyFile = options.authorityKeyFile ?? (usesStoredKey ? storedKey : nil) else {
            return
        }
        authority = CertificateAuthority(chain: trusted, key: try PrivateKey(file: keyFile))
        guard authority != nil else { throw SetupError("\(keyFile) is not the key of \(file)") }
    }

    /// The certificate in `tls/NAME.crt` if it can stay, or else a new one.
    mutating func identity(of name: String, _ hosts: [HostName]) throws -> ServerIdentity {
        let keyFile = "\(options.path)/tls/\(name).key"
        let file = "\(options.path)/tls/\(name).crt"
        var key = SetupFiles.exists(keyFile) ? try PrivateKey(file: keyFile) : nil
        var problem = "it or its key is missing"
        // Without the CA's key, a change uses the certificates that the operator has provided.
        if options.isRenewal, authority != nil || !(options.hasNewCA || options.hasNewKeys) {
            problem = "it cannot be renewed"
            if options.hasNewKeys { key = nil }
        } else if let old = key, SetupFiles.exists(file) {
            let present = try ServerIdentity(key: old, chain: Certificate.all(in: file), from: file)
            guard let reason = present.problem(for: hosts, trusting: trusted) else {
                let bundle = try? Files.text(of: "\(options.path)/\(name).bundle")
                if options.hasNewKeys, bundle?.contains(old.pem) == true {
                    Output.error(
                        "parley: warning: without --ca-key, \(keyFile) is kept. If it was stolen, replace it and its "
                            + "certificate, and run this again")
                }
                return present
            }
            problem = reason
            // The former server still has this key.
            if !present.certificate.covers(hosts[0]) { key = nil }
        }
        guard let authority else {
            throw SetupError(
                "\(file): \(problem). Pass --ca-key, or put a new certificate there and "
                    + (options.hasNewCA ? "try again" : "run parley cluster init"))
        }
        let isShared = authority.isPrivate && NodeBundle.isNodeName(name)
        let identity = try authority.issue(
            to: name, hosts: hosts + (isShared ? [Self.sharedName] : []), key: key ?? PrivateKey(),
            days: options.days)
        if key == nil { unsaved.append((keyFile, identity.key.pem)) }
        unsaved.append((file, identity.chainPEM))
        return identity
    }

    func save() throws {
        if replacesAuthority {
            for file in [stored, storedKey] { try SetupFiles.keepCopy(of: file) }
            // A CA may get a new certificate for the same key.
            let key = try? PrivateKey(file: storedKey)
            if !trusted.contains(where: { key.map($0.matches) == true }) { unlink(storedKey) }
        }
        for (path, text) in unsaved {
            let isKey = path.hasSuffix(".key")
            // An interruption must not leave a new key beside the old one's certificate.
            if isKey { unlink("\(path.dropLast(4)).crt") }
            try SetupFiles.write(text, to: path, mode: isKey ? 0o600 : 0o644)
        }
    }
}
