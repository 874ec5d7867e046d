/// A node claims no image directory but its own, and does not refuse that one. It reports as
/// `UploadChecker`.
package enum ImageVolumeChecker {
    /// A node claims what stands in for its volume. An empty stand-in is as good as the volume while
    /// the node should hold nothing. `latest` has all committed entries.
    package static func checkClaim(of standIn: ImageMarks.StandIn, by id: NodeID, latest: Images?)
        -> Violation?
    {
        guard !standIn.isForeign else {
            return .images("\(id) takes another cluster's directory, whose files it then deletes")
        }
        return standIn.held.first { latest?[$0]?.holders[id] ?? 0 > 0 }.map {
            .images("\(id) takes a mount point for its volume, which has \($0)")
        }
    }

    /// A running node that has a session has inspected its directory. A volume that returns whole
    /// needs no command.
    package static func checkInspection(of disk: ImageFiles, by id: NodeID) -> Violation? {
        guard disk.marks.hasHadStandIn, disk.marks.standIn == nil, !disk.isShared,
            disk.corrupted.isEmpty, disk.lost.isEmpty,
            !disk.operations.contains(where: { if case .claim = $0.step { true } else { false } })
        else { return nil }
        return .images("\(id) refuses its own volume")
    }

    /// A node says that it lacks an image. The others would give the image up on that answer.
    package static func checkLacking(_ image: String, at id: NodeID, _ marks: ImageMarks)
        -> Violation?
    {
        guard marks.standIn != nil else { return nil }
        return .images("\(id) says that it lacks \(image), but has not got its volume")
    }

    /// A directory that was copied from another node is not shared with that node.
    package static func checkSharesNothing(_ node: Node, _ id: NodeID) -> Violation? {
        node.imageReport(limit: 0).sharers.first.map {
            .images("\(id) does not count \($0)'s directory as a copy of its own")
        }
    }
}
