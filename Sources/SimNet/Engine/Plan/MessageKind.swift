/// The kinds of Raft messages that a scenario's rule can match.
public enum MessageKind: String, CaseIterable, Sendable {
    case any
    /// An append with entries. One without entries is a `probe`.
    case append
    case probe
    case matched
    case rejected
    case heartbeat
    case heartbeatResponse
    case preVoteRequest
    case preVoteResponse
    case voteRequest
    case voteResponse
    case snapshotChunk
    case snapshotResponse
    case timeoutNow
    case forward
    case readRequest
    case readResponse
}
