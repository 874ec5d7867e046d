/// Log replication on the leader (Raft sections 5.3 and 5.4.2), with pipelining (thesis 10.2).
/// Appends to `log`, and changes `progress`, `commitIndex`, `uncommittedBytes` and the leader's
/// timers. Also advances reads, snapshots and transfers, and may step down.
extension Raft {
    // MARK: Timers

    mutating func tickLeader(_ step: inout Step) {
        if let pendingTransfer, step.now >= pendingTransfer.deadline {
            // The target did not take over. Abort the transfer, or writes would be blocked forever.
            step.mark(.transferTimedOut)
            self.pendingTransfer = nil
            progress.update(pendingTransfer.target) { $0.hasFailedTransfer = true }
        }
        if let time = leases.checkAt, step.now >= time {
            leases.checkAt = nil
            advanceCommit(&step)
            advanceTransfer(&step)
        }
        if isDiskStalled(at: step.now) {
            step.mark(.steppedDownOnStalledDisk)
            onTransfer(to: nil, &step)
            becomeFollower(in: term, of: nil, &step)
            return
        }
        if step.now >= quorumCheckAt, !checkQuorum(step.now) {
            step.mark(.steppedDownWithoutQuorum)
            becomeFollower(in: term, of: nil, &step)
            return
        }
        if step.now >= heartbeatAt { broadcastHeartbeat(&step) }
    }

    /// CheckQuorum: a leader that has had no response from a majority for an election timeout
    /// cannot commit and must step down (thesis 6.2). It has its own timer, because reads postpone
    /// the heartbeat timer.
    private mutating func checkQuorum(_ now: Instant) -> Bool {
        let quorumContact = quorum.reached { peer in
            peer == id ? now : progress.read(peer) { $0.lastContact } ?? .zero
        }
        quorumCheckAt = (quorumContact ?? .zero) + configuration.electionUpper
        return quorumCheckAt > now
    }

    mutating func broadcastHeartbeat(_ step: inout Step) {
        heartbeatAt = step.now + configuration.heartbeat
        for (peer, follower) in progress {
            send(
                peer, .heartbeat(commit: min(follower.match, commitIndex), round: reads.round),
                after: .nothing)
        }
    }

    /// Clears all leader-only state.
    mutating func resignLeadership(_ step: inout Step) {
        progress = [:]
        pendingTransfer = nil
        uncommittedBytes = 0
        flushAt = nil
        leases.checkAt = nil
        failReads(&step)
    }

    // MARK: Proposals

    mutating func onPropose(_ kind: EntryKind, _ payload: [UInt8], _ step: inout Step) {
        guard role == .leader else {
            if let leader, role == .follower {
                step.mark(.proposalForwarded)
                send(leader, .forward(kind: kind, payload: payload), after: .nothing)
            } else {
                step.mark(.proposalDropped)
            }
            return
        }
        guard pendingTransfer.map({ step.now < $0.start }) ?? true else {
            step.mark(.proposalDropped)
            return
        }
        guard uncommittedBytes == 0 || uncommittedBytes < configuration.uncommittedBytes else {
            step.mark(.uncommittedLimitHit)
            return
        }
        appendAsLeader(kind, payload: payload, step.now)
    }

    /// Handles a proposal forwarded by a follower. It must be a command: only the leader creates
    /// other entries.
    mutating func onForward(
        _ kind: EntryKind, _ payload: [UInt8], from sender: NodeID, _ step: inout Step
    ) {
        guard role == .leader else { return }
        guard kind == .command else {
            reportFaultyPeer(sender, .foreignEntry, &step)
            return
        }
        onPropose(kind, payload, &step)
    }

    /// Appends an entry in the current term. The next flush writes and replicates it.
    mutating func appendAsLeader(_ kind: EntryKind, payload: [UInt8], _ now: Instant) {
        let entry = Entry(
            index: log.lastIndex.next, term: term, stamp: clock.read(now), kind: kind,
            payload: payload)
        log.append(entry)
        uncommittedBytes += entry.size
        scheduleFlush(now)
    }

