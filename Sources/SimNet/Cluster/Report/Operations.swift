/// The client history of a run: each operation, with when and how it completed.
struct Operations: Sendable {
    typealias Operation = Timeline.Operation
    typealias Outcome = Operation.Outcome

    /// Identifies an operation that waits for its answer.
    private struct Key: Hashable, Sendable {
        var client: Int
        var text: String
    }

    /// In order of invocation.
    private(set) var all: [Operation] = []
    private var open: [Key: Int] = [:]
    /// Per client, the pending operations that are matched to answers by kind and order: all except
    /// service requests and chat messages.
    private var unnamed: [[(kind: String, operation: Int)]] = []

    /// A client recorded an observation.
    mutating func observe(
        _ client: Int, _ observation: Observation, host: Int, at now: Int64
    ) {
        switch observation {
        case .invoked(let operation, let request):
            begin(
                Key(client: client, text: "op\(operation)"), Trace.readable("\(request)"), host, now
            )
        case .returned(let operation, let answer):
            end(
                Key(client: client, text: "op\(operation)"), answer == nil ? .refused : .done,
                answer.map { Trace.readable("\($0)") } ?? "surely not done", now)
        case .abandoned(let operation):
            end(Key(client: client, text: "op\(operation)"), .unknown, "given up", now)
        case .submitted(let room, let id):
            begin(
                Key(client: client, text: id), "send \(id) to \(ReportText.text(room))", host, now)
        case .acknowledged(_, let id, _, let sequence):
            end(Key(client: client, text: id), .done, "acknowledged as #\(sequence)", now)
        case .refused, .joined, .received, .detached, .followed: break
        }
    }

    /// A client sends a request. Operations for which the client records no observation begin here.
    mutating func request(_ client: Int, _ request: ClientRequest, host: Int, at now: Int64) {
        let kind: String
        switch request {
        case .chat(.findRooms(let query)): kind = query.isGlobal ? "discover" : "list"
        case .chat(.createRoom): kind = "create"
        case .chat(.joinRoom): kind = "join"
        case .chat(.leaveRoom): kind = "leave"
        case .openSession: kind = "session"
        case .chat(.deleteRoom): kind = "delete"
        case .chat, .service, .watch, .images: return
        }
        while unnamed.count <= client { unnamed.append([]) }
        unnamed[client].append((kind, all.count))
        all.append(
            Operation(
                client: client, invoked: now, text: ReportText.text(request), host: host))
    }

    /// A client receives a message.
    mutating func message(_ client: Int, _ message: ServerMessage, at now: Int64) {
        let text = ReportText.text(message)
        switch message {
        case .chat(.roomsList), .chat(.roomsPage): answer(client, "list", .done, text, now)
        case .chat(.globalRoomsList): answer(client, "discover", .done, text, now)
        case .chat(.deletionDone): answer(client, "delete", .done, text, now)
        case .chat(.deletionFailed(_, _, let error, _)):
            answer(client, "delete", outcome(error), text, now)
        case .chat(.roomCreated): answer(client, "create", .done, text, now)
        case .chat(.createFailed(let error, _)): answer(client, "create", outcome(error), text, now)
        case .chat(.joined): answer(client, "join", .done, text, now)
        case .chat(.joinFailed(_, let error, _)): answer(client, "join", outcome(error), text, now)
        case .chat(.left): answer(client, "leave", .done, text, now)
        case .chat(.leaveFailed(_, let error)): answer(client, "leave", outcome(error), text, now)
        case .sessionOpened: answer(client, "session", .done, text, now)
        case .failed(let error):
            if let first = unnamed.indices.contains(client) ? unnamed[client].first : nil {
                answer(client, first.kind, outcome(error), text, now)
            }
        case .chat(.messageFailed(_, let id, let error, _)):
            // The operation stays open, because the client may retry and still get an
            // acknowledgement.
            guard let id, let found = open[Key(client: client, text: id)] else { return }
            finish(found, outcome(error), "\(error)", now)
        case .chat, .answered, .serviceFailed, .images, .positionRequired: break
        }
    }

    /// A client lost its connection, so its pending requests will not be answered.
    mutating func disconnected(_ client: Int, at now: Int64) {
        guard unnamed.indices.contains(client) else { return }
        for other in unnamed[client] {
            finish(other.operation, .unknown, "connection lost", now)
        }
        unnamed[client].removeAll()
    }

    private mutating func begin(_ key: Key, _ text: String, _ host: Int, _ now: Int64) {
        open[key] = all.count
        all.append(Operation(client: key.client, invoked: now, text: text, host: host))
    }

    private mutating func end(
        _ key: Key, _ outcome: Outcome, _ result: String, _ now: Int64
    ) {
        guard let found = open.removeValue(forKey: key) else { return }
        finish(found, outcome, result, now)
    }

    private mutating func answer(
        _ client: Int, _ kind: String, _ outcome: Outcome, _ result: String, _ now: Int64
    ) {
        guard unnamed.indices.contains(client),
            let index = unnamed[client].firstIndex(where: { $0.kind == kind })
        else { return }
        finish(unnamed[client].remove(at: index).operation, outcome, result, now)
    }

    private mutating func finish(
        _ operation: Int, _ outcome: Outcome, _ result: String, _ now: Int64
    ) {
        all[operation].returned = now
        all[operation].outcome = outcome
        all[operation].result = result
    }

    private func outcome(_ error: RequestError) -> Outcome {
        switch error {
        case .outcomeUnknown, .sessionExpired: .unknown
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .notMember,
            .unavailable, .overloaded, .stateFull, .alreadyAcknowledged, .rateLimited, .roomLimit,
            .roomFull, .unauthorized,
            .invalidState, .deletionFailed,
            .majorityAtRisk, .unauthenticated, .forbidden, .messageNotFound, .banned, .muted,
            .userRevoked:
            .refused
        }
    }
}
