// The calls of other clusters, and their answers.
extension Federation {
    /// About the most bytes that a list of rooms, or a room's history, takes as XML.
    private static let maximumHostedBytes = 12 << 20
    /// An answer to a join that says which messages it has ends after this much content.
    private static let maximumCatchUpBytes = 256 << 10

    /// Takes a call of another cluster. `pendingCount` requests have no answer yet.
    mutating func onCall(
        _ call: FederationCall, _ context: CallContext, from connection: ConnectionID,
        _ pendingCount: Int, _ node: inout NodeCore
    ) {
        if case .heartbeat = call {
            return node.reply(connection, .answer(heartbeat(context, node)))
        }
        if let from = call.caller, !node.configuration.federation.peers.contains(from) {
            return node.reply(connection, .answer(answer(call, ofStranger: from, node)))
        }
        if let (refusal, text) = refusal(of: call, pendingCount, node) {
            return node.reply(connection, .answer(.refused(refusal, text)))
        }
        if let caller = call.caller ?? context.caller { hear(caller, &node) }
        if let operation = operation(for: call, context, &node) {
            submit(operation, since: context.since, for: connection, &node)
        } else {
            reads[node.submitRead()] = connection
        }
    }

    private func heartbeat(_ context: CallContext, _ node: NodeCore) -> FederationAnswer {
        // With the epoch a visit is new after a restore, too, and the other cluster joins its users again.
        let visit = context.caller.flatMap { node.state.clusters.table[$0]?.visit.rawValue }
        return .heartbeat(
            HeartbeatAnswer(
                name: node.configuration.federation.name, at: node.wallTime,
                understandsContext: true,
                visit: visit.map { $0 + node.state.epoch << 40 }))
    }

    /// Sends a heartbeat at once to a cluster that calls although it counts as away.
    private mutating func hear(_ caller: ClusterName, _ node: inout NodeCore) {
        guard node.state.clusters.table[caller]?.isAway == true else { return }
        standings.update(caller) { $0.heartbeatAt = min($0.heartbeatAt, node.now) }
        wake(node.now)
    }

    /// The answer to a cluster that is not among the peers. It can have no users here, because this node does not
    /// know where to send them the news of a room.
    private func answer(
        _ call: FederationCall, ofStranger name: ClusterName, _ node: NodeCore
    ) -> FederationAnswer {
        switch call {
        case .joinRoom(let room, _, _) where node.state.room(room) != nil:
            return .refused(.invalidRequest, "\(name) is not among this node's FEDERATION_PEERS")
        case .leaveRoom(let room, _, _) where node.state.room(room) != nil: return .notInRoom
        case .forwardMessage(let room, _, _, _) where node.state.room(room) != nil:
            return .refused(.notMember)
        case .prepareDeletion(let room, _, _):
            return .vote(abort: node.state.room(room) == nil ? nil : Self.otherHost)
        case .memberDisconnected: return .left
        case .joinRoom, .leaveRoom, .forwardMessage, .heartbeat, .hostedRooms, .messageBroadcast,
            .memberEventBroadcast, .commitDeletion, .rollbackDeletion:
            return .refused(.roomNotFound)
        }
    }

    private static let otherHost = "Another node hosts the room"