    /// Writes and sends everything batched since the last flush.
    mutating func flush(_ step: inout Step) {
        flushAt = nil
        guard role == .leader else { return }
        startReadRound(&step)
        for peer in others {
            sendAppends(to: peer, &step)
        }
    }

    // MARK: Appends

    /// Sends entries or a commit index update, as far as the follower's progress state allows. With
    /// `probing`, sends an empty append even if there is neither, to learn whether earlier appends
    /// arrived. Entries are resent only after the follower has rejected an append.
    mutating func sendAppends(to peer: NodeID, probing: Bool = false, _ step: inout Step) {
        guard !isBeingDemoted(peer), var follower = takeProgress(of: peer) else { return }
        defer { progress.exchange(peer, with: follower) }
        if case .snapshot = follower.state { return }
        guard follower.next > log.start.index else {
            beginSnapshot(to: peer, &follower, &step)
            return
        }
        switch follower.state {
        case .snapshot: return
        case .probe(let waiting):
            guard !waiting || probing else { return }
            let bytes = waiting ? nil : configuration.appendBytes
            sendAppend(to: peer, &follower, bytes: bytes, &step)
            follower.state = .probe(waiting: true)
        case .replicate(var inflight):
            follower.state = .probe(waiting: true)  // Keeps the window uniquely referenced.
            while follower.next <= log.lastIndex {
                guard !inflight.isFull(configuration) else {
                    step.mark(.inflightLimitHit)
                    break
                }
                let (last, bytes) = sendAppend(
                    to: peer, &follower, bytes: configuration.appendBytes, &step)
                inflight.add(last: last, bytes: bytes)
                follower.next = last.next
            }
            follower.state = .replicate(inflight)
            if probing || follower.leaderCommit < commitIndex {
                sendAppend(to: peer, &follower, bytes: nil, &step)
            }
        }
    }

    /// Moves a follower's progress out of the map; the caller must put it back. With two
    /// references, every change would copy the in-flight window. Returns nil for an unknown peer.
    mutating func takeProgress(of peer: NodeID) -> Progress? {
        progress.exchange(peer, with: Progress(next: .zero, now: .zero))
    }

    /// Sends one append with up to `bytes` of entries, or an empty one if `bytes` is nil. Returns
    /// its last index and size.
    @discardableResult
    private mutating func sendAppend(
        to peer: NodeID, _ follower: inout Progress, bytes: Int?, _ step: inout Step
    ) -> (last: LogIndex, bytes: Int) {
        let previous = follower.next.previous
        guard let previousTerm = log.term(at: previous) else {
            preconditionFailure("\(id) has no term at \(previous), log starts at \(log.start)")
        }
        let entries = bytes.map { log.slice(from: follower.next, maximumBytes: $0) } ?? []
        follower.leaderCommit = commitIndex
        send(
            peer,
            .append(
                AppendRequest(
                    previous: SnapshotPoint(index: previous, term: previousTerm),
                    commit: commitIndex, entries: entries)),
            after: .nothing)
        return (previous + entries.count, entries.reduce(0) { $0 + $1.size })
    }

    mutating func onAppendResponse(
        _ response: AppendResponse, from sender: NodeID, _ step: inout Step
    ) {
        guard role == .leader, progress.contains(sender) else { return }
        if case .matched(let index) = response, index > log.lastIndex {
            reportFaultyPeer(sender, .claimBeyondLog, &step)
            return
        }
        guard var follower = takeProgress(of: sender) else { return }
        follower.lastContact = step.now
        switch response {
        case .matched(let index): onMatch(index, of: &follower)
        case .rejected(let previous, let hint):
            onReject(previous, hint: hint, of: &follower, &step)
        }
        progress.exchange(sender, with: follower)
        advanceCommit(&step)
        sendAppends(to: sender, &step)
        advanceTransfer(&step)
    }

    private func onMatch(_ index: LogIndex, of follower: inout Progress) {
        let before = follower.match
        let didAdvance = follower.advance(to: index)
        switch follower.state {
        case .probe(let waiting):
            if didAdvance || waiting { follower.state = .replicate(Inflight()) }
        case .replicate(var inflight):
            follower.state = .probe(waiting: true)
            inflight.release(through: index)
            follower.state = .replicate(inflight)
        case .snapshot(let transfer):
            // A follower that already had the entries has asked for this snapshot.
            guard before < transfer.snapshot.point.index else { return }
            if follower.match >= transfer.snapshot.point.index { follower.becomeProbe() }
        }
    }

