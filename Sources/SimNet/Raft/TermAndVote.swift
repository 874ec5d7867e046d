/// Terms never decrease, and a node votes at most once per term, even across a crash (Raft section
/// 5.2; figure 2, persistent state). A node whose directory was wiped does not vote under its old
/// ID.
///
/// A vote or term is binding once a message that carries it leaves the node. A vote request counts
/// as a vote for the sender.
package struct TermAndVote: Checker {
    package static let name = "term-and-vote"
    /// How many votes, acknowledgements and restarts were compared with earlier messages.
    package private(set) var exercised = 0

    private struct Ballot: Hashable, Sendable {
        var voter: NodeID
        var term: Term
    }

    private struct Word: Sendable {
        var incarnation: Incarnation
        var term: Term
    }

    private var votes: [Ballot: NodeID] = [:]
    private var words = PerNode<Word?>(nil)
    /// Votes up to this term may have been cast before observation began.
    private var unseen = Term.zero

    package init() {}

    /// Records the durable term and vote of a node that was not observed before.
    package mutating func adopt(_ id: NodeID, _ hardState: HardState, _ now: Glance) {
        words[id] = Word(incarnation: now.incarnation, term: hardState.term)
        if let vote = hardState.vote { votes[Ballot(voter: id, term: hardState.term)] = vote }
        unseen = max(unseen, now.term)
    }

    package mutating func changed(_ id: NodeID, from before: Glance, to now: Glance)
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

    package mutating func sends(
        _ id: NodeID, to receiver: NodeID, _ message: RaftMessage, _ now: Glance
    ) throws(Violation) {
        switch message.body {
        case .voteRequest:
            try speaks(id, in: message.term, now)
            try votes(id, for: id, in: message.term)
        case .voteResponse(granted: true):
            try speaks(id, in: message.term, now)
            try votes(id, for: receiver, in: message.term)
        case .appendResponse(.matched), .snapshotResponse(.installed):
            try speaks(id, in: message.term, now)
        case .appendResponse(.rejected), .snapshotResponse(.wants), .voteResponse(granted: false),
            .preVoteRequest, .preVoteResponse, .append, .heartbeat, .heartbeatResponse,
            .snapshotChunk, .timeoutNow, .forward, .readRequest, .readResponse:
            break
        }
    }

    /// A restarted node must remember its term and vote, unless it has a new, empty directory.
    package mutating func restarted(_ id: NodeID, _ now: Glance) throws(Violation) {
        guard let word = words[id], word.incarnation == now.incarnation else { return }
        exercised += 1
        try Self.require(
            now.term >= word.term,
            "\(id) spoke in term \(word.term.rawValue) and came back in term "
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
        guard term > unseen, votes[Ballot(voter: id, term: term)] == id else { return }
        exercised += 1
        let given = voters.count { votes[Ballot(voter: $0, term: term)] == id }
        try Self.require(
            given * 2 > voters.count,
            "\(id) leads term \(term.rawValue), for which \(given) of \(voters.count) members gave "
                + "it their votes")
    }

    private mutating func speaks(
        _ id: NodeID, in term: Term, _ now: Glance
    ) throws(Violation) {
        guard let word = words[id] else {
            words[id] = Word(incarnation: now.incarnation, term: term)
            return
        }
        exercised += 1
        try Self.require(
            word.incarnation == now.incarnation,
            "\(id) votes or acknowledges in term \(term.rawValue) with another directory than "
                + "the one that it had as a member")
        if term > word.term { words[id]?.term = term }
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
