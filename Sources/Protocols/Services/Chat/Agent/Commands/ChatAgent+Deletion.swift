/// The replies to a client that asked to delete a room.
///
/// The client is told that the deletion is in progress, and then, exactly once, how it ended. A
/// deletion may take longer than any other request, because it waits for votes and possibly for a
/// leader.
///
/// Changes `fanOut`, draws the transaction's id from `node.prng`, and submits `deleteRoom`.
extension ChatAgent {
    mutating func delete(
        _ room: UniqueID, as user: String, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        var deletion = RoomDeletion(
            room: room, user: user, connection: connection,
            transaction: UniqueID(drawing: &node.prng),
            participants: node.configuration.federation.peers)
        let authorizer = RoomAuthorizer(of: connection, node)
        deletion.onlyIfPersonal = authorizer.deletesOnlyPersonalRooms(
            authorizer.decide(.write, of: room, as: user, in: node.state.rooms).requester,
            atVersion: node.state.effectiveVersion)
        fanOut.awaitEnd(of: deletion.transaction, for: connection)
        submit(.deleteRoom(deletion), for: connection, &node)
    }

    func replyDeletionBegun(_ deletion: RoomDeletion, _ node: inout AgentContext) {
        let reply = ChatReply.deletionBegun(
            room: deletion.room, transaction: deletion.transaction, initiator: nil)
        node.reply(deletion.connection, reply)
    }

    /// Tells the requester how its deletion ended, unless it has already been told.
    mutating func replyDeletionEnded(
        of transaction: UniqueID, to connection: ConnectionID, _ end: ChatReply,
        _ node: inout AgentContext
    ) {
        if fanOut.stopAwaitingEnd(of: transaction, connection) { node.reply(connection, end) }
    }

    /// Records the decision on a deletion, and replies if the requester is a local client.
    mutating func onDecided(
        _ room: UniqueID, _ transaction: UniqueID, _ requester: MemberConnection, isCommitted: Bool,
        without: [ClusterName] = [], reason: String? = nil, _ node: inout AgentContext
    ) {
        node.mark(isCommitted ? .deletionCommitted : .deletionAborted)
        node.emit(.note(.deletionDecided(room: room, isCommitted: isCommitted, without: without)))
        guard requester.session == node.session else { return }
        replyDeletionEnded(
            of: transaction, room, isCommitted: isCommitted, reason: reason,
            to: requester.connection,
            &node)
    }

    private mutating func replyDeletionEnded(
        of transaction: UniqueID, _ room: UniqueID, isCommitted: Bool, reason: String? = nil,
        to connection: ConnectionID, _ node: inout AgentContext
    ) {
        replyDeletionEnded(
            of: transaction, to: connection,
            isCommitted
                ? .deletionDone(room: room, transaction: transaction)
                : .deletionFailed(
                    room: room, transaction: transaction, .deletionFailed, reason: reason), &node)
    }

    /// Notifies clients of the rooms that were deleted and the deletions that ended within an
    /// installed snapshot.
    mutating func notifyDeletions(before: ReplicatedState, _ node: inout AgentContext) {
        for (room, deletion) in before.rooms.deletions
        where deletion.requester.session == node.session {
            replyWithDecision(
                on: room, deletion.transaction, to: deletion.requester.connection, &node)
        }
        for room in fanOut.subscribedRooms {
            // A mirror is also removed with its last local user, so its room may still exist.
            // `afterStateReplaced` disconnects its clients, who find out when they rejoin.
            guard node.state.room(room) == nil, let known = before.room(room), known.host == nil
            else { continue }
            let reply = ChatReply.roomDeleted(room: room, name: known.name)
            reply.deliver(to: fanOut.receivers(in: room), &node)
            fanOut.remove(room)
        }
    }

    /// Tells the requester how a deletion ended, unless the state shows that it is still in
    /// progress.
    mutating func replyWithDecision(
        on room: UniqueID, _ transaction: UniqueID, to connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        let known = node.state.room(room)
        guard known?.deletion?.transaction != transaction else { return }
        replyDeletionEnded(of: transaction, room, isCommitted: known == nil, to: connection, &node)
    }
}
