import Glibc

/// One setting of a node. It can be set by a key in a configuration file (`data_dir`), an
/// environment variable (`DATA_DIR`) or a flag (`--data-dir`).
public struct Setting: Sendable {
    /// The key in a configuration file.
    public let key: StaticString
    /// The name of the environment variable.
    public let variable: String
    /// The value's placeholder in the help text.
    public let form: String
    /// The description in the help text.
    public let meaning: String

    /// True if a configuration file may have the value as a list.
    var isList: Bool { form.contains("host:port,") }

    /// The flag's name, with its dashes.
    public var flag: String {
        "--" + String(variable.lowercased().map { $0 == "_" ? "-" : $0 })
    }
}

extension Setting {
    /// All settings, in the order of the help text.
    public static let all: [Setting] = [
        .init("node_id", "1 | node1", "which member this node is"),
        .init(
            "peers_text", "1=host:port,2=host:port",
            "the members, by the TCP addresses of their links", variable: "PEERS"),
        .init("all_nodes", "http://host:port,...", "the members, by their HTTP addresses"),
        .init(
            "peer_nodes", "node2:http://host:port,...", "the members, by their XML-RPC addresses"),
        .init("config_file", "config.json", "a file with peers and any of these settings"),
        .init("data_dir", "directory", "where the node keeps its data (data/nodeN)"),
        .init("accept_loss", "1", "for one start: do without what the damaged end of the log held"),
        .init("cluster_key", "64 hex digits", "the key that all members share"),
        .init(
            "encryption_key", "64 hex digits",
            "the key of clients that send images in frames; of members too without CLUSTER_KEY"),
        .init(
            "tls_cert", "file.pem",
            "the certificate for clients who encrypt; read again on SIGHUP"),
        .init("tls_key", "file.pem", "the key of that certificate"),
        .init("insecure", "1", "allow members on other machines without a key"),
        .init(
            "access", "open|watch|closed",
            "closed: clients need tokens; watch: the log says whom that would refuse (open)"),
        .init(
            "access_issuers", "https://id.example.org=/etc/parley/id.json,...",
            "identity providers whose tokens count, each with a file or a JWKS URL"),
        .init(
            "public_urls", "http://host:port,...",
            "where browsers reach the nodes, for the console (the addresses in PEERS)"),
        .init("websocket_host", "address", "where the WebSocket edge listens (0.0.0.0)"),
        .init("websocket_port", "port", "chat clients (8080)"),
        .init(
            "websocket_deflate", "on|off",
            "compress messages of chat clients that ask for it (on)"),
        .init("xmlrpc_host", "address", "where the XML-RPC edge listens (0.0.0.0)"),
        .init("xmlrpc_port", "port", "other clusters, and links of members (9090)"),
        .init("xmlrpc_address", "http://host:port", "the XML-RPC address to tell others"),
        .init("port", "port", "HTTP: health, status, metrics (8000)"),
        .init("bind", "address[:port]", "where the HTTP and TCP edges listen (0.0.0.0:7000)"),
        .init("shared_dir", "directory", "where uploaded images go (DATA_DIR/images)"),
        .init("image_quota", "50G", "how large all images may be together"),
        .init("raft_heartbeat_ms", "100", "how often a leader says that it is alive"),
        .init("raft_election_ms", "400-800", "how long a silent leader is waited for"),
        .init("threads", "number", "how many threads serve clients (one less than cores, up to 8)"),
        .init("state_limit", "512M", "the most memory that the replicated state may take"),
        .init(
            "client_memory", "256M",
            "the most memory for connections, unfinished requests and unread responses"),
        .init(
            "record", "directory",
            "record what the node is told, for parley-sim replay --recording"),
        .init("record_limit", "256M", "the most bytes of this node's recordings there"),
        .init("log_level", "debug|info|warning|error", "the least weighty lines to log (info)"),
        .init("log_format", "text|json", "how log lines look (text)"),
        .init("log_file", "path", "where the log goes (standard error); opened again on SIGHUP"),
        .init(
            "redis_host", "host",
            "a Redis to which the queues are copied; without it there is no copy"),
        .init("redis_port", "port", "where it listens (6379)"),
        .init("redis_user", "name", "the user of its ACL; without one, its default user"),
        .init("redis_password", "text", "what it wants to hear first"),
        .init(
            "federation_peers", "node2:http://host:port,...",
            "other clusters, by their XML-RPC addresses; a name may come several times"),
        .init(
            "federation_id", "name",
            "what the other clusters call this one (nodeN in a cluster of one)"),
        .init(
            "heartbeat_interval", "seconds",
            "how often other clusters are asked whether they are there (30)"),
        .init("heartbeat_timeout", "seconds", "how long their answer may take (2)"),
        .init(
            "inactivity_timeout", "seconds",
            "how long a member may be idle before it leaves its rooms; 0: for ever (0)"),
        .init("cleanup_interval", "seconds", "how often the node looks for idle members (60)"),
        .init("ping_interval", "seconds", "after how long a silence a client is pinged (25)"),
        .init(
            "ping_timeout", "seconds",
            "how long a pinged client may stay silent before it is cut off (20)"),
        .init(
            "drain_time", "seconds",
            "the longest span over which a stopping node closes its clients (5)"),
        .init(
            "rate_limit", "requests a second",
            "the most requests of one connection; 0: any number (1000)"),
        .init("rate_burst", "requests", "how many of them may come at once (twice RATE_LIMIT)"),
        .init(
            "caller_rate_limit", "requests a second",
            "the most requests of one caller with a token; 0: any number (ten times RATE_LIMIT)"),
        .init(
            "caller_connections", "number",
            "the most connections of one caller with a token; 0: any number (0)"),
        .init("history_count", "number", "the most messages that a room keeps (10000)"),
        .init("history_bytes", "64M", "the most bytes of messages that a room keeps"),
        .init("history_age", "seconds", "how long a room keeps a message; 0: for ever (0)"),
        .init("room_limit", "number", "the most rooms; 0: any number (10000)"),
        .init("member_limit", "number", "the most members of one room; 0: any number (10000)"),
    ]

    /// The settings in the process's environment.
    public static var environment: [String: String] {
        var variables: [String: String] = [:]
        for setting in all {
            if let value = getenv(setting.variable) {
                variables[setting.variable] = String(cString: value)
            }
        }
        return variables
    }

    private init(
        _ key: StaticString, _ form: String, _ meaning: String, variable: String? = nil
    ) {
        self.key = key
        self.variable = variable ?? "\(key)".uppercased()
        self.form = form
        self.meaning = meaning
    }
}

/// A one-line error for an invalid setting: the variable, the value and what is expected.
public struct SettingError: Error, Equatable, Sendable, CustomStringConvertible {
    public let description: String

    init(_ variable: String, _ value: String, _ right: String) {
        let value = String(value.map { $0.isNewline ? " " : $0 })
        description = "\(variable)=\(value): \(right)"
    }

    init(_ line: String) { description = line }
}
