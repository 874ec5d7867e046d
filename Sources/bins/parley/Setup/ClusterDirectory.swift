import Glibc
import LiveCodecs
import ProgramKit
import Protocols

/// The operator's directory. It holds a cluster's keys and certificates, from which the bundles and
/// the other files are derived. The cluster's key and the CA are replaced only on request.
struct ClusterDirectory {
    private let options: SetupOptions
    private let servers, previous: ServerList
    /// Additional names in all certificates.
    private let names: [HostName]

    private var path: String { options.path }

    /// True if the servers of an existing cluster change.
    var changesServers: Bool { !previous.isEmpty && previous != servers }

    init(_ options: SetupOptions) throws {
        self.options = options
        let path = options.path
        previous = try ServerList(SetupFiles.words(in: "\(path)/hosts"))
        servers = options.isRenewal ? previous : try ServerList(options.hosts)
        let stored = try SetupFiles.words(in: "\(path)/names").map { try HostName($0) }
        names = Set(stored + options.names).sorted { $0.text < $1.text }
        if previous.isEmpty, options.isRenewal || options.hasNewAddresses {
            throw UsageError(
                "\(path) is not a directory from parley cluster init; --dir names another")
        }
        guard !servers.isEmpty else {
            throw UsageError(
                "init expects the servers, such as: parley cluster init 10.0.0.1 10.0.0.2 10.0.0.3")
        }
        try servers.check(replacing: previous, in: path, hasMoved: options.hasNewAddresses)
        for name in ["cluster.key", "ca.crt"]
        where !previous.isEmpty && !SetupFiles.exists("\(path)/\(name)") {
            throw SetupError(
                "\(path)/\(name) is missing: restore it from a bundle, because the servers still use it"
            )
        }
    }

    func file(of bundle: NodeBundle) -> String { "\(path)/\(bundle.node).bundle" }

    /// Creates what is missing, and writes the bundles.
    func update() throws -> [NodeBundle] {
        try SetupFiles.makeDirectory("\(path)/tls")
        try SetupFiles.lock("\(path)/.lock", against: "parley cluster init or renew")
        if !SetupFiles.exists("\(path)/.gitignore") {
            try SetupFiles.write("*\n", to: "\(path)/.gitignore")
        }
        var store = try CertificateStore(options)
        let keyFile = "\(path)/cluster.key"
        let key =
            options.hasNewKeys ? hexString(randomBytes(32)) : try SetupFiles.clusterKey(at: keyFile)
        let bundles = try zip(servers.numbers, servers.hosts).map { number, host in
            NodeBundle(
                node: "node\(number)", host: host, settings: settings(for: host, key: key),
                identity: try store.identity(of: "node\(number)", [host] + names),
                authorities: store.trusted)
        }
        let proxyHosts = names.isEmpty ? servers.hosts : names
        let proxy = store.authority == nil ? nil : try store.identity(of: "nginx", proxyHosts)

        if options.hasNewKeys {
            // Otherwise a later server at the address of the stolen one would get its key.
            for name in Files.names(in: "\(path)/tls") where name.hasSuffix(".key") {
                let node = String(name.dropLast(4))
                let isListed = bundles.contains { $0.node == node }
                if NodeBundle.isNodeName(node), !isListed { unlink("\(path)/tls/\(name)") }
            }
            try SetupFiles.keepCopy(of: keyFile)
            try SetupFiles.write(key + "\n", to: keyFile)
        }
        try store.save()
        for number in previous.numbers where servers[number] == nil {
            unlink("\(path)/node\(number).bundle")
        }
        for (name, list) in [("names", names.map(\.text)), ("hosts", servers.words)]
        where !list.isEmpty {
            try SetupFiles.write(list.map { $0 + "\n" }.joined(), to: "\(path)/\(name)")
        }
        for bundle in bundles { try SetupFiles.write(bundle.text, to: file(of: bundle)) }
        try SetupFiles.write(operatorSettings(key: key), to: "\(path)/operator.env")
        let tools = ToolConfiguration(path: path, bundles: bundles)
        try tools.writeBackup()
        try tools.writePrometheus()
        try tools.writeNginx(serving: proxyHosts, with: proxy)
        reportChanges(hasNewCA: store.replacesAuthority)
        return bundles
    }

    private func reportChanges(hasNewCA: Bool) {
        if changesServers {
            Output.line(
                "This changes the cluster in \(path), and keeps its keys. A separate cluster needs another --dir."
            )
            for line in servers.changes(since: previous, hasMoved: options.hasNewAddresses) {
                Output.line(line)
            }
        }
        if hasNewCA { Output.line("The CA is new: all clients need \(path)/ca.crt.") }
        guard options.hasNewKeys else { return }
        Output.line(
            """
            The cluster's key is new: stop all nodes before you install the bundles. All tokens from
            parley access token, and all that are signed with a key from parley access key, then end.
            The tokens of identity providers stay valid.
            """)
        if !hasNewCA { Output.line("Have your CA revoke the certificate of a stolen server.") }
    }

    // MARK: Settings

    private func settings(for host: HostName, key: String) -> [String: String] {
        let tls = BundleInstaller.tlsDirectory
        let settings = [
            "PEERS": servers.peers, "CLUSTER_KEY": key, "ACCESS": "closed", "TLS_REQUIRED": "1",
            "TLS_CERT": "\(tls)/node.crt", "TLS_KEY": "\(tls)/node.key",
            // Behind nginx, many callers share a connection, so only their own rates may be limited.
            "RATE_LIMIT": "0", "CALLER_RATE_LIMIT": "\(NodeLimits.production.callerRate)",
            // The backup service reads the same file.
            "PARLEY_CA": "\(tls)/ca.crt", "PARLEY_HTTP_NODES": servers.urls("https", port: 8000),
        ]
        return host.text.contains(":") ? settings.merging(NodeBundle.ipv6Settings) { $1 } : settings
    }

    private func operatorSettings(key: String) throws -> String {
        """
        # Secret. Load it into a shell, and parley operates this cluster with full access.
        export PARLEY_HTTP_NODES=\(servers.urls("https", port: 8000).shellQuoted)
        export PARLEY_NODES=\(servers.urls("wss", port: 8080).shellQuoted)
        export PARLEY_CA=\(try SetupFiles.resolved("\(path)/ca.crt").shellQuoted)
        export CLUSTER_KEY=\(key)

        """
    }
}
