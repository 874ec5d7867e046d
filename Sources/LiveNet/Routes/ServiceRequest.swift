import LiveCodecs
import Protocols

// Wraps what an HTTP route produced for the node, and turns the answer into an HTTP response.

extension ServiceRequest {
    /// Wraps the message that a route produced, as the request's `CommonFields` ask.
    init(
        _ message: ServiceMessage, _ edge: any ServiceEdge.Type, _ request: RouteRequest
    ) throws(HTTPProblem) {
        let waits = request.has(CommonFields.wait) || request.has(CommonFields.index)
        guard !message.isQuery else {
            let nodeRequest = Self.nodeRequest(message, request)
            let known = request[CommonFields.knownTags]
            let required = request[CommonFields.requiredTags]
            let ignored = request.unusedNames
            if case .service? = nodeRequest, known == nil, required == nil, ignored.isEmpty {
                self.init(plain: message, service: edge.service, waits: waits)
                return
            }
            self.init(
                message, service: edge.service, nodeRequest: nodeRequest, waits: waits,
                knownTag: known, requiredTag: required, unknownParameters: ignored)
            return
        }
        let ignored = request.unusedNames
        guard let key = request[CommonFields.idempotencyKey] else {
            self.init(plain: message, service: edge.service, waits: waits, ignored: ignored)
            return
        }
        guard !waits || Services.traits(of: message).maxWait == .zero else {
            throw .invalid("Idempotency-Key", "Idempotency-Key cannot be combined with wait.")
        }
        let call = Call(key: key)
        // Each attempt to begin an upload has an ID of its own. Only a batch's answer names it.
        if let call, message.command(to: Images.self)?.newImage == nil {
            var message = message
            message.call = call
            self.init(plain: message, service: edge.service, waits: waits, ignored: ignored)
            return
        }
        var batch = ServiceMessage(
            Batch(message.batch?.commands ?? [message], key: call == nil ? key : nil))
        batch.call = call
        self.init(
            batch, service: edge.service, keyedCommand: message.batch == nil ? message : nil,
            nodeRequest: .service(batch, request: nil), waits: waits, unknownParameters: ignored)
    }

    private static func nodeRequest(
        _ query: ServiceMessage, _ request: RouteRequest
    ) -> ClientRequest? {
        if case .signal(let signal)? = query.chatQuery?.subject {
            return .chat(.signal(signal, overHTTP: true))
        }
        let isStale = request[CommonFields.consistency] == "stale"
        guard let known = request[CommonFields.index] else {
            return isStale ? nil : .service(query, request: nil)
        }
        return .watch(query, known: known, wait: request[CommonFields.wait])
    }

    /// The answer as an HTTP response, which lists the ignored names.
    public func response(_ answer: ServiceMessage, in context: ResponseContext) -> HTTPResponse {
        if service == Bulk.service { return BulkEdge.response(answer, to: operations, in: context) }
        if needsJSON, !context.needsJSON {
            var context = context
            context.needsJSON = true
            return response(answer, in: context)
        }
        let isDirect = isPlain && answer.service == service
        var response =
            isDirect
            ? edge(of: service).response(answer, in: context) : edgeResponse(answer, in: context)
        if response.status.code >= 400 { markIfDefinite(&response, answer) }
        guard !unknownParameters.isEmpty,
            response.fields["content-type"]?.hasSuffix("json") == true,
            response.body.last == UInt8(ascii: "}")
        else { return response }
        response.body.removeLast()
        response.body.text(#","ignored":"#, unknownParameters)
        response.body.append(UInt8(ascii: "}"))
        return response
    }

    /// The refusal of a call is stored like any other answer, unless it asks for a retry, or the
    /// node has taken the call for an ordinary key.
    private func markIfDefinite(_ response: inout HTTPResponse, _ answer: ServiceMessage) {
        guard message.call != nil, answer.service == message.service,
            ![503, 504].contains(response.status.code), response.body.last == UInt8(ascii: "}")
        else { return }
        if case .stopped(_, let cause)? = answer.batchAnswer, cause.service == Queues.number,
            Queues.asksForRetry(cause.body)
        {
            return
        }
        response.body.removeLast()
        HTTPProblem.definite.appendMembers(of: (), to: &response.body)
        response.body.append(UInt8(ascii: "}"))
    }

    /// Makes the request a single attempt of a call, if its header says so.
    mutating func readAttempt(in fields: HTTPFields) throws(HTTPProblem) {
        guard !message.isQuery, let text = fields["parley-attempt"] else { return }
        guard let call = Call(attempt: text) else {
            throw .invalid(
                Call.attemptField,
                "\(Call.attemptField) must be SLOT/NUMBER/POSITION, with 16 hexadecimal digits as the slot."
            )
        }
        guard RetryRule(message) == .attempt, message.call == nil else {
            throw .invalid(
                Call.attemptField,
                "\(Call.attemptField) is for taking a lock or jobs without an Idempotency-Key.")
        }
        join(call)
    }

    private func edgeResponse(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let edge = edge(of: service)
        // See `Node.downgradeCall`.
        let isDowngraded = answer.service == Batch.service && message.service != Batch.service
        guard let keyedCommand = keyedCommand ?? (isDowngraded ? message : nil) else {
            if knownTag == nil, requiredTag == nil { return edge.response(answer, in: context) }
            let response = edge.response(answer, in: context)
            guard response.status == .ok, let tag = response.fields["etag"] else { return response }
            return .conditional(on: tag, ifMatch: requiredTag, ifNoneMatch: knownTag) ?? response
        }
        var context = context
        context.request = keyedCommand
        switch answer.batchAnswer {
        case .done(let answers)? where answers.count == 1:
            return edge.response(answers[0], in: context)
        case .stopped(_, let answer)?: return edge.response(answer, in: context)
        case .refused(_, let refusal)?: return HTTPProblem(RequestError(refusal)).response
        case .done?, .keyReused?, .tooManyKeys?, nil:
            return BatchEdge.response(answer, in: context)
        }
    }
}
