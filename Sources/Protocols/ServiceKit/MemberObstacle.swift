/// What a change of the members waits for; it goes on by itself when that is over.
public enum MemberObstacle: Equatable, Sendable {
    /// This node has not got the whole log yet.
    case learner(NodeID)
    /// Without the leaver the others could not decide, for these of them do not answer.
    case majority(leaver: NodeID, missing: [NodeID])
    /// Most of the others have not got so many of the leaver's images yet.
    case images(leaver: NodeID, count: Int)
}
