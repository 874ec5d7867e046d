/// A position in the on-disk log: a segment and a byte offset in it.
public struct LogPosition: Hashable, Comparable, Sendable {
    /// The segment's sequence number.
    public let segment: UInt64
    public let offset: Int
    public static func < (a: LogPosition, b: LogPosition) -> Bool {
        (a.segment, a.offset) < (b.segment, b.offset)
    }
}

/// Turns writes into file operations on the write-ahead log's segments and on the snapshots.
///
/// ## Overview
/// The writer does no I/O: each call returns operations for the driver to perform in order.
/// `DataDirectory.recover` creates the writer, and the recovery's operations must run first.
///
/// ## Function
/// For a group commit, `append` the pending writes and perform the operations. Remember `end`, then
/// perform `syncOperations`. When they complete, call `synced(through:)` with the remembered
/// position and acknowledge all writes up to it. More batches may be appended during a sync.
///
/// A term, vote or membership is never in the last synced batch: an empty batch follows it, so that
/// damage to it is always detected. A node must not vote twice in a term, and a node in repair must
/// know which majorities it was part of.
///
/// A new segment is created only after the previous one is synced, and its header and directory
/// entry are synced before its first batch. So damage in any segment but the last is corruption.
public struct LogWriter: Equatable, Sendable {
    let identity: DirectoryIdentity
    public var incarnation: Incarnation { identity.incarnation }
    /// The current boot.
    public var boot: Boot { identity.boot }
    /// The size in bytes at which a segment accepts no more batches.
    public let segmentLimit: Int
    /// The position of the next batch, unless that batch starts a new segment.
    public var end: LogPosition { LogPosition(segment: segment, offset: offset) }
    /// Everything before this position is known to be durable.
    public var durable: LogPosition { LogPosition(segment: segment, offset: syncedOffset) }
    /// Damage before this position is always distinguishable from a torn tail, because a later
    /// durable batch records that it was synced. If the simulator corrupts bytes before it, the
    /// next recovery must fail.
    public var guarded: LogPosition { LogPosition(segment: segment, offset: guardedOffset) }
    /// Where the entries and snapshots are that have been written, whether durable or not.
    public internal(set) var files: FileIndex
    /// The last block of the last scan; nil before the first block.
    var lastScanned: BlockName?
    /// Nil between two passes.
    var fileScan: FileScan?
    /// The end of the last completed sync. Unlike `durable`, it is never in a segment that has yet to
    /// be created.
    private(set) var lastSync: LogPosition
    var pins = BackupPins()
    private var fill: LogFill
    /// That of the last segment.
    package var fillPattern: FillPattern { FillPattern(seed: segmentSeed) }

    /// A segment's number and the highest index ever written to it.
    struct Segment: Equatable, Sendable {
        var number: UInt64
        var highestIndex: LogIndex
    }

    /// In bytes.
    public static let defaultSegmentLimit = 16 << 20
    /// The size of the records, in bytes, above which a batch is split.
    package var batchLimit = 64 << 20

    private(set) var segments: [Segment]
    private var name: String
    private var segmentSeed: UInt32
    private var offset: Int
    private var syncedOffset: Int
    private var guardedOffset: Int
    /// The synced offset recorded in the latest batch.
    private var recordedOffset: Int
    /// The end of the latest non-empty batch.
    private var contentEnd: Int
    private var tail: LogTail
    /// The point to which recovery reset the log, if it did. The next batch records it.
    private var pendingStart: SnapshotPoint?
    /// The indexes of the durable snapshot files, in ascending order.
    private(set) var snapshots: [LogIndex]
    /// The snapshots whose jobs are planned, in order. Nil for one that a later job deletes.
    var saving: [LogIndex?] = []
    /// The snapshots that are being written part by part.
    private var unfinished: [SnapshotFileWriter] = []
    /// The next batch starts a new segment, however small the current one is.
    private var isSegmentClosed = false
    /// The machine's current boot.
    private let machine: MachineBoot
    /// The log may lack entries that the node acknowledged.
    private var mayLackTail: Bool
    /// Nil until a boot has been claimed.
    var bootFile: BootFile?

