// The obligations of a draining node toward its clients.
extension Told {
    /// How long a draining node waits for pending requests after it has visited all connections.
    private static let patience = Interval.seconds(3)

    /// A draining node closes a connection only after answering its requests. Blocking requests are
    /// exempt, because their clients retry on another node.
    func closes(
        _ connection: ConnectionID, _ reason: CloseReason, _ own: ClientViews, _ step: Step
    ) throws(Violation) {
        guard reason == .serviceRestart, let since = own.drainsSince, !isOver(since, step),
            let place = own.place(of: connection)
        else { return }
        let open = own.connections[place].questions.first {
            !$0.isMoot && $0.request.patience == .zero && $0.transaction == nil
        }
        try step.require(
            open == nil,
            "is being stopped and closes \(connection), which has no answer to "
                + "\(open.map { "\($0.request)" } ?? "nothing")")
    }

    /// A draining node stops only after giving up the leadership, unless it is the only voter or
    /// the timeout has passed.
    func stops(_ own: ClientViews, _ step: Step, _ node: UnsafePointer<Node>) throws(Violation) {
        guard let since = own.drainsSince, !isOver(since, step) else { return }
        try step.require(
            node.pointee.raft.role != .leader || node.pointee.raft.quorum.voters.count == 1,
            "was asked to stop and does so as a leader, before its time is over")
    }

    /// Allows for a fast clock on the node.
    private func isOver(_ since: Instant, _ step: Step) -> Bool {
        step.hearing.now - since >= Self.patience - Self.patience / 16
    }
}
