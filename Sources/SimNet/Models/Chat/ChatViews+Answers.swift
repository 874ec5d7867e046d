// An accepted request gets the answer that the model predicts, or times out.
extension ChatViews {
    mutating func onAnswer(
        _ message: ServerMessage, _ position: Int, _ step: ChatStep,
        _ cursors: inout [String: PageEnd]
    ) throws(Violation) {
        let id = connections[position].id
        let number = connections[position].requests.firstIndex {
            // Only a list of this node's rooms fails after it was accepted.
            $0.request.isAnswered(by: message)
                && (message.failure == nil || $0.request.roomQuery?.isGlobal != true)
        }
        guard let number else {
            throw step.violation("\(message) answers no pending request of \(id)")
        }
        let pending = connections[position].requests.remove(at: number)
        connections[position].activeAt.latest = step.now
        var isCorrect: Bool
        if case .chat(let reply) = message {
            if let query = pending.request.roomQuery {
                isCorrect = isList(reply, query, pending, position, step, &cursors)
            } else if pending.isForwarded {
                isCorrect = calls[0].takeReply(reply, to: id)
            } else if let verdict = isLocalAnswer(reply, to: pending, position, step) {
                isCorrect = verdict
            } else {
                isCorrect = isOutcome(reply, of: pending, position, step)
            }
        } else {
            isCorrect = false
        }
        if let error = message.failure {
            if !isCorrect, !pending.isForwarded {
                isCorrect = isFailure(error, of: pending, position, step)
            }
            if error == .outcomeUnknown { connections[position].abandoned.append(pending) }
            try checkAwayCluster(in: message, step)
        } else if pending.request.needsMembership {
            connections[position].activeAt.earliest = step.now
            connections[position].mayBeExpiring = false
        }
        try step.require(isCorrect, "\(message) contradicts the model; request: \(pending.request)")
    }

    /// True if the reply is the one that an execution of the request must get.
    private mutating func isOutcome(
        _ reply: ChatReply, of pending: Request, _ position: Int, _ step: ChatStep
    ) -> Bool {
        if pending.transaction != nil, isDecision(reply, pending, step) { return true }
        let id = connections[position].id
        let matches = step.executions(after: step.before).filter { number in
            let execution = step.model.executions[number]
            return !usedExecutions.contains(number)
                && (execution.client.map { $0 == id } ?? step.isOwn(execution.session))
                && pending.request.isCarriedOut(by: execution.command, for: execution.key)
                && expectedReply(to: pending, execution, position, step) == reply.withoutAwayCluster
        }
        if case .deletionBegun(_, let transaction?, nil) = reply, pending.transaction == nil {
            var begun = pending
            begun.transaction = transaction
            connections[position].requests.append(begun)
            // A deletion that has timed out goes on.
            return !matches.isEmpty || step.mayAbandon(since: pending.since)
        }
        let isAmbiguous =
            matches.count > 1
            && connections[position].abandoned.contains { $0.request.room == pending.request.room }
        let index = matches.first.map { step.learned(step.model.executions[$0].index) }
        // A command that does not name its client may be another client's.
        if let first = matches.first, step.model.executions[first].client != nil {
            usedExecutions.append(first)
        }
        switch reply {
        case .joined(let joined):
            // One answer of another cluster serves all equal joins.
            let isMirror = step.model.room(joined.room.id, at: index ?? step.after)?.host != nil
            let isShared = step.isFederated && (index == nil || isMirror && pending.hasTwin)
            guard let index = index ?? (isShared ? sharedJoin(joined, pending, id, step) : nil)
            else { return false }
            let view = subscribe(
                position, joined, at: index, isUncertain: isAmbiguous || isShared, step)
            connections[position].views[view].join(with: pending.request)
            return true
        case .left(let room, let user):
            guard let index else { return false }
            unsubscribe(
                position, as: TextKey(user), from: room, at: index, isUncertain: isAmbiguous, step)
            return true
        default: return index != nil
        }
    }

    /// The reply to a request whose command was executed; nil if the request goes on.
    private func expectedReply(
        to pending: Request, _ execution: RoomModel.Execution, _ position: Int, _ step: ChatStep
    ) -> ChatReply? {
        let index = step.learned(execution.index)
        func isExcluded(_ user: String, from id: UniqueID, at index: LogIndex) -> Bool {
            step.failure(in: id, as: user, connections[position].access, at: index) == .unauthorized
        }
        switch (pending.request.basic, execution.outcome) {
        case (_, .success(.room(let answer))): return Self.reply(to: pending.request, answer)
        case (.createRoom, .success(.roomCreated(let id))):
            guard let room = step.model.room(id, at: index) else {
                return .createFailed(.roomNotFound)
            }
            guard pending.arrived(at: room.creation.at), room.creation.admin == step.id else {
                return nil
            }
            return .roomCreated(
                step.summary(room, at: index), createdAt: room.creation.at,
                members: room.members.map(\.text))
        case (.createRoom(let name, let creator, _), .failure):
            let other = step.model.room(named: name, visibleTo: RoomRequester(creator), at: index)
            return .createFailed(.nameTaken, room: other)
        case (.joinRoom(let room, let user, _, _), .failure(.unauthorized)):
            guard isExcluded(user, from: room, at: execution.index) else { return nil }
            return .joinFailed(room: room, .unauthorized)
        case (.joinRoom(let room, let user, _, _), .success(.joined)):
            // A snapshot may have brought the join together with the user's removal.
            if isExcluded(user, from: room, at: index) {
                return .joinFailed(room: room, .unauthorized)
            }
            return step.joinReply(to: pending.request, at: index).map { .joined($0) }
                ?? .joinFailed(room: room, .roomNotFound)
        case (.joinRoom(let room, _, _, _), .failure(.roomNotFound)):
            // Other clusters are asked first.
            guard !step.isFederated || execution.sequence == nil else { return nil }
            return .joinFailed(room: room, .roomNotFound)
        case (.joinRoom(let room, _, _, _), .failure): return .joinFailed(room: room, .unavailable)
        // Leaving succeeds even if the user was not in the room.
        case (.leaveRoom(let room, let user), _): return .left(room: room, user: user)
        case (.sendMessage(_, _, _, let key), .success(.sent(let room, let id, let number, let at))):
            return .messageSent(room: room, id: id, sequence: number, at: at, clientMessageID: key)
        case (.sendMessage(let room, _, _, let key), .failure(let refusal)):
            return .messageFailed(room: room, clientMessageID: key, Self.error(refusal))
        case (.deleteRoom(let room, _), .success(.deletionBegun(let transaction))):
            return .deletionBegun(room: room, transaction: transaction, initiator: nil)
        case (.deleteRoom(let room, _), .failure(let refusal)):
            return .deletionFailed(room: room, transaction: nil, Self.error(refusal), reason: nil)
        default: return nil
        }
    }