    private var segment: UInt64 { segments[segments.count - 1].number }

    /// Creates a writer that continues where `replay` ended, before `fillBytes` of fill. Everything
    /// before `end` must be durable by the time it is used.
    init(
        identity: DirectoryIdentity, mark: SyncMark, segmentLimit: Int, segments: [Segment],
        guarded: Int, fillBytes: Int, replay: LogReplay, pendingStart: SnapshotPoint?,
        snapshots: [LogIndex]
    ) {
        precondition(!segments.isEmpty, "a log must have a segment")
        let length = mark.position.offset
        machine = mark.machine
        mayLackTail = mark.mayLackTail
        self.identity = identity
        lastSync = mark.position
        self.segmentLimit = max(segmentLimit, SegmentHeader.size)
        self.segments = segments
        let number = segments[segments.count - 1].number
        name = DataFile.logName(number)
        segmentSeed = LogFormat.seed(incarnation: identity.incarnation, segment: number)
        offset = length
        syncedOffset = length
        guardedOffset = guarded
        recordedOffset = guarded
        contentEnd = length
        fill = LogFill(fileLength: length + fillBytes)
        tail = replay.tail
        files = replay.files
        self.pendingStart = pendingStart
        self.snapshots = snapshots
    }

    /// Sets how much of the last segment is filled at a time (`LogFill`). At first, nothing is.
    package mutating func fillAhead(bytes: Int) { fill.stepBytes = bytes }

    /// Appends the writes, in order, as one batch, which survives a crash entirely or not at all.
    ///
    /// Writes that are too large for one batch are split, because a peer controls how many entries
    /// arrive at once. A crash may keep only a prefix of these batches, which leaves the log as if
    /// fewer entries had been appended. An entry must not leave a gap or precede the log's start.
    public mutating func append(_ writes: [LogWrite]) -> [FileOperation] {
        let (count, length) = LogWriter.measure(writes)
        if writes.contains(where: \.endsRepair) { mayLackTail = false }
        guard count > 0 else { return [] }
        let operations =
            length > batchLimit
            ? parts(of: writes).flatMap { appendBatch($0) } : appendBatch(writes)
        let needsGuard = writes.contains { write in
            write.hardState != nil || write.entries.contains { $0.kind == .membership }
        }
        guard needsGuard else { return operations }
        return operations + [.sync(name)] + appendBatch([], afterSync: true)
    }

    /// Appends an empty batch that records the synced offset. Once it is synced, damage to any
    /// earlier byte is distinguishable from a torn tail. Call it on clean shutdown.
    ///
    /// It also removes the fill, unless the disk is so short of space that the next start may need it.
    public mutating func seal() -> [FileOperation] {
        let step = exchange(&fill.stepBytes, with: 0)
        defer { fill.stepBytes = step }
        let needsSeal = recordedOffset < contentEnd && syncedOffset >= contentEnd
        let operations = needsSeal ? appendBatch([]) : []
        return step > 0 ? operations + fill.remove(from: name, after: offset) : operations
    }

    /// Writes and syncs the first batch after a restart. It records that everything recovered is
    /// durable, and carries the pending start record. Its boot is newer than that of any remnant of
    /// a truncated tail after it.
    mutating func open() -> [FileOperation] {
        let operations = appendBatch([]) + syncOperations
        synced(through: end)
        return operations
    }

    /// The operations that make everything up to `end` durable and record that in the sync mark.
    public var syncOperations: [FileOperation] {
        var operations: [FileOperation] = []
        operations.reserveCapacity(2)
        addSync(to: &operations)
        return operations
    }

