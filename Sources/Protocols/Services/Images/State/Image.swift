/// The replicated metadata of an image or an unfinished upload.
public struct Image: ExpiringValue {
    /// The total length in bytes.
    package let length: UInt64
    package let name: String
    let metadata: String
    let at: WallTime
    /// The safe pieces, in order.
    package private(set) var pieces = PieceList()
    /// The number of safe bytes: the length of all `pieces`.
    package var offset: UInt64 { pieces.offset(of: pieces.count) }
    /// The bytes at the end for which there is no space yet. Snapshots store it as a separate part.
    var unreserved: UInt64 = 0
    /// The bytes that count against the quota. No node writes beyond them.
    package var reserved: UInt64 { length - unreserved }
    /// The latest upload lease. Only the node that holds it may add pieces.
    package var lease: UInt64 = 0
    /// How many bytes each node has, from the start of the image.
    package var holders = SortedMap<NodeID, UInt64>()
    /// When a stalled upload is removed; nil if the image is complete.
    package var expiresAt: ClusterTime?
    /// The caller that began the upload, if it had a token, or the user for whom it did. Snapshots
    /// store it as a separate part.
    package internal(set) var owner: String?
    /// The room that the image is attached to. Snapshots store it as a separate part.
    package internal(set) var room: UniqueID?

    /// All bytes are safe.
    public var isComplete: Bool { offset == length }
    public var end: ClusterTime? { expiresAt }
    /// Estimated memory use. The content itself is in files.
    public var weight: Int {
        400 + name.utf8.count + metadata.utf8.count + pieces.count * 80 + holders.count * 16
            + (owner?.utf8.count ?? 0) + (room == nil ? 0 : 64)
    }
    /// A digest of the pieces' hashes, for the `ETag`; 0 until the image is complete.
    private(set) var tag: UInt64 = 0

    init(_ new: NewImage, expiresAt: ClusterTime?) {
        length = new.length
        name = new.name
        metadata = new.metadata
        at = new.at
        self.expiresAt = expiresAt
        append([])
    }

    mutating func append(_ new: [ImagePiece]) {
        for piece in new { pieces.append(piece) }
        if isComplete { tag = pieces.digest }
    }

    /// The user that the metadata names. Older nodes have stored it unchecked.
    package var namedUser: String? { NewImage.value(of: NewImage.userKey, in: metadata) }

    package func isOwned(by caller: TextKey) -> Bool { owner.map { TextKey($0) } == caller }

    /// The piece that contains this offset, and where it starts; nil if that byte is not safe yet.
    package func piece(at offset: UInt64) -> (start: UInt64, piece: ImagePiece)? {
        guard offset < self.offset else { return nil }
        let index = pieces.index(containing: offset)
        return (pieces.offset(of: index), pieces[index])
    }

    /// The nodes that have all bytes below `end`.
    package func holders(of end: UInt64) -> [NodeID] {
        zip(holders.keys, holders.values).filter { $0.1 >= end }.map(\.0)
    }

    /// True if a majority of these members has all safe bytes.
    package func isHeld(by members: [NodeID]) -> Bool {
        members.count { holders[$0] ?? 0 >= offset } > members.count / 2
    }

    /// Writes all fields except those that are separate parts.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: length, name, metadata, at, Array(pieces), lease, expiresAt)
        writer.write(count: holders.count)
        for (node, through) in holders { writer.write(fields: node, through) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        length = try reader.read()
        name = try reader.read()
        metadata = try reader.read()
        at = try reader.read()
        let pieces: [ImagePiece] = try reader.read()
        lease = try reader.read()
        expiresAt = try reader.read()
        for _ in 0..<(try reader.count(limit: reader.remaining)) {
            let node: NodeID = try reader.read()
            holders[node] = try UInt64(from: &reader)
        }
        guard
            pieces.allSatisfy({
                $0.length <= Images.maxLength && $0.hash.count == PieceList.hashBytes
            })
        else { throw .malformed }
        append(pieces)
        guard offset <= length else { throw .malformed }
    }
}
