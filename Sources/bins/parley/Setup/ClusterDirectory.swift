import Console
import LiveNet

/// The operator's directory. It holds a cluster's keys and certificates, from which the bundles and
/// `operator.env` are derived. A key is created once, and never replaced.
struct ClusterDirectory {
    /// Issue new certificates even if the present ones are valid.
    let isRenewal: Bool
    var path = "parley-cluster"
    /// The first is node 1.
    var hosts: [HostName] = []
    /// Additional names in all certificates.
    var names: [HostName] = []
    var days = CertificateAuthority.defaultDays
    var authorityFile: String?
    var authorityKeyFile: String?

    func file(of bundle: NodeBundle) -> String { "\(path)/\(bundle.node).bundle" }

    /// Creates what is missing, and writes the bundles.
    mutating func update() throws -> [NodeBundle] {
        let previous = try hostList("hosts")
        if isRenewal { hosts = previous }
        try checkHosts(previous: previous)
        names = Set(try hostList("names") + names).sorted { $0.text < $1.text }
        for name in ["cluster.key", "ca.crt"]
        where !previous.isEmpty && !SetupFiles.exists("\(path)/\(name)") {
            throw SetupError(
                "\(path)/\(name) is missing: restore it from a bundle, because the servers still use it"
            )
        }
        try SetupFiles.makeDirectory("\(path)/tls")
        try SetupFiles.lock("\(path)/.lock", against: "parley cluster init or renew")
        if !SetupFiles.exists("\(path)/.gitignore") {
            try SetupFiles.write("*\n", to: "\(path)/.gitignore")
        }
        let (trusted, authority) = try loadAuthority()
        let key = try SetupFiles.clusterKey(at: "\(path)/cluster.key")
        let bundles = try zip(1..., hosts).map { number, host in
            NodeBundle(
                node: "node\(number)", host: host, settings: settings(for: host, key: key),
                identity: try identity(of: "node\(number)", [host] + names, trusted, authority),
                authorities: trusted)
        }
        try SetupFiles.write(trusted.map(\.pem).joined(), to: "\(path)/ca.crt", mode: 0o644)
        for (name, list) in [("names", names), ("hosts", hosts)] where !list.isEmpty {
            try SetupFiles.write(list.map { $0.text + "\n" }.joined(), to: "\(path)/\(name)")
        }
        for bundle in bundles { try SetupFiles.write(bundle.text, to: file(of: bundle)) }
        try SetupFiles.write(operatorSettings(key: key), to: "\(path)/operator.env")
        reportChanges(since: previous)
        return bundles
    }

    // MARK: Hosts

    private func hostList(_ name: String) throws -> [HostName] {
        try SetupFiles.words(in: "\(path)/\(name)").map { try HostName($0) }
    }

    private func checkHosts(previous: [HostName]) throws {
        guard !hosts.isEmpty else {
            throw UsageError(
                isRenewal
                    ? "\(path) is not a directory from parley cluster init; --dir names another"
                    : "init expects the servers, such as: parley cluster init 10.0.0.1 10.0.0.2 10.0.0.3"
            )
        }
        for (index, host) in hosts.enumerated() {
            if hosts[..<index].contains(host) { throw UsageError("\(host.text) is listed twice") }
            if hosts.count > 1, host.endpoint(7000).isLoopback {
                throw UsageError(
                    "other servers cannot reach \(host.text); parley up starts a local cluster")
            }
            if let old = previous.firstIndex(of: host), old != index {
                throw SetupError(
                    "\(host.text) is node\(old + 1) in \(path): keep the order of the hosts")
            }
        }
        // Two clusters must not share their keys.
        guard previous.isEmpty || previous.contains(where: hosts.contains) else {
            throw SetupError(
                "\(path) belongs to the cluster of \(previous.map(\.text).joined(separator: ", ")); "
                    + "for a new cluster, name another directory with --dir")
        }
    }

    private func reportChanges(since previous: [HostName]) {
        guard !previous.isEmpty, previous != hosts else { return }
        Output.line(
            "This changes the cluster in \(path), and keeps its keys. A separate cluster needs another --dir."
        )
        for index in 0..<max(previous.count, hosts.count) {
            let (old, new) = (previous.dropFirst(index).first, hosts.dropFirst(index).first)
            guard old != new else { continue }
            let action = old == nil ? "add" : new == nil ? "remove" : "replace"
            Output.line(
                "  node\(index + 1): \(old?.text ?? "new") -> \(new?.text ?? "dropped"); "
                    + "a running cluster needs parley cluster \(action) node\(index + 1)")
        }
    }

    // MARK: Certificates

