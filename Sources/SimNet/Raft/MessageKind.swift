/// The kinds of Raft messages that a scenario's rule can match.
public enum MessageKind: String, CaseIterable, Sendable {
    case any
    /// An append with entries. One without entries is a `probe`.
    case append
    case probe, matched, rejected, heartbeat, heartbeatResponse, preVoteRequest, preVoteResponse
    case voteRequest, voteResponse, snapshotChunk, snapshotResponse, timeoutNow, forward
    case readRequest, readResponse

    package static func kind(of message: RaftMessage) -> MessageKind {
        switch message.body {
        case .append(let request): request.entries.isEmpty ? .probe : .append
        case .appendResponse(.matched): .matched
        case .appendResponse(.rejected): .rejected
        case .heartbeat: .heartbeat
        case .heartbeatResponse: .heartbeatResponse
        case .preVoteRequest: .preVoteRequest
        case .preVoteResponse: .preVoteResponse
        case .voteRequest: .voteRequest
        case .voteResponse: .voteResponse
        case .snapshotChunk: .snapshotChunk
        case .snapshotResponse: .snapshotResponse
        case .timeoutNow: .timeoutNow
        case .forward: .forward
        case .readRequest: .readRequest
        case .readResponse: .readResponse
        }
    }
}
