/// How new the state of a node is.
///
/// ```
/// 7.0  the leader has committed 17 entries; 12 are applied here
/// 7.4  entry 17 is applied: the state is as new as the leader's was at 7.0
/// ```
package struct Freshness: Equatable, Sendable {
    /// The state has all that was committed then; nil until the node has caught up after its start.
    package private(set) var asOf: Instant?
    /// When the leader was heard whose last entry is not applied yet.
    private var heardAt: Instant?
    private var goal = LogIndex.zero

    /// The leader was heard, and has no committed entry behind this one.
    mutating func heard(through last: LogIndex, at now: Instant) {
        // Of an old leader's entries some may have gone.
        goal = heardAt == nil ? last : min(goal, last)
        heardAt = heardAt ?? now
    }

    mutating func applied(through index: LogIndex) {
        guard let time = heardAt, index >= goal else { return }
        asOf = time
        heardAt = nil
    }

    /// The state has all that was committed at that time.
    mutating func isWhole(asOf time: Instant) {
        asOf = time
        heardAt = nil
    }
}

extension NodeCore {
    /// Notes how new the state is, after each step.
    package mutating func noteFreshness() {
        if raft.role == .leader {
            guard state.applied.index == raft.commitIndex, state.applied.term == raft.term else {
                return
            }
            // A leader hears a majority at least so often.
            freshness.isWhole(asOf: now - raft.configuration.electionLower)
        } else {
            // A heartbeat alone does not say how far the leader is.
            if raft.lastLeaderContact == now, raft.leaderCommit > .zero {
                freshness.heard(through: max(raft.leaderCommit, raft.log.lastIndex), at: now)
            }
            freshness.applied(through: state.applied.index)
        }
    }
}
