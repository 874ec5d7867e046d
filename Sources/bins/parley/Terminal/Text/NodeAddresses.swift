import Protocols

/// Parses node addresses in the forms that people paste from a browser, a setting or a chat.
public enum NodeAddresses {
    /// Splits a list at commas, semicolons and white space.
    public static func list(_ text: some StringProtocol) -> [String] {
        text.split(whereSeparator: { $0 == "," || $0 == ";" || $0.isWhitespace }).map { String($0) }
    }

    /// The WebSocket URL for an address, which may also use `http` or `https`; nil if it is
    /// invalid.
    public static func webSocket(_ text: String) -> WebSocketURL? {
        let (scheme, rest) = split(text) ?? ("http", text)
        guard let webSocketScheme = ["http": "ws", "https": "wss"][scheme] else {
            return WebSocketURL("\(scheme)://\(rest)")
        }
        // The path is a prefix, and the node's WebSocket is at `/` under it.
        let isPrefix = !rest.hasSuffix("/") && !rest.contains { "?#".contains($0) }
        return WebSocketURL("\(webSocketScheme)://\(rest)\(isPrefix ? "/" : "")")
    }

    /// The addresses in a list that have `ws://` or `http://`, which rules out TLS.
    package static func plaintext(in text: String) -> [WebSocketURL] {
        list(text).filter { split($0) != nil }.compactMap(webSocket).filter { !$0.isEncrypted }
    }

    /// The address of a node for an HTTP client.
    public struct HTTPAddress: Equatable, Sendable {
        /// The host and the port.
        public let authority: String
        /// Whether the scheme uses TLS; nil if there is no scheme.
        public let isEncrypted: Bool?
        /// The path under which a proxy serves the node, without a trailing slash; usually empty.
        public let prefix: String
    }

    /// Parses an address for an HTTP client; `ws` and `wss` are accepted too. Returns nil for any
    /// other scheme, and if there is a user, a query or a fragment, which would be lost.
    public static func http(_ text: String) -> HTTPAddress? {
        let parts = split(text)
        let rest = parts?.rest ?? text
        let authority = String(rest.prefix { $0 != "/" })
        let prefix = rest.dropFirst(authority.count).split(separator: "/").map { "/\($0)" }.joined()
        guard !authority.contains("@"), !rest.contains(where: { "?#".contains($0) }),
            prefix.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        else { return nil }
        guard let scheme = parts?.scheme else {
            return HTTPAddress(authority: authority, isEncrypted: nil, prefix: prefix)
        }
        guard let isEncrypted = ["http": false, "ws": false, "https": true, "wss": true][scheme]
        else { return nil }
        // In an IPv6 address, the port follows the closing bracket.
        let end = authority.split(separator: "]", omittingEmptySubsequences: false).last
        let hasPort = end?.contains(":") == true
        return HTTPAddress(
            authority: hasPort ? authority : authority + (isEncrypted ? ":443" : ":80"),
            isEncrypted: isEncrypted, prefix: prefix)
    }

    private static func split(_ text: String) -> (scheme: String, rest: String)? {
        guard let separator = text.firstRange(of: "://") else { return nil }
        return (text[..<separator.lowerBound].lowercased(), String(text[separator.upperBound...]))
    }
}
