/// A node's role in the current term (Raft section 5.2; for pre-candidates, Ongaro's thesis 9.6).
public enum Role: UInt8, Equatable, Sendable {
    /// Follows a leader, or waits for one.
    case follower
    /// Requests pre-votes, without incrementing its term.
    case preCandidate
    /// Requests votes.
    case candidate
    /// Appends and replicates entries.
    case leader
}

/// Role, term and leader; a node logs them when they change.
public struct RaftStatus: Equatable, Sendable {
    public let role: Role
    public let term: Term
    public let leader: NodeID?
}

extension Raft {
    public var status: RaftStatus { RaftStatus(role: role, term: term, leader: leader) }
}
