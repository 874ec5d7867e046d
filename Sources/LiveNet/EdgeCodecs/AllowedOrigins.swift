import Protocols

/// The origins whose pages may use all services of a node and read its responses (CORS). The
/// console needs this to fail over to another node, as does any page that uses the JavaScript
/// library.
public enum AllowedOrigins: Equatable, Sendable {
    /// Any origin. This is safe if the node requires tokens, because a browser never adds one
    /// itself.
    case all
    /// Origins on these hosts, and on the host that the browser uses to reach the node.
    case on(hosts: [String])

    /// True if a request with this `Origin` and `Host` is allowed.
    public func contains(_ origin: String, requestHost host: String) -> Bool {
        guard case .on(let hosts) = self else { return true }
        // Files and sandboxed frames have the origin "null".
        guard origin.hasPrefix("http://") || origin.hasPrefix("https://") else { return false }
        let page = Self.name(in: origin)
        return page == Self.name(in: host)
            || Self.addresses(hosts, requestHost: host).contains { Self.name(in: $0) == page }
    }

    /// The node addresses that are usable by a browser that sends this `Host`. For a remote
    /// browser, a loopback address would lead to its own machine.
    public static func addresses(_ all: [String], requestHost host: String) -> [String] {
        name(in: host) == "localhost" ? all : all.filter { name(in: $0) != "localhost" }
    }

    /// The host of an address, without scheme and port. Loopback addresses become `localhost`.
    private static func name(in address: String) -> String {
        let authority = address.split(separator: "/").last ?? ""
        let end: Character = authority.hasPrefix("[") ? "]" : ":"
        let name = authority.prefix { $0 != end }.lowercased()
        return ["127.0.0.1", "[::1"].contains(name) ? "localhost" : name
    }

    /// The header fields of all responses to an allowed origin.
    static let fields: HTTPFields = [
        "Access-Control-Allow-Origin": "*", "Vary": "Origin",
        "Access-Control-Expose-Headers": "ETag, Age, Retry-After, Location, WWW-Authenticate",
    ]

    /// The request headers that every route allows. The wildcard does not cover Authorization.
    static let allowedHeaders = "Authorization, *"

    /// The response to a CORS preflight; nil for any other `OPTIONS` request. Every path is
    /// allowed, so that the page can read why the actual request is refused.
    static func answer(toPreflight request: HTTPRequest) -> HTTPResponse? {
        guard request.fields["access-control-request-method"] != nil else { return nil }
        return HTTPResponse(
            HTTPStatus(204),
            fields: [
                "Access-Control-Allow-Methods": "GET, HEAD, POST, PUT, PATCH, DELETE",
                "Access-Control-Allow-Headers": allowedHeaders,
                "Access-Control-Max-Age": "86400",
            ])
    }
}
