// Handles calls from other clusters.
extension Federation {
    /// Handles a call from another cluster. `pendingCount` is the number of unanswered requests.
    mutating func onCall(
        _ call: FederationCall, _ context: CallContext, from connection: ConnectionID,
        _ pendingCount: Int, _ node: inout AgentContext
    ) {
        if let caller = call.caller ?? context.caller, isImpersonating(caller, connection, node) {
            let text = "The token belongs to another cluster"
            return node.reply(connection, .answer(.refused(.invalidRequest, text)))
        }
        if case .heartbeat = call {
            if let caller = context.caller, overload(pendingCount, node) == nil {
                recordGrant(of: caller, from: connection, &node)
                onProgress(context.rooms ?? [], of: caller, &node)
            }
            return node.reply(connection, .answer(heartbeat(context, node)))
        }
        if let from = call.caller, !node.configuration.federation.peers.contains(from) {
            return node.reply(connection, .answer(answer(call, fromUnknownCluster: from, node)))
        }
        if let text = overload(pendingCount, node) {
            return node.reply(connection, .answer(.refused(.unavailable, text)))
        }
        guard call != .hostedRooms, !mustCatchUp(for: call, node) else {
            reads[node.submitRead()] = PendingRead(caller: connection, call: call, context: context)
            return
        }
        execute(call, context, from: connection, &node)
    }

    private mutating func execute(
        _ received: FederationCall, _ context: CallContext, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        if let answer = refusal(ofRoomIn: received, from: connection, node) {
            return node.reply(connection, .answer(answer))
        }
        guard let call = GuestNames(node).map({ $0.imported(received) }) ?? received else {
            let text = "The name is invalid, or ends in @ and the name of a cluster"
            return node.reply(connection, .answer(.refused(.invalidRequest, text)))
        }
        if let (refusal, text) = refusal(of: call, node) {
            return node.reply(connection, .answer(.refused(refusal, text)))
        }
        if let caller = call.caller ?? context.caller {
            probeIfAway(caller, &node)
            recordGrant(of: caller, from: connection, &node)
        }
        if let operation = operation(for: call, context, &node) {
            submit(operation, context: context, for: connection, &node)
        } else {
            let rooms = hostedRooms(readableRooms(of: connection, node), node)
            node.reply(connection, .answer(.hostedRooms(rooms)))
        }
    }

    private func heartbeat(_ context: CallContext, _ node: AgentContext) -> FederationAnswer {
        // Adding the floor makes the visit number change after a restore too, so that the other
        // cluster rejoins its users.
        let visit = context.caller.flatMap { node.state.clusters.table[$0]?.visit.rawValue }
        return .heartbeat(
            HeartbeatAnswer(
                name: node.configuration.federation.name, at: node.wallTime,
                understandsContext: true,
                visit: visit.map { $0 + node.state.numbering.floor }))
    }

    /// Sends an immediate heartbeat to a cluster that calls while it is marked as away.
    private mutating func probeIfAway(_ caller: ClusterName, _ node: inout AgentContext) {
        guard node.state.clusters.table[caller]?.isAway == true else { return }
        peerStatuses.update(caller) { $0.heartbeatAt = min($0.heartbeatAt, node.now) }
        wake(node.now)
    }

    /// The answer to a cluster that is not a configured peer. It cannot have users here, because
    /// this node has no address to send room events to.
    private func answer(
        _ call: FederationCall, fromUnknownCluster name: ClusterName, _ node: AgentContext
    ) -> FederationAnswer {
        switch call {
        case .joinRoom(let room, _, _) where node.state.sharedRoom(room) != nil:
            return .refused(.invalidRequest, "\(name) is not among this node's FEDERATION_PEERS")
        case .leaveRoom(let room, _, _) where node.state.sharedRoom(room) != nil: return .notInRoom
        case .forwardMessage(let room, _, _, _) where node.state.sharedRoom(room) != nil:
            return .refused(.notMember)
        case .prepareDeletion(let room, _, _):
            return .vote(abort: node.state.sharedRoom(room) == nil ? nil : Self.otherHost)
        case .memberDisconnected: return .left
        case .joinRoom, .leaveRoom, .forwardMessage, .heartbeat, .hostedRooms, .messageBroadcast,
            .memberEventBroadcast, .commitDeletion, .rollbackDeletion:
            return .refused(.roomNotFound)
        }
    }

    private static let otherHost = "Another node hosts the room"

    /// Why the node takes on no more work just now, if at all.
    private func overload(_ pendingCount: Int, _ node: AgentContext) -> String? {
        let limits = node.configuration.limits
        if node.isDraining { return "The node is stopping" }
        // Allow twice the client limit, because all client requests may be waiting for the calling
        // cluster.
        guard pendingCount / 2 < limits.pendingRequests, node.pendingBytes < limits.pendingBytes
        else { return "The node has too many unfinished requests" }
        return nil
    }

