/// What a client hears of the deletion of a room that it asked for.
///
/// First that it is in progress, then once how it ended. A deletion may take longer than any other
/// request, for it waits for votes, and perhaps for a leader.
extension ChatAgent {
    /// Takes on the deletion of a room.
    mutating func delete(
        _ room: UniqueID, as user: String, for connection: ConnectionID, _ node: inout NodeCore
    ) {
        let deletion = RoomDeletion(
            room: room, user: user, connection: connection,
            transaction: UniqueID(drawing: &node.prng),
            participants: node.configuration.federation.peers)
        fanOut.awaitEnd(of: deletion.transaction, for: connection)
        submit(.deleteRoom(deletion), for: connection, &node)
    }

    func tellBegun(_ deletion: RoomDeletion, _ node: inout NodeCore) {
        node.reply(
            deletion.connection,
            .deletionBegun(room: deletion.room, transaction: deletion.transaction, initiator: nil))
    }

    /// Tells the asker how its deletion ended, if it has not heard that yet.
    mutating func tellEnd(
        of transaction: UniqueID, to connection: ConnectionID, _ end: ChatReply,
        _ node: inout NodeCore
    ) {
        if fanOut.hearsEnd(of: transaction, connection) { node.reply(connection, end) }
    }

    /// A deletion is decided.
    mutating func onDecided(
        _ room: UniqueID, _ transaction: UniqueID, _ asked: MemberConnection, isCommitted: Bool,
        without: [ClusterName] = [], reason: String? = nil, _ node: inout NodeCore
    ) {
        node.mark(isCommitted ? .deletionCommitted : .deletionAborted)
        node.emit(.note(.deletionDecided(room: room, isCommitted: isCommitted, without: without)))
        guard asked.session == node.session else { return }
        tellEnd(
            of: transaction, room, isCommitted: isCommitted, reason: reason, to: asked.connection,
            &node)
    }

    private mutating func tellEnd(
        of transaction: UniqueID, _ room: UniqueID, isCommitted: Bool, reason: String? = nil,
        to connection: ConnectionID, _ node: inout NodeCore
    ) {
        tellEnd(
            of: transaction, to: connection,
            isCommitted
                ? .deletionDone(room: room, transaction: transaction)
                : .deletionFailed(
                    room: room, transaction: transaction, .deletionFailed, reason: reason), &node)
    }

    /// Tells the clients which rooms went, and how deletions ended, while the state jumped.
    mutating func tellDeletions(before: ReplicatedState, _ node: inout NodeCore) {
        for (room, deletion) in before.rooms.deletions
        where deletion.asked.session == node.session {
            tellDecision(on: room, deletion.transaction, to: deletion.asked.connection, &node)
        }
        for room in fanOut.subscribedRooms {
            guard node.state.room(room) == nil, let known = before.room(room) else { continue }
            // A mirror also goes when its last user leaves, who knows why.
            let members = fanOut.receivers(in: room).filter {
                known.host == nil || !isLeaving(room, $0)
            }
            node.deliver(.roomDeleted(room: room, name: known.name), to: members)
            fanOut.remove(room)
        }
    }

    /// True while this client's wish to leave a room waits for its outcome.
    private func isLeaving(_ room: UniqueID, _ connection: ConnectionID) -> Bool {
        asked.contains {
            if case .leave(room, _, connection, _) = $0.value.command { true } else { false }
        }
    }

    /// Tells an asker how a deletion ended that is not under way in the state.
    mutating func tellDecision(
        on room: UniqueID, _ transaction: UniqueID, to connection: ConnectionID,
        _ node: inout NodeCore
    ) {
        let known = node.state.room(room)
        guard known?.deletion?.transaction != transaction else { return }
        tellEnd(of: transaction, room, isCommitted: known == nil, to: connection, &node)
    }
}
