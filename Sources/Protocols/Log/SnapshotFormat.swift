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
    init(
        file: String, length fileLength: Int, incarnation expected: Incarnation,
        read: (Range<Int>) -> [UInt8]?
    ) throws(RecoveryError) {
        guard let bytes = read(0..<min(fileLength, FileHeader.maximumLength)) else {
            throw .unreadable(file: file)
        }
        let found: Incarnation
        let point: SnapshotPoint
        let size: UInt64
        let count: Int
        do {
            var fields = try FileHeader.open(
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
        let bodySize = fileLength - SnapshotFormat.headerSize - SnapshotFormat.trailerSize
        guard bodySize >= 0, count <= bodySize / SnapshotFormat.chunkHeaderSize,
            size == UInt64(bodySize - count * SnapshotFormat.chunkHeaderSize)
        else { throw .snapshotCorrupt(file: file, offset: fileLength, reason: .length) }

        let seed = SnapshotFormat.seed(expected, point)
        let afterHeader = SnapshotFormat.headerSize
        var trailer = CRC32C.extend(0, bytes, in: afterHeader - 4..<afterHeader)
        var offset = afterHeader
        var chunks: [[UInt8]] = []
        chunks.reserveCapacity(count)
        let bodyEnd = fileLength - SnapshotFormat.trailerSize
        for number in 0..<count {
            let content = offset + SnapshotFormat.chunkHeaderSize
            let damage = RecoveryError.snapshotCorrupt(file: file, offset: offset, reason: .chunk)
            guard content <= bodyEnd else { throw damage }
            guard let head = read(offset..<content) else { throw .unreadable(file: file) }
            let length = Int(head.load32(at: 4))
            guard length <= Snapshot.maximumChunk, content + length <= bodyEnd else { throw damage }
            offset = content + length
            guard let chunk = read(content..<offset) else { throw .unreadable(file: file) }
            guard head == SnapshotFormat.header(of: chunk, number: number, seed: seed) else {
                throw damage
            }
            trailer = CRC32C.extend(trailer, head, in: 0..<4)
            chunks.append(chunk)
        }
        guard let tail = read(bodyEnd..<fileLength) else { throw .unreadable(file: file) }
        guard offset == bodyEnd, trailer == tail.load32(at: 0) else {
            throw .snapshotCorrupt(file: file, offset: offset, reason: .trailer)
        }
        self.init(point: point, chunks: chunks)
    }
}
