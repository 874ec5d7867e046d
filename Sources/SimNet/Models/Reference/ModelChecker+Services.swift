// Answers to service clients must agree with the outcomes of their commands and with the log.
extension ModelChecker {
    /// The outcome of a command, according to the log.
    struct CommandOutcome: Sendable {
        let commandID: CommandID
        /// The node that submitted the command in its own session. Nil for a client session.
        let node: NodeID?
        let command: ServiceMessage
        let answer: ServiceMessage
        /// Its grants must be revoked unless a client receives the answer.
        let isRevocable: Bool
        /// The answer was sent to a client.
        var wasDelivered = false
        /// The client was told that it holds a lock.
        var wasGranted = false

        /// Without a number, a request may have any undelivered outcome of an equal command.
        func belongs(to sent: ServiceMessage, _ numbering: RequestNumbering?, at id: NodeID) -> Bool
        {
            guard let numbering else {
                return node == id && !wasDelivered && command.isLogged(sent)
            }
            return commandID.session == numbering.session
                && commandID.sequence == numbering.sequence
        }
    }

    /// Far more than the number of pending requests.
    private static let maxOutcomes = 2_048

    mutating func record(_ outcome: CommandOutcome) {
        if outcomes.count >= Self.maxOutcomes { outcomes.removeFirst(Self.maxOutcomes / 2) }
        outcomes.append(outcome)
    }

    /// True if a service's answer is correct.
    mutating func isValidServiceAnswer(
        _ answer: ServiceMessage, _ pending: PendingRequest, _ stepTime: StepTime, _ step: Step
    ) -> Bool {
        if answer.refusesWholeBulk { return true }
        switch pending.request {
        case .watch(let sent, let known, let wait):
            return !isPremature(sent, known, wait, pending, stepTime)
                && isValidQueryAnswer(answer, sent, step.entries.lowerBound, step)
        case .service(let sent, _) where sent.isQuery:
            // A read that had to wait is answered after the step's entries.
            let hasWaited = pending.arrivedAt < stepTime.now && !step.didInstallSnapshot
            let index = hasWaited ? step.entries.upperBound : step.entries.lowerBound
            return isValidQueryAnswer(answer, sent, index, step)
        case .service(let sent, let numbering):
            guard ServiceModel.covers(sent.service) else { return true }
            let known = outcomes.lastIndex {
                $0.belongs(to: sent, numbering, at: step.id)
                    && (numbering != nil || isAcceptable(answer, $0.answer, pending, stepTime))
            }
            guard let known else {
                return outcomes.count < Self.maxOutcomes / 2 ? false : numbering != nil
            }
            outcomes[known].wasDelivered = true
            if answer.isGrant { outcomes[known].wasGranted = true }
            return isAcceptable(answer, outcomes[known].answer, pending, stepTime)
        case .openSession, .chat, .images: return true
        }
    }

    /// For a failure's message. Other answers may be correct too, such as an earlier one of the step.
    func expectedAnswer(to pending: PendingRequest, _ step: Step) -> ServiceMessage? {
        switch pending.request {
        case .service(let sent, let numbering) where !sent.isQuery:
            outcomes.last { $0.belongs(to: sent, numbering, at: step.id) }?.answer
        case .service(let query, _), .watch(let query, _, _):
            tables(at: step.entries.upperBound)?.answer(to: query, at: step.timing.stamp)
        case .openSession, .chat, .images: nil
        }
    }

    // MARK: Queries

    /// What a node knows about the time during a step.
    struct StepTime {
        /// The time on its own clock.
        var now = Instant.zero
        /// The cluster time before the step.
        var stamp = ClusterTime.zero
        /// The latest cluster time that the node may assume; nil until it has applied an entry.
        var latest: ClusterTime?
        /// How long the node waits for the outcome of a request.
        var timeout = Interval.zero
        /// When the node last installed a snapshot or began to shut down. Both may end watches.
        var interruptedAt: Instant?
    }

