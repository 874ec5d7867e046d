/// Writes a snapshot file part by part, before its size is known.
///
/// The file starts with a provisional header, which is overwritten at the end. Until the rename it
/// is a temporary file, so a crash at any point leaves nothing that recovery would read.
struct SnapshotFileWriter: Equatable, Sendable {
    let source: SnapshotSource
    private(set) var layout: FileIndex.SnapshotLayout
    private let incarnation: Incarnation
    private var checksums: [UInt32] = []
    private var size = 0
    /// The header and content with which the first chunk is to be overwritten.
    private var firstChunk: [UInt8] = []

    init(_ source: SnapshotSource, _ point: SnapshotPoint, incarnation: Incarnation) {
        self.source = source
        self.incarnation = incarnation
        layout = FileIndex.SnapshotLayout(point: point)
    }

    /// Named after the source instead of the index, which both sources may use at the same time.
    var name: String {
        DataFile.temporaryName(DataFile.snapshotName(LogIndex(UInt64(source.rawValue))))
    }

    private var seed: UInt32 { SnapshotFormat.seed(incarnation, layout.point) }

    private var header: [UInt8] {
        SnapshotFormat.header(incarnation, layout.point, size: size, chunkCount: checksums.count)
    }

    mutating func write(_ part: SnapshotPart) -> [FileOperation] {
        precondition(
            part.point == layout.point && part.number == checksums.count,
            "chunk \(part.number) of \(part.point) does not continue its file")
        var operations: [FileOperation] = part.number == 0 ? [.create(name)] : []
        var bytes = part.number == 0 ? header : []
        for chunk in part.chunks {
            let head = SnapshotFormat.header(of: chunk, number: checksums.count, seed: seed)
            checksums.append(head.load32(at: 0))
            layout.add(chunkOfSize: chunk.count)
            size += chunk.count
            bytes += head
            bytes += chunk
            // A log write may have to wait for one operation, so keep them short.
            if bytes.count >= Snapshot.maximumChunk {
                operations.append(.append(name, exchange(&bytes, with: [])))
            }
        }
        return bytes.isEmpty ? operations : operations + [.append(name, bytes)]
    }

    mutating func replaceFirstChunk(with chunk: [UInt8]) {
        firstChunk = SnapshotFormat.header(of: chunk, number: 0, seed: seed) + chunk
        precondition(
            firstChunk.count == layout.offsets[1] - layout.offsets[0],
            "the first chunk must keep its size")
        checksums[0] = firstChunk.load32(at: 0)
    }

    /// The operations that complete the file and make it durable under its final name.
    func finish(_ snapshot: Snapshot) -> [FileOperation] {
        precondition(
            snapshot.point == layout.point && snapshot.chunkCount == checksums.count
                && snapshot.size == size, "the file does not have the snapshot of \(snapshot.point)"
        )
        let header = header
        var covered = ByteWriter(capacity: 4 + 4 * checksums.count)
        covered.bytes += header.suffix(4)
        for checksum in checksums { covered.write(fixed32: checksum) }
        var trailer = ByteWriter(capacity: SnapshotFormat.trailerSize)
        trailer.write(fixed32: CRC32C.checksum(covered.bytes))
        // The driver reopens the file to overwrite it, and a new descriptor might miss a failure of
        // the earlier writes. Hence the first sync.
        return [
            .append(name, trailer.bytes), .sync(name), .overwrite(name, header + firstChunk),
            .sync(name), .rename(from: name, to: DataFile.snapshotName(snapshot.point.index)),
            .syncDirectory,
        ]
    }
}
