/// Log replication on the leader (Raft sections 5.3 and 5.4.2), with pipelining (thesis 10.2).
extension Raft {
    // MARK: Timers

    mutating func tickLeader(_ step: inout Step) {
        if let handover, step.now >= handover.deadline {
            // The target did not take over. Abort the transfer, or writes would be blocked forever.
            step.mark(.transferTimedOut)
            self.handover = nil
            progress.update(handover.target) { $0.hasDeclined = true }
        }
        if let time = leases.checkAt, step.now >= time {
            leases.checkAt = nil
            advanceCommit(&step)
            completeHandover(&step)
        }
        if isDiskStalled(at: step.now) {
            step.mark(.steppedDownOnStalledDisk)
            onTransfer(to: nil, &step)
            becomeFollower(in: term, of: nil, &step)
            return
        }
        if step.now >= quorumCheckAt, !hearsQuorum(step.now) {
            step.mark(.steppedDownWithoutQuorum)
            becomeFollower(in: term, of: nil, &step)
            return
        }
        if step.now >= heartbeatAt { broadcastHeartbeat(&step) }
    }

    /// CheckQuorum: a leader that has had no response from a majority for an election timeout
    /// cannot commit and must step down (thesis 6.2). It has its own timer, because reads postpone
    /// the heartbeat timer.
    private mutating func hearsQuorum(_ now: Instant) -> Bool {
        let heard = quorum.reached { peer in
            peer == id ? now : progress.read(peer) { $0.lastContact } ?? .zero
        }
        quorumCheckAt = (heard ?? .zero) + configuration.electionUpper
        return quorumCheckAt > now
    }

    mutating func broadcastHeartbeat(_ step: inout Step) {
        heartbeatAt = step.now + configuration.heartbeat
        for (peer, known) in progress {
            send(
                peer, .heartbeat(commit: min(known.match, commitIndex), round: reads.round),
                after: .nothing)
        }
    }

    /// Clears all leader-only state.
    mutating func resignLeadership(_ step: inout Step) {
        progress = [:]
        handover = nil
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
        guard handover.map({ step.now < $0.begin }) ?? true else {
            step.mark(.proposalDropped)
            return
        }
        guard uncommittedBytes == 0 || uncommittedBytes < configuration.uncommittedBytes else {
            step.mark(.uncommittedLimitHit)
            return
        }
        appendOwn(kind, payload: payload, step.now)
    }

    /// Handles a proposal forwarded by a follower. It must be a command: only the leader creates
    /// other entries.
    mutating func onForward(
        _ kind: EntryKind, _ payload: [UInt8], from sender: NodeID, _ step: inout Step
    ) {
        guard role == .leader else { return }
        guard kind == .command else {
            refuse(sender, .foreignEntry, &step)
            return
        }
        onPropose(kind, payload, &step)
    }

