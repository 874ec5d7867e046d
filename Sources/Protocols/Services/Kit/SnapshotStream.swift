/// Builds a snapshot from a byte stream, which is split into chunks, and from large blocks, each of
/// which becomes a chunk without being copied.
public struct SnapshotWriter: Sendable {
    private var stream = ByteWriter(capacity: 4_096)
    private var chunks: [[UInt8]] = []
    private var shared: [[UInt8]] = []
    /// The chunks of the `BlockManifest`.
    private var manifest: [ByteWriter] = []
    /// How many chunks `takeChunks` has returned. It keeps the first, which `finish` must change.
    private var takenCount = 0
    /// An estimate of the work so far, in bytes of the stream.
    package private(set) var work = 0

    package init() {}

    /// Blocks of at least this size are shared by reference. Smaller ones are copied, because each
    /// chunk has an overhead.
    static let minSharedBytes = BlockManifest.minSharedBytes
    /// A shared byte counts as a sixteenth of the work of a copied one.
    static let sharedWorkDivisor = 16

    /// Appends one item to the stream.
    package mutating func item(_ body: (inout ByteWriter) -> Void) {
        let before = stream.bytes.count
        body(&stream)
        work += stream.bytes.count - before
        while stream.bytes.count >= maximumSnapshotChunk {
            chunks.append(Array(stream.bytes[..<maximumSnapshotChunk]))
            stream.bytes.removeFirst(maximumSnapshotChunk)
        }
    }

    /// Appends a block of at most `maximumSnapshotChunk` bytes.
    package mutating func block(_ bytes: [UInt8]) {
        if bytes.count >= SnapshotWriter.minSharedBytes {
            item { $0.write(count: bytes.count) }
            shared.append(bytes)
            work += bytes.count / SnapshotWriter.sharedWorkDivisor
        } else {
            item { $0.write(bytes) }
        }
    }

    /// Refers to a block that is in a pack.
    package mutating func refer(to name: BlockName) {
        let fullSize = BlockManifest.namesPerChunk * BlockName.encodedSize
        if manifest.last?.bytes.count ?? fullSize == fullSize { manifest.append(ByteWriter()) }
        name.write(to: &manifest[manifest.count - 1])
        work += BlockName.encodedSize
    }

    package var manifestChunkCount: Int { manifest.count }

    /// Returns the chunks of the stream that have been filled since the last call.
    package mutating func takeChunks() -> [[UInt8]] {
        let taken = Array(chunks.dropFirst(min(takenCount, 1)))
        takenCount += taken.count
        chunks = Array(chunks.prefix(1))
        return taken
    }

    /// Returns all chunks: first the stream, with its length in its header, then the shared blocks,
    /// then the manifest. Of those that were taken, it returns only the first, in its final form.
    package consuming func finish() -> [[UInt8]] {
        var result = chunks
        if !stream.bytes.isEmpty { result.append(stream.bytes) }
        let length = result.reduce(max(takenCount - 1, 0) * maximumSnapshotChunk) { $0 + $1.count }
        for offset in 0..<8 {
            result[0][1 + offset] = UInt8(truncatingIfNeeded: length >> (8 * offset))
        }
        return result + shared + manifest.map(\.bytes)
    }
}

/// Reads what `SnapshotWriter` wrote; never traps on any input.
///
/// `stream` may be a window of the whole stream, so that chunks can be freed once they are read.
public struct SnapshotReader: Sendable {
    package var stream: ByteReader
    /// The chunks of the stream after the window, and the shared blocks; both in reverse order.
    private var unread: [[UInt8]]
    private var shared: [[UInt8]]
    /// The names in the `BlockManifest` that are not read yet.
    private var names: ArraySlice<BlockName> = []
    /// The size of `unread`.
    package private(set) var unreadBytes: Int
    /// The work for the shared blocks and for the stream before the window.
    private var earlierWork = 0

    package static let formatVersion = BlockManifest.streamVersion

    package init(_ chunks: [[UInt8]]) throws(DecodeError) {
        var chunks = chunks
        try self.init(taking: &chunks, window: .max)
    }

    /// Leaves `chunks` empty. The window begins with this many of them.
    package init(taking chunks: inout [[UInt8]], window: Int) throws(DecodeError) {
        guard let first = chunks.first else { throw .truncated }
        for chunk in chunks where chunk.count > maximumSnapshotChunk { throw .tooLarge }
        var header = ByteReader(first)
        guard try header.byte() == SnapshotReader.formatVersion else { throw .malformed }
        let length = try header.fixed64()
        var total = 0
        var used = 0
        while UInt64(total) < length {
            guard used < chunks.count else { throw .truncated }
            // Every chunk of the stream except the last is full, so the encoding is unique.
            guard total % maximumSnapshotChunk == 0, !chunks[used].isEmpty else { throw .malformed }
            total += chunks[used].count
            used += 1
        }
        guard UInt64(total) == length else { throw .malformed }
        stream = ByteReader([])
        unread = chunks[..<used].reversed()
        var manifest: [[BlockName]] = []
        while chunks.count > used, let names = chunks.last.flatMap(BlockManifest.names) {
            manifest.append(names)
            chunks.removeLast()
        }
        names = ArraySlice(manifest.reversed().joined())
        shared = chunks[used...].reversed()
        unreadBytes = total
        chunks = []
        advanceWindow(by: window)
        try stream.skip(9)
    }

    /// Drops what has been read from the window, and adds up to `count` more chunks.
    package mutating func advanceWindow(by count: Int) {
        let count = min(count, unread.count)
        var window: [UInt8] = []
        window.reserveCapacity(stream.remaining + min(count * maximumSnapshotChunk, unreadBytes))
        window += stream.bytes[stream.offset...]
        for _ in 0..<count {
            let chunk = unread.removeLast()
            unreadBytes -= chunk.count
            window += chunk
        }
        earlierWork += stream.offset
        stream = ByteReader(window)
    }

    /// An estimate of the work so far, in the units of `SnapshotWriter.work`.
    package var work: Int { stream.offset + earlierWork }

    /// Reads a count of items that each take at least one byte of the stream.
    package mutating func count() throws(DecodeError) -> Int {
        try stream.count(limit: stream.remaining + unreadBytes)
    }

    /// Reads a block, whether it is inline or shared.
    package mutating func block() throws(DecodeError) -> [UInt8] {
        let length = try stream.count(limit: maximumSnapshotChunk)
        guard length >= SnapshotWriter.minSharedBytes else { return try stream.take(length) }
        guard let block = shared.popLast() else { throw .truncated }
        guard block.count == length else { throw .malformed }
        earlierWork += length / SnapshotWriter.sharedWorkDivisor
        return block
    }

    /// Reads the next reference to a block that is in a pack.
    package mutating func blockName() throws(DecodeError) -> BlockName {
        guard let name = names.popFirst() else { throw .truncated }
        earlierWork += BlockName.encodedSize
        return name
    }

    package func finish() throws(DecodeError) {
        try stream.finish()
        guard shared.isEmpty, unread.isEmpty, names.isEmpty else { throw .trailingBytes }
    }
}
