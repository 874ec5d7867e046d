/// A kind of corruption in a file.
public enum Damage: String, Equatable, Sendable {
    /// A header fails verification.
    case header = "its header is damaged"
    /// A batch fails verification, and later data proves that it had been synced.
    case batch = "a record that was synced is damaged"
    /// A valid file or record is in the wrong location.
    case misplaced = "its content belongs to a different file"
    /// A segment's header does not match the end of the previous segment.
    case chain = "it does not continue the file before it"
    /// A record has a valid checksum but invalid content.
    case malformed = "a record is malformed"
    case termWentBack = "the term decreases"
    /// An entry or start record is inconsistent with the preceding records.
    case order = "an entry does not follow the ones before it"
    /// The log was written by a later boot than the identity file records.
    case bootWentBack = "the identity file is older than the log"
    /// The index of the packs was written before the newest snapshot.
    case outdated = "it is older than the snapshot"
    /// The log ends before the position to which it was synced.
    case shortened = "synced records are missing after this offset"
    /// The file is too short or too long.
    case length = "its length is wrong"
    /// A snapshot chunk fails verification.
    case chunk = "a chunk is damaged"
    /// A snapshot's trailer fails verification.
    case trailer = "its trailer is damaged"
    case missing = "it is missing"
    /// The snapshot and the log have different terms for the same index.
    case disagreement = "the log and the snapshot disagree"
}

/// The reason that a data directory is unusable. The node refuses to start and modifies no data.
public enum RecoveryError: Error, Equatable, Sendable {
    /// Durable data is damaged.
    case corrupt(file: String, offset: Int, reason: Damage)
    /// The latest snapshot is corrupt. It is never treated as absent.
    case snapshotCorrupt(file: String, offset: Int, reason: Damage)
    /// A file belongs to a different data directory.
    case foreignDirectory(file: String, found: Incarnation)
    /// The data directory belongs to a different node.
    case foreignNode(NodeID)
    /// Entries between the snapshot and the log are missing.
    case gap(snapshot: LogIndex, log: LogIndex)
    /// A newer release wrote the file.
    case unsupportedVersion(file: String, version: UInt32)
    /// The driver could not read the file.
    case unreadable(file: String)
}

extension RecoveryError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .corrupt(let file, let offset, let reason):
            "\(file) is corrupt at byte \(offset): \(reason.rawValue)"
        case .snapshotCorrupt(let file, let offset, let reason):
            "snapshot \(file) is corrupt at byte \(offset): \(reason.rawValue)"
        case .foreignDirectory(let file, let found):
            "\(file) belongs to another data directory (incarnation \(found.rawValue))"
        case .foreignNode(let node):
            "the data directory belongs to \(node)"
        case .gap(let snapshot, let log):
            "entries are missing: the snapshot ends at index \(snapshot.rawValue)"
                + " and the log continues after \(log.rawValue)"
        case .unsupportedVersion(let file, let version):
            "\(file) has format version \(version), this program knows \(FileHeader.version)"
        case .unreadable(let file):
            "\(file) cannot be read"
        }
    }
}

/// What to do if damage at the end of the log may have affected acknowledged entries.
public enum LostTailPolicy: Sendable {
    /// Truncate the log and recover the lost entries from the other nodes. Until then, the node's
    /// vote is restricted (`Raft+Repair.swift`).
    case repairFromPeers
    /// Refuse to start if the damaged data was definitely acknowledged. For a single-node cluster,
    /// which has no other copy.
    case refuse
    /// Truncate the log and accept the loss, at the operator's request.
    case accept
}

/// The state recovered from a data directory, and the operations that must run before it is used.
public struct RecoveryResult: Equatable, Sendable {
    /// The state that the node starts from.
    public var durable: DurableState
    /// Truncate a torn tail, delete leftover files, sync what was read, increment the boot counter
    /// and write the first batch. All must complete before `durable` is used or anything is
    /// appended.
    public var operations: [FileOperation]
    /// The writer that continues the log.
    public var writer: LogWriter
    public var identity: DirectoryIdentity
    /// True if data after the last complete batch is truncated. That data was never acknowledged,
    /// unless `durable.mayLackTail` is set.
    public var tornTail: Bool
    /// See `StorageResult.compacted`.
    public var compactedThrough = LogIndex.zero
    public var packIndexFault: PackIndex.Fault?
    public var bootRecord = BootRecord(claimed: Boot(0))
    /// The current boot.
    public var boot: Boot { identity.boot }
}