    /// Why a call must be refused before it reaches the log, if at all.
    private func refusal(of call: FederationCall, _ node: AgentContext)
        -> (FederationRefusal, String)?
    {
        let limits = node.configuration.limits
        // How many bytes beyond the state limit the call may use; nil if it adds nothing to the
        // state.
        var spare: Int?
        let longName = (FederationRefusal.invalidRequest, "The name is too long")
        switch call {
        case .joinRoom(let room, let user, _):
            guard TextRules.isName(user) else {
                return (.invalidRequest, "The name is empty, too long or has control characters")
            }
            if !node.state.rooms.isPrivate(room),
                node.state.rooms.isFull(room, for: user, limit: limits.memberLimit)
            {
                return (.invalidRequest, Limit.roomMembers.info.cause)
            }
            // A cluster rejoins an existing member to fetch more of the history.
            let isMember = node.state.room(room)?.members.contains(TextKey(user)) == true
            spare = isMember ? nil : 0
        case .leaveRoom(_, let user, _), .memberDisconnected(_, let user, _, _):
            guard TextRules.hasValidNameLength(user) else { return longName }
        case .forwardMessage(_, let user, let content, _):
            guard TextRules.hasValidNameLength(user) else { return longName }
            guard MessageDraft(content: content).contentFault == nil else {
                return (.invalidContent, "The content must have 1 to 5,000 characters")
            }
            spare = 0
        case .messageBroadcast(_, let message):
            guard TextRules.hasValidNameLength(message.user),
                TextRules.fitsContentLimit(message.content)
            else { return (.invalidRequest, "The message is too long") }
            // The message will not be resent, so mirrors may exceed the limit by an eighth.
            spare = max(1 << 20, node.stateLimit / 8)
        case .memberEventBroadcast(_, let event):
            guard TextRules.hasValidNameLength(event.user) else { return longName }
        case .heartbeat, .hostedRooms, .prepareDeletion, .commitDeletion, .rollbackDeletion: break
        }
        if let spare, node.state.byteCount - spare >= node.stateLimit {
            // Not `unavailable`: the caller would keep retrying, and block later calls that may
            // free space.
            return (.invalidRequest, FederationRefusal.storageFullText)
        }
        return nil
    }

    /// The operation to log for a call; nil if the call only reads.
    private func operation(
        for call: FederationCall, _ context: CallContext, _ node: inout AgentContext
    ) -> FederationOperation? {
        let at = node.wallTime
        func position(_ caller: ClusterName) -> CallPosition {
            // The stream and number are valid only for the cluster that the context names.
            guard context.caller == caller else { return CallPosition(caller: caller) }
            return CallPosition(
                caller: caller, stream: context.stream ?? 0, number: context.number ?? 0)
        }
        switch call {
        case .heartbeat, .hostedRooms: return nil
        case .joinRoom(let room, let user, let from):
            return .join(position(from), room: room, user: user, at: at)
        case .leaveRoom(let room, let user, let from):
            return .leave(position(from), room: room, user: user, reason: .requested, at: at)
        case .memberDisconnected(let room, let user, let from, let reason):
            let reason = reason == .requested ? .disconnected : reason
            return .leave(position(from), room: room, user: user, reason: reason, at: at)
        case .forwardMessage(let room, let user, let content, let from):
            let submission = MessageSubmission(
                room: room, user: user, connection: .guest, id: UniqueID(drawing: &node.prng),
                draft: MessageDraft(
                    content: content,
                    clientMessageID: context.clientMessageID.map { "\(from)/\($0)" }), at: at)
            return .send(from: from, submission)
        case .messageBroadcast(let room, let message):
            return .message(context.caller.map(position), room: room, message)
        case .memberEventBroadcast(let room, let event):
            return .memberEvent(context.caller.map(position), room: room, event)
        case .prepareDeletion(let room, let transaction, let coordinator):
            return .prepareDeletion(room: room, transaction: transaction, coordinator: coordinator)
        case .commitDeletion(let room, let transaction, _):
            return .finishDeletion(
                room: room, transaction: transaction, isCommitted: true, from: context.caller)
        case .rollbackDeletion(let room, let transaction):
            return .finishDeletion(
                room: room, transaction: transaction, isCommitted: false, from: context.caller)
        }
    }

    // MARK: Answers

