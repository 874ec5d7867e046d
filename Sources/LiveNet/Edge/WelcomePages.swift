/// The web pages that may use all services of a node and read its answers (CORS). The console needs this to go on
/// at another node, and so does each page with the JavaScript library.
public enum WelcomePages: Equatable, Sendable {
    /// All pages, because the node demands tokens. A browser adds none by itself.
    case all
    /// Pages on these hosts, and on the host by which the browser reaches the node.
    case on(hosts: [String])

    /// True for a page whose `Origin` is this, in a request with this `Host`.
    public func contains(_ origin: String, asking host: String) -> Bool {
        guard case .on(let hosts) = self else { return true }
        // Files and sandboxed frames have the origin "null".
        guard origin.hasPrefix("http://") || origin.hasPrefix("https://") else { return false }
        let page = Self.name(in: origin)
        return page == Self.name(in: host)
            || Self.addresses(hosts, asking: host).contains { Self.name(in: $0) == page }
    }

    /// Those of the nodes' addresses that hold for a browser that sends this `Host`. For a browser on another
    /// machine, a loopback address leads to its own programs.
    public static func addresses(_ all: [String], asking host: String) -> [String] {
        name(in: host) == "localhost" ? all : all.filter { name(in: $0) != "localhost" }
    }

    /// The host of an address, without scheme and port. The names of the own machine are all one.
    private static func name(in address: String) -> String {
        let place = address.split(separator: "/").last ?? ""
        let end: Character = place.hasPrefix("[") ? "]" : ":"
        let name = place.prefix { $0 != end }.lowercased()
        return ["127.0.0.1", "[::1"].contains(name) ? "localhost" : name
    }

    /// Header fields of all answers to such a page.
    static let fields: HTTPFields = [
        "Access-Control-Allow-Origin": "*", "Vary": "Origin",
        "Access-Control-Expose-Headers": "ETag, Age, Retry-After, Location, WWW-Authenticate",
    ]

    /// The request headers that every route allows. The wildcard does not cover Authorization.
    static let allowedHeaders = "Authorization, *"

    /// Allows what a browser asks for before a request; nil for another `OPTIONS`. It is allowed for each path, so
    /// that the page can read why a request is refused.
    static func answer(toPreflight request: HTTPRequest) -> HTTPResponse? {
        guard request.fields["access-control-request-method"] != nil else { return nil }
        return HTTPResponse(
            HTTPStatus(204),
            fields: [
                "Access-Control-Allow-Methods": "GET, HEAD, POST, PUT, DELETE",
                "Access-Control-Allow-Headers": allowedHeaders,
                "Access-Control-Max-Age": "86400",
            ])
    }
}
