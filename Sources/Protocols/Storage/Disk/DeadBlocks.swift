/// Counts the copies in packs that the state no longer uses. Only a snapshot frees them.
struct DeadBlocks: Equatable, Sendable {
    /// The size of all copies, used or not.
    var packedBytes = 0
    /// The part that the latest local snapshot frees, until it has.
    var coveredBytes = 0
    /// A snapshot is due once it would free this much.
    var threshold = Int.max
}

// Reclaims the space of dead blocks with a snapshot. Unlike a purge, that needs no further entry, so
// it also works in the middle of a replay, and it leaves followers the log that they need.
extension NodeStorage {
    var deadBlockBytes: Int { max(disk.dead.packedBytes - summary.blocks.stored, 0) }

    /// The last snapshot may also contain blocks that have been evicted since.
    private var reclaimableBytes: Int {
        deadBlockBytes + max(snapshots.lastBytes - nextSnapshotBytes, 0)
    }

    var hasEnoughToReclaim: Bool {
        disk.dead.threshold < .max && reclaimableBytes >= disk.dead.threshold
    }

    /// Stays true until that snapshot is saved.
    var isReclaimDue: Bool { hasEnoughToReclaim && canReclaim }

    /// A transfer keeps its snapshot and the blocks of that, until a purge ends it.
    private var canReclaim: Bool {
        !log.isSendingSnapshot && hasSpaceForSnapshot
            && summary.applied.index > log.snapshotIndex
    }

    /// Dead blocks may take a third of the spare room, so that deleting goes on during the snapshot.
    mutating func updateDeadBlocks(_ usage: DiskUsage, _ budget: DiskBudget) {
        disk.dead.packedBytes = max(disk.dead.packedBytes, summary.blocks.stored)
        guard disk.dead.packedBytes > 0 else { return disk.dead.threshold = .max }
        let snapshot = nextSnapshotBytes
        let spare = budget.logRoom - budget.margin / 2
        let worthwhile = min(max(usage.logBallast / 4, snapshot / 8), budget.logRoom / 2)
        // If the state has grown, a purge must still fit afterward.
        let shortfall = spaceForSnapshot(usage) + snapshotGrowth - usage.available
        disk.dead.threshold = max((spare + reclaimableBytes) / 3, worthwhile, shortfall, 1)
    }

    /// True if blocks of this size would take the space of the next snapshot, and waiting helps.
    mutating func awaitsReclaim(for bytes: Int) -> Bool {
        guard bytes >= localLogRoom else { return false }
        disk.dead.threshold = 1
        if isReclaimDue || isWritingSnapshot || now < disk.deletingUntil { return true }
        // Otherwise only later entries or an operator can free space. A follower that the others do
        // not need falls behind rather than run out of memory.
        return log.role != .leader && hasHealthyPeers && exceedsCache(besides: 0)
            && summary.byteCount / 2 > configuration.stateBytes
    }

    /// The driver frees the blocks that none of the `kept` snapshots uses.
    mutating func onCompaction(keeping kept: [LogIndex]) {
        if kept.count == 1 { disk.dead.packedBytes -= exchange(&disk.dead.coveredBytes, with: 0) }
        if let oldest = kept.min() { damage.forgetAbandoned(through: oldest) }
        disk.deletingUntil = now + .seconds(1)
        disk.isSnapshotOptional = false
        if disk.log.compaction == .trim { disk.log.compaction = nil }
    }
}
