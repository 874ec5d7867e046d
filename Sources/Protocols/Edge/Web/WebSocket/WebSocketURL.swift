/// The URL of a WebSocket server: `ws://host:port/path`.
public struct WebSocketURL: Equatable, Sendable, CustomStringConvertible {
    /// A host name or IP address, without brackets.
    public let host: String
    /// Defaults to 80 for `ws:` and 443 for `wss:`.
    public let port: UInt16
    /// The URL begins with `wss:`.
    public let isEncrypted: Bool
    /// The path and query, starting with a slash.
    public let target: String

    /// Returns nil unless `text` is a `ws:` or `wss:` URL with a host.
    public init?(_ text: String) {
        isEncrypted = text.hasPrefix("wss://")
        guard isEncrypted || text.hasPrefix("ws://"),
            text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        else { return nil }
        let rest = text.dropFirst(isEncrypted ? 6 : 5)
        let authority = rest.prefix { $0 != "/" && $0 != "?" && $0 != "#" }
        let path = rest[authority.endIndex...].prefix { $0 != "#" }
        var name = authority
        var number = ""
        if let colon = authority.lastIndex(of: ":"), !authority[colon...].contains("]") {
            name = authority[..<colon]
            number = String(authority[authority.index(after: colon)...])
            guard let port = UInt16(number), port > 0 else { return nil }
        }
        if name.hasPrefix("["), name.hasSuffix("]") { name = name.dropFirst().dropLast() }
        guard !name.isEmpty, !name.contains("@") else { return nil }
        host = String(name)
        port = UInt16(number) ?? (isEncrypted ? 443 : 80)
        target = path.isEmpty ? "/" : path.hasPrefix("/") ? String(path) : "/" + path
    }

    /// Parses user input: a URL, or just host and port.
    public init?(address: String) {
        self.init(address.contains("://") ? address : "ws://" + address)
    }

    /// Host and port, formatted for the Host field.
    public var authority: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// The short form for users: host and port, or the full URL if it has a path or uses TLS.
    public var address: String { target == "/" && !isEncrypted ? authority : description }

    public var description: String {
        "\(isEncrypted ? "wss" : "ws")://\(authority)\(target == "/" ? "" : target)"
    }
}
