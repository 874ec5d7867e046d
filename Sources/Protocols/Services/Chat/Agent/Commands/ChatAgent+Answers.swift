// Turns command outcomes into replies, and delivers room events to members.
extension ChatAgent {
    /// Notifies the room's local members of an event.
    mutating func onRoomEvent(_ roomEvent: RoomEvent, _ node: inout AgentContext) {
        switch roomEvent {
        case .message(let room, let message):
            if !fanOut.behind.isEmpty {
                let revision = node.state.rooms.table.read(room) { $0.history.revision } ?? 0
                fanOut.begin(with: message.sequence, in: room, revision: revision, node.now)
            }
            ChatReply.newMessage(room: room, message).deliver(
                to: fanOut.receivers(of: message.sequence, in: room),
                chargedBytes: message.payloadBytes, &node)
        case .messageChanged(let room, let message):
            federation.onMessageChanged(in: room, node)
            ChatReply.messageChanged(room: room, message).deliver(
                to: fanOut.receivers(ofRevision: message.revision, in: room),
                chargedBytes: message.payloadBytes, &node)
        case .markedRead(let room, let position): deliver(position, in: room, &node)
        case .notice(let room, let notice): deliver(notice, in: room, &node)
        case .inboxesChanged: break
        case .restricted(let room, let user, let new): deliver(new, of: user, in: room, &node)
        case .userRemoved(let room, let event, let connections):
            onUserRemoved(event, from: room, connections, &node)
        case .member(let room, let event, let by):
            var receivers = others(in: room, than: event.user, node)
            if by.session == node.session { receivers.removeAll { $0 == by.connection } }
            ChatReply(event, in: room, node).deliver(to: receivers, &node)
        case .deletionBegun(let room, _, let by, let user):
            let requester = by.session == node.session ? by.connection : nil
            let reply = ChatReply.deletionBegun(room: room, transaction: nil, initiator: user)
            reply.deliver(to: fanOut.receivers(in: room).filter { $0 != requester }, &node)
        case .roomDeleted(let room, let name, let transaction, let requester, let without):
            if let requester {
                onDecided(room, transaction, requester, isCommitted: true, without: without, &node)
            }
            let reply = ChatReply.roomDeleted(room: room, name: name)
            reply.deliver(to: fanOut.receivers(in: room), &node)
            fanOut.remove(room)
        case .deletionAborted(let room, let transaction, let requester, let by, let reason):
            onDecided(
                room, transaction, requester, isCommitted: false,
                reason: "\(by) voted against it: \(reason)", &node)
        case .foreignJoin(let by, let room, let user, let refused):
            onForeignJoin(by, room, user, refused, &node)
        case .historyJumped(let room):
            node.mark(.mirrorJumped)
            fanOut.fallBehind(in: room)
            // A client that waits for a message beyond the host's last one joined before the host
            // was restored from a backup. Disconnect it, so that it rejoins and learns the new
            // position.
            let last = node.state.room(room).map {
                max($0.history.lastSequence, $0.hostLastSequence)
            }
            for cursor in fanOut.behind(in: room) where cursor.next > (last ?? 0) + 1 {
                drop(cursor.connection, &node)
            }
            node.scheduleResume(node.now)
        case .guestLeft(let room, _, _, _):
            // The mirror was removed along with its last local user. Drop its delivery state,
            // because a later mirror may start at another sequence number.
            guard node.state.room(room) == nil else { return }
            // An idle client that is still subscribed could no longer be told of its removal.
            for connection in fanOut.receivers(in: room) where fanOut.isExpiring(connection) {
                drop(connection, &node)
            }
            fanOut.remove(room)
        }
    }

    /// The connections to notify when a user joins or leaves. In a mirror this excludes the user,
    /// who may have rejoined before the host's event arrives.
    private func others(
        in room: UniqueID, than user: String, _ node: AgentContext
    ) -> [ConnectionID] {
        let isMirror = federation.host(of: room, node) != nil
        let own = isMirror ? node.state.room(room)?.connections(of: user) ?? [] : []
        return fanOut.receivers(
            in: room, excludingExpiring: user,
            and: own.filter { $0.session == node.session }.map(\.connection))
    }

