import LiveCodecs
import LiveLoop
import Protocols

/// The validated settings of a node process.
///
/// In order of precedence, values come from flags, the environment, a file, or defaults. The error
/// for a bad value is one line with the variable, the value and what is expected.
public struct NodeSettings: Sendable {
    public var node: NodeID
    /// All members, including this node, sorted by ID.
    public var members: [PeerAddress]
    /// The address at which peers reach this node; empty if no member list includes it.
    public var address = ""
    /// Keys in `CONFIG_FILE` that are not settings.
    public private(set) var ignoredKeys: [String] = []
    /// Where chat clients connect; `nil` if disabled.
    public var webSocket: Endpoint?
    /// Where other clusters connect.
    public var xmlRPC: Endpoint?
    public var federation = FederationSettings(name: ClusterName("node1"))
    /// Where HTTP clients connect.
    public var http: Endpoint?
    /// Where peers connect without HTTP.
    public var tcp: Endpoint?
    public var dataDirectory: String
    public var imageDirectory: String
    /// How long browsers and proxies may keep a download without asking again.
    public var imageCacheLifetime = Interval.zero
    /// What to do if the end of the log is damaged and may have been acknowledged.
    public var lostTail = LostTailPolicy.repairFromPeers
    /// The members' shared key.
    public var key = EncryptionKey.none
    public var keySource = KeySource.none
    /// Members on other machines need no key.
    var isInsecure = false
    /// The key of clients that send images in frames.
    public var clientKey = EncryptionKey.none
    /// `ACCESS`; nil if it is not set.
    public var configuredAccess: AccessMode?
    /// Whether clients need tokens.
    public var access = AccessMode.open
    /// The identity providers whose tokens are accepted.
    public var providers: [IdentityProvider] = []
    /// `PUBLIC_URLS`; empty if it is not set.
    var configuredURLs: [String] = []
    /// The pages that the node serves unless it is closed.
    var allowedOrigins = AllowedOrigins.only([])
    /// The paths of the TLS certificate for clients and of its private key.
    public var certificate: (certificate: String, key: String)?
    /// `TLS_REQUIRED=0`.
    var allowsPlainTokens = false
    public var raft = RaftConfiguration.production
    public var limits = NodeLimits.production
    /// Says that `STATE_LIMIT` is too high for the container's memory limit, if it is.
    public internal(set) var memoryWarning: String?
    /// Says how `STATE_LIMIT` was derived, if a memory limit has lowered its default.
    public internal(set) var stateLimitNote: String?
    /// Per-connection limits and timeouts.
    public var edge = EdgeLimits()
    /// The memory limit for all clients together, in bytes.
    public var clientMemory = 256 << 20
    /// The number of client threads. With 1, clients are served on the node's thread.
    public var threads = 1
    /// Where the queues are copied to; `nil` if disabled.
    public var redis: RedisSettings?
    /// Where the node's inputs are recorded; `nil` if disabled.
    public var recordDirectory: String?
    /// The size limit of the node's recordings, in bytes.
    public var recordLimit = 256 << 20
    public var logLevel = LogLevel.info
    public var logFormat = LogFormat.text
    /// `nil` for standard error.
    public var logFile: String?

    /// A copy of the settings that uses the node ID stored in the data directory.
    func withNodeID(_ id: NodeID) -> NodeSettings {
        var settings = self
        settings.node = id
        for index in members.indices where members[index].id == node {
            settings.members[index].id = id
        }
        settings.members.sort { $0.id < $1.id }
        return settings
    }

    public init(arguments: [String], environment: [String: String]) throws(SettingError) {
        let source = try SettingSource(arguments: arguments, environment: environment)
        let node = try Self.node(source)
        self.node = node
        ignoredKeys = source.ignored
        members = try Self.members(source, node)
        address = members.first { $0.id == node }?.text ?? ""
        if address.isEmpty {
            // Only a placeholder: other machines cannot connect to this address.
            let placeholder = Endpoint(host: "127.0.0.1", port: 9090)
            members.append(PeerAddress(id: node, endpoint: placeholder, transport: .upgrade))
            members.sort { $0.id < $1.id }
        }
        dataDirectory = try source.directory("DATA_DIR") ?? "data/\(node)"
        imageDirectory = try source.directory("SHARED_DIR") ?? dataDirectory + "/images"
        imageCacheLifetime = try source.seconds("IMAGE_CACHE_LIFETIME", in: 0...31_536_000) ?? .zero
        if members.count == 1 { lostTail = .refuse }
        if try source.flag("ACCEPT_LOSS") { lostTail = .accept }
        try readKeys(source)
        try readAccess(source)
        try readEdges(source)
        try readAllowedOrigins(source)
        try readFederation(source)
        try readRaftTimeouts(source)
        try readLog(source)
        try readRecord(source)
        try readRedis(source)
        try readLimits(source)
    }