extension DataDirectory {
    /// Recovers the state in a data directory. Returns nil if the directory is new and must be
    /// formatted.
    ///
    /// - `names`: all file names in the directory, in any order. Unknown files are ignored.
    /// - `incarnation`, `node`: the values that the identity file must have, if known.
    /// - `segmentLimit`: the size at which the log starts a new segment, in bytes.
    /// - `machine`: the machine's current boot, if known.
    /// - `lostTail`: what to do if damage may have affected acknowledged entries.
    /// - `evictsPayloads`: leave the payloads of commands on disk, for a node that can read them.
    /// - `files`: reads the snapshot in parts, instead of `read`.
    /// - `read`: returns a file's content, or nil if it is unreadable. It is called for one file at
    ///   a time, so only one has to be in memory.
    public static func recover(
        names: [String], incarnation: Incarnation? = nil, node: NodeID? = nil,
        segmentLimit: Int = LogWriter.defaultSegmentLimit, machine: MachineBoot? = nil,
        lostTail: LostTailPolicy = .repairFromPeers, evictsPayloads: Bool = false,
        files: (any FileSource)? = nil, read: (String) -> [UInt8]?
    ) throws(RecoveryError) -> RecoveryResult? {
        let listing = Listing(names)
        guard listing.hasIdentity else {
            if listing.segments.isEmpty && listing.snapshots.isEmpty { return nil }
            throw .corrupt(file: DataFile.identityName, offset: 0, reason: .missing)
        }
        func content(_ file: String) throws(RecoveryError) -> [UInt8] {
            guard let bytes = read(file) else { throw .unreadable(file: file) }
            return bytes
        }
        let identity = try DirectoryIdentity(decoding: try content(DataFile.identityName))
        if let incarnation, identity.incarnation != incarnation {
            throw .foreignDirectory(file: DataFile.identityName, found: identity.incarnation)
        }
        if let node, identity.node.number != node.number { throw .foreignNode(identity.node) }

        func readSnapshot(_ file: String) throws(RecoveryError) -> Snapshot {
            let incarnation = identity.incarnation
            guard let files else {
                return try Snapshot(
                    decoding: try content(file), file: file, incarnation: incarnation)
            }
            guard let length = files.length(of: file) else { throw .unreadable(file: file) }
            return try Snapshot(file: file, length: length, incarnation: incarnation) {
                files.read(file, $0)
            }
        }
        var snapshot: Snapshot?
        if let newest = listing.snapshots.last {
            snapshot = try readSnapshot(DataFile.snapshotName(newest))
        }
        var recovery = DirectoryRecovery(
            listing: listing, identity: identity, snapshot: snapshot, segmentLimit: segmentLimit,
            machine: machine, lostTail: lostTail,
            replay: LogReplay(
                identity: identity, snapshotIndex: snapshot?.point.index ?? .zero,
                segmentLimit: segmentLimit, evictsPayloads: evictsPayloads))
        if listing.hasSyncMark {
            recovery.setSyncMark(SyncMark(decoding: try content(DataFile.syncMarkName)))
        }
        var result = try recovery.readLog(content)
        var packs = PackIndex(packLimit: 2 * segmentLimit)
        let chunks = snapshot?.chunks ?? []
        let (operations, fault) = try packs.recover(
            names: names, snapshot: snapshot?.point.index ?? .zero,
            manifest: BlockManifest.names(inChunks: chunks.count) { chunks[$0] }, read: read)
        // Starting would free the blocks, and the same mistake may have struck every member.
        if case .lost(let reason) = fault, lostTail != .accept {
            throw .corrupt(file: PackIndex.fileName, offset: 0, reason: reason)
        }
        result.operations += operations
        result.packIndexFault = fault
        result.writer.files.packs = packs
        result.recoverBootRecord(names: names)
        return result
    }
}

/// The files of a data directory, grouped by kind.
private struct Listing {
    var hasIdentity = false
    var hasSyncMark = false
    /// The consecutive segments that end with the newest one, in ascending order.
    var segments: [UInt64] = []
    /// Segments before a gap, whose deletion was interrupted by a crash.
    var orphanedSegments: [UInt64] = []
    var snapshots: [LogIndex] = []
    var temporaries: [String] = []

