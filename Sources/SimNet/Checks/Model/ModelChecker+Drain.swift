// The obligations of a draining node toward its clients. It changes nothing.
extension ModelChecker {
    /// How long a draining node waits for pending requests after it has visited all connections
    /// (docs/operating/Upgrading.md).
    private static let drainTimeout = Interval.seconds(3)

    /// A draining node closes a connection only after answering its requests. Blocking requests are
    /// exempt, because their clients retry on another node.
    func checkClose(
        _ connection: ConnectionID, _ reason: CloseReason, _ clients: ClientViews, _ step: Step
    ) throws(Violation) {
        guard reason == .serviceRestart, let since = clients.drainingSince,
            !hasTimedOut(since, step), !step.hasLostSession,
            let index = clients.index(of: connection)
        else { return }
        let open = clients.connections[index].pendingRequests.first {
            !$0.isSuperseded && $0.request.maxWait == .zero
        }
        try step.require(
            open == nil,
            "is draining and closes \(connection), which has no answer to "
                + "\(open.map { "\($0.request)" } ?? "nothing")")
    }

    /// A draining node stops only after giving up the leadership, unless it is the only voter or
    /// the timeout has passed.
    func checkStop(_ clients: ClientViews, _ step: Step, _ node: Node)
        throws(Violation)
    {
        guard let since = clients.drainingSince, !hasTimedOut(since, step) else { return }
        try step.require(
            node.raft.role != .leader || node.raft.quorum.voters.count == 1,
            "stopped as the leader before the drain timeout")
    }

    private func hasTimedOut(_ since: Instant, _ step: Step) -> Bool {
        step.timing.now - since >= Self.drainTimeout
    }
}
