import Protocols

/// The unverified token of a request.
public struct HTTPToken: Equatable, Sendable {
    public let text: String
    /// True if it came in the URL, which ends up in logs and browser histories.
    public let isInURL: Bool

    public init(text: String, isInURL: Bool) {
        self.text = text
        self.isInURL = isInURL
    }
}

extension HTTPRequest {
    /// The token that `takeToken` would return.
    public var token: HTTPToken? {
        var request = self
        return request.takeToken()
    }

    /// Returns the request's token, if any. A token in the URL is removed from it, so that routing
    /// does not see it as a parameter.
    ///
    /// ```
    /// Authorization: Bearer TOKEN            programs (RFC 6750)
    /// Authorization: Basic base64(x:TOKEN)   URLs with a password, as for Python's ServerProxy (RFC 7617)
    /// GET /images/1?access_token=TOKEN       web pages: <img> cannot set header fields
    /// ```
    mutating func takeToken() -> HTTPToken? {
        let inURL = takeTokenInURL()
        guard let field = fields["authorization"] else { return inURL }
        let parts = field.split(separator: " ", maxSplits: 1)
        guard parts.count == 2 else { return HTTPToken(text: field, isInURL: false) }
        let value = String(parts[1].drop { $0 == " " })
        guard parts[0].lowercased() == "basic" else {
            return HTTPToken(text: value, isInURL: false)
        }
        let pair = Base64.decode(value.utf8) ?? []
        let password = pair.drop { $0 != UInt8(ascii: ":") }.dropFirst()
        return HTTPToken(text: String(decoding: password, as: UTF8.self), isInURL: false)
    }

    private mutating func takeTokenInURL() -> HTTPToken? {
        guard method == .get || method == .head,
            let queryStart = target.utf8.firstIndex(of: UInt8(ascii: "?"))
        else { return nil }
        let name = "access_token="
        var parameters = target[target.utf8.index(after: queryStart)...].split(separator: "&")
        guard let index = parameters.firstIndex(where: { $0.hasPrefix(name) }) else { return nil }
        let token = parameters.remove(at: index).dropFirst(name.count)
        let rest = parameters.joined(separator: "&")
        target = target[..<queryStart] + (rest.isEmpty ? "" : "?" + rest)
        return HTTPToken(text: String(token), isInURL: true)
    }

    /// True for requests that need no token: health checks, the API description and the console.
    public var isPublic: Bool {
        if method == .options { return true }
        guard method == .get || method == .head else { return false }
        let path = target.prefix { $0 != "?" }
        let name = path.count > 1 && path.last == "/" ? path.dropLast() : path
        return ["/", "/health", "/ready", "/openapi.yaml"].contains(String(name))
            || path.hasPrefix("/clients/")
    }
}
