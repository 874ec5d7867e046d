import LiveCodecs
import Protocols

/// Bulks over HTTP: independent operations that share a request.
///
/// ```
/// POST /bulk
/// {"operations": [
///     {"method": "POST", "path": "/queue/jobs/ack", "body": {"receipt": "8-9"}},
///     {"method": "POST", "path": "/queue/jobs/receive", "idempotency_key": "parley-slot/k3f9/18"}]}
///
/// 200 {"responses": [{"status": 200, "body": {...}}, {"status": 404, "body": {...}}]}
/// ```
///
/// An operation gets 400 if it concerns members, revocations, backups, or images other than
/// deleting one. So does one that sends a signal, creates or deletes a room, reads an inbox, or
/// lists rooms without `name`. If one operation needs a position, the whole bulk gets 428.
///
/// The remaining operations get 503 after about 4 MiB of responses, 50 full pages of lists, badges
/// of 20,000 rooms, or 256 schedules, and when nearly full disks have no space to split the bulk.
/// They get 429 once the caller has used up its share of the node's time.
public enum BulkEdge: ServiceEdge {
    public static var service: UInt8 { Bulk.service }
    public static var name: String { "bulk" }

    typealias Operations = [Result<ServiceRequest, HTTPProblem>]

    public static let routes: [HTTPRoute] = [
        HTTPRoute(
            "bulk", .post, "/bulk", "Do several independent operations",
            headers: [noKey] + TraceFields.all,
            body: .object([operations], example: OperationList.example),
            responses: [
                .ok("each operation is answered", responses),
                HTTPResponseSpec(501, "not all members support bulks yet; nothing was done"),
            ], retry: .never
        ) { bulk throws(HTTPProblem) in try request(bulk).message }
    ]

    private static let operations = OperationList.field(limit: Bulk.maximumCount)
    private static let noKey = Field(
        CommonFields.idempotencyKey.name,
        .refused("Give each operation its own \"idempotency_key\"."), "")
    private static let result = Shape<HTTPResponse> {
        $0.member("status", "The status that a separate request would get.") { Int($0.status.code) }
        $0.optional("headers", .map(of: .string)("`retry-after`, if the response has it.")) {
            $0.fields["retry-after"].map { RawJSON(#"{"retry-after":"\#($0)"}"#) }
        }
        $0.member("body", "The body of the response, or null.") { $0.json }
    }
    private static let responses = Shape<(Bulk, Operations, ResponseContext)> {
        $0.custom("responses", .array(result.schema, "The responses, in order.")) {
            append($0.0, of: $0.1, in: $0.2, to: &$1)
        }
    }

    /// Throws only if the bulk as a whole is invalid.
    static func request(_ bulk: RouteRequest) throws(HTTPProblem) -> ServiceRequest {
        let list = bulk[operations]
        let operations = list.operations.map { members in
            Result { () throws(HTTPProblem) in
                guard bulk.context.counts.schedules < Bulk.maximumCount else {
                    throw HTTPProblem(limit: .bulkSize)
                }
                let operation = try NestedRequest(members, in: list.text, bulk.context.reader)
                    .routed(within: bulk)
                if case .watch? = operation.nodeRequest {
                    throw HTTPProblem.invalid("operation", "Nothing in a bulk can wait.")
                }
                // The node would refuse it too, but a signal would first make the bulk a mix.
                guard Bulk.accepts(operation.message) else { throw separateRequestProblem }
                return operation
            }
        }
        let kinds = operations.lazy.compactMap { try? $0.get().message.isQuery }
        guard !kinds.contains(true) || !kinds.contains(false) else {
            throw .invalid("operations", "A bulk has either only reads or only changes.")
        }
        return ServiceRequest(operations: operations)
    }

    /// A keyed command is sent as itself rather than as a batch, as the libraries do.
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        guard let bulk = message.bulk else { return nil }
        let operations = bulk.items.compactMap { item -> HTTPRequest? in
            guard let operation = item.message else { return nil }
            guard let batch = operation.batch, let key = batch.key, batch.commands.count == 1 else {
                return HTTPRequest(.service(operation, request: nil))
            }
            var request = edge(of: batch.commands[0].service).httpRequest(for: batch.commands[0])
            request?.fields.append("Idempotency-Key", key)
            return request
        }
        guard operations.count == bulk.items.count else { return nil }
        return HTTPRequest(.post, "bulk", body: BatchEdge.body(of: operations))
    }

    // MARK: Responses

    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let operations = context.request.bulk?.items.map { item in
            guard let message = item.message else {
                return Result<ServiceRequest, HTTPProblem>.failure(HTTPProblem(.invalidRequest))
            }
            return .success(ServiceRequest(message, service: message.service, nodeRequest: nil))
        }
        return response(answer, to: operations ?? [], in: context)
    }

