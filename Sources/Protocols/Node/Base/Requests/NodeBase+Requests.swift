/// Turns requests into proposals and reads, and sends the answers to clients.
extension NodeBase {
    /// Queues a command and proposes it until its outcome is known. Returns its request number.
    @discardableResult
    package mutating func submit(
        _ operation: consuming Operation, numbering: RequestNumbering? = nil,
        for client: ConnectionID? = nil, _ info: RequestInfo = RequestInfo(),
        endsWait: Bool = false, replyForm: consuming PendingCommand.ReplyForm = .service
    ) -> UInt64 {
        // With a sequence number too, the client can retry at any node and get the same answer.
        let isRetryable = info.keepsAnswer || numbering != nil
        let number = requests.add(
            PendingCommand(
                client: client, operation: operation, caller: info.caller, numbering: numbering,
                maxWait: info.maxWait, grants: isRetryable ? [] : info.grants,
                claims: info.claims, work: info.work * state.members.count + info.deliveryWork,
                rewriteBytes: info.changedBlocks.totalLength,
                evictableSize: info.evictableSize, payloadBlocks: info.payloadBlocks,
                retries: info.retries,
                createsRoom: info.createsRoom,
                isJobWork: info.isJobWork, endsWait: endsWait,
                replyForm: replyForm, deadline: now + configuration.limits.requestTimeout))
        propose(number)
        return number
    }

    /// Proposes a command, or postpones it while there is no leader or no session. `rest` is what
    /// an earlier entry has left of it, and gets an entry of its own.
    package mutating func propose(_ number: UInt64, as rest: Operation? = nil) {
        guard requests.commands.contains(number) else { return }
        guard raft.leader != nil, let session else { return requests.postpone(number) }
        let (numbering, isRetry, readsPayloads) = requests.withCommand(number) {
            ($0.numbering, $0.mayHaveHappened, !$0.payloadBlocks.isEmpty)
        }
        if readsPayloads || state.hasStoredHistory || !preloading.isEmpty,
            awaitsBlocks(for: requests.commands[existing: number], number: number)
        {
            return
        }
        if let numbering {
            // The client's session may not be applied here yet. A client must not use a node's
            // session, or another caller's.
            let isApplied = numbering.session <= state.lastSession
            // One that is this far ahead was opened by a cluster that was restored later.
            guard isApplied || numbering.session.rawValue - state.position > 1 << 20 else {
                return requests.postpone(number)
            }
            guard isApplied, state.session(numbering.session)?.node == nil,
                mayUse(numbering.session, as: requests.commands[existing: number].caller)
            else {
                fail(requests.removeCommand(number), .sessionExpired)
                return
            }
        } else {
            guard requests.mayPropose(number, limit: configuration.state.outcomesPerSession) else {
                mark(.proposalHeldBack)
                return
            }
            maintenance.renewed(now)
        }
        if isRetry { mark(.proposalRetried) }
        let header =
            numbering
            ?? RequestNumbering(
                session: session, sequence: number, acknowledgedBelow: requests.acknowledgedBelow)
        requests.proposed(number, at: now)
        propose(number, header: header, rest: rest)
    }

    /// False for most outcomes, because they belong to the requests of other nodes.
    package func mayAwait(_ ticket: Ticket) -> Bool {
        ticket.session == session || requests.numberedCount > 0 || requests.waiting.contains(ticket)
    }

    /// Retries the proposals and reads last attempted at or before `before`.
    package mutating func proposePending(before: Instant) {
        guard raft.leader != nil else { return }
        if session != nil {
            let due = requests.commandsToPropose(before: before)
            proposeHistoryLimits()
            for number in due { propose(number) }
        }
        for number in requests.readsToRetry(before: before) { requestReadIndex(number) }
    }

    /// Queues a linearizable read, which is answered once everything committed before it is
    /// applied. Returns its request number.
    @discardableResult
    package mutating func submitRead(
        _ purpose: PendingRead.Purpose = .notifyAgent(), by caller: TextKey? = nil,
        endsWatch: Bool = false
    ) -> UInt64 {
        let deadline = now + configuration.limits.requestTimeout
        var read = PendingRead(purpose: purpose, caller: caller, deadline: deadline)
        read.endsWatch = endsWatch
        if chargesCallers, let query = read.query { read.work = state.services.maxWork(of: query) }
        let number = requests.add(read)
        requestReadIndex(number)
        return number
    }

    private mutating func requestReadIndex(_ number: UInt64) {
        guard raft.leader != nil else { return }
        requests.readIndexRequested(number, at: now)
        let query = requests.reads.read(number) { $0.query } ?? nil
        let isLocal = if let query { state.services.allowsLocalReads(query) } else { false }
        stepRaft(.read(ReadID(boot: configuration.boot, sequence: number), alone: isLocal))
    }

    /// Answers a query locally under a read lease if possible, and otherwise through the leader.
    package mutating func read(
        _ query: ServiceMessage, for connection: ConnectionID, by caller: TextKey? = nil,
        endsWatch: Bool = false
    ) {
        guard state.services.allowsLocalReads(query) else {
            submitRead(.answer(query, to: connection), by: caller, endsWatch: endsWatch)
            return
        }
        if raft.canReadLocally(at: state.applied.index, now) {
            mark(.readAlone)
            answer(query, to: connection)
        } else {
            mark(.readAsked)
            submitRead(.answer(query, to: connection), by: caller, endsWatch: endsWatch)
        }
    }

