/// How jobs end, and the lookups that wait for that.
/// Changes or removes messages, adds and answers `watchers`, counts in `control.totals`, and
/// advances groups. A purge replaces the whole queue.
extension Queue {
    /// Ends an acknowledged message.
    mutating func complete(_ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork) {
        guard var message = remove(number), entry.hasJobs else { return }
        control.totals.completed &+= 1
        guard message.hasDetails || !watchers.isEmpty else { return }
        var keep = message.details.options.keep
        // Each watcher gets a copy of the result. They expire just before the job that has it.
        let defersWatchers = !watchers.isEmpty && deferWatchers(of: number, &entry)
        if defersWatchers { keep = max(keep, .milliseconds(1)) }
        message.state = .done(until: entry.stamp + keep)
        message.details.finishedAt = entry.stamp
        if keep > .zero { add(message, number) }
        advance(message.group, past: number, &entry, &work)
        guard !defersWatchers else { return }
        notifyWatchers(of: number, &entry) {
            var job = message.view(number)
            if keep == .zero { job.dueAt = nil }
            return job
        }
    }

    mutating func acknowledgeEach(
        _ receipts: [QueueReceipt], _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        entry.work += 2 * (receipts.count - 1) * Work.item
        var outcomes = [Bool](repeating: true, count: receipts.count)
        for (index, receipt) in receipts.enumerated() {
            if isCurrent(receipt) {
                complete(receipt.message, &entry, &work)
            } else {
                _ = refuse([receipt], &entry, &work)
                outcomes[index] = false
            }
        }
        return .acknowledgedEach(outcomes)
    }

    /// Ends a failed delivery. The message becomes available again after the delay, or a dead
    /// letter if it has used its last attempt.
    mutating func fail(
        _ number: UInt64, _ reason: FailedDelivery.Reason, _ failure: JobFailure,
        _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        var deadLetter: QueuedMessage?
        updateMessage(number) { message in
            let attempt = Int(message.deliveries)
            if entry.hasJobs {
                message.details.record(
                    FailedDelivery(
                        attempt: attempt, at: entry.stamp, reason: reason,
                        reportedError: failure.error, worker: failure.worker, trace: failure.trace))
            }
            guard failure.isFinal || message.deliveries >= message.attempts else {
                let delay =
                    failure.delay
                    ?? message.details.options.pause(
                        afterAttempt: attempt, of: number, reason, entry)
                message.state = .ready(after: delay, entry)
                return
            }
            message.state = .dead
            if entry.hasJobs { message.details.finishedAt = entry.stamp }
            deadLetter = message
        }
        if entry.hasJobs { control.totals.failed &+= 1 }
        guard let deadLetter else { return }
        advance(deadLetter.group, past: number, &entry, &work)
        notifyWatchers(of: number, &entry) { deadLetter.view(number) }
    }

    /// Gives a dead letter all its attempts again. It joins the end of its group, and loses its name
    /// if another job has taken that.
    mutating func revive(_ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork) {
        guard var message = messages[number] else { return }
        message.deliveries = 0
        message.state = .ready(entry)
        if message.hasDetails { message.details.finishedAt = nil }
        if !index.jobs(named: message.name).isEmpty { message.details.name = "" }
        if let group = message.group {
            join(group, &message, as: entry.increment(&work.lastNumber))
        }
        updateMessage(number) { $0 = message }
    }

    mutating func retryJob(
        _ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard let state = message(number)?.jobState else { return .notFound }
        guard state == .dead else { return .notDead(state) }
        revive(number, &entry, &work)
        return .retried
    }

    mutating func cancelJob(
        _ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard let message = remove(number) ?? removeFinished(number) else { return .notFound }
        holdGroup(of: message, number)
        advance(message.group, past: number, &entry, &work)
        notifyWatchers(of: number, &entry) { message.view(number).canceled }
        return .canceled(message.jobState)
    }

    /// Removes all messages and deduplication IDs.
    mutating func purge(_ entry: inout AppliedEntry) -> QueueAnswer {
        var rest = Queue()
        rest.control = control
        rest.scheduleCount = scheduleCount
        rest.sourceCount = sourceCount
        if let kept = remainder?.value {
            rest.consumers = consumers
            rest.holds = kept.holds
            rest.tableSize = kept.size
            rest.index.expiries = kept.expiries
            rest.index.groups = kept.groups
            rest.index.byTicket = kept.byTicket
            rest.remainder = remainder
        }
        if let count = blocks?.value.uses.count {
            rest.blocks = blocks
            rest.blocks.update(default: QueueBlocks()) { $0.removeAll() }
            entry.work += count * Work.item
        }
        // Most messages are freed a block at a time.
        entry.work += (messages.count + finished.count) / 32
        for (_, watcher) in watchers {
            guard let job = message(watcher.message)?.view(watcher.message) else { continue }
            entry.settle(watcher.ticket, QueueAnswer.job(job.canceled, at: entry.stamp))
        }
        // A purged queue is removed at once, with its counters.
        if rest.isIdle { rest.control.totals = QueueTotals() }
        defer { self = rest }
        return .purged(messages.count + finished.count)
    }

    // MARK: - Waiting lookups

    mutating func awaitJob(
        _ number: UInt64, wait: Interval, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        guard let message = message(number) else { return .done(.notFound) }
        if message.jobState == .done || message.jobState == .dead {
            return .done(.job(message.view(number), at: entry.stamp))
        }
        guard index.watchers.secondKeys(of: number, from: 0).count < Queues.maxWatchersPerJob else {
            return .done(.tooMany)
        }
        let watcher = JobWatcher(
            message: number, ticket: entry.ticket, expiresAt: entry.stamp + wait)
        add(watcher, entry.increment(&work.lastNumber))
        return .waiting
    }

    /// If the entry's work is spent, leaves the answers to the entries that handle expiries. Returns
    /// false if it is not, or if nobody waits.
    private mutating func deferWatchers(of message: UInt64, _ entry: inout AppliedEntry) -> Bool {
        let numbers = index.watchers.secondKeys(of: message, from: 0)
        guard !numbers.isEmpty, entry.stopsIfWorkIsSpent() else { return false }
        for number in numbers {
            guard let watcher = removeWatcher(number) else { continue }
            add(
                JobWatcher(message: message, ticket: watcher.ticket, expiresAt: entry.stamp), number
            )
        }
        return true
    }

    private mutating func notifyWatchers(
        of message: UInt64, _ entry: inout AppliedEntry, _ job: () -> JobView
    ) {
        for number in index.watchers.secondKeys(of: message, from: 0) {
            guard let watcher = removeWatcher(number) else { continue }
            entry.settle(watcher.ticket, QueueAnswer.job(job(), at: entry.stamp))
        }
    }
}

extension JobView {
    fileprivate var canceled: JobView {
        guard state != .done else { return self }
        var job = self
        job.state = .canceled
        job.dueAt = nil
        return job
    }
}
