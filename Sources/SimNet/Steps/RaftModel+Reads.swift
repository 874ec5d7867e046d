// ReadIndex and leases (thesis 6.4), and leadership transfers (thesis 3.10), which wait for leases.
extension RaftModel {
    struct Read: Sendable {
        let origin: NodeID
        let id: ReadID
        /// The start of the lease that the origin asked for, by its clock.
        var leaseStart: Instant?
        /// The heartbeat round that confirms it, and the commit index when that began.
        var round: (number: UInt64, index: LogIndex)?
    }

    struct Transfer: Sendable {
        let target: NodeID
        /// When all leases have expired.
        let start: Instant
        let deadline: Instant
        var isAnnounced = false
    }

    // MARK: Reads on a leader

    mutating func onRead(_ read: Read) {
        guard role == .leader, leadership.reads.count < LeaderReads.limit else {
            return answer(read, at: nil)
        }
        leadership.reads.append(read)
        // A new leader does not know the commit index until it has committed an entry.
        if commit >= leadership.firstIndex { scheduleFlush() }
    }

    /// Adds the reads that the node itself has requested in this step.
    mutating func observeOwnReads(_ step: NodeStep) throws(Violation) {
        let actual =
            commit >= leadership.firstIndex
            ? step.node.pointee.core.raft.reads.queued : step.node.pointee.core.raft.reads.deferred
        let known = leadership.reads.count { $0.round == nil }
        try require(actual.count >= known, "has \(actual.count) of \(known) reads left to confirm")
        for request in actual.dropFirst(known) {
            try require(request.origin == id, "keeps a read of \(request.origin) that is over")
            onRead(Read(origin: id, id: request.read, leaseStart: request.leaseRequestedAt))
        }
    }

    mutating func startReadRound() {
        guard commit >= leadership.firstIndex,
            let first = leadership.reads.firstIndex(where: { $0.round == nil })
        else { return }
        leadership.round += 1
        for position in leadership.reads.indices[first...] {
            let read = leadership.reads[position]
            if read.leaseStart != nil, !grantLease(to: read.origin) {
                leadership.reads[position].leaseStart = nil
            }
            leadership.reads[position].round = (leadership.round, commit)
        }
        sendHeartbeats()
        confirmReads()
    }

    /// A follower gets a lease only if it has everything that a majority has.
    private mutating func grantLease(to origin: NodeID) -> Bool {
        guard configuration.readLease > .zero, transfer == nil, leadership.grantsLeases else {
            return false
        }
        let holder = position(of: origin)
        guard origin == id || holder.map({ followers[$0].match >= majorityMatch }) ?? false else {
            return false
        }
        blockVotes()
        if let holder { followers[holder].leasedUntil = votesBlockedUntil }
        return true
    }

    mutating func confirmReads() {
        guard !leadership.reads.isEmpty else { return }
        let confirmed = majorityValue(own: leadership.round) { followers[$0].round }
        while let round = leadership.reads.first?.round, round.number <= confirmed {
            answer(leadership.reads.removeFirst(), at: round.index)
        }
    }

    /// Confirms a read at an index, or refuses it.
    mutating func answer(_ read: Read, at index: LogIndex?) {
        let until = index == nil ? nil : read.leaseStart.map { $0 + configuration.readLease }
        if read.origin != id {
            send(.readResponse(read.id, index: index, until: until), to: read.origin)
        } else if let index {
            confirmOwnRead(read.id, at: index, leaseUntil: until)
        }
    }

    // MARK: The node's own reads

    mutating func confirmOwnRead(_ read: ReadID, at index: LogIndex, leaseUntil until: Instant?) {
        confirmedReads.append(read.sequence)
        if let until, until > lease.until { lease = (until, max(lease.index, index)) }
    }

    mutating func checkOwnReads(_ step: NodeStep) throws(Violation) {
        let isRequest = if case .request = step.event { true } else { false }
        guard !confirmedReads.isEmpty || isRequest && now < lease.until else { return }
        while let number = confirmedReads.popLast() {
            try require(
                step.node.pointee.core.requests.reads.read(number) { $0.index != nil } ?? true,
                "ignores the confirmation of read \(number)")
        }
        guard lease.until > .zero else { return }
        // The holder of a lease must have applied everything that may be acknowledged.
        let applied = step.applied
        let isCurrent = applied >= lease.index && applied == (role == .leader ? commit : last.index)
        let end = lease.until
        let (during, after) = step.node.withNode {
            (
                $0.core.raft.canReadLocally(at: applied, end - Interval(nanoseconds: 1)),
                $0.core.raft.canReadLocally(at: applied, end)
            )
        }
        try require(!after, "would read locally after its lease has expired")
        try require(during == isCurrent, "would \(during ? "" : "not ")read locally at \(applied)")
    }

    // MARK: Transfers

    /// The voter that may take over: `target`, or else the one with the longest log, preferring those
    /// that have not failed to. It must have responded recently.
    func transferee(_ target: NodeID?, at now: Instant) -> NodeID? {
        let live = followers.filter {
            voters.contains($0.id) && now < $0.contact + configuration.electionLower
                && $0.id == target ?? $0.id
        }
        let untried = live.filter { !$0.hasFailedTransfer }
        return (untried.isEmpty ? live : untried).max { $0.match < $1.match }?.id
    }

    mutating func startTransfer(to target: NodeID?) {
        guard transfer == nil, let chosen = transferee(target, at: now) else { return }
        let start = max(now, votesBlockedUntil)
        transfer = Transfer(
            target: chosen, start: start, deadline: start + configuration.electionUpper)
        advanceTransfer()
    }

    mutating func advanceTransfer() {
        guard let pending = transfer, !pending.isAnnounced,
            let target = position(of: pending.target)
        else { return }
        guard now >= pending.start else { return checkLeases(at: pending.start) }
        guard followers[target].match == last.index else { return scheduleFlush() }
        transfer?.isAnnounced = true
        leadership.grantsLeases = false
        send(.timeoutNow, to: pending.target)
    }
}
