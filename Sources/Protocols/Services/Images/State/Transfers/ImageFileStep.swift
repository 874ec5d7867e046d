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
    ///
    /// With `mayCache`, the driver may keep the verified bytes until `remove`, and answer from them. So
    /// the result says nothing about the file.
    indirect case readPart(
        id: String, Range<UInt64>, of: ImagePiece, start: UInt64, mayCache: Bool = false)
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
        case .readPart(let id, let part, let piece, let start, _):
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
