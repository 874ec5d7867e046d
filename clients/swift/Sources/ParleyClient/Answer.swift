import Foundation

extension Parley {
    /// A node's response to `call`.
    public struct Answer: Sendable {
        public let status: Int
        /// Names are lowercase.
        public let headers: [String: String]
        /// The URL of the node.
        public let node: String
        /// The raw body.
        public internal(set) var bytes = Data()
        /// When the first attempt was sent that can have caused this response.
        var sentAt = 0.0
        /// An earlier attempt may have been applied.
        var isRetryInDoubt = false
        /// The response came from a proxy or another server.
        var isForeign = false

        /// The body, or `null` if it is not JSON. It is parsed on each access.
        public var json: JSON { (try? decode(JSON.self)) ?? .null }

        public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
            try JSONDecoder().decode(type, from: bytes)
        }
    }
}

extension Parley.Answer {
    /// The problem details of an error response (RFC 9457).
    var problem: (title: String, detail: String) {
        let json = json
        let text = String(decoding: bytes.prefix(200), as: UTF8.self)
        let detail = json["detail"].string ?? (text.isEmpty ? "The status is \(status)." : text)
        return (json["title"].string ?? "", detail)
    }

    /// What the request names does not exist.
    var isUnknown: Bool { status == 404 && !isForeign }

    /// Has the status 501 if the path has no route, since a 404 would be taken for a missing item.
    /// A bulk keeps its 404, after which its operations are sent singly.
    func explainingUnknownRoute(of request: Request) -> Self {
        guard isUnknown, request.operations.isEmpty, json["unknown_route"] == true else {
            return self
        }
        let detail =
            "The node \(node) has no route for \(request.path): "
            + "check the address, or update the nodes first."
        let problem: JSON = ["title": "Unknown route", "detail": .string(detail)]
        return Self(status: 501, headers: [:], node: node, bytes: Data(problem.description.utf8))
    }

    /// Freeing memory or disk space lifts the limit that has refused the request.
    var hasNoRoom: Bool { json["no_room"] == true }

    var tokenTime: TokenTime? {
        let json = json
        return TokenTime(
            expiredAt: json["token_expired_at"].string, validFrom: json["token_valid_from"].string)
    }

    /// The ID in the response that begins an upload.
    var imageID: String? { headers["location"]?.split(separator: "/").last.map(String.init) }

    /// The position with which a request that got 428 can be sent again.
    var offeredPosition: Int? { status == 428 && !isForeign ? json["position"].int : nil }

    /// The refusal comes from the log, so no attempt of its call can take effect any more.
    var isDefinite: Bool { status >= 400 && !isForeign && json["definite"] == true }

    /// The error for a refusal that says nothing about an earlier attempt.
    var doubt: ParleyError {
        var error = error
        error.kind = .outcomeUnknown
        error.detail = "The request may have been applied (a retry was refused: \(error.detail))"
        return error
    }

    /// A retry may succeed.
    var isTemporary: Bool {
        if isForeign { return true }
        guard status == 429 else { return [408, 500, 502, 503, 504].contains(status) }
        // One user's excess must not pile up in the backend that relays it.
        return problem.title == "RATE_LIMITED" && json["limit"] != "user_rate"
    }

    /// Only meaningful if `isTemporary`.
    var failureReason: String {
        isForeign
            ? "a response with status \(status) that is not from a node"
            : "\(status) \(problem.detail)"
    }

    /// If `isTemporary`: whether the request may have been applied. Some proxies send 503 after
    /// forwarding a request; a node sends it only if it has done nothing.
    var mayBeDone: Bool {
        isForeign ? !(300..<500).contains(status) : ![408, 429, 503, 507].contains(status)
    }

    var error: ParleyError {
        let json = json
        if status == 409, let index = json["operation"].int { return batchError(at: index) }
        let kind: ParleyError.Kind =
            switch status {
            case 409, 412: .conflict
            case 423: .locked
            case 429, 507: .full
            default: .other
            }
        var error = ParleyError(
            problem.detail, kind: kind, status: status, node: node, reason: json["cause"].string,
            restriction: RestrictionDetails(json))
        error.isDefinite = isDefinite
        return error
    }

    /// `index` is the failed operation's index in the caller's array.
    func batchError(at index: Int) -> ParleyError {
        let answer = json["answer"]
        let cause = answer["detail"].string ?? answer.description
        return ParleyError(
            "Operation \(index) failed, so none was applied: \(cause)",
            kind: [429, 507].contains(answer["status"].int) ? .full : .conflict, status: status,
            node: node, reason: answer["cause"].string, restriction: RestrictionDetails(answer))
    }

    /// Throws unless the response is a success or has one of these statuses.
    @discardableResult
    func checked(allowing statuses: Int...) throws -> Self {
        guard (200..<300).contains(status) || statuses.contains(status) else { throw error }
        return self
    }

    /// False for a 404. Throws for any other refusal.
    func isFound() throws -> Bool { try checked(allowing: 404).status != 404 }

    /// Unwraps a part of the response that nodes always send, or throws.
    func required<Value>(_ part: Value?) throws -> Value {
        guard let part else {
            throw ParleyError("The response is not from Parley.", status: status, node: node)
        }
        return part
    }
}
