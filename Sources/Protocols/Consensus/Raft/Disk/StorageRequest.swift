/// Work for the driver of a node that keeps old entries and snapshots only on disk
/// (`NodeLimits.logTailBytes`). No other node emits it.
///
/// Requests that write files, and `saveSnapshot` effects, must be performed in order.
public enum StorageRequest: Equatable, Sendable {
    /// Read these consecutive entries, of which some are evicted, then deliver `entries`.
    case readEntries([Entry])
    /// Append chunks to an unfinished snapshot, then deliver `snapshotWritten`. A `saveSnapshot`
    /// effect completes the file.
    case writeSnapshot(SnapshotPart)
    /// Replace the first chunk of the unfinished local snapshot with one of the same size.
    case replaceFirstChunk([UInt8])
    /// Delete an unfinished snapshot.
    case discardSnapshot(SnapshotSource)
    /// Write nothing more to the log's current segment, then deliver `segmentClosed`.
    case closeSegment
    /// Delete the log through an index that a durable snapshot covers, and all snapshots except
    /// those that are listed and the newest one.
    case compact(through: LogIndex, keeping: [LogIndex])
    /// Only for a node with `NodeLimits.blockCacheBytes`.
    case blocks(BlockRequest)
    /// Durably make the current boot `BootRecord.claimed`, then deliver `bootClaimed`.
    case claimBoot
    /// Durably set `BootRecord.isOutdated`.
    case markOutdated
}

/// The driver's answer to a `StorageRequest`.
public enum StorageResult: Equatable, Sendable {
    /// The entries of `readEntries`, with their payloads.
    case entries([Entry])
    /// A part of this size has left the process's memory. It need not be durable.
    case snapshotWritten(SnapshotSource, bytes: Int)
    /// No closed segment has an entry above this index.
    case segmentClosed(highest: LogIndex)
    case blocks(BlockResult)
    /// When the node started, its directory had no entry up to this index, and no snapshot before
    /// it. A driver may deliver this first, unasked, to spare the node a purge.
    case compacted(through: LogIndex)
    case bootClaimed
}

/// Where a snapshot comes from. A node writes at most one from each source at a time.
public enum SnapshotSource: UInt8, WireCase {
    case local
    case leader
}

/// Consecutive chunks of a snapshot that is being written.
public struct SnapshotPart: Equatable, Sendable {
    public var source: SnapshotSource
    public var point: SnapshotPoint
    /// The number of the first chunk. 0 starts a new file, which replaces an unfinished one.
    public var number: Int
    public var chunks: [[UInt8]]

    public init(source: SnapshotSource, point: SnapshotPoint, number: Int, chunks: [[UInt8]]) {
        self.source = source
        self.point = point
        self.number = number
        self.chunks = chunks
    }

    /// The total size of the chunks, in bytes.
    public var size: Int { chunks.reduce(0) { $0 + $1.count } }
}

/// Describes a snapshot whose chunks are in a file.
public struct StoredSnapshot: Equatable, Sendable {
    public var source: SnapshotSource
    public var chunkCount: Int
    /// The total size of the chunks, in bytes.
    public var size: Int

    public init(source: SnapshotSource, chunkCount: Int = 0, size: Int = 0) {
        self.source = source
        self.chunkCount = chunkCount
        self.size = size
    }
}

extension RaftMessage {
    /// True if the driver must read payloads or a chunk from disk before it sends the message.
    public var isEvicted: Bool {
        switch body {
        case .append(let request): request.entries.contains { $0.isEvicted }
        case .snapshotChunk(let chunk): chunk.isEvicted
        default: false
        }
    }

    /// True for an append. One that overtakes an earlier one is rejected, so the driver should send
    /// it after those that wait for the disk.
    public var isAppend: Bool { if case .append = body { true } else { false } }
}

extension StorageRequest: Writable {
    /// Chunks count only by their sizes, as in a digest of `saveSnapshot`.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .readEntries(let entries): writer.write(kind: 1, entries.first?.index, entries.count)
        case .writeSnapshot(let part):
            writer.write(kind: 2, part.source, part.point, part.number, part.chunks.map(\.count))
        case .replaceFirstChunk(let chunk): writer.write(kind: 3, chunk.count)
        case .discardSnapshot(let source): writer.write(kind: 4, source)
        case .closeSegment: writer.write(kind: 5)
        case .compact(let index, let kept): writer.write(kind: 6, index, kept)
        case .blocks(let request): writer.write(kind: 7, request)
        case .claimBoot: writer.write(kind: 16)
        case .markOutdated: writer.write(kind: 17)
        }
    }
}

extension StorageResult: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .entries(let entries):
            let previous = SnapshotPoint(index: entries.first?.index.previous ?? .zero, term: .zero)
            writer.write(
                kind: 1, AppendRequest(previous: previous, commit: .zero, entries: entries))
        case .snapshotWritten(let source, let bytes): writer.write(kind: 2, source, bytes)
        case .segmentClosed(let highest): writer.write(kind: 3, highest)
        case .blocks(let result): writer.write(kind: 4, result)
        case .compacted(let index): writer.write(kind: 5, index)
        case .bootClaimed: writer.write(kind: 16)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1:
            let request = try AppendRequest(from: &reader)
            guard request.previous.term == .zero, request.commit == .zero, !request.entries.isEmpty
            else { throw .malformed }
            self = .entries(request.entries)
        case 2: self = .snapshotWritten(try reader.read(), bytes: try reader.read())
        case 3: self = .segmentClosed(highest: try reader.read())
        case 4: self = .blocks(try reader.read())
        case 5: self = .compacted(through: try reader.read())
        case 16: self = .bootClaimed
        default: throw .malformed
        }
    }
}
