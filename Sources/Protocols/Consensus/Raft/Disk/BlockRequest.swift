/// Work on the pack files of a node with `NodeLimits.blockCacheBytes`. `LogWriter` plans it.
///
/// A block stays on disk for as long as a snapshot at or before its last use is kept.
public enum BlockRequest: Equatable, Sendable {
    /// Make these blocks durable, then deliver `written`. Those that the packs have are skipped,
    /// unless they are `damaged`.
    case write([DataBlock], usedAt: LogIndex, damaged: Bool)
    /// The snapshot at this index refers to these blocks. Deliver `missing` with the same ticket.
    case use([BlockName], at: LogIndex, ticket: UInt64)
    /// Read these blocks, then deliver `read`. For a peer, read only `maxPeerBytes` of them.
    case read([BlockName], for: NodeID?)
    /// Verify about this many bytes on the medium, after those of the last scan. Then deliver
    /// `scanned`. With 0, the next scan begins with the first block.
    case scan(bytes: Int)
    /// The same for the other files that a start reads. Deliver `filesScanned`.
    case scanFiles(bytes: Int)
    /// Compare the sizes of the next packs with their index, and reclaim dead space by writing at
    /// most `room` bytes. Then deliver `surveyed`. Surveys also make repairs survive a restart.
    case survey(room: Int)
    /// Free the blocks whose last use is before this index, even if a kept snapshot names them, and
    /// make all others survive a restart. Then deliver `written`. Backups keep their blocks.
    case free(before: LogIndex)

    /// The size of the blocks in one message. Heartbeats may have to wait behind it.
    package static let maxPeerBytes = 512 << 10
    /// The maximum number of blocks in one scan.
    package static let maxScanCount = 64
}

/// The driver's answer to a `BlockRequest`.
public enum BlockResult: Equatable, Sendable {
    /// The oldest unanswered write is durable.
    case written
    /// The packs lack these of the blocks that a snapshot uses. With ticket 0, a driver also reports
    /// the blocks that it could not read for itself, such as for a backup.
    case missing([BlockName], ticket: UInt64)
    /// A block that is in neither list is not in the packs.
    case read([DataBlock], damaged: [BlockName], for: NodeID?)
    /// `isLast` is true if the next scan begins with the first block again.
    case scanned(damaged: [BlockName], isLast: Bool)
    /// `damaged` is empty until the last step, and then has the files of the whole pass.
    indirect case filesScanned(damaged: [String], bytes: Int, isLast: Bool)
    /// `damaged` has the blocks of missing and truncated packs. `deadBytes` is the space in all packs
    /// that belongs to no block.
    case surveyed(damaged: [BlockName], deadBytes: Int)
}

extension BlockRequest: Writable {
    /// Blocks count only by their names.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .write(let blocks, let index, let damaged):
            writer.write(kind: 1, blocks.map(\.name), index, damaged)
        case .use(let names, let index, let ticket): writer.write(kind: 2, names, index, ticket)
        case .read(let names, let peer): writer.write(kind: 3, names, peer)
        case .scan(let bytes): writer.write(kind: 4, bytes)
        case .survey(let room): writer.write(kind: 8, room)
        case .free(let index): writer.write(kind: 9, index)
        case .scanFiles(let bytes): writer.write(kind: 10, bytes)
        }
    }
}

extension BlockResult: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .written: writer.write(kind: 1)
        case .missing(let names, let ticket): writer.write(kind: 2, names, ticket)
        case .read(let blocks, let damaged, let peer): writer.write(kind: 3, blocks, damaged, peer)
        case .scanned(let damaged, let isLast): writer.write(kind: 4, damaged, isLast)
        case .surveyed(let damaged, let deadBytes): writer.write(kind: 8, damaged, deadBytes)
        case .filesScanned(let damaged, let bytes, let isLast):
            writer.write(kind: 10, damaged, bytes, isLast)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .written
        case 2: self = try reader.read(Self.missing)
        case 3: self = try reader.read(Self.read)
        case 4: self = try reader.read(Self.scanned)
        case 8: self = try reader.read(Self.surveyed)
        case 10: self = try reader.read(Self.filesScanned)
        default: throw .malformed
        }
    }
}
