/// The work that a node does at its deadline: timeouts, delayed requests and periodic maintenance.
/// It runs the timers of Raft, the storage and every agent, so it may change any part of the node.
extension Node {
    mutating func onTick() {
        base.maintenance.didResume(base.now)
        base.answeredBytes = 0
        base.workSinceTick = TickWork()
        base.runStorage(.purge)
        base.catchUpAfterPause()
        base.stepRaft(.tick)
        base.checkDisk()
        base.runStorage(.snapshotPart)
        guard base.halted == nil else { return }
        handleReplacedState()
        if base.updateLeaderContact() { endWaits() }
        expireRequests()
        while !base.isReplyBudgetSpent, let client = base.watches.overdue(base.now) {
            base.endWatch(of: client)
        }
        // Entries and reads have a budget of their own, so that watches cannot starve them.
        base.answeredBytes = 0
        base.workSinceTick.requests = 0
        endExpiredAccess()
        base.withContext {
            agents.chat.resume(&$0)
            agents.images.resume(&$0)
            agents.queues.resume(&$0)
        }
        continueDraining()
        guard base.halted == nil else { return }
        base.expireState()
        guard base.maintenance.isDue(base.now) else { return }
        base.admission.removeIdleCallers(base.now)
        base.recordRaftDemand()
        base.splitBrain.endCheckIfDue(base.now)
        base.reportFounding()
        base.sendClusterStatus()
        if notReady?.lasts == true { releaseClients() }
        // Entries that were committed before the cut can still make a request wait.
        if base.isCutOff { endWaits() }
        base.maintainSession()
        base.maintainClockOrigin()
        base.monitorLag()
        base.announceMembers()
        base.reportAccess()
        base.withContext {
            agents.chat.runPeriodicWork(&$0)
            agents.images.runPeriodicWork(&$0)
            agents.queues.runPeriodicWork(&$0)
        }
        base.proposePending(before: base.now - base.configuration.limits.proposalRetry)
        evictIfNeeded()
        base.detectFailures()
        base.checkForRollback()
        continueRetirements()
        if base.raft.role == .leader { base.maintainCluster(lastHolders: findLastHolders()) }
    }

    /// Handles the requests that have waited for rewrites, or for their caller's budget, with the
    /// callers taking turns. This follows the applying of entries, which must not be starved.
    mutating func releaseDelayed() {
        while let next = base.releaseRewrite() {
            onRequest(next.request, from: next.connection, mayDelay: false)
            if base.isReplyBudgetSpent { break }
        }
        while let next = base.releaseDelayed() {
            onRequest(next.request, from: next.connection)
            if base.isReplyBudgetSpent { break }
        }
    }

    /// Abandons the requests that have timed out, and tells their clients what is known.
    private mutating func expireRequests() {
        while let number = base.requests.overdueCommand(base.now) {
            base.mark(.requestTimedOut)
            timeOut(number)
        }
        while let first = base.requests.reads.first, first.value.deadline <= base.now {
            base.mark(.requestTimedOut)
            abandonRead(first.key)
        }
        for _ in 0..<base.configuration.state.itemsPerSlice {
            guard let ticket = base.requests.waiting.overdue(base.now) else { break }
            base.mark(.requestTimedOut)
            if let pending = base.requests.waiting[ticket] { base.fail(pending, .outcomeUnknown) }
            base.stopWaiting(ticket)
        }
    }

    /// Abandons a command, unless it must succeed however long that takes.
    mutating func timeOut(_ number: UInt64) {
        guard let pending = base.requests.commands[number] else { return }
        // A cancellation is retried until it succeeds.
        let isCancel = if case .cancel = pending.operation { true } else { false }
        let isKept = base.withContext {
            isCancel || agents.chat.shouldKeepRetrying(number, pending.mayHaveHappened, &$0)
        }
        if isKept {
            base.requests.disableTimeout(number)
        } else {
            abandonAndRevoke(number)
        }
    }

    /// Abandons a command. If it is applied after all, its grants are revoked.
    mutating func abandonAndRevoke(_ number: UInt64) {
        guard let pending = base.requests.commands[number] else { return }
        abandon(number)
        if pending.mayHaveHappened, let session = base.session {
            base.revokeGrants(Ticket(session: session, sequence: number), pending)
        }
    }

    /// Fails a read that no leader has confirmed.
    mutating func abandonRead(_ number: UInt64) {
        guard let read = base.requests.removeRead(number) else { return }
        switch read.purpose {
        case .deliver(let late):
            base.fail(late.command, .outcomeUnknown)
            base.revokeUndelivered(late)
        case .answer(let query, let client):
            if base.clients.isOpen(client) { base.refuse(query, .unavailable, to: client) }
        case .retry(let request, let client):
            if base.clients.isOpen(client) {
                base.emit(.reply(client, request.failure(.unavailable)))
            }
        case .notifyAgent: base.withContext { agents.chat.onReadFailed(number, &$0) }
        case .probe: break
        }
    }

    /// Abandons a command, and tells its client whether it may have been applied.
    mutating func abandon(_ number: UInt64) {
        guard base.requests.commands.contains(number) else { return }
        let pending = base.requests.removeCommand(number)
        base.fail(pending, pending.mayHaveHappened ? .outcomeUnknown : .unavailable)
        base.withContext {
            agents.chat.onAbandoned(number, mayHaveHappened: pending.mayHaveHappened, &$0)
            agents.images.onCommandEnded(of: number, nil, &$0)
        }
        agents.queues.onAbandoned(number)
    }
}
