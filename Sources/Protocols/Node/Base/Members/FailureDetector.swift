/// Detects members that have been silent for so long that they are probably down.
///
/// A node's session outlives a failure by many seconds, so that a short outage does not remove its
/// users from their rooms. Its clients cannot stay in wait queues for that long: every lock or
/// message granted to them would be lost until its lease expires. A false suspicion only costs them
/// a retry.
///
/// A suspected waiter could be skipped and keep its place. But every service with waiters would
/// need that rule, and so would the detection of deadlocks.
package struct FailureDetector: Equatable, Sendable {
    private var lastContact = SortedMap<NodeID, Instant>()

    package mutating func recordContact(from peer: NodeID, at now: Instant) {
        lastContact[peer] = now
    }

    /// How long a member has been silent. Without any contact yet, this counts from the first call.
    mutating func silence(of peer: NodeID, at now: Instant) -> Interval {
        if let contact = lastContact[peer] { return now - contact }
        lastContact[peer] = now
        return .zero
    }
}

extension NodeBase {
    /// Called periodically. A leader withdraws the waiting commands of the members that it suspects.
    package mutating func detectFailures() {
        let linked = peering.accepted
        guard raft.role == .leader else {
            // Followers do not talk to each other, so only the leader's silence is tracked here.
            guard let leader = raft.leader else { return }
            for peer in linked where peer != leader {
                failureDetector.recordContact(from: peer, at: now)
            }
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
        // A leader that hears from too few voters was paused or is partitioned itself.
        let silentVoters = state.members.count { suspects.contains($0.id) }
        guard silentVoters * 2 < state.members.count, !state.needsRaise else { return }
        // A withdrawal may grant a lock to the next waiter.
        guard !state.numbering.isPending else { return }
        for suspect in suspects {
            guard let session = state.nodeSession(of: suspect),
                state.sessions.tickets.isWaiting(session)
            else { continue }
            // Unlike a request, this is not retried: the next leader may not share the suspicion.
            let command = Command(
                session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
                operation: .withdrawWaits(of: session))
            stepRaft(.propose(.command, payload: command.encoded()))
        }
    }
}
