// From what came of commands to answers, and from news of rooms to their members.
extension ChatAgent {
    /// Tells the members of a room what happened there.
    mutating func hear(_ news: ChatNews, _ node: inout NodeCore) {
        switch news {
        case .message(let room, let message):
            fanOut.begin(with: message.sequence, in: room, node.now)
            node.deliver(
                .newMessage(room: room, message),
                to: fanOut.receivers(of: message.sequence, in: room))
        case .member(let room, let event, let by):
            var receivers = others(in: room, than: event.user, node)
            if by.session == node.session { receivers.removeAll { $0 == by.connection } }
            node.deliver(ChatReply(event, in: room), to: receivers)
        case .deletionBegun(let room, _, let by, let user):
            let asker = by.session == node.session ? by.connection : nil
            node.deliver(
                .deletionBegun(room: room, transaction: nil, initiator: user),
                to: fanOut.receivers(in: room).filter { $0 != asker })
        case .roomDeleted(let room, let name, let transaction, let asked, let without):
            if let asked {
                onDecided(room, transaction, asked, isCommitted: true, without: without, &node)
            }
            node.deliver(.roomDeleted(room: room, name: name), to: fanOut.receivers(in: room))
            fanOut.remove(room)
        case .deletionAborted(let room, let transaction, let asked, let by, let reason):
            onDecided(
                room, transaction, asked, isCommitted: false,
                reason: "\(by) voted against it: \(reason)", &node)
        case .foreignJoin(let by, let room, let user, let refused):
            onForeignJoin(by, room, user, refused, &node)
        case .historyJumped(let room):
            node.mark(.mirrorJumped)
            fanOut.fallBehind(in: room)
            // A client that waits for more than the host has was in the room before the host began anew from a
            // backup. It learns by joining again where it is now.
            let last = node.state.room(room).map { max($0.history.lastSequence, $0.lastAtHost) }
            for place in fanOut.behind(in: room) where place.next > (last ?? 0) + 1 {
                drop(place.connection, &node)
            }
            node.upkeep.continueAt(node.now)
        case .guestLeft(let room, _, _, _):
            // With its last user here the mirror went: what is subscribed to a later one must
            // begin where that begins.
            if node.state.room(room) == nil { fanOut.remove(room) }
        }
    }

    /// The connections that hear of a user's joining and leaving. In a room of another cluster that leaves out the
    /// user, who may have joined again before the host's news arrives.
    private func others(
        in room: UniqueID, than user: String, _ node: NodeCore
    ) -> [ConnectionID] {
        let receivers = fanOut.receivers(in: room, besidesEnding: user)
        guard federation.host(of: room, node) != nil, let session = node.session else {
            return receivers
        }
        return receivers.filter {
            !node.state.rooms.isMember(
                user, of: room, via: MemberConnection(session: session, connection: $0))
        }
    }

    // MARK: Answers

    mutating func onAnswer(
        _ result: Result<ChatAnswer, Refusal>, to asked: Asked, _ node: inout NodeCore
    ) {
        if case .disconnect(let connection, let reason, let at) = asked.command,
            result == .success(.done)
        {
            return onMembershipsEnded(of: connection, reason, at, &node)
        }
        guard let connection = asked.connection else {
            // The node has taken out a client that did not know of its membership. It may have joined again since.
            if case .leave(let room, _, _, _) = asked.command { dropStrangers(in: [room], &node) }
            return
        }
        guard node.clients.touch(connection, node.now) else {
            // The client left while its join was under way: only the node can end that membership.
            switch result {
            case .success(.joined), .success(.joinPending): endMemberships(of: connection, &node)
            default: break
            }
            return
        }
        answer(asked, result, connection, &node)
    }