    /// The certificates that clients trust, and the authority if its key is available.
    private func loadAuthority() throws -> ([Certificate], CertificateAuthority?) {
        let (stored, storedKey) = ("\(path)/ca.crt", "\(path)/tls/ca.key")
        if authorityFile == nil, !SetupFiles.exists(stored) {
            guard authorityKeyFile == nil else { throw UsageError("--ca-key requires --ca-cert") }
            if let name = Files.names(in: "\(path)/tls").first(where: { $0.hasPrefix("node") }) {
                throw UsageError(
                    "\(path)/tls/\(name) exists: name the certificate of its CA with --ca-cert")
            }
            // An interrupted run may have left the key.
            if !SetupFiles.exists(storedKey) {
                try SetupFiles.write(PrivateKey().pem, to: storedKey)
            }
            let new = try CertificateAuthority(key: PrivateKey(file: storedKey))
            try SetupFiles.write(new.chain[0].pem, to: stored, mode: 0o644)
        }
        let file = authorityFile ?? stored
        let chain = try Certificate.all(in: file)
        guard chain.contains(where: \.isSelfSigned) else {
            throw SetupError(
                "\(file) has no root certificate: append the certificates of its issuers")
        }
        if SetupFiles.exists(stored),
            try Certificate.all(in: stored).map(\.pem) != chain.map(\.pem)
        {
            throw SetupError(
                "\(path) uses another CA; to change it, first replace \(stored), here and at all clients"
            )
        }
        guard authorityKeyFile != nil || SetupFiles.exists(storedKey) else { return (chain, nil) }
        let keyFile = authorityKeyFile ?? storedKey
        guard let authority = CertificateAuthority(chain: chain, key: try PrivateKey(file: keyFile))
        else {
            throw SetupError("\(keyFile) is not the key of \(file)")
        }
        return (chain, authority)
    }

    private func identity(
        of node: String, _ hosts: [HostName], _ trusted: [Certificate],
        _ authority: CertificateAuthority?
    ) throws -> ServerIdentity {
        let (keyFile, file) = ("\(path)/tls/\(node).key", "\(path)/tls/\(node).crt")
        let hasKey = SetupFiles.exists(keyFile)
        let key = hasKey ? try PrivateKey(file: keyFile) : try PrivateKey()
        var problem = "it or its key is missing"
        if isRenewal {
            problem = "it cannot be renewed"
        } else if hasKey, SetupFiles.exists(file) {
            let present = try ServerIdentity(key: key, chain: Certificate.all(in: file), from: file)
            guard let reason = present.problem(for: hosts, trusting: trusted) else {
                return present
            }
            problem = reason
        }
        guard let authority else {
            throw SetupError(
                "\(file): \(problem). Pass --ca-key, or put a new certificate there and run parley cluster init"
            )
        }
        let identity = try authority.issue(to: node, hosts: hosts, key: key, days: days)
        if !hasKey { try SetupFiles.write(key.pem, to: keyFile) }
        try SetupFiles.write(identity.chainPEM, to: file, mode: 0o644)
        return identity
    }

    // MARK: Settings

    private func urls(_ scheme: String, port: UInt16) -> String {
        hosts.map { "\(scheme)://\($0.endpoint(port))" }.joined(separator: ",")
    }

    private func settings(for host: HostName, key: String) -> [String: String] {
        let tls = BundleInstaller.tlsDirectory
        var settings = [
            "PEERS": zip(1..., hosts).map { "\($0)=\($1.endpoint(7000))" }.joined(separator: ","),
            "CLUSTER_KEY": key, "ACCESS": "closed", "TLS_REQUIRED": "1",
            "TLS_CERT": "\(tls)/node.crt", "TLS_KEY": "\(tls)/node.key",
            // The backup service reads the same file.
            "PARLEY_CA": "\(tls)/ca.crt", "PARLEY_HTTP_NODES": urls("https", port: 8000),
        ]
        if host.text.contains(":") {
            settings.merge(["BIND": "[::]", "WEBSOCKET_HOST": "::", "XMLRPC_HOST": "::"]) { $1 }
        }
        return settings
    }

    private func operatorSettings(key: String) throws -> String {
        """
        # Secret. Load it into a shell, and parley operates this cluster with full access.
        export PARLEY_HTTP_NODES=\(urls("https", port: 8000).shellQuoted)
        export PARLEY_NODES=\(urls("wss", port: 8080).shellQuoted)
        export PARLEY_CA=\(try SetupFiles.resolved("\(path)/ca.crt").shellQuoted)
        export CLUSTER_KEY=\(key)

        """
    }
}