    init(_ names: [String]) {
        for name in names.sorted() {
            switch DataFile(name: name) {
            case .identity: hasIdentity = true
            case .syncMark: hasSyncMark = true
            case .log(let number): segments.append(number)
            case .snapshot(let index): snapshots.append(index)
            case .temporary: temporaries.append(name)
            case .blocks, .other: break
            }
        }
        segments.sort()
        snapshots.sort()
        var first = max(segments.count - 1, 0)
        while first > 0, segments[first - 1] == segments[first] - 1 { first -= 1 }
        orphanedSegments = Array(segments[..<first])
        segments.removeFirst(first)
    }
}

/// The state of one recovery, which reads the segments oldest first.
private struct DirectoryRecovery {
    let listing: Listing
    let identity: DirectoryIdentity
    let snapshot: Snapshot?
    let segmentLimit: Int
    let machine: MachineBoot?
    let lostTail: LostTailPolicy
    var replay: LogReplay
    var segments: [LogWriter.Segment] = []
    var mark: SyncMark?
    /// The end of the last complete batch in the last segment.
    var length = 0
    /// The length of the last segment without its fill.
    var writtenLength = 0
    /// The size of the fill that the last segment keeps.
    var fillBytes = 0
    /// The operations that remove what a crash left incomplete.
    var cleanupOperations: [FileOperation] = []
    var tornTail = false
    /// The torn tail may also be damage to a batch that was synced.
    var mayBeDamaged = false
    var mayLackTail = false

    /// If the mark is damaged (nil), assume the worst: it may have recorded that entries are
    /// missing.
    mutating func setSyncMark(_ mark: SyncMark?) {
        self.mark = mark
        mayLackTail = mark?.mayLackTail ?? true
    }

    private var nextIdentity: DirectoryIdentity {
        var nextIdentity = identity
        nextIdentity.boot = Boot(identity.boot.rawValue + 1)
        return nextIdentity
    }

    mutating func readLog(
        _ content: (String) throws(RecoveryError) -> [UInt8]
    ) throws(RecoveryError) -> RecoveryResult {
        guard !listing.segments.isEmpty else { return try firstBoot() }
        for number in listing.segments {
            if let fresh = try readSegment(number, try content(DataFile.logName(number))) {
                return fresh
            }
        }
        return try finish()
    }

    /// Creates the log on the first boot of a formatted directory. On any later boot, a missing log
    /// is corruption.
    mutating func firstBoot() throws(RecoveryError) -> RecoveryResult {
        guard identity.boot == Boot(0), snapshot == nil else {
            throw .corrupt(file: DataFile.logName(1), offset: 0, reason: .missing)
        }
        let header = SegmentHeader(
            incarnation: identity.incarnation, segment: 1, boot: identity.boot, tail: LogTail(),
            previousLength: 0)
        mayLackTail = false
        let mark = newMark(LogPosition(segment: 1, offset: SegmentHeader.size))
        // The identity file must be durable before there is a log.
        let operations =
            deletions + [.syncDirectory] + LogWriter.createOperations(header)
            + mark.saveOperations()
            + nextIdentity.saveOperations()
        let writer = LogWriter(
            identity: nextIdentity, mark: mark, segmentLimit: segmentLimit,
            segments: [LogWriter.Segment(number: 1, highestIndex: .zero)], guarded: 0,
            fillBytes: 0, replay: replay, pendingStart: nil, snapshots: [])
        return RecoveryResult(
            durable: DurableState(), operations: operations, writer: writer, identity: nextIdentity,
            tornTail: false)
    }

    /// Replays a segment. Returns a result only if the log turns out to be unused, in which case
    /// this counts as the first boot.
    mutating func readSegment(_ number: UInt64, _ bytes: [UInt8]) throws(RecoveryError)
        -> RecoveryResult?
    {
        let file = DataFile.logName(number)
        let isLast = number == listing.segments.last
        switch try replay.read(file, number: number, bytes, isLast: isLast) {
        case .read(let length, let written, let isUnfinished):
            segments.append(LogWriter.Segment(number: number, highestIndex: replay.highestIndex))
            self.length = length
            writtenLength = written
            if written > length {
                cleanupOperations.append(.truncate(file, length: length))
                tornTail = true
                mayBeDamaged = !isUnfinished
            } else {
                fillBytes = bytes.count - length
            }
        case .unused where !segments.isEmpty:
            cleanupOperations.append(.delete(file))
        case .unused:
            guard number == 1, identity.boot == Boot(0) else {
                throw .corrupt(file: file, offset: 0, reason: .header)
            }
            return try firstBoot()
        }
        return nil
    }

