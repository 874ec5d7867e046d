/// The scheme, host and port of an origin, a URL or a `Host` field (RFC 6454, 4).
public struct Site: Equatable, Sendable {
    /// Lowercase; nil if the text has none.
    public let scheme: String?
    /// Lowercase, without a final dot. An IPv6 address keeps its brackets.
    public let host: String
    /// The scheme's default if the text has none; nil if there is no such default.
    public let port: UInt16?

    /// Parses `[scheme://]host[:port][/path]`. Returns nil for anything else, and for `null`, which
    /// is the origin of files and sandboxed frames.
    ///
    /// The parts have only characters that need no escaping in JSON or in a log line.
    public init?(_ text: String) {
        guard text != "null" else { return nil }
        var rest = Array(text.utf8.prefix(Self.maxBytes))[...]
        var scheme: String?
        if let colon = rest.firstIndex(of: Self.colon), rest[colon...].starts(with: "://".utf8) {
            guard let name = Self.name(rest[..<colon], allowing: "+-.") else { return nil }
            scheme = name
            rest = rest[(colon + 3)...]
        }
        let authority = rest.prefix { $0 != UInt8(ascii: "/") }
        guard authority.endIndex < Self.maxBytes, let (host, tail) = Self.host(in: authority)
        else { return nil }
        if tail.isEmpty {
            port = scheme.flatMap { ["http": 80, "https": 443][$0] }
        } else {
            let digits = String(decoding: tail.dropFirst(), as: UTF8.self)
            guard tail.first == Self.colon, let number = UInt16(digits) else { return nil }
            port = number
        }
        self.scheme = scheme
        self.host = host
    }

    /// True if the host is an IP address, which no site can point elsewhere.
    public var isAddress: Bool {
        host.hasPrefix("[") || host.split(separator: ".").allSatisfy { UInt8($0) != nil }
    }

    /// True if the host is the browser's own machine (RFC 6761, 6.3).
    public var isLoopback: Bool {
        host == "localhost" || host.hasSuffix(".localhost") || host == "[::1]"
            || host.hasPrefix("127.") && isAddress
    }

    /// The site without a path or a default port, as a user would write it.
    public var text: String {
        let name = (scheme.map { $0 + "://" } ?? "") + host
        guard let port, Site(name)?.port != port else { return name }
        return "\(name):\(port)"
    }

    /// A DNS name has at most 253 bytes.
    private static let maxBytes = 320
    private static let colon = UInt8(ascii: ":")

    /// The host at the start of an authority, and what follows it.
    private static func host(in authority: ArraySlice<UInt8>) -> (String, ArraySlice<UInt8>)? {
        if authority.first == UInt8(ascii: "[") {
            guard let end = authority.firstIndex(of: UInt8(ascii: "]")),
                let address = name(authority[..<end].dropFirst(), allowing: ":.")
            else { return nil }
            return ("[\(address)]", authority[(end + 1)...])
        }
        let bytes = authority.prefix { $0 != colon }
        let labels = bytes.dropLast(bytes.last == UInt8(ascii: ".") ? 1 : 0)
        return name(labels, allowing: "-._").map { ($0, authority[bytes.endIndex...]) }
    }

    /// The lowercased text; nil unless it consists of ASCII letters, digits and `punctuation`.
    private static func name(_ bytes: ArraySlice<UInt8>, allowing punctuation: String) -> String? {
        let isValid = bytes.allSatisfy {
            UInt8(ascii: "a")...UInt8(ascii: "z") ~= $0 | 0x20
                || UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 || punctuation.utf8.contains($0)
        }
        return isValid && !bytes.isEmpty ? HTTPFields.lowercased(bytes) : nil
    }
}
