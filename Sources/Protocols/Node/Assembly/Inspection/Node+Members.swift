/// Reports to operators what delays a membership change, and which members lack images. Only reads.
extension Node {
    /// What blocks the current membership change, if this node leads.
    public var memberObstacle: MemberObstacle? {
        guard base.raft.role == .leader else { return nil }
        guard case .images(let leaver, _) = base.maintenance.membership.obstacle else {
            return base.maintenance.membership.obstacle
        }
        // Counting is expensive, so it is only done when an operator asks.
        let rest = members.filter { $0 != leaver }
        let count = base.state.images.needed(from: leaver, by: rest).count
        return count == 0 ? nil : .images(leaver: leaver, count: count)
    }
    /// The members that lack images, and how many each lacks.
    public var missingImages: [(id: NodeID, count: Int)] {
        base.state.images.missingCounts(among: members).filter { $0.count > 0 }
    }
}
