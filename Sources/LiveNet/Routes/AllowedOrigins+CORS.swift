import Protocols

/// Lets allowed pages read a node's responses (CORS). The console needs this to fail over to
/// another node, as does any page that uses the JavaScript library.
extension AllowedOrigins {
    /// The header fields of all responses to an allowed origin.
    static let fields: HTTPFields = [
        "Access-Control-Allow-Origin": "*", "Vary": "Origin",
        "Access-Control-Expose-Headers":
            "ETag, Age, Retry-After, Location, WWW-Authenticate, Parley-TTL, Parley-Leader",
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
