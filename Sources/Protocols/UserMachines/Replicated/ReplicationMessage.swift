/// What the hosts of a `Replicated` send to each other.
public struct ReplicationMessage: Equatable, Sendable {
    enum Body: Equatable, Sendable {
        /// The sender belongs to no cluster yet.
        case hello(Incarnation)
        /// Answers `hello`: the sender belongs to the cluster of these members.
        case members([Member])
        case raft(ClusterID, RaftMessage)
    }

    let body: Body

    init(_ body: Body) { self.body = body }
}

extension ReplicationMessage: Wire {
    public func write(to writer: inout ByteWriter) {
        switch body {
        case .hello(let incarnation): writer.write(kind: 0, incarnation)
        case .members(let members): writer.write(kind: 1, members)
        case .raft(let cluster, let message): writer.write(kind: 2, cluster, message)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: body = .hello(try reader.read())
        case 1: body = .members(try reader.ascending(limit: MembershipPayload.memberLimit))
        case 2:
            let cluster: ClusterID = try reader.read()
            guard let kind = PeerMessageKind(rawValue: try reader.byte()) else { throw .malformed }
            body = .raft(cluster, try RaftMessage(kind, from: &reader))
        default: throw .malformed
        }
    }
}

extension ReplicationMessage: CustomStringConvertible {
    /// A short line for traces, such as `append(after: 4, entries: 2, commit: 3) in term 2`.
    public var description: String {
        switch body {
        case .hello: "hello"
        case .members(let members): "members(\(members.map(\.id)))"
        case .raft(_, let message): "\(Self.summary(message.body)) in term \(message.term.rawValue)"
        }
    }

    private static func summary(_ body: RaftMessage.Body) -> String {
        switch body {
        case .preVoteRequest(let request): "preVoteRequest(last: \(request.last.index.rawValue))"
        case .voteRequest(let request): "voteRequest(last: \(request.last.index.rawValue))"
        case .append(let request):
            "append(after: \(request.previous.index.rawValue), entries: \(request.entries.count), "
                + "commit: \(request.commit.rawValue))"
        case .appendResponse(.matched(let index)): "matched(\(index.rawValue))"
        case .appendResponse(.rejected(let index, _)): "rejected(after: \(index.rawValue))"
        case .heartbeat(let commit, _): "heartbeat(commit: \(commit.rawValue))"
        case .heartbeatResponse: "heartbeatResponse"
        case .snapshotChunk(let chunk):
            "snapshot(\(chunk.point.index.rawValue), chunk: \(chunk.number + 1) of \(chunk.count))"
        case .snapshotResponse(.wants(let number, _)): "wants(chunk: \(number + 1))"
        case .snapshotResponse(.installed(let index)): "installed(\(index.rawValue))"
        case .forward: "forward"
        case .preVoteResponse, .voteResponse, .timeoutNow, .readRequest, .readResponse: "\(body)"
        }
    }
}
