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
        /// When the attempt that got this response was sent.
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

    /// What the request names does not exist. The excluded title means that an older node lacks
    /// the route.
    var isUnknown: Bool { status == 404 && problem.title != "No such resource" }

    /// Freeing memory or disk space lifts the limit that has refused the request.
    var hasNoRoom: Bool {
        let json = json
        return json["no_room"].bool ?? OlderNodes.meansNoRoom(limit: json["limit"].string)
    }

    var tokenTime: TokenTime? {
        let json = json
        return TokenTime(
            expiredAt: json["token_expired_at"].string, validFrom: json["token_valid_from"].string,
            detail: problem.detail)
    }

    /// The ID in the response that begins an upload.
    var imageID: String? { headers["location"]?.split(separator: "/").last.map(String.init) }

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
            // The node sends these before it checks whether an earlier attempt was applied.
            case 401 where isRetryInDoubt, 403 where isRetryInDoubt, 429 where isRetryInDoubt,
                507 where isRetryInDoubt:
                .outcomeUnknown
            case 409, 412: .conflict
            case 423: .locked
            case 429, 507: .full
            default: .other
            }
        return ParleyError(
            problem.detail, kind: kind, status: status, node: node, reason: json["cause"].string,
            restriction: RestrictionDetails(json))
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

    /// Unwraps a part of the response that nodes always send, or throws.
    func required<Value>(_ part: Value?) throws -> Value {
        guard let part else {
            throw ParleyError("The response is not from Parley.", status: status, node: node)
        }
        return part
    }
}
