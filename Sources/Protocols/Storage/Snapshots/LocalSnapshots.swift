/// The node's own snapshots. They are taken incrementally, so that it serves clients between parts.
struct LocalSnapshots: Equatable, Sendable {
    /// The size of the last snapshot.
    var lastBytes: Int
    /// The bytes of log applied since then.
    var logBytes = 0
    /// The part of `logBytes` that the snapshot in progress covers.
    fileprivate var encodedLogBytes = 0
    /// The value of `logBytes` when the last part was encoded.
    fileprivate var partLogBytes = 0
    /// The value of `logBytes` above which applying waits for the draft.
    fileprivate(set) var applyLimit = Int.max
    /// How many keys the entries have changed that were applied since the draft's last part.
    fileprivate var changedKeys = 0
    /// At most one of each. Arrays keep a node small.
    fileprivate var encoder: [StateEncoder] = []
    fileprivate var draft: [SnapshotDraft] = []
    /// A complete snapshot that waits for the log to be durable up to its index.
    fileprivate(set) var encoded: Snapshot?
    /// The size of the parts that wait for the disk.
    fileprivate var writingBytes = 0

    init(lastBytes: Int) { self.lastBytes = lastBytes }
}

/// A local snapshot that goes to disk as it is encoded.
struct SnapshotDraft: Equatable, Sendable {
    let point: SnapshotPoint
    /// The value of `LocalSnapshots.applyLimit` before anything is written.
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

extension NodeStorage {
    /// The minimum pause between two parts.
    static let snapshotPause = Interval.milliseconds(1)
    private static let maxPartBytes = 8 << 20

    /// Call it for each entry that is applied.
    package mutating func recordApplied(bytes: Int, changedKeys: Int) {
        snapshots.logBytes += bytes
        disk.log.recordApplied(bytes: bytes)
        snapshots.changedKeys += changedKeys
    }

    /// Makes the next snapshot due, by counting the log as large enough.
    package mutating func forceSnapshot() {
        snapshots.logBytes += max(configuration.snapshotLogBytes, snapshots.lastBytes)
    }

    mutating func onPartWritten(bytes: Int) {
        snapshots.writingBytes -= bytes
        if !snapshots.draft.isEmpty { nextPartAt = nextPartAt ?? now }
    }

    mutating func resumeSnapshot() {
        nextPartAt = nil
        if resumeMeasuring() { nextPartAt = now + Self.snapshotPause }
        if log.isRestoring {
            mark(.restoredInParts)
            emit(.resumeRestoring)
        }
        if isTakingSnapshot {
            mark(.encodedInParts)
            resumeEncoding()
        }
    }

    // MARK: Taking

    /// True while a snapshot is being encoded, or handed to the disk part by part.
    package var isTakingSnapshot: Bool { !snapshots.encoder.isEmpty || !snapshots.draft.isEmpty }

    package var encoder: StateEncoder? { snapshots.encoder.first }

    /// False if no snapshot is due, whatever the status of the log is.
    var mayNeedSnapshot: Bool {
        snapshots.logBytes >= logBytesPerSnapshot || hasEnoughToReclaim || snapshots.encoded != nil
            || purge.needsSnapshot || disk.log.compaction != nil
    }

    /// Starts a snapshot once the log is larger than the last one. Over time, snapshots then write
    /// at most about twice as much as the log. A purge, dead blocks and a full log also need one.
    mutating func takeSnapshotIfDue(_ state: some StoredState) {
        guard
            snapshots.logBytes >= logBytesPerSnapshot || isReclaimDue || isLogCompactionDue
                || snapshots.encoded != nil || purge.needsSnapshot && canCoverPurge,
            !isTakingSnapshot, !log.isRestoring, log.canTakeSnapshot,
            !condition.isIncomplete
        else { return }
        guard snapshots.encoded == nil else { return saveEncoded() }
        guard mayStartSnapshot() else { return }
        snapshots.encoder = [state.makeEncoder()]
        snapshots.encodedLogBytes = snapshots.logBytes
        snapshots.partLogBytes = snapshots.logBytes
        if configuration.logTailBytes > 0 { beginDraft() }
        resumeEncoding()
    }

    /// With packs, messages are already written twice, so small snapshots are taken less often.
    private var logBytesPerSnapshot: Int {
        let least = configuration.snapshotLogBytes
        let last = snapshots.lastBytes
        let stored = summary.blocks.stored
        return max(least, last, stored == 0 ? 0 : min(stored, 8 * min(least, last)))
    }

    private mutating func resumeEncoding() {
        guard snapshots.draft.isEmpty else { return resumeDraft() }
        // Keep pace with the log, which stays in memory until the snapshot is done.
        let grown = min(snapshots.logBytes - snapshots.partLogBytes, Self.maxPartBytes)
        snapshots.partLogBytes = snapshots.logBytes
        let isDone = snapshots.encoder[0].encode(for: max(configuration.snapshotPartBytes, grown))
        guard isDone, let finished = snapshots.encoder.popLast() else {
            nextPartAt = now + Self.snapshotPause
            return
        }
        snapshots.encoded = Snapshot(point: finished.point, chunks: finished.finish())
        saveEncoded()
    }

