// Advances the replicated state, by committed entries or by an installed snapshot, and passes the results
// to the clients and agents that wait for them.
// Changes `base.state`, the node's session, pending requests and watches, and steps the storage and
// all agents. May close connections, or halt the node.
extension Node {
    /// Applies a bounded number of committed entries.
    mutating func applyCommitted() {
        // Entries after a snapshot wait until it is restored.
        guard !base.restoration.isSome, base.state.applied.index < base.raft.commitIndex else {
            return
        }
        var budget = base.configuration.limits.applyBatch
        while base.state.applied.index < base.raft.commitIndex {
            guard budget > 0, !base.isReplyBudgetSpent,
                base.workSinceTick.entries <= base.workPerTick
            else {
                return base.maintenance.scheduleResume(base.now)
            }
            let index = base.state.applied.index.next
            guard let entry = base.raft.log.entry(at: index) else {
                preconditionFailure("\(base.configuration.id) holds no entry \(index) to apply")
            }
            base.stepStorage(.prepare(entry))
            guard base.storage.mayApply else { break }
            ApplyProbe.observer?(index)
            defer { ApplyProbe.observer?(.zero) }
            base.appliedAt = base.now
            // Large entries, such as batches, use more of the budget.
            budget -= 1 + entry.payload.count >> 9
            let version = base.state.clusterVersion
            let isMetered = base.needsLedger(adding: entry.payload.count)
            var report = base.state.apply(entry, into: &effects, isMetered: isMetered)
            base.withContext { agents.queues.updateHeadroom(report.stateChanges, &$0) }
            base.admission.updateLedger(report.stateChanges, isMetered: isMetered)
            if version == FirstVersion.number, base.state.clusterVersion != version {
                // Version 1 refuses a current snapshot, whereas it would silently skip newer
                // entries.
                base.storage.forceSnapshot()
            }
            base.storage.recordApplied(bytes: entry.size, changedKeys: report.changed.count)
            base.merge(report.marks)
            if let index = report.mismatch { return base.halt(.diverged(at: index)) }
            if entry.kind == .clusterVersion {
                let version = base.state.clusterVersion
                guard version <= base.configuration.versions.upperBound else {
                    return base.halt(.outdated(version))
                }
                base.emit(.note(.clusterVersion(version)))
                if base.session == nil { base.maintainSession() }
                base.maintainClockOrigin()
            }
            if entry.kind == .membership { onMembersChanged() }
            performEffects(charging: &report.charges)
            base.finishWork(report)
            if report.changed.contains(where: { $0.service == Members.number }) {
                base.revalidatePeers()
                followAccessRecord()
            }
            base.wakeWatchers(of: report.changed)
            let changesImages = report.changed.contains { $0.service == Images.number }
            base.withContext {
                if changesImages { agents.images.onKeysChanged(report.changed, &$0) }
                agents.queues.afterEntry(&$0)
            }
            if changesImages { base.stepStorage(.imagesChanged) }
            if ReplicatedState.mayRevoke(report.changed) { endRevokedAccess() }
        }
        base.expireState()
        evictIfNeeded()
    }

    private mutating func performEffects(charging charges: inout [Work.Charge]) {
        var events: [RoomEvent] = []
        effects.swapEvents(with: &events)
        for position in effects.list.indices {
            onStateEffect(effects.list[position], &events)
            let work = exchange(&base.workSinceTick.deliveries, with: 0)
            if work > 0, let index = charges.firstIndex(where: { $0.effects.contains(position) }) {
                charges[index].deliveries += work
            }
        }
        effects.swapEvents(with: &events)
        effects.removeAll()
    }

    private mutating func onMembersChanged() {
        base.membersChanged()
        base.inspect { agents.images.onMembersChanged($0) }
    }

    private mutating func onStateEffect(_ effect: EntryEffects.Effect, _ events: inout [RoomEvent])
    {
        switch effect {
        case .outcome(let ticket, let outcome):
            guard base.mayAwait(ticket) else { return }
            onOutcome(outcome.unpacked(from: effects.answers.bytes), ticket)
        case .nodeSessionOpened(let node, let boot, let opened):
            let configuration = base.configuration
            if node == configuration.id, !base.withdrawIfOutdatedCopy(), boot == configuration.boot
            {
                base.session = opened
                base.calibrateClock()
                base.stepStorage(.memberCaughtUp)
                reviewEarlyCommands()
                base.reportAccess()
                base.proposePending(before: base.now)
                base.maintainClockOrigin()
            } else {
                base.stepStorage(.memberCaughtUp)
            }
        case .nodeSessionEnded(_, let ended):
            if ended == base.session {
                loseSession()
            } else {
                base.withContext { agents.chat.onPeerSessionEnded(&$0) }
            }
        case .event(let index):
            events.withElement(at: index) { event in
                base.withContext { agents.chat.onStateEvent(event, &$0) }
            }
        }
    }

