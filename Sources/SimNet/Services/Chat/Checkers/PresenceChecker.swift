/// Only members and watchers of a room receive its messages, and an idle member is removed once
/// and not too early.
///
/// Tracks the answers that confirm a join, a leave or an accepted message. Between the last such
/// answer and a removal, at least the inactivity timeout must pass, less the node's clock drift.
package struct PresenceChecker: Checker {
    package static let name = "presence"
    /// How many deliveries and removals were compared with earlier answers to the client.
    package private(set) var exercised = 0

    private struct Client: Sendable {
        var rooms: [UniqueID] = []
        var watched: [UniqueID] = []
        var answeredAt = Instant.zero
        var user: String?
        /// The joins and leaves without an answer.
        var pendingChanges = 0
        /// The answers do not tell which rooms the client is in, because it is several users, or
        /// joins and leaves at the same time. Only `ModelChecker` can judge it.
        var isIrregular = false
    }

    private var clients = PerConnection(Client())
    /// The maximum clock drift, in parts per million.
    private let drift: Int64

    package init(drift: Int64) { self.drift = drift }

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent) {
        switch event {
        case .disconnected(let connection): clients.remove(id, connection)
        case .request(let connection, .chat(.joinRoom(_, let user, _, _))),
            .request(let connection, .chat(.leaveRoom(_, let user))):
            clients.update(id, connection) { client in
                let isSameUser = client.user?.hasSameBytes(user) ?? true
                if !isSameUser || client.pendingChanges > 0 { client.isIrregular = true }
                client.user = user
                client.pendingChanges += 1
            }
        default: break
        }
    }

    /// Checks the effects of a step. The node removes members that have been idle for `timeout`.
    package mutating func stepped(
        _ id: NodeID, _ effects: [NodeEffect], timeout: Interval, at now: Instant
    ) throws(Violation) {
        for position in effects.indices {
            switch effects[position] {
            case .reply(let connection, let message):
                try answered(id, connection, message, timeout, now)
            case .deliver(let receivers, .chat(.newMessage(let room, _))):
                for receiver in receivers { try checkDelivery(id, receiver, room) }
            case .close(let connection, _): clients.remove(id, connection)
            case .deliver, .send, .persist, .saveSnapshot, .compactLog, .note, .halt, .call,
                .abandonCall, .imageFile, .storage:
                break
            }
        }
    }

    /// At the end of a run, each room must contain exactly the clients that joined it.
    ///
    /// A node that is not in `nodes` is permanently unreachable. Its former clients may still be
    /// listed until its session expires.
    package mutating func finished(
        _ joined: [(room: UniqueID, user: TextKey)], _ nodes: [Node]
    ) throws(Violation) {
        let others = nodes.first.map { Self.memberships(in: $0, outside: nodes) } ?? []
        // Rooms that no client is in must be empty.
        var rooms = nodes.first?.state.rooms.table.map(\.key) ?? []
        for (room, _) in joined where !rooms.contains(room) { rooms.append(room) }
        for room in rooms {
            let expected = joined.filter { $0.room == room }.map(\.user)
            let lingering = others.filter { $0.room == room }.map { TextKey($0.user) }
            for node in nodes {
                exercised += 1
                var members = node.state.room(room)?.members.map(\.key) ?? []
                if !node.configuration.federation.peers.isEmpty {
                    // The `federation` checker verifies the users of other clusters.
                    members = Self.memberships(in: node, outside: []).filter { $0.room == room }
                        .map { TextKey($0.user) }
                }
                // With a short inactivity timeout, a client may not have learned of its removal
                // yet.
                let timeout = node.configuration.limits.inactivityTimeout
                let mayLag = timeout > .zero && timeout < .seconds(60)
                try Self.require(
                    members.allSatisfy { expected.contains($0) || lingering.contains($0) }
                        && (mayLag || expected.allSatisfy(members.contains)),
                    "\(node.configuration.id) has \(members.map(\.text)) in room \(room), "
                        + "where \(expected.map(\.text)) are")
            }
        }
    }

    /// The memberships of clients on the nodes outside `core`, which last until those nodes' sessions
    /// expire. `core` is the healthy majority, or empty to get the memberships on all nodes.
    private static func memberships(in node: Node, outside core: [Node]) -> [Membership] {
        let unreachable = node.state.sessions.nodes.map(\.key).filter { member in
            !core.contains { $0.configuration.id == member }
        }
        return unreachable.compactMap { node.state.nodeSession(of: $0) }
            .flatMap { node.state.rooms.memberships(of: $0) }
    }

    package mutating func crashed(_ id: NodeID) { clients.removeAll(of: id) }

    private mutating func answered(
        _ id: NodeID, _ connection: ConnectionID, _ message: ServerMessage, _ timeout: Interval,
        _ now: Instant
    ) throws(Violation) {
        switch message {
        case .chat(.joined), .chat(.joinFailed), .chat(.left), .chat(.leaveFailed):
            clients.update(id, connection) { $0.pendingChanges -= 1 }
        default: break
        }
        switch message {
        case .chat(.joined(let reply)):
            let room = reply.room.id
            update(id, connection, now) { if !$0.rooms.contains(room) { $0.rooms.append(room) } }
        case .chat(.left(let room, _)):
            update(id, connection, now) { $0.rooms.removeAll { $0 == room } }
        case .chat(.memberLeft(let room, _, _, .removed, _)),
            .chat(.memberLeft(let room, _, _, .banned, _)):
            clients.update(id, connection) { $0.rooms.removeAll { $0 == room } }
        case .chat(.watching(let reply)):
            clients.update(id, connection) { $0.watched.append(reply.room.id) }
        case .chat(.unwatched(let room)), .chat(.watchEnded(let room)),
            .chat(.watcherBanned(let room)):
            clients.update(id, connection) { $0.watched.removeAll { $0 == room } }
        case .chat(.messageSent): update(id, connection, now) { _ in }
        case .chat(.newMessage(let room, _)): try checkDelivery(id, connection, room)
        case .chat(.memberLeft(let room, _, _, .inactive, _)):
            try checkRemoval(id, connection, room, timeout, now)
        default: break
        }
    }

    private mutating func update(
        _ id: NodeID, _ connection: ConnectionID, _ now: Instant, _ change: (inout Client) -> Void
    ) {
        clients.update(id, connection) {
            change(&$0)
            $0.answeredAt = now
        }
    }

    private mutating func checkDelivery(
        _ id: NodeID, _ connection: ConnectionID, _ room: UniqueID
    ) throws(Violation) {
        exercised += 1
        try Self.require(
            clients[id, connection].rooms.contains(room) || clients[id, connection].isIrregular
                || clients[id, connection].watched.contains(room),
            "\(id) gives connection \(connection.slot).\(connection.generation) a message of "
                + "room \(room), which it has not joined or was removed from")
    }

    private mutating func checkRemoval(
        _ id: NodeID, _ connection: ConnectionID, _ room: UniqueID, _ timeout: Interval,
        _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let name = "connection \(connection.slot).\(connection.generation)"
        try Self.require(
            clients[id, connection].rooms.contains(room) || clients[id, connection].isIrregular,
            "\(id) removes \(name) from room \(room), of which it is not a member")
        let idle = now - clients[id, connection].answeredAt
        // A fast clock reaches the timeout early. The microsecond allows for rounding.
        let minimum = timeout - timeout / 1_000_000 * (drift + 1) - .microseconds(1)
        try Self.require(
            timeout > .zero && idle >= minimum,
            "\(id) removes \(name) from room \(room) after \(idle), and members "
                + "may be idle for \(timeout)")
        clients.update(id, connection) { $0.rooms.removeAll { $0 == room } }
    }
}
