/// Tracks how up to date a node's state is.
///
/// ```
/// 7.0  the leader has committed 17 entries; 12 are applied here
/// 7.4  entry 17 is applied: the state is as new as the leader's was at 7.0
/// ```
package struct Freshness: Equatable, Sendable {
    /// The state includes everything committed by this time; nil until the node first catches up.
    package private(set) var asOf: Instant?
    /// When the leader reported the target index, if that is not applied yet.
    private var heardAt: Instant?
    private var goal = LogIndex.zero

    /// Records that the leader has no committed entry after `last`.
    mutating func heard(through last: LogIndex, at now: Instant) {
        // A new leader may have truncated some of the old leader's entries.
        goal = heardAt == nil ? last : min(goal, last)
        heardAt = heardAt ?? now
    }

    mutating func applied(through index: LogIndex) {
        guard let time = heardAt, index >= goal else { return }
        asOf = time
        heardAt = nil
    }

    /// Records that the state includes everything committed by `time`.
    mutating func isWhole(asOf time: Instant) {
        asOf = time
        heardAt = nil
    }
}

extension NodeCore {
    /// Called after each step.
    package mutating func noteFreshness() {
        if raft.role == .leader {
            guard state.applied.index == raft.commitIndex, state.applied.term == raft.term else {
                return
            }
            // A leader hears from a majority at least this often.
            freshness.isWhole(asOf: now - raft.configuration.electionLower)
        } else {
            // A heartbeat alone does not reveal the leader's commit index.
            if raft.lastLeaderContact == now, raft.leaderCommit > .zero {
                freshness.heard(through: max(raft.leaderCommit, raft.log.lastIndex), at: now)
            }
            freshness.applied(through: state.applied.index)
        }
    }
}