    private mutating func answer(
        _ asked: Asked, _ result: Result<ChatAnswer, Refusal>, _ connection: ConnectionID,
        _ node: inout NodeCore
    ) {
        switch (asked.command, result) {
        case (.join(let room, _, _, _), .failure(.roomNotFound)) where federation.isActive:
            lookUp(room, for: asked, &node)
        case (.join, .success(.joinPending)):
            node.mark(.joinForeignAsked)
            awaitJoin(asked, &node)
        case (.join(let id, _, _, _), .success(.joined)):
            onJoined(id, asked, connection, &node)
        case (.deleteRoom(let deletion), .success(.deletionBegun)):
            if !asked.isLong { tellBegun(deletion, &node) }
            // It is decided at once if no other cluster has a vote, and may be if the state has jumped.
            tellDecision(on: deletion.room, deletion.transaction, to: connection, &node)
        case (.deleteRoom(let deletion), .failure(.alreadyAcknowledged)):
            // It was decided, and only the state still knows how.
            tellDecision(on: deletion.room, deletion.transaction, to: connection, &node)
        case (.leave(let id, let user, _, _), .success(.left)),
            (.leave(let id, let user, _, _), .failure(.notMember)),
            (.leave(let id, let user, _, _), .failure(.roomNotFound)):
            // A client that was not in the room is where it wants to be, too.
            if let session = node.session,
                node.state.rooms.memberships(of: .init(session: session, connection: connection))
                    .allSatisfy({ $0.room != id })
            {
                fanOut.unsubscribe(connection, from: id)
            }
            node.reply(connection, .left(room: id, user: user))
        case (.createRoom, .success(.roomCreated(let id))):
            guard let room = node.state.room(id), let summary = node.state.summary(of: id) else {
                return fail(asked, .roomNotFound, &node)
            }
            node.reply(
                connection,
                .roomCreated(
                    summary, createdAt: room.createdAt, members: node.state.members(of: id)))
        case (.send(let submission), .success(.sent(let room, let id, let sequence, let at))):
            if id != submission.id { node.mark(.retryByMessageID) }
            node.reply(
                connection,
                .messageSent(
                    room: room, id: id, sequence: sequence, at: at,
                    clientMessageID: submission.clientMessageID))
        case (_, .failure(let refusal)): fail(asked, RequestError(refusal), &node)
        case (_, .success(let answer)):
            preconditionFailure("\(answer) is no answer to \(asked.command)")
        }
    }

    mutating func onJoined(
        _ id: UniqueID, _ asked: Asked, _ connection: ConnectionID, _ node: inout NodeCore
    ) {
        guard let room = node.state.room(id), let summary = node.state.summary(of: id) else {
            return fail(asked, .roomNotFound, &node)
        }
        // A mirror may still be getting the newest messages; a client that wants only those waits for them.
        let last = max(room.history.lastSequence, room.lastAtHost)
        if asked.since != nil { node.mark(.rejoinSince) }
        var since = asked.since ?? 0
        if History.epoch(of: since) == History.presentEpoch {
            since = History.origin(of: last) + History.place(of: since)
        }
        // Numbers above the last one are from before a backup was restored: they say nothing.
        let isOfLostFuture = node.state.epoch > 0 && room.host == nil && since > last
        var wanted = (isOfLostFuture ? 0 : min(since, last)) + 1
        // A number of an earlier epoch is below all that there are: everything follows.
        wanted = max(wanted, History.origin(of: last) + 1)
        let firstMissed = wanted
        if let limit = asked.limit, limit < last { wanted = max(wanted, last - limit + 1) }
        let from = max(wanted, room.history.firstSequence)
        // A client that resumes must learn that its limit has left a gap.
        let isComplete = from == (asked.since == nil ? wanted : firstMissed)
        let members = node.state.members(of: id)
        // Thousands may come at once to a room of thousands, and all its members hear of each.
        node.answeredBytes += 50 * members.count
        node.reply(
            connection,
            .joined(
                JoinReply(
                    room: summary, members: members, historyFrom: from,
                    historyComplete: isComplete)))
        fanOut.subscribe(connection, to: id, from: from, node.now)
        sendHistory(&node)
    }

    /// Tells the client of a command that it failed, or that its outcome is unknown; `away` is the cluster
    /// that could not be asked, if there was one.
    mutating func fail(
        _ asked: Asked, _ error: RequestError, away: ClusterName? = nil, _ node: inout NodeCore
    ) {
        guard let connection = asked.connection, node.clients.isOpen(connection) else { return }
        switch asked.command {
        case .createRoom(let creation):
            let other = error == .nameTaken ? node.state.rooms.room(named: creation.name) : nil
            node.reply(connection, .createFailed(error, room: other))
        case .join(let room, _, _, _):
            let away = error == .unavailable ? away ?? federation.awayHost(of: room, node) : nil
            node.reply(connection, .joinFailed(room: room, error, away: away))
        case .leave(let room, _, _, _): node.reply(connection, .leaveFailed(room: room, error))
        case .send(let submission):
            // The name is that of another message.
            let error = error == .nameTaken ? .alreadyAcknowledged : error
            node.reply(
                connection,
                .messageFailed(
                    room: submission.room, clientMessageID: submission.clientMessageID, error))
        case .deleteRoom(let deletion):
            tellEnd(
                of: deletion.transaction, to: connection,
                .deletionFailed(room: deletion.room, transaction: nil, error, reason: nil), &node)
        case .disconnect, .decideDeletion, .setHistoryLimits, .federation:
            preconditionFailure("no client asks for \(asked.command)")
        }
    }