    static func response(
        _ answer: ServiceMessage, to operations: Operations,
        in context: ResponseContext
    ) -> HTTPResponse {
        switch answer.bulkAnswer {
        case .results(let results)? where results.items.count == operations.count:
            return responses.response((results, operations, context))
        case .results?, nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    private static func append(
        _ results: Bulk, of operations: Operations,
        in context: ResponseContext, to body: inout [UInt8]
    ) {
        var context = context
        context.needsJSON = true
        var indexes = context.indexes[...]
        let causes = context.causes
        body.reserveCapacity(results.items.reduce(16) { $0 + 128 + ($1.message?.body.count ?? 0) })
        body.list(operations.indices) { body, position in
            let response: HTTPResponse
            switch (operations[position], results.items[position]) {
            case (.failure(let problem), _):
                response = problem.limit.map(context.refuse) ?? problem.response
            case (.success, .refused)
            where results.items[position] == .overflow && causes[position] == nil:
                response = context.refuse(.bulkSize)
            case (.success(let request), .refused(let error)):
                response =
                    problem(error, of: request.message).explained(by: causes[position]).response
            // A list may be much longer as JSON than in the node's answer.
            case (.success, .message(let answer))
            where answer.isQuery && body.count > Bulk.maxAnswerBytes:
                response = context.refuse(.bulkSize)
            case (.success(let request), .message(let answer)):
                context.request = request.message
                if !causes.isEmpty { context.causes[0] = causes[position] }
                if answer.indexedQuery != nil { context.index = indexes.popFirst() ?? 0 }
                response = request.response(answer, in: context)
            }
            result.append(response, to: &body)
        }
    }

    private static let separateRequestProblem = HTTPProblem.invalid(
        "operation", "Send this operation as a separate request.")

    /// Explains why the node refused an operation. Its route has accepted it, so an invalid one has
    /// probably broken a rule of bulks.
    private static func problem(_ error: RequestError, of message: ServiceMessage) -> HTTPProblem {
        if error == .forbidden { return .forbidden(message) }
        guard error == .invalidRequest else { return HTTPProblem(error) }
        let request = ClientRequest.service(message, request: nil)
        if !(message.batch?.commands ?? [message]).allSatisfy(Bulk.accepts) {
            return separateRequestProblem
        }
        if request.maxWait > .zero { return .invalid("operation", "Nothing in a bulk can wait.") }
        guard request.grantsResource, Services.traits(of: message).isValid || message.batch != nil
        else { return HTTPProblem(error) }
        return .invalid(
            "operation",
            "At most \(Bulk.maxGrants) operations of a bulk can take a lock or messages.")
    }
}

extension ServiceMessage {
    /// The `indexedQuery` of each answer in a bulk that has one, in order.
    public var indexedQueries: [ServiceMessage] {
        guard isQuery, case .results(let results)? = bulkAnswer else { return [] }
        return results.items.compactMap { $0.message?.indexedQuery }
    }
}
