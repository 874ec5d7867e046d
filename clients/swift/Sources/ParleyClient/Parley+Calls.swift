import Foundation

extension Parley {
    /// Parameters of a route by name: texts, numbers, true and false. `if_match` and `ifMatch`
    /// both mean the header field `If-Match`.
    public typealias Parameters = [String: any LosslessStringConvertible & Sendable]

    /// One operation of a batch.
    public struct Operation: Sendable {
        /// Its JSON text. The body is kept as it was encoded, so that numbers keep their digits.
        let text: Data

        init(_ request: Request) throws {
            let headers = request.headers.filter { $0.key != "Content-Type" }
            let head: JSON = [
                "method": .string(request.route.method), "path": .string(request.target),
                "headers": .object(headers.mapValues(JSON.string)),
            ]
            let body = request.body.map { Data(#","body":"#.utf8) + $0 } ?? Data()
            text = try JSON.encode(head).dropLast() + body + Data("}".utf8)
        }
    }

    /// Calls any route by its `operationId` in `/openapi.yaml`, and throws if it is refused.
    ///
    /// After a lost answer, a read is repeated, and so is a change that takes an
    /// `Idempotency-Key`. Other changes throw `outcomeUnknown`.
    ///
    /// - Parameters:
    ///   - name: the lock, queue, key or id in the path.
    ///   - body: `Data` is sent as it is, all else as JSON.
    @discardableResult
    public func call(
        _ id: String, _ name: String? = nil, body: (any Encodable)? = nil,
        parameters: Parameters = [:]
    ) async throws -> Answer {
        var request = try Request(id, name, parameters)
        if let body { try request.setBody(body) }
        if id == "lock.get", parameters["index"] != nil, parameters["wait"] == nil {
            request.wait = 60  // the node's default
        }
        if !request.isRead {
            request.isRetryable = request.route.takesKey && request.wait == 0
            if request.isRetryable { request.addKey() } else { request.attemptTimeout = .infinity }
        }
        return try await cluster.perform(request).checked(allowing: 304)
    }

    /// Describes a change for `batch` or `commit`, with the arguments of `call`.
    public func operation(
        _ id: String, _ name: String? = nil, body: (any Encodable)? = nil,
        parameters: Parameters = [:]
    ) throws -> Operation {
        var request = try Request(id, name, parameters)
        if let body { try request.setBody(body) }
        return try Operation(request)
    }

    /// Does all operations and returns their answers, or does none and throws `conflict`.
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
        let list = operations.map(\.text).joined(separator: Data(",".utf8))
        try setBody(Data(#"{"operations":["#.utf8) + Data(list) + Data("]}".utf8))
        addKey()
    }
}
