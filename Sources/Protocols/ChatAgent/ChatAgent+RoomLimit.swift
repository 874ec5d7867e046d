extension ChatAgent {
    /// Why a caller of a closed node may not create another room: the last tenth of `ROOM_LIMIT` is reserved for
    /// callers with few rooms (`Reserve`).
    func reserveRefusal(ofRoom name: String, _ node: NodeCore) -> RequestError? {
        let limit = node.configuration.limits.roomLimit
        guard limit > 0, node.configuration.access == .closed, let caller = node.caller,
            node.state.spokenVersion >= Command.callerSince,
            node.state.rooms.room(named: name) == nil
        else { return nil }
        let used = node.state.rooms.table.count
        let held = node.state.rooms.countByOwner[caller.text]
        func admits(pending: Int) -> Bool {
            // With a small limit, the share of the reserve is less than one room.
            held + pending == 0
                || Reserve.admits(1, held: held + pending, used: used + pending, limit: limit)
        }
        guard admits(pending: 0) else { return .roomLimit }
        // The caller may have as many requests under way at each other member.
        let pending = asked.count { _, asked in
            guard case .createRoom = asked.command, let connection = asked.connection else {
                return false
            }
            // The caller of a closed connection is not known any more.
            return (node.clients.access(of: connection)?.callerKey ?? caller) == caller
        }
        return admits(pending: pending * node.members.count) ? nil : .overloaded
    }
}
