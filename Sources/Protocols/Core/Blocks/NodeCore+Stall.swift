/// A committed entry that a node cannot apply, because it needs a damaged block.
///
/// A repair may never come: the peers that have applied the entry have changed or dropped the block.
/// So the node also asks for a snapshot that includes the entry. It keeps voting and acknowledging,
/// and may even be elected, because a member that has gone on may need its log before it can lead.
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

extension NodeCore {
    /// True while the node cannot apply an entry that a peer has applied.
    @inline(__always)
    package var awaitsSnapshot: Bool { blocks.stall?.overtakenAt != nil }

    /// True if the node has waited in vain for a peer that can help it with the next entry.
    @inline(__always)
    package var isEntryStalled: Bool { blocks.stall?.isReported == true }

    /// Call it whenever a block that the next entry needs could not be read.
    mutating func onEntryStalled() {
        guard restoration.isEmpty, blocks.stall?.applied != state.applied.index else { return }
        blocks.stall = Stall(
            applied: state.applied.index, requestAt: now + configuration.raft.electionLower)
    }

    /// Call it after each step, or Raft could install a snapshot that the state has passed.
    @inline(__always)
    mutating func updateStall() {
        let applied = state.applied.index
        if blocks.stall?.applied != applied || !restoration.isEmpty { blocks.stall = nil }
        let isStalled = blocks.stall != nil || raft.condition.isIncomplete
        raft.condition.stalledAt = isStalled ? applied : nil
    }

    mutating func requestSnapshotIfStalled() {
        guard let stall = blocks.stall, now >= stall.requestAt, !raft.condition.isIncomplete
        else { return }
        if now - (stall.overtakenAt ?? stall.requestAt) >= configuration.limits.requestTimeout {
            if !stall.isReported { emit(.note(.entryStalled(stall.applied.next))) }
            blocks.stall?.isReported = true
            blocks.stall?.overtakenAt = nil
        }
        requestSnapshot()
    }

    mutating func requestSnapshot() {
        for peer in peering.accepted where supportsRejoin(peer) {
            emit(.send(peer, .snapshotRequest(after: state.applied.index)))
        }
    }

    package mutating func onSnapshotRequest(after index: LogIndex, from peer: NodeID) {
        guard state.applied.index > index, !raft.condition.isIncomplete else { return }
        emit(.send(peer, .applied(state.applied.index)))
        guard raft.role == .leader else { return }
        guard raft.snapshot?.point.index ?? .zero > index else { return replaceSnapshot() }
        stepRaft(.sendSnapshot(to: peer, after: index))
    }

    package mutating func onApplied(_ index: LogIndex, by peer: NodeID) {
        guard let stall = blocks.stall, index > stall.applied else { return }
        let now = now
        if stall.overtakenAt == nil { emit(.note(.awaitingSnapshot(entry: stall.applied.next))) }
        blocks.stall?.overtakenAt = now
        // Only a leader sends snapshots. After a transfer has failed, other voters go first.
        let timeout = configuration.raft.electionUpper
        guard raft.role == .leader, raft.quorum.contains(peer),
            now >= stall.transferAt + (peer == stall.successor ? timeout : .zero)
        else { return }
        blocks.stall?.successor = peer
        blocks.stall?.transferAt = now + timeout * 2
        stepRaft(.transfer(peer))
    }
}