    /// True if a watch is answered before its wait is over, although nothing has changed.
    private func isPremature(
        _ query: ServiceMessage, _ known: UInt64, _ wait: Interval, _ pending: PendingRequest,
        _ stepTime: StepTime
    ) -> Bool {
        switch model.services.tables.answer(to: query, at: .zero)?.answer(of: Queues.self) {
        // An evicted job has another fingerprint. No response has that, so nobody can rely on it.
        case .job?, .jobs?, .dead?: if witness.hasSealedJobs { return false }
        default: break
        }
        return ServiceModel.covers(query.service)
            && stepTime.now - pending.arrivedAt < wait
            && stepTime.interruptedAt.map { $0 < pending.arrivedAt } ?? true
            && model.services.lastChange(of: query) <= pending.appliedIndex
            && model.services.tables.answer(to: query, at: .zero)?.fingerprint == known
    }

    /// True if this was the answer after one of the step's entries, from `index` on.
    private mutating func isValidQueryAnswer(
        _ answer: ServiceMessage, _ sent: ServiceMessage, _ index: LogIndex, _ step: Step
    ) -> Bool {
        if let bulk = sent.bulk, let results = answer.bulkResults {
            for case (.message(let query), .message(let part)) in zip(bulk.items, results) {
                guard isValidQueryAnswer(part, query, index, step) else { return false }
            }
            return true
        }
        let stepTime = step.timing
        // `ChatObserver` judges the queries about rooms.
        guard ServiceModel.covers(sent.service), sent.service != Chat.number else { return true }
        func isAnswer(in tables: ServiceTables) -> Bool {
            let time = tables.time(of: answer, since: stepTime.stamp) ?? stepTime.stamp
            return time >= stepTime.stamp && time <= stepTime.latest ?? time
                && isSame(answer, as: tables.answer(to: sent, at: time))
        }
        exercised += 1
        if model.services.lastChange(of: sent) <= index {
            return isAnswer(in: model.services.tables)
        }
        // Keeping all tables for a node that is hundreds of entries behind would take too much memory.
        return (index.rawValue...step.entries.upperBound.rawValue).reversed().contains {
            tables(at: LogIndex($0)).map(isAnswer) ?? true
        }
    }

    // MARK: Commands

    /// True if a client may receive `actual` for the logged outcome `expected`. They can differ
    /// because the node fills in the remaining lease and message bodies later.
    private func isAcceptable(
        _ actual: ServiceMessage, _ expected: ServiceMessage, _ pending: PendingRequest,
        _ stepTime: StepTime, inBulk bulk: [Bulk.Item] = []
    ) -> Bool {
        if let results = expected.bulkResults {
            return actual.bulkResults?.elementsEqual(results) { other, result in
                guard let answer = other.message, let logged = result.message else {
                    return other == result
                }
                return isAcceptable(answer, logged, pending, stepTime, inBulk: results)
            } ?? false
        }
        if case .done(let parts)? = expected.batchAnswer {
            guard case .done(let others)? = actual.batchAnswer, others.count == parts.count else {
                return false
            }
            return parts.indices.allSatisfy { index in
                // A later command in the batch may have released the lock, so the answer stays.
                let isFollowed = parts[(index + 1)...].contains {
                    $0.service == Locks.number && $0.key == parts[index].key
                }
                return isFollowed && parts[index].service == Locks.number
                    ? others[index] == parts[index]
                    : isAcceptable(others[index], parts[index], pending, stepTime, inBulk: bulk)
            }
        }
        // A lease may have begun as soon as its request arrived. For a request that was retried, put
        // off or kept waiting, the node has other estimates, which `exclusion` judges.
        let elapsed = stepTime.now - pending.arrivedAt
        let isImmediate =
            !pending.mayBeRetry && !pending.wasPutOff && pending.maxWait == .zero
            && elapsed < stepTime.timeout
        // The rest of a bulk, or a snapshot, ends at a later cluster time than the grant.
        let isExact =
            isImmediate && bulk.isEmpty
            && stepTime.interruptedAt.map { $0 < pending.arrivedAt } ?? true
        switch expected.answer(of: Locks.self) {
        case .granted(var grant)?, .renewed(var grant)?:
            // Every answer of a bulk reports the lease that remains after its last renewal.
            for result in bulk.compactMap(\.message) {
                var parts = [result]
                if case .done(let answers)? = result.batchAnswer { parts = answers }
                for part in parts where part.key == expected.key {
                    guard case .renewed(let last)? = part.answer(of: Locks.self) else { continue }
                    if last.fence == grant.fence { grant.lease = last.lease }
                }
            }
            switch actual.answer(of: Locks.self) {
            case .granted(var other)?, .renewed(var other)?:
                let used = grant.lease - other.lease
                other.lease = grant.lease
                return grant == other && actual.isGrant == expected.isGrant
                    && (isExact ? used == elapsed : used >= (isImmediate ? elapsed : .zero))
            case .stale?:
                return !isExact || grant.lease <= elapsed
                    || !model.services.locks.isHeld(actual.key, with: grant.fence)
            default: return false
            }
        default: break
        }
        guard let answer = expected.answer(of: Queues.self) else { return actual == expected }
        // Its node has just read these jobs, and no other client will get them.
        if case .received(let jobs) = answer, jobs.first?.body != nil, !pending.mayBeRetry,
            pending.maxWait == .zero, pending.version.supports(.checkedReceives)
        {
            return actual.answer(of: Queues.self) == answer
        }
        return isAcceptable(actual.answer(of: Queues.self), answer, in: actual.key)
    }

