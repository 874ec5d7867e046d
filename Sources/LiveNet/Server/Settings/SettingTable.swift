import Glibc

/// One setting of a node. It can be set by a key in a configuration file (`data_dir`), an
/// environment variable (`DATA_DIR`) or a flag (`--data-dir`).
public struct Setting: Sendable {
    /// The key in a configuration file.
    public let key: StaticString
    /// The name of the environment variable.
    public let variable: String
    /// The value's placeholder in the help text.
    public let placeholder: String
    /// The description in the help text.
    public let help: String
    /// True if `parley up` passes the variable on to its nodes.
    public let isPassedByUp: Bool

    /// True if a configuration file may have the value as a list.
    var isList: Bool { placeholder.contains("host:port,") || placeholder.hasPrefix("origin,") }

    /// The flag's name, with its dashes.
    public var flag: String {
        "--" + String(variable.lowercased().map { $0 == "_" ? "-" : $0 })
    }
}

extension Setting {
    /// All settings, in the order of the help text.
    public static let all: [Setting] = [
        .withheld("node_id", "1 | node1", "which member this node is (1)"),
        .withheld(
            "peers_text", "1=host:port,2=host:port",
            "the members, by the TCP addresses of their links", variable: "PEERS"),
        .withheld("all_nodes", "http://host:port,...", "the members, by their HTTP addresses"),
        .withheld(
            "peer_nodes", "node2:http://host:port,...", "the members, by their XML-RPC addresses"),
        .withheld("config_file", "config.json", "a file with peers and any of these settings"),
        .withheld("data_dir", "directory", "where the node keeps its data (data/nodeN)"),
        .withheld(
            "accept_loss", "1", "for one start: accept the loss of the log's end or the pack index"),
        .withheld("cluster_key", "64 hex digits", "the key that all members share"),
        .passed(
            "encryption_key", "64 hex digits",
            "the key of clients that send images in frames; also the members' key if CLUSTER_KEY is not set"
        ),
        .withheld("cluster_key_file", "path", "a file with CLUSTER_KEY, used if that is not set"),
        .withheld("encryption_key_file", "path", "the same for ENCRYPTION_KEY"),
        .withheld(
            "tls_cert", "file.pem",
            "the TLS certificate for clients; reloaded when it changes"),
        .withheld("tls_key", "file.pem", "the certificate's private key"),
        .withheld(
            "tls_required", "1",
            "refuse other machines' tokens without TLS; 0: accept them (1 if closed, with TLS_CERT)"
        ),
        .withheld("insecure", "1", "allow members on other machines without a key"),
        .withheld(
            "access", "open|watch|closed",
            "closed: clients need tokens; watch: only log what closed would refuse (only loopback is served)"
        ),
        .passed(
            "access_issuers", "https://id.example.org=/etc/parley/id.json,...",
            "trusted identity providers, each with a file or a JWKS URL"),
        .passed(
            "user_names", "shared|ISSUER=PREFIX,...",
            "needed with several providers: equal names are one user, or all providers but one get a prefix"
        ),
        .withheld(
            "public_urls", "http://host:port,...",
            "where browsers reach the nodes, for the console (the addresses in PEERS)"),
        .passed(
            "allowed_origins", "origin,host,...",
            "further sites whose pages may use an open node, and its further host names"),
        .withheld("websocket_host", "address", "where the WebSocket edge listens (as BIND)"),
        .withheld("websocket_port", "port", "chat clients (8080)"),
        .passed(
            "websocket_deflate", "on|off",
            "compress messages of chat clients that ask for it (on)"),
        .withheld("xmlrpc_host", "address", "where the XML-RPC edge listens (as BIND)"),
        .withheld("xmlrpc_port", "port", "other clusters, and links of members (9090)"),
        .withheld(
            "xmlrpc_address", "http://host:port", "the XML-RPC address advertised to other clusters"
        ),
        .withheld("port", "port", "HTTP: health, status, metrics (8000)"),
        .withheld(
            "bind", "address[:port]", "where all edges listen, and the TCP port (0.0.0.0:7000)"),
        .withheld("shared_dir", "directory", "where uploaded images go (DATA_DIR/images)"),
        .passed(
            "image_cache_lifetime", "seconds",
            "how long browsers and CDNs may keep a downloaded image, even if it is deleted (0)"),
        .passed("image_quota", "50G", "the maximum total size of images (unlimited)"),
        .passed("raft_heartbeat_ms", "100", "the leader's heartbeat interval (100)"),
        .passed("raft_election_ms", "400-800", "the election timeout (400-800)"),
        .withheld(
            "threads", "number", "how many threads serve clients (one less than cores, up to 8)"),
        .passed(
            "state_limit", "512M",
            "maximum memory for the replicated state (512M, or less in a small container)"),
        .passed(
            "client_memory", "256M",
            "maximum memory for connections, unfinished requests and unread responses (256M)"),
        .passed(
            "record", "directory",
            "record the node's inputs, for parley-sim replay --recording"),
        .passed("record_limit", "256M", "the maximum total size of this node's recordings (256M)"),
        .passed("log_level", "debug|info|warning|error", "the minimum level to log (info)"),
        .passed("log_format", "text|json", "the format of log lines (text)"),
        .withheld("log_file", "path", "where the log goes (standard error); reopened on SIGHUP"),
        .passed(
            "redis_host", "host",
            "a Redis server to copy the queues to (none)"),
        .passed("redis_port", "port", "the Redis port (6379)"),
        .passed("redis_user", "name", "the Redis ACL user (the default user)"),
        .passed("redis_password", "text", "the Redis password"),
        .withheld(
            "redis_password_file", "path", "a file with REDIS_PASSWORD, used if that is not set"),
        .passed(
            "federation_peers", "node2:http://host:port,...",
            "other clusters, by their XML-RPC addresses (http or https); a name may be repeated"),
        .passed(
            "federation_ca", "file", "the CAs of other clusters' certificates (the system's)"),
        .passed(
            "federation_id", "name",
            "what the other clusters call this one (nodeN in a cluster of one)"),
        .passed(
            "heartbeat_interval", "seconds",
            "the interval of heartbeats to other clusters (30)"),
        .passed("heartbeat_timeout", "seconds", "the timeout of those heartbeats (2)"),
        .passed(
            "inactivity_timeout", "seconds",
            "how long a member may be idle before it leaves its rooms; 0: forever (0)"),
        .passed("cleanup_interval", "seconds", "how often the node checks for idle members (60)"),
        .passed(
            "ping_interval", "seconds", "how long a client may be silent before it is pinged (25)"),
        .passed(
            "ping_timeout", "seconds",
            "how long a pinged client may stay silent before it is disconnected (20)"),
        .passed(
            "drain_time", "seconds",
            "the maximum time over which a stopping node disconnects its clients (5)"),
        .passed(
            "rate_limit", "requests a second",
            "the rate limit per connection; 0: unlimited (1000)"),
        .passed("rate_burst", "requests", "the burst allowed per connection (twice RATE_LIMIT)"),
        .passed(
            "caller_rate_limit", "requests a second",
            "the rate limit per authenticated caller; 0: unlimited (ten times RATE_LIMIT)"),
        .passed(
            "user_rate_limit", "requests a second",
            "the rate limit per user for whom a backend writes; 0: unlimited (0)"),
        .passed(
            "caller_work_limit", "percent",
            "one caller's share of the node's time for expensive requests; 0: unlimited (20, plus spare time)"
        ),
        .passed(
            "caller_connections", "number",
            "maximum connections per authenticated caller; 0: unlimited (0)"),
        .passed(
            "history_count", "number", "maximum messages in a room's history; 0: unlimited (0)"),
        .passed("history_bytes", "64M", "maximum size of a room's history; 0: unlimited (0)"),
        .passed("history_age", "seconds", "how long a room keeps a message; 0: forever (0)"),
        .passed("room_limit", "number", "maximum number of rooms; 0: unlimited (0)"),
        .passed("member_limit", "number", "maximum members per room; 0: unlimited (10000)"),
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

    /// A setting that `parley up` passes on.
    private static func passed(_ key: StaticString, _ placeholder: String, _ help: String)
        -> Setting
    {
        Setting(
            key: key, variable: "\(key)".uppercased(), placeholder: placeholder, help: help,
            isPassedByUp: true)
    }

    /// A setting that `parley up` keeps from its nodes: it chooses their addresses, files and key
    /// itself, and a variable such as PORT or THREADS is often meant for another program.
    private static func withheld(
        _ key: StaticString, _ placeholder: String, _ help: String, variable: String? = nil
    ) -> Setting {
        Setting(
            key: key, variable: variable ?? "\(key)".uppercased(), placeholder: placeholder,
            help: help, isPassedByUp: false)
    }
}

/// A one-line error for an invalid setting: the variable, the value and what is expected.
public struct SettingError: Error, Equatable, Sendable, CustomStringConvertible {
    public let description: String

    init(_ variable: String, _ value: String, _ expected: String) {
        let value = String(value.map { $0.isNewline ? " " : $0 })
        description = "\(variable)=\(value): \(expected)"
    }

    init(_ line: String) { description = line }
}
