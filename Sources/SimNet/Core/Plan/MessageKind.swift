/// The kinds of Raft messages that a scenario's rule can match.
public enum MessageKind: String, CaseIterable, Sendable {
    case any
    /// An append with entries. One without entries is a `probe`.
    case append
    case probe, matched, rejected, heartbeat, heartbeatResponse, preVoteRequest, preVoteResponse
    case voteRequest, voteResponse, snapshotChunk, snapshotResponse, timeoutNow, forward
    case readRequest, readResponse
}
