/// Removes erased data from the disk: closes the log's segment, takes a snapshot above it,
/// and compacts the log through it.
struct Purge: Equatable, Sendable {
    struct Erasures: Equatable, Sendable {
        let count: UInt64
        /// The applied index at which the state had this count.
        let index: LogIndex
    }

    /// The state's erasure count that the last purge covers. What the node purged before it started
    /// is known only from `StorageResult.compacted`.
    fileprivate var covered: UInt64 = 0
    /// The erasures that wait for their entries to be written to the segment that will be closed.
    fileprivate var pending: Erasures?
    /// When to look for erasures again.
    var checkAt = Instant.zero
    /// The segment is closed, and no snapshot is above it yet.
    var needsSnapshot = false
    /// The index of the snapshot that `replaceSnapshot` was last called for.
    fileprivate var replaced: LogIndex?
}

extension NodeStorage {
    /// The directory had nothing up to this index when the node started.
    mutating func onCompacted(through index: LogIndex, _ state: some StoredState) {
        let (count, last) = state.erasures
        if (last > .zero ? last : summary.applied.index) <= index { purge.covered = count }
    }

    /// Starts a purge if the state has erased something, at most twice per `erasureDelay`.
    mutating func purgeErasures(_ state: some StoredState) {
        let delay = configuration.erasureDelay
        guard delay > .zero, configuration.logTailBytes > 0
        else { return }
        let erasures =
            purge.pending
            ?? Purge.Erasures(count: state.erasures.count, index: summary.applied.index)
        guard erasures.count != purge.covered else {
            purge.checkAt = now + Self.period
            return
        }
        purge.pending = erasures
        guard erasures.index <= log.durableIndex else { return }
        purge.pending = nil
        purge.covered = erasures.count
        purge.checkAt = now + delay / 2
        emit(.disk(.closeSegment))
    }

    /// Starts a purge, so that the current snapshot, the transfers of it and the blocks that only it
    /// uses are dropped. Further calls for the same snapshot do nothing.
    mutating func replaceSnapshot() {
        let index = log.snapshotIndex
        guard configuration.logTailBytes > 0, purge.replaced != index else { return }
        purge.replaced = index
        emit(.disk(.closeSegment))
        // The snapshot needs an entry in the next segment.
        emit(.proposeEntry)
    }

    var isReplacingSnapshot: Bool { purge.replaced == log.snapshotIndex }

    /// True if an entry after the closed segments is applied. Once it is durable, the log has a
    /// newer segment, so that all closed ones can be deleted.
    var canCoverPurge: Bool {
        summary.applied.index > max(log.purgeThrough, log.snapshotIndex)
    }
}
