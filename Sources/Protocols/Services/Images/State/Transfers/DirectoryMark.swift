/// Says that a node of this cluster has used an image directory, last in this boot.
public struct DirectoryMark: Wire {
    package let cluster: ClusterID
    package let node: NodeID
    /// 0 if the node has changed to another directory while it ran.
    package var boot: Boot
    /// The node holds a lock on the mark right now. A copy of the mark has no lock.
    package var isLocked: Bool

    package init(cluster: ClusterID, node: NodeID, boot: Boot, isLocked: Bool = false) {
        self.cluster = cluster
        self.node = node
        self.boot = boot
        self.isLocked = isLocked
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: cluster, node, boot, isLocked)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// What a node finds at the path of its image directory.
public struct ImageDirectoryContents: Wire {
    package var marks: [DirectoryMark]
    /// The images that have files, under either of their names.
    package var images: [String]
    /// It has the records that nodes of release 1.3.0 leave, which name no cluster.
    package var hasUnnamedUsers: Bool
    /// The mark that this process held has been deleted, and the path still leads to its file system.
    package var wasErased: Bool
    /// It is inside the node's data directory, where no other cluster keeps images.
    package var isPrivate: Bool

    package init(
        marks: [DirectoryMark] = [], images: [String] = [], hasUnnamedUsers: Bool = false,
        wasErased: Bool = false, isPrivate: Bool = false
    ) {
        self.marks = marks
        self.images = images
        self.hasUnnamedUsers = hasUnnamedUsers
        self.wasErased = wasErased
        self.isPrivate = isPrivate
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: marks, images, hasUnnamedUsers, wasErased, isPrivate)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
