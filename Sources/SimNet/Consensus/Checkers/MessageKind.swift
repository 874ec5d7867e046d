// Classifies Raft messages by their body; an append without entries counts as a probe.

extension MessageKind {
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