    /// Why a call is not put into the log, if it is not.
    private func refusal(
        of call: FederationCall, _ pendingCount: Int, _ node: NodeCore
    ) -> (FederationRefusal, String)? {
        let limits = node.configuration.limits
        if node.upkeep.isDraining { return (.unavailable, "The node is stopping") }
        // Twice the limit for clients: theirs may all wait for the cluster that calls.
        guard pendingCount / 2 < limits.pendingRequests, node.requests.bytes < limits.pendingBytes
        else { return (.unavailable, "The node has too many unfinished requests") }
        // The bytes beyond the limit that the call may use; `nil` if it adds nothing to the state.
        var spare: Int?
        switch call {
        case .joinRoom(let room, let user, _):
            guard TextRules.isName(user) else {
                return (.invalidRequest, "The name is empty, too long or has control characters")
            }
            if node.isFull(room, for: user) {
                return (.invalidRequest, "The room has as many members as MEMBER_LIMIT allows")
            }
            // A cluster joins a member again to get more of the history.
            let isMember = node.state.room(room)?.members.contains(TextKey(user)) == true
            spare = isMember ? nil : 0
        case .leaveRoom(_, let user, _), .memberDisconnected(_, let user, _, _):
            guard TextRules.isLabel(user) else { return (.invalidRequest, "The name is too long") }
        case .forwardMessage(_, let user, let content, _):
            guard TextRules.isLabel(user) else { return (.invalidRequest, "The name is too long") }
            guard TextRules.fits(content), TextRules.isContent(content) else {
                return (.invalidContent, "The content must have 1 to 5,000 characters")
            }
            spare = 0
        case .messageBroadcast(_, let message):
            guard TextRules.isLabel(message.user), TextRules.fits(message.content) else {
                return (.invalidRequest, "The message is too long")
            }
            // A mirror does not get this message again, so an eighth of the state is reserved for it.
            spare = max(1 << 20, limits.stateBytes / 8)
        case .memberEventBroadcast(_, let event):
            guard TextRules.isLabel(event.user) else {
                return (.invalidRequest, "The name is too long")
            }
        case .heartbeat, .hostedRooms, .prepareDeletion, .commitDeletion, .rollbackDeletion: break
        }
        if let spare, node.state.byteCount - spare >= limits.stateBytes {
            // Not `unavailable`: the caller would repeat it, and later calls may free space.
            return (.invalidRequest, "The storage limit is reached")
        }
        return nil
    }

