/// Where a WebSocket server is: `ws://host:port/path`.
public struct WebSocketURL: Equatable, Sendable, CustomStringConvertible {
    /// A name or a numeric address, without brackets.
    public let host: String
    /// The port; 80 where the URL has none, or 443.
    public let port: UInt16
    /// The URL begins with `wss:`.
    public let isEncrypted: Bool
    /// Path and query, from the slash on.
    public let target: String

    /// Reads a URL; `nil` when it is no `ws:` or `wss:` URL with a host.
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

    /// Reads what a person types: a URL, or host and port alone.
    public init?(address: String) {
        self.init(address.contains("://") ? address : "ws://" + address)
    }

    /// Host and port as the Host field has them.
    public var authority: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// What a person would type: host and port, or the URL where there is a path.
    public var address: String { target == "/" && !isEncrypted ? authority : description }

    /// The URL.
    public var description: String {
        "\(isEncrypted ? "wss" : "ws")://\(authority)\(target == "/" ? "" : target)"
    }
}
