/// Rebuilds a node's hard state and entries from its log segments, oldest first. Used by
/// `DataDirectory.recover`.
///
/// A batch is accepted if it is complete and next in sequence. Anything after the last such batch
/// of a segment is damage, except for the last segment's `LogFill`. The rule in `LogFormat` decides
/// whether damage is a torn tail or corruption.
struct LogReplay: Equatable {
    private(set) var tail = LogTail()
    /// The surviving entries, which are consecutive and start after `base`.
    private(set) var entries: [Entry] = []
    private(set) var base = LogIndex.zero
    /// The log's last index at the point where replay began. Earlier entries were in deleted
    /// segments.
    private(set) var initialIndex = LogIndex.zero
    /// The term at `base`; nil if it was in a segment that was deleted.
    private(set) var baseTerm: Term? = Term.zero
    /// The highest synced offset recorded by any batch of the last segment read.
    private(set) var recordedSyncOffset = 0
    /// The highest index ever written to the last segment read.
    private(set) var highestIndex = LogIndex.zero
    /// The lowest index of an entry in any segment, including replaced ones.
    private(set) var lowestIndex: LogIndex?
    /// Where the surviving entries are.
    private(set) var files: FileIndex

    /// The segment that is being read, and the CRC seed of its current batch.
    private var segment: UInt64 = 0
    private var batchSeed: UInt32 = 0
    private var boot = Boot(0)
    private var previousLength: Int?
    private let identity: DirectoryIdentity
    /// The snapshot covers the entries through this index, so their payloads are not kept.
    private let snapshotIndex: LogIndex
    private let evictsPayloads: Bool

    /// The first byte of a command of cluster version 1. A node inspects those when it starts.
    private static let firstVersionCommand: UInt8 = 1

    init(
        identity: DirectoryIdentity, snapshotIndex: LogIndex, segmentLimit: Int,
        evictsPayloads: Bool
    ) {
        files = FileIndex(incarnation: identity.incarnation, segmentLimit: segmentLimit)
        self.evictsPayloads = evictsPayloads
        self.identity = identity
        self.snapshotIndex = snapshotIndex
    }

    /// The result of reading a segment.
    enum Outcome: Equatable {
        /// The segment is valid up to `length`, and torn from there up to `written`. The rest is fill.
        /// `isUnfinished` says that the torn bytes were certainly never synced.
        case read(length: Int, written: Int, isUnfinished: Bool)
        /// The segment was created but never used: even its header is incomplete. The replay state
        /// is unchanged.
        case unused
    }

    /// Reads one segment; only the last one may end in a torn tail.
    mutating func read(
        _ file: String, number: UInt64, _ bytes: [UInt8], isLast: Bool
    ) throws(RecoveryError) -> Outcome {
        let seed = LogFormat.seed(incarnation: identity.incarnation, segment: number)
        let header: SegmentHeader
        do {
            header = try SegmentHeader(decoding: bytes)
        } catch .version(let version) {
            throw .unsupportedVersion(file: file, version: version)
        } catch {
            // The header is synced before a batch is written, so any batch proves corruption.
            guard isLast, LogReplay.findSyncProof(of: 0, in: bytes, from: 0, seed: seed) == nil
            else { throw .corrupt(file: file, offset: 0, reason: .header) }
            return .unused
        }
        try applyHeader(header, file: file, number: number)
        recordedSyncOffset = 0
        highestIndex = .zero
        segment = number
        var offset = SegmentHeader.size
        while offset < bytes.count {
            guard let batch = try nextBatch(file, bytes, at: offset, seed: seed) else {
                guard isLast,
                    LogReplay.findSyncProof(of: offset, in: bytes, from: offset + 1, seed: seed)
                        == nil
                else { throw .corrupt(file: file, offset: offset, reason: .batch) }
                break
            }
            batchSeed = LogFormat.seed(seed, boot: batch.boot, batch: batch.number)
            try apply(batch, file, bytes, at: offset)
            offset += LogFormat.batchSize + batch.length
        }
        previousLength = offset
        let fill = FillPattern(seed: seed)
        // Without its header, a batch counts as the shortest one that has a record.
        let records =
            BatchHeader(bytes, at: offset, segmentSeed: seed)?.length ?? LogFormat.recordHeaderSize
        return .read(
            length: offset, written: fill.writtenLength(of: bytes, after: offset),
            isUnfinished: fill.isUnfinished(
                offset..<offset + LogFormat.batchSize + records, in: bytes))
    }

