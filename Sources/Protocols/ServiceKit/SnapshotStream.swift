/// Collects a snapshot: a stream that is cut into chunks, and blocks that are chunks as they are.
public struct SnapshotWriter: Sendable {
    private var stream = ByteWriter(capacity: 4_096)
    private var chunks: [[UInt8]] = []
    private var shared: [[UInt8]] = []
    /// About how much work it was so far, in bytes of the stream.
    package private(set) var work = 0

    package init() {}

    /// Blocks at least this long are shared by reference; shorter ones are copied, for a chunk has
    /// its price, too.
    static let sharedBytes = 8 << 10
    /// A byte of a block that is shared counts for a sixteenth of one that is copied.
    static let sharedWork = 16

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
        if bytes.count >= SnapshotWriter.sharedBytes {
            item { $0.write(count: bytes.count) }
            shared.append(bytes)
            work += bytes.count / SnapshotWriter.sharedWork
        } else {
            item { $0.write(bytes) }
        }
    }

    /// All chunks: the stream, whose length stands in its first bytes, then the shared blocks.
    package consuming func finish() -> [[UInt8]] {
        var result = chunks
        if !stream.bytes.isEmpty { result.append(stream.bytes) }
        let length = result.reduce(0) { $0 + $1.count }
        for place in 0..<8 {
            result[0][1 + place] = UInt8(truncatingIfNeeded: length >> (8 * place))
        }
        return result + shared
    }
}

/// Reads what `SnapshotWriter` wrote; never traps on any input.
public struct SnapshotReader: Sendable {
    package var stream: ByteReader
    private var shared: ArraySlice<[UInt8]>
    private var sharedWork = 0

    package static let form: UInt8 = 6

    package init(_ chunks: [[UInt8]]) throws(DecodeError) {
        guard let first = chunks.first else { throw .truncated }
        for chunk in chunks where chunk.count > maximumSnapshotChunk { throw .tooLarge }
        var header = ByteReader(first)
        guard try header.byte() == SnapshotReader.form else { throw .malformed }
        let length = try header.fixed64()
        var joined: [UInt8] = []
        var used = 0
        while UInt64(joined.count) < length {
            guard used < chunks.count else { throw .truncated }
            // Each chunk of the stream but the last is full: there is one way to cut it.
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

    /// About how much was read, as `SnapshotWriter` counts it.
    package var work: Int { stream.offset + sharedWork }

    /// A count of things that take at least a byte each in the stream.
    package mutating func count() throws(DecodeError) -> Int {
        try stream.count(limit: stream.remaining)
    }

    /// A block, from the stream or shared.
    package mutating func block() throws(DecodeError) -> [UInt8] {
        let length = try stream.count(limit: maximumSnapshotChunk)
        guard length >= SnapshotWriter.sharedBytes else { return try stream.take(length) }
        guard let block = shared.popFirst() else { throw .truncated }
        guard block.count == length else { throw .malformed }
        sharedWork += length / SnapshotWriter.sharedWork
        return block
    }

    package func finish() throws(DecodeError) {
        try stream.finish()
        guard shared.isEmpty else { throw .trailingBytes }
    }
}
