/// A leader removes a dead node's clients from wait queues, where they would otherwise be granted
/// locks and messages.
///
/// Only an undisturbed leader is checked: one that runs without pauses, receives nothing from the
/// dead node, and has applied its whole log.
package struct FailoverChecker: Checker {
    package static let name = "failover"
    /// How often a leader had a waiter from a dead node.
    package private(set) var exercised = 0

    private struct Suspicion: Sendable {
        let dead: NodeID
        let leader: NodeID
        let term: Term
        let since: Instant
        let waitCount: Int
        var checkedAt: Instant
    }

    private var dead: [NodeID] = []
    private var suspicions: [Suspicion] = []

    package init() {}

    package mutating func crashed(_ id: NodeID) {
        if !dead.contains(id) { dead.append(id) }
    }

    package mutating func restarted(_ id: NodeID) {
        dead.removeAll { $0 == id }
        suspicions.removeAll { $0.dead == id }
    }

    /// `localTime` is the time on the node's clock.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, localTime: Instant
    ) throws(Violation) {
        guard !dead.isEmpty else { return }
        switch event {
        // A delayed message is a sign of life.
        case .peer(let peer, _): suspicions.removeAll { $0.dead == peer }
        case .tick where node.raft.role == .leader: try check(id, node, localTime)
        default: break
        }
    }

    private mutating func check(
        _ id: NodeID, _ node: Node, _ now: Instant
    ) throws(Violation) {
        guard node.state.applied.index == node.raft.log.last.index
        else { return }
        let term = node.raft.term
        let raft = node.configuration.raft
        let waiting = node.state.waiting
        for member in node.state.members.map(\.id) where dead.contains(member) {
            let index = suspicions.firstIndex { $0.dead == member && $0.leader == id }
            let known = index.map { suspicions.remove(at: $0) }
            let session = node.state.nodeSession(of: member)
            guard let waiter = waiting.first(where: { $0.ticket.session == session }) else {
                continue
            }
            exercised += 1
            let count = waiting.count { $0.ticket.session == session }
            var suspicion = Suspicion(
                dead: member, leader: id, term: term, since: now, waitCount: count, checkedAt: now)
            // Each slice of the waits has its own deadline.
            if let known, known.term == term,
                count >= known.waitCount || !node.state.limits.hasShortSlices,
                now - known.checkedAt <= raft.electionLower
            {
                suspicion = known
                suspicion.checkedAt = now
            }
            suspicions.append(suspicion)
            try Self.require(
                now - suspicion.since <= raft.electionUpper * 7 / 4 + .milliseconds(400),
                "\(member) is dead, and after \(now - suspicion.since) its client still "
                    + "waits for \(waiter.key) at the leader \(id)")
        }
    }
}

extension StateLimits {
    /// True if a simulated node can have more waits than one entry ends.
    fileprivate var hasShortSlices: Bool { itemsPerSlice < StateLimits().itemsPerSlice }
}
