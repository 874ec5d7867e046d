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
    private var contactedAt: Instant?
    private var targetIndex = LogIndex.zero

    /// Records that the leader has no committed entry after `last`.
    mutating func recordContact(through last: LogIndex, at now: Instant) {
        // A new leader may have truncated some of the old leader's entries.
        targetIndex = contactedAt == nil ? last : min(targetIndex, last)
        contactedAt = contactedAt ?? now
    }

    mutating func applied(through index: LogIndex) {
        guard let time = contactedAt, index >= targetIndex else { return }
        asOf = time
        contactedAt = nil
    }

    /// Records that the state includes everything committed by `time`.
    mutating func markCurrent(asOf time: Instant) {
        asOf = time
        contactedAt = nil
    }
}

extension NodeBase {
    /// Called after each step.
    package mutating func updateFreshness() {
        if raft.role == .leader {
            guard state.applied.index == raft.commitIndex, state.applied.term == raft.term else {
                return
            }
            freshness.markCurrent(asOf: now - raft.configuration.maxDeposedTime)
        } else {
            // A heartbeat alone does not reveal the leader's commit index.
            if raft.lastLeaderContact == now, raft.leaderCommit > .zero {
                freshness.recordContact(
                    through: max(raft.leaderCommit, raft.log.lastIndex), at: now)
            }
            freshness.applied(through: state.applied.index)
        }
    }
}
