/// Terms never go back, and a node votes once in a term, also after a crash (Raft section 5.2;
/// figure 2, persistent state). A node with an emptied directory does not vote under its old id.
///
/// A vote or term counts from the moment when a message with it leaves the node. A request for
/// votes is a vote for the node itself.
package struct TermAndVote: Checker {
    package static let name = "term-and-vote"
    /// How many votes, acknowledgements and restarts were compared with earlier messages of the node.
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
    /// Not all votes up to this term were seen.
    private var unseen = Term.zero

    package init() {}

    /// Takes the durable term and vote of a node that was not observed before.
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

    /// A message leaves the node.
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

    /// A node restarted. A new incarnation is a new directory, which remembers nothing.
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

    /// A node leads a term, so a majority must have voted for it (section 5.2).
    package mutating func elected(_ id: NodeID, in term: Term, by voters: [NodeID])
        throws(Violation)
    {
        // A single member sends no vote requests, so its own vote is never seen.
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
