/// Decides whether a follower is too far behind its leader to serve clients.
///
/// Heartbeats do not tell: on a slow link they arrive regularly, only late. So when a request takes
/// long, the follower sends a *probe*, which is an empty linearizable read. It takes as long as any
/// request would, whatever the cause.
///
/// ```
/// 0.0  a client's request arrives         (the request timeout is 5 s)
/// 1.0  it is still pending: probe
/// 3.5  no answer: the node is behind, and refuses new requests until a probe is answered
/// 9.0  probes are answered within 1.25 s
/// 14.0 they still are: the node is ready again
/// ```
///
/// A leader is never behind, so overload cannot make all nodes unready.
///
/// The distance to the leader's commit index would not tell either, because that news is as late as
/// the entries. The refusals let proxies and libraries fail over, since neither polls `/ready`.
package struct LagMonitor: Equatable, Sendable {
    /// The node is not ready.
    package private(set) var isBehind = false
    /// A request would probably time out.
    package private(set) var isOverdue = false
    /// The term of this judgment. Another leader may have a better link.
    package private(set) var term = Term.zero
    /// When the oldest unanswered probe was sent, even if it has timed out since.
    private var unansweredSince: Instant?
    /// Since when all probes have been quick.
    private var quickSince: Instant?
    /// For how many request timeouts they must be quick. A node that is slow only under load would
    /// otherwise alternate between ready and not ready, as its clients come and go.
    private var penalty: Int64 = 1
    private var recoveredAt: Instant?
    /// The request number of the last probe.
    var probe: UInt64?

    private static let maxPenalty: Int64 = 8
    /// Within this many request timeouts, falling behind again doubles the penalty.
    private static let relapseTimeouts: Int64 = 60

    /// Call it periodically. Returns true if a probe must be in flight.
    ///
    /// - Parameter term: Nil unless the node is a follower that has caught up once.
    mutating func update(term: Term?, oldestRequest: Interval, timeout: Interval, at now: Instant)
        -> Bool
    {
        guard term == self.term else {
            self.term = term ?? .zero
            reset()
            return false
        }
        if let since = unansweredSince, now - since >= timeout / 2 {
            if !isBehind {
                let isRelapse = recoveredAt.map { now - $0 < timeout * Self.relapseTimeouts }
                penalty = isRelapse == true ? min(2 * penalty, Self.maxPenalty) : 1
            }
            isBehind = true
            isOverdue = true
            quickSince = nil
        }
        guard isBehind || unansweredSince != nil || oldestRequest >= timeout / 5 else {
            return false
        }
        unansweredSince = unansweredSince ?? now
        return true
    }

    /// Drops the judgment, but not the penalty. A new leader needs this although its term stays: it may
    /// have fallen behind as a candidate, while it waited for votes.
    package mutating func reset() {
        isBehind = false
        isOverdue = false
        unansweredSince = nil
        probe = nil
    }

    mutating func onAnswer(timeout: Interval, at now: Instant) {
        guard let since = unansweredSince.take() else { return }
        isOverdue = false
        quickSince = now - since <= timeout / 4 ? quickSince ?? now : nil
        guard isBehind, let quickSince, now - quickSince >= timeout * penalty else { return }
        isBehind = false
        recoveredAt = now
    }

    /// The process did not run for this long.
    mutating func exclude(_ pause: Interval) {
        unansweredSince = unansweredSince.map { $0 + pause }
    }
}

extension NodeBase {
    /// Called periodically.
    package mutating func monitorLag() {
        let timeout = configuration.limits.requestTimeout
        let isJudged = session != nil && raft.isVoter && raft.role != .leader
        let age = requests.pendingDeadline.map { now + timeout - $0 } ?? .zero
        let wasBehind = lag.isBehind
        let needsProbe = lag.update(
            term: isJudged && !maintenance.isDraining ? raft.term : nil, oldestRequest: age,
            timeout: timeout, at: now)
        if lag.isBehind, !wasBehind { mark(.fellBehind) }
        if needsProbe, lag.probe.map(requests.reads.contains) != true {
            lag.probe = submitRead(.probe)
        }
    }

    package mutating func onProbeAnswered(_ number: UInt64) {
        guard number == lag.probe else { return }
        lag.onAnswer(timeout: configuration.limits.requestTimeout, at: now)
    }
}
