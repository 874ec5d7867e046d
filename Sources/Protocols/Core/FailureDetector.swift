/// Tells which members have been silent for so long that they are probably down.
///
/// A node's session outlasts a failure by many seconds, so that a short outage does not end its users'
/// memberships. Its waiting clients cannot be left in line for that long: each lock or message that they were
/// granted would be lost until its lease ends. A wrong suspicion costs them only a retry.
package struct FailureDetector: Equatable, Sendable {
    private var lastHeard = SortedMap<NodeID, Instant>()

    package mutating func heard(from peer: NodeID, at now: Instant) { lastHeard[peer] = now }

    /// How long a member has been silent, counted from the first question if it was never heard.
    mutating func silence(of peer: NodeID, at now: Instant) -> Interval {
        if let heard = lastHeard[peer] { return now - heard }
        lastHeard[peer] = now
        return .zero
    }
}

extension NodeCore {
    /// Called periodically. A leader withdraws the waiting commands of the members that it suspects.
    package mutating func detectFailures() {
        let linked = peering.accepted
        guard raft.role == .leader else {
            // Followers do not talk to each other. The next leader knows since when the leader is silent.
            guard let leader = raft.leader else { return }
            for peer in linked where peer != leader { failureDetector.heard(from: peer, at: now) }
            return
        }
        let timeout = configuration.raft.electionUpper
        var suspects: [NodeID] = []
        for member in state.members + state.learners where member.id != configuration.id {
            let silence = failureDetector.silence(of: member.id, at: now)
            if silence > (linked.contains(member.id) ? timeout * 3 / 2 : timeout) {
                suspects.append(member.id)
            }
        }
        // A leader that hears too few was paused or is cut off itself.
        let silentVoters = state.members.count { suspects.contains($0.id) }
        guard silentVoters * 2 < state.members.count,
            state.spokenVersion >= Operation.withdrawSince
        else { return }
        for suspect in suspects {
            guard let session = state.nodeSession(of: suspect),
                state.sessions.tickets.isWaiting(session)
            else { continue }
            // It is not repeated as a request would be: under the next leader the suspicion may be void.
            let command = Command(
                session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
                operation: .withdrawWaits(of: session))
            drive(.propose(.command, payload: command.encoded()))
        }
    }
}
