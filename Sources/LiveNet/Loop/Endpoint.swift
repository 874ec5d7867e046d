/// A host and a port.
public struct Endpoint: Equatable, Sendable, CustomStringConvertible {
    /// A name, or a numeric address without brackets.
    public var host: String
    public var port: UInt16

    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Parses `host:port` or `[address]:port`; `nil` for anything else.
    public init?(_ text: some StringProtocol) {
        guard let colon = text.lastIndex(of: ":"),
            let port = UInt16(text[text.index(after: colon)...]),
            port > 0
        else { return nil }
        var host = text[..<colon]
        if host.first == "[", host.last == "]" {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            return nil
        }
        guard !host.isEmpty, !host.contains(where: { $0.isWhitespace || $0 == "/" }) else {
            return nil
        }
        self.init(host: String(host), port: port)
    }

    /// `host:port`.
    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// True for `localhost`, 127.0.0.0/8 and `::1`. A socket that listens on `::` reports its IPv4
    /// clients as `::ffff:127.0.0.1`.
    public var isLoopback: Bool {
        if host == "localhost" || host == "::1" { return true }
        let address = host.dropFirst(host.hasPrefix("::ffff:") ? 7 : 0)
        // A name such as 127.example.org can resolve to any address.
        return address.hasPrefix("127.")
            && address.split(separator: ".").allSatisfy { UInt8($0) != nil }
    }

    /// The address at which a local program can reach a server that listens on this endpoint.
    public var connectable: Endpoint {
        switch host {
        case "0.0.0.0": Endpoint(host: "127.0.0.1", port: port)
        case "::": Endpoint(host: "::1", port: port)
        default: self
        }
    }
}
