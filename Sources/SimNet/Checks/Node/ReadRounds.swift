/// A leader answers a follower's read only after a majority has responded to a round of heartbeats
/// that began after the request arrived (section 6.4 of Ongaro's thesis).
///
/// An earlier response makes a read stale only if the leader is deposed in between, which hardly any
/// run achieves. The messages show the mistake in every run.
struct ReadRounds: Sendable {
    private struct Leader: Sendable {
        var term = Term.zero
        var sentRound: UInt64 = 0
        /// The newest round that each peer has responded to.
        var confirmed = SortedMap<NodeID, UInt64>()
        /// The unanswered requests, each with the newest round that had begun before it.
        var requests: [(origin: NodeID, read: ReadID, round: UInt64)] = []
    }

    private var nodes = PerNode(Leader())

    mutating func crashed(_ id: NodeID) { nodes[id] = Leader() }

    mutating func received(_ message: RaftMessage, from peer: NodeID, at id: NodeID) {
        switch message.body {
        case .heartbeatResponse(let round):
            nodes.update(id) {
                guard $0.term == message.term else { return }
                $0.confirmed[peer] = max($0.confirmed[peer] ?? 0, round)
            }
        case .readRequest(let read, _):
            nodes.update(id) { $0.requests.append((peer, read, $0.sentRound)) }
        default: break
        }
    }

    /// False if the message answers a read too early.
    mutating func sent(
        _ message: RaftMessage, to peer: NodeID, by id: NodeID, voters: @autoclosure () -> [NodeID]
    ) -> Bool {
        switch message.body {
        case .heartbeat(_, let round):
            nodes.update(id) {
                if $0.term != message.term { $0 = Leader(term: message.term) }
                $0.sentRound = max($0.sentRound, round)
            }
        case .readResponse(let read, let index, _):
            let leader = nodes[id]
            guard
                let position = leader.requests.firstIndex(where: {
                    ($0.origin, $0.read) == (peer, read)
                })
            else { return true }
            nodes.update(id) { $0.requests.remove(at: position) }
            guard index != nil, leader.term == message.term else { return true }
            let round = leader.requests[position].round
            let voters = voters()
            return voters.count { $0 == id || leader.confirmed[$0] ?? 0 > round } > voters.count / 2
        default: break
        }
        return true
    }
}