    private mutating func onOutcome(_ reported: Outcome, _ ticket: Ticket) {
        // A node that has just started cannot tell how old this outcome is. Client-numbered
        // requests are proposed again once the node has a session.
        guard base.clock != nil || base.session != nil else { return }
        // The log may contain a command several times. For one that waits or has waited, the ticket
        // has the real outcome, not the later copy.
        let outcome = base.state.sessions.tickets.outcome(of: ticket) ?? reported
        let number = base.requests.number(of: ticket, nodeSession: base.session)
        let isPending = number.map { base.requests.commands.contains($0) } ?? false
        let isWaiting = base.requests.waiting.contains(ticket)
        if isWaiting, !isPending {
            guard outcome != .waiting, let pending = base.requests.removeWaiting(ticket) else {
                return
            }
            if retryIfUnread(pending, outcome) { return }
            // The node may have been partitioned for long, and another client may hold the lock by now.
            base.submitRead(
                .deliver(LateAnswer(ticket: ticket, command: pending, outcome: outcome)))
            return
        }
        // The client may have retried over another connection. The newest request gets the answer.
        if isWaiting { _ = base.requests.removeWaiting(ticket) }
        if let number, base.continueBulk(number, after: outcome) { return }
        guard let number, isPending else {
            if ticket.session == base.session {
                base.withContext { agents.chat.onLateOutcome(of: ticket.sequence, outcome, &$0) }
            }
            return
        }
        let pending = base.requests.removeCommand(number)
        base.calibrateClock(by: pending)
        if outcome == .waiting { return base.wait(ticket, pending) }
        guard let client = pending.client else {
            // The command does not say which agent has submitted it.
            return base.withContext {
                agents.chat.onOutcome(outcome, of: number, &$0)
                agents.images.onCommandEnded(of: number, outcome, &$0)
                agents.queues.onOutcome(outcome, of: number, &$0)
            }
        }
        if base.mayAnswer(pending, client) {
            if retryIfUnread(pending, outcome) { return }
            let isDeferred = base.awaitsBlocks(
                for: LateAnswer(ticket: ticket, command: pending, outcome: outcome))
            if !isDeferred { base.answer(pending, outcome, to: client) }
        } else {
            base.fail(pending, .unauthenticated)
            base.revokeGrants(ticket, pending)
        }
    }

    private mutating func retryIfUnread(_ pending: PendingCommand, _ outcome: Outcome) -> Bool {
        base.withContext {
            agents.queues.retryIfUnread(pending, outcome, describe: RequestInfo.init, &$0)
        }
    }

    /// Answers the reads whose index is applied.
    mutating func answerReads() {
        while !base.isReplyBudgetSpent {
            guard !base.requests.reads.isEmpty else { return }
            guard let (number, read) = base.requests.nextRead(at: base.state.applied.index) else {
                return
            }
            if base.awaitsBlocks(for: read, number: number) { continue }
            switch read.purpose {
            case .deliver(let late):
                base.workSinceTick.requests += Work.lateAnswer
                base.deliver(late)
            case .answer(let query, let client):
                if base.hasLostAccess(client) {
                    base.refuse(query, .unauthenticated, to: client)
                } else {
                    base.answer(query, to: client)
                }
            case .retry(let request, let client): onRequest(request, from: client, isCaughtUp: true)
            case .notifyAgent: base.withContext { agents.chat.onReadReady(number, &$0) }
            case .probe: base.onProbeAnswered(number)
            }
        }
        base.maintenance.scheduleResume(base.now)
    }

    // MARK: Installed snapshots

    /// Reconciles the session, requests and agents after a snapshot has replaced the state, so that
    /// no client sees a gap.
    mutating func handleReplacedState() {
        guard let replaced = base.replacedState.take() else { return }
        // First, because the snapshot may have news that only tokens may read.
        followAccessRecord()
        base.withContext { agents.chat.onStateReplaced(from: replaced.value, &$0) }
        let restored =
            base.withdrawIfOutdatedCopy()
            ? nil
            : base.state.openSession(
                of: base.configuration.id, boot: base.configuration.boot)
        if base.session != nil, base.session != restored { loseSession() }
        if exchange(&base.session, with: restored) == nil, restored != nil {
            base.stepStorage(.memberCaughtUp)
            reviewEarlyCommands()
        }
        if restored != nil { base.calibrateClock() }
        // The state has the outcomes of requests decided within the snapshot. Propose the rest
        // again.
        base.requests.resetProposals()
        answerFromSnapshot()
        base.withContext {
            agents.chat.afterStateReplaced(&$0)
            agents.images.afterStateReplaced(&$0)
        }
        endRevokedAccess()
        onMembersChanged()
        // Anything may have changed.
        for connection in base.watches.connections { base.endWatch(of: connection) }
        base.maintenance.mustPropose = true
    }

    /// Answers the requests that were decided within a snapshot. Proposing all of them again would
    /// grow the leader's log, which could trigger another snapshot, and so on forever.
    private mutating func answerFromSnapshot() {
        for number in base.requests.proposedCommands {
            guard let pending = base.requests.commands[number],
                let session = pending.numbering?.session ?? base.session
            else { continue }
            let ticket = Ticket(session: session, sequence: pending.numbering?.sequence ?? number)
            guard let outcome = base.state.sessions.outcome(of: ticket) else { continue }
            onOutcome(outcome, ticket)
        }
        for ticket in base.requests.waiting.tickets {
            if let outcome = base.state.sessions.outcome(of: ticket) {
                onOutcome(outcome, ticket)
            } else if let pending = base.requests.waiting[ticket] {
                base.fail(pending, .outcomeUnknown)
                base.stopWaiting(ticket)
            }
        }
    }

    /// The node's session has ended, along with everything its clients held through it. They must
    /// reconnect.
    private mutating func loseSession() {
        base.mark(.nodeSessionSuperseded)
        base.session = nil
        for number in base.requests.proposedCommands { abandon(number) }
        for ticket in base.requests.waiting.tickets {
            if let pending = base.requests.removeWaiting(ticket) {
                base.fail(pending, .outcomeUnknown)
            }
        }
        closeAll()
    }
}
