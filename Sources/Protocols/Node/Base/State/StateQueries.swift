// Read-only queries on the applied state.

extension ReplicatedState {
    public func nodeSession(of node: NodeID) -> SessionID? { sessions.session(of: node) }

    /// The open session of this boot of a node.
    public func openSession(of node: NodeID, boot: Boot) -> SessionID? {
        guard let record = sessions.nodes[node], record.boot == boot else { return nil }
        return record.session
    }

    public func session(_ id: SessionID) -> Session? { sessions.table[id] }

    /// Nil if no service can decode the query. Adds its `Work` to `work`.
    package func answer(_ query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> ServiceMessage?
    {
        if query.service == Bulk.service { return self.answer(bulk: query, at: time, work: &work) }
        if let answer = answerFromWholeState(query, work: &work) { return answer }
        let answer =
            clusterVersion < NodeConfiguration.newestVersion
            ? answerDowngraded(query, at: time, work: &work)
            : services.answer(query, at: time, work: &work)
        work += services.work(of: query, answerBytes: answer?.count ?? 0)
        return answer.map(query.answered)
    }

    private func answerDowngraded(_ query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> [UInt8]?
    {
        services.type(of: query.service).flatMap {
            services.answer($0.downgrade(query, to: effectiveVersion), at: time, work: &work)
        }
    }

    /// The commands that wait for the answer of a service.
    public var waiting: [(ticket: Ticket, service: UInt8, key: String)] {
        guard sessions.tickets.waitingCount > 0 else { return [] }
        return sessions.tickets.table.lazy.filter { $0.value.answer == nil }
            .map { ($0.key, $0.value.service, $0.value.key) }
    }

    /// When the next session or service item expires. The leader then proposes `expireSessions`.
    public var nextExpiry: ClusterTime? {
        earliest(sessions.nextExpiry(limits), earliest(services.nextExpiry, nextCalendarExpiry))
    }
}
