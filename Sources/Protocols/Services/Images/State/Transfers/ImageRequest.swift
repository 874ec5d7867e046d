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
