// Shares `ROOM_LIMIT` among the callers who create rooms. Only reads.
extension ChatAgent {
    /// Why a new room must be refused, if at all.
    ///
    /// With `closed` access, the last tenth of `ROOM_LIMIT` is reserved for callers with few rooms
    /// (see `Reserve`).
    func refusal(ofRoom name: String, by caller: TextKey?, _ node: AgentContext) -> Rejection? {
        let limit = node.configuration.limits.roomLimit
        let used = node.state.rooms.table.count
        guard limit > 0, node.state.rooms.room(named: name) == nil else { return nil }
        guard used < limit else { return .limit(.rooms) }
        guard node.configuration.access == .closed, let caller else { return nil }
        let held = node.state.rooms.countByOwner[caller.text]
        func admits(pending: Int) -> Bool {
            // With a small limit, the share of the reserve is less than one room.
            held + pending == 0
                || Reserve.admits(1, held: held + pending, used: used + pending, limit: limit)
        }
        guard admits(pending: 0) else { return .limit(.roomShare) }
        // Assume that the caller creates as many rooms at every other node.
        let pending = node.pendingRoomCount(of: caller) * node.members.count
        return admits(pending: pending) ? nil : .limit(.pendingRooms)
    }
}
