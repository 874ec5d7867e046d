/// The progress of a node that keeps old entries and snapshots only on disk (decision 0006).
package struct NodeStorage: Equatable, Sendable {
    /// The node waits for the entries that it must apply next.
    var isReading = false
    /// The local snapshot that is being written; at most one.
    var draft: [SnapshotDraft] = []
    /// The size of the parts of local snapshots that wait for the disk.
    var writingBytes = 0
    /// The value of `Maintenance.logBytes` above which applying waits for the draft.
    var applyLimit = Int.max
    /// How many keys the entries have changed that were applied since the draft's last part.
    package var changedKeys = 0
    var purge = Purge()
}

/// A local snapshot that goes to disk as it is encoded.
struct SnapshotDraft: Equatable, Sendable {
    let point: SnapshotPoint
    /// The value of `NodeStorage.applyLimit` before anything is written.
    let initialLimit: Int
    /// What has been handed to the driver.
    var written = StoredSnapshot(source: .local)
    /// The last chunks, in reverse order. Most are blocks that the state shares.
    var remaining: [[UInt8]] = []
    /// How many of them are the `BlockManifest`.
    var manifestChunkCount = 0

    /// The snapshot advances this many times as fast as entries are applied, because what they
    /// overwrite stays in memory until it has passed.
    static let pace = 4
    /// If the disk does not allow even this pace, applying waits.
    static let minimumPace = 2
    /// It also advances by this many bytes per changed key, because even a small write copies a
    /// block of the state.
    static let bytesPerChange = 4 << 10
}

/// Removes erased chat messages from the disk: closes the log's segment, takes a snapshot above it,
/// and compacts the log through it.
struct Purge: Equatable, Sendable {
    struct Erasures: Equatable, Sendable {
        let count: UInt64
        /// The applied index at which the state had this count.
        let index: LogIndex
    }

    /// The state's erasure count that the last purge covers. What the node purged before it started
    /// is known only from `StorageResult.compacted`.
    var covered: UInt64 = 0
    /// The erasures that wait for their entries to be written to the segment that will be closed.
    var pending: Erasures?
    /// When to look for erasures again.
    var checkAt = Instant.zero
    /// The segment is closed, and no snapshot is above it yet.
    var needsSnapshot = false
    /// The index of the snapshot that `replaceSnapshot` was last called for.
    var replaced: LogIndex?
}

extension NodeCore {
    package mutating func onStorage(_ result: StorageResult) {
        switch result {
        case .entries: storage.isReading = false
        case .snapshotWritten(.local, let bytes):
            storage.writingBytes -= bytes
            if !storage.draft.isEmpty { maintenance.snapshotAt = maintenance.snapshotAt ?? now }
            return
        case .snapshotWritten(.leader, _): break
        case .segmentClosed: storage.purge.needsSnapshot = true
        case .compacted(let index):
            let last =
                state.rooms.lastErasure > .zero ? state.rooms.lastErasure : state.applied.index
            if last <= index { storage.purge.covered = state.erasureCount }
            return
        case .blocks: return
        }
        stepRaft(.storage(result))
    }

    /// Passes a request of Raft on to the driver.
    mutating func forward(_ request: StorageRequest) {
        if case .writeSnapshot(let part) = request {
            disk.writtenBytes += part.size
            willWrite(part)
        }
        emit(.storage(request))
        if case .compact(_, let kept) = request {
            onCompaction(keeping: kept)
            (disk.deletingUntil, disk.isSnapshotOptional) = (now + .seconds(1), false)
        }
        guard case .writeSnapshot = request,
            !mayKeep(state.byteCount + (restoration.first?.size ?? 0))
        else { return }
        raft.evictIncomingChunks()
    }

    /// True if a state of this size may be in memory together with a leader's snapshot.
    func mayKeep(_ bytes: Int) -> Bool {
        configuration.limits.restoreBytes == 0 || bytes <= configuration.limits.restoreBytes
    }

    // MARK: Applying

    /// False if the next entry must first be read from disk, or wait for the snapshot in progress
    /// or for blocks.
    @inline(__always)
    package mutating func prepareToApply(_ entry: Entry) -> Bool {
        guard !raft.condition.isIncomplete else { return false }
        guard !entry.isEvicted else {
            readEntries(from: entry.index)
            return false
        }
        guard maintenance.logBytes <= storage.applyLimit, !isEvictionBehind else { return false }
        if state.rooms.blockSizes.stored > 0, awaitsRoom(for: entry) { return false }
        return state.rooms.blockSizes.evicted == 0 || !awaitsBlocks(for: entry)
    }

    package mutating func readEntries(from index: LogIndex) {
        guard !storage.isReading else { return }
        storage.isReading = true
        let bytes = max(configuration.limits.logTailBytes / 8, configuration.raft.appendBytes)
        emit(.storage(.readEntries(raft.log.slice(from: index, maximumBytes: bytes))))
    }