    // MARK: Answers

    mutating func onAnswer(
        _ result: Result<ChatAnswer, Refusal>, to pending: PendingChange, _ node: inout AgentContext
    ) {
        if case .disconnect(let connection, let reason, let at) = pending.command,
            case .success(let answer) = result
        {
            guard answer == .done else {
                return endMemberships(of: connection, because: reason, &node)
            }
            return onMembershipsEnded(of: connection, reason, at, &node)
        }
        guard let connection = pending.connection else {
            // The node removed a client that did not know about its membership. The client may have
            // rejoined since.
            if case .leave(let room, _, _, _) = pending.command {
                dropNonMembers(in: [room], &node)
            }
            return
        }
        guard node.touch(connection) else {
            // The client disconnected during its join, so the node must end that membership.
            switch result {
            case .success(.joined), .success(.joinPending): endMemberships(of: connection, &node)
            default: break
            }
            return
        }
        answer(pending, result, connection, &node)
    }

    private mutating func answer(
        _ pending: PendingChange, _ result: Result<ChatAnswer, Refusal>,
        _ connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        switch (pending.command, result) {
        case (.join(let room, _, _, _), .failure(.roomNotFound)) where federation.isActive:
            lookUp(room, for: pending, &node)
        case (.join, .success(.joinPending)):
            node.mark(.joinForeignAsked)
            awaitJoin(pending, &node)
        case (.join(let id, _, _, _), .success(.joined)):
            onJoined(id, pending, connection, &node)
        case (.deleteRoom(let deletion), .success(.deletionBegun)):
            if !pending.isOverdue { replyDeletionBegun(deletion, &node) }
            // The deletion is already decided if no other cluster votes, and may be after a
            // snapshot was installed.
            replyWithDecision(on: deletion.room, deletion.transaction, to: connection, &node)
        case (.deleteRoom(let deletion), .failure(.alreadyAcknowledged)):
            // The deletion was decided, and only the state still shows how.
            replyWithDecision(on: deletion.room, deletion.transaction, to: connection, &node)
        case (.leave(let id, let user, _, _), .success(.left)),
            (.leave(let id, let user, _, _), .failure(.notMember)),
            (.leave(let id, let user, _, _), .failure(.roomNotFound)):
            // Leaving also succeeds if the client was not in the room.
            fanOut.followers.setUpdates(false, for: user, connection, in: id)
            if node.session != nil,
                !node.state.rooms.hasMembership(connection, of: node.session, in: id)
            {
                fanOut.endMembership(of: connection, in: id)
            }
            node.reply(connection, .left(room: id, user: user))
        case (.createRoom, .success(.roomCreated(let id))):
            guard let room = node.state.room(id), let summary = node.state.summary(of: id) else {
                return fail(pending, .roomNotFound, &node)
            }
            let reply = ChatReply.roomCreated(
                summary, createdAt: room.createdAt, members: node.state.members(of: id))
            node.reply(connection, reply)
        case (_, .failure(let refusal)): fail(pending, RequestError(refusal), &node)
        case (_, .success(let answer)):
            preconditionFailure("\(answer) is not an answer to \(pending.command)")
        }
    }

    mutating func onJoined(
        _ id: UniqueID, _ pending: PendingChange, _ connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard let room = node.state.room(id), case .join(_, let user, _, _) = pending.command else {
            return fail(pending, .roomNotFound, &node)
        }
        // The snapshot that brought the outcome may also have removed the user.
        guard !room.excludes(user) || room.isPrivate && pending.isModerator else {
            return fail(pending, room.isPrivate ? .unauthorized : .banned, &node)
        }
        fanOut.followers.setUpdates(pending.wantsUpdates, for: user, connection, in: id)
        fanOut.recordJoin(of: connection, to: id)
        beginDelivery(
            of: id, as: user, from: pending.start, wantsUpdates: pending.wantsUpdates,
            to: connection,
            ChatReply.joined, &node)
    }