    /// Appends `syncOperations`.
    package func addSync(to operations: inout [FileOperation]) {
        // A trailing empty batch holds no data, so the mark does not cover it.
        let position = LogPosition(segment: segment, offset: contentEnd)
        let mark = SyncMark(machine: machine, position: position, mayLackTail: mayLackTail)
        operations.append(.sync(name))
        operations.append(mark.overwriteOperation)
    }

    /// Records the completion of a sync that started when `end` was `position`.
    public mutating func synced(through position: LogPosition) {
        precondition(position <= end, "what was not written cannot be synced")
        lastSync = max(lastSync, position)
        guard position.segment == segment, position.offset > syncedOffset else { return }
        syncedOffset = position.offset
        if syncedOffset == offset { guardedOffset = recordedOffset }
    }

    /// The operations that save a snapshot. Call `saved` when they complete.
    public func save(_ snapshot: Snapshot) -> SnapshotOperations {
        SnapshotOperations(snapshot, incarnation: incarnation)
    }

    /// Records that the snapshot at `index` is durable under its final name.
    public mutating func saved(_ index: LogIndex) {
        guard !snapshots.contains(index) else { return }
        let position = snapshots.firstIndex { $0 > index } ?? snapshots.count
        snapshots.insert(index, at: position)
    }

    /// Like `saved(_:)` with its index, for a snapshot whose chunks will be read back.
    public mutating func saved(_ snapshot: Snapshot) {
        if snapshot.stored == nil { files.add(snapshot) }
        saved(snapshot.point.index)
    }

    /// The operations that append a part to an unfinished snapshot.
    public mutating func write(_ part: SnapshotPart) -> [FileOperation] {
        let isReplacement = part.number == 0 && unfinished.contains { $0.source == part.source }
        if part.number == 0 {
            unfinished.removeAll { $0.source == part.source }
            unfinished.append(SnapshotFileWriter(part.source, part.point, incarnation: incarnation))
        }
        let position = position(of: part.source)
        var operations = unfinished[position].write(part)
        // The new file may need the space of the old one, which is free only once that is durable.
        if isReplacement { operations.insert(.syncDirectory, at: 1) }
        return operations
    }

    /// Replaces the first chunk of the unfinished local snapshot when that is finished.
    public mutating func replaceFirstChunk(with chunk: [UInt8]) {
        let position = position(of: .local)
        unfinished[position].replaceFirstChunk(with: chunk)
    }

    /// The operations that save a snapshot whose parts are all written. Call `saved` when they
    /// complete.
    package mutating func finish(_ snapshot: Snapshot) -> [FileOperation] {
        let file = unfinished.remove(at: position(of: snapshot.stored?.source))
        files.add(file.layout)
        return file.finish(snapshot)
    }

    /// The operations that delete an unfinished snapshot.
    public mutating func discard(_ source: SnapshotSource) -> [FileOperation] {
        [.delete(unfinished.remove(at: position(of: source)).name), .syncDirectory]
    }

    private func position(of source: SnapshotSource?) -> Int {
        guard let position = unfinished.firstIndex(where: { $0.source == source }) else {
            preconditionFailure("no such snapshot is being written")
        }
        return position
    }

    /// Makes the next batch start a new segment, so that a compaction can delete all entries so far.
    /// Returns the index through which it must compact.
    public mutating func closeSegment() -> LogIndex {
        isSegmentClosed = true
        return segments.map(\.highestIndex).max() ?? .zero
    }

