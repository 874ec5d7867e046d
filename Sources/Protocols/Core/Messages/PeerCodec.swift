/// The binary form of what members say to each other, version 1.
///
/// A message is one byte of version, one of kind, then its fields as `ByteWriter` forms. Indexes of
/// appended entries are not sent: they follow from the entry before, so that they cannot disagree.
/// Bounds: a snapshot part is at most `Snapshot.maximumChunk` bytes; the frame around a message
/// bounds everything else.
extension PeerMessage {
    private typealias Kind = PeerMessageKind

    /// The version of the form.
    static let version: UInt8 = 1

    /// The bytes of the message.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(byte: PeerMessage.version)
        switch self {
        case .hello(let hello): writer.write(kind: Kind.hello.rawValue, hello)
        case .raft(let message): message.write(to: &writer)
        case .images(let message): writer.write(kind: Kind.images.rawValue, message)
        case .takeName(let id): writer.write(kind: Kind.takeName.rawValue, id)
        case .removed: writer.write(byte: Kind.removed.rawValue)
        }
        return writer.bytes
    }

    /// Reads a message; everything that is not exactly one is an error.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == PeerMessage.version, let kind = Kind(rawValue: try reader.byte())
        else { throw .malformed }
        switch kind {
        case .hello: self = .hello(try reader.read())
        case .images: self = .images(try reader.read())
        case .takeName: self = .takeName(try reader.read())
        case .removed: self = .removed
        default: self = .raft(try RaftMessage(kind, from: &reader))
        }
        try reader.finish()
    }
}

extension PeerHello: Wire {
    /// Writes all fields.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: incarnation, oldestVersion, newestVersion, configured, founders)
    }

    /// Reads a hello whose versions are a range.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            incarnation: try reader.read(), oldestVersion: try reader.read(),
            newestVersion: try reader.read(), configured: try reader.values(limit: 1_024),
            founders: try reader.values(limit: 1_024))
        guard oldestVersion <= newestVersion else { throw .malformed }
    }
}
