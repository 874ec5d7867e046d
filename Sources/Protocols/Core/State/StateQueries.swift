// Read-only queries on the applied state.

extension ReplicatedState {
    public func nodeSession(of node: NodeID) -> SessionID? { sessions.session(of: node) }

    /// The open session of this boot of a node.
    public func openSession(of node: NodeID, boot: Boot) -> SessionID? {
        guard let record = sessions.nodes[node], record.boot == boot else { return nil }
        return record.session
    }

    public func session(_ id: SessionID) -> Session? { sessions.table[id] }

    /// The commands that wait for the answer of a service.
    public var waiting: [(ticket: Ticket, service: UInt8, key: String)] {
        guard sessions.tickets.waitingCount > 0 else { return [] }
        return sessions.tickets.table.lazy.filter { $0.value.answer == nil }
            .map { ($0.key, $0.value.service, $0.value.key) }
    }

    /// When the next session or service item expires. The leader then proposes `expireSessions`.
    public var nextExpiry: ClusterTime? {
        earliest(sessions.nextExpiry(limits), services.nextExpiry)
    }
}
