/// The state of a Raft node that keeps old entries and snapshots only on disk.
///
/// Reads are not steps of Raft, or each state of a follower's progress would need a second one that
/// waits for the disk. The driver completes the messages instead.
package struct RaftStorage: Equatable, Sendable {
    /// The size of the log's in-memory tail, and of the chunks that may wait for the disk.
    let limit: Int
    /// No entry through this index has its payload in memory.
    var evictedThrough = LogIndex.zero
    /// The durable index at the last eviction.
    var lastDurable = LogIndex.zero
    /// The size of the received chunks that wait for the disk.
    var writingBytes = 0
    /// An unfinished snapshot from the leader is on disk.
    var hasIncomingFile = false
    /// The next compaction must drop the log at least through this index.
    var purgeThrough = LogIndex.zero
    /// The number of the write that `trimLog` waits for.
    var trimAfterWrite: UInt64?

    var isCongested: Bool { writingBytes >= limit }
}

extension Raft {
    /// From now on, keeps about `tailBytes` of payloads in memory. Call it before the first step.
    package mutating func keepOnDisk(tailBytes: Int) {
        storage = RaftStorage(
            limit: tailBytes, evictedThrough: log.start.index, lastDurable: durableIndex)
        for position in 0..<log.lastIndex - log.start.index {
            log.evict(at: log.firstIndex + position)
        }
    }

    package mutating func shrinkBlocks(to length: Int) {
        log.shrinkBlocks(to: length)
    }

    /// Evicts the oldest applied entries until the rest fit into the tail.
    ///
    /// Entries that are not applied yet may use `uncommittedBytes` more, so that a node that keeps
    /// up never reads its disk. Beyond that the newest go first, because they are needed last.
    package mutating func evictPayloads(applied: LogIndex) {
        guard var storage else { return }
        let durable = durability.durableIndex
        storage.evictedThrough = max(storage.evictedThrough, log.start.index)
        while log.residentBytes > storage.limit, storage.evictedThrough < min(applied, durable) {
            storage.evictedThrough = storage.evictedThrough.next
            log.evict(at: storage.evictedThrough)
        }
        // Earlier ones are left alone: they may have just been read back.
        let floor = max(storage.lastDurable, applied, log.start.index)
        var index = durable
        while index > floor, log.residentBytes - storage.limit > configuration.uncommittedBytes {
            log.evict(at: index)
            index = index.previous
        }
        storage.lastDurable = durable
        self.storage = storage
    }

    mutating func onStorage(_ result: StorageResult, _ step: inout Step) {
        switch result {
        case .entries(let entries): log.load(entries)
        case .snapshotWritten(.leader, let bytes): onChunkWritten(bytes: bytes)
        case .snapshotWritten(.local, _), .blocks, .compacted, .bootClaimed: break
        case .segmentClosed(let highest):
            // After an installed snapshot, the log continues above anything that was written.
            let index = max(highest, snapshot?.point.index ?? .zero)
            storage?.purgeThrough = index
        }
    }

    /// The index through which the closed segments may have entries.
    package var purgeThrough: LogIndex { storage?.purgeThrough ?? .zero }

    // MARK: Receiving a snapshot

    /// Adds the next chunk to a snapshot, and to its file.
    mutating func accept(
        _ chunk: SnapshotChunk, into arriving: inout IncomingSnapshot, _ step: inout Step
    ) {
        arriving.chunks.append(arriving.isEvicted ? [] : chunk.bytes)
        arriving.size += chunk.bytes.count
        guard storage != nil else { return }
        storage?.writingBytes += chunk.bytes.count
        storage?.hasIncomingFile = true
        let part = SnapshotPart(
            source: .leader, point: chunk.point, number: chunk.number, chunks: [chunk.bytes])
        step.emit(.storage(.writeSnapshot(part)))
    }

    /// The snapshot whose last chunk has arrived.
    mutating func complete(_ arriving: IncomingSnapshot) -> Snapshot {
        var complete = Snapshot(
            point: arriving.point, chunks: arriving.isEvicted ? [] : arriving.chunks)
        guard storage != nil else { return complete }
        storage?.hasIncomingFile = false
        complete.stored = StoredSnapshot(
            source: .leader, chunkCount: arriving.count, size: arriving.size)
        return complete
    }

    /// Frees the chunks of the snapshot that is arriving, which then cannot be restored in place.
    package mutating func evictIncomingChunks() {
        guard let arriving = incoming, !arriving.isEvicted else { return }
        incoming?.isEvicted = true
        incoming?.chunks = arriving.chunks.map { _ in [] }
    }

    /// Requests the next chunk, if that was held back until the disk caught up.
    private mutating func onChunkWritten(bytes: Int) {
        let wasCongested = storage?.isCongested == true
        storage?.writingBytes -= bytes
        guard wasCongested, storage?.isCongested == false, let incoming, !incoming.isSaving,
            let leader, role == .follower
        else { return }
        let response = SnapshotResponse.wants(
            number: incoming.chunks.count, of: incoming.point.index)
        send(leader, .snapshotResponse(response), after: .term)
    }

    mutating func discardAbandonedSnapshot(_ step: inout Step) {
        guard storage?.hasIncomingFile == true, incoming == nil else { return }
        storage?.hasIncomingFile = false
        step.emit(.storage(.discardSnapshot(.leader)))
    }

    // MARK: Compaction

    /// The index after which followers that are slow but responding need the log. Entries on disk
    /// cost little, whereas a snapshot may make a follower reload.
    func indexForSlowFollowers(below keep: LogIndex, _ durable: Snapshot, _ now: Instant)
        -> LogIndex
    {
        let matches = others.filter { isRecentlyActive($0, now) }.map(matchIndex).filter {
            $0 < keep
        }
        guard !matches.isEmpty else { return keep }
        let start = retentionStart(for: durable)
        return matches.filter { $0 >= start }.min() ?? keep
    }

    /// Deletes the files that neither the log in memory nor a transfer refers to. A transfer starts
    /// over if the entries after its snapshot are dropped.
    mutating func compactFiles(for durable: Snapshot, _ step: inout Step) {
        guard storage != nil else { return step.emit(.compactLog(through: durable.point.index)) }
        let index = max(compactionTarget, log.start.index)
        var kept = [durable.point.index]
        for (peer, follower) in progress {
            guard case .snapshot(let transfer) = follower.state else { continue }
            if transfer.snapshot.point.index < index {
                progress.update(peer) { $0.becomeProbe() }
            } else {
                kept.append(transfer.snapshot.point.index)
            }
        }
        step.emit(.storage(.compact(through: index, keeping: kept.sorted())))
    }
}
