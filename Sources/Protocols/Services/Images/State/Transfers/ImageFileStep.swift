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

    /// Writes the peer message with this piece, except for `bytes`, which must follow it.
    package func writeHeadOfMessage(to writer: inout ByteWriter) {
        var empty = self
        empty.bytes = []
        PeerMessage.images(.store(empty)).write(to: &writer)
        writer.bytes.removeLast()
        writer.write(count: bytes.count)
    }
}

/// A client's request to upload or download the content of an image. Everything else is an
/// `ImageCommand` or `ImageQuery`.
public enum ImageRequest: Wire {
    /// Starts a series of pieces at this offset. With `hasChecksum`, none of them is added to the
    /// image before `finish`.
    ///
    /// A repetition of a `POST` starts at 0, however many bytes are safe. Its pieces are compared with
    /// those, and it fails with `invalidContent` if they differ.
    ///
    /// If the client has announced the `length` of the series, too many bytes are refused before any is stored.
    case append(
        id: String, at: UInt64, hasChecksum: Bool, isRepetition: Bool = false, length: UInt64? = nil
    )
    /// Like `append` at offset 0, under the lease that the same request has just got from `begin`.
    case appendFirst(id: String, UploadLease, hasChecksum: Bool)
    /// The next piece, with its SHA-256. Without that, the node computes it while it sends the piece on.
    case piece([UInt8], hash: [UInt8])
    /// Ends this series of pieces. The image need not be complete.
    case finish
    /// Drops the pieces of this series, for example because their checksum is wrong.
    case discard
    /// Reads a range of a complete image.
    case read(id: String, offset: UInt64, count: UInt64)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .append(let id, let offset, let hasChecksum, let isRepetition, let length):
            writer.write(kind: 0, id, offset, hasChecksum, isRepetition, length)
        case .piece(let bytes, let hash): writer.write(kind: 1, bytes, hash)
        case .finish: writer.write(byte: 2)
        case .read(let id, let offset, let count): writer.write(kind: 3, id, offset, count)
        case .discard: writer.write(byte: 4)
        case .appendFirst(let id, let lease, let hasChecksum):
            writer.write(kind: 5, id, lease, hasChecksum)
        }
    }

    /// True for requests that continue or end a transfer in progress. They are exempt from the
    /// limits on client requests.
    package var isExpected: Bool {
        switch self {
        case .append: false
        case .appendFirst, .piece, .finish, .discard, .read: true
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = try reader.read(Self.append)
        case 1: self = .piece(try reader.read(), hash: try reader.read())
        case 2: self = .finish
        case 3: self = try reader.read(Self.read)
        case 4: self = .discard
        case 5: self = try reader.read(Self.appendFirst)
        default: throw .malformed
        }
    }
}

/// An answer to an `ImageRequest`.
public enum ImageReply: Writable {
    /// The client may send the next piece, of at most this many bytes.
    case readyForPiece(Int)
    /// All pieces of this series are safe. The image has this many safe bytes now.
    case safe(UInt64, isComplete: Bool)
    /// The client must continue at this offset instead, which is the number of safe bytes.
    case wrongOffset(UInt64, isComplete: Bool = false)
    /// The requested bytes, or fewer if the piece ends sooner.
    case bytes([UInt8])
    case notFound
    /// The bytes after the last safe piece may be lost. The client should query the offset and
    /// resume there. An upload that has got its lease is told how far it has come.
    case failed(RequestError, UploadProgress? = nil)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .readyForPiece(let maxBytes): writer.write(kind: 0, UInt64(maxBytes))
        case .safe(let offset, let isComplete): writer.write(kind: 1, offset, isComplete)
        case .wrongOffset(let offset, let isComplete): writer.write(kind: 2, offset, isComplete)
        case .bytes(let bytes): writer.write(kind: 3, bytes)
        case .notFound: writer.write(byte: 4)
        case .failed(let error, let progress): writer.write(kind: 5, error, progress)
        }
    }
}

/// How far an upload has come.
public struct UploadProgress: Wire {
    /// The number of safe bytes.
    package let offset: UInt64
    /// The time until the upload is removed unless it continues; nil if the image is complete.
    package let left: Interval?

