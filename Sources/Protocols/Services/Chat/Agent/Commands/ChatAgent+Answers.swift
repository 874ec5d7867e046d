// Turns command outcomes into replies.
// Changes `fanOut` as clients join and leave, continues joins of foreign rooms, and may end
// memberships or drop clients.
extension ChatAgent {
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
}
