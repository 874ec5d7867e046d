/// The work that a node does at its deadline: timeouts, delayed requests and periodic maintenance.
extension Node {
    mutating func onTick() {
        core.maintenance.didResume(core.now)
        core.answeredBytes = 0
        core.workSinceTick = TickWork()
        core.runStorage(.purge)
        core.catchUpAfterPause()
        core.stepRaft(.tick)
        core.checkDisk()
        core.runStorage(.snapshotPart)
        guard core.halted == nil else { return }
        handleReplacedState()
        if core.updateLeaderContact() { endWaits() }
        expireRequests()
        while !core.isReplyBudgetSpent, let client = core.watches.overdue(core.now) {
            core.endWatch(of: client)
        }
        // Entries and reads have a budget of their own, so that watches cannot starve them.
        core.answeredBytes = 0
        core.workSinceTick.requests = 0
        endExpiredAccess()
        core.withContext { agents.resume(&$0) }
        continueDraining()
        guard core.halted == nil else { return }
        core.expireState()
        guard core.maintenance.isDue(core.now) else { return }
        core.admission.removeIdleCallers(core.now)
        core.recordRaftDemand()
        core.splitBrain.endCheckIfDue(core.now)
        core.reportFounding()
        core.sendClusterStatus()
        if notReady?.lasts == true { releaseClients() }
        // Entries that were committed before the cut can still make a request wait.
        if core.isCutOff { endWaits() }
        core.maintainSession()
        core.maintainClockOrigin()
        core.monitorLag()
        core.announceMembers()
        core.reportAccess()
        core.withContext { agents.runPeriodicWork(&$0) }
        core.proposePending(before: core.now - core.configuration.limits.proposalRetry)
        core.detectFailures()
        core.checkForRollback()
        continueRetirements()
        if core.raft.role == .leader { core.maintainCluster(lastHolders: findLastHolders()) }
    }

    /// Handles the requests that have waited for rewrites, or for their caller's budget, with the
    /// callers taking turns. This follows the applying of entries, which must not be starved.
    mutating func releaseDelayed() {
        while let next = core.releaseRewrite() {
            onRequest(next.request, from: next.connection, mayDelay: false)
            if core.isReplyBudgetSpent { break }
        }
        while let next = core.releaseDelayed() {
            onRequest(next.request, from: next.connection)
            if core.isReplyBudgetSpent { break }
        }
    }

    /// Abandons the requests that have timed out, and tells their clients what is known.
    private mutating func expireRequests() {
        while let number = core.requests.overdueCommand(core.now) {
            core.mark(.requestTimedOut)
            timeOut(number)
        }
        while let first = core.requests.reads.first, first.value.deadline <= core.now {
            core.mark(.requestTimedOut)
            abandonRead(first.key)
        }
        for _ in 0..<core.configuration.state.itemsPerSlice {
            guard let ticket = core.requests.waiting.overdue(core.now) else { break }
            core.mark(.requestTimedOut)
            if let pending = core.requests.waiting[ticket] { core.fail(pending, .outcomeUnknown) }
            core.stopWaiting(ticket)
        }
    }

    /// Abandons a command, unless it must succeed however long that takes.
    mutating func timeOut(_ number: UInt64) {
        guard let pending = core.requests.commands[number] else { return }
        // A cancellation is retried until it succeeds.
        let isCancel = if case .cancel = pending.operation { true } else { false }
        let isKept = core.withContext {
            isCancel || agents.chat.shouldKeepRetrying(number, pending.mayHaveHappened, &$0)
        }
        if isKept {
            core.requests.disableTimeout(number)
        } else {
            abandonAndRevoke(number)
        }
    }

    /// Abandons a command. If it is applied after all, its grants are revoked.
    mutating func abandonAndRevoke(_ number: UInt64) {
        guard let pending = core.requests.commands[number] else { return }
        abandon(number)
        if pending.mayHaveHappened, let session = core.session {
            core.revokeGrants(Ticket(session: session, sequence: number), pending)
        }
    }

    /// Fails a read that no leader has confirmed.
    mutating func abandonRead(_ number: UInt64) {
        guard let read = core.requests.removeRead(number) else { return }
        switch read.purpose {
        case .deliver(let late):
            core.fail(late.command, .outcomeUnknown)
            core.revokeUndelivered(late)
        case .answer(let query, let client):
            if core.clients.isOpen(client) { core.refuse(query, .unavailable, to: client) }
        case .retry(let request, let client):
            if core.clients.isOpen(client) {
                core.emit(.reply(client, request.failure(.unavailable)))
            }
        case .notifyAgent: core.withContext { agents.chat.onReadFailed(number, &$0) }
        case .probe: break
        }
    }

    /// Abandons a command, and tells its client whether it may have been applied.
    mutating func abandon(_ number: UInt64) {
        guard core.requests.commands.contains(number) else { return }
        let pending = core.requests.removeCommand(number)
        core.fail(pending, pending.mayHaveHappened ? .outcomeUnknown : .unavailable)
        core.withContext {
            agents.onAbandoned(number, mayHaveHappened: pending.mayHaveHappened, &$0)
        }
    }
}
