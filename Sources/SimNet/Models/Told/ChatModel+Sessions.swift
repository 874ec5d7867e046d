// Sessions ensure that each command is executed at most once.
extension ChatModel {
    struct OpenSession: Sendable {
        let id: SessionID
        /// The node that owns the session. Nil for a client session.
        let node: NodeID?
        var lastActive: ClusterTime
        /// Commands with lower sequence numbers are no longer executed.
        var floor: UInt64 = 1
        /// The sequence numbers of executed commands, from `floor` on.
        var done: [UInt64] = []
    }

    /// The latest start of a node that had a session.
    struct NodeStart: Sendable {
        let node: NodeID
        var incarnation: Incarnation
        var boot: Boot
    }

    /// Renews the command's session, and returns true if the command must be executed.
    mutating func isNew(_ command: Command) -> Bool {
        switch command.operation {
        case .openNodeSession, .withdrawWaits: return true
        case .expireSessions where command.session.rawValue == 0: return true
        default: break
        }
        guard let place = sessions.lastIndex(where: { $0.id == command.session }) else {
            return false
        }
        sessions[place].lastActive = stamp
        let floor = max(sessions[place].floor, command.acknowledgedBelow)
        sessions[place].floor = floor
        if let first = sessions[place].done.first, first < floor {
            sessions[place].done.removeAll { $0 < floor }
        }
        switch command.operation {
        case .keepAlive where command.sequence == 0: return true
        case .expireSessions where command.sequence == 0: return true
        default: break
        }
        guard command.sequence >= floor, !sessions[place].done.contains(command.sequence) else {
            return false
        }
        sessions[place].done.append(command.sequence)
        while sessions[place].done.count > max(1, limits.outcomesPerSession) {
            let lowest = sessions[place].done.min() ?? 0
            sessions[place].floor = lowest + 1
            sessions[place].done.removeAll { $0 == lowest }
        }
        return true
    }

    /// Ensures that a command that has not been executed yet never will be.
    mutating func refuse(_ sequence: UInt64, of session: SessionID) {
        guard let place = sessions.lastIndex(where: { $0.id == session }),
            sequence >= sessions[place].floor, !sessions[place].done.contains(sequence)
        else { return }
        sessions[place].done.append(sequence)
    }

    mutating func openSession(
        of node: NodeID, _ incarnation: Incarnation, _ boot: Boot, _ at: WallTime
    ) {
        guard members.isEmpty || members.contains(Member(id: node, incarnation: incarnation))
        else { return }
        let open = sessions.lastIndex { $0.node == node }
        if let place = starts.firstIndex(where: { $0.node == node }) {
            guard starts[place].incarnation == incarnation, boot >= starts[place].boot else {
                return
            }
            if boot == starts[place].boot, let open {
                sessions[open].lastActive = stamp
                return
            }
            starts[place].boot = boot
        } else {
            starts.append(NodeStart(node: node, incarnation: incarnation, boot: boot))
        }
        if let open { endSession(open, .nodeUnreachable, at) }
        sessions.append(
            OpenSession(id: SessionID(index.rawValue), node: node, lastActive: stamp))
        notePresence()
    }

    mutating func openClientSession() {
        while sessions.count(where: { $0.node == nil }) >= max(1, limits.clientSessions) {
            var longest: Int?
            for (place, session) in sessions.enumerated() where session.node == nil {
                if longest.map({ session.lastActive < sessions[$0].lastActive }) ?? true {
                    longest = place
                }
            }
            guard let longest else { break }
            services.end(sessions.remove(at: longest).id)
        }
        sessions.append(
            OpenSession(id: SessionID(index.rawValue), node: nil, lastActive: stamp))
    }

    mutating func expireSessions(_ at: WallTime) {
        services.expire()
        var over: [OpenSession] = []
        for place in sessions.indices {
            let session = sessions[place]
            let life = session.node == nil ? limits.clientSessionLife : limits.nodeSessionLife
            guard stamp - session.lastActive >= life else { continue }
            // Since version 5, a client keeps its session for as long as it is waiting for a
            // service.
            if version >= Members.since, session.node == nil, services.isWaiting(session.id) {
                sessions[place].lastActive = stamp
            } else {
                over.append(session)
            }
        }
        // Node sessions expire before client sessions, each in order of last activity.
        func order(_ session: OpenSession) -> (Int, ClusterTime, UInt64) {
            (session.node == nil ? 1 : 0, session.lastActive, session.id.rawValue)
        }
        for session in over.sorted(by: { order($0) < order($1) }) {
            guard let place = sessions.firstIndex(where: { $0.id == session.id }) else { continue }
            endSession(place, .nodeUnreachable, at)
        }
        notePresence()
    }

    private mutating func endSession(_ place: Int, _ reason: LeaveReason, _ at: WallTime) {
        let session = sessions.remove(at: place)
        services.end(session.id)
        end(reason, at) { $1.connection.session == session.id }
    }

    private mutating func notePresence() {
        let nodes = sessions.compactMap(\.node).sorted()
        if nodes != present.last?.nodes { present.append((index, nodes)) }
    }
}
