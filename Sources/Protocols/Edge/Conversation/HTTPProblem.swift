/// Why an HTTP request was not carried out (RFC 9457).
public struct HTTPProblem: Error, Equatable, Sendable {
    public var status: HTTPStatus
    /// A short summary that is the same for every occurrence.
    public var title: String
    /// What is wrong with this request, and what to do.
    public var detail: String
    /// The request had no token at all, so the challenge of a 401 names no error (RFC 6750, 3.1).
    public var lacksToken = false
    /// A 404 for a path that has no route, as opposed to one for an item that does not exist.
    public private(set) var isUnknownRoute = false
    /// The `error_code` of the response, as over WebSocket; nil if it has none.
    public var code: RequestError?
    /// The limit that the request has reached, if any.
    public var limit: Limit?
    public var cause: RefusalCause?
    /// See `ServerMessage.positionRequired`.
    public var position: UInt64?
    package var tokenTimes: TokenTimes?
    package var restriction: RestrictionDetails?

    public init(_ status: HTTPStatus, _ title: String, _ detail: String) {
        self.status = status
        self.title = title
        self.detail = detail
    }

    public static func unknownRoute(_ detail: String) -> HTTPProblem {
        var problem = HTTPProblem(.notFound, "No such resource", detail)
        problem.isUnknownRoute = true
        return problem
    }

    /// The problem of a request with an invalid part.
    public static func invalid(_ part: String, _ detail: String) -> HTTPProblem {
        HTTPProblem(.badRequest, "Invalid \(part)", detail)
    }

    public init(_ error: RequestError) {
        let status: HTTPStatus =
            switch error {
            case .invalidRequest, .invalidContent: .badRequest
            case .roomNotFound, .messageNotFound: .notFound
            case .nameTaken, .notMember, .invalidState, .deletionFailed, .alreadyAcknowledged,
                .sessionExpired, .majorityAtRisk:
                .conflict
            case .unauthenticated: HTTPStatus(401)
            case .unauthorized, .forbidden, .banned, .muted, .userRevoked: HTTPStatus(403)
            case .unavailable, .overloaded: .serviceUnavailable
            case .outcomeUnknown: HTTPStatus(504)
            case .rateLimited, .roomLimit, .roomFull: HTTPStatus(429)
            case .stateFull: HTTPStatus(507)
            }
        let detail: StaticString =
            error == .outcomeUnknown
            ? "The request may or may not have been done. Read before you repeat it."
            : error.explanation
        self.init(status, "\(error.code)", "\(detail)")
        code = error
        cause = error.cause
    }
}

extension HTTPProblem {
    /// The same problem with a more specific detail, if there is one.
    package func explained(by cause: String?) -> HTTPProblem {
        var problem = self
        problem.detail = cause ?? detail
        return problem
    }

    package func explained(by cause: FailureCause?) -> HTTPProblem {
        var problem = explained(by: cause?.text)
        problem.limit = cause?.limit ?? limit
        problem.cause = cause?.name ?? self.cause
        problem.restriction = cause?.restriction
        // tus requires this status for an upload that is too large.
        if cause?.limit == .uploadSize { problem.status = HTTPStatus(413) }
        return problem
    }

    package init(limit: Limit) {
        self = HTTPProblem(limit.info.error).explained(by: FailureCause(limit))
        if let ownTitle = limit.info.title {
            title = ownTitle
            code = nil
        }
    }

    /// The problem of a caller whose token does not allow this.
    public static func forbidden(_ message: ServiceMessage) -> HTTPProblem {
        var problem = HTTPProblem(.forbidden)
        problem.detail = "This needs a token with \(message.rights); nothing was done."
        return problem
    }
}

/// The times for which a token was refused. A client can tell from them whose clock is wrong.
package struct TokenTimes: Equatable, Sendable {
    package let now: WallTime
    package let expiredAt: WallTime?
    package let validFrom: WallTime?

    package init(now: WallTime, expiredAt: WallTime? = nil, validFrom: WallTime? = nil) {
        self.now = now
        self.expiredAt = expiredAt
        self.validFrom = validFrom
    }
}
