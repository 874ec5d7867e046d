/// A past state of the cluster: a snapshot and the entries committed after it.
///
/// A backup file consists of sections. The program that downloads it appends the images that the
/// state refers to:
///
/// ```
/// section = kind 1, checksum 4, length 8, body       numbers are little-endian
/// 1 point and chunks of the snapshot    2 entries    3 an image: id, name, length; its bytes follow
/// 4 the end: without it, the file is incomplete      5 a `DataBlock` that the snapshot refers to
/// ```
///
/// Their order is 1, 2, 5, 3, 4. The end has a checksum of all headers. `BackupReader` reads a file.
public struct Backup: Equatable, Sendable {
    private var point = SnapshotPoint.zero
    private var chunks: [[UInt8]] = []
    private var entries: [Entry] = []
    /// The blocks to write after the entries.
    fileprivate var manifest: [BlockName] = []
    /// The blocks that were added.
    private var blocks = MemoryBlockStore()
    /// Set if the chunks are only on disk.
    private var stored: StoredSnapshot?
    /// Where to read the chunks and the evicted entries.
    fileprivate var disk: Disk?

    fileprivate struct Disk: Equatable, Sendable {
        let index: FileIndex
        let files: any FileSource
        let onFailure: @Sendable (RecoveryError) -> Void

        static func == (a: Disk, b: Disk) -> Bool { a.index == b.index }
    }

    /// The content of a section.
    public enum Kind: UInt8, Sendable {
        /// A part of the snapshot.
        case chunk = 1
        /// Entries after it.
        case entries = 2
        /// An image; its bytes follow the section.
        case image = 3
        /// Marks the file as complete.
        case end = 4
        /// A block that is not in the snapshot. These sections follow the entries.
        case block = 5
    }

    /// The header of a section.
    public struct Header: Equatable, Sendable {
        public let kind: Kind
        /// The size of the body.
        public let length: Int
        let checksum: UInt32

        /// The size of a header.
        public static let length = 13

        /// Returns nil if the bytes are not a valid header.
        public init?(_ bytes: [UInt8]) {
            var reader = ByteReader(bytes)
            guard bytes.count == Header.length, let kind = (try? reader.byte()).flatMap(Kind.init),
                let checksum = try? reader.fixed32(), let length = try? reader.fixed64(),
                length <= (kind == .entries ? 1 << 30 : 4 * maximumSnapshotChunk)
            else { return nil }
            self.kind = kind
            self.checksum = checksum
            self.length = Int(length)
        }
    }

    public init() {}

    /// Captures what the node has applied.
    init(_ raft: Raft, through applied: LogIndex) {
        point = raft.snapshot?.point ?? .zero
        chunks = raft.snapshot?.chunks ?? []
        stored = raft.snapshot?.stored
        entries = raft.log.slice(
            from: max(point.index.next, raft.log.firstIndex), maximumBytes: .max)
        let extra = raft.log.lastIndex - max(applied, point.index)
        entries.removeLast(min(entries.count, max(0, extra)))
    }

    // MARK: Writing

    /// How long a backup waits for the repair of a block.
    package static let repairTimeout = Interval.seconds(5)

    /// This backup with its blocks in the order in which they were closed, which is the same on all
    /// members. The next backup then mostly adds bytes at the end, and deduplicates well. In the order
    /// of the manifest, it would differ once for every room.
    package func orderedByAge(in state: ReplicatedState) -> Backup {
        var rest = Set(manifest)
        let closed = state.rooms.closedBlocks.sorted {
            ($0.closedAt, $0.name) < ($1.closedAt, $1.name)
        }
        let order = closed.map(\.name) + state.storedBlocks.map(\.name) + manifest
        var backup = self
        backup.manifest = order.filter { rest.remove($0) != nil }
        return backup
    }