    // MARK: Undelivered grants

    /// A node revokes the locks and messages whose answer no client has received. It keeps such a
    /// command pending until it is applied, so a node without pending commands owes none.
    func checkUndeliveredGrants(
        _ clients: inout ClientViews, _ step: Step, _ node: Node
    ) throws(Violation) {
        guard clients.grantsCheckedAt < model.index, clients.appliedIndex == model.index,
            let session = clients.session, node.pendingCount == 0
        else { return }
        clients.grantsCheckedAt = model.index
        for commandID in model.services.unrenewedGrants(of: session) {
            guard let outcome = outcomes.last(where: { $0.commandID == commandID }) else {
                continue
            }
            try step.require(
                outcome.wasDelivered || !outcome.isRevocable,
                "does not revoke \(outcome.answer), although no client has received it")
        }
    }
}

extension ModelChecker.ClientViews {
    /// What the node knows about the time in this step. `didApply` is true if it has applied
    /// entries.
    mutating func beginStep(
        _ now: Instant, _ node: Node, didApply: Bool
    ) -> ModelChecker.StepTime {
        var timing = ModelChecker.StepTime(
            now: now, stamp: stamp, timeout: node.configuration.limits.requestTimeout)
        timing.latest = appliedAt.map { stamp + (now - $0) }
        if didApply {
            appliedAt = now
            stamp = node.state.stamp
            appliedIndex = node.state.applied.index
            version = node.state.clusterVersion
            timing.latest = timing.latest.map { max($0, stamp) }
        }
        timing.interruptedAt = drainingSince == nil ? snapshotAt : now
        return timing
    }
}

extension ModelChecker.PendingRequest {
    /// True if the request may be a retry, because it has a session number or an idempotency key.
    fileprivate var mayBeRetry: Bool {
        guard case .service(let message, let numbering) = request else { return false }
        return numbering != nil || message.operations.contains(where: \.keepsAnswer)
    }
}

extension ServiceMessage {
    /// True if this is the logged form of `request`, in which an idempotency key is prefixed with
    /// its caller.
    fileprivate func isLogged(_ request: ServiceMessage) -> Bool {
        guard self != request else { return true }
        guard service == request.service else { return false }
        if let logged = bulk, let sent = request.bulk {
            return logged.items.elementsEqual(sent.items) { logged, sent in
                guard let operation = logged.message else { return true }
                return sent.message.map(operation.isLogged) ?? false
            }
        }
        guard let logged = batch, let sent = request.batch else {
            return key == request.key && withoutAdaptations == request.withoutAdaptations
        }
        return (logged.key == sent.key || logged.key?.hasSuffix(":" + (sent.key ?? "")) == true)
            && logged.commands.map(\.withoutAdaptations) == sent.commands.map(\.withoutAdaptations)
    }

    fileprivate var isGrant: Bool {
        if case .granted? = answer(of: Locks.self) { true } else { false }
    }
}
