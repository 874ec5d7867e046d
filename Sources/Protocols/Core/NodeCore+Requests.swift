/// From a request to a proposal or a read, and back to the client.
extension NodeCore {
    /// Takes a command on and proposes it until its outcome is known; returns its number.
    @discardableResult
    package mutating func submit(
        _ operation: Operation, numbering: RequestNumbering? = nil,
        for client: ConnectionID? = nil, _ facts: RequestFacts = RequestFacts(),
        endsWait: Bool = false
    ) -> UInt64 {
        // A client that has named or numbered its request asks again, perhaps another node, and is told the same.
        let isAskedAgain = facts.name != nil || numbering != nil
        let number = requests.add(
            PendingCommand(
                client: client, operation: operation, caller: caller, numbering: numbering,
                patience: facts.patience, gifts: isAskedAgain ? [] : facts.gifts,
                endsWait: endsWait,
                deadline: now + configuration.limits.requestTimeout))
        propose(number)
        return number
    }

    /// Proposes a command, if there is a leader to propose to and a session to propose in.
    package mutating func propose(_ number: UInt64) {
        guard let pending = requests.commands[number] else { return }
        guard raft.leader != nil, let session else { return requests.postpone(number) }
        if let numbering = pending.numbering {
            // A client's session may not be known here yet; no client may use that of a node.
            guard numbering.session <= state.lastSession else { return requests.postpone(number) }
            guard state.session(numbering.session)?.node == nil else {
                _ = requests.removeCommand(number)
                fail(pending, .sessionExpired)
                return
            }
        } else {
            guard requests.mayPropose(number, limit: configuration.state.outcomesPerSession) else {
                mark(.proposalHeldBack)
                return
            }
            upkeep.renewed(now)
        }
        if pending.mayHaveHappened { mark(.proposalRetried) }
        let numbering =
            pending.numbering
            ?? RequestNumbering(
                session: session, sequence: number, acknowledgedBelow: requests.acknowledgedBelow)
        let command = Command(
            session: numbering.session, sequence: numbering.sequence,
            acknowledgedBelow: numbering.acknowledgedBelow, operation: pending.operation,
            caller: state.spokenVersion >= Command.callerSince ? pending.caller?.text : nil)
        requests.proposed(number, at: now)
        drive(.propose(.command, payload: command.encoded()))
    }

    /// Proposes and asks again what was last proposed or asked at `before` or earlier.
    package mutating func proposePending(before: Instant) {
        guard raft.leader != nil else { return }
        if session != nil {
            for number in requests.commandsToPropose(before: before) { propose(number) }
        }
        for number in requests.readsToAsk(before: before) { ask(number) }
    }

    /// Takes a read on, which may be answered when all is applied that was committed before; returns
    /// its number.
    @discardableResult
    package mutating func submitRead(
        _ query: ServiceMessage? = nil, for client: ConnectionID? = nil
    ) -> UInt64 {
        let number = requests.add(
            PendingRead(
                client: client, caller: caller, query: query,
                deadline: now + configuration.limits.requestTimeout))
        ask(number)
        return number
    }

    /// Takes a client's request again when all is applied that was committed before.
    package mutating func submitRead(for client: ConnectionID, then request: ClientRequest) {
        ask(
            requests.add(
                PendingRead(
                    client: client, caller: caller, request: [request],
                    deadline: now + configuration.limits.requestTimeout)))
    }

    /// Tells a client what it has waited for once all is applied that was committed before: the node may have
    /// been cut off for long, and another client may have the lock by now.
    package mutating func submitRead(for late: LateAnswer) {
        ask(
            requests.add(
                PendingRead(
                    client: late.command.client, late: late,
                    deadline: now + configuration.limits.requestTimeout)))
    }

    private mutating func ask(_ number: UInt64) {
        guard raft.leader != nil else { return }
        requests.asked(number, at: now)
        let query = requests.reads.read(number) { $0.query?.service } ?? nil
        drive(
            .read(
                ReadID(boot: configuration.boot, sequence: number),
                alone: query.map(isReadAlone) ?? false))
    }

    /// Nodes may answer questions to this service alone, and all members know what that means.
    private func isReadAlone(_ service: UInt8) -> Bool {
        state.services.type(of: service)?.isReadAlone == true && state.spokenVersion >= 3
    }

    /// Answers a client's query alone if this node may do so now, else asks the leader first.
    package mutating func read(_ query: ServiceMessage, for connection: ConnectionID) {
        guard isReadAlone(query.service) else {
            submitRead(query, for: connection)
            return
        }
        if raft.mayReadAlone(at: state.applied.index, now) {
            mark(.readAlone)
            answer(query, to: connection)
        } else {
            mark(.readAsked)
            submitRead(query, for: connection)
        }
    }

