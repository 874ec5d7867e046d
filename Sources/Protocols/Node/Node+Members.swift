extension Node {
    /// What the change of the members waits for, if this node leads and sees to one.
    public var memberObstacle: MemberObstacle? {
        guard core.raft.role == .leader else { return nil }
        guard case .images(let leaver, _) = core.upkeep.memberObstacle else {
            return core.upkeep.memberObstacle
        }
        // Counting takes long, so it is done only when an operator asks.
        let rest = members.filter { $0 != leaver }
        let count = core.state.images.needed(from: leaver, by: rest).count
        return count == 0 ? nil : .images(leaver: leaver, count: count)
    }
    /// The members that have not got all images, and how many each of them lacks.
    public var missingImages: [(id: NodeID, count: Int)] {
        core.state.images.missingCounts(among: members).filter { $0.count > 0 }
    }
}
