extension ChatAgent {
    /// With `closed` access, refuses a new room if it would use the last tenth of `ROOM_LIMIT`,
    /// which is reserved for callers with few rooms (see `Reserve`).
    func reserveRefusal(ofRoom name: String, _ node: NodeCore) -> RequestError? {
        let limit = node.configuration.limits.roomLimit
        guard limit > 0, node.configuration.access == .closed, let caller = node.caller,
            node.state.effectiveVersion >= Command.callerSince,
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
        // Assume that the caller has as many pending requests at every other member.
        let pending = pendingCommands.count { _, request in
            guard case .createRoom = request.command, let connection = request.connection else {
                return false
            }
            // The caller of a closed connection is no longer known, so count its request too.
            return (node.clients.access(of: connection)?.callerKey ?? caller) == caller
        }
        return admits(pending: pending * node.members.count) ? nil : .overloaded
    }
}
