/// A load balancer can rely on what the nodes say about their readiness:
///
/// - A follower that lets requests time out, because it lacks what was committed before they arrived,
///   is not ready.
/// - A node that has fallen behind stays out for at least a request timeout.
/// - Neither full disks nor slow followers take all nodes out.
package struct LoadBalancerChecker: Checker {
    package static let name = "ready"
    /// How often a node was checked that was out, or had to be.
    package private(set) var exercised = 0

    private struct Record: Sendable {
        var term = Term.zero
        /// What was committed at each of the node's recent ticks, by its clock.
        var commits: [(at: Instant, index: LogIndex)] = []
        var oldestRequest: Instant?
        /// When a request timed out, and what was committed before it arrived.
        var failure: (at: Instant, needed: LogIndex)?
        /// Since when it has not been ready. Another reason may hide that it is behind.
        var outSince: Instant?
        var wasBehind = false
        var isDiskFull = false
        /// Since when all nodes have been out, as far as this one has run.
        var allOutSince: Instant?
    }

    private var records = PerNode(Record())

    /// A node needs up to three of its periods to notice, and so do the others.
    private static let gracePeriod = Interval.milliseconds(1_100)
    /// A node that does not tick for longer was paused, which does not count against it.
    private static let maxGap = Interval.milliseconds(300)

    package init() {}

    package mutating func ticked(
        _ id: NodeID, _ node: Node, committed: LogIndex, localTime now: Instant
    ) throws(Violation) {
        let reason = node.notReady
        let term = node.raft.term
        let isLeader = node.raft.role == .leader
        let timeout = node.configuration.limits.requestTimeout
        var record = records[id]
        defer { records[id] = record }
        let isPaused = record.commits.last.map { now - $0.at > Self.maxGap } == true
        // A learner that votes again has caught up, as the leader has checked.
        if term != record.term || node.base.session == nil || !node.raft.isVoter {
            record = Record(term: term)
        } else if isPaused {
            record = Record(term: term, outSince: record.outSince, wasBehind: record.wasBehind)
        }
        if let arrival = record.oldestRequest, now - arrival >= timeout, record.failure == nil {
            record.failure = record.commits.last { $0.at <= arrival }.map { (now, $0.index) }
        }
        record.oldestRequest = node.waitingSince
        if record.commits.last.map({ now - $0.at >= .milliseconds(40) }) ?? true {
            record.commits.removeAll { now - $0.at > timeout + Self.maxGap }
            record.commits.append((now, committed))
        }
        if let (at, needed) = record.failure {
            if node.state.applied.index >= needed {
                record.failure = nil
            } else if now - at > Self.gracePeriod, !isLeader {
                exercised += 1
                try Self.require(
                    reason != nil,
                    "\(id) is ready, although requests time out because it lacks entry \(needed.rawValue)"
                )
            }
        }
        if reason == .behind {
            exercised += 1
            try Self.require(!isLeader, "\(id) leads, and is not ready because it is behind")
            record.wasBehind = true
        }
        if reason != nil {
            record.outSince = record.outSince ?? now
        } else if let since = record.outSince.take(), exchange(&record.wasBehind, with: false) {
            try Self.require(
                isLeader || now - since >= timeout - Self.maxGap || record.commits.count < 3,
                "\(id) is ready again after only \(now - since)")
        }
        record.isDiskFull = reason == .diskFull
        let areAllOut =
            record.isDiskFull
            && node.members.allSatisfy { $0 == id || records[$0].isDiskFull }
        record.allOutSince = areAllOut ? record.allOutSince ?? now : nil
        try Self.require(
            now - (record.allOutSince ?? now) <= Self.gracePeriod,
            "no node is ready, because all disks are full")
    }

    package mutating func crashed(_ id: NodeID) { records[id] = Record() }
}
