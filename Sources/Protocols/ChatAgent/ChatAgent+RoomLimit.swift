extension ChatAgent {
    /// Why a new room must be refused, if at all. `isKeyed` means that it is requested with a
    /// service command, which this agent does not track.
    func refusal(
        ofRoom name: String, by caller: TextKey?, isKeyed: Bool = false, _ node: AgentContext
    )
        -> Limit?
    {
        let limit = node.configuration.limits.roomLimit
        guard limit > 0, node.state.rooms.room(named: name) == nil else { return nil }
        guard node.state.rooms.table.count < limit else { return .rooms }
        return reserveRefusal(for: caller, isKeyed: isKeyed, node)
    }

    /// With `closed` access, refuses a new room if it would use the last tenth of `ROOM_LIMIT`,
    /// which is reserved for callers with few rooms (see `Reserve`).
    private func reserveRefusal(for caller: TextKey?, isKeyed: Bool, _ node: AgentContext) -> Limit?
    {
        let limit = node.configuration.limits.roomLimit
        guard node.configuration.access == .closed, let caller,
            node.state.effectiveVersion.supports(.callers)
        else { return nil }
        let used = node.state.rooms.table.count
        let held = node.state.rooms.countByOwner[caller.text]
        func admits(pending: Int) -> Bool {
            // With a small limit, the share of the reserve is less than one room.
            held + pending == 0
                || Reserve.admits(1, held: held + pending, used: used + pending, limit: limit)
        }
        guard admits(pending: 0) else { return .roomShare }
        // Assume that the caller has as many pending requests at every other member.
        func isOfCaller(_ connection: ConnectionID) -> Bool {
            // The caller of a closed connection is no longer known, so count its request too.
            (node.clients.access(of: connection)?.callerKey ?? caller) == caller
        }
        var pending = pendingCommands.count { _, request in
            guard case .createRoom = request.command else { return false }
            return request.connection.map(isOfCaller) ?? false
        }
        pending += roomCommands.count { _, request in
            switch request.request {
            case .createPrivateRoom, .createRoomWithRoles: isOfCaller(request.connection)
            default: false
            }
        }
        // Any of the caller's pending requests may be such a command.
        if isKeyed { pending = max(pending, node.pendingRequestCount(of: caller)) }
        return admits(pending: pending * node.members.count) ? nil : .pendingRooms
    }
}
