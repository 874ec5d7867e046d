// A node that is cut off from the others keeps no client waiting.
extension ModelChecker {
    /// For how long a node has run without a message from a leader, or from a follower.
    struct Silence: Sendable {
        private(set) var length = Interval.zero
        private var tickedAt: Instant?

        /// A node that runs ticks at least this often.
        private static let period = Interval.milliseconds(250)

        mutating func record(_ event: NodeEvent, at now: Instant) {
            switch event {
            case .tick:
                length = length + min(now - (tickedAt ?? now), Self.period)
                tickedAt = now
            case .paused: self = Silence()
            case .peer(_, .raft(let message)):
                switch message.body {
                case .preVoteRequest, .preVoteResponse: break
                default: self = Silence()
                }
            default: break
            }
        }
    }

    /// The limit is three seconds (docs/reference/HTTP.md), and grows with the election timeout.
    func checkCutOff(_ clients: ClientViews, _ step: Step, _ node: Node) throws(Violation) {
        let silence = silences[step.id].length
        let limit = max(.seconds(3), node.configuration.raft.electionUpper * 15 / 4)
        guard silence > limit, node.raft.quorum.voters.count > 1 else { return }
        for connection in clients.connections {
            for pending in connection.pendingRequests
            where pending.maxWait > .zero && !pending.isSuperseded && !pending.wasDelayed {
                throw step.violation(
                    "has been cut off for \(silence), and \(connection.id) still waits for an "
                        + "answer to \(pending.request)")
            }
        }
    }
}