    /// The form of a call in the log; `nil` for those that only read.
    private func operation(
        for call: FederationCall, _ context: CallContext, _ node: inout NodeCore
    ) -> FederationOperation? {
        let at = node.wallTime
        func place(_ caller: ClusterName) -> CallPlace {
            // The numbers are those of the cluster that the context names.
            guard context.caller == caller else { return CallPlace(caller: caller) }
            return CallPlace(
                caller: caller, stream: context.stream ?? 0, number: context.number ?? 0)
        }
        switch call {
        case .heartbeat, .hostedRooms: return nil
        case .joinRoom(let room, let user, let from):
            return .join(place(from), room: room, user: user, at: at)
        case .leaveRoom(let room, let user, let from):
            return .leave(place(from), room: room, user: user, reason: .requested, at: at)
        case .memberDisconnected(let room, let user, let from, let reason):
            let reason = reason == .requested ? .disconnected : reason
            return .leave(place(from), room: room, user: user, reason: reason, at: at)
        case .forwardMessage(let room, let user, let content, let from):
            let submission = MessageSubmission(
                room: room, user: user, connection: .guest, id: UniqueID(drawing: &node.prng),
                content: content, clientMessageID: context.clientMessageID.map { "\(from)/\($0)" },
                at: at)
            return .send(from: from, submission)
        case .messageBroadcast(let room, let message):
            return .message(context.caller.map(place), room: room, message)
        case .memberEventBroadcast(let room, let event):
            return .memberEvent(context.caller.map(place), room: room, event)
        case .prepareDeletion(let room, let transaction, let coordinator):
            return .prepareDeletion(
                room: room, transaction: transaction, coordinator: coordinator)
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
    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {
        guard let asked = asked.removeValue(forKey: number), asked.caller != nil else { return }
        let result = outcome.ofChat
        guard let (cluster, item) = news(before: asked, result, node),
            let number = node.state.clusters.table[cluster]?.outbox.lastNumber(of: item)
        else { return reply(to: asked, result, &node) }
        let deadline = node.now + node.configuration.federation.callTimeout
        heldAnswers.append(
            HeldAnswer(
                asked: asked, result: result, cluster: cluster, number: number,
                deadline: deadline))
        wake(deadline)
    }

    /// Refuses the call whose command has no outcome in time.
    mutating func onGivenUp(_ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore) {
        guard let caller = asked.removeValue(forKey: number)?.caller else { return }
        refuse(caller, mayHaveHappened ? .unknown : .unavailable, &node)
    }

    /// Sends the rooms hosted here to another cluster.
    mutating func mayRead(_ number: UInt64, _ node: inout NodeCore) {
        guard let caller = reads.removeValue(forKey: number), node.clients.isOpen(caller) else {
            return
        }
        node.reply(caller, .answer(.hostedRooms(hostedRooms(node))))
    }

    /// No leader confirmed that the list of rooms is current.
    mutating func cannotRead(_ number: UInt64, _ node: inout NodeCore) {
        guard let caller = reads.removeValue(forKey: number), node.clients.isOpen(caller) else {
            return
        }
        refuse(caller, .unavailable, &node)
    }

    private func refuse(
        _ caller: ConnectionID, _ refusal: FederationRefusal, _ node: inout NodeCore
    ) {
        node.reply(caller, .answer(.refused(refusal, "The node has no leader just now")))
    }

    private func reply(
        to asked: Asked, _ result: Result<ChatAnswer, Refusal>, _ node: inout NodeCore
    ) {
        guard let operation = asked.operation, let caller = asked.caller else { return }
        node.reply(caller, .answer(answer(to: operation, since: asked.since, result, node)))
    }

    /// The outbox item that an older system must get before the answer to its call.
    ///
    /// Such a system handles broadcasts and the answers to `forward_message` and `join_room` in two threads, which
    /// both write to its clients. Its messages have no name of their own, and its joins no place in an outbox.
    private func news(
        before asked: Asked, _ result: Result<ChatAnswer, Refusal>, _ node: NodeCore
    ) -> (ClusterName, OutboxItem)? {
        switch (asked.operation, result) {
        case (.send(let cluster, let submission), .success(.sent(let room, _, let sequence, _)))
        where submission.clientMessageID == nil:
            return (cluster, .message(room: room, sequence: sequence))
        case (.join(let place, let room, let user, let at), .success(.joined))
        where place.number == 0:
            let event = MemberEvent(
                kind: .joined, user: user, memberCount: node.state.room(room)?.memberCount ?? 0,
                at: at)
            return (place.caller, .memberEvent(room: room, event))
        default: return nil
        }
    }

    /// Answers older systems that have got the news of their own calls, or cannot get it.
    mutating func answerHeldCalls(_ node: inout NodeCore) {
        for held in heldAnswers {
            let waits = node.state.clusters.table.read(held.cluster) {
                $0.outbox.items.contains(held.number)
            }
            // The leader knows this before the replicas do, and only the leader knows of failures.
            let standing = standings[held.cluster]
            let isOver = max(standing?.cursor ?? 0, standing?.failed ?? 0) >= held.number
            guard waits != true || isOver || held.deadline <= node.now else {
                wake(held.deadline)
                continue
            }
            heldAnswers.removeAll { $0.asked.caller == held.asked.caller }
            reply(to: held.asked, held.result, &node)
        }
    }

    private func answer(
        to operation: FederationOperation, since: UInt64?,
        _ result: Result<ChatAnswer, Refusal>, _ node: NodeCore
    ) -> FederationAnswer {
        switch (operation, result) {
        case (.join(_, let room, _, _), .success(.joined)): return joined(room, since: since, node)
        case (.join, .failure(.superseded)):
            return .refused(.outOfOrder, "A later call was taken before")
        // A later call of the caller's outbox was taken, so this one was, too.
        case (.leave, .success(.left)), (.leave, .failure(.superseded)): return .left
        // The caller reports that a user is gone, which is true if the user was not here.
        case (.leave(_, _, _, let reason, _), .failure(.notMember)) where reason != .requested,
            (.leave(_, _, _, let reason, _), .failure(.roomNotFound)) where reason != .requested:
            return .left
        case (.leave, .failure(.notMember)): return .notInRoom
        case (.send(_, let submission), .success(.sent(_, let id, let sequence, let at))):
            // An older system, whose messages have no names, does not know epochs.
            let isOlder = submission.clientMessageID == nil
            return .forwarded(
                id: id, sequence: isOlder ? History.place(of: sequence) : sequence, at: at)
        case (.send, .failure(.nameTaken)):
            // Final, unlike `nameTaken` itself: a retry would get the same answer.
            return .refused(.invalidRequest, "\(RequestError.alreadyAcknowledged.explanation)")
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

    // MARK: Rooms and histories

    private func joined(_ id: UniqueID, since: UInt64?, _ node: NodeCore) -> FederationAnswer {
        guard let room = node.state.room(id) else { return .refused(.roomNotFound) }
        var hosted = hosted(room, node)
        if since != nil { hosted.lastSequence = room.history.lastSequence }
        return .joined(
            hosted, members: node.state.members(of: id),
            messages: since.map { page(of: id, after: $0, node) } ?? wholeHistory(of: id, node))
    }

    /// The messages that follow `since`, as many as fit an answer. The cluster asks again for the rest.
    private func page(
        of room: UniqueID, after since: UInt64, _ node: NodeCore
    ) -> [ChatMessage] {
        let limit = max(1, node.configuration.limits.joinHistory)
        var bytes = 0
        return Array(
            node.state.messages(in: room, after: since, limit: limit).prefix { message in
                defer { bytes += message.content.utf8.count }
                return bytes < Federation.maximumCatchUpBytes
            })
    }

    /// The newest messages that fit one answer, for an older system. It asks only once, and its clients show a
    /// message only when they have all before it.
    private func wholeHistory(of room: UniqueID, _ node: NodeCore) -> [ChatMessage] {
        let perMessage = 700
        var bytes = 0
        let newest = node.state.lastMessages(
            in: room, limit: Federation.maximumHostedBytes / perMessage)
        let fitting = newest.reversed().prefix { message in
            bytes += perMessage + 2 * message.content.utf8.count
            return bytes <= Federation.maximumHostedBytes
        }
        return fitting.reversed().map(\.shown)
    }

    /// The rooms hosted here, as many as fit an answer.
    private func hostedRooms(_ node: NodeCore) -> [HostedRoom] {
        var bytes = 0
        var rooms: [HostedRoom] = []
        for id in node.state.hostedRooms {
            guard let room = node.state.room(id) else { continue }
            // An `&` takes five bytes.
            bytes += 700 + 5 * (room.name.utf8.count + room.description.utf8.count)
            guard bytes <= Federation.maximumHostedBytes else { break }
            rooms.append(hosted(room, node))
        }
        return rooms
    }

    private func hosted(_ room: Room, _ node: NodeCore) -> HostedRoom {
        HostedRoom(
            id: room.id, name: room.name, description: room.description, creator: room.creator,
            memberCount: room.memberCount, host: node.configuration.federation.name)
    }
}

extension FederationAnswer {
    fileprivate static let notInRoom = Self.refused(.notInRoom, "The user is not in the room")

    /// The refusal that corresponds to a client's error.
    fileprivate static func refused(_ error: RequestError) -> FederationAnswer {
        .refused(FederationRefusal(error), "\(error.explanation)")
    }
}

extension ChatMessage {
    /// The message as an older system gets it: its clients expect numbers from 1 without epochs.
    var shown: ChatMessage {
        var message = self
        message.sequence = History.place(of: sequence)
        return message
    }
}

extension FederationCall {
    /// The cluster that the call itself names as its caller.
    fileprivate var caller: ClusterName? {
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
    /// What a client's error means to another cluster.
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
                .deletionFailed, .majorityAtRisk, .unauthenticated, .forbidden:
                .unknown
            }
    }
}

extension RequestError {
    /// What another cluster's refusal means to a client.
    init(_ refusal: FederationRefusal) {
        self =
            switch refusal {
            case .invalidRequest: .invalidRequest
            case .invalidContent: .invalidContent
            case .roomNotFound: .roomNotFound
            case .notInRoom, .notMember: .notMember
            case .unavailable, .outOfOrder: .unavailable
            case .unknown: .outcomeUnknown
            }
    }
}