    /// Answers the call whose command has this outcome.
    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {
        guard let pending = operations.removeValue(forKey: number), pending.caller != nil
        else { return }
        let result = outcome.ofChat
        let deadline = node.now + node.configuration.federation.callTimeout
        var held = HeldAnswer(pending: pending, result: result, deadline: deadline)
        if let (cluster, item) = outboxItem(before: pending, result, node),
            let number = node.state.clusters.table[cluster]?.outbox.lastNumber(of: item)
        {
            held.cluster = cluster
            held.number = number
        } else if !awaitsHistory(for: held, &node) {
            return reply(to: pending, result, &node)
        }
        heldAnswers.append(held)
        wake(deadline)
    }

    /// Refuses the call whose command has timed out.
    mutating func onAbandoned(_ number: UInt64, _ mayHaveHappened: Bool, _ node: inout AgentContext)
    {
        guard let caller = operations.removeValue(forKey: number)?.caller else { return }
        refuse(caller, mayHaveHappened ? .unknown : .unavailable, &node)
    }

    /// This node knows all rooms that existed when the call arrived.
    mutating func onReadReady(_ number: UInt64, _ node: inout AgentContext) {
        guard let read = reads.removeValue(forKey: number), node.clients.isOpen(read.caller) else {
            return
        }
        execute(read.call, read.context, from: read.caller, &node)
    }

    /// No leader confirmed that this node's rooms are current.
    mutating func onReadFailed(_ number: UInt64, _ node: inout AgentContext) {
        guard let read = reads.removeValue(forKey: number), node.clients.isOpen(read.caller) else {
            return
        }
        refuse(read.caller, .unavailable, &node)
    }

    private func refuse(
        _ caller: ConnectionID, _ refusal: FederationRefusal, _ node: inout AgentContext
    ) {
        node.reply(caller, .answer(.refused(refusal, "The node has no leader just now")))
    }

    private func reply(
        to pending: PendingOperation, _ result: Result<ChatAnswer, Refusal>,
        _ node: inout AgentContext
    ) {
        guard let caller = pending.caller else { return }
        node.reply(caller, .answer(answer(to: pending, result, node)))
    }

    /// The outbox item that a legacy system must receive before the answer to its call.
    ///
    /// Such a system handles broadcasts in one thread and the answers to `forward_message` and
    /// `join_room` in another, and both write to its clients. It is recognized by messages without
    /// a client id and joins without an outbox position.
    private func outboxItem(
        before pending: PendingOperation, _ result: Result<ChatAnswer, Refusal>,
        _ node: AgentContext
    ) -> (ClusterName, OutboxItem)? {
        switch (pending.operation, result) {
        case (.send(let cluster, let submission), .success(.sent(let room, _, let sequence, _)))
        where submission.draft.clientMessageID == nil:
            return (cluster, .message(room: room, sequence: sequence))
        case (.join(let position, let room, let user, let at), .success(.joined))
        where position.number == 0:
            let event = MemberEvent(
                kind: .joined, user: user, memberCount: node.state.room(room)?.memberCount ?? 0,
                at: at)
            return (position.caller, .memberEvent(room: room, event))
        default: return nil
        }
    }

    /// Answers the held calls that need not wait any longer, or cannot.
    mutating func answerHeldCalls(_ node: inout AgentContext) {
        for held in heldAnswers {
            let waits = node.state.clusters.table.read(held.cluster) {
                $0.outbox.items.contains(held.number)
            }
            // The leader learns of deliveries before the replicas do, and only the leader learns of
            // failures.
            let status = peerStatuses[held.cluster]
            let isFinished = max(status?.cursor ?? 0, status?.failed ?? 0) >= held.number
            let isDelivered = waits != true || isFinished || held.deadline <= node.now
            let isLoading = isDelivered && awaitsHistory(for: held, &node)
            guard isDelivered && !isLoading || held.deadline <= node.now else {
                wake(held.deadline)
                continue
            }
            heldAnswers.removeAll { $0.pending.caller == held.pending.caller }
            if isLoading, let caller = held.pending.caller {
                let reply = ChatReply.answer(
                    .refused(.unknown, "The history cannot be read just now"))
                node.reply(caller, reply)
            } else {
                reply(to: held.pending, held.result, &node)
            }
        }
    }

