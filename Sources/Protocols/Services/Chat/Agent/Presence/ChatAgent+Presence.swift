/// Memberships that a node ends on its own initiative.
///
/// Only the node that holds a connection knows whether its client is idle, but the removal goes
/// through the log like any other membership change. Between the decision and its outcome, the
/// client's room requests are refused, so that a delayed copy of the proposal cannot undo anything
/// that the client does meanwhile.
///
/// Changes `idleCheckedAt` and `fanOut`, submits `disconnect`, and drops clients that are no
/// members.
extension ChatAgent {
    /// The maximum number of idle connections that the node starts to remove in one period.
    static let idleBatch = 64

    /// Removes idle members, once per `cleanupInterval`.
    ///
    /// Idle time counts from a client's last request or the answer to it, whichever is later. A
    /// client that waits for an outcome is not idle. Pings and received messages do not count as
    /// activity.
    mutating func removeIdleMembers(_ node: inout AgentContext) {
        let limits = node.configuration.limits
        let timeout = limits.inactivityTimeout
        guard timeout > .zero, let session = node.session, !node.isDraining,
            node.now - idleCheckedAt >= limits.cleanupInterval
        else { return }
        let time = node.now - timeout
        let idle = fanOut.idle(limit: ChatAgent.idleBatch) { connection in
            node.clients.table.read(connection) { $0.lastActive <= time } == true
                && !hasCommand(of: connection) && !federation.isWaiting(connection)
                && !node.state.rooms.memberships(of: session, via: connection).isEmpty
                && !node.isAnswering(connection)
        }
        // After a full batch, check again in the next period.
        if idle.count < ChatAgent.idleBatch { idleCheckedAt = node.now }
        for connection in idle {
            node.mark(.idleMemberRemoved)
            let memberships = node.state.rooms.memberships(of: session, via: connection)
            fanOut.beginExpiring(memberships, of: connection)
            endMemberships(of: connection, because: .inactive, &node)
        }
    }

    /// Notifies an idle client that is still connected, once for each membership that ended. The
    /// other members are notified through the entry's events.
    mutating func onMembershipsEnded(
        of connection: ConnectionID, _ reason: LeaveReason, _ at: WallTime,
        _ node: inout AgentContext
    ) {
        guard reason == .inactive else { return }
        for ended in fanOut.finishExpiring(of: connection) {
            let reply = ChatReply.memberLeft(
                room: ended.room, user: ended.user,
                memberCount: node.state.room(ended.room)?.memberCount ?? 0, reason: reason, at: at)
            node.reply(connection, reply)
        }
    }

    /// Closes connections that have joined these rooms but are no longer members. That happens when
    /// an abandoned leave is applied after all: the client was told that the outcome is unknown,
    /// and must start over. Clients that are being removed as idle get their own notification, and
    /// are skipped unless `includingIdle`.
    mutating func dropNonMembers(
        in rooms: [UniqueID], includingIdle: Bool = false, _ node: inout AgentContext
    ) {
        guard let session = node.session else { return }
        for room in rooms {
            for connection in fanOut.receivers(in: room)
            where includingIdle || !fanOut.isExpiring(connection) {
                guard !node.state.rooms.hasMembership(connection, of: session, in: room),
                    fanOut.hasJoined(connection, room)
                else { continue }
                node.mark(.lateLeaveClosed)
                drop(connection, &node)
            }
        }
    }

    /// Logs the takeover if this node now administers the rooms of a member whose session has
    /// ended.
    public func onPeerSessionEnded(_ node: inout AgentContext) {
        let state = node.state
        guard node.session != nil, state.fallbackAdmin == node.configuration.id else { return }
        var orphans = SortedMap<NodeID, Int>()
        for (_, room) in state.rooms.table
        where room.host == nil && state.nodeSession(of: room.admin) == nil {
            orphans[room.admin] = (orphans[room.admin] ?? 0) + 1
        }
        for (member, count) in orphans {
            node.emit(.note(.roomsTakenOver(from: member, count: count)))
        }
    }
}
