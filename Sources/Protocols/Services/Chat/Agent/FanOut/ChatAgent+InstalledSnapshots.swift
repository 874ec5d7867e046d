// Tells clients what they have missed when a snapshot replaces the state.
// Changes `fanOut`, `inboxes` and `uninformedListeners`, answers pending joins, and may drop
// clients.
extension ChatAgent {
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
}