    private func answer(
        to pending: PendingOperation, _ result: Result<ChatAnswer, Refusal>, _ node: AgentContext
    ) -> FederationAnswer {
        switch (pending.operation, result) {
        case (.join(let position, let room, _, _), .success(.joined)):
            let answer = joined(room, since: pending.since, revision: pending.revision, node)
            return GuestNames(node)?.exported(answer, to: position.caller) ?? answer
        case (.join, .failure(.superseded)):
            return .refused(.outOfOrder, "A later call was taken before")
        // A later call from the caller's outbox was accepted, so this one was too.
        case (.leave, .success(.left)), (.leave, .failure(.superseded)): return .left
        // The caller reports that a user is gone, which also holds if the user was never here.
        case (.leave(_, _, _, let reason, _), .failure(.notMember)) where reason != .requested,
            (.leave(_, _, _, let reason, _), .failure(.roomNotFound)) where reason != .requested:
            return .left
        case (.leave, .failure(.notMember)): return .notInRoom
        case (.send(_, let submission), .success(.sent(_, let id, let sequence, let at))):
            // A legacy system, whose messages have no client id, does not support epochs.
            let isLegacy = submission.draft.clientMessageID == nil
            return .forwarded(
                id: id, sequence: isLegacy ? History.numberInEpoch(of: sequence) : sequence, at: at)
        case (.send, .failure(.nameTaken)):
            // Use a final error. `nameTaken` would map to `unknown`, but a retry would get the same
            // answer.
            return .refused(.invalidRequest, "\(RequestError.alreadyAcknowledged.explanation)")
        // The protocol has no code for this, and the caller must not retry.
        case (.send, .failure(.invalidState)):
            return .refused(.invalidRequest, "The room is closed")
        case (_, .failure(.banned)): return .refused(.invalidRequest, FederationRefusal.bannedText)
        case (_, .failure(.muted)): return .refused(.invalidRequest, FederationRefusal.mutedText)
        case (.message, .success), (.memberEvent, .success), (.message, .failure(.superseded)),
            (.memberEvent, .failure(.superseded)):
            return .received(true)
        case (.message, .failure(.roomNotFound)), (.memberEvent, .failure(.roomNotFound)):
            return .received(false)
        case (.prepareDeletion, .success): return .vote(abort: nil)
        case (.prepareDeletion, .failure(.invalidState)): return .vote(abort: Self.otherHost)
        case (.finishDeletion, .success): return .finished
        case (.finishDeletion, .failure(.invalidState)):
            return .refused(.invalidRequest, Self.otherHost)
        case (_, .failure(let refusal)): return .refused(RequestError(refusal))
        case (_, .success): return .refused(.unknown, "The outcome is not known")
        }
    }
}

extension FederationAnswer {
    fileprivate static let notInRoom = Self.refused(.notInRoom, "The user is not in the room")

    /// The refusal that corresponds to a client's error.
    static func refused(_ error: RequestError) -> FederationAnswer {
        .refused(FederationRefusal(error), "\(error.explanation)")
    }
}

extension ChatMessage {
    /// The message as sent to a legacy system, whose clients expect numbers from 1 without an
    /// epoch.
    var withoutEpoch: ChatMessage {
        var message = self
        message.sequence = History.numberInEpoch(of: sequence)
        return message
    }
}

extension FederationCall {
    /// The cluster that the call itself names as its caller.
    package var caller: ClusterName? {
        switch self {
        case .joinRoom(_, _, let from), .leaveRoom(_, _, let from),
            .forwardMessage(_, _, _, let from), .memberDisconnected(_, _, let from, _),
            .prepareDeletion(_, _, let from):
            from
        case .heartbeat, .hostedRooms, .messageBroadcast, .memberEventBroadcast, .commitDeletion,
            .rollbackDeletion:
            nil
        }
    }
}

extension FederationRefusal {
    /// The protocol has no code for this, so guests recognize the text.
    package static let storageFullText = "The storage limit is reached"

    /// Maps a client error to the refusal sent to another cluster.
    init(_ error: RequestError) {
        self =
            switch error {
            case .invalidRequest: .invalidRequest
            case .invalidContent: .invalidContent
            case .roomNotFound: .roomNotFound
            case .notMember: .notMember
            case .unavailable, .overloaded, .stateFull, .sessionExpired, .rateLimited, .roomLimit,
                .roomFull:
                .unavailable
            case .nameTaken, .outcomeUnknown, .alreadyAcknowledged, .unauthorized, .invalidState,
                .deletionFailed, .majorityAtRisk, .unauthenticated, .forbidden, .messageNotFound,
                .banned, .muted, .userRevoked:
                .unknown
            }
    }
}

extension RequestError {
    /// Maps another cluster's refusal to the error sent to a client.
    init(_ refusal: FederationRefusal, text: String) {
        self =
            switch refusal {
            case .invalidRequest where text == FederationRefusal.storageFullText: .stateFull
            case .invalidRequest where text == FederationRefusal.bannedText: .banned
            case .invalidRequest where text == FederationRefusal.mutedText: .muted
            case .invalidRequest where text == FederationRefusal.readOnlyText: .forbidden
            case .invalidRequest: .invalidRequest
            case .invalidContent: .invalidContent
            case .roomNotFound: .roomNotFound
            case .notInRoom, .notMember: .notMember
            case .unavailable, .outOfOrder: .unavailable
            case .unknown: .outcomeUnknown
            }
    }
}
