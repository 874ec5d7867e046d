/// A message between the image agents of two members.
public enum ImageMessage: Wire {
    /// Coordinator election.
    case bully(BullyMessage)
    /// Asks the receiver to write this piece to disk.
    case store(StoredPiece)
    /// The sender has all bytes of this lease up to `through` on disk. If `isBehind`, it could not
    /// accept later pieces and needs them again.
    case stored(id: String, lease: UInt64, through: UInt64, isBehind: Bool)
    /// Requests a range of a safe piece.
    case fetch(id: String, offset: UInt64, count: UInt64)
    /// The requested bytes; empty if the sender does not know the piece, or is not to send `lacking`.
    case fetched(id: String, offset: UInt64, bytes: [UInt8])
    /// The requested piece is missing or damaged in the sender's file.
    case lacking(id: String, offset: UInt64)
    /// The sender's disk takes no pieces. It repeats this for as long as that lasts.
    case cannotStore

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .bully(let message): writer.write(kind: 0, message)
        case .store(let piece): writer.write(kind: 1, piece)
        case .stored(let id, let lease, let through, let isBehind):
            writer.write(kind: 2, id, lease, through, isBehind)
        case .fetch(let id, let offset, let count): writer.write(kind: 3, id, offset, count)
        case .fetched(let id, let offset, let bytes): writer.write(kind: 4, id, offset, bytes)
        case .lacking(let id, let offset): writer.write(kind: 5, id, offset)
        case .cannotStore: writer.write(byte: 6)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .bully(try reader.read())
        case 1: self = .store(try reader.read())
        case 2: self = try reader.read(Self.stored)
        case 3: self = try reader.read(Self.fetch)
        case 4: self = try reader.read(Self.fetched)
        case 5: self = try reader.read(Self.lacking)
        case 6: self = .cannotStore
        default: throw .malformed
        }
    }
}

/// A piece of an image for a member to write to disk.
public struct StoredPiece: Wire {
    package var id: String
    /// The lease under which the client sent the piece, and the offset at which that lease started.
    /// Bytes after that offset from earlier leases are invalid.
    package var lease: UInt64
    package var leaseStart: UInt64
    package var offset: UInt64
    package var bytes: [UInt8]

    package init(id: String, lease: UInt64, leaseStart: UInt64, offset: UInt64, bytes: [UInt8]) {
        self.id = id
        self.lease = lease
        self.leaseStart = leaseStart
        self.offset = offset
        self.bytes = bytes
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, lease, leaseStart, offset, bytes)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
