/// Graceful shutdown.
///
/// Clients are closed with 1012 at random times over a span that grows with their number, so that
/// they do not all reconnect to other nodes at once. Until its time, each is served normally. After
/// that its new requests are refused, and it is closed once the earlier ones are answered. The node
/// stops when no client is left, its room memberships have ended and another node leads.
extension Node {
    /// How much each connection adds to the span.
    static let drainPause = Interval.milliseconds(2)
    /// How long the node waits for pending requests after the span.
    static let drainGracePeriod = Interval.seconds(3)
    /// How often a connection with pending requests is checked again.
    static let drainRetry = Interval.milliseconds(20)

    mutating func onDrain() {
        guard !core.maintenance.isDraining else { return }
        let open = core.clients.connections
        let span = min(core.configuration.limits.drainSpan, Node.drainPause * Int64(open.count))
        var drain = Drain(until: core.now + span + Node.drainGracePeriod)
        for connection in open {
            let pause = core.prng.interval(from: .zero, to: span)
            drain.closing.schedule(connection, at: core.now + pause)
        }
        core.maintenance.drain = drain
        core.stepRaft(.transfer(nil))
        continueDraining()
    }

    mutating func continueDraining() {
        guard core.maintenance.isDraining else { return }
        let now = core.now
        while let (connection, _) = core.maintenance.drain?.closing.popFirst(through: now) {
            core.clients.refuseRequests(of: connection)
            core.endWatch(of: connection)
            if core.requests.isWaiting(connection) || agents.chat.isWaiting(connection)
                || core.isDelayed(connection)
            {
                core.maintenance.drain?.closing.schedule(connection, at: now + Node.drainRetry)
            } else if core.clients.isOpen(connection) {
                drop(connection, .serviceRestart)
            }
        }
        let isIdle =
            core.clients.count == 0 && pendingCount == 0 && core.requests.waiting.count == 0
            && (core.raft.role != .leader || core.raft.quorum.voters.count == 1)
        guard isIdle || core.maintenance.drain.map({ core.now >= $0.until }) ?? false else {
            return
        }
        closeAll()
        core.halt(.drained)
    }
}