    /// Initializes the state from the first segment's header, and checks each later header against
    /// the state replayed so far.
    private mutating func applyHeader(
        _ header: SegmentHeader, file: String, number: UInt64
    ) throws(RecoveryError) {
        guard header.incarnation == identity.incarnation else {
            throw .foreignDirectory(file: file, found: header.incarnation)
        }
        guard header.segment == number else {
            throw .corrupt(file: file, offset: 0, reason: .misplaced)
        }
        guard header.boot <= identity.boot else {
            throw .corrupt(file: file, offset: 0, reason: .bootWentBack)
        }
        if let previousLength {
            guard header.previousLength == previousLength, header.tail == tail, header.boot >= boot
            else { throw .corrupt(file: file, offset: 0, reason: .chain) }
        } else {
            tail = header.tail
            initialIndex = tail.end.index
            base = tail.end.index
            baseTerm = tail.end.term
        }
        boot = header.boot
    }

    /// The header of the batch at `offset`, if that batch is complete and next in sequence.
    private func nextBatch(
        _ file: String, _ bytes: [UInt8], at offset: Int, seed: UInt32
    ) throws(RecoveryError) -> BatchHeader? {
        guard let batch = BatchHeader(bytes, at: offset, segmentSeed: seed) else { return nil }
        guard batch.boot <= identity.boot else {
            throw .corrupt(file: file, offset: offset, reason: .bootWentBack)
        }
        guard batch.number == tail.nextBatch, batch.boot >= boot else { return nil }
        let end = offset + LogFormat.batchSize + batch.length
        guard end <= bytes.count else { return nil }
        let recordSeed = LogFormat.seed(seed, boot: batch.boot, batch: batch.number)
        var record = offset + LogFormat.batchSize
        var count = 0
        while record < end {
            guard record + LogFormat.recordHeaderSize <= end,
                case let content = Int(bytes.load32(at: record + 4)),
                content <= end - record - LogFormat.recordHeaderSize,
                LogFormat.verifies(bytes, at: record, content: content, seed: recordSeed)
            else { return nil }
            record += LogFormat.recordHeaderSize + content
            count += 1
        }
        guard count == batch.count else { return nil }
        guard batch.synced <= offset, batch.synced >= SegmentHeader.size else {
            throw .corrupt(file: file, offset: offset, reason: .malformed)
        }
        return batch
    }

    /// Searches from `from` for a valid batch record that proves that the byte at `offset` was
    /// synced. Returns the record's offset, or nil.
    ///
    /// Records from earlier boots also count: they were true when written, and synced data is never
    /// rewritten.
    private static func findSyncProof(
        of offset: Int, in bytes: [UInt8], from: Int, seed: UInt32
    ) -> Int? {
        let type = LogFormat.RecordType.batch.rawValue
        var candidate = from
        while candidate + LogFormat.batchSize <= bytes.count {
            if bytes[candidate + 8] == type,
                let batch = BatchHeader(bytes, at: candidate, segmentSeed: seed),
                batch.synced > offset
            {
                return candidate
            }
            candidate += 1
        }
        return nil
    }

    /// Returns the entries after `index`, without copying them. The replay keeps none.
    mutating func takeEntries(after index: LogIndex) -> [Entry] {
        entries.removeFirst(index - base)
        return exchange(&entries, with: [])
    }

    // MARK: Records

    private mutating func apply(
        _ batch: BatchHeader, _ file: String, _ bytes: [UInt8], at offset: Int
    ) throws(RecoveryError) {
        tail.nextBatch += 1
        boot = batch.boot
        recordedSyncOffset = max(recordedSyncOffset, batch.synced)
        var record = offset + LogFormat.batchSize
        for _ in 0..<batch.count {
            let content = record + LogFormat.recordHeaderSize
            let end = content + Int(bytes.load32(at: record + 4))
            if let reason = applyRecord(bytes, type: bytes[record + 8], content..<end) {
                throw .corrupt(file: file, offset: record, reason: reason)
            }
            record = end
        }
    }

