/// The supported request methods. Any other method gets a 501 response (RFC 9110, 9.1).
public enum HTTPMethod: String, Equatable, Sendable, CaseIterable {
    case get = "GET"
    case head = "HEAD"
    case post = "POST"
    case put = "PUT"
    case delete = "DELETE"
    case options = "OPTIONS"
    case patch = "PATCH"

    /// The name on the wire, which is case-sensitive.
    public var name: String { rawValue }

    init?(_ bytes: [UInt8], in range: Range<Int>) {
        switch range.count {
        case 3 where bytes.equals("GET", in: range): self = .get
        case 3 where bytes.equals("PUT", in: range): self = .put
        case 4 where bytes.equals("POST", in: range): self = .post
        case 4 where bytes.equals("HEAD", in: range): self = .head
        case 5 where bytes.equals("PATCH", in: range): self = .patch
        case 6 where bytes.equals("DELETE", in: range): self = .delete
        case 7 where bytes.equals("OPTIONS", in: range): self = .options
        default: return nil
        }
    }
}

/// The version that a request is handled as. HTTP/1.2 and later minor versions count as 1.1.
public enum HTTPVersion: UInt8, Equatable, Sendable {
    /// No chunked coding, and the connection closes unless the client asks for keep-alive.
    case http10
    case http11
}

/// A complete HTTP request with its decoded body.
public struct HTTPRequest: Equatable, Sendable {
    public var method: HTTPMethod
    public var version: HTTPVersion
    /// Path and query as sent, still percent-encoded; starts with `/`, or is `*` for OPTIONS.
    public var target: String
    /// The requested host. An absolute-form target overrides the Host field (RFC 9112, 3.2.2).
    public var host: String
    /// The header fields. Trailer fields are discarded.
    public var fields: HTTPFields
    /// The decoded body; empty when there is none.
    public var body: [UInt8]

    public init(
        method: HTTPMethod, version: HTTPVersion = .http11, target: String, host: String = "",
        fields: HTTPFields = HTTPFields(), body: [UInt8] = []
    ) {
        self.method = method
        self.version = version
        self.target = target
        self.host = host
        self.fields = fields
        self.body = body
    }

    /// True when the connection may serve another request after this one (RFC 9112, 9.3).
    public var keepsAlive: Bool {
        !fields.contains(token: "close", in: "connection")
            && (version == .http11 || fields.contains(token: "keep-alive", in: "connection"))
    }

    /// True if the query has the parameter `access_token` (RFC 6750, 2.3).
    package var hasTokenInQuery: Bool {
        target.withSpan { target in
            var separator = UInt8(ascii: "?")
            for index in target.indices where target[index] == separator {
                if "access_token=".withSpan({ target.starts(with: $0, at: index + 1) }) {
                    return true
                }
                separator = UInt8(ascii: "&")
            }
            return false
        }
    }

    /// True if the client requests an upgrade to this protocol (RFC 9110, 7.8). Never true in
    /// HTTP/1.0.
    public func asksUpgrade(to name: String) -> Bool {
        version == .http11 && fields.contains(token: name, in: "upgrade")
            && fields.contains(token: "upgrade", in: "connection")
    }
}

/// One `name=value` of a query.
public struct HTTPParameter: Equatable, Sendable {
    public var name: String
    /// The decoded value; empty when there is no `=`.
    public var value: String
}

/// A parsed and percent-decoded request target (RFC 3986, 3.3 and 3.4).
///
/// The path is split before it is decoded, so `%2F` stays inside its segment. Decoded
/// control characters are accepted here: the caller must check names by its own rules.
public struct HTTPTarget: Equatable, Sendable {
    /// The path's segments; `/` has none and `/a/` ends in an empty one.
    public var segments: [String] = []
    /// The query's parameters in order; `+` stands for a space.
    public var query: [HTTPParameter] = []

    /// Throws `badTarget` if the percent-encoding is invalid or does not decode to UTF-8.
    public init(_ target: String) throws(HTTP1Error) {
        try parse(target)
    }

    package init() {}

    /// Replaces the target, and reuses its arrays.
    package mutating func parse(_ target: String) throws(HTTP1Error) {
        while !segments.isEmpty { segments.removeLast() }
        while !query.isEmpty { query.removeLast() }
        guard target.withSpan({ read($0) }) else { throw .badTarget }
    }

    private mutating func read(_ bytes: Span<UInt8>) -> Bool {
        let count = bytes.count
        let pathEnd = bytes.firstIndex(of: UInt8(ascii: "?"), in: 0..<count) ?? count
        var start = count > 0 && bytes[0] == UInt8(ascii: "/") ? 1 : 0
        if start < pathEnd { segments.reserveCapacity(3) } else { start = pathEnd + 1 }
        while start <= pathEnd {
            let end = bytes.firstIndex(of: UInt8(ascii: "/"), in: start..<pathEnd) ?? pathEnd
            guard let name = Self.decoded(bytes.extracting(start..<end), plusIsSpace: false) else {
                return false
            }
            segments.append(name)
            start = end + 1
        }
        while start < count {
            let end = bytes.firstIndex(of: UInt8(ascii: "&"), in: start..<count) ?? count
            let equals = bytes.firstIndex(of: UInt8(ascii: "="), in: start..<end) ?? end
            let valueStart = min(equals + 1, end)
            guard let name = Self.decoded(bytes.extracting(start..<equals), plusIsSpace: true),
                let value = Self.decoded(bytes.extracting(valueStart..<end), plusIsSpace: true)
            else { return false }
            if start < end { query.append(HTTPParameter(name: name, value: value)) }
            start = end + 1
        }
        return true
    }

    /// The first value of a query parameter; `nil` when it is absent.
    public subscript(parameter: String) -> String? {
        for candidate in query where candidate.name == parameter { return candidate.value }
        return nil
    }

    /// Percent-decodes. Returns nil if an escape is invalid or the result is not UTF-8.
    private static func decoded(_ bytes: Span<UInt8>, plusIsSpace: Bool) -> String? {
        let isEncoded = bytes.indices.contains {
            bytes[$0] == UInt8(ascii: "%") || bytes[$0] == UInt8(ascii: "+")
        }
        // Always valid UTF-8, because the string was split at ASCII characters.
        guard isEncoded else { return bytes.text }
        var plain: [UInt8] = []
        plain.reserveCapacity(bytes.count)
        var index = 0
        while index < bytes.count {
            let byte = bytes[index]
            if byte == UInt8(ascii: "%") {
                guard index + 2 < bytes.count, let high = bytes[index + 1].hexadecimalValue,
                    let low = bytes[index + 2].hexadecimalValue
                else { return nil }
                plain.append(high << 4 | low)
                index += 3
            } else {
                plain.append(plusIsSpace && byte == UInt8(ascii: "+") ? 0x20 : byte)
                index += 1
            }
        }
        return String(validating: plain, as: UTF8.self)
    }
}
