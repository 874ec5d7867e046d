// Elections (Raft sections 5.2 and 5.4.1), pre-vote (thesis 9.6), and votes during repair.
extension RaftModel {
    /// What a node whose log may lack acknowledged entries has learned since its start.
    struct Repair: Sendable {
        let startTerm: Term
        var logEnds = SortedMap<NodeID, (last: SnapshotPoint, isComplete: Bool)>()
        var completion: LogIndex?
    }

    var hasLiveLeader: Bool {
        guard role != .leader else { return true }
        guard leader != nil, let leaderContact else { return false }
        return now < leaderContact + configuration.electionLower
    }

    mutating func resetElectionTimer() {
        let lower = now + configuration.electionLower
        electionWindow = lower...max(lower, now + configuration.electionUpper)
    }

    /// Others treat a lease as lasting a quarter longer, to allow for clock drift.
    mutating func blockVotes() {
        guard configuration.readLease > .zero else { return }
        votesBlockedUntil = now + configuration.readLease + configuration.readLease / 4
    }

    mutating func becomeFollower(in newTerm: Term, of newLeader: NodeID?) {
        if newTerm > term { (term, vote, disk.isHardStateDirty) = (newTerm, nil, true) }
        if role == .leader {
            resign()
            resetElectionTimer()
        }
        (role, leader, verified) = (.follower, newLeader, .zero)
    }

    /// Each message from the leader restarts the election timer.
    mutating func follow(_ peer: NodeID) {
        if role != .follower || leader != peer { becomeFollower(in: term, of: peer) }
        resetElectionTimer()
        leaderContact = now
    }

    // MARK: Candidates

    mutating func onElectionTimeout() {
        resetElectionTimer()
        guard !isDiskStalled, now >= votesBlockedUntil else { return }
        (role, leader, ballots) = (.preCandidate, nil, [id: true])
        let request = VoteRequest(last: last, transfer: false, isInRepair: repair != nil)
        for peer in voters where peer != id {
            send(.preVoteRequest(request), to: peer, in: term.next, after: .hardState)
        }
        if hasWon { campaign(isTransfer: false) }
    }

    mutating func campaign(isTransfer: Bool) {
        (role, leader, ballots) = (.candidate, nil, [:])
        (term, vote, disk.isHardStateDirty) = (term.next, id, true)
        resetElectionTimer()
        // Its own vote counts once it is durable.
        send(.voteResponse(granted: true), to: id, after: .allWrites)
        let request = VoteRequest(last: last, transfer: isTransfer, isInRepair: repair != nil)
        for peer in voters where peer != id {
            send(.voteRequest(request), to: peer, after: .allWrites)
        }
    }

    mutating func onPreVoteResponse(_ granted: Bool, _ responseTerm: Term, from peer: NodeID) {
        guard role == .preCandidate, responseTerm == (granted ? term.next : term) else { return }
        ballots[peer] = ballots[peer] ?? granted
        if hasWon { campaign(isTransfer: false) } else if hasLost { role = .follower }
    }

    mutating func onVoteResponse(_ granted: Bool, from peer: NodeID) {
        guard role == .candidate else { return }
        ballots[peer] = ballots[peer] ?? granted
        if granted { recordLogEnd(of: peer, last, isComplete: true) }
        if hasWon { becomeLeader() } else if hasLost { becomeFollower(in: term, of: nil) }
    }

    /// In repair, a node's own log proves nothing, so enough of its peers must vouch for it.
    private var hasWon: Bool {
        guard repair != nil else { return isMajority { ballots[$0] == true } }
        let supporters = voters.count {
            $0 != id && (role == .preCandidate ? ballots.contains($0) : ballots[$0] == true)
        }
        return intersectsEveryMajority(supporters)
    }

    private var hasLost: Bool { isMajority { ballots[$0] == false } }

    // MARK: Voters

    mutating func onPreVoteRequest(_ request: VoteRequest, _ wanted: Term, from peer: NodeID) {
        let isUnheard = repair.map { !$0.logEnds.contains(peer) } ?? false
        let granted =
            wanted > term && !hasLiveLeader && now >= votesBlockedUntil
            && (mayVote(for: request.last) || isUnheard)
        if let start = repair?.startTerm, wanted > start.next {
            recordLogEnd(of: peer, request.last, isComplete: !request.isInRepair)
        }
        send(
            .preVoteResponse(granted: granted), to: peer, in: granted ? wanted : term,
            after: .hardState)
    }

    mutating func onVoteRequest(_ request: VoteRequest, from peer: NodeID) {
        recordLogEnd(of: peer, request.last, isComplete: !request.isInRepair)
        let granted =
            (vote == peer || vote == nil && leader == nil) && mayVote(for: request.last)
            && (request.transfer || now >= votesBlockedUntil)
        if granted {
            if vote == nil { (vote, disk.isHardStateDirty) = (peer, true) }
            resetElectionTimer()
        }
        send(.voteResponse(granted: granted), to: peer, after: .allWrites)
    }

    private func mayVote(for candidate: SnapshotPoint) -> Bool {
        func covers(_ end: SnapshotPoint) -> Bool {
            candidate.term > end.term || candidate.term == end.term && candidate.index >= end.index
        }
        guard var heard = repair else { return covers(last) }
        for (peer, end) in heard.logEnds where !covers(end.last) { heard.logEnds[peer] = nil }
        return covers(last) && hasHeardEnough(heard)
    }

    // MARK: Repair

    /// The peers whose log ends the node still needs before it votes.
    var unheardForRepair: [NodeID] {
        guard let repair, leader == nil, !hasHeardEnough(repair) else { return [] }
        return voters.filter { $0 != id && !repair.logEnds.contains($0) }
    }

    /// True if the voters outside a set of this many peers are no majority.
    private func intersectsEveryMajority(_ peers: Int) -> Bool {
        (voters.count - peers) * 2 <= voters.count
    }

    private func hasHeardEnough(_ repair: Repair) -> Bool {
        let heard = repair.logEnds.filter { voters.contains($0.key) }
        return intersectsEveryMajority(heard.count { $0.value.isComplete })
            || heard.count == voters.count - 1
    }

    private mutating func recordLogEnd(of peer: NodeID, _ end: SnapshotPoint, isComplete: Bool) {
        guard let start = repair?.startTerm, term > start, peer != id, voters.contains(peer) else {
            return
        }
        repair?.logEnds[peer] = (end, isComplete)
    }

    mutating func endRepairIfComplete() {
        guard let completion = repair?.completion, completion <= disk.durable else { return }
        (repair, disk.endsRepair) = (nil, true)
        note(.repaired)
    }

    /// Repair is complete once the log is durable through the opening of the node's session.
    mutating func observeRepair(_ step: NodeStep) {
        if step.session != nil, repair?.completion == nil { repair?.completion = step.applied }
        endRepairIfComplete()
        // The record of this is written now or with the next batch.
        for case .persist(_, let token) in step.effects where token.sequence > disk.issued {
            writeIfNeeded()
        }
    }
}