    /// Answers a client's query.
    package mutating func answer(_ query: ServiceMessage, to connection: ConnectionID) {
        guard clients.isOpen(connection) else { return }
        guard let answer = copied(query, at: now) else {
            return refuse(query, .invalidRequest, to: connection)
        }
        answeredBytes += answer.body.count
        emit(.reply(connection, .answered(answer)))
    }

    /// There were so many bytes of answers that the next ones wait for a tick: the driver must see which clients
    /// do not take them, and hear the other members in between.
    public var hasAnsweredMuch: Bool { answeredBytes > 4 << 20 }

    /// What a question is answered from this copy; nil if no service knows it.
    package func copied(_ query: ServiceMessage, at now: Instant) -> ServiceMessage? {
        state.services.answer(query, at: clusterTime(at: now)).map(query.answered)
    }

    /// About what time it is for the state. Where no entries come, the node's own clock says how long
    /// something lasts.
    package func clusterTime(at now: Instant) -> ClusterTime { state.stamp + (now - appliedAt) }

    /// The latest time that it can be for the state.
    ///
    /// An entry may come here long after it was made, and the lease in it began when it was made. But this
    /// node's commands are made after it asked for them, so its own clock counts from there. Without a
    /// leader, cluster time stood still: right after that a client is told less than it has, or that its lease is
    /// over.
    private func latestClusterTime(at now: Instant) -> ClusterTime {
        max(clusterTime(at: now), clock.map { $0.stamp + (now - $0.at) } ?? .zero)
    }

    /// The state has the node's session, which it asked for after its start.
    package mutating func readClock() {
        guard clock == nil, let asked = upkeep.firstOpeningAt else { return }
        clock = ClockReading(stamp: state.stamp, at: asked)
    }

    /// A command of this node was applied just now.
    package mutating func readClock(by command: PendingCommand) {
        // What a client numbers itself may have been asked for earlier, at another node.
        guard command.numbering == nil, command.deadline > now else { return }
        clock = ClockReading(
            stamp: state.stamp, at: command.deadline - configuration.limits.requestTimeout)
    }

    /// Answers a client's command.
    package mutating func answer(
        _ pending: PendingCommand, _ outcome: Outcome, to connection: ConnectionID
    ) {
        guard clients.touch(connection, now) else { return }
        switch (pending.operation, outcome) {
        case (_, .refused(let refusal)): fail(pending, RequestError(refusal))
        case (.service(let command), .answered(let answer)):
            let answer = state.services.told(
                command.answered(answer), at: latestClusterTime(at: now))
            answeredBytes += answer.body.count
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
        if case .service(let command) = pending.operation {
            refuse(command, error, to: connection)
        } else {
            emit(.reply(connection, .failed(error)))
        }
    }

    package mutating func refuse(
        _ request: ServiceMessage, _ error: RequestError, to connection: ConnectionID
    ) {
        emit(
            .reply(
                connection,
                .serviceFailed(service: request.service, key: request.key, error)))
    }

    // MARK: Late answers

    /// The service of a command answers later. The client waits as long as the command says.
    package mutating func wait(_ ticket: Ticket, _ pending: PendingCommand) {
        guard let client = pending.client else {
            preconditionFailure("agents ask for nothing that waits")
        }
        requests.wait(
            ticket, pending, until: now + configuration.limits.requestTimeout + pending.patience)
        // The client left, or its token ended, while the command was under way.
        guard !mayAnswer(pending, client) else { return }
        fail(pending, .unauthenticated)
        stopWaiting(ticket)
    }

    /// Tells a client what it has waited for, or gives that back if it has gone.
    package mutating func tell(_ late: LateAnswer) {
        if let client = late.command.client, mayAnswer(late.command, client) {
            answer(late.command, late.outcome, to: client)
        } else {
            fail(late.command, .unauthenticated)
            giveBack(late)
        }
    }

    /// The client has gone. If the session of its command is over, what it got stays taken until the lease ends:
    /// the client may have found it through another node and know of it.
    package mutating func giveBack(_ late: LateAnswer) {
        if late.ticket.session == session { takeBack(late.ticket, late.command) }
    }

    /// The client does not wait any more for the answer of a service to this ticket.
    package mutating func stopWaiting(_ ticket: Ticket) {
        if let pending = requests.removeWaiting(ticket) { takeBack(ticket, pending) }
    }
}
