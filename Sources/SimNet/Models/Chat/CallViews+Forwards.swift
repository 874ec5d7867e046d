// A client's messages to a room of another cluster are forwarded one at a time, and retried under
// one ID until the request times out.
extension CallViews {
    struct Forward: Sendable {
        let connection: ConnectionID
        let room: UniqueID
        let user: String
        let content: String
        let clientMessageID: String?
        /// The ID by which the host recognizes a retry, once it is known.
        var key: String?
        let host: ClusterName
        let deadline: Instant
        var retryAt: Instant
        var call: CallID?
        /// An attempt has had no answer.
        var mayHaveHappened = false
    }

    mutating func forward(
        _ request: ChatRequest, of connection: ConnectionID, to host: ClusterName, _ step: ChatStep
    ) {
        guard case .sendMessage(let room, let user, let content, let id) = request else { return }
        forwards.append(
            Forward(
                connection: connection, room: room, user: user, content: content,
                clientMessageID: id, key: id, host: host,
                deadline: step.now + step.limits.requestTimeout, retryAt: step.now))
    }

    /// The positions of the messages that are their connection's oldest, and not in flight.
    private var waitingForwards: [Int] {
        forwards.indices.filter { position in
            forwards[position].call == nil
                && !forwards[..<position].contains {
                    $0.connection == forwards[position].connection
                }
        }
    }

    /// The context and the deadline of a call that forwards a message; nil if no such call is due.
    mutating func sendForward(
        _ call: FederationCall, _ context: CallContext, as id: CallID, to host: ClusterName,
        _ step: ChatStep
    ) -> (context: CallContext, deadline: Instant)? {
        let name = step.federation.name
        let position = waitingForwards.first { position in
            let message = forwards[position]
            return message.host == host && message.retryAt <= step.now
                && call
                    == .forwardMessage(
                        room: message.room, user: message.user, content: message.content, from: name
                    )
        }
        guard let position else { return nil }
        forwards[position].call = id
        let key = forwards[position].key ?? context.clientMessageID
        forwards[position].key = key
        return (CallContext(caller: name, clientMessageID: key ?? ""), forwards[position].deadline)
    }

    mutating func onForwarded(
        _ result: CallResult, _ call: OpenCall, at index: LogIndex, _ step: ChatStep
    ) {
        guard let position = forwards.firstIndex(where: { $0.call == call.id }) else { return }
        let message = forwards[position]
        let isMember =
            step.model.room(message.room, at: index)?.hasSeat(message.connection, as: message.user)
            == true
        forwards[position].call = nil
        forwards[position].retryAt = step.now + step.federation.retryPause
        switch result {
        case .answered(.forwarded(let id, let sequence, let at)):
            forwards.remove(at: position)
            let reply = ChatReply.messageSent(
                room: message.room, id: id, sequence: sequence, at: at,
                clientMessageID: message.clientMessageID)
            replies.append((message.connection, reply))
        case .answered(.refused(.unavailable, _)), .failed(wasSent: false): break
        case .failed where peers[call.peer].supportsContext:
            forwards[position].mayHaveHappened = true
        // The host has lost track of the user, who joins again.
        case .answered(.refused(.notMember, _)) where isMember:
            owe(.rejoin(room: message.room), step)
        case .answered(.refused(.invalidRequest, FederationRefusal.storageFullText)):
            fail(position, .stateFull)
        case .answered(.refused(let refusal, _)):
            if refusal == .roomNotFound { owe(.rejoin(room: message.room), step) }
            let error: RequestError =
                switch refusal {
                case .invalidRequest: .invalidRequest
                case .invalidContent: .invalidContent
                case .roomNotFound: .roomNotFound
                case .notInRoom, .notMember: .notMember
                case .unavailable, .outOfOrder: .unavailable
                case .unknown: .outcomeUnknown
                }
            fail(position, error)
        case .answered, .fault, .failed: fail(position, .outcomeUnknown)
        }
    }

    mutating func expireForwards(_ step: ChatStep) {
        while let position = waitingForwards.first(where: { forwards[$0].deadline <= step.now }) {
            fail(position, .unavailable)
        }
    }

    private mutating func fail(_ position: Int, _ error: RequestError) {
        let message = forwards.remove(at: position)
        let reply = ChatReply.messageFailed(
            room: message.room, clientMessageID: message.clientMessageID,
            message.mayHaveHappened ? .outcomeUnknown : error)
        replies.append((message.connection, reply))
    }

    /// True if this reply to a forwarded message is due.
    mutating func takeReply(_ reply: ChatReply, to connection: ConnectionID) -> Bool {
        let position = replies.firstIndex {
            $0.connection == connection && $0.reply == reply.withoutAwayCluster
        }
        if let position { replies.remove(at: position) }
        return position != nil
    }

    func checkForwards(_ step: ChatStep) throws(Violation) {
        for position in waitingForwards {
            let message = forwards[position]
            try step.requireTick(by: message.deadline, "the timeout of a message")
            guard peers.contains(where: { $0.name == message.host && $0.hasResponded }) else {
                continue
            }
            try requireLater(message.retryAt, "a client's message", step)
        }
    }
}