    // MARK: History

    /// Sends the next batch of history to connections that are behind and take what they get.
    mutating func sendHistory(_ node: inout NodeCore) {
        // A batch is a small part of what may wait for a client.
        let most = max(1, node.configuration.limits.clientBacklog / 32)
        while fanOut.budget > 0, let place = fanOut.nextReader(node.now) {
            fanOut.budget -= 1
            // A client that has not taken the last batch is woken by the driver's next word on its backlog.
            guard node.clients.isReady(place.connection) else { continue }
            guard let room = node.state.room(place.room) else {
                // The room is gone, and its members were told so.
                fanOut.unsubscribe(place.connection, from: place.room)
                continue
            }
            // What a mirror does not have yet is sent when it comes.
            guard place.next <= room.history.lastSequence + 1 else { continue }
            if place.next < room.history.firstSequence {
                // What the connection misses is gone: it must learn so by joining again.
                node.mark(.fanOutGapClosed)
                drop(place.connection, &node)
                continue
            }
            var next = place.next
            var bytes = 0
            for message in room.history.messages(from: next, limit: FanOut.batchCount) {
                guard bytes < most else { break }
                bytes += message.content.utf8.count
                next = message.sequence + 1
                fanOut.budget -= 1
                node.reply(place.connection, .newMessage(room: place.room, message))
            }
            fanOut.advance(place, to: next, last: room.history.lastSequence, node.now)
        }
        if let next = fanOut.nextBatchAt { node.upkeep.continueAt(max(next, node.now)) }
    }

    /// The client has taken all that it was sent.
    public mutating func onTaken(by connection: ConnectionID, _ node: inout NodeCore) {
        fanOut.wake(connection)
        sendHistory(&node)
    }

    /// Goes on with the histories, once a tick.
    public mutating func goOn(_ node: inout NodeCore) {
        fanOut.budget = FanOut.tickCount
        sendHistory(&node)
    }

    // MARK: Jumps

    /// The state jumped: tells the clients who came and went meanwhile, and has them get what they
    /// missed from the histories.
    public mutating func beforeJump(from old: ReplicatedState, _ node: inout NodeCore) {
        tellMembers(before: old, &node)
        tellDeletions(before: old, &node)
        if !fanOut.rooms.isEmpty { node.mark(.fanOutCaughtUp) }
        fanOut.fallBehind()
    }

    /// What the state remembers of requests is answered.
    public mutating func afterJump(_ node: inout NodeCore) {
        answerJoinsInState(&node)
        dropStrangers(in: fanOut.subscribedRooms, areIdleMeant: true, &node)
    }

    private func tellMembers(before: ReplicatedState, _ node: inout NodeCore) {
        for room in fanOut.subscribedRooms where node.state.room(room) != nil {
            let old = before.room(room)?.members ?? OrderedMap()
            let new = node.state.room(room)?.members ?? OrderedMap()
            for (user, _) in old where !new.contains(user) {
                // A client that is removed for being idle hears only of that, when it is known here.
                node.deliver(
                    .memberLeft(
                        room: room, user: user.text, memberCount: new.count,
                        reason: .disconnected, at: node.wallTime),
                    to: fanOut.receivers(in: room, besidesEnding: user.text))
            }
            for (user, _) in new where !old.contains(user) {
                node.deliver(
                    .memberJoined(
                        room: room, user: user.text, memberCount: new.count, at: node.wallTime),
                    to: fanOut.receivers(in: room, besidesEnding: user.text))
            }
        }
    }

    // MARK: Connections

    public mutating func forget(_ connection: ConnectionID) { _ = fanOut.close(connection) }

    /// Ends the memberships of a client that is gone, if it may have any.
    public mutating func disconnected(_ connection: ConnectionID, _ node: inout NodeCore) {
        if fanOut.close(connection) { endMemberships(of: connection, &node) }
    }

    mutating func endMemberships(
        of connection: ConnectionID, because reason: LeaveReason = .disconnected,
        _ node: inout NodeCore
    ) {
        submit(.disconnect(connection: connection, reason: reason, at: node.wallTime), &node)
    }

    /// Ends the connection of a client that must begin anew.
    mutating func drop(_ connection: ConnectionID, _ node: inout NodeCore) {
        node.emit(.close(connection, .serviceRestart))
        if node.close(connection) { disconnected(connection, &node) }
    }
}