    /// The operations that delete the oldest segments that have no entry after `index`, and all
    /// snapshots but the latest and those in `kept`. A snapshot at or after `index` must be durable.
    ///
    /// A segment is judged by the highest index ever written to it, even if that entry was later
    /// replaced, because the replacement may not be durable yet.
    public mutating func compact(through index: LogIndex, keeping kept: [LogIndex] = [])
        -> [FileOperation]
    {
        guard let newest = snapshots.last, newest >= index else {
            preconditionFailure("only a durable snapshot allows compaction through \(index)")
        }
        let covered = segments.dropLast().prefix { $0.highestIndex <= index }.count
        guard covered > 0 || snapshots.count > 1 else { return [] }
        var operations = segments.prefix(covered).map {
            FileOperation.delete(DataFile.logName($0.number))
        }
        let deleted = snapshots.dropLast().filter { !kept.contains($0) }
        operations += deleted.map { .delete(DataFile.snapshotName($0)) }
        operations.append(.syncDirectory)
        segments.removeFirst(covered)
        snapshots.removeAll { deleted.contains($0) }
        saving = saving.map { $0.flatMap { deleted.contains($0) ? nil : $0 } }
        files.remove(segmentsBefore: segments[0].number, snapshots: deleted)
        return operations
    }

    // MARK: Batches

    /// Splits the writes into groups of at most `batchLimit` bytes. A larger entry gets its own
    /// group.
    private func parts(of writes: [LogWrite]) -> [[LogWrite]] {
        var parts: [[LogWrite]] = []
        var part: [LogWrite] = []
        var length = 0
        for write in writes {
            part.append(
                LogWrite(hardState: write.hardState, startAfter: write.startAfter, entries: []))
            for entry in write.entries {
                let size =
                    LogFormat.recordHeaderSize + LogFormat.entryHeaderSize + entry.payload.count
                if length + size > batchLimit, length > 0 {
                    parts.append(part)
                    part = [LogWrite(entries: [])]
                    length = 0
                }
                part[part.count - 1].entries.append(entry)
                length += size
            }
        }
        parts.append(part)
        return parts
    }

    private static func measure(_ writes: [LogWrite]) -> (count: Int, length: Int) {
        var count = 0
        var length = 0
        for write in writes {
            if write.hardState != nil {
                count += 1
                length += LogFormat.recordHeaderSize + LogFormat.hardStateSize
            }
            if write.startAfter != nil {
                count += 1
                length += LogFormat.recordHeaderSize + LogFormat.startSize
            }
            count += write.entries.count
            length += write.entries.count * (LogFormat.recordHeaderSize + LogFormat.entryHeaderSize)
            for entry in write.entries { length += entry.payload.count }
        }
        return (count, length)
    }

    /// Pass `afterSync` if the operations before this batch sync everything written so far.
    private mutating func appendBatch(
        _ writes: [LogWrite], afterSync: Bool = false
    ) -> [FileOperation] {
        var operations = offset >= segmentLimit || isSegmentClosed ? beginSegment() : []
        var (count, length) = LogWriter.measure(writes)
        if pendingStart != nil {
            count += 1
            length += LogFormat.recordHeaderSize + LogFormat.startSize
        }
        precondition(length <= LogFormat.maximumBatchSize, "a batch of \(length) bytes is too long")
        let size = LogFormat.batchSize + length
        let synced = afterSync ? offset : syncedOffset
        let header = BatchHeader(
            boot: boot, number: tail.nextBatch, synced: synced, length: length, count: count)
        var bytes: [UInt8] = []
        bytes.append(atMost: size) { cursor in
            var encoder = BatchEncoder(fileOffset: offset, segmentSeed: segmentSeed)
            encoder.write(header, to: &cursor)
            if let pendingStart { encoder.write(pendingStart, to: &cursor) }
            for write in writes {
                if let hardState = write.hardState { encoder.write(hardState, to: &cursor) }
                if let point = write.startAfter { encoder.write(point, to: &cursor) }
                for entry in write.entries { encoder.write(entry, to: &cursor) }
            }
        }
        precondition(bytes.count == size, "the batch differs from its computed size")
        updateTail(writes)
        tail.nextBatch += 1
        recordedOffset = synced
        // Reserve capacity for the sync operations that follow.
        operations.reserveCapacity(operations.count + 3)
        fill.write(
            bytes, to: name, at: offset, limit: segmentLimit, pattern: fillPattern,
            into: &operations)
        offset += size
        if count > 0 { contentEnd = offset }
        return operations
    }

