import Foundation

/// Builds the requests about one delivery of a job.
struct Receipt: Sendable {
    /// What a handler has returned.
    enum Output: Equatable {
        case nothing
        case json(Data)
        /// It cannot be stored, which fails only a job that was sent with `keep`.
        case dropped
    }

    private static let maxResultBytes = 1 << 20
    /// The status of an ack whose job needs its result, which the cluster can never store.
    static let unstorableResult = 422

    let queue: String
    let text: String
    let leaseDuration: Double
    /// The job was sent with `keep`.
    var isKept = false
    let cluster: Cluster

    func extend(progress: Data? = nil, isBlocked: Bool = false) throws -> Request {
        let fields = ["progress": progress, "blocked": isBlocked ? try JSON.encode(true) : nil]
        return try request("queue.extend", ["visibility": leaseDuration, "shorten": false], fields)
    }

    func ack(result: Output = .nothing) throws -> Request {
        switch result {
        case .nothing:
            var ack = try request("queue.ack", [:], [:])
            ack.plainAck = (queue, text)
            // A receipt stays stale. But an earlier attempt, in a list, may have made it so.
            ack.isExpected = { $0.status == 409 && !$0.isForeign }
            return ack
        case .json(let json): return try request("queue.ack", [:], ["result": json])
        case .dropped: return try request("queue.ack", [:], ["result_dropped": JSON.encode(true)])
        }
    }

    /// Requeues the job without using up an attempt, because it has not failed.
    func refund(delay: Double = 0) throws -> Request {
        try request("queue.nack", ["delay": delay, "refund": true], [:])
    }

    func nack(error: (any Error)? = nil) throws -> Request {
        var fields: [String: Data?] = [:]
        if let error {
            fields = try FailureReport(error).fields.mapValues { try JSON.encode($0) }
            if error is PermanentError { fields["final"] = try JSON.encode(true) }
        }
        return try request("queue.nack", [:], fields)
    }

    /// Throws `PermanentError` if a kept job would lose its result.
    func encode(result: some Encodable) throws -> Output {
        var reason = "is larger than 1 MiB"
        var cause = ""
        do {
            let json = try JSON.encode(result)
            if json.count <= Self.maxResultBytes {
                return json == Data("null".utf8) ? .nothing : .json(json)
            }
        } catch {
            reason = "is not JSON"
            cause = " \(error)"
        }
        if isKept { throw PermanentError("The result \(reason).\(cause)") }
        spawn { [cluster, reason] in
            cluster.logOnce("The result of a job is dropped, because it \(reason).")
        }
        return .dropped
    }

    private func request(
        _ id: String, _ parameters: [String: Any?], _ encodedFields: [String: Data?]
    ) throws -> Request {
        var fields = encodedFields.compactMapValues { $0 }
        fields["receipt"] = try JSON.encode(text)
        var request = try Request(id, queue, parameters)
        // The worker may itself run in a handler.
        request.job = nil
        try request.setBody(JSON.object(ofEncoded: fields))
        return request
    }
}
