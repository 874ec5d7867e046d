/// Graceful shutdown.
///
/// Clients are closed with 1012 at random times over a span that grows with their number, so that
/// they do not all reconnect to other nodes at once. Until its time, each is served normally. After
/// that its new requests are refused, and it is closed once the earlier ones are answered. The node
/// stops when no client is left, its room memberships have ended and another node leads.
///
/// Changes `base.maintenance.drain` and draws from `base.prng`. Also ends watches, closes clients,
/// asks Raft for a transfer and halts the node.
extension Node {
    /// How much each connection adds to the span.
    static let drainPause = Interval.milliseconds(2)
    /// How long the node waits for pending requests after the span.
    static let drainGracePeriod = Interval.seconds(3)
    /// How often a connection with pending requests is checked again.
    static let drainRetry = Interval.milliseconds(20)

    mutating func onDrain() {
        guard !base.maintenance.isDraining else { return }
        let open = base.clients.connections
        let span = min(base.configuration.limits.drainSpan, Node.drainPause * Int64(open.count))
        var drain = Drain(until: base.now + span + Node.drainGracePeriod)
        for connection in open {
            let pause = base.prng.interval(from: .zero, to: span)
            drain.closing.schedule(connection, at: base.now + pause)
        }
        base.maintenance.drain = drain
        base.stepRaft(.transfer(nil))
        continueDraining()
    }

    mutating func continueDraining() {
        guard base.maintenance.isDraining else { return }
        let now = base.now
        while let (connection, _) = base.maintenance.drain?.closing.popFirst(through: now) {
            base.clients.refuseRequests(of: connection)
            base.endWatch(of: connection)
            if base.requests.isWaiting(connection) || agents.chat.isWaiting(connection)
                || base.isDelayed(connection)
            {
                base.maintenance.drain?.closing.schedule(connection, at: now + Node.drainRetry)
            } else if base.clients.isOpen(connection) {
                drop(connection, .serviceRestart)
            }
        }
        let isIdle =
            base.clients.count == 0 && pendingCount == 0 && base.requests.waiting.count == 0
            && (base.raft.role != .leader || base.raft.quorum.voters.count == 1)
        guard isIdle || base.maintenance.drain.map({ base.now >= $0.until }) ?? false else {
            return
        }
        closeAll()
        base.halt(.drained)
    }
}
