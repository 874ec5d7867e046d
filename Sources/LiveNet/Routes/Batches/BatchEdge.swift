import LiveCodecs
import Protocols

/// Atomic batches over HTTP: either all operations are applied, or none.
///
/// ```
/// POST /batch
/// {"operations": [
///     {"method": "PUT",  "path": "/lock/report?token=17&ttl=600"},
///     {"method": "POST", "path": "/cache/report", "body": {"data": "done"}, "if_match": 12},
///     {"method": "POST", "path": "/queue/jobs/ack", "body": {"receipt": "8-9"}}]}
/// ```
///
/// This batch does nothing if the lock has changed owner, if the value has been written since, or
/// if another worker has the message.
public enum BatchEdge: ServiceEdge {
    /// Batches use service number 0.
    public static var service: UInt8 { 0 }
    public static var name: String { "batch" }

    public static let routes = [
        HTTPRoute(
            "batch", .post, "/batch",
            "Do several operations or none",
            headers: TraceFields.all, body: .object([operations], example: OperationList.example),
            responses: [
                .ok("all is done", done),
                HTTPResponseSpec(409, "nothing was done: an operation failed"),
            ], isShareable: true, handler: commands)
    ]
    private static let operations = OperationList.field(limit: Batch.maximumCount)
    private static let done = Shape<[RawJSON?]> {
        $0.status("all done")
        $0.member("answers", "The body of each operation's response.") { $0 }
    }
    static let failure = Shape<(index: Int, response: HTTPResponse)> {
        $0.member("operation", "The index, from 0, of the operation that failed a batch.") {
            $0.index
        }
        $0.member("answer", "The error of that operation.") { $0.response.json }
    }

    private static func commands(_ batchRequest: RouteRequest) throws(HTTPProblem) -> ServiceMessage
    {
        var commands: [ServiceMessage] = []
        for index in batchRequest[operations].operations.indices {
            do throws(HTTPProblem) {
                commands.append(try command(index, of: batchRequest))
            } catch {
                // The cluster is too old for the operation, which may well be valid.
                guard error.status != .serviceUnavailable else { throw error }
                throw .invalid("operation", "Operation \(index): \(error.detail)")
            }
        }
        let grantCount = commands.count { Services.traits(of: $0).grantsResource }
        guard grantCount <= Batch.maxGrants else {
            throw HTTPProblem(
                .badRequest, "Too many operations",
                "At most \(Batch.maxGrants) operations of a batch can take a lock or messages, and here "
                    + "\(grantCount) do.")
        }
        return ServiceMessage(Batch(commands))
    }

    private static func command(_ index: Int, of batch: RouteRequest) throws(HTTPProblem)
        -> ServiceMessage
    {
        let list = batch[operations]
        var request = try NestedRequest(list.operations[index], in: list.text, batch.context.reader)
        func refusal(_ reason: String) -> HTTPProblem {
            .invalid("operation", "\(request.title) cannot be part of a batch: \(reason).")
        }
        guard request.target.segments.first != name else { throw refusal("it is a batch itself") }
        request.http.body = JSONScanner(request.http.body).compact(request.http.body.indices)
        let found = try request.routed(within: batch)
        let message = found.message
        guard !message.isQuery else { throw refusal("it changes no lock, queue, value or room") }
        guard message.batch == nil, message.call == nil else {
            throw refusal("only the whole batch can have an idempotency_key")
        }
        // A proxy that blocks `/members` would not block a batch.
        guard message.service != Members.number else {
            throw refusal("members are changed one at a time")
        }
        guard Services.traits(of: message).maxWait == .zero else {
            throw refusal("nothing in a batch can wait")
        }
        guard message.service != Chat.number || list.operations.count == 1 || Bulk.accepts(message)
        else {
            throw refusal("a room is created or deleted by a request of its own")
        }
        batch.ignoredNames += found.unknownParameters.map { "operations[\(index)].\($0)" }
        return message
    }

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        guard let batch = message.batch else { return nil }
        let operations = batch.commands.compactMap { edge(of: $0.service).httpRequest(for: $0) }
        var request = HTTPRequest(.post, "batch", body: body(of: operations))
        if let key = batch.key { request.fields.append("Idempotency-Key", key) }
        return operations.count == batch.commands.count ? request : nil
    }

    /// The body of a batch or bulk with these operations.
    static func body(of operations: [HTTPRequest]) -> [UInt8] {
        JSONWriter.object { writer in
            writer.field("operations", objects: operations) { writer, operation in
                writer.field("method", operation.method.name)
                writer.field("path", operation.target)
                if !operation.body.isEmpty { writer.field("body", RawJSON(operation.body)) }
                writer.key("headers")
                writer.beginObject()
                for (name, value) in operation.fields.pairs {
                    writer.key(name)
                    writer.value(value)
                }
                writer.endObject()
            }
        }
    }

    /// The response of each operation, or that of the one that stopped the batch.
    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let commands = context.request.batch?.commands ?? []
        func single(_ answer: ServiceMessage, _ index: Int) -> HTTPResponse {
            var context = context
            if commands.indices.contains(index) { context.request = commands[index] }
            return edge(of: answer.service).response(answer, in: context)
        }
        func stopped(_ index: Int, _ response: HTTPResponse) -> HTTPResponse {
            HTTPProblem(
                .conflict, "Nothing was done",
                "Operation \(index) could not be done, so none was. \"answer\" says why."
            ).response(with: failure, (index, response))
        }
        switch answer.batchAnswer {
        case .done(let answers)?:
            return done.response(answers.indices.map { single(answers[$0], $0).json })
        case .stopped(let index, let answer)?: return stopped(index, single(answer, index))
        case .refused(let index, let refusal)?:
            return stopped(index, HTTPProblem(RequestError(refusal)).response)
        case .keyReused?:
            return HTTPProblem(
                HTTPStatus(422), "Key used before",
                "The Idempotency-Key came with another request in the last ten minutes, or its slot with a "
                    + "later one, or its request was executed before the cluster was restored."
            ).response
        case .tooManyKeys?: return context.refuse(.idempotencyKeys)
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }
}

extension HTTPResponse {
    /// The body as part of another response; nil if there is none, as for a deleted image.
    var json: RawJSON? { body.isEmpty ? nil : RawJSON(body) }
}