    // MARK: Local snapshots

    /// The entries that are applied during the snapshot may use the room that the state leaves below
    /// its limit. After that, they keep pace with the snapshot.
    mutating func beginDraft() {
        let limits = configuration.limits
        let room = min(max(limits.stateBytes - state.byteCount, 0), .max / 2)
        storage.applyLimit = maintenance.logBytes + room + limits.logTailBytes
        storage.changedKeys = 0
        storage.draft = [SnapshotDraft(point: state.applied, initialLimit: storage.applyLimit)]
    }

    /// Encodes and writes about `work` bytes. Returns the snapshot once all of it is written.
    mutating func writeDraft(for work: Int) -> Snapshot? {
        if !encoder.isEmpty {
            let isDone = encoder[0].encode(for: work)
            write(encoder[0].takeChunks())
            guard isDone, let finished = encoder.popLast() else { return nil }
            storage.draft[0].manifestChunkCount = finished.manifestChunkCount
            var chunks = finished.finish()
            if storage.draft[0].written.chunkCount > 0 {
                emit(.storage(.replaceFirstChunk(chunks.removeFirst())))
            }
            storage.draft[0].remaining = chunks.reversed()
        }
        // These chunks need no encoding, so a part can have more of them.
        var (chunks, bytes) = ([[UInt8]](), 0)
        while bytes < max(work, 4 * configuration.limits.snapshotPartBytes),
            let chunk = storage.draft[0].remaining.popLast()
        {
            chunks.append(chunk)
            bytes += chunk.count
            if storage.draft[0].remaining.count < storage.draft[0].manifestChunkCount,
                let names = BlockManifest.names(in: chunk)
            {
                emit(.storage(.blocks(.use(names, at: storage.draft[0].point.index, ticket: 0))))
                // Looking the names up takes much longer than writing them.
                bytes += max(8 * chunk.count, work / 32)
            }
        }
        write(chunks)
        guard storage.draft[0].remaining.isEmpty else { return nil }
        let draft = storage.draft.removeLast()
        storage.applyLimit = .max
        return Snapshot(point: draft.point, stored: draft.written)
    }

    private mutating func write(_ chunks: [[UInt8]]) {
        guard !chunks.isEmpty else { return }
        let part = SnapshotPart(
            source: .local, point: storage.draft[0].point,
            number: storage.draft[0].written.chunkCount, chunks: chunks)
        storage.draft[0].written.chunkCount += chunks.count
        storage.draft[0].written.size += part.size
        storage.writingBytes += part.size
        storage.applyLimit =
            storage.draft[0].initialLimit + storage.draft[0].written.size
            / SnapshotDraft.minimumPace
        emit(.storage(.writeSnapshot(part)))
    }

    /// Abandons the local snapshot that is not saved yet, if there is one.
    mutating func discardDraft() {
        let chunkCount = (storage.draft.popLast()?.written ?? encodedSnapshot?.stored)?.chunkCount
        storage.applyLimit = .max
        if chunkCount ?? 0 > 0 { emit(.storage(.discardSnapshot(.local))) }
    }

    // MARK: Purges

    /// Starts a purge if the state has erased something, at most twice per `erasureDelay`.
    package mutating func purgeIfDue() {
        let delay = configuration.limits.erasureDelay
        guard now >= storage.purge.checkAt, delay > .zero, configuration.limits.logTailBytes > 0
        else { return }
        let erasures =
            storage.purge.pending
            ?? Purge.Erasures(count: state.erasureCount, index: state.applied.index)
        guard erasures.count != storage.purge.covered else {
            storage.purge.checkAt = now + Maintenance.period
            return
        }
        storage.purge.pending = erasures
        guard erasures.index <= raft.durableIndex else { return }
        storage.purge.pending = nil
        storage.purge.covered = erasures.count
        storage.purge.checkAt = now + delay / 2
        emit(.storage(.closeSegment))
    }

    /// Starts a purge, so that the current snapshot, the transfers of it and the blocks that only it
    /// uses are dropped. Further calls for the same snapshot do nothing.
    mutating func replaceSnapshot() {
        let index = raft.snapshot?.point.index ?? .zero
        guard configuration.limits.logTailBytes > 0, storage.purge.replaced != index else { return }
        storage.purge.replaced = index
        emit(.storage(.closeSegment))
        // The snapshot needs an entry in the next segment.
        if session != nil { submit(.keepAlive) }
    }

    /// True if an entry after the closed segments is applied. Once it is durable, the log has a
    /// newer segment, so that all closed ones can be deleted.
    mutating func canCoverPurge() -> Bool {
        state.applied.index > max(raft.purgeThrough, raft.snapshot?.point.index ?? .zero)
    }
}
