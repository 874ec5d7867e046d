/// A past state of the cluster: a snapshot and, up to release 1.3.0, the entries after it.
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
/// Their order is 1, 2, 5, 3, 4. The end has a checksum of all headers. `BackupWriter` writes the
/// node's part, and `BackupReader` reads a file.
public struct Backup: Equatable, Sendable {
    private var point = SnapshotPoint.zero
    private var chunks: [[UInt8]] = []
    private var entries: [Entry] = []
    /// The blocks that were added.
    private var blocks = MemoryBlockStore()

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

    public static func section(_ kind: Kind, _ body: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: body.count + Header.length)
        writer.write(byte: kind.rawValue)
        writer.write(fixed32: CRC32C.checksum(body))
        writer.write(fixed64: UInt64(body.count))
        return writer.bytes + body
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

extension ReplicatedState {
    public var completeImages: [(id: String, name: String, length: UInt64)] {
        images.table.values.filter { images[$0.key.text]?.isComplete == true }
            .map { ($0.key.text, $0.value.name, $0.value.length) }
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
