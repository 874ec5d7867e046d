/// Reads and verifies a snapshot file, one chunk at a time. See `SnapshotFormat`.
struct SnapshotFileReader: Equatable, Sendable {
    let point: SnapshotPoint
    private let file: String
    private let seed: UInt32
    private let chunkCount: Int
    /// The offset of the trailer.
    private let bodyEnd: Int
    private var trailer: UInt32
    /// The number and the offset of the next chunk.
    private var number = 0
    private var offset = SnapshotFormat.headerSize

    /// Reads the header.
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

        self.point = point
        self.file = file
        seed = SnapshotFormat.seed(expected, point)
        chunkCount = count
        bodyEnd = fileLength - SnapshotFormat.trailerSize
        let afterHeader = SnapshotFormat.headerSize
        trailer = CRC32C.extend(0, bytes, in: afterHeader - 4..<afterHeader)
    }

    /// Returns nil after the last chunk, once it has verified the trailer.
    mutating func nextChunk(_ read: (Range<Int>) -> [UInt8]?) throws(RecoveryError) -> [UInt8]? {
        guard number < chunkCount else {
            guard let tail = read(bodyEnd..<bodyEnd + SnapshotFormat.trailerSize) else {
                throw .unreadable(file: file)
            }
            guard offset == bodyEnd, trailer == tail.load32(at: 0) else {
                throw .snapshotCorrupt(file: file, offset: offset, reason: .trailer)
            }
            return nil
        }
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
        number += 1
        return chunk
    }
}
