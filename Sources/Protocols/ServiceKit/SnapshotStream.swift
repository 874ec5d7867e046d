/// Builds a snapshot from a byte stream, which is split into chunks, and from large blocks, each of
/// which becomes a chunk without being copied.
public struct SnapshotWriter: Sendable {
    private var stream = ByteWriter(capacity: 4_096)
    private var chunks: [[UInt8]] = []
    private var shared: [[UInt8]] = []
    /// An estimate of the work so far, in bytes of the stream.
    package private(set) var work = 0

    package init() {}

    /// Blocks of at least this size are shared by reference. Smaller ones are copied, because each
    /// chunk has an overhead.
    static let minSharedBytes = 8 << 10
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

    /// Returns all chunks: first the stream, with its length in its header, then the shared blocks.
    package consuming func finish() -> [[UInt8]] {
        var result = chunks
        if !stream.bytes.isEmpty { result.append(stream.bytes) }
        let length = result.reduce(0) { $0 + $1.count }
        for offset in 0..<8 {
            result[0][1 + offset] = UInt8(truncatingIfNeeded: length >> (8 * offset))
        }
        return result + shared
    }
}

/// Reads what `SnapshotWriter` wrote; never traps on any input.
public struct SnapshotReader: Sendable {
    package var stream: ByteReader
    private var shared: ArraySlice<[UInt8]>
    private var sharedWork = 0

    package static let formatVersion: UInt8 = 6

    package init(_ chunks: [[UInt8]]) throws(DecodeError) {
        guard let first = chunks.first else { throw .truncated }
        for chunk in chunks where chunk.count > maximumSnapshotChunk { throw .tooLarge }
        var header = ByteReader(first)
        guard try header.byte() == SnapshotReader.formatVersion else { throw .malformed }
        let length = try header.fixed64()
        var joined: [UInt8] = []
        var used = 0
        while UInt64(joined.count) < length {
            guard used < chunks.count else { throw .truncated }
            // Every chunk of the stream except the last is full, so the encoding is unique.
            guard joined.count % maximumSnapshotChunk == 0 else { throw .malformed }
            if used == 0 { joined = first } else { joined.append(contentsOf: chunks[used]) }
            guard !chunks[used].isEmpty else { throw .malformed }
            used += 1
        }
        guard UInt64(joined.count) == length else { throw .malformed }
        stream = ByteReader(joined)
        try stream.skip(9)
        shared = chunks[used...]
    }

    /// An estimate of the work so far, in the units of `SnapshotWriter.work`.
    package var work: Int { stream.offset + sharedWork }

    /// Reads a count of items that each take at least one byte of the stream.
    package mutating func count() throws(DecodeError) -> Int {
        try stream.count(limit: stream.remaining)
    }

    /// Reads a block, whether it is inline or shared.
    package mutating func block() throws(DecodeError) -> [UInt8] {
        let length = try stream.count(limit: maximumSnapshotChunk)
        guard length >= SnapshotWriter.minSharedBytes else { return try stream.take(length) }
        guard let block = shared.popFirst() else { throw .truncated }
        guard block.count == length else { throw .malformed }
        sharedWork += length / SnapshotWriter.sharedWorkDivisor
        return block
    }

    package func finish() throws(DecodeError) {
        try stream.finish()
        guard shared.isEmpty else { throw .trailingBytes }
    }
}
