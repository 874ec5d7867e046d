/// Leader election (Raft sections 5.2 and 5.4.1) and pre-vote (thesis 9.6).
/// Changes the role, term, votes, leader, election timer and `pendingTransfer`. A change of role
/// also resets replication and `leases`, and a new leader appends an entry.
extension Raft {
    /// Restarts the election timer with a randomized timeout.
    mutating func resetElectionTimer(_ now: Instant) {
        electionDeadline =
            now
            + prng.interval(from: configuration.electionLower, to: configuration.electionUpper)
    }

    /// True if this node is the leader, or has had contact with one within the minimum election
    /// timeout. That is shorter if the link has closed since.
    func hasRecentLeader(_ now: Instant) -> Bool {
        if role == .leader { return true }
        guard leader != nil, let contact = lastLeaderContact else { return false }
        return now - contact
            < (hasLostLeaderLink ? configuration.closedLinkTimeout : configuration.electionLower)
    }

    /// A follower whose link to the leader closes campaigns sooner, but not before the read leases have
    /// expired and the link has had time to reconnect. If only that link has failed, the other voters
    /// refuse its pre-vote.
    ///
    /// All followers of a dead leader get here at once, so they take turns in the order of their IDs.
    /// Even the first one waits a little, because the others may have had a later heartbeat.
    mutating func onPeerDown(_ peer: NodeID, _ now: Instant) {
        guard role == .follower, peer == leader, let contact = lastLeaderContact else { return }
        hasLostLeaderLink = true
        let turn = configuration.campaignTurn
        let start = max(
            now + turn * 2, contact + configuration.closedLinkTimeout, leases.voteBlockedUntil)
        let earlierVoters = quorum.voters.count { $0 < id && $0 != peer }
        electionDeadline = min(electionDeadline, start + turn / 4 + turn * Int64(earlierVoters))
    }

    // MARK: Role changes

    /// Becomes a follower; `leader` is nil if it is not known yet. A higher term clears the vote,
    /// and the same term keeps it.
    mutating func becomeFollower(in newTerm: Term, of leader: NodeID?, _ step: inout Step) {
        precondition(newTerm >= term, "\(id): term \(term) would go back to \(newTerm)")
        if newTerm > term {
            if role == .leader || role == .candidate { step.mark(.steppedDownOnHigherTerm) }
            term = newTerm
            vote = nil
            durability.hardStateChanged = true
        }
        let wasLeader = role == .leader
        role = .follower
        self.leader = leader
        verifiedIndex = .zero
        leaderCommit = .zero
        votes.removeAll()
        if wasLeader { resignLeadership(&step) }
        // A higher term alone is no evidence of a leader, so it does not reset the election timer.
        if wasLeader || leader != nil { resetElectionTimer(step.now) }
    }

    /// Starts a pre-vote, to find out whether this node could win an election.
    mutating func onElectionTimeout(_ step: inout Step) {
        resetElectionTimer(step.now)
        if hasLostLeaderLink, let contact = lastLeaderContact,
            step.now - contact < configuration.electionUpper
        {
            // A voter that heard the leader later refuses for now, so the turns go round again.
            electionDeadline =
                step.now + configuration.campaignTurn * Int64(max(quorum.voters.count - 1, 1))
        }
        if isDiskStalled(at: step.now) || step.now < leases.voteBlockedUntil { return }
        guard !condition.isIncomplete else { return }
        step.mark(.preVoteStarted)
        role = .preCandidate
        leader = nil
        votes = [id: true]
        let request = VoteRequest(last: log.last, transfer: false, isInRepair: isInRepair)
        for peer in quorum.voters where peer != id {
            send(peer, .preVoteRequest(request), in: term.next, after: .term)
        }
        if hasWonElection { campaign(transfer: false, &step) }
    }

    /// Starts an election in a new term and votes for itself. `transfer` is true if the leader
    /// requested it.
    mutating func campaign(transfer: Bool, _ step: inout Step) {
        step.mark(.campaigned)
        role = .candidate
        leader = nil
        term = term.next
        vote = id
        votes.removeAll()
        durability.hardStateChanged = true
        resetElectionTimer(step.now)
        send(id, .voteResponse(granted: true), after: .everything)
        let request = VoteRequest(last: log.last, transfer: transfer, isInRepair: isInRepair)
        for peer in quorum.voters where peer != id {
            send(peer, .voteRequest(request), after: .everything)
        }
    }

    /// Becomes leader and appends a no-op entry. Committing it commits all earlier entries (Raft
    /// section 5.4.2).
    private mutating func becomeLeader(_ step: inout Step) {
        step.mark(.electedLeader)
        role = .leader
        leader = id
        votes.removeAll()
        incoming = nil
        isContradicted = false
        clock = LeaderClock(floor: log.lastStamp ?? stampFloor, since: step.now)
        quorumCheckAt = step.now + configuration.electionUpper
        // All leases granted by earlier leaders have expired.
        leases.voteBlockedUntil = .zero
        leases.commitBlockedUntil = .zero
        leases.hasStoppedGranting = false
        for peer in others {
            progress[peer] = Progress(next: log.lastIndex.next, now: step.now)
        }
        appendAsLeader(.noop, payload: exchange(&firstPayload, with: []), step.now)
        broadcastHeartbeat(&step)
    }

