import Foundation

extension Parley {
    /// A route's parameters by name: strings, numbers and Booleans. `if_match` and `ifMatch` both
    /// mean the header `If-Match`.
    public typealias Parameters = [String: any LosslessStringConvertible & Sendable]

    /// One operation of a batch.
    public struct Operation: Sendable {
        /// The operation as JSON. The body stays as it was encoded, so numbers keep their digits.
        let text: Data
        let isShareable: Bool
        let grantKind: GrantKind?

        init(_ request: Request) throws {
            var headers = request.headers.filter { $0.key != "Content-Type" }
            var head: [String: JSON] = [
                "method": .string(request.writesBytes ? "POST" : request.route.method),
                "path": .string(request.target),
            ]
            head["idempotency_key"] = headers.removeValue(forKey: CallKey.header).map(JSON.string)
            if !headers.isEmpty { head["headers"] = .object(headers.mapValues(JSON.string)) }
            let json = try request.body.map {
                request.writesBytes
                    ? try JSON.encode(["data": $0.base64EncodedString(), "encoding": "base64"]) : $0
            }
            let body = json.map { Data(#","body":"#.utf8) + $0 } ?? Data()
            text = try JSON.encode(JSON.object(head)).dropLast() + body + Data("}".utf8)
            isShareable = request.isShareable
            grantKind = request.grantKind
        }

        /// The body of a batch or a bulk.
        static func body(of operations: [Operation]) -> Data {
            let list = operations.map(\.text).joined(separator: Data(",".utf8))
            return Data(#"{"operations":["#.utf8) + Data(list) + Data("]}".utf8)
        }
    }

    /// Calls any route by its `operationId` in `/openapi.yaml`, and throws if it is refused.
    ///
    /// After a lost response, reads are retried, and so are writes that take an `Idempotency-Key`.
    /// Other writes throw `outcomeUnknown`.
    ///
    /// - Parameters:
    ///   - name: the lock, queue, key or ID in the path.
    ///   - body: `Data` is sent unchanged, anything else as JSON.
    ///   - parameters: the routes of one job, schedule or source take its `id` or `key`, and those
    ///     of rooms take `sequence_number` or `user`.
    @discardableResult
    public func call(
        _ id: String, _ name: String? = nil, body: (any Encodable)? = nil,
        parameters: Parameters = [:]
    ) async throws -> Answer {
        var request = try Request(id, name, parameters)
        if let body { try request.setBody(body) }
        // That of a batch, a bulk or an upload depends on the body.
        request.grantKind = GrantKind(request)
        // The caller gets the response's header fields, which a bulk omits.
        request.mayShare = false
        if request.route.query.contains("index"), parameters["index"] != nil,
            parameters["wait"] == nil
        {
            request.wait = 60  // the node's default
        }
        // Only the caller could find out what a lost attempt was granted.
        if request.retry == .attempt { request.isRetryable = false }
        if !request.isRetryable { request.attemptTimeout = .infinity }
        return try await cluster.perform(request).checked(allowing: 304)
    }

    /// Creates an operation for `batch` or `commit`. It takes the same arguments as `call`.
    public func operation(
        _ id: String, _ name: String? = nil, body: (any Encodable)? = nil,
        parameters: Parameters = [:]
    ) throws -> Operation {
        var request = try Request(id, name, parameters)
        if let body { try request.setBody(body) }
        // Raw bytes may not be one JSON value.
        if body is Data, !request.writesBytes { request.mayShare = false }
        return try Operation(request)
    }

    /// Applies all operations and returns their results, or applies none and throws `conflict`.
    @discardableResult
    public func batch(_ operations: [Operation]) async throws -> [JSON] {
        guard !operations.isEmpty else { return [] }
        let answer = try await cluster.perform(Request(batch: operations)).checked()
        return try answer.required(answer.json["answers"].array)
    }
}

extension Request {
    init(batch operations: [Parley.Operation]) throws {
        try self.init("batch")
        try setBody(Parley.Operation.body(of: operations))
        mayShare = mayShare && operations.allSatisfy(\.isShareable)
        grantKind = GrantKind(list: operations.map(\.grantKind))
    }
}
