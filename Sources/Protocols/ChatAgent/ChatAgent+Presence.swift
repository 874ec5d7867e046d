/// When a node ends memberships without being asked.
///
/// Whether a client is idle is known to the node that holds its connection alone; that its
/// memberships end is an entry of the log, as every other change of membership. From the decision
/// to the outcome the client's requests about rooms are refused, so that nothing which it does
/// meanwhile can be undone by a late copy of the proposal.
extension ChatAgent {
    /// The most connections whose memberships the node begins to end in one period.
    static let idleBatch = 64

    /// Looks for idle members, once each `cleanupInterval`.
    ///
    /// A client is idle from its last request or the answer to it, whichever is later; one that
    /// waits for an outcome is not. Pings and what it receives do not count.
    mutating func removeIdleMembers(_ node: inout NodeCore) {
        let limits = node.configuration.limits
        let timeout = limits.inactivityTimeout
        guard timeout > .zero, let session = node.session, !node.upkeep.isDraining,
            node.now - cleanedAt >= limits.cleanupInterval
        else { return }
        let time = node.now - timeout
        let idle = fanOut.idle(limit: ChatAgent.idleBatch) { connection in
            node.clients.table.read(connection) { $0.lastActive <= time } == true
                && !hasCommand(of: connection) && !federation.isWaiting(connection)
                && !node.memberships(of: connection, session).isEmpty
        }
        // More of them wait for the next period.
        if idle.count < ChatAgent.idleBatch { cleanedAt = node.now }
        for connection in idle {
            node.mark(.idleMemberRemoved)
            fanOut.beginEnding(node.memberships(of: connection, session), of: connection)
            endMemberships(of: connection, because: .inactive, &node)
        }
    }

    /// The memberships of a connection are over. A client that is still there is told once for each of
    /// them; the other members hear it by the entry's effects.
    mutating func onMembershipsEnded(
        of connection: ConnectionID, _ reason: LeaveReason, _ at: WallTime,
        _ node: inout NodeCore
    ) {
        guard reason == .inactive else { return }
        for ended in fanOut.finishEnding(of: connection) {
            node.reply(
                connection,
                .memberLeft(
                    room: ended.room, user: ended.user,
                    memberCount: node.state.room(ended.room)?.memberCount ?? 0, reason: reason,
                    at: at))
        }
    }

    /// Ends the connections that hear these rooms and are no members: a leave that was given up was
    /// done after all. The client was told that the outcome is unknown; it has to begin anew. Clients that
    /// the node is removing for being idle hear of that anyway, and stay unless `areIdleMeant`.
    mutating func dropStrangers(
        in rooms: [UniqueID], areIdleMeant: Bool = false, _ node: inout NodeCore
    ) {
        guard let session = node.session else { return }
        for room in rooms {
            for connection in fanOut.receivers(in: room)
            where areIdleMeant || !fanOut.isEnding(connection) {
                let member = MemberConnection(session: session, connection: connection)
                guard !node.state.rooms.hasSeat(member, in: room) else { continue }
                node.mark(.lateLeaveClosed)
                drop(connection, &node)
            }
        }
    }

    /// A member's session is over: says so if this node is the one that administers its rooms now.
    public func memberLeft(_ node: inout NodeCore) {
        let state = node.state
        guard node.session != nil, state.standIn == node.configuration.id else { return }
        var orphans = SortedMap<NodeID, Int>()
        for (_, room) in state.rooms.table where state.nodeSession(of: room.admin) == nil {
            orphans[room.admin] = (orphans[room.admin] ?? 0) + 1
        }
        for (member, count) in orphans {
            node.emit(.note(.roomsTakenOver(from: member, count: count)))
        }
    }
}

extension NodeCore {
    fileprivate func memberships(
        of connection: ConnectionID, _ session: SessionID
    ) -> [Membership] {
        state.rooms.memberships(of: MemberConnection(session: session, connection: connection))
    }
}
