/// Terms never decrease, and a node votes at most once per term, even across a crash (Raft section
/// 5.2; figure 2, persistent state). A node whose directory was wiped does not vote under its old
/// ID.
///
/// A vote or term is binding once a message that carries it leaves the node. A vote request counts
/// as a vote for the sender.
package struct TermAndVoteChecker: Checker {
    package static let name = "term-and-vote"
    /// How many votes, acknowledgements and restarts were compared with earlier messages.
    package private(set) var exercised = 0

    private struct Ballot: Hashable, Sendable {
        var voter: NodeID
        var term: Term
    }

    private struct Promise: Sendable {
        var incarnation: Incarnation
        var term: Term
    }

    private var votes: [Ballot: NodeID] = [:]
    private var promises = PerNode<Promise?>(nil)

    package init() {}

    package mutating func changed(_ id: NodeID, from before: ReplicaSummary, to now: ReplicaSummary)
        throws(Violation)
    {
        try Self.require(
            now.term >= before.term,
            "\(id) went back from term \(before.term.rawValue) to \(now.term.rawValue)")
        guard now.term == before.term, let vote = before.vote, now.vote != vote else { return }
        throw Violation(
            Self.name,
            "\(id) had voted for \(vote) in term \(now.term.rawValue), and now for "
                + "\(now.vote.map(\.description) ?? "nobody")")
    }

    package mutating func sent(
        _ id: NodeID, to receiver: NodeID, _ message: RaftMessage, _ now: ReplicaSummary
    ) throws(Violation) {
        switch message.body {
        case .voteRequest:
            try recordPromise(id, in: message.term, now)
            try votes(id, for: id, in: message.term)
        case .voteResponse(granted: true):
            try recordPromise(id, in: message.term, now)
            try votes(id, for: receiver, in: message.term)
        case .appendResponse(.matched), .snapshotResponse(.installed):
            try recordPromise(id, in: message.term, now)
        case .appendResponse(.rejected), .snapshotResponse(.wants), .voteResponse(granted: false),
            .preVoteRequest, .preVoteResponse, .append, .heartbeat, .heartbeatResponse,
            .snapshotChunk, .timeoutNow, .forward, .readRequest, .readResponse:
            break
        }
    }

    /// A restarted node must remember its term and vote, unless it has a new, empty directory.
    package mutating func restarted(_ id: NodeID, _ now: ReplicaSummary) throws(Violation) {
        guard let promise = promises[id], promise.incarnation == now.incarnation else { return }
        exercised += 1
        try Self.require(
            now.term >= promise.term,
            "\(id) voted or acknowledged in term \(promise.term.rawValue) and came back in term "
                + "\(now.term.rawValue)")
        guard let vote = votes[Ballot(voter: id, term: now.term)], now.vote != vote else { return }
        throw Violation(
            Self.name,
            "\(id) gave \(vote) its vote in term \(now.term.rawValue) and came back with "
                + (now.vote.map { "one for \($0)" } ?? "none"))
    }

    /// A majority must have voted for a new leader (section 5.2).
    package mutating func elected(_ id: NodeID, in term: Term, by voters: [NodeID])
        throws(Violation)
    {
        // A single-node cluster sends no vote requests, so the node's own vote is never seen.
        guard votes[Ballot(voter: id, term: term)] == id else { return }
        exercised += 1
        let granted = voters.count { votes[Ballot(voter: $0, term: term)] == id }
        try Self.require(
            granted * 2 > voters.count,
            "\(id) leads term \(term.rawValue), for which \(granted) of \(voters.count) members gave "
                + "it their votes")
    }

    private mutating func recordPromise(
        _ id: NodeID, in term: Term, _ now: ReplicaSummary
    ) throws(Violation) {
        guard let promise = promises[id] else {
            promises[id] = Promise(incarnation: now.incarnation, term: term)
            return
        }
        exercised += 1
        try Self.require(
            promise.incarnation == now.incarnation,
            "\(id) votes or acknowledges in term \(term.rawValue) with another directory than "
                + "the one that it joined with")
        if term > promise.term { promises[id]?.term = term }
    }

    private mutating func votes(
        _ id: NodeID, for candidate: NodeID, in term: Term
    ) throws(Violation) {
        let ballot = Ballot(voter: id, term: term)
        let known = votes[ballot] ?? candidate
        votes[ballot] = known
        try Self.require(
            known == candidate,
            "\(id) voted for \(candidate) in term \(term.rawValue), and for \(known) before")
    }
}