    package init(offset: UInt64, left: Interval?) {
        self.offset = offset
        self.left = left
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: offset, left) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// One operation on the files of images.
///
/// Nodes may share a directory, and a node may pause for any time before or during an operation. So
/// the directory remembers the newest upload lease that has written to each file, and *fences* the
/// changes that were decided without knowledge of that lease.
///
/// From `inspect` until `claim`, and once the claimed directory is no longer at its path, nothing is
/// changed, and the result of every other operation is `detached`, unless it has read bytes.
public enum ImageFileStep: Writable {
    /// Write these bytes at the offset and make them durable. Creates the file if necessary.
    ///
    /// Once a newer lease has written to the file, this changes nothing. It still succeeds if the file
    /// has these bytes already.
    ///
    /// With `isRepair`, bytes that the disk has already are only synced. Most pieces of a damaged file
    /// are intact, and must not be written again to a disk that has shown a fault.
    indirect case write(id: String, offset: UInt64, [UInt8], lease: UInt64, isRepair: Bool = false)
    case read(id: String, offset: UInt64, count: UInt64)
    /// Give the file of a complete image its readable name, unless it already has it.
    case assignName(id: String, name: String)
    /// Remove the file, if there is one. The image was absent at this position of the log, so a file
    /// with a later lease belongs to a new image with the same ID, and stays.
    case remove(id: String, absentAt: UInt64)
    /// List the ids of all images that have files.
    case list
    /// Compute the hash of the bytes that a restart of the machine would find: make the file and its
    /// name durable, and read the medium. All other reads may use the cache.
    case hash(id: String, offset: UInt64, count: UInt64)
    /// Check that the file has at least this length, without reading it. The result is `probed`.
    case probe(id: String, length: UInt64)
    /// Read a part of the piece that begins at `start`. The result has the piece's hash only if that
    /// part is intact; the rest may not have been read.
    indirect case readPart(id: String, Range<UInt64>, of: ImagePiece, start: UInt64)
    /// Compute the hash of these bytes. This does not wait for the operations on files.
    case digest([UInt8])
    /// Check that a new file of this many bytes can be made durable. No file remains.
    case testWrite(count: Int)
    /// Give up the claim, and look at what is at the directory's path. The result is `inspected`.
    case inspect
    /// Put this mark in the place of those, durably, and lock it. The result is `detached` if the
    /// directory is not the inspected one, or has another cluster's mark afterward.
    indirect case claim(DirectoryMark, replacing: [DirectoryMark])

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .write(let id, let offset, let bytes, let lease, let isRepair):
            writer.write(kind: 0, id, offset, bytes, lease)
            writer.write(fields: isRepair)
        case .read(let id, let offset, let count): writer.write(kind: 1, id, offset, count)
        case .assignName(let id, let name): writer.write(kind: 2, id, name)
        case .remove(let id, let position): writer.write(kind: 3, id, position)
        case .list: writer.write(byte: 4)
        case .hash(let id, let offset, let count): writer.write(kind: 5, id, offset, count)
        case .probe(let id, let length): writer.write(kind: 6, id, length)
        case .readPart(let id, let part, let piece, let start):
            writer.write(kind: 7, id, part.lowerBound, part.upperBound)
            writer.write(fields: piece, start)
        case .digest(let bytes): writer.write(kind: 8, bytes)
        case .testWrite(let count): writer.write(kind: 9, count)
        case .inspect: writer.write(byte: 20)
        case .claim(let mark, let outdated): writer.write(kind: 21, mark, outdated)
        }
    }
}

/// The result of an `ImageFileStep`.
public enum ImageFileResult: Wire {
    case done
    /// The bytes that were read, and their SHA-256.
    case bytes([UInt8], hash: [UInt8])
    /// The images that have files. Those in `unnamed` have no readable name yet, since the
    /// node stopped too early.
    case names([String], unnamed: [String])
    /// The disk is full, or reading or writing failed.
    case failed
    case probed(isPresent: Bool, hasLostName: Bool, marks: [DirectoryMark])
    /// Nothing was written, because another node's write to the shared file takes precedence.
    case fenced
    indirect case inspected(ImageDirectoryContents)
    /// The directory is not the one that the node has claimed.
    case detached

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(byte: 0)
        case .bytes(let bytes, let hash): writer.write(kind: 1, bytes, hash)
        case .names(let names, let unnamed): writer.write(kind: 2, names, unnamed)
        case .failed: writer.write(byte: 3)
        case .probed(let isPresent, let hasLostName, let marks):
            writer.write(kind: 4, isPresent, hasLostName, marks)
        case .fenced: writer.write(byte: 5)
        case .inspected(let contents): writer.write(kind: 6, contents)
        case .detached: writer.write(byte: 7)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done
        case 1: self = .bytes(try reader.read(), hash: try reader.read())
        case 2: self = .names(try reader.read(), unnamed: try reader.read())
        case 3: self = .failed
        case 4: self = try reader.read(Self.probed)
        case 5: self = .fenced
        case 6: self = .inspected(try reader.read())
        case 7: self = .detached
        default: throw .malformed
        }
    }
}

/// A message of the bully algorithm, which elects the coordinator.
public enum BullyMessage: UInt8, WireCase {
    /// Asks a member with a higher id whether it is alive.
    case election = 1
    /// The answer: the sender is alive, and takes over the election.
    case ok = 2
    /// The sender is the coordinator now.
    case coordinator = 3
    /// The sender is still the coordinator.
    case heartbeat = 4
}
