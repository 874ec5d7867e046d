/// Pairs error replies with their requests and with the limits that they have reached.
///
/// Most requests are refused in the step in which they arrive. Those about rooms may also fail
/// later, so each connection's latest one is kept until the next reply.
struct FailureExplainer {
    private var pending: [ConnectionID: ClientRequest] = [:]
    /// For each connection's next reply, by position.
    private var limits: [ConnectionID: [Int: Limit]] = [:]
    var refusals = RefusalCounts()

    /// Call it before each step.
    mutating func observe(_ event: NodeEvent) {
        if case .disconnected(let connection) = event {
            (pending[connection], limits[connection]) = (nil, nil)
        }
        guard case .request(let connection, let request) = event else { return }
        switch request {
        // These are frequent, and their late errors have only one cause.
        case .chat(.send), .chat(.sendMessage), .chat(.sendMessageWithData),
            .chat(.sendAndMarkRead), .chat(.signal):
            break
        case .chat: pending[connection] = request
        case .service(let message, _)
        where message.service == Chat.number || message.service == BatchEdge.service
            || message.service == Bulk.service || message.service == Images.number:
            pending[connection] = request
        case .images(.append), .images(.appendFirst): pending[connection] = request
        default: break
        }
    }

    mutating func record(_ hit: LimitHit, at now: Instant) {
        limits[hit.connection, default: [:]][hit.position] = hit.limit
        refusals.count(hit.limit, at: now)
    }

    /// The causes of the errors in a reply, by their position in its bulk; 0 for other requests.
    /// `event` is that of the current step.
    mutating func causes(
        of reply: ServerMessage, to connection: ConnectionID, during event: NodeEvent,
        _ node: inout Node
    ) -> [Int: FailureCause] {
        if pending.isEmpty, limits.isEmpty, reply.reportedError == nil { return [:] }
        // Events of rooms are replies too, and may precede the answer.
        if case .chat(.newMessage) = reply { return [:] }
        if case .images = reply, reply.reportedError == nil { return [:] }
        let earlier = pending.isEmpty ? nil : pending.removeValue(forKey: connection)
        let reached = limits.isEmpty ? nil : limits.removeValue(forKey: connection)
        func cause(_ error: RequestError, _ request: ClientRequest?, at position: Int)
            -> FailureCause?
        {
            // A bulk may still fail as a whole, for another reason.
            if let limit = reached?[position], limit.info.error == error {
                switch limit {
                case .lastCopy: return node.cause(ofRefusedRemoval: request, from: connection)
                case .jobMemory, .jobDisk: return node.cause(ofBlockedWork: request, limit)
                default: return FailureCause(limit)
                }
            }
            return node.cause(of: error, for: request, from: connection)
        }
        var causes: [Int: FailureCause] = [:]
        if case .answered(let answer) = reply {
            guard case .service(let message, _)? = earlier else { return [:] }
            for (position, error, operation) in Self.failures(in: answer, to: message) {
                causes[position] = cause(error, .service(operation, request: nil), at: position)
            }
        } else if let error = reply.reportedError {
            let request: ClientRequest? =
                switch event {
                // A piece does not name its image, so the upload's first request explains its error.
                case .request(_, .images(.piece)): earlier
                case .request(connection, let current): current
                default: earlier
                }
            causes[0] = cause(error, request?.failure(error) == reply ? request : nil, at: 0)
        }
        return causes
    }

    /// The failed operations in an answer.
    private static func failures(
        in answer: ServiceMessage, to request: ServiceMessage, at position: Int = 0
    ) -> [(Int, RequestError, ServiceMessage)] {
        guard answer.service == request.service else { return [] }
        if isRoomFailure(answer), case .failed(let failure)? = answer.roomAnswer {
            return [(position, RequestError(failure), request)]
        }
        if isRoomFailure(answer), case .stopped(let index, let inner)? = answer.batchAnswer,
            let command = request.batch?.commands.dropFirst(index).first
        {
            return failures(in: inner, to: command, at: position)
        }
        guard case .results(let results)? = answer.bulkAnswer,
            results.items.contains(where: {
                $0.error != nil || $0.message.map(isRoomFailure) == true
            })
        else { return [] }
        return zip(results.items, request.bulk?.items ?? []).enumerated().flatMap {
            index, pair -> [(Int, RequestError, ServiceMessage)] in
            guard let operation = pair.1.message else { return [] }
            if let error = pair.0.error { return [(index, error, operation)] }
            return pair.0.message.map { failures(in: $0, to: operation, at: index) } ?? []
        }
    }

    private static let doneKind = BatchAnswer.done([]).encoded().first

    /// Avoids decoding a successful answer, which may be a long page.
    private static func isRoomFailure(_ answer: ServiceMessage) -> Bool {
        if answer.service == Chat.number {
            guard answer.body.count <= 64, case .failed? = answer.roomAnswer else { return false }
            return true
        }
        guard answer.body.first != doneKind, case .stopped(_, let inner)? = answer.batchAnswer
        else { return false }
        return isRoomFailure(inner)
    }
}
