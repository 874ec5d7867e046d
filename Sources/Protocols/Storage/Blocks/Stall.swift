/// A committed entry that a node cannot apply, because it needs a damaged block.
///
/// A repair may never come: the peers that have applied the entry have changed or dropped the block.
/// So the node also asks for a snapshot that includes the entry. It keeps voting and acknowledging,
/// and may even be elected, because a member that has gone on may need its log before it can lead.
///
/// An edit's command could carry the old message, and would then need no block. But every
/// transport, batch and bulk would need a read before its proposal, and a retry would need a hash
/// of text that may have been erased.
struct Stall: Equatable, Sendable {
    /// The entry before it.
    let applied: LogIndex
    /// Until then, the node only waits for the repair.
    let requestAt: Instant
    /// When a peer last said that it has applied the entry.
    var overtakenAt: Instant?
    /// The operator has been told that no peer can help.
    var isReported = false
    /// The target of the last attempt to give up the leadership.
    var successor: NodeID?
    var transferAt = Instant.zero
}

extension NodeStorage {
    /// True while the node cannot apply an entry that a peer has applied.
    public var awaitsSnapshot: Bool { entryStall?.overtakenAt != nil }

    /// True if the node has waited in vain for a peer that can help it with the next entry.
    public var isEntryStalled: Bool { entryStall?.isReported == true }

    /// Call it whenever a block that the next entry needs could not be read.
    mutating func onEntryStalled() {
        guard !log.isRestoring, entryStall?.applied != summary.applied.index else { return }
        entryStall = Stall(
            applied: summary.applied.index, requestAt: now + configuration.electionLower)
    }

    /// Call it after each step, or Raft could install a snapshot that the state has passed.
    mutating func updateStall() {
        let applied = summary.applied.index
        if entryStall?.applied != applied || log.isRestoring { entryStall = nil }
        let isStalled = entryStall != nil || condition.isIncomplete
        condition.stalledAt = isStalled ? applied : nil
    }

    mutating func requestSnapshotIfStalled() {
        guard let stall = entryStall, now >= stall.requestAt, !condition.isIncomplete
        else { return }
        if now - (stall.overtakenAt ?? stall.requestAt) >= configuration.requestTimeout {
            if !stall.isReported { emit(.note(.entryStalled(stall.applied.next))) }
            entryStall?.isReported = true
            entryStall?.overtakenAt = nil
        }
        requestSnapshot()
    }

    mutating func requestSnapshot() {
        for peer in peers.connected {
            emit(.send(peer, .snapshotRequest(after: summary.applied.index)))
        }
    }

    mutating func onSnapshotRequest(after index: LogIndex, from peer: NodeID) {
        guard summary.applied.index > index, !condition.isIncomplete else { return }
        emit(.send(peer, .applied(summary.applied.index)))
        guard log.role == .leader else { return }
        guard log.snapshotIndex > index else { return replaceSnapshot() }
        emit(.raft(.sendSnapshot(to: peer, after: index)))
    }

    mutating func onApplied(_ index: LogIndex, by peer: NodeID) {
        guard let stall = entryStall, index > stall.applied else { return }
        let now = now
        if stall.overtakenAt == nil { emit(.note(.awaitingSnapshot(entry: stall.applied.next))) }
        entryStall?.overtakenAt = now
        // Only a leader sends snapshots. After a transfer has failed, other voters go first.
        let timeout = configuration.electionUpper
        guard log.role == .leader, log.quorum.contains(peer),
            now >= stall.transferAt + (peer == stall.successor ? timeout : .zero)
        else { return }
        entryStall?.successor = peer
        entryStall?.transferAt = now + timeout * 2
        emit(.raft(.transfer(peer)))
    }
}
