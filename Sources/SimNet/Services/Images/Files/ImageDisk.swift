/// What a checker may know about the image files of one node. It is a copy, so changing it would
/// change nothing.
package struct ImageDisk {
    let node: NodeID
    let images: ImageFiles
    /// The directory was emptied, and the cluster has not accepted the new one as a member yet.
    let isWiped: Bool

    package init(_ images: ImageFiles, of node: NodeID, isWiped: Bool) {
        self.node = node
        self.images = images
        self.isWiped = isWiped
    }

    func hasLost(_ id: String) -> Bool { isWiped || images.hasLost(id) }
}

extension ImageFileStep {
    /// The bytes that the step reads; nil if it reads none.
    package var readRange: (id: String, range: Range<UInt64>)? {
        switch self {
        case .read(let id, let offset, let count), .hash(let id, let offset, let count):
            (id, offset..<offset + count)
        case .readPart(let id, _, let piece, let start, _): (id, start..<start + piece.length)
        case .write, .assignName, .remove, .list, .probe, .digest, .testWrite, .inspect, .claim: nil
        }
    }
}
