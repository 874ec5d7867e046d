/// What Raft knows about a state machine that lacks some of its data
/// (docs/internals/Storage.md#a-member-that-lacks-blocks).
///
/// The log, the term and the vote are intact in both cases, so Raft's safety depends on neither.
package struct StateCondition: Equatable, Sendable {
    /// The last applied entry, while the next one cannot be applied. A later snapshot then replaces
    /// the state, even if the log has its entries:
    ///
    /// ```
    /// log       1 2 3 4 5 6 7 8      all acknowledged; 4 needs a damaged block
    /// applied   1 2 3
    /// snapshot  1 2 3 4 5 6          7 and 8 stay, because a majority may include this node
    /// ```
    package var stalledAt: LogIndex?
    /// The node is still fetching the data of its snapshot, so it must not count as a copy: it does
    /// not vote, campaign or acknowledge. Without an acknowledgment, the leader keeps that snapshot.
    package var isIncomplete = false

    package init() {}
}

extension Raft {
    /// True if the state needs this snapshot although the log has its entries.
    func needsState(at point: SnapshotPoint) -> Bool {
        guard let stalledAt = condition.stalledAt else { return false }
        return point.index > max(stalledAt, snapshot?.point.index ?? .zero) && log.matches(point)
    }

    mutating func onSendSnapshot(to peer: NodeID, after index: LogIndex, _ step: inout Step) {
        guard snapshot?.point.index ?? .zero > index, var follower = progress[peer] else { return }
        if case .snapshot(let transfer) = follower.state, transfer.snapshot.point.index > index {
            return
        }
        beginSnapshot(to: peer, &follower, &step)
        progress[peer] = follower
    }

    /// The log's last segment is never deleted, so this first begins another one.
    mutating func onTrimLog(_ step: inout Step) {
        guard storage != nil else { return }
        step.emit(.storage(.closeSegment))
        durability.hardStateChanged = true
        storage?.trimAfterWrite = durability.issued + 1
    }

    mutating func trimLog(afterWrite sequence: UInt64, _ step: inout Step) {
        guard let awaited = storage?.trimAfterWrite, awaited <= sequence else { return }
        storage?.trimAfterWrite = nil
        guard let snapshot else { return }
        compactionTarget = snapshot.point.index
        compactFiles(for: snapshot, &step)
    }
}
