/// The replicated metadata of an image or an unfinished upload.
public struct Image: ExpiringValue {
    /// The total length in bytes.
    package let length: UInt64
    package let name: String
    let metadata: String
    let at: WallTime
    /// The safe pieces, in order.
    package var pieces: [ImagePiece] = []
    /// The number of safe bytes: the length of all `pieces`.
    package var offset: UInt64 = 0
    /// The latest upload lease. Only the node that holds it may add pieces.
    package var lease: UInt64 = 0
    /// How many bytes each node has, from the start of the image.
    package var holders = SortedMap<NodeID, UInt64>()
    /// When a stalled upload is removed; nil if the image is complete.
    package var expiresAt: ClusterTime?
    /// The caller that began the upload, if it had a token. Snapshots store it as a separate part.
    var owner: String?

    /// All bytes are safe.
    public var isComplete: Bool { offset == length }
    public var end: ClusterTime? { expiresAt }
    /// Estimated memory use. The content itself is in files.
    public var weight: Int {
        400 + name.utf8.count + metadata.utf8.count + pieces.count * 80 + holders.count * 16
            + (owner?.utf8.count ?? 0)
    }
    /// A digest of the pieces' hashes, for the `ETag`.
    var tag: UInt64 {
        var digest = Digest(offset)
        for piece in pieces { digest.combine(piece.hash) }
        return digest.value
    }

    init(_ new: NewImage, expiresAt: ClusterTime?) {
        length = new.length
        name = new.name
        metadata = new.metadata
        at = new.at
        self.expiresAt = expiresAt
    }

    package func isOwned(by caller: TextKey) -> Bool { owner.map { TextKey($0) } == caller }

    /// The piece that contains this offset, and where it starts; nil if that byte is not safe yet.
    package func piece(at offset: UInt64) -> (start: UInt64, piece: ImagePiece)? {
        var start: UInt64 = 0
        for piece in pieces {
            if offset < start + piece.length { return (start, piece) }
            start += piece.length
        }
        return nil
    }

    /// The nodes that have all bytes below `end`.
    package func holders(of end: UInt64) -> [NodeID] {
        zip(holders.keys, holders.values).filter { $0.1 >= end }.map(\.0)
    }

    /// True if a majority of these members has all safe bytes.
    package func isHeld(by members: [NodeID]) -> Bool {
        members.count { holders[$0] ?? 0 >= offset } > members.count / 2
    }

    /// Writes all fields except the owner.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: length, name, metadata, at, pieces, lease, expiresAt)
        writer.write(count: holders.count)
        for (node, through) in zip(holders.keys, holders.values) {
            writer.write(fields: node, through)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        length = try reader.read()
        name = try reader.read()
        metadata = try reader.read()
        at = try reader.read()
        pieces = try reader.read()
        lease = try reader.read()
        expiresAt = try reader.read()
        for _ in 0..<(try reader.count(limit: reader.remaining)) {
            let node: NodeID = try reader.read()
            holders[node] = try UInt64(from: &reader)
        }
        offset = pieces.reduce(0) { $0 + $1.length }
        guard offset <= length, pieces.allSatisfy({ $0.length <= length }) else {
            throw .malformed
        }
    }
}
