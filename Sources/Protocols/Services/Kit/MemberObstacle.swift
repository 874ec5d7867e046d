/// What blocks a membership change. The change resumes automatically once the obstacle is gone.
public enum MemberObstacle: Equatable, Sendable {
    /// This learner has not caught up with the log yet.
    case learner(NodeID)
    /// The remaining members would have no quorum, because those in `missing` are unreachable.
    case majority(leaver: NodeID, missing: [NodeID])
    /// `count` of the leaving member's images are not yet on a majority of the remaining members.
    case images(leaver: NodeID, count: Int)
    /// A remaining member is verifying its copies, and has read `count` blocks and pieces of images.
    case verification(leaver: NodeID, member: NodeID, count: Int)
    /// A remaining member lacks `count` blocks and pieces that the leaving one may have.
    case repairs(leaver: NodeID, member: NodeID, count: Int)
    /// The leaving member is down, and may have the only good copy of some data.
    case lastCopy(leaver: NodeID)
}
