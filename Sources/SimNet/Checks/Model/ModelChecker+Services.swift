// Answers to service clients must agree with the outcomes of their commands and with the log. It
// keeps `outcomes`.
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

    /// Nil if a service's answer is correct.
    mutating func mismatch(
        ofServiceAnswer answer: ServiceMessage, _ pending: PendingRequest, _ stepTime: StepTime,
        _ step: Step
    ) -> Mismatch? {
        if answer.refusesWholeBulk { return nil }
        switch pending.request {
        case .watch(let sent, let known, let wait):
            if isPremature(sent, known, wait, pending, stepTime) {
                let elapsed = stepTime.now - pending.arrivedAt
                return .reason("the watch ends after \(elapsed), although nothing has changed")
            }
            return mismatch(ofQueryAnswer: answer, sent, step.entries.lowerBound, step)
        case .service(let sent, _) where sent.isQuery:
            // A read that had to wait is answered after the step's entries.
            let hasWaited = pending.arrivedAt < stepTime.now && !step.didInstallSnapshot
            let index = hasWaited ? step.entries.upperBound : step.entries.lowerBound
            return mismatch(ofQueryAnswer: answer, sent, index, step)
        case .service(let sent, let numbering):
            guard ServiceModel.covers(sent.service) else { return nil }
            let known = outcomes.lastIndex {
                $0.belongs(to: sent, numbering, at: step.id)
                    && (numbering != nil || mismatch(answer, $0.answer, pending, stepTime) == nil)
            }
            guard let known else {
                if outcomes.count >= Self.maxOutcomes / 2, numbering != nil { return nil }
                let last = outcomes.last { $0.belongs(to: sent, numbering, at: step.id) }
                return last.flatMap { mismatch(answer, $0.answer, pending, stepTime) }
                    ?? .reason("it is \(answer), but the log has no such command to answer")
            }
            outcomes[known].wasDelivered = true
            if answer.isGrant { outcomes[known].wasGranted = true }
            return mismatch(answer, outcomes[known].answer, pending, stepTime)
        case .openSession, .chat, .images: return nil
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

    /// True if a watch is answered before its wait is over, although nothing has changed. For
    /// a list, the change of any key counts, even if the index is the same afterward.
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
            && model.services.tables.answer(to: query, at: .zero)?.watchIndex == known
    }

    /// Nil if this was the answer after one of the step's entries, from `index` on.
    private mutating func mismatch(
        ofQueryAnswer answer: ServiceMessage, _ sent: ServiceMessage, _ index: LogIndex,
        _ step: Step
    ) -> Mismatch? {
        if let bulk = sent.bulk, let results = answer.bulkResults {
            for case (.message(let query), .message(let part)) in zip(bulk.items, results) {
                if let found = mismatch(ofQueryAnswer: part, query, index, step) { return found }
            }
            return nil
        }
        let stepTime = step.timing
        // `ChatObserver` judges the queries about rooms.
        guard ServiceModel.covers(sent.service), sent.service != Chat.number else { return nil }
        func compare(with tables: ServiceTables) -> Mismatch? {
            let time = tables.time(of: answer, since: stepTime.stamp) ?? stepTime.stamp
            // An answer that implies an impossible time is compared at the nearest possible one.
            let possible = max(stepTime.stamp, min(time, stepTime.latest ?? time))
            let expected = tables.answer(to: sent, at: possible)
            guard isSame(answer, as: expected) else { return .values(answer, expected: expected) }
            guard time < stepTime.stamp || time > stepTime.latest ?? time else { return nil }
            return .reason("\(answer) implies the cluster time \(time), and it is \(possible)")
        }
        exercised += 1
        // Downtime that a later entry has counted changes the time that is left for every key.
        let current = model.services.tables
        if model.services.lastChange(of: sent) <= index,
            tables(at: index)?.downtime ?? current.downtime == current.downtime
        {
            return compare(with: current)
        }
        var newest: Mismatch?
        for entry in (index.rawValue...step.entries.upperBound.rawValue).reversed() {
            // Keeping all tables for a node that is hundreds of entries behind would take too much
            // memory.
            guard let found = tables(at: LogIndex(entry)).flatMap(compare) else { return nil }
            newest = newest ?? found
        }
        return newest
    }

    // MARK: Commands

    /// Nil if a client may receive `actual` for the logged outcome `expected`. They can differ
    /// because the node fills in the remaining lease and message bodies later.
    private func mismatch(
        _ actual: ServiceMessage, _ expected: ServiceMessage, _ pending: PendingRequest,
        _ stepTime: StepTime, inBulk bulk: [Bulk.Item] = []
    ) -> Mismatch? {
        let different = Mismatch.values(actual, expected: expected)
        if let results = expected.bulkResults {
            guard let others = actual.bulkResults, others.count == results.count else {
                return different
            }
            for (other, result) in zip(others, results) {
                guard let answer = other.message, let logged = result.message else {
                    if other == result { continue }
                    return different
                }
                let found = mismatch(answer, logged, pending, stepTime, inBulk: results)
                if let found { return found }
            }
            return nil
        }
        if case .done(let parts)? = expected.batchAnswer {
            guard case .done(let others)? = actual.batchAnswer, others.count == parts.count else {
                return different
            }
            for (index, part) in parts.enumerated() {
                // A later command in the batch may have released the lock, so the answer stays.
                let isFollowed = parts[(index + 1)...].contains {
                    $0.service == Locks.number && $0.key == part.key
                }
                if isFollowed, part.service == Locks.number {
                    if others[index] != part { return .values(others[index], expected: part) }
                } else if let found = mismatch(others[index], part, pending, stepTime, inBulk: bulk)
                {
                    return found
                }
            }
            return nil
        }
        switch expected.answer(of: Locks.self) {
        case .granted(let grant)?, .renewed(let grant)?:
            return mismatch(actual, grant, of: expected, pending, stepTime, inBulk: bulk)
        default: break
        }
        guard let answer = expected.answer(of: Queues.self) else {
            return actual == expected ? nil : different
        }
        // Its node has just read these jobs, and no other client will get them.
        if case .received(let jobs) = answer, jobs.first?.body != nil, !pending.mayBeRetry,
            pending.maxWait == .zero
        {
            return actual.answer(of: Queues.self) == answer ? nil : different
        }
        guard !isAcceptable(actual.answer(of: Queues.self), answer, in: actual.key) else {
            return nil
        }
        let demanded = ServiceMessage(
            Queues.self, actual.key, answer: completed(answer, in: actual.key), toQuery: false)
        return demanded == actual
            ? .reason("\(actual) lacks the body or the details of a job")
            : .values(actual, expected: demanded)
    }

    /// Compares an answer with the logged grant or renewal of a lock.
    private func mismatch(
        _ actual: ServiceMessage, _ logged: LockGrant, of expected: ServiceMessage,
        _ pending: PendingRequest, _ stepTime: StepTime, inBulk bulk: [Bulk.Item]
    ) -> Mismatch? {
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
        var grant = logged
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
            let lease = exchange(&other.lease, with: grant.lease)
            guard grant == other, actual.isGrant == expected.isGrant else { break }
            // A late attempt learns of the lease that a later renewal has given.
            let renewed =
                pending.mayBeRetry ? model.services.locks.longestRenewals[grant.fence] : nil
            let remaining = max(grant.lease, renewed ?? .zero) - (isImmediate ? elapsed : .zero)
            if isExact ? lease == remaining : lease <= remaining { return nil }
            return .reason(
                "it reports a lease of \(lease) for lock \(actual.key), but "
                    + "\(isExact ? "exactly" : "at most") \(remaining) remain: the log has granted "
                    + "\(grant.lease), and the request arrived \(elapsed) ago")
        case .stale?:
            if !isExact || grant.lease <= elapsed { return nil }
            if !model.services.locks.isHeld(actual.key, with: grant.fence) { return nil }
        default: break
        }
        return .values(actual, expected: expected)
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
