import LiveServer

/// Everything that one server needs, as one text file:
///
/// ```
/// [node]
/// node1 10.0.0.1
/// [settings]
/// PEERS=1=10.0.0.1:7000,...
/// [node.key]
/// -----BEGIN PRIVATE KEY-----
/// ```
///
/// `[node.crt]` and `[ca.crt]` follow.
struct NodeBundle {
    /// With these, a node listens on IPv6 as well as IPv4.
    static let ipv6Settings = ["BIND": "[::]", "WEBSOCKET_HOST": "::", "XMLRPC_HOST": "::"]

    let node: String
    let host: HostName
    let settings: [String: String]
    let identity: ServerIdentity
    let authorities: [Certificate]

    var text: String {
        """
        # Secret. Install it on \(host.text) with: parley cluster install FILE
        [node]
        \(node) \(host.text)
        [settings]
        \(settings.map { "\($0)=\($1)" }.sorted().joined(separator: "\n"))

        [node.key]
        \(identity.key.pem)
        [node.crt]
        \(identity.chainPEM)
        [ca.crt]
        \(authorities.map(\.pem).joined())
        """
    }
}

extension NodeBundle {
    /// Throws unless the settings are valid and clients would accept the certificate.
    init(parsing text: String, from source: String) throws {
        let lines = text.split(whereSeparator: \.isNewline).map { SettingValue.trimmed(String($0)) }
            .filter { !$0.isEmpty && !$0.hasPrefix("#") }
        func invalid(_ reason: String) -> SetupError {
            SetupError("\(source) is not a complete bundle from parley cluster init: \(reason)")
        }
        func section(_ name: String) throws -> [String] {
            let body = lines.drop { $0 != "[\(name)]" }.dropFirst().prefix { !$0.hasPrefix("[") }
            guard !body.isEmpty else { throw invalid("it has no section [\(name)]") }
            return Array(body)
        }
        func pem(_ name: String) throws -> [UInt8] { try section(name).flatMap { "\($0)\n".utf8 } }

        let words = try section("node")[0].split(separator: " ").map(String.init)
        guard words.count == 2, Self.isNodeName(words[0]) else { throw invalid("it names no node") }
        node = words[0]
        host = try HostName(words[1])
        settings = try section("settings").reduce(into: [:]) { settings, line in
            let parts = line.split(separator: "=", maxSplits: 1).map {
                SettingValue.trimmed(String($0))
            }
            guard parts.count == 2 else { throw invalid("a setting is not of the form NAME=value") }
            settings[parts[0]] = parts[1]
        }
        authorities = try Certificate.all(pem: pem("ca.crt"), from: source)
        identity = try ServerIdentity(
            key: PrivateKey(pem: pem("node.key"), from: source),
            chain: Certificate.all(pem: pem("node.crt"), from: source), from: source)
        guard settings["CLUSTER_KEY"] != nil else { throw invalid("it has no CLUSTER_KEY") }
        _ = try NodeSettings(arguments: ["--node-id", node], environment: settings)
        if let problem = identity.problem(for: [host], trusting: authorities) {
            throw SetupError(
                "the certificate in \(source) is not valid: \(problem). Check this machine's clock, or run parley cluster renew"
            )
        }
    }

    static func isNodeName(_ name: String) -> Bool {
        UInt(name.dropFirst(4)).map { name == "node\($0)" } ?? false
    }
}