    /// Tells the client that its command failed or has an unknown outcome. `away` is the
    /// unreachable cluster, if any.
    mutating func fail(
        _ pending: PendingChange, _ error: RequestError, away: ClusterName? = nil,
        _ node: inout AgentContext
    ) {
        guard let connection = pending.connection, node.clients.isOpen(connection) else { return }
        node.explain(error, of: RoomUse(pending.command), to: connection)
        switch pending.command {
        case .createRoom(let creation):
            let other = node.state.rooms.room(
                named: creation.name, visibleTo: RoomRequester(creation.creator))
            let reply = ChatReply.createFailed(error, room: error == .nameTaken ? other : nil)
            node.reply(connection, reply)
        case .join(let room, _, _, _):
            let away = error == .unavailable ? away ?? federation.awayHost(of: room, node) : nil
            node.reply(connection, .joinFailed(room: room, error, away: away))
        case .leave(let room, _, _, _):
            node.reply(connection, .leaveFailed(room: room, error))
        case .deleteRoom(let deletion):
            replyDeletionEnded(
                of: deletion.transaction, to: connection,
                .deletionFailed(room: deletion.room, transaction: nil, error, reason: nil), &node)
        case .send, .disconnect, .decideDeletion, .setHistoryLimits, .federation, .joinAsModerator,
            .room:
            preconditionFailure("no client waits for \(pending.command)")
        }
    }

    // MARK: Installed snapshots

    /// A snapshot has skipped entries. Notifies clients of the joins, leaves and deletions among
    /// them, and makes clients catch up from the histories.
    public mutating func onStateReplaced(from old: ReplicatedState, _ node: inout AgentContext) {
        notifyRemovals(before: old, &node)
        notifyMemberChanges(before: old, &node)
        notifyRoomChanges(before: old, &node)
        notifyRestrictions(before: old, &node)
        notifyDeletions(before: old, &node)
        inboxes.markAll()
        notifyReadPositions(before: old, &node)
        if !fanOut.rooms.isEmpty { node.mark(.fanOutCaughtUp) }
        fanOut.fallBehind()
    }

    /// Answers the joins that the snapshot completed, and disconnects clients that are no longer
    /// members.
    public mutating func afterStateReplaced(_ node: inout AgentContext) {
        answerJoinsInState(&node)
        for connection in exchange(&uninformedListeners, with: [])
        where node.clients.isOpen(connection) {
            drop(connection, &node)
        }
        dropNonMembers(in: fanOut.subscribedRooms, includingIdle: true, &node)
    }

    private func notifyMemberChanges(before: ReplicatedState, _ node: inout AgentContext) {
        for room in fanOut.subscribedRooms where node.state.room(room) != nil {
            let old = before.room(room)?.members ?? OrderedMap()
            let new = node.state.room(room)?.members ?? OrderedMap()
            for (user, _) in old where !new.contains(user) {
                // A client that is being removed as idle gets a separate notification once the
                // outcome is known.
                let reply = ChatReply.memberLeft(
                    room: room, user: user.text, memberCount: new.count, reason: .disconnected,
                    at: node.wallTime)
                reply.deliver(to: fanOut.receivers(in: room, excludingExpiring: user.text), &node)
            }
            for (user, _) in new where !old.contains(user) {
                let reply = ChatReply.memberJoined(
                    room: room, user: user.text, memberCount: new.count, at: node.wallTime)
                reply.deliver(to: fanOut.receivers(in: room, excludingExpiring: user.text), &node)
            }
        }
    }

    // MARK: Connections

    public mutating func forget(_ connection: ConnectionID) {
        stopInboxes(of: connection)
        _ = fanOut.close(connection)
    }

    /// Ends the memberships of a disconnected client, if it may have any.
    public mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {
        stopInboxes(of: connection)
        if fanOut.close(connection) { endMemberships(of: connection, &node) }
    }

    mutating func endMemberships(
        of connection: ConnectionID, because reason: LeaveReason = .disconnected,
        _ node: inout AgentContext
    ) {
        submit(.disconnect(connection: connection, reason: reason, at: node.wallTime), &node)
    }

    /// Closes a connection, so that its client reconnects and rejoins.
    mutating func drop(_ connection: ConnectionID, _ node: inout AgentContext) {
        node.emit(.close(connection, .serviceRestart))
        if node.close(connection) { onDisconnected(connection, &node) }
    }
}
