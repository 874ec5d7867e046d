/// The state machine of one node: Raft, the replicated state, client requests and the services'
/// agents.
///
/// ## Overview
/// A client's request becomes a command in the node's exactly-once session. The node proposes it,
/// across leader changes, until its outcome is known. Every node applies every entry. The node that
/// received the request answers it when it applies the entry, and the agents notify their clients
/// of other consequences.
///
/// ## Function
/// Nothing is answered before it is committed on a majority. A restarted node replays its log
/// without replies, since it has no connections. See `NodeEffect` for the ordering rules.
public struct Node: Machine {
    public internal(set) var base: NodeBase
    var agents: Agents
    /// When the node next needs a tick; updated after each step.
    public private(set) var deadline: Instant?
    /// Scratch space, empty between steps; kept for its storage.
    private var effects = EntryEffects()

    /// Throws if the durable state is unreadable or belongs to another incarnation.
    public init(
        _ configuration: NodeConfiguration, durable: DurableState, now: Instant
    ) throws(StartRefusal) {
        var durable = durable
        try self.init(configuration, taking: &durable, now: now)
    }

    /// Like `init(_:durable:now:)`, but leaves `durable` empty. With `logTailBytes`, the snapshot
    /// is freed as the state is restored, so that the two are never in memory together.
    public init(
        _ configuration: NodeConfiguration, taking durable: inout DurableState, now: Instant
    ) throws(StartRefusal) {
        defer { durable = DurableState() }
        base = try NodeBase(configuration, services: Services.empty, durable: &durable, now: now)
        agents = Agents(configuration, now)
        updateDeadline()
    }

    public mutating func step(
        _ event: NodeEvent, at now: Instant, into out: inout Outbox<NodeEffect>
    ) {
        if !base.explanations.isEmpty { base.explanations = [] }
        guard base.halted == nil else { return }
        if case .paused(let pause) = event {
            // Any other work would prolong the pause.
            base.onPaused(for: pause, at: now)
            return updateDeadline()
        }
        base.begin(now, &out)
        let before = base.raft.status
        handle(event)
        afterEvent(since: before)
        let isTick = if case .tick = event { true } else { false }
        if isTick, base.halted == nil { releaseDelayed() }
        if base.halted == nil { base.withContext { agents.afterStep(&$0) } }
        if isTick, base.halted == nil { base.flushProposals() }
        if isTick, base.halted == nil { base.runStorage(.retries) }
        // Most requests only read the state or join the next entry, which is no news for storage.
        let isSettled = if case .request = event { base.isStorageSettled } else { false }
        if !isSettled, base.halted == nil { base.runStorage(.blocks(isTick: isTick)) }
        base.end(&out)
        updateDeadline()
    }

    /// The deadline is stored because drivers read it several times after each step.
    private mutating func updateDeadline() {
        guard base.halted == nil else { return deadline = nil }
        deadline = earliest(base.deadline, base.withContext { agents.deadline($0) })
    }