    /// Applies a record with a valid checksum. Returns the damage if its content is invalid.
    private mutating func applyRecord(
        _ bytes: [UInt8], type: UInt8, _ content: Range<Int>
    ) -> Damage? {
        let start = content.lowerBound
        switch LogFormat.RecordType(rawValue: type) {
        case .hardState:
            guard content.count == LogFormat.hardStateSize else { return .malformed }
            let voted = bytes[start + 8] != 0
            let new = HardState(
                term: Term(bytes.load64(at: start)),
                vote: voted ? NodeID(bytes.load32(at: start + 9)) : nil)
            guard new.term.rawValue < LogFormat.numberLimit else { return .malformed }
            guard new.term >= tail.hardState.term else { return .termWentBack }
            tail.hardState = new
        case .start:
            guard content.count == LogFormat.startSize else { return .malformed }
            let point = SnapshotPoint(
                index: LogIndex(bytes.load64(at: start)),
                term: Term(bytes.load64(at: start + 8)))
            guard point.index.rawValue < LogFormat.numberLimit,
                point.term.rawValue < LogFormat.numberLimit
            else { return .malformed }
            guard point.index >= tail.start.index else { return .order }
            tail.start = point
            tail.end = point
            base = point.index
            baseTerm = point.term
            entries.removeAll()
            files.removeEntries()
        case .entry:
            guard content.count >= LogFormat.entryHeaderSize,
                let kind = EntryKind(rawValue: bytes[start + 24])
                    ?? EntryKind(ofVersion1: bytes[start + 24])
            else { return .malformed }
            let index = LogIndex(bytes.load64(at: start))
            let term = Term(bytes.load64(at: start + 8))
            guard term.rawValue < LogFormat.numberLimit else { return .malformed }
            let payload = bytes[start + LogFormat.entryHeaderSize..<content.upperBound]
            let isKept =
                !evictsPayloads || kind != .command || payload.first == Self.firstVersionCommand
            var entry = Entry(
                index: index, term: term,
                stamp: ClusterTime(nanoseconds: Int64(bitPattern: bytes.load64(at: start + 16))),
                kind: kind, payload: index > snapshotIndex && isKept ? Array(payload) : [])
            if !isKept { entry = entry.evicted(payloadSize: payload.count) }
            if let damage = append(entry) { return damage }
            let record = start - LogFormat.recordHeaderSize..<content.upperBound
            files.add(index, segment: segment, record: record, seed: batchSeed)
        case .batch, nil:
            return .malformed
        }
        return nil
    }

    /// Appends an entry. An existing entry with the same index is replaced, along with all later
    /// ones.
    private mutating func append(_ entry: Entry) -> Damage? {
        guard entry.index > tail.start.index, entry.index.rawValue - 1 <= tail.end.index.rawValue
        else { return .order }
        if entry.index <= base {
            // This happens only if the replaced entries were in segments that have been deleted.
            entries.removeAll()
            base = entry.index.previous
            baseTerm = nil
        } else {
            let kept = entry.index - base - 1
            if kept < entries.count { entries.removeLast(entries.count - kept) }
        }
        if let before = entries.last?.term ?? baseTerm, entry.term < before { return .order }
        entries.append(entry)
        tail.end = SnapshotPoint(index: entry.index, term: entry.term)
        highestIndex = max(highestIndex, entry.index)
        lowestIndex = min(lowestIndex ?? entry.index, entry.index)
        return nil
    }
}

extension EntryKind {
    /// Kind 5 changed history limits and exists only in version 1. It is decoded as a `noop`, and
    /// its payload distinguishes it from other `noop` entries, which have none.
    fileprivate init?(ofVersion1 byte: UInt8) {
        guard byte == 5 else { return nil }
        self = .noop
    }
}