    private var hasWonElection: Bool {
        isInRepair ? hasWonInRepair() : quorum.isMet { votes[$0] == true }
    }

    private var hasLostElection: Bool { quorum.isMet { votes[$0] == false } }

    // MARK: Requests

    mutating func onPreVoteRequest(
        _ request: VoteRequest, term requestedTerm: Term, from sender: NodeID, _ step: inout Step
    ) {
        let granted =
            requestedTerm > term && !hasRecentLeader(step.now)
            && step.now >= leases.voteBlockedUntil
            && (mayVote(for: request.last) || needsLogEnd(sender))
        if !granted { step.mark(.preVoteDenied) }
        recordLogEnd(sender, inPreVote: request, for: requestedTerm)
        // A granted pre-vote is not binding and carries the requested term. A rejection carries
        // this node's term.
        send(
            sender, .preVoteResponse(granted: granted), in: granted ? requestedTerm : term,
            after: .term)
    }

    mutating func onVoteRequest(_ request: VoteRequest, from sender: NodeID, _ step: inout Step) {
        let canVote = vote == nil ? leader == nil : vote == sender
        recordLogEnd(sender, request.last, isComplete: !request.isInRepair)
        let isUpToDate = mayVote(for: request.last)
        if !canVote { step.mark(.voteRefusedAlreadyVoted) }
        if !isUpToDate { step.mark(isInRepair ? .voteRefusedInRepair : .voteRefusedStaleLog) }
        // A leader that transfers leadership has already waited for the leases to expire.
        let isEarly = !request.transfer && step.now < leases.voteBlockedUntil
        if isEarly { step.mark(.voteRefusedForLease) }
        let granted = canVote && isUpToDate && !isEarly
        if granted {
            if vote != sender {
                vote = sender
                durability.hardStateChanged = true
            }
            // Only a granted vote resets the timer: a rejection must not delay an election.
            resetElectionTimer(step.now)
        }
        send(sender, .voteResponse(granted: granted), after: .everything)
    }

    // MARK: Responses

    mutating func onPreVoteResponse(
        _ granted: Bool, term responseTerm: Term, from sender: NodeID, _ step: inout Step
    ) {
        guard role == .preCandidate, responseTerm == (granted ? term.next : term) else { return }
        if votes[sender] == nil { votes[sender] = granted }
        if hasWonElection {
            campaign(transfer: false, &step)
        } else if hasLostElection {
            role = .follower
            votes.removeAll()
        }
    }

    mutating func onVoteResponse(_ granted: Bool, from sender: NodeID, _ step: inout Step) {
        guard role == .candidate else { return }
        if votes[sender] == nil { votes[sender] = granted }
        if granted { recordLogEnd(sender, log.last, isComplete: true) }
        if hasWonElection {
            becomeLeader(&step)
        } else if hasLostElection {
            becomeFollower(in: term, of: nil, &step)
        }
    }

    // MARK: Leadership transfer (thesis 3.10)

    mutating func onTimeoutNow(_ step: inout Step) {
        guard role == .follower, isVoter, !isInRepair, !condition.isIncomplete else { return }
        step.mark(.timeoutNowReceived)
        campaign(transfer: true, &step)
    }

    mutating func onTransfer(to target: NodeID?, _ step: inout Step) {
        guard role == .leader, pendingTransfer == nil else { return }
        // Waiting for an unreachable target would block all writes to no purpose.
        guard let best = target ?? bestTransferee(step.now), quorum.contains(best),
            let follower = progress[best],
            follower.lastContact + configuration.electionLower > step.now
        else { return }
        step.mark(.transferStarted)
        let start = max(step.now, leases.voteBlockedUntil)
        pendingTransfer = LeadershipTransfer(
            target: best, start: start, deadline: start + configuration.electionUpper)
        advanceTransfer(&step)
    }

    /// The recently active voter with the highest match index. Voters to which a transfer has
    /// failed are the last resort.
    private func bestTransferee(_ now: Instant) -> NodeID? {
        let live = progress.filter { peer, follower in
            quorum.contains(peer) && follower.lastContact + configuration.electionLower > now
        }
        let preferred = live.filter { !$0.value.hasFailedTransfer }
        return (preferred.isEmpty ? live : preferred).max { $0.value.match < $1.value.match }?.key
    }

    /// Sends `timeoutNow` once the leases have expired and the target's log has caught up.
    mutating func advanceTransfer(_ step: inout Step) {
        guard let pendingTransfer, !pendingTransfer.hasSentTimeoutNow,
            let target = progress[pendingTransfer.target]
        else { return }
        guard step.now >= pendingTransfer.start else {
            return scheduleCheck(at: pendingTransfer.start)
        }
        if target.match == log.lastIndex {
            leases.hasStoppedGranting = true
            self.pendingTransfer?.hasSentTimeoutNow = true
            send(pendingTransfer.target, .timeoutNow, after: .nothing)
        } else {
            scheduleFlush(step.now)
        }
    }
}

/// A leadership transfer in progress.
package struct LeadershipTransfer: Equatable, Sendable {
    /// The intended new leader.
    package var target: NodeID
    /// When all read leases will have expired. Proposals are dropped from then on.
    var start: Instant
    /// When the transfer is aborted and proposals are accepted again.
    var deadline: Instant
    var hasSentTimeoutNow = false
}