    /// Writes the next part to disk, unless too many are waiting for it.
    private mutating func resumeDraft() {
        guard snapshots.writingBytes < configuration.logTailBytes else { return }
        let growth =
            (snapshots.logBytes - snapshots.partLogBytes) * SnapshotDraft.pace
            + snapshots.changedKeys * SnapshotDraft.bytesPerChange
        snapshots.changedKeys = 0
        snapshots.partLogBytes = snapshots.logBytes
        let work = max(configuration.snapshotPartBytes, min(growth, Self.maxPartBytes))
        guard let written = writeDraft(for: work) else {
            nextPartAt = now + Self.snapshotPause
            return
        }
        snapshots.encoded = written
        saveEncoded()
    }

    /// Saves the encoded snapshot once the local log is durable up to its index. If the local disk
    /// is the slowest, the commit index is always ahead of it.
    private mutating func saveEncoded() {
        guard let snapshot = snapshots.encoded, snapshot.point.index <= log.durableIndex else {
            return
        }
        snapshots.encoded = nil
        // A snapshot from the leader may be being saved. The log's size then decides again
        // afterwards.
        guard log.canTakeSnapshot else {
            if snapshot.stored != nil { emit(.disk(.discardSnapshot(.local))) }
            return
        }
        if snapshot.point.index > log.purgeThrough { purge.needsSnapshot = false }
        snapshots.logBytes -= snapshots.encodedLogBytes
        snapshots.lastBytes = snapshot.size
        emit(.note(.snapshotTaken(snapshot.point, bytes: snapshots.lastBytes)))
        emit(.raft(.snapshotTaken(snapshot)))
    }

    /// Abandons the local snapshot, unless it is already being saved.
    mutating func abandonSnapshot() {
        discardDraft()
        snapshots.encoder = []
        snapshots.encoded = nil
        if log.canTakeSnapshot { disk.isSnapshotOptional = false }
    }

    // MARK: Drafts

    /// The entries that are applied during the snapshot may use the room that the state leaves below
    /// its limit. After that, they keep pace with the snapshot.
    private mutating func beginDraft() {
        let used = summary.byteCount + summary.evictableValueBytes
        let room = min(max(configuration.stateBytes - used, 0), .max / 2)
        snapshots.applyLimit = snapshots.logBytes + room + configuration.logTailBytes
        snapshots.changedKeys = 0
        snapshots.draft = [
            SnapshotDraft(point: summary.applied, initialLimit: snapshots.applyLimit)
        ]
    }

    /// Encodes and writes about `work` bytes. Returns the snapshot once all of it is written.
    private mutating func writeDraft(for work: Int) -> Snapshot? {
        if !snapshots.encoder.isEmpty {
            let isDone = snapshots.encoder[0].encode(for: work)
            writeChunks(snapshots.encoder[0].takeChunks())
            guard isDone, let finished = snapshots.encoder.popLast() else { return nil }
            snapshots.draft[0].manifestChunkCount = finished.manifestChunkCount
            var chunks = finished.finish()
            if snapshots.draft[0].written.chunkCount > 0 {
                emit(.disk(.replaceFirstChunk(chunks.removeFirst())))
            }
            snapshots.draft[0].remaining = chunks.reversed()
        }
        // These chunks need no encoding, so a part can have more of them.
        var chunks = [[UInt8]]()
        var bytes = 0
        while bytes < max(work, 4 * configuration.snapshotPartBytes),
            let chunk = snapshots.draft[0].remaining.popLast()
        {
            chunks.append(chunk)
            bytes += chunk.count
            if snapshots.draft[0].remaining.count < snapshots.draft[0].manifestChunkCount,
                let names = BlockManifest.names(in: chunk)
            {
                emit(.disk(.blocks(.use(names, at: snapshots.draft[0].point.index, ticket: 0))))
                // Looking the names up takes much longer than writing them.
                bytes += max(8 * chunk.count, work / 32)
            }
        }
        writeChunks(chunks)
        guard snapshots.draft[0].remaining.isEmpty else { return nil }
        let draft = snapshots.draft.removeLast()
        snapshots.applyLimit = .max
        return Snapshot(point: draft.point, stored: draft.written)
    }

    private mutating func writeChunks(_ chunks: [[UInt8]]) {
        guard !chunks.isEmpty else { return }
        let part = SnapshotPart(
            source: .local, point: snapshots.draft[0].point,
            number: snapshots.draft[0].written.chunkCount, chunks: chunks)
        snapshots.draft[0].written.chunkCount += chunks.count
        snapshots.draft[0].written.size += part.size
        snapshots.writingBytes += part.size
        snapshots.applyLimit =
            snapshots.draft[0].initialLimit + snapshots.draft[0].written.size
            / SnapshotDraft.minimumPace
        emit(.disk(.writeSnapshot(part)))
    }

    /// Abandons the local snapshot that is not saved yet, if there is one.
    private mutating func discardDraft() {
        let chunkCount = (snapshots.draft.popLast()?.written ?? snapshots.encoded?.stored)?
            .chunkCount
        snapshots.applyLimit = .max
        if chunkCount ?? 0 > 0 { emit(.disk(.discardSnapshot(.local))) }
    }
}

extension LocalSnapshots {
    func checkInvariants(_ check: inout Invariants) {
        let limit = draft.first.map {
            $0.initialLimit + $0.written.size / SnapshotDraft.minimumPace
        }
        check("applying keeps pace with the draft", applyLimit == limit ?? .max)
    }
}
