/// The format of a snapshot file. All integers are fixed-width and little-endian.
///
/// ```
/// file    = header, chunk, chunk, ..., trailer
/// header  = FileHeader("PARLEYSN"): incarnation 8, index 8, term 8, bytes of all chunks 8,
///           chunks 4
/// chunk   = CRC-32C 4, length 4, bytes
/// trailer = CRC-32C 4, over the header's CRC and then each chunk's CRC
/// ```
///
/// A chunk's CRC covers its length and bytes, and is seeded with the incarnation, index, term and
/// chunk number. A snapshot gets its final name only once it is durable, so a damaged file with
/// that name is corruption and is never treated as absent.
enum SnapshotFormat {
    static let magic: StaticString = "PARLEYSN"
    static let fieldBytes = 36
    static let headerSize = FileHeader.overhead + fieldBytes
    static let chunkHeaderSize = 8
    static let trailerSize = 4

    static func seed(_ incarnation: Incarnation, _ point: SnapshotPoint) -> UInt32 {
        CRC32C.extend(
            CRC32C.extend(
                CRC32C.extend(0, incarnation.rawValue), point.index.rawValue), point.term.rawValue)
    }
}

/// The operations that save a snapshot: write it under a temporary name, sync it, then rename it.
///
/// They are generated lazily, because checksumming a large snapshot takes time. The chunks are not
/// copied.
public struct SnapshotOperations: Sequence, IteratorProtocol, Sendable {
    private let snapshot: Snapshot
    private let seed: UInt32
    private let temporary: String
    private var trailer: UInt32
    /// The number of the next chunk. The trailer follows the last one.
    private var number = 0
    private var ready: ArraySlice<FileOperation>

    init(_ snapshot: Snapshot, incarnation: Incarnation) {
        self.snapshot = snapshot
        seed = SnapshotFormat.seed(incarnation, snapshot.point)
        temporary = DataFile.temporaryName(DataFile.snapshotName(snapshot.point.index))
        let header = snapshot.encodedHeader(incarnation: incarnation)
        trailer = CRC32C.extend(0, header, in: header.count - 4..<header.count)
        ready = [.create(temporary), .append(temporary, header)]
    }

    public mutating func next() -> FileOperation? {
        if ready.isEmpty, number <= snapshot.chunks.count {
            if number < snapshot.chunks.count { addChunk() } else { addTrailer() }
            number += 1
        }
        return ready.popFirst()
    }

    private mutating func addChunk() {
        let chunk = snapshot.chunks[number]
        precondition(chunk.count <= Snapshot.maximumChunk, "a snapshot chunk exceeds the limit")
        let length = UInt32(chunk.count)
        let crc = withUnsafeBytes(of: length.littleEndian) {
            CRC32C.extend(seed ^ UInt32(number), $0)
        }
        var head = ByteWriter(capacity: SnapshotFormat.chunkHeaderSize)
        head.write(fixed32: CRC32C.extend(crc, chunk, in: chunk.indices))
        head.write(fixed32: length)
        trailer = CRC32C.extend(trailer, head.bytes, in: 0..<4)
        ready = [.append(temporary, head.bytes)]
        if !chunk.isEmpty { ready.append(.append(temporary, chunk)) }
    }

    private mutating func addTrailer() {
        var tail = ByteWriter(capacity: SnapshotFormat.trailerSize)
        tail.write(fixed32: trailer)
        ready = [
            .append(temporary, tail.bytes),
            .sync(temporary),
            .rename(from: temporary, to: DataFile.snapshotName(snapshot.point.index)),
            .syncDirectory,
        ]
    }
}

extension Snapshot {
    fileprivate func encodedHeader(incarnation: Incarnation) -> [UInt8] {
        var fields = ByteWriter(capacity: SnapshotFormat.fieldBytes)
        fields.write(fixed64: incarnation.rawValue)
        fields.write(fixed64: point.index.rawValue)
        fields.write(fixed64: point.term.rawValue)
        fields.write(fixed64: UInt64(size))
        fields.write(fixed32: UInt32(chunks.count))
        return FileHeader.seal(SnapshotFormat.magic, fields.bytes)
    }

    /// Decodes a snapshot file, which must be complete, be named after its index and belong to this
    /// incarnation.
    public init(
        decoding bytes: [UInt8], file: String, incarnation expected: Incarnation
    ) throws(RecoveryError) {
        var fields: ByteReader
        let found: Incarnation
        let point: SnapshotPoint
        let size: UInt64
        let count: Int
        do {
            fields = try FileHeader.open(
                SnapshotFormat.magic, bytes, fieldBytes: SnapshotFormat.fieldBytes)
            found = Incarnation(try fields.fixed64())
            point = SnapshotPoint(
                index: LogIndex(try fields.fixed64()), term: Term(try fields.fixed64()))
            size = try fields.fixed64()
            count = Int(try fields.fixed32())
        } catch FileHeader.Failure.version(let version) {
            throw .unsupportedVersion(file: file, version: version)
        } catch {
            throw .snapshotCorrupt(file: file, offset: 0, reason: .header)
        }
        guard point.index.rawValue < LogFormat.numberLimit,
            point.term.rawValue < LogFormat.numberLimit
        else { throw .snapshotCorrupt(file: file, offset: 0, reason: .malformed) }
        guard found == expected else { throw .foreignDirectory(file: file, found: found) }
        guard DataFile(name: file) == .snapshot(point.index) else {
            throw .snapshotCorrupt(file: file, offset: 0, reason: .misplaced)
        }
        let bodySize = bytes.count - SnapshotFormat.headerSize - SnapshotFormat.trailerSize
        guard bodySize >= 0, count <= bodySize / SnapshotFormat.chunkHeaderSize,
            size == UInt64(bodySize - count * SnapshotFormat.chunkHeaderSize)
        else { throw .snapshotCorrupt(file: file, offset: bytes.count, reason: .length) }

        let seed = SnapshotFormat.seed(expected, point)
        let afterHeader = SnapshotFormat.headerSize
        var trailer = CRC32C.extend(0, bytes, in: afterHeader - 4..<afterHeader)
        var offset = afterHeader
        var chunks: [[UInt8]] = []
        chunks.reserveCapacity(count)
        for number in 0..<count {
            let content = offset + SnapshotFormat.chunkHeaderSize
            guard content <= bytes.count - SnapshotFormat.trailerSize,
                case let length = Int(bytes.load32(at: offset + 4)),
                length <= Snapshot.maximumChunk,
                content + length <= bytes.count - SnapshotFormat.trailerSize,
                CRC32C.extend(
                    seed ^ UInt32(number), bytes, in: offset + 4..<content + length)
                    == bytes.load32(at: offset)
            else { throw .snapshotCorrupt(file: file, offset: offset, reason: .chunk) }
            trailer = CRC32C.extend(trailer, bytes, in: offset..<offset + 4)
            chunks.append(Array(bytes[content..<content + length]))
            offset = content + length
        }
        guard offset + SnapshotFormat.trailerSize == bytes.count,
            trailer == bytes.load32(at: offset)
        else { throw .snapshotCorrupt(file: file, offset: offset, reason: .trailer) }
        self.init(point: point, chunks: chunks)
    }
}
