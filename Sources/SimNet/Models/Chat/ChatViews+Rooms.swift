// The answers to requests that need no membership.
extension ChatViews {
    /// Remembers what a client of the service interface waits for, if it is a read of rooms.
    mutating func onServiceRequest(
        _ message: ServiceMessage?, from id: ConnectionID, _ now: Instant
    ) {
        let isRead = message.map { $0.isQuery && $0.operations.contains { $0.chatQuery != nil } }
        guard let position = isRead == true ? open(id, now) : index(of: id) else { return }
        connections[position].isMixed = true
        connections[position].read = isRead == true ? message : nil
    }

    /// `ModelChecker` compares the answers to commands with their outcomes, and judges refusals.
    mutating func onServiceAnswer(
        _ message: ServiceMessage, to id: ConnectionID, _ effects: [NodeEffect], _ step: ChatStep,
        _ cursors: inout [String: PageEnd]
    ) throws(Violation) {
        guard let position = index(of: id), let read = connections[position].read.take(),
            !message.refusesWholeBulk
        else { return }
        let requests = read.bulk?.items ?? [.message(read)]
        let results = message.bulkResults ?? [.message(message)]
        for case (.message(let request), .message(let result)) in zip(requests, results) {
            guard let query = request.chatQuery else { continue }
            let token = connections[position].access
            let isCorrect = result.roomAnswer.map {
                step.isAnswer($0, to: query, of: request.key, token, &cursors)
            }
            try step.require(
                isCorrect == true,
                "\(result.roomAnswer as Any) contradicts the model; query: \(query) of \(request.key)"
            )
            if case .signal = query.subject, result.roomAnswer == .done {
                try onSignalConfirmed(to: id, effects, step)
            }
        }
    }

    /// Judges the reply to a request that the node answers from its own state; nil for the other
    /// requests.
    mutating func isLocalAnswer(
        _ reply: ChatReply, to pending: Request, _ position: Int, _ step: ChatStep
    ) -> Bool? {
        let token = connections[position].access
        switch pending.request {
        case .getHistory(let room, let user, _), .watchRoom(let room, let user, _):
            guard step.after >= pending.committed else { return false }
            if let failure = step.failure(in: room, as: user, token, at: step.after) {
                return ServerMessage.chat(reply).failure == failure.error
            }
            if case .getHistory(_, _, let range) = pending.request {
                return reply == step.page(range, of: room).map { .history(room: room, $0) }
            }
            guard case .watching(let confirmation) = reply,
                confirmation == step.joinReply(to: pending.request, at: step.after)
            else { return false }
            let view = subscribe(position, confirmation, at: step.after, isUncertain: false, step)
            connections[position].views[view].watcher =
                step.requester(user, token, in: step.model.room(room, at: step.after))
            return true
        case .unwatchRoom(let room):
            guard reply == .unwatched(room: room) else { return false }
            endWatch(position, of: room)
            return true
        case .listen(let user), .listenWithPositions(let user), .listenWithInbox(let user, _):
            guard reply == .listening(user: user) else { return false }
            connections[position].listened.append(TextKey(user))
            return true
        case .unlisten(let user):
            guard reply == .stoppedListening(user: user) else { return false }
            connections[position].listened.removeAll { $0 == TextKey(user) }
            return true
        default: return nil
        }
    }

    /// The reply to a request whose room command had this result.
    static func reply(to request: ChatRequest, _ answer: RoomAnswer) -> ChatReply? {
        switch (answer, request.room) {
        case (.failed(.nameTaken(let room)), _): return .createFailed(.nameTaken, room: room)
        case (.failed(let failure), _):
            guard case .chat(let reply) = request.failure(failure.error) else { return nil }
            return reply
        case (.room(let room), _):
            return .roomCreated(RoomSummary(room), createdAt: room.creation.at, members: [])
        case (.changed(let receipt), let room?): return .changeDone(room: room, receipt)
        case (.readPosition(let position), let room?): return .readPosition(room: room, position)
        default: return nil
        }
    }
}

extension RoomFailure {
    var error: RequestError {
        switch self {
        case .invalidRequest: .invalidRequest
        case .roomNotFound: .roomNotFound
        case .messageNotFound: .messageNotFound
        case .nameTaken: .nameTaken
        case .unauthorized: .unauthorized
        case .invalidState: .invalidState
        case .messageIDReused: .alreadyAcknowledged
        }
    }
}
