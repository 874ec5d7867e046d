// Sessions ensure that each command is executed at most once. This file opens and ends the model's
// sessions, and releases what they hold in the services.
extension StateModel {
    struct OpenSession: Sendable {
        let id: SessionID
        /// The node that owns the session. Nil for a client session.
        let node: NodeID?
        var lastActive: ClusterTime
        /// Commands with lower sequence numbers are no longer executed.
        var floor: UInt64 = 1
        /// The sequence numbers of executed commands, from `floor` on.
        var executed: [UInt64] = []
        /// An outcome was evicted before its owner had acknowledged it.
        var hasOverflowed = false
        var owner: String?
    }

    /// The latest start of a node that had a session.
    struct NodeStart: Sendable {
        let node: NodeID
        var incarnation: Incarnation
        var boot: Boot
    }

    /// Renews the command's session, and returns true if the command must be executed.
    mutating func admit(_ command: Command) -> Bool {
        switch command.operation {
        case .openNodeSession, .withdrawWaits: return true
        case .expireSessions where command.session.rawValue == 0: return true
        default: break
        }
        guard let position = sessions.lastIndex(where: { $0.id == command.session }) else {
            return false
        }
        sessions[position].lastActive = stamp
        let floor = max(sessions[position].floor, command.acknowledgedBelow)
        if floor > sessions[position].floor {
            sessions[position].floor = floor
            sessions[position].executed.removeAll { $0 < floor }
        }
        switch command.operation {
        case .keepAlive where command.sequence == 0: return true
        case .expireSessions where command.sequence == 0: return true
        default: break
        }
        guard command.sequence >= floor else { return false }
        guard !sessions[position].executed.contains(command.sequence) else {
            return services.unfinishedBulks[command.id] != nil
        }
        sessions[position].executed.append(command.sequence)
        while sessions[position].executed.count > max(1, limits.outcomesPerSession) {
            let lowest = sessions[position].executed.min() ?? 0
            sessions[position].floor = lowest + 1
            sessions[position].hasOverflowed = true
            sessions[position].executed.removeAll { $0 == lowest }
        }
        return true
    }

    /// Ensures that a command that has not been executed yet never will be.
    mutating func refuse(_ sequence: UInt64, of session: SessionID) {
        guard let position = sessions.lastIndex(where: { $0.id == session }),
            sequence >= sessions[position].floor, !sessions[position].executed.contains(sequence)
        else { return }
        sessions[position].executed.append(sequence)
    }

    mutating func openSession(
        of node: NodeID, _ incarnation: Incarnation, _ boot: Boot, _ at: WallTime
    ) {
        guard members.isEmpty || members.contains(Member(id: node, incarnation: incarnation))
        else { return }
        let open = sessions.lastIndex { $0.node == node }
        if let position = starts.firstIndex(where: { $0.node == node }) {
            guard starts[position].incarnation == incarnation, boot >= starts[position].boot else {
                return
            }
            if boot == starts[position].boot, let open {
                sessions[open].lastActive = stamp
                return
            }
            starts[position].boot = boot
        } else {
            starts.append(NodeStart(node: node, incarnation: incarnation, boot: boot))
        }
        if let open { endSession(open, at) }
        sessions.append(
            OpenSession(id: SessionID(index.rawValue), node: node, lastActive: stamp))
        recordLiveNodes()
    }

    mutating func openClientSession(of caller: String?) {
        while sessions.count(where: { $0.node == nil }) >= max(1, limits.clientSessions) {
            var oldest: Int?
            let held = sessions.map { own in
                sessions.count { $0.node == nil && $0.owner == own.owner }
            }
            for (position, session) in sessions.enumerated()
            where session.node == nil && held[position] == held.max() {
                if oldest.map({ session.lastActive < sessions[$0].lastActive }) ?? true {
                    oldest = position
                }
            }
            guard let oldest else { break }
            services.endSession(sessions.remove(at: oldest).id)
        }
        sessions.append(
            OpenSession(
                id: SessionID(index.rawValue), node: nil, lastActive: stamp,
                owner: caller))
    }

    func expiry(of session: OpenSession) -> ClusterTime {
        session.lastActive
            + (session.node == nil ? limits.clientSessionLife : limits.nodeSessionLife)
    }

    mutating func expireSessions(_ at: WallTime) {
        services.expire()
        if !closing.isEmpty { release(closing.removeFirst(), at) }
        // Node sessions expire before client sessions, each in order of last activity.
        func order(_ session: OpenSession) -> (Int, ClusterTime, UInt64) {
            (session.node == nil ? 1 : 0, session.lastActive, session.id.rawValue)
        }
        let idle = sessions.indices.filter { expiry(of: sessions[$0]) <= stamp }
        var expired: [OpenSession] = []
        var budget = limits.itemsPerSlice
        for position in idle.sorted(by: { order(sessions[$0]) < order(sessions[$1]) })
        where budget > 0 {
            let session = sessions[position]
            // A client keeps its session for as long as it is waiting for a service.
            if session.node == nil,
                services.isWaiting(session.id)
            {
                sessions[position].lastActive = stamp
            } else {
                if session.node == nil { budget -= 1 + session.executed.count / 32 }
                expired.append(session)
            }
        }
        for session in expired {
            guard let position = sessions.firstIndex(where: { $0.id == session.id }) else {
                continue
            }
            endSession(position, at)
        }
        recordLiveNodes()
    }

    private mutating func endSession(_ position: Int, _ at: WallTime) {
        let session = sessions.remove(at: position)
        if session.node == nil { services.endSession(session.id) } else { release(session.id, at) }
    }

    /// Ends a slice of the waits and of the memberships of a node's session.
    private mutating func release(_ session: SessionID, _ at: WallTime) {
        let hasNoWaits = services.endSession(session, isSliced: true)
        let hasNoSeats = rooms.endNodeSession(session, at)
        if !hasNoWaits || !hasNoSeats { closing.append(session) }
    }

    private mutating func recordLiveNodes() {
        let nodes = sessions.compactMap(\.node).sorted()
        if nodes != liveNodes.last?.nodes { liveNodes.append((index, nodes)) }
    }
}
