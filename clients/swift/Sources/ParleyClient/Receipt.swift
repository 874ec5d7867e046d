import Foundation

/// Builds the requests about one delivery of a job.
///
/// Older nodes ignore `result`, `progress`, `error` and `final`.
struct Receipt: Sendable {
    private static let maxResultBytes = 64 << 10
    /// A node keeps 2 KiB.
    private static let maxErrorLength = 2048

    let queue: String
    let text: String
    let leaseDuration: Double
    let cluster: Cluster

    func extend(progress: Data? = nil) throws -> Request {
        try request("queue.extend", ["visibility": leaseDuration], ["progress": progress])
    }

    func ack(result: Data? = nil) throws -> Request {
        try request("queue.ack", [:], ["result": result])
    }

    /// Without `delay`, the job's own backoff applies.
    func nack(delay: Double?, refund: Bool = false, error: (any Error)? = nil) throws -> Request {
        var fields: [String: Data?] = [:]
        if let error {
            let text = "\(type(of: error)): \(error)".unicodeScalars.prefix(Self.maxErrorLength)
            fields["error"] = try JSON.encode(String(text))
            if error is PermanentError { fields["final"] = try JSON.encode(true) }
        }
        return try request("queue.nack", ["delay": delay, "refund": refund ? true : nil], fields)
    }

    /// Returns nil for a result that cannot be stored, which must not fail its job.
    func encode(result: some Encodable) -> Data? {
        let reason: String
        if let json = try? JSON.encode(result) {
            if json.count <= Self.maxResultBytes { return json == Data("null".utf8) ? nil : json }
            reason = "is larger than 64 KiB"
        } else {
            reason = "is not JSON"
        }
        spawn { [cluster] in
            cluster.logOnce("The result of a job is dropped, because it \(reason).")
        }
        return nil
    }

    private func request(
        _ id: String, _ parameters: [String: Any?], _ encodedFields: [String: Data?]
    ) throws -> Request {
        var fields = encodedFields.compactMapValues { $0 }
        fields["receipt"] = try JSON.encode(text)
        var request = try Request(id, queue, parameters)
        try request.setBody(JSON.object(ofEncoded: fields))
        return request
    }
}
