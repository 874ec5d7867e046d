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
    public internal(set) var core: NodeCore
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
        core = try NodeCore(configuration, services: Services.empty, durable: &durable, now: now)
        agents = Agents(configuration, now)
        updateDeadline()
    }

    public mutating func step(
        _ event: NodeEvent, at now: Instant, into out: inout Outbox<NodeEffect>
    ) {
        if !core.explanations.isEmpty { core.explanations = [] }
        guard core.halted == nil else { return }
        if case .paused(let pause) = event {
            // Any other work would prolong the pause.
            core.onPaused(for: pause, at: now)
            return updateDeadline()
        }
        core.begin(now, &out)
        let before = core.raft.status
        handle(event)
        afterEvent(since: before)
        let isTick = if case .tick = event { true } else { false }
        if isTick, core.halted == nil { releaseDelayed() }
        if core.halted == nil { core.withContext { agents.afterStep(&$0) } }
        if isTick, core.halted == nil { core.flushProposals() }
        if isTick, core.halted == nil { core.runStorage(.retries) }
        // Most requests only read the state or join the next entry, which is no news for storage.
        let isSettled = if case .request = event { core.isStorageSettled } else { false }
        if !isSettled, core.halted == nil { core.runStorage(.blocks(isTick: isTick)) }
        core.end(&out)
        updateDeadline()
    }

    /// The deadline is stored because drivers read it several times after each step.
    private mutating func updateDeadline() {
        guard core.halted == nil else { return deadline = nil }
        deadline = earliest(core.deadline, core.withContext { agents.deadline($0) })
    }

    private mutating func handle(_ event: NodeEvent) {
        switch event {
        case .tick: onTick()
        case .peerUp(let peer):
            core.emit(.send(peer, .hello(core.hello)))
            agents.images.onLinkChanged(peer)
        case .peerDown(let peer):
            core.peering.forget(peer)
            core.stepStorage(.peerDown(peer))
            agents.images.onLinkChanged(peer)
        case .peer(let peer, .hello(let hello)): core.onHello(hello, from: peer)
        case .peer(let peer, .raft(let message)):
            core.failureDetector.recordContact(from: peer, at: core.now)
            guard core.peering.accepts(peer), core.storage.hasSpace(for: message, at: core.now)
            else { return }
            // A command's blocks are known to be readable only at the node that proposes it, which must
            // therefore stay until the others have applied it. After its removal, it would not.
            if case .forward = message.body, !core.raft.others.contains(peer) { return }
            if case .forward(_, let payload) = message.body, core.overtakesHistoryLimits(payload) {
                return
            }
            guard case .snapshotChunk = message.body else {
                return core.stepRaft(.message(peer, message))
            }
            core.stepStorage(.snapshotChunk(peer, message))
        case .peer(let peer, .assignID(let id)):
            // The node may have adopted the peer's cluster before the new ID arrived.
            let isBlank = core.peering.founders.isEmpty && core.peering.restored == nil
            if !core.raft.isMember, isBlank || core.peering.accepts(peer) {
                core.halt(.renamed(id))
            }
        case .peer(_, .removed): core.halt(.removed)
        case .peer(let peer, .clusterStatus(let isLive)):
            core.onClusterStatus(isLive: isLive, from: peer)
        case .peer(let peer, .clock(let time, let term)): core.onClock(time, in: term, from: peer)
        case .peer(let peer, .deliveries(let caller, let work)):
            if core.peering.accepts(peer) { core.charge(deliveries: Int(work), to: caller) }
        case .peer(let peer, .retirementReport(let report)):
            if core.peering.accepts(peer) {
                core.maintenance.retirements.record(report, from: peer)
            }
        case .peer(let peer, .storage(let message)):
            if core.peering.accepts(peer) { core.stepStorage(.message(peer, message)) }
        case .peer(let peer, _):
            if core.peering.accepts(peer) { core.withContext { agents.onEvent(event, &$0) } }
        case .persisted(let token): core.stepRaft(.persisted(token))
        case .snapshotSaved(let token): core.stepRaft(.snapshotSaved(token))
        case .storage(.bootClaimed): core.onBootClaimed()
        case .storage(let result): onStorage(result)
        case .diskUsage(let usage): core.onDiskUsage(usage)
        case .connected(let connection): onConnected(connection)
        case .access(let connection, let access, let lasts):
            onAccess(access, of: connection, lasts: lasts)
        case .job(let connection, let lease): core.clients.setJob(lease, of: connection)
        case .request(let connection, let request):
            if !core.delay(request, from: connection) { onRequest(request, from: connection) }
        case .disconnected(let connection): onDisconnected(connection)
        case .backlog(let connection, let bytes): onBacklog(bytes, of: connection)
        case .wallClock(let reading): onWallClock(reading)
        case .drain: onDrain()
        case .transfer(let target): core.stepRaft(.transfer(target))
        case .found: core.maintenance.mustBootstrap = core.peering.mayFoundOnRequest
        case .verifyBlocks: core.stepStorage(.verifyBlocks)
        case .giveUpBlocks(let names): core.stepStorage(.giveUpBlocks(names))
        // Agents handle all other events.
        default: core.withContext { agents.onEvent(event, &$0) }
        }
    }

    /// Applies committed entries, then does the work that this has unblocked.
    private mutating func afterEvent(since before: RaftStatus) {
        guard core.halted == nil else { return }
        if core.maintenance.mustBootstrap { core.bootstrap(core.peering.presentFounders) }
        handleReplacedState()
        applyCommitted()
        guard core.halted == nil else { return }
        core.updateFreshness()
        core.continueClaim()
        // Check even without new entries: the applied ones may only now be durable here.
        core.runStorage(.snapshot)
        if core.maintenance.mustPropose {
            core.maintenance.mustPropose = false
            core.proposePending(before: core.now)
        }
        // The session was opened by an entry proposed after this boot, so the log is complete up to
        // it.
        if core.session != nil, core.raft.isInRepair {
            core.stepRaft(.rejoined(at: core.state.applied.index))
        }
        let status = core.raft.status
        if status != before {
            core.emit(
                .note(.roleChanged(status.role, status.term, leader: status.leader)))
            if status.role == .leader { core.lag.reset() }
            core.forgetClocksAfterCampaign()
            if status.leader != nil { core.proposePending(before: core.now) }
        }
        while core.raft.leader != nil, core.session != nil,
            let number = core.requests.releaseHeldBack(
                limit: core.configuration.state.outcomesPerSession)
        {
            core.propose(number)
        }
        core.releasePreloaded()
        answerReads()
    }

    // MARK: Applying

    /// Applies a bounded number of committed entries.
    private mutating func applyCommitted() {
        // Entries after a snapshot wait until it is restored.
        guard !core.restoration.isSome, core.state.applied.index < core.raft.commitIndex else {
            return
        }
        var budget = core.configuration.limits.applyBatch
        while core.state.applied.index < core.raft.commitIndex {
            guard budget > 0, !core.isReplyBudgetSpent,
                core.workSinceTick.entries <= core.workPerTick
            else {
                return core.maintenance.scheduleResume(core.now)
            }
            let index = core.state.applied.index.next
            guard let entry = core.raft.log.entry(at: index) else {
                preconditionFailure("\(core.configuration.id) holds no entry \(index) to apply")
            }
            core.stepStorage(.prepare(entry))
            guard core.storage.mayApply else { break }
            ApplyProbe.observer?(index)
            defer { ApplyProbe.observer?(.zero) }
            core.appliedAt = core.now
            // Large entries, such as batches, use more of the budget.
            budget -= 1 + entry.payload.count >> 9
            let version = core.state.clusterVersion
            let isMetered = core.needsLedger(adding: entry.payload.count)
            var report = core.state.apply(entry, into: &effects, isMetered: isMetered)
            updateHeadroom(report.stateChanges)
            core.admission.updateLedger(report.stateChanges, isMetered: isMetered)
            if version == FirstVersion.number, core.state.clusterVersion != version {
                // Version 1 refuses a current snapshot, whereas it would silently skip newer
                // entries.
                core.storage.forceSnapshot()
            }
            core.storage.recordApplied(bytes: entry.size, changedKeys: report.changed.count)
            core.merge(report.marks)
            if let index = report.mismatch { return core.halt(.diverged(at: index)) }
            if entry.kind == .clusterVersion {
                let version = core.state.clusterVersion
                guard version <= core.configuration.versions.upperBound else {
                    return core.halt(.outdated(version))
                }
                core.emit(.note(.clusterVersion(version)))
                if core.session == nil { core.maintainSession() }
                core.maintainClockOrigin()
            }
            if entry.kind == .membership { onMembersChanged() }
            performEffects(charging: &report.charges)
            core.finishWork(report)
            if report.changed.contains(where: { $0.service == Members.number }) {
                core.revalidatePeers()
                followAccessRecord()
            }
            core.wakeWatchers(of: report.changed)
            core.withContext { agents.onKeysChanged(report.changed, &$0) }
            if report.changed.contains(where: { $0.service == Images.number }) {
                core.stepStorage(.imagesChanged)
            }
            if ReplicatedState.mayRevoke(report.changed) { endRevokedAccess() }
        }
        core.expireState()
    }

    private mutating func performEffects(charging charges: inout [Work.Charge]) {
        var events: [RoomEvent] = []
        effects.swapEvents(with: &events)
        for position in effects.list.indices {
            onStateEffect(effects.list[position], &events)
            let work = exchange(&core.workSinceTick.deliveries, with: 0)
            if work > 0, let index = charges.firstIndex(where: { $0.effects.contains(position) }) {
                charges[index].deliveries += work
            }
        }
        effects.swapEvents(with: &events)
        effects.removeAll()
    }

    private mutating func onMembersChanged() {
        core.membersChanged()
        core.inspect { agents.images.onMembersChanged($0) }
    }

    private mutating func onStateEffect(_ effect: EntryEffects.Effect, _ events: inout [RoomEvent])
    {
        switch effect {
        case .outcome(let ticket, let outcome):
            guard core.mayAwait(ticket) else { return }
            onOutcome(outcome.unpacked(from: effects.answers.bytes), ticket)
        case .nodeSessionOpened(let node, let boot, let opened):
            let configuration = core.configuration
            if node == configuration.id, !core.withdrawIfOutdatedCopy(), boot == configuration.boot
            {
                core.session = opened
                core.calibrateClock()
                core.stepStorage(.memberCaughtUp)
                reviewEarlyCommands()
                core.reportAccess()
                core.proposePending(before: core.now)
                core.maintainClockOrigin()
            } else {
                core.stepStorage(.memberCaughtUp)
            }
        case .nodeSessionEnded(_, let ended):
            if ended == core.session {
                loseSession()
            } else {
                core.withContext { agents.chat.onPeerSessionEnded(&$0) }
            }
        case .event(let index):
            events.withElement(at: index) { event in
                core.withContext { agents.chat.onStateEvent(event, &$0) }
            }
        }
    }

    private mutating func onOutcome(_ reported: Outcome, _ ticket: Ticket) {
        // A node that has just started cannot tell how old this outcome is. Client-numbered
        // requests are proposed again once the node has a session.
        guard core.clock != nil || core.session != nil else { return }
        // The log may contain a command several times. For one that waits or has waited, the ticket
        // has the real outcome, not the later copy.
        let outcome = core.state.sessions.tickets.outcome(of: ticket) ?? reported
        let number = core.requests.number(of: ticket, nodeSession: core.session)
        let isPending = number.map { core.requests.commands.contains($0) } ?? false
        let isWaiting = core.requests.waiting.contains(ticket)
        if isWaiting, !isPending {
            guard outcome != .waiting, let pending = core.requests.removeWaiting(ticket) else {
                return
            }
            if retryIfUnread(pending, outcome) { return }
            // The node may have been partitioned for long, and another client may hold the lock by now.
            core.submitRead(
                .deliver(LateAnswer(ticket: ticket, command: pending, outcome: outcome)))
            return
        }
        // The client may have retried over another connection. The newest request gets the answer.
        if isWaiting { _ = core.requests.removeWaiting(ticket) }
        if let number, core.continueBulk(number, after: outcome) { return }
        guard let number, isPending else {
            if ticket.session == core.session {
                core.withContext { agents.chat.onLateOutcome(of: ticket.sequence, outcome, &$0) }
            }
            return
        }
        let pending = core.requests.removeCommand(number)
        core.calibrateClock(by: pending)
        if outcome == .waiting { return core.wait(ticket, pending) }
        guard let client = pending.client else {
            return core.withContext { agents.onOutcome(outcome, of: number, &$0) }
        }
        if core.mayAnswer(pending, client) {
            if retryIfUnread(pending, outcome) { return }
            let isDeferred = core.awaitsBlocks(
                for: LateAnswer(ticket: ticket, command: pending, outcome: outcome))
            if !isDeferred { core.answer(pending, outcome, to: client) }
        } else {
            core.fail(pending, .unauthenticated)
            core.revokeGrants(ticket, pending)
        }
    }

    /// Answers the reads whose index is applied.
    private mutating func answerReads() {
        while !core.isReplyBudgetSpent {
            guard !core.requests.reads.isEmpty else { return }
            guard let (number, read) = core.requests.nextRead(at: core.state.applied.index) else {
                return
            }
            if core.awaitsBlocks(for: read, number: number) { continue }
            switch read.purpose {
            case .deliver(let late):
                core.workSinceTick.requests += Work.lateAnswer
                core.deliver(late)
            case .answer(let query, let client):
                if core.hasLostAccess(client) {
                    core.refuse(query, .unauthenticated, to: client)
                } else {
                    core.answer(query, to: client)
                }
            case .retry(let request, let client): onRequest(request, from: client, isCaughtUp: true)
            case .notifyAgent: core.withContext { agents.chat.onReadReady(number, &$0) }
            case .probe: core.onProbeAnswered(number)
            }
        }
        core.maintenance.scheduleResume(core.now)
    }

    // MARK: Installed snapshots

    /// Reconciles the session, requests and agents after a snapshot has replaced the state, so that
    /// no client sees a gap.
    mutating func handleReplacedState() {
        guard let replaced = core.replacedState.take() else { return }
        // First, because the snapshot may have news that only tokens may read.
        followAccessRecord()
        core.withContext { agents.chat.onStateReplaced(from: replaced.value, &$0) }
        let restored =
            core.withdrawIfOutdatedCopy()
            ? nil
            : core.state.openSession(
                of: core.configuration.id, boot: core.configuration.boot)
        if core.session != nil, core.session != restored { loseSession() }
        if exchange(&core.session, with: restored) == nil, restored != nil {
            core.stepStorage(.memberCaughtUp)
            reviewEarlyCommands()
        }
        if restored != nil { core.calibrateClock() }
        // The state has the outcomes of requests decided within the snapshot. Propose the rest
        // again.
        core.requests.resetProposals()
        answerFromSnapshot()
        core.withContext { agents.afterStateReplaced(&$0) }
        endRevokedAccess()
        onMembersChanged()
        // Anything may have changed.
        for connection in core.watches.connections { core.endWatch(of: connection) }
        core.maintenance.mustPropose = true
    }

    /// Answers the requests that were decided within a snapshot. Proposing all of them again would
    /// grow the leader's log, which could trigger another snapshot, and so on forever.
    private mutating func answerFromSnapshot() {
        for number in core.requests.proposedCommands {
            guard let pending = core.requests.commands[number],
                let session = pending.numbering?.session ?? core.session
            else { continue }
            let ticket = Ticket(session: session, sequence: pending.numbering?.sequence ?? number)
            guard let outcome = core.state.sessions.outcome(of: ticket) else { continue }
            onOutcome(outcome, ticket)
        }
        for ticket in core.requests.waiting.tickets {
            if let outcome = core.state.sessions.outcome(of: ticket) {
                onOutcome(outcome, ticket)
            } else if let pending = core.requests.waiting[ticket] {
                core.fail(pending, .outcomeUnknown)
                core.stopWaiting(ticket)
            }
        }
    }

    /// The node's session has ended, along with everything its clients held through it. They must
    /// reconnect.
    private mutating func loseSession() {
        core.mark(.nodeSessionSuperseded)
        core.session = nil
        for number in core.requests.proposedCommands { abandon(number) }
        for ticket in core.requests.waiting.tickets {
            if let pending = core.requests.removeWaiting(ticket) {
                core.fail(pending, .outcomeUnknown)
            }
        }
        closeAll()
    }
}
