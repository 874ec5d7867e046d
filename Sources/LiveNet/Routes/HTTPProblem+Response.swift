import LiveCodecs
import Protocols

/// Errors as problem objects (RFC 9457).
extension HTTPProblem {
    private static let shape = Shape<HTTPProblem> {
        $0.member("type", "Always `about:blank`.") { _ in "about:blank" }
        $0.member("title", "A summary that is the same for every occurrence.") { $0.title }
        $0.member("status", "The status of the response.") { Int($0.status.code) }
        $0.member("detail", "What is wrong with this request, and what to do.") { $0.detail }
        $0.optional("error_code", "The error code, as over WebSocket.") {
            $0.code?.code.description
        }
        $0.optional(
            "limit", "The name of the limit that refused the request, such as `caller_rate`."
        ) { $0.limit?.rawValue }
        $0.optional(
            "no_room", "With `limit`: true if freeing memory or disk space in the cluster lifts it."
        ) { $0.limit?.isLackOfRoom }
        $0.optional("cause", "Why the user is refused: `banned`, `muted` or `revoked`.") {
            $0.cause?.rawValue
        }
        $0.optional("unknown_route", "With 404: true if the path has no route, whatever it names.")
        {
            $0.isUnknownRoute ? true : nil
        }
        $0.optional("position", "With 428: the position for the next calls.") { $0.position }
        $0.optional(
            "newest_version", "With 400: the newest cluster version that this node supports."
        ) { $0.status == .badRequest ? Int(NodeConfiguration.newestVersion) : nil }
        $0.include(optional: RoomShapes.restrictionDetails) { $0.restriction }
        $0.include(optional: timesShape) { $0.tokenTimes }
    }
    static let timesShape = Shape<TokenTimes> {
        $0.member("node_time", "If a token is refused for its times: the node's clock.") { $0.now }
        $0.optional("token_expired_at", "The token's `exp`, if it has passed.") { $0.expiredAt }
        $0.optional("token_valid_from", "The token's `nbf`, if it is ahead.") { $0.validFrom }
    }
    static let existingRoom = Shape<UniqueID?> {
        $0.optional("room_id", "The room that already has the name, if you may see it.") { $0 }
    }
    static let definite = Shape<Void> {
        $0.member("definite", "The log has refused the call, so no attempt of it takes effect.") {
            _ in true
        }
    }
    /// The members that some problems add.
    private static let extensions =
        BatchEdge.failure.properties + existingRoom.properties + LockEdge.deadlock.properties
        + LockEdge.claims.properties + CacheShapes.miss.properties + definite.properties
    static let schema = Schema.object(shape.properties + extensions.optional, named: "Problem")

    public var response: HTTPResponse { response(with: Shape { _ in }, ()) }

    /// `more` must be one of the `extensions`.
    func response<Value>(with more: Shape<Value>, _ value: Value) -> HTTPResponse {
        var body = Self.shape.json(self)
        body.removeLast()
        more.appendMembers(of: value, to: &body)
        body.text("}")
        var response = HTTPResponse(
            status, fields: ["Content-Type": "application/problem+json"], body: body)
        if let challenge { response.fields.append("WWW-Authenticate", challenge) }
        if status == .serviceUnavailable || status.code == 429 {
            response.fields.append("Retry-After", "1")
        }
        return response
    }

    /// The challenge for a token error (RFC 6750, 3). Other 403s, such as for a cross-origin page,
    /// have none.
    private var challenge: String? {
        let scheme = #"Bearer realm="parley""#
        if status.code == 401 { return lacksToken ? scheme : scheme + #", error="invalid_token""# }
        guard status.code == 403, title == "\(RequestError.forbidden.code)" else { return nil }
        return scheme + #", error="insufficient_scope""#
    }
}