    public static func section(_ kind: Kind, _ body: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: body.count + Header.length)
        writer.write(byte: kind.rawValue)
        writer.write(fixed32: CRC32C.checksum(body))
        writer.write(fixed64: UInt64(body.count))
        return writer.bytes + body
    }

    /// Encodes the sections lazily.
    public struct Sections: Sequence, IteratorProtocol, Equatable, Sendable {
        private let backup: Backup
        private var chunk = 0
        private var entry = 0
        private var block = 0
        /// True if the sequence has ended early, because a file is unreadable or damaged.
        public private(set) var hasFailed = false
        /// A damaged block, at which the sequence pauses until `resume`.
        package private(set) var awaitedBlock: BlockName?
        private var repaired: DataBlock?

        fileprivate init(_ backup: Backup) { self.backup = backup }

        public mutating func next() -> [UInt8]? {
            guard !hasFailed, awaitedBlock == nil else { return nil }
            if chunk < backup.chunkCount { return nextChunk() }
            if entry < backup.entries.count { return nextEntries() }
            return block < backup.manifest.count ? nextBlock() : nil
        }

        /// Continues with a good copy of `awaitedBlock`, or fails without one.
        package mutating func resume(with copy: DataBlock?) {
            guard let name = awaitedBlock.take() else { return }
            repaired = copy
            hasFailed = copy?.name != name
            if hasFailed { backup.disk?.onFailure(.unreadable(file: "block \(name)")) }
        }

        private mutating func nextBlock() -> [UInt8]? {
            guard let disk = backup.disk else { return nil }
            let name = backup.manifest[block]
            let read = disk.index.packs.read([name])
            guard let found = repaired.take() ?? read.perform(on: disk.files).blocks.first else {
                awaitedBlock = name
                return nil
            }
            block += 1
            return Backup.section(.block, found.encoded())
        }

        private mutating func nextChunk() -> [UInt8]? {
            let point = backup.point
            let number = chunk
            chunk += 1
            let bytes =
                backup.stored == nil
                ? backup.chunks[number] : read { $0.read(chunk: number, of: point) }?.chunk
            guard let bytes else { return nil }
            var writer = ByteWriter(capacity: 16)
            writer.write(fixed64: point.index.rawValue)
            writer.write(fixed64: point.term.rawValue)
            return Backup.section(.chunk, writer.bytes + bytes)
        }

        private mutating func nextEntries() -> [UInt8]? {
            let first = entry
            var length = 0
            while entry < backup.entries.count, length < Backup.sectionBytes {
                length += ByteWriter.backupLength(backup.entries[entry])
                entry += 1
            }
            var entries = Array(backup.entries[first..<entry])
            if entries.contains(where: \.isEvicted) {
                guard let loaded = read({ $0.read(entries) })?.entries else { return nil }
                entries = loaded
            }
            var writer = ByteWriter(capacity: length)
            for entry in entries { writer.write(backupEntry: entry) }
            return Backup.section(.entries, writer.bytes)
        }

        private mutating func read(_ plan: (FileIndex) -> StoredRead?) -> StoredRead.Content? {
            var content: StoredRead.Content?
            if let disk = backup.disk, let read = plan(disk.index) {
                do { content = try read.perform(on: disk.files) } catch { disk.onFailure(error) }
            }
            hasFailed = content == nil
            return content
        }
    }

    private var chunkCount: Int { stored?.chunkCount ?? chunks.count }

    private static let sectionBytes = 256 << 10

    /// The sections of the snapshot, the entries and the blocks, without images and the end marker.
    public var sections: Sections { Sections(self) }

    /// The total size of `sections`.
    public var length: Int {
        var length = stored?.size ?? chunks.reduce(0) { $0 + $1.count }
        length += chunkCount * (16 + Header.length)
        length += manifest.totalLength + manifest.count * (BlockName.encodedSize + Header.length)
        var filled = 0
        for entry in entries {
            if filled == 0 { length += Header.length }
            filled += ByteWriter.backupLength(entry)
            length += ByteWriter.backupLength(entry)
            if filled >= Backup.sectionBytes { filled = 0 }
        }
        return length
    }

    // MARK: Reading

    /// Adds the next section.
    public mutating func add(_ header: Header, _ body: [UInt8]) throws(DecodeError) {
        guard CRC32C.checksum(body) == header.checksum else { throw .malformed }
        var reader = ByteReader(body)
        switch header.kind {
        case .chunk:
            point = SnapshotPoint(
                index: LogIndex(try reader.fixed64()), term: Term(try reader.fixed64()))
            chunks.append(Array(body.dropFirst(16)))
        case .entries: while !reader.isAtEnd { entries.append(try reader.readBackupEntry()) }
        case .block: try add(DataBlock(decoding: body))
        case .image, .end: break
        }
    }

    package mutating func add(_ block: DataBlock) throws(DecodeError) { blocks.write(block) }

    /// The blocks that the snapshot refers to, if its chunks are in memory.
    package var blockNames: [BlockName] {
        BlockManifest.names(inChunks: chunks.count) { chunks[$0] } ?? []
    }

    /// Adds all sections of an answer to `GET /backup`.
    public mutating func add(sections bytes: [UInt8]) throws(DecodeError) {
        var offset = 0
        while offset < bytes.count {
            let start = offset + Header.length
            guard let header = Header(Array(bytes[offset...].prefix(Header.length))),
                bytes.count - start >= header.length
            else { throw .malformed }
            offset = start + header.length
            try add(header, Array(bytes[start..<offset]))
        }
    }

    /// Captures a data directory, including entries that may never have been committed.
    public init(_ durable: DurableState) {
        point = durable.snapshot?.point ?? .zero
        chunks = durable.snapshot?.chunks ?? []
        entries = durable.entries
    }

    var durable: DurableState {
        DurableState(
            snapshot: chunks.isEmpty ? nil : Snapshot(point: point, chunks: chunks),
            entries: entries)
    }

    /// The state after the last entry, with all blocks in memory.
    public func state() throws(DecodeError) -> ReplicatedState {
        var store = blocks
        guard blockNames.allSatisfy({ store.read($0) != nil }) else { throw .truncated }
        guard var replay = try? BackupReplay(durable, cacheBytes: .max),
            (try? replay.run(with: &store)) != nil
        else { throw .malformed }
        var state = replay.state
        guard state.services.loadAll(store.read) else { throw .malformed }
        return state
    }
}