    /// Combines the log with the snapshot.
    mutating func finish() throws(RecoveryError) -> RecoveryResult {
        let end = LogPosition(segment: segments[segments.count - 1].number, offset: length)
        try checkTail(end)
        let point = snapshot?.point ?? .zero
        try requireCovered(replay.initialIndex)
        try requireCovered(replay.base)
        var entries: [Entry] = []
        var pendingStart: SnapshotPoint?
        if try matches(point) {
            entries = replay.takeEntries(after: point.index)
        } else {
            // The dropped entries are still on disk. A start record in the first batch discards
            // them.
            pendingStart = point
        }
        // What was read may be only in the page cache, and the mark is about to call it durable.
        let sync: [FileOperation] = [.sync(DataFile.logName(end.segment)), .syncDirectory]
        // The mark precedes the truncation. Otherwise a crash between the two would make the log
        // look complete.
        let mark = newMark(end)
        var operations = deletions + sync + mark.saveOperations() + cleanupOperations
        operations += listing.orphanedSegments.map { .delete(DataFile.logName($0)) }
        operations += sync + nextIdentity.saveOperations()
        var writer = LogWriter(
            identity: nextIdentity, mark: mark, segmentLimit: segmentLimit, segments: segments,
            guarded: replay.recordedSyncOffset, fillBytes: fillBytes, replay: replay,
            pendingStart: pendingStart, snapshots: listing.snapshots)
        if let snapshot { writer.saved(snapshot) }
        // This comes last, because the identity file must record the new boot before the log does.
        operations += writer.open()
        return RecoveryResult(
            durable: DurableState(
                hardState: replay.tail.hardState, snapshot: snapshot, entries: entries,
                mayLackTail: mayLackTail),
            operations: operations, writer: writer, identity: nextIdentity, tornTail: tornTail,
            compactedThrough: min(
                listing.snapshots.first ?? .zero, replay.lowestIndex?.previous ?? point.index))
    }

    private var deletions: [FileOperation] { listing.temporaries.map { .delete($0) } }

    private func newMark(_ position: LogPosition) -> SyncMark {
        SyncMark(machine: machine ?? MachineBoot(0), position: position, mayLackTail: mayLackTail)
    }

    /// Decides whether data lost after the last complete batch may have been acknowledged.
    private mutating func checkTail(_ end: LogPosition) throws(RecoveryError) {
        // Only `accept` clears the flag, not `refuse`: a node may have peers even if its settings
        // list none. If it really has none, `Raft.init` skips the repair.
        defer { if lostTail == .accept { mayLackTail = false } }
        guard let mark, mark.position > end else {
            // If the mark is exact, nothing after it was ever synced.
            if mayBeDamaged, machine == nil || mark?.machine != machine { mayLackTail = true }
            return
        }
        mayLackTail = true
        guard lostTail != .accept else { return }
        let file = DataFile.logName(end.segment)
        guard mark.position <= LogPosition(segment: end.segment, offset: writtenLength) else {
            // Entire batches are missing, and one of them may have held a vote.
            throw .corrupt(file: file, offset: writtenLength, reason: .shortened)
        }
        if lostTail == .refuse { throw .corrupt(file: file, offset: length, reason: .batch) }
    }

    private func requireCovered(_ base: LogIndex) throws(RecoveryError) {
        let covered = snapshot?.point.index ?? .zero
        guard base <= covered else { throw .gap(snapshot: covered, log: base) }
    }

    /// True if the log contains the snapshot's last entry, so that its later entries continue the
    /// snapshot.
    private func matches(_ point: SnapshotPoint) throws(RecoveryError) -> Bool {
        if point.index == replay.tail.start.index, point.term != replay.tail.start.term {
            throw .snapshotCorrupt(
                file: DataFile.snapshotName(point.index), offset: 0, reason: .disagreement)
        }
        let offset = point.index - replay.base
        guard offset > 0 else { return replay.baseTerm == point.term }
        return offset <= replay.entries.count && replay.entries[offset - 1].term == point.term
    }
}