    private static func error(_ refusal: Refusal) -> RequestError {
        switch refusal {
        case .roomNotFound: .roomNotFound
        case .notMember: .notMember
        case .nameTaken: .alreadyAcknowledged
        case .unauthorized: .unauthorized
        case .invalidState: .invalidState
        default: .unavailable
        }
    }

    /// An entry of this step after which the client was a member, and this was the right answer.
    private func sharedJoin(
        _ reply: JoinReply, _ pending: Request, _ id: ConnectionID, _ step: ChatStep
    ) -> LogIndex? {
        guard case .joinRoom(let room, let user, _, _) = pending.request.basic,
            let number = step.model.number(of: room)
        else { return nil }
        return step.model.records[number].changes(in: step.entries).first {
            step.model.records[number].hasSeat(id, as: user, at: $0)
                && step.joinReply(to: pending.request, at: $0) == reply
        }
    }

    /// True if the reply reports how the request's deletion was decided.
    private func isDecision(_ reply: ChatReply, _ pending: Request, _ step: ChatStep) -> Bool {
        guard
            let decision = step.model.decisions.last(where: {
                $0.transaction == pending.transaction
            }),
            decision.index <= step.after
        else { return false }
        let (room, transaction) = (decision.room, decision.transaction)
        // A snapshot shows only whether the room still exists.
        let isSkipped = step.learned(decision.index) == step.snapshot
        guard case .abort(let by, let reason) = decision.verdict,
            !isSkipped || step.model.room(room, at: step.learned(decision.index)) != nil
        else { return reply == .deletionDone(room: room, transaction: transaction) }
        guard case .deletionFailed(room, transaction, .deletionFailed, let text) = reply else {
            return false
        }
        return isSkipped || text?.hasPrefix(by.text) == true && text?.hasSuffix(reason) == true
    }

    /// True if the request may fail like this without having been executed in this step.
    private func isFailure(
        _ error: RequestError, of pending: Request, _ position: Int, _ step: ChatStep
    ) -> Bool {
        if error == .unavailable || error == .outcomeUnknown, step.mayAbandon(since: pending.since)
        {
            return error == .unavailable || !pending.request.readsState
        }
        guard let room = pending.request.room else { return false }
        guard step.isOpen else {
            // A closed node defers a request about a room that it does not know, and judges it again.
            if error == .roomNotFound { return step.model.room(room, at: step.after) == nil }
            return mayRefuse(pending.request, with: error, position, step) || error == .unavailable
                || error == limitError(of: pending.request, position, at: step.after, step)
        }
        guard step.isFederated, case .joinRoom = pending.request.basic else { return false }
        let id = connections[position].id
        let refusals = step.executions(after: pending.index).map { step.model.executions[$0] }
            .filter { $0.client == id && pending.request.isCarriedOut(by: $0.command) }
        // One refusal of the host serves all equal joins.
        let failure = ChatReply.joinFailed(room: room, error)
        if refusals.contains(where: { expectedReply(to: pending, $0, position, step) == failure }) {
            return true
        }
        return refusals.contains { $0.outcome == .failure(.roomNotFound) }
            && calls[0].isLookUp(of: room, failingWith: error, since: pending, step)
    }

    /// Only `unavailable` names a cluster, and only a federated one.
    private func checkAwayCluster(in message: ServerMessage, _ step: ChatStep) throws(Violation) {
        switch message {
        case .chat(.joinFailed(_, let error, let away?)),
            .chat(.messageFailed(_, _, let error, let away?)):
            try step.require(
                error == .unavailable && step.federation.peers.contains(away),
                "\(message) blames another cluster")
        default: break
        }
    }
}

extension ChatReply {
    /// The reply without the cluster that the text of its error names.
    var withoutAwayCluster: ChatReply {
        switch self {
        case .joinFailed(let room, let error, _): .joinFailed(room: room, error)
        case .messageFailed(let room, let key, let error, _):
            .messageFailed(room: room, clientMessageID: key, error)
        default: self
        }
    }
}