extension Node {
    /// What this node has applied. A node with `logTailBytes` needs `backup(_:in:onFailure:)` instead.
    public var backup: Backup { Backup(raft, through: state.applied.index) }

    /// What this node has applied. The sections are read from the files in `index` as they are
    /// requested, so those must stay until then.
    public func backup(
        _ index: FileIndex, in files: any FileSource,
        onFailure: @escaping @Sendable (RecoveryError) -> Void = { _ in }
    ) -> Backup {
        var backup = backup
        backup.disk = Backup.Disk(index: index, files: files, onFailure: onFailure)
        guard let snapshot = raft.snapshot, !index.packs.isEmpty else { return backup }
        // If a chunk is unreadable, the backup ends when it gets there.
        let manifest = BlockManifest.names(inChunks: snapshot.chunkCount) {
            try? index.read(chunk: $0, of: snapshot.point)?.perform(on: files).chunk
        }
        backup.manifest = manifest ?? []
        return backup
    }
}

extension ReplicatedState {
    /// This state as the initial state of a new cluster with these members. All its counters are
    /// above any that the old cluster issued after the backup. Only images whose files exist are
    /// kept. `round` distinguishes several clusters that start from the same state.
    public func restoredAsNewCluster(
        by members: [NodeID], images: Set<String>, round: UInt64 = 1
    ) -> ReplicatedState {
        var state = self
        state.epoch += round
        // The new cluster has no members that run an older release.
        state.clusterVersion = state.newestVersion
        state.founders = members.sorted().map {
            Member(id: $0, incarnation: newIncarnation(of: $0, round: round))
        }
        state.members = state.founders
        state.learners = []
        state.sessions.resetIncarnations()
        state.services.change(Members.self) { $0 = Members() }
        state.services.change(Images.self) { $0.keep(images, at: members) }
        state.services.chat.shiftSequences(by: round << 40)
        return state
    }

    /// The incarnation of a node in the restored cluster. It is deterministic, so each member knows
    /// those of the others. It includes the program version, because different versions produce
    /// different states and must refuse each other.
    public func newIncarnation(of id: NodeID, round: UInt64 = 1) -> Incarnation {
        var digest = Digest(rollingDigest)
        digest.combine(epoch + round)
        digest.combine(UInt64(newestVersion))
        digest.combine(UInt64(id.rawValue))
        return Incarnation(digest.value | 1)
    }

    public var completeImages: [(id: String, name: String, length: UInt64)] {
        images.table.values.filter { images[$0.key.text]?.isComplete == true }
            .map { ($0.key.text, $0.value.name, $0.value.length) }
    }
}

extension ByteWriter {
    fileprivate static func backupLength(_ entry: Entry) -> Int { entry.payloadSize + 29 }

    fileprivate mutating func write(backupEntry entry: Entry) {
        write(fixed64: entry.index.rawValue)
        write(fixed64: entry.term.rawValue)
        write(fixed64: UInt64(bitPattern: entry.stamp.nanoseconds))
        write(byte: entry.kind.rawValue)
        write(fixed32: UInt32(entry.payload.count))
        bytes += entry.payload
    }
}

extension ByteReader {
    fileprivate mutating func readBackupEntry() throws(DecodeError) -> Entry {
        let index = LogIndex(try fixed64())
        let term = Term(try fixed64())
        let stamp = ClusterTime(nanoseconds: Int64(bitPattern: try fixed64()))
        guard let kind = EntryKind(rawValue: try byte()) else { throw .malformed }
        return Entry(
            index: index, term: term, stamp: stamp, kind: kind,
            payload: try take(Int(try fixed32())))
    }
}