    private static func node(_ source: SettingSource) throws(SettingError) -> NodeID {
        try PeerList.refuseZero(in: source["NODE_ID"] ?? "", variable: "NODE_ID")
        let number = try source.value(
            "NODE_ID", "a number from 1, or a name that ends in one"
        ) {
            $0.utf8.allSatisfy { $0 < 128 }
                ? PeerList.number(atEndOf: $0)
                : nil
        }
        let node = NodeID(number ?? 1)
        let name = source["NODE_ID"] ?? ""
        // In a list of members, the host parley-2.ns1 is node2.
        let label = PeerList.hostName(Endpoint(host: name, port: 0))
        let first = PeerList.number(atEndOf: label)
        guard label.last?.isNumber == true, first != number else { return node }
        let directory = source.path("DATA_DIR") ?? "data/\(node)"
        if let bytes = try? readBytes("\(directory)/\(DataFile.identityName)"),
            let stored = try? DirectoryIdentity(decoding: bytes).node.number,
            stored == first || stored == number
        {
            return NodeID(stored)
        }
        throw SettingError(
            "NODE_ID", name,
            "its first label and its end have different numbers; set it to the node's number")
    }

    /// The members from the configured lists, which may omit this node.
    private static func members(
        _ source: SettingSource, _ node: NodeID
    ) throws(SettingError) -> [PeerAddress] {
        var lists: [(variable: String, members: [PeerAddress])] = []
        if let text = source["PEERS"] {
            lists.append(("PEERS", try PeerList.tcp(text, variable: "PEERS")))
        } else if let text = source.filePeers {
            lists.append(("CONFIG_FILE", try PeerList.tcp(text, variable: "CONFIG_FILE")))
        }
        for variable in ["ALL_NODES", "PEER_NODES"] {
            guard let text = source[variable] else { continue }
            lists.append((variable, try PeerList.http(text, variable: variable)))
        }
        guard let first = lists.first else { return [] }
        for other in lists.dropFirst()
        where Set(other.members.map(\.id) + [node]) != Set(first.members.map(\.id) + [node]) {
            throw SettingError("\(first.variable) and \(other.variable) name different members")
        }
        // In the legacy chat system, `PEER_NODES` lists only the other nodes.
        guard first.variable == "PEER_NODES" || first.members.contains(where: { $0.id == node })
        else {
            throw SettingError("\(first.variable) does not name this node, which is \(node)")
        }
        return first.members
    }

    /// Where the members' key came from.
    public enum KeySource: Sendable {
        /// `CLUSTER_KEY`, which only nodes have.
        case cluster
        /// `ENCRYPTION_KEY`, which clients have too.
        case clients
        /// There is no key, so the links are not protected against eavesdropping.
        case none
    }

    private mutating func readKeys(_ source: SettingSource) throws(SettingError) {
        let shared = try source.key("ENCRYPTION_KEY")
        clientKey = shared ?? .none
        if let clusterKey = try source.key("CLUSTER_KEY") {
            self.key = clusterKey
            keySource = .cluster
        } else if let shared {
            self.key = shared
            keySource = .clients
        }
        isInsecure = try source.flag("INSECURE")
        if keySource == .none, !isInsecure,
            let remote = members.first(where: { !$0.endpoint.isLoopback })
        {
            throw SettingError(
                "CLUSTER_KEY is not set and member \(remote.id) is on another machine "
                    + "(\(remote.endpoint)): make a key with `openssl rand -hex 32` and give it to all "
                    + "members, or set INSECURE=1")
        }
        switch (source.path("TLS_CERT"), source.path("TLS_KEY")) {
        case (let certificate?, let key?): self.certificate = (certificate, key)
        case (nil, nil): break
        default: throw SettingError("TLS_CERT and TLS_KEY must be set together")
        }
    }

    /// Loads the TLS certificate for clients and its key; nil if none is configured. Errors name
    /// the setting.
    public func loadCertificate() throws(SettingError) -> TLSContext? {
        guard let files = certificate else { return nil }
        func bytes(_ variable: String, _ path: String) throws(SettingError) -> [UInt8] {
            do { return try readBytes(path) } catch {
                throw SettingError(variable, path, "\(error)")
            }
        }
        let certificate = try bytes("TLS_CERT", files.certificate)
        let key = try bytes("TLS_KEY", files.key)
        do throws(TLSError) {
            return try TLSContext.server(certificate: certificate, key: key)
        } catch {
            let isKey = error.part == .key
            throw SettingError(
                isKey ? "TLS_KEY" : "TLS_CERT", isKey ? files.key : files.certificate, "\(error)")
        }
    }

    /// The members' addresses from `PEERS` or `CONFIG_FILE`, for clients.
    public static func peers(
        in environment: [String: String]
    ) throws(SettingError) -> [Endpoint] {
        let source = try SettingSource(arguments: [], environment: environment)
        guard let text = source["PEERS"] ?? source.filePeers else { return [] }
        return try PeerList.tcp(text, variable: "PEERS").map(\.endpoint)
    }

    // MARK: Edges

