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

    static func header(
        _ incarnation: Incarnation, _ point: SnapshotPoint, size: Int, chunkCount: Int
    ) -> [UInt8] {
        var fields = ByteWriter(capacity: fieldBytes)
        fields.write(fixed64: incarnation.rawValue)
        fields.write(fixed64: point.index.rawValue)
        fields.write(fixed64: point.term.rawValue)
        fields.write(fixed64: UInt64(size))
        fields.write(fixed32: UInt32(chunkCount))
        return FileHeader.seal(magic, fields.bytes)
    }

    /// The CRC and the length that precede a chunk.
    static func header(of chunk: [UInt8], number: Int, seed: UInt32) -> [UInt8] {
        precondition(chunk.count <= Snapshot.maximumChunk, "a snapshot chunk exceeds the limit")
        let length = UInt32(chunk.count)
        let crc = CRC32C.extend(seed ^ UInt32(number), fixed32: length)
        var head = ByteWriter(capacity: chunkHeaderSize)
        head.write(fixed32: CRC32C.extend(crc, chunk, in: chunk.indices))
        head.write(fixed32: length)
        return head.bytes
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
        let header = SnapshotFormat.header(
            incarnation, snapshot.point, size: snapshot.size, chunkCount: snapshot.chunks.count)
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
        let head = SnapshotFormat.header(of: chunk, number: number, seed: seed)
        trailer = CRC32C.extend(trailer, head, in: 0..<4)
        ready = [.append(temporary, head)]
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
    /// Decodes a snapshot file, which must be complete, be named after its index and belong to this
    /// incarnation.
    public init(
        decoding bytes: [UInt8], file: String, incarnation expected: Incarnation
    ) throws(RecoveryError) {
        try self.init(file: file, length: bytes.count, incarnation: expected) { Array(bytes[$0]) }
    }

    /// Reads a snapshot file one chunk at a time, so that it is in memory only once.
    init(file: String, length: Int, incarnation: Incarnation, read: (Range<Int>) -> [UInt8]?)
        throws(RecoveryError)
    {
        var reader = try SnapshotFileReader(
            file: file, length: length, incarnation: incarnation, read: read)
        var chunks: [[UInt8]] = []
        while let chunk = try reader.nextChunk(read) { chunks.append(chunk) }
        self.init(point: reader.point, chunks: chunks)
    }
}