    /// Updates `tail` and `files` to the state that a replay would reach after the batch at `offset`.
    private mutating func updateTail(_ writes: [LogWrite]) {
        let seed = LogFormat.seed(segmentSeed, boot: boot, batch: tail.nextBatch)
        let segment = segment
        var record = offset + LogFormat.batchSize
        if let point = pendingStart {
            resetTail(after: point)
            record += LogFormat.recordHeaderSize + LogFormat.startSize
        }
        pendingStart = nil
        for write in writes {
            if let hardState = write.hardState {
                tail.hardState = hardState
                record += LogFormat.recordHeaderSize + LogFormat.hardStateSize
            }
            if let point = write.startAfter {
                resetTail(after: point)
                record += LogFormat.recordHeaderSize + LogFormat.startSize
            }
            for entry in write.entries {
                precondition(
                    entry.index <= tail.end.index.next && entry.index > tail.start.index,
                    "entry \(entry.index) does not fit a log of \(tail.start.index)...\(tail.end.index)"
                )
                precondition(
                    !entry.isEvicted, "entry \(entry.index) is written without its payload")
                let start = record
                record +=
                    LogFormat.recordHeaderSize + LogFormat.entryHeaderSize + entry.payload.count
                files.add(entry.index, segment: segment, record: start..<record, seed: seed)
                tail.end = SnapshotPoint(index: entry.index, term: entry.term)
                let current = segments.count - 1
                segments[current].highestIndex = max(segments[current].highestIndex, entry.index)
            }
        }
    }

    private mutating func resetTail(after point: SnapshotPoint) {
        precondition(point.index >= tail.start.index, "the log's start must not decrease")
        tail.start = point
        tail.end = point
        files.removeEntries()
    }

    /// Syncs the current segment and starts the next.
    private mutating func beginSegment() -> [FileOperation] {
        var operations = fill.remove(from: name, after: offset)
        if syncedOffset < offset || !operations.isEmpty { operations.append(.sync(name)) }
        let number = segment + 1
        let header = SegmentHeader(
            incarnation: incarnation, segment: number, boot: boot, tail: tail,
            previousLength: offset)
        segments.append(Segment(number: number, highestIndex: .zero))
        name = DataFile.logName(number)
        segmentSeed = LogFormat.seed(incarnation: incarnation, segment: number)
        offset = SegmentHeader.size
        fill.fileLength = offset
        syncedOffset = offset
        guardedOffset = 0
        recordedOffset = 0
        contentEnd = 0
        isSegmentClosed = false
        return operations + LogWriter.createOperations(header)
    }

    /// Creates a segment and makes its header and directory entry durable before any batch follows.
    static func createOperations(_ header: SegmentHeader) -> [FileOperation] {
        let name = DataFile.logName(header.segment)
        return [
            .create(name), .append(name, header.encoded()), .sync(name), .syncDirectory,
        ]
    }
}

extension LogWriter {
    package func checkInvariants(_ check: inout Invariants) {
        check("only written bytes are synced", syncedOffset <= offset)
        check("the log ends within its file", offset <= fill.fileLength)
        check("only synced bytes are guarded", guardedOffset <= syncedOffset)
        check("no mark points beyond the segment", max(recordedOffset, contentEnd) <= offset)
        check("the log does not end before its start", tail.start.index <= tail.end.index)
        for (older, newer) in zip(segments, segments.dropFirst()) {
            check("segments are in order", older.number < newer.number)
        }
        for (older, newer) in zip(snapshots, snapshots.dropFirst()) {
            check("snapshots are in order", older < newer)
        }
        files.checkInvariants(&check, firstSegment: segments[0].number, end: end)
    }
}
