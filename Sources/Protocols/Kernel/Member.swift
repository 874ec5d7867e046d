/// A member of the cluster: an id and the data directory that goes with it.
public struct Member: Hashable, Comparable, Sendable {
    /// The id.
    public var id: NodeID
    /// The directory.
    public var incarnation: Incarnation

    /// Makes a member.
    public init(id: NodeID, incarnation: Incarnation) {
        self.id = id
        self.incarnation = incarnation
    }

    /// Orders by id.
    public static func < (a: Member, b: Member) -> Bool { a.id < b.id }
}

extension Member: Wire {
    /// Writes id and directory.
    public func write(to writer: inout ByteWriter) { writer.write(fields: id, incarnation) }

    /// Reads a member.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(id: try reader.read(), incarnation: try reader.read())
    }
}
