/// Each chat request gets one answer, and is refused as malformed if and only if `ChatRules` says so.
package struct AnswerObserver: Sendable {
    private struct Client: Sendable {
        /// Its requests since it last had an answer to all of them, each with the error in its format.
        /// An answer does not name its request, so it must fit one of these.
        var requests: [(request: ChatRequest, error: RequestError?)] = []
        var unanswered = 0
        /// It also uses other services, whose failures look like those of a list of rooms.
        var isMixed = false
        /// The node has closed the connection, and ignores the requests that were on their way.
        var isClosed = false
    }

    private var clients = PerConnection(Client())
    /// How many requests of its open connections each node has yet to answer.
    package private(set) var unanswered = PerNode(0)

    mutating func restarted(_ id: NodeID) {
        clients.removeAll(of: id)
        unanswered[id] = 0
    }

    /// True if the node has closed the connection, and ignores its requests.
    func isClosed(_ id: ConnectionID, _ step: ChatStep) -> Bool { clients[step.id, id].isClosed }

    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) {
        if case .disconnected(let id) = event { remove(id, step) }
        if case .connected(let id) = event { remove(id, step) }
        if case .request(let id, let request) = event { record(request, from: id, step) }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let id, let message): try check(message, to: id, step)
            case .deliver(let ids, let message) where message.isRoomList:
                for id in ids { try check(message, to: id, step) }
            case .close(let id, _):
                remove(id, step)
                clients.update(step.id, id) { $0.isClosed = true }
            default: break
            }
        }
    }

    private mutating func record(
        _ request: ClientRequest, from id: ConnectionID, _ step: ChatStep
    ) {
        guard !isClosed(id, step) else { return }
        switch request {
        // A signal is answered only if it fails, and the others have checkers of their own.
        case .chat(.signal(_, overHTTP: false)), .chat(.call): break
        case .chat(.signal(_, overHTTP: true)), .service, .watch, .openSession, .images:
            clients.update(step.id, id) { $0.isMixed = true }
        case .chat(let request):
            clients.update(step.id, id) {
                $0.requests.append((request, ChatRules.error(in: request)))
                $0.unanswered += 1
            }
            unanswered[step.id] += 1
        }
    }

    private mutating func check(
        _ message: ServerMessage, to id: ConnectionID, _ step: ChatStep
    ) throws(Violation) {
        guard message.answersChatRequest else { return }
        let client = clients[step.id, id]
        let candidates = client.requests.filter { $0.request.isAnswered(by: message) }
        if case .failed = message, client.isMixed, candidates.isEmpty { return }
        try step.require(!candidates.isEmpty, "\(message) answers no pending request of \(id)")
        // The host of another cluster's room has its own rules, and may refuse with any code.
        let mayBeForwarded = step.isFederated && message.failure != nil
        try step.require(
            mayBeForwarded
                || candidates.contains {
                    $0.request.permits(message.failure, formatError: $0.error)
                },
            "answers \(candidates[0].request) with \(message), against the rules for its format")
        clients.update(step.id, id) {
            $0.unanswered -= 1
            if $0.unanswered == 0 { $0.requests = [] }
        }
        unanswered[step.id] -= 1
    }

    private mutating func remove(_ id: ConnectionID, _ step: ChatStep) {
        unanswered[step.id] -= clients[step.id, id].unanswered
        clients.remove(step.id, id)
    }
}

extension ChatRequest {
    /// Whether the request may end with this error, or succeed if it is nil.
    fileprivate func permits(_ error: RequestError?, formatError: RequestError?) -> Bool {
        guard error == .invalidRequest || error == .invalidContent else {
            return error != nil || formatError == nil
        }
        // Without a user in the request, the token must name one.
        if case .markRead(_, nil, _) = self { return true }
        // Only a node can tell whether a cursor is valid.
        return error == formatError || roomQuery?.after != nil
    }
}

extension ServerMessage {
    /// False for notifications, and for the acceptance of a deletion, which its outcome follows.
    fileprivate var answersChatRequest: Bool {
        switch self {
        case .chat(.requestFailed(.signal, _)): false
        case .failed, .chat(.requestFailed), .chat(.roomsList), .chat(.roomsPage),
            .chat(.globalRoomsList), .chat(.roomCreated), .chat(.createFailed), .chat(.joined),
            .chat(.joinFailed), .chat(.watching), .chat(.unwatched), .chat(.history),
            .chat(.readPosition), .chat(.changeDone), .chat(.listening), .chat(.stoppedListening),
            .chat(.left), .chat(.leaveFailed), .chat(.deletionDone), .chat(.deletionFailed),
            .chat(.messageSent), .chat(.messageFailed):
            true
        default: false
        }
    }
}
