/// The age that a node reports with a stale read is honest: it does not shrink while the node lacks
/// committed entries, and it does not grow while the node keeps up.
package struct CopyAgeChecker: Checker {
    package static let name = "copy-age"
    /// How many ages were checked.
    package private(set) var exercised = 0

    /// What a follower has heard from its leader. Times are on the follower's clock.
    private struct Contacts: Sendable {
        var term = Term(0)
        /// When it heard of a committed entry that it has not applied yet.
        var behind: (since: Instant, index: LogIndex)?
        /// When it last heard from the leader and had applied everything.
        var caughtUpAt: Instant?
    }

    private var nodes = PerNode(Contacts())
    private var steps = 0

    package init() {}

    package mutating func crashed(_ id: NodeID) { nodes[id] = Contacts() }

    /// `localTime` is the time on the node's clock. Only some steps are checked.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, localTime: Instant
    ) throws(Violation) {
        steps += 1
        // The node may forget the leader's commit index for a single step.
        guard steps % 11 == 0 || nodes[id].behind != nil,
            let problem = check(id, node, localTime)
        else { return }
        throw Violation(Self.name, "\(id) reports that its copy is \(problem)")
    }

    /// Describes what is wrong with the node's age, if anything.
    private mutating func check(_ id: NodeID, _ node: Node, _ now: Instant) -> StaticString? {
        guard node.halted == nil else { return nil }
        exercised += 1
        let asOf = node.copyAge(at: now).map { now - $0 }
        let applied = node.state.applied
        guard node.raft.role != .leader else {
            guard applied.index == node.raft.commitIndex, applied.term == node.raft.term else {
                return nil
            }
            // It leads for `electionUpper` after it has heard from a majority. If their links close,
            // they elect another leader after half of `electionLower`.
            let timeouts = node.raft.configuration
            return asOf == now - (timeouts.electionUpper - timeouts.electionLower / 2)
                ? nil : "not as old as that of a deposed leader can be"
        }
        var known = nodes[id].term == node.raft.term ? nodes[id] : Contacts(term: node.raft.term)
        defer { nodes[id] = known }
        let commit = node.raft.leaderCommit
        if let behind = known.behind {
            if applied.index >= behind.index || commit < behind.index {
                known.behind = nil
            } else if let asOf, asOf > behind.since {
                return "newer than a committed entry that it lacks"
            }
        }
        guard node.raft.lastLeaderContact == now, commit > .zero else { return nil }
        if commit > applied.index { known.behind = known.behind ?? (now, commit) }
        guard applied.index >= max(commit, node.raft.log.lastIndex) else { return nil }
        defer { known.caughtUpAt = now }
        guard let asOf, asOf >= known.caughtUpAt ?? asOf else { return "old, although it keeps up" }
        return nil
    }
}