    private mutating func readEdges(_ source: SettingSource) throws(SettingError) {
        let bind = try Self.bind(source)
        let localMember = members.first { $0.id == node }
        let variables = ["WEBSOCKET_PORT", "XMLRPC_PORT", "PORT"]
        let hasExplicitPorts = variables.contains { source[$0] != nil } || bind.port != nil
        func port(_ variable: String, _ defaultPort: UInt16) throws(SettingError) -> UInt16? {
            try source.port(variable) ?? (hasExplicitPorts ? nil : defaultPort)
        }
        func endpoint(_ host: String?, _ port: UInt16?) -> Endpoint? {
            port.map { Endpoint(host: host?.filter { !"[]".contains($0) } ?? "0.0.0.0", port: $0) }
        }
        webSocket = endpoint(
            source["WEBSOCKET_HOST"] ?? bind.host, try port("WEBSOCKET_PORT", 8080))
        edge.allowsCompression =
            try source.value("WEBSOCKET_DEFLATE", "on or off") {
                ["on": true, "off": false][$0.lowercased()]
            } ?? true
        xmlRPC = endpoint(source["XMLRPC_HOST"] ?? bind.host, try port("XMLRPC_PORT", 9090))
        http = endpoint(bind.host, try port("PORT", 8000))
        // In a list of TCP addresses, this node's entry determines where it listens for peer links.
        var listed = localMember?.transport == .plain ? localMember?.endpoint : nil
        // A lone node may be listed with a port that it opens anyway.
        let opened = [webSocket?.port, xmlRPC?.port, http?.port, hasExplicitPorts ? nil : 7000]
        if members.count == 1, opened.contains(listed?.port) { listed = nil }
        tcp = endpoint(
            bind.host ?? (listed?.isLoopback == true ? listed?.host : nil),
            bind.port ?? listed?.port ?? (hasExplicitPorts ? nil : 7000))
    }

    private static func bind(
        _ source: SettingSource
    ) throws(SettingError) -> (host: String?, port: UInt16?) {
        guard let text = source["BIND"] else { return (nil, nil) }
        if let endpoint = Endpoint(text) { return (endpoint.host, endpoint.port) }
        // An IPv6 address has at least two colons.
        guard text.count(where: { $0 == ":" }) != 1, !text.contains("/") else {
            throw SettingError("BIND", text, "expected address or address:port")
        }
        return (text, nil)
    }

    // MARK: Other settings

    private mutating func readRaftTimeouts(_ source: SettingSource) throws(SettingError) {
        if let time = try source.number("RAFT_HEARTBEAT_MS", of: "milliseconds", in: 10...10_000) {
            raft.heartbeat = .milliseconds(Int64(time))
        }
        let election = try source.value("RAFT_ELECTION_MS", "milliseconds as 400-800") {
            text -> ClosedRange<Int64>? in
            let parts = text.split(separator: "-").map { Int64($0) }
            guard parts.count <= 2, let lower = parts.first ?? nil, lower <= 120_000,
                let upper = parts.count == 2 ? parts[1] : lower * 2,
                lower < upper, upper <= 120_000
            else { return nil }
            return lower...upper
        }
        if let election {
            raft.electionLower = .milliseconds(election.lowerBound)
            raft.electionUpper = .milliseconds(election.upperBound)
        }
        guard raft.electionLower >= raft.heartbeat * 2 else {
            throw SettingError(
                "RAFT_ELECTION_MS", "\(raft.electionLower.milliseconds)",
                "must be at least twice RAFT_HEARTBEAT_MS, \(raft.heartbeat.milliseconds)")
        }
    }

    private mutating func readRedis(_ source: SettingSource) throws(SettingError) {
        guard var host = source["REDIS_HOST"] else { return }
        // The value may contain a password, so the error omits it.
        guard !host.contains("@") else {
            throw SettingError(
                "REDIS_HOST takes only a host: put the user into REDIS_USER and the password into REDIS_PASSWORD"
            )
        }
        guard !host.lowercased().hasPrefix("rediss:") else {
            throw SettingError(
                "REDIS_HOST", host, "TLS to Redis is not supported: use a port without TLS")
        }
        if host.lowercased().hasPrefix("redis://") { host = String(host.dropFirst(8)) }
        while host.last == "/" { host.removeLast() }
        let parsed = Endpoint(host)
        guard !host.contains("/"), parsed != nil || Endpoint("[\(host)]:1") != nil else {
            throw SettingError("REDIS_HOST", host, "expected a host, or host:port")
        }
        let port = try source.port("REDIS_PORT")
        redis = RedisSettings(
            endpoint: Endpoint(host: parsed?.host ?? host, port: port ?? parsed?.port ?? 6379),
            user: source["REDIS_USER"] ?? "", password: source["REDIS_PASSWORD"] ?? "")
    }

    private mutating func readRecord(_ source: SettingSource) throws(SettingError) {
        recordDirectory = source.path("RECORD")
        recordLimit =
            try source.size(
                "RECORD_LIMIT", from: 1 << 20, "a size of at least 1M, as 256M or 4G")
            ?? recordLimit
    }

    private mutating func readLog(_ source: SettingSource) throws(SettingError) {
        logLevel =
            try source.value("LOG_LEVEL", "debug, info, warning or error", LogLevel.init) ?? .info
        logFormat = try source.value("LOG_FORMAT", "text or json", LogFormat.init) ?? .text
        logFile = source.path("LOG_FILE")
    }
}
