/// A member of the cluster: a node ID and the incarnation of its data directory.
public struct Member: Hashable, Comparable, Sendable {
    public var id: NodeID
    public var incarnation: Incarnation

    public init(id: NodeID, incarnation: Incarnation) {
        self.id = id
        self.incarnation = incarnation
    }

    public static func < (a: Member, b: Member) -> Bool { a.id < b.id }
}

extension Member: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(fields: id, incarnation) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(id: try reader.read(), incarnation: try reader.read())
    }
}
