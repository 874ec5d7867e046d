// Sends a user's new read positions to the connections that listen for them.
// Of the agent, changes only `uninformedListeners`.
extension ChatAgent {
    /// The most rooms and read positions that a node compares when it installs a snapshot.
    private static let maxComparedPositions = 20_000

    func deliver(_ position: ReadPosition, in id: UniqueID, _ node: inout AgentContext) {
        let listeners = fanOut.followers.positionListeners[TextKey(position.user)]
        guard let first = listeners.first, let room = node.state.room(id) else { return }
        node.charge(listeners.count, to: first)
        // Listening takes no permission for any room, and a position tells how long its history is.
        let receivers = listeners.filter {
            let visibility = RoomAuthorizer(of: $0, node).visibility(as: position.user)
            return visibility.includes(room, for: position.user)
                && !node.state.rooms.hides(id, from: position.user, visibility)
        }
        ChatReply.markedRead(room: id, position).deliver(to: receivers, &node)
    }

    /// Delivers the positions that have moved within an installed snapshot. In a large state, the
    /// listeners are closed instead, so that they reconnect and read their inboxes.
    mutating func notifyReadPositions(before old: ReplicatedState, _ node: inout AgentContext) {
        let listeners = fanOut.followers.positionListeners
        guard !listeners.isEmpty else { return }
        var cost = 0
        var moved: [(room: UniqueID, position: ReadPosition)] = []
        for (id, room) in node.state.rooms.table {
            cost += 1 + room.readPositions.count
            for (user, number) in room.readPositions.prefix(Self.maxComparedPositions) {
                guard case let count = listeners[user].count, count > 0,
                    old.rooms.table.read(id, { $0.readPositions[user] == number }) != true
                else { continue }
                moved.append((id, room.readPosition(of: user.text)))
                cost += count
            }
            guard cost <= Self.maxComparedPositions else {
                return uninformedListeners = listeners.all
            }
        }
        for (id, position) in moved { deliver(position, in: id, &node) }
    }
}