    private func onReject(
        _ previous: LogIndex, hint: SnapshotPoint, of follower: inout Progress,
        _ step: inout Step
    ) {
        switch follower.state {
        case .snapshot:
            return
        case .replicate:
            // Ignore a stale rejection of an earlier append.
            guard previous > follower.match else { return }
            step.mark(.probeEntered)
            follower.becomeProbe()
        case .probe:
            guard previous == follower.next.previous else { return }
            if previous == follower.match {
                // Either the follower's disk has lost durable entries, or this response is stale.
                // Probing again is cheap, whereas counting lost entries could lose committed ones.
                step.mark(.matchForgotten)
                follower.resetMatch()
            }
            // Skip entire terms on both sides (fast backtracking, Raft section 5.3).
            let common = log.lastPoint(atMost: hint.index, termAtMost: hint.term)
            if common.index < previous.previous { step.mark(.hintSkippedTerm) }
            follower.next = max(min(previous, common.index.next), follower.match.next)
            follower.state = .probe(waiting: false)
        }
    }

    mutating func onHeartbeatResponse(round: UInt64, from sender: NodeID, _ step: inout Step) {
        guard role == .leader, var follower = takeProgress(of: sender) else { return }
        follower.lastContact = step.now
        follower.confirmedRound = max(follower.confirmedRound, round)
        // Appends or their responses may have been lost. Another append detects that.
        let behind = follower.match < log.lastIndex || follower.leaderCommit < commitIndex
        if case .snapshot(let transfer) = follower.state {
            resendChunk(of: transfer, to: sender, &follower, &step)
        }
        progress.exchange(sender, with: follower)
        if behind { sendAppends(to: sender, probing: true, &step) }
        confirmReads(&step)
    }

    mutating func onPeerUp(_ peer: NodeID, _ step: inout Step) {
        guard role == .leader, var follower = progress[peer] else { return }
        switch follower.state {
        case .probe: follower.state = .probe(waiting: false)
        case .replicate: follower.becomeProbe()
        case .snapshot(let transfer):
            sendChunk(transfer.number, of: transfer.snapshot, to: peer, &follower, step.now)
        }
        progress[peer] = follower
        send(
            peer, .heartbeat(commit: min(follower.match, commitIndex), round: reads.round),
            after: .nothing)
        sendAppends(to: peer, &step)
    }

    // MARK: Commitment

    /// The highest index that is durable on a majority.
    var quorumMatchIndex: LogIndex {
        quorum.reached { peer in
            peer == id ? durability.durableIndex : progress.read(peer) { $0.match } ?? .zero
        } ?? .zero
    }

    /// Commits the entries that are durable on a majority, provided that the last of them is from
    /// the current term (Raft section 5.4.2).
    mutating func advanceCommit(_ step: inout Step) {
        let quorumMatchIndex = quorumMatchIndex
        guard quorumMatchIndex > commitIndex else { return }
        let committable = commitLimit(quorumMatchIndex, step.now)
        if committable < quorumMatchIndex { step.mark(.commitWaitedForLease) }
        guard committable > commitIndex, log.term(at: committable) == term else { return }
        if durability.durableIndex < committable { step.mark(.commitWithoutOwnDisk) }
        if log.term(at: commitIndex.next) != term { step.mark(.earlierTermCommittedIndirectly) }
        commit(through: committable)
        releaseDeferredReads()
        scheduleFlush(step.now)
    }
}

/// The leader's cluster time: its value at the election plus the monotonic time elapsed since.
struct LeaderClock: Equatable, Sendable {
    /// The lower bound for timestamps.
    var floor: ClusterTime
    /// When the node became leader.
    var since: Instant

    /// The current cluster time. Never decreases.
    func read(_ now: Instant) -> ClusterTime { floor + (now - since) }
}
