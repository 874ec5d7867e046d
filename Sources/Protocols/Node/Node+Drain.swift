/// From the wish to stop to the stop.
///
/// Clients are closed with 1012 one by one, at times drawn over a span that grows with their
/// number, so that they do not come to the other nodes all at once. Until its time each is served
/// as ever; from then on its new requests are refused, and it is closed when the earlier ones are
/// answered. The node stops when no client is left, its memberships have ended and another node leads.
extension Node {
    /// What one connection adds to the span over which all are closed.
    static let drainPause = Interval.milliseconds(2)
    /// How long after that span the node waits for what is pending.
    static let drainPatience = Interval.seconds(3)
    /// When a connection whose requests are pending is looked at again.
    static let drainRetry = Interval.milliseconds(20)

    /// The operator wants the node to stop.
    mutating func onDrain() {
        guard !core.upkeep.isDraining else { return }
        let open = core.clients.connections
        let span = min(core.configuration.limits.drainSpan, Node.drainPause * Int64(open.count))
        var drain = Drain(until: core.now + span + Node.drainPatience)
        for connection in open {
            let pause = core.prng.interval(from: .zero, to: span)
            drain.closing.schedule(connection, at: core.now + pause)
        }
        core.upkeep.drain = drain
        core.drive(.transfer(nil))
        goOnDraining()
    }

    mutating func goOnDraining() {
        guard core.upkeep.isDraining else { return }
        while let (connection, _) = core.upkeep.drain?.closing.popFirst(through: core.now) {
            core.clients.refuseRequests(of: connection)
            core.endWatch(of: connection)
            if core.requests.isWaiting(connection) || agents.isWaiting(connection) {
                core.upkeep.drain?.closing.schedule(connection, at: core.now + Node.drainRetry)
            } else if core.clients.isOpen(connection) {
                drop(connection, .serviceRestart)
            }
        }
        let isIdle =
            core.clients.count == 0 && pendingCount == 0 && core.requests.waiting.count == 0
            && (core.raft.role != .leader || core.raft.quorum.voters.count == 1)
        guard isIdle || core.upkeep.drain.map({ core.now >= $0.until }) ?? false else { return }
        closeAll()
        core.halt(.drained)
    }
}