    /// Appends an entry in the current term. The next flush writes and replicates it.
    mutating func appendOwn(_ kind: EntryKind, payload: [UInt8], _ now: Instant) {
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
        guard var known = takeProgress(of: peer) else { return }
        defer { progress.exchange(peer, with: known) }
        if case .snapshot = known.state { return }
        guard known.next > log.start.index else {
            beginSnapshot(to: peer, &known, &step)
            return
        }
        switch known.state {
        case .snapshot: return
        case .probe(let waiting):
            guard !waiting || probing else { return }
            let bytes = waiting ? nil : configuration.appendBytes
            sendAppend(to: peer, &known, bytes: bytes, &step)
            known.state = .probe(waiting: true)
        case .replicate(var inflight):
            known.state = .probe(waiting: true)  // Keeps the window uniquely referenced.
            while known.next <= log.lastIndex {
                guard !inflight.isFull(configuration) else {
                    step.mark(.inflightLimitHit)
                    break
                }
                let (last, bytes) = sendAppend(
                    to: peer, &known, bytes: configuration.appendBytes, &step)
                inflight.add(last: last, bytes: bytes)
                known.next = last.next
            }
            known.state = .replicate(inflight)
            if probing || known.leaderCommit < commitIndex {
                sendAppend(to: peer, &known, bytes: nil, &step)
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
        to peer: NodeID, _ known: inout Progress, bytes: Int?, _ step: inout Step
    ) -> (last: LogIndex, bytes: Int) {
        let previous = known.next.previous
        guard let previousTerm = log.term(at: previous) else {
            preconditionFailure("\(id) knows no term at \(previous), log starts at \(log.start)")
        }
        let entries = bytes.map { log.slice(from: known.next, maximumBytes: $0) } ?? []
        known.leaderCommit = commitIndex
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
            refuse(sender, .claimBeyondLog, &step)
            return
        }
        guard var known = takeProgress(of: sender) else { return }
        known.lastContact = step.now
        switch response {
        case .matched(let index): onMatch(index, of: &known)
        case .rejected(let previous, let hint):
            onReject(previous, hint: hint, of: &known, &step)
        }
        progress.exchange(sender, with: known)
        advanceCommit(&step)
        sendAppends(to: sender, &step)
        completeHandover(&step)
    }

    private func onMatch(_ index: LogIndex, of known: inout Progress) {
        let news = known.advance(to: index)
        switch known.state {
        case .probe(let waiting):
            if news || waiting { known.state = .replicate(Inflight()) }
        case .replicate(var inflight):
            known.state = .probe(waiting: true)
            inflight.release(through: index)
            known.state = .replicate(inflight)
        case .snapshot(let transfer):
            if known.match >= transfer.snapshot.point.index { known.becomeProbe() }
        }
    }

    private func onReject(
        _ previous: LogIndex, hint: SnapshotPoint, of known: inout Progress,
        _ step: inout Step
    ) {
        switch known.state {
        case .snapshot:
            return
        case .replicate:
            // Ignore a stale rejection of an earlier append.
            guard previous > known.match else { return }
            step.mark(.probeEntered)
            known.becomeProbe()
        case .probe:
            guard previous == known.next.previous else { return }
            if previous == known.match {
                // Either the follower's disk has lost durable entries, or this response is stale.
                // Probing again is cheap, whereas counting lost entries could lose committed ones.
                step.mark(.matchForgotten)
                known.forgetMatch()
            }
            // Skip entire terms on both sides (fast backtracking, Raft section 5.3).
            let common = log.lastPoint(atMost: hint.index, termAtMost: hint.term)
            if common.index < previous.previous { step.mark(.hintSkippedTerm) }
            known.next = max(min(previous, common.index.next), known.match.next)
            known.state = .probe(waiting: false)
        }
    }

    mutating func onHeartbeatResponse(round: UInt64, from sender: NodeID, _ step: inout Step) {
        guard role == .leader, var known = takeProgress(of: sender) else { return }
        known.lastContact = step.now
        known.confirmedRound = max(known.confirmedRound, round)
        // Appends or their responses may have been lost. Another append detects that.
        let behind = known.match < log.lastIndex || known.leaderCommit < commitIndex
        if case .snapshot(let transfer) = known.state {
            resendChunk(of: transfer, to: sender, &known, &step)
        }
        progress.exchange(sender, with: known)
        if behind { sendAppends(to: sender, probing: true, &step) }
        confirmReads(&step)
    }

    mutating func onPeerUp(_ peer: NodeID, _ step: inout Step) {
        guard role == .leader, var known = progress[peer] else { return }
        switch known.state {
        case .probe: known.state = .probe(waiting: false)
        case .replicate: known.becomeProbe()
        case .snapshot(let transfer):
            sendChunk(transfer.number, of: transfer.snapshot, to: peer, &known, step.now)
        }
        progress[peer] = known
        send(
            peer, .heartbeat(commit: min(known.match, commitIndex), round: reads.round),
            after: .nothing)
        sendAppends(to: peer, &step)
    }

    // MARK: Commitment

    /// The highest index that is durable on a majority.
    var held: LogIndex {
        quorum.reached { peer in
            peer == id ? durability.durableIndex : progress.read(peer) { $0.match } ?? .zero
        } ?? .zero
    }

    /// Commits the entries that are durable on a majority, provided that the last of them is from
    /// the current term (Raft section 5.4.2).
    mutating func advanceCommit(_ step: inout Step) {
        let held = held
        guard held > commitIndex else { return }
        let reached = shared(held, step.now)
        if reached < held { step.mark(.commitWaitedForLease) }
        guard reached > commitIndex, log.term(at: reached) == term else { return }
        if durability.durableIndex < reached { step.mark(.commitWithoutOwnDisk) }
        if log.term(at: commitIndex.next) != term { step.mark(.earlierTermCommittedIndirectly) }
        commit(through: reached)
        releaseDeferredReads(step.now)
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
