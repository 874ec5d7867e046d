// What a node asks of the state it has applied; nothing here changes it.

extension ReplicatedState {
    /// The open session of a node.
    public func nodeSession(of node: NodeID) -> SessionID? { sessions.session(of: node) }

    /// The open session that this start of a node has.
    public func openSession(of node: NodeID, boot: Boot) -> SessionID? {
        guard let record = sessions.nodes[node], record.boot == boot else { return nil }
        return record.session
    }

    /// An open session.
    public func session(_ id: SessionID) -> Session? { sessions.table[id] }

    /// The commands that wait for the answer of a service.
    public var waiting: [(ticket: Ticket, service: UInt8, key: String)] {
        guard sessions.tickets.waitingCount > 0 else { return [] }
        return sessions.tickets.table.lazy.filter { $0.value.answer == nil }
            .map { ($0.key, $0.value.service, $0.value.key) }
    }

    /// The cluster time at which a session's time is over, or something in a service ends by itself;
    /// the leader then proposes `expireSessions`.
    public var nextExpiry: ClusterTime? {
        earliest(sessions.nextExpiry(limits), services.nextExpiry)
    }
}