    /// Answers a query from the local state.
    package mutating func answer(_ query: ServiceMessage, to connection: ConnectionID) {
        guard clients.isOpen(connection) else { return }
        var work = 0
        guard let answer = state.answer(query, at: clusterTime(at: now), work: &work) else {
            return refuse(query, .invalidRequest, to: connection)
        }
        charge(work, to: connection)
        // Such an answer has one byte, which spares all others the lookup.
        if answer.body.count == 1,
            state.services.type(of: query.service)?.asksForRetry(answer.body) == true
        {
            return refuse(query, .unavailable, to: connection)
        }
        answeredBytes += answer.body.count
        explainFailures(in: answer, to: query, connection)
        emit(.reply(connection, .answered(answer)))
    }

    /// If true, further answers wait for the next tick. The driver needs a chance to report slow
    /// readers and to deliver messages from other members.
    public var isReplyBudgetSpent: Bool {
        answeredBytes > 4 << 20 || workSinceTick.requests > workPerTick
    }

    /// An estimate of the current cluster time. Between entries it advances with the local clock.
    package func clusterTime(at now: Instant) -> ClusterTime { state.stamp + (now - appliedAt) }

    /// An upper bound on the current cluster time.
    ///
    /// An entry may arrive long after it was created, and a lease starts at its creation. But this
    /// node's commands are stamped after it submits them, so the local clock can count from the
    /// submission. Cluster time stands still without a leader; right after that, a client may be
    /// told that its lease is shorter than it is, or has expired.
    func latestClusterTime(at now: Instant) -> ClusterTime {
        max(clusterTime(at: now), clock.map { $0.stamp + (now - $0.at) } ?? .zero)
    }

    /// Calibrates with the opening of the node's session, which it requested after it started.
    package mutating func calibrateClock() {
        guard clock == nil, let requestedAt = maintenance.firstSessionRequestedAt else { return }
        clock = ClockReading(stamp: state.stamp, at: requestedAt)
    }

    /// Calibrates with a command of this node that was just applied.
    package mutating func calibrateClock(by command: PendingCommand) {
        // A client-numbered command may have been submitted earlier through another node.
        guard command.numbering == nil, command.deadline > now else { return }
        clock = ClockReading(
            stamp: state.stamp, at: command.deadline - configuration.limits.requestTimeout)
    }

    package mutating func answer(
        _ pending: PendingCommand, _ outcome: Outcome, to connection: ConnectionID
    ) {
        guard clients.touch(connection, now) else { return }
        guard case .service = pending.replyForm else {
            return reply(with: outcome, in: pending.replyForm, to: connection)
        }
        switch (pending.operation, outcome) {
        case (_, .refused(let refusal)): fail(pending, RequestError(refusal))
        case (.service(let command), .answered(let answer)):
            let answer = state.services.finalized(
                command.answered(answer), at: latestClusterTime(at: now))
            answeredBytes += answer.body.count
            charge(Work.copying(answer.body.count), to: connection)
            explainFailures(in: answer, to: command, connection)
            emit(.reply(connection, .answered(answer)))
        case (.openClientSession, .sessionOpened(let session)):
            emit(.reply(connection, .sessionOpened(session)))
        case (_, .done), (_, .answered), (_, .sessionOpened), (_, .waiting):
            // A client reused a request number of its session for something else.
            fail(pending, .alreadyAcknowledged)
        }
    }

    /// Tells the client of a command that it failed, or that its outcome is unknown.
    package mutating func fail(_ pending: PendingCommand, _ error: RequestError) {
        guard let connection = pending.client, clients.isOpen(connection) else { return }
        if case .service = pending.replyForm, case .service(let command) = pending.operation {
            let isFailedRead = error == .outcomeUnknown && state.services.traits(of: command).isRead
            return refuse(command, isFailedRead ? .unavailable : error, to: connection)
        }
        let reply = pending.replyForm.failure(error)
        explain(error, of: nil, to: connection)
        emit(.reply(connection, reply))
    }

    package mutating func refuse(
        _ request: ServiceMessage, _ error: RequestError, to connection: ConnectionID
    ) {
        explain(error, ofRequest: request, to: connection)
        emit(
            .reply(
                connection,
                .serviceFailed(service: request.service, key: request.key, error)))
    }

    // MARK: Late answers

    /// Parks a command that its service will answer later, for up to its `maxWait`.
    package mutating func wait(_ ticket: Ticket, _ pending: PendingCommand) {
        guard let client = pending.client else {
            preconditionFailure("an agent's command must not wait")
        }
        requests.wait(
            ticket, pending, until: now + configuration.limits.requestTimeout + pending.maxWait)
        // The client disconnected, or its token expired, while the command was in flight.
        guard !mayAnswer(pending, client) else { return }
        fail(pending, .unauthenticated)
        stopWaiting(ticket)
    }

    /// Sends a late answer to its client, or revokes the grant if the client is gone.
    package mutating func deliver(_ late: LateAnswer) {
        if let client = late.command.client, mayAnswer(late.command, client) {
            answer(late.command, late.outcome, to: client)
        } else {
            fail(late.command, .unauthenticated)
            revokeUndelivered(late)
        }
    }

    /// Revokes the grant of a client that is gone. If the command's session has ended, the grant
    /// stays until its lease expires: the client may have learned of it through another node.
    package mutating func revokeUndelivered(_ late: LateAnswer) {
        if late.ticket.session == session { revokeGrants(late.ticket, late.command) }
    }

    /// Stops waiting for this ticket's answer and cancels the command.
    package mutating func stopWaiting(_ ticket: Ticket) {
        if let pending = requests.removeWaiting(ticket) { revokeGrants(ticket, pending) }
    }
}
