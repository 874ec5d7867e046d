import Foundation

extension Parley {
    /// The answer of a node to `call`.
    public struct Answer: Sendable {
        /// The HTTP status.
        public let status: Int
        /// The header fields, with names in lower case.
        public let headers: [String: String]
        /// The URL of the node.
        public let node: String
        /// The body, JSON or not.
        public internal(set) var bytes = Data()
        /// When the try was sent that got this answer.
        var sentAt = 0.0
        /// An earlier try may have been done.
        var isRetryInDoubt = false
        /// It does not come from a node.
        var isForeign = false

        /// The body; `null` if it is not JSON. It is parsed at each use.
        public var json: JSON { (try? decode(JSON.self)) ?? .null }

        /// The body as a type of yours.
        public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
            try JSONDecoder().decode(type, from: bytes)
        }
    }
}

extension Parley.Answer {
    /// The body of a refusal (RFC 9457).
    var problem: (title: String, detail: String) {
        let json = json
        let text = String(decoding: bytes.prefix(200), as: UTF8.self)
        let detail = json["detail"].string ?? (text.isEmpty ? "The status is \(status)." : text)
        return (json["title"].string ?? "", detail)
    }

    /// Another try may get a better answer.
    var isTemporary: Bool {
        if isForeign { return true }
        guard status == 429 else { return [408, 500, 502, 503, 504].contains(status) }
        return problem.title == "RATE_LIMITED"
    }

    /// For a temporary answer: why the try has failed.
    var failureReason: String {
        isForeign
            ? "a response with status \(status) that is not from a node"
            : "\(status) \(problem.detail)"
    }

    /// For a temporary answer: whether the request may have been done. Some proxies send 503 after
    /// they have forwarded a request; a node sends it only if it has done nothing.
    var mayBeDone: Bool {
        isForeign ? !(300..<500).contains(status) : ![408, 429, 503].contains(status)
    }

    var error: ParleyError {
        if status == 409, let index = json["operation"].int { return batchError(at: index) }
        let kind: ParleyError.Kind =
            switch status {
            // These refuse the last try before the cluster looks for an earlier one.
            case 401 where isRetryInDoubt, 403 where isRetryInDoubt, 429 where isRetryInDoubt,
                507 where isRetryInDoubt:
                .outcomeUnknown
            case 409, 412: .conflict
            case 423: .locked
            case 429, 507: .full
            default: .other
            }
        return ParleyError(problem.detail, kind: kind, status: status, node: node)
    }

    /// Why a batch was not done. `index` is the failed operation as the caller counts them.
    func batchError(at index: Int) -> ParleyError {
        let answer = json["answer"]
        let cause = answer["detail"].string ?? answer.description
        return ParleyError(
            "Operation \(index) failed, so none was done: \(cause)",
            kind: [429, 507].contains(answer["status"].int) ? .full : .conflict, status: status,
            node: node)
    }

    /// Throws unless it is a success, or has one of these statuses.
    @discardableResult
    func checked(allowing statuses: Int...) throws -> Self {
        guard (200..<300).contains(status) || statuses.contains(status) else { throw error }
        return self
    }

    /// Throws if a part is missing that nodes always send.
    func required<Value>(_ part: Value?) throws -> Value {
        guard let part else {
            throw ParleyError("This is not an answer of Parley.", status: status, node: node)
        }
        return part
    }
}