    private mutating func handle(_ event: NodeEvent) {
        switch event {
        case .tick: onTick()
        case .peerUp(let peer):
            base.emit(.send(peer, .hello(base.hello)))
            agents.images.onLinkChanged(peer)
        case .peerDown(let peer):
            base.peering.forget(peer)
            base.stepStorage(.peerDown(peer))
            agents.images.onLinkChanged(peer)
        case .peer(let peer, .hello(let hello)): base.onHello(hello, from: peer)
        case .peer(let peer, .raft(let message)):
            base.failureDetector.recordContact(from: peer, at: base.now)
            guard base.peering.accepts(peer), base.storage.hasSpace(for: message, at: base.now)
            else { return }
            // A command's blocks are known to be readable only at the node that proposes it, which must
            // therefore stay until the others have applied it. After its removal, it would not.
            if case .forward = message.body, !base.raft.others.contains(peer) { return }
            if case .forward(_, let payload) = message.body, base.overtakesHistoryLimits(payload) {
                return
            }
            guard case .snapshotChunk = message.body else {
                return base.stepRaft(.message(peer, message))
            }
            base.stepStorage(.snapshotChunk(peer, message))
        case .peer(let peer, .assignID(let id)):
            // The node may have adopted the peer's cluster before the new ID arrived.
            let isBlank = base.peering.founders.isEmpty && base.peering.restored == nil
            if !base.raft.isMember, isBlank || base.peering.accepts(peer) {
                base.halt(.renamed(id))
            }
        case .peer(_, .removed): base.halt(.removed)
        case .peer(let peer, .clusterStatus(let isLive)):
            base.onClusterStatus(isLive: isLive, from: peer)
        case .peer(let peer, .clock(let time, let term)): base.onClock(time, in: term, from: peer)
        case .peer(let peer, .deliveries(let caller, let work)):
            if base.peering.accepts(peer) { base.charge(deliveries: Int(work), to: caller) }
        case .peer(let peer, .retirementReport(let report)):
            if base.peering.accepts(peer) {
                base.maintenance.retirements.record(report, from: peer)
            }
        case .peer(let peer, .storage(let message)):
            if base.peering.accepts(peer) { base.stepStorage(.message(peer, message)) }
        case .peer(let peer, _):
            if base.peering.accepts(peer) { base.withContext { agents.onEvent(event, &$0) } }
        case .persisted(let token): base.stepRaft(.persisted(token))
        case .snapshotSaved(let token): base.stepRaft(.snapshotSaved(token))
        case .storage(.bootClaimed): base.onBootClaimed()
        case .storage(let result): onStorage(result)
        case .diskUsage(let usage): base.onDiskUsage(usage)
        case .connected(let connection): onConnected(connection)
        case .access(let connection, let access, let lasts):
            onAccess(access, of: connection, lasts: lasts)
        case .job(let connection, let lease): base.clients.setJob(lease, of: connection)
        case .request(let connection, let request):
            if !base.delay(request, from: connection) { onRequest(request, from: connection) }
        case .disconnected(let connection): onDisconnected(connection)
        case .backlog(let connection, let bytes): onBacklog(bytes, of: connection)
        case .wallClock(let reading): onWallClock(reading)
        case .drain: onDrain()
        case .transfer(let target): base.stepRaft(.transfer(target))
        case .found: base.maintenance.mustBootstrap = base.peering.mayFoundOnRequest
        case .verifyBlocks: base.stepStorage(.verifyBlocks)
        case .giveUpBlocks(let names): base.stepStorage(.giveUpBlocks(names))
        // Agents handle all other events.
        default: base.withContext { agents.onEvent(event, &$0) }
        }
    }

    /// Applies committed entries, then does the work that this has unblocked.
    private mutating func afterEvent(since before: RaftStatus) {
        guard base.halted == nil else { return }
        if base.maintenance.mustBootstrap { base.bootstrap(base.peering.presentFounders) }
        handleReplacedState()
        applyCommitted()
        guard base.halted == nil else { return }
        base.updateFreshness()
        base.continueClaim()
        // Check even without new entries: the applied ones may only now be durable here.
        base.runStorage(.snapshot)
        if base.maintenance.mustPropose {
            base.maintenance.mustPropose = false
            base.proposePending(before: base.now)
        }
        // The session was opened by an entry proposed after this boot, so the log is complete up to
        // it.
        if base.session != nil, base.raft.isInRepair {
            base.stepRaft(.rejoined(at: base.state.applied.index))
        }
        let status = base.raft.status
        if status != before {
            base.emit(
                .note(.roleChanged(status.role, status.term, leader: status.leader)))
            if status.role == .leader { base.lag.reset() }
            base.forgetClocksAfterCampaign()
            if status.leader != nil { base.proposePending(before: base.now) }
        }
        while base.raft.leader != nil, base.session != nil,
            let number = base.requests.releaseHeldBack(
                limit: base.configuration.state.outcomesPerSession)
        {
            base.propose(number)
        }
        base.releasePreloaded()
        answerReads()
    }

    // MARK: Applying

    /// Applies a bounded number of committed entries.
    private mutating func applyCommitted() {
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
            updateHeadroom(report.stateChanges)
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
            base.withContext { agents.onKeysChanged(report.changed, &$0) }
            if report.changed.contains(where: { $0.service == Images.number }) {
                base.stepStorage(.imagesChanged)
            }
            if ReplicatedState.mayRevoke(report.changed) { endRevokedAccess() }
        }
        base.expireState()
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
            return base.withContext { agents.onOutcome(outcome, of: number, &$0) }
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

    /// Answers the reads whose index is applied.
    private mutating func answerReads() {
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
        base.withContext { agents.afterStateReplaced(&$0) }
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
