// What a node that shuts down still owes its clients.
extension Told {
    /// How long a node waits for pending requests after all connections had their turn.
    private static let patience = Interval.seconds(3)

    /// A node that shuts down closes a connection only when its requests are answered. Requests
    /// that wait for other clients are excepted: these clients repeat them at another node.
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

    /// It stops only when it does not lead other members any more, or when its time is over.
    func stops(_ own: ClientViews, _ step: Step, _ node: UnsafePointer<Node>) throws(Violation) {
        guard let since = own.drainsSince, !isOver(since, step) else { return }
        try step.require(
            node.pointee.raft.role != .leader || node.pointee.raft.quorum.voters.count == 1,
            "was asked to stop and does so as a leader, before its time is over")
    }

    /// The node's clock may run fast.
    private func isOver(_ since: Instant, _ step: Step) -> Bool {
        step.hearing.now - since >= Self.patience - Self.patience / 16
    }
}
