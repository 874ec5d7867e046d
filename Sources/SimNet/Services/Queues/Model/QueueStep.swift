/// One queue of the `QueueModel`, while a log entry changes it.
struct QueueStep {
    var queue: QueueModel.Queue
    var entry: ModelEntry
    var lastNumber: UInt64
    var sourceAllowance: UInt64?
    /// How many more messages waiting consumers may get.
    var budget: Int
    /// False if the entry touched only a schedule, and not its queue.
    var movesTimers = true

    var stamp: ClusterTime { entry.stamp }

    mutating func nextNumber() -> UInt64 {
        lastNumber = entry.number(after: lastNumber)
        return lastNumber
    }

    // MARK: Commands

    mutating func apply(
        _ command: QueueCommand, by commandID: CommandID
    ) -> ExpectedOutcome<QueueAnswer> {
        let outcome: ExpectedOutcome<QueueAnswer>
        switch command {
        case .receive(let options): return receive(options, by: commandID)
        case .awaitJob(let id, let wait): return awaitJob(id, wait, by: commandID)
        case .schedule(let id, var definition, let firstRun, let creator):
            definition.attempts = Self.attempts(definition.attempts)
            return .done(.schedule(putSchedule(id, definition, firstRun, creator)))
        case .unschedule(let id):
            movesTimers = queue.schedules.contains(TextKey(id))
            queue.schedules[TextKey(id)] = nil
            return movesTimers ? .done(.unscheduled) : .refused(.notFound)
        case .runSchedule(let id, let run): return runSchedule(id, run)
        case .putSource(let id, var definition, let creator, _):
            definition.attempts = Self.attempts(definition.attempts)
            return .done(.source(putSource(id, definition, creator)))
        case .deleteSource(let id, let moderated): return deleteSource(TextKey(id), moderated)
        case .allowSourceJobs(let count):
            sourceAllowance = count
            movesTimers = false
            return .done(.ran(job: nil))
        case .repack:
            movesTimers = false
            return .done(.ran(job: nil))
        case .runSource(let id, let status): return runSource(TextKey(id), status)
        case .cancelNamed(let name):
            let jobs = queue.jobs(named: name)
            for job in jobs.reversed() { cancel(job) }
            outcome = jobs.first.map { .done(.canceled($0.view.state)) } ?? .refused(.notFound)
        case .releaseJobs(let time):
            releaseJobs(through: time)
            outcome = .done(.ran(job: nil))
        case .send(let new): outcome = send(new, origin: nil)
        case .acknowledge(let receipts): outcome = work(command, on: receipts, by: commandID)
        case .acknowledgeEach(let receipts): outcome = acknowledgeEach(receipts, by: commandID)
        case .complete(let receipt, _), .giveBack(let receipt, _), .fail(let receipt, _),
            .refund(let receipt, _), .extend(let receipt, _), .report(let receipt, _, _),
            .extendBlocked(let receipt, _), .renew(let receipt, _):
            outcome = work(command, on: [receipt], by: commandID)
        case .revive:
            let ids = nextDeadLetters()
            for id in ids { revive(id) }
            outcome = .done(.revived(ids.count))
        case .purgeDead:
            let ids = nextDeadLetters()
            queue.jobs.removeAll { ids.contains($0.view.id) }
            outcome = .done(.purged(ids.count))
        case .purge: outcome = .done(.purged(purge()))
        case .cancelJob(let id):
            guard let index = queue.index(of: id) else { return .refused(.notFound) }
            let job = queue.jobs[index]
            cancel(job)
            outcome = .done(.canceled(job.view.state))
        case .retryJob(let id):
            guard let index = queue.index(of: id) else { return .refused(.notFound) }
            let state = queue.jobs[index].view.state
            guard state == .dead else { return .refused(.notDead(state)) }
            revive(id)
            outcome = .done(.retried)
        case .configure(let change):
            configure(change)
            outcome = .done(.settings(queue.settings))
        }
        if case .done = outcome { deliver() }
        return outcome
    }

    private static func attempts(_ sent: Int) -> Int {
        sent == Queues.unspecifiedAttempts ? 25 : sent
    }

    mutating func send(_ new: NewMessage, origin: JobOrigin?) -> ExpectedOutcome<QueueAnswer> {
        if let known = queue.keys.first(where: { $0.text == new.deduplicationID }) {
            return .done(.sent(known.message, isRepeated: true))
        }
        let namesakes = queue.jobs(named: new.jobKey)
        if let last = namesakes.last, !new.replaces {
            return .done(.sent(last.view.id, isRepeated: true))
        }
        // A running job is not replaced. The new one runs after it, by default in its group.
        let replaced = namesakes.filter { $0.view.state != .active || $0.isProvisional }
        guard queue.length - replaced.count < new.limit else {
            return .refused(.full(queue.length))
        }
        for job in replaced { cancel(job) }
        var options = new.options
        let running = queue.jobs(named: new.jobKey).first
        let keepsGroup = !options.group.isEmpty
        if let running, !keepsGroup { options.group = running.options.group }
        let id = nextNumber()
        var view = JobView(id: id, state: new.delay > .zero ? .delayed : .ready, sentAt: stamp)
        view.body = new.body
        view.attempts = Self.attempts(new.attempts)
        view.priority = new.priority
        view.group = options.group
        view.origin = origin
        view.name = new.jobKey
        if new.delay > .zero {
            view.dueAt = stamp + new.delay
            view.at = new.at
        }
        var job = QueueModel.Job(view: view, options: options, readySince: stamp, order: id)
        job.trace = new.trace
        job.predecessor = keepsGroup ? running?.view.id : nil
        if let awaited = replaced.last?.predecessor,
            queue.holds.contains(where: { $0.receipt.message == awaited })
        {
            job.predecessor = awaited
        }
        job.turn = hasMembers(job.group) || job.predecessor != nil ? nil : id
        queue.jobs.append(job)
        if !new.deduplicationID.isEmpty {
            let end = stamp + entry.limits.deduplicationWindow
            queue.keys.append(
                QueueModel.Key(text: new.deduplicationID, message: id, expiresAt: end))
        }
        queue.totals.sent += 1
        guard let previous = replaced.last else { return .done(.sent(id, isRepeated: false)) }
        return .done(.replaced(id, previous: previous.view.id))
    }

    private mutating func cancel(_ job: QueueModel.Job) {
        queue.jobs.removeAll { $0.view.id == job.view.id }
        hold(job)
        passTurn(in: job.group, from: job.view.id)
        notifyWatchers(of: job.canceledView)
    }

    private mutating func acknowledgeEach(_ receipts: [QueueReceipt], by commandID: CommandID)
        -> ExpectedOutcome<QueueAnswer>
    {
        let outcomes = receipts.map { receipt in
            let outcome = work(.acknowledge([receipt]), on: [receipt], by: commandID)
            return if case .done = outcome { true } else { false }
        }
        return .done(.acknowledgedEach(outcomes))
    }

    /// Executes a worker's command for all its receipts, or for none.
    private mutating func work(
        _ command: QueueCommand, on receipts: [QueueReceipt], by commandID: CommandID
    ) -> ExpectedOutcome<QueueAnswer> {
        let indexes = receipts.compactMap { queue.index(of: $0) }
        guard indexes.count == receipts.count else {
            // The worker of a canceled job now knows that it must stop.
            for receipt in receipts where queue.holds.contains(where: { $0.receipt == receipt }) {
                releaseHold(of: receipt.message)
                deliver()
            }
            return .refused(.stale)
        }
        let index = indexes[0]
        switch command {
        case .giveBack(_, let delay):
            fail(index, .failed, JobFailure(delay: delay == .zero ? nil : delay))
        case .fail(_, let failure): fail(index, .failed, failure)
        case .complete(_, nil)
        where queue.jobs[index].options.keep > .zero && entry.version.supports(.reliableResults):
            fail(index, .unstorableResult, JobFailure(isFinal: true))
            deliver()
            return .refused(.resultNotStored)
        case .refund(_, let delay):
            queue.jobs[index].view.deliveries -= 1
            requeue(index, after: delay)
        case .extend, .report, .extendBlocked, .renew:
            if let renewal = command.renewal { renew(index, renewal) }
            return .done(.extended)
        default:
            if case .complete(_, let result) = command {
                queue.jobs[index].view.result = result
                queue.jobs[index].view.isResultDropped = result == nil
            }
            for receipt in receipts { complete(receipt.message) }
            return .done(.acknowledged)
        }
        return .done(.givenBack)
    }

    private mutating func releaseJobs(through time: WallTime) {
        let due = queue.jobs.indices.compactMap { i in queue.jobs[i].view.at.map { ($0, i) } }
        for (at, index) in due.sorted(by: <).prefix(entry.limits.queueWorkPerEntry) where at <= time
        {
            requeue(index, after: .zero)
        }
    }

    /// The dead letters that one command may revive or remove.
    private mutating func nextDeadLetters() -> [UInt64] {
        let ids = queue.jobs.filter { $0.view.state == .dead }.map(\.view.id)
        let count = min(entry.limits.queueWorkPerEntry, entry.choices.isWorkSpent() ? 10 : .max)
        return Array(ids.prefix(count))
    }

    private mutating func revive(_ id: UInt64) {
        guard let index = queue.index(of: id) else { return }
        // Another job may have taken its key.
        if !queue.jobs(named: queue.jobs[index].view.name).isEmpty {
            queue.jobs[index].view.name = ""
        }
        let group = queue.jobs[index].group
        queue.jobs[index].turn = id
        queue.jobs[index].predecessor = nil
        if !group.isEmpty {
            let order = nextNumber()
            let turn = hasMembers(group) ? nil : order
            queue.jobs[index].order = order
            queue.jobs[index].turn = turn
        }
        queue.jobs[index].view.deliveries = 0
        queue.jobs[index].view.finishedAt = nil
        requeue(index, after: .zero)
    }

    private mutating func purge() -> Int {
        let jobs = queue.jobs
        for job in jobs { hold(job) }
        for watcher in queue.watchers {
            guard let index = queue.index(of: watcher.subject) else { continue }
            settle(watcher, jobs[index].canceledView)
        }
        queue.jobs = []
        queue.keys = []
        queue.watchers = []
        if queue.isIdle { queue.totals = QueueTotals() }
        return jobs.count
    }

    mutating func cancel(_ commandID: CommandID) {
        queue.consumers.removeAll { $0.commandID == commandID }
        queue.watchers.removeAll { $0.commandID == commandID }
        for index in queue.jobs.indices
        where queue.jobs[index].view.state == .active && queue.jobs[index].receiver == commandID {
            queue.jobs[index].view.deliveries -= 1
            requeue(index, after: .zero)
        }
        deliver()
    }

    /// An unfinished job whose body is lost becomes a dead letter.
    mutating func giveUp(_ lost: PayloadUsers) {
        for index in lost.results.compactMap({ queue.index(of: $0) }) {
            queue.jobs[index].view.result = nil
            queue.jobs[index].view.isResultDropped = true
        }
        for index in lost.bodies.compactMap({ queue.index(of: $0) }) {
            queue.jobs[index].view.body = Array("null".utf8)
            queue.jobs[index].view.at = nil
            guard !queue.jobs[index].isFinished else { continue }
            fail(index, .failed, JobFailure(error: "payload lost", isFinal: true))
        }
        deliver()
    }

    // MARK: The end of a delivery

    private mutating func requeue(_ index: Int, after delay: Interval) {
        queue.jobs[index].view.state = delay > .zero ? .delayed : .ready
        queue.jobs[index].view.dueAt = delay > .zero ? stamp + delay : nil
        queue.jobs[index].view.at = nil
        queue.jobs[index].readySince = stamp
    }

    mutating func complete(_ id: UInt64) {
        guard let index = queue.index(of: id) else { return }
        var job = queue.jobs[index]
        // An entry without work left lets the lookups expire, and keeps the job for them.
        let watchers = queue.watchers.indices.filter { queue.watchers[$0].subject == id }
        let defersWatchers = !watchers.isEmpty && entry.choices.isWorkSpent()
        let keep = max(job.options.keep, defersWatchers ? .milliseconds(1) : .zero)
        job.view.state = .done
        job.view.finishedAt = stamp
        job.view.dueAt = keep > .zero ? stamp + keep : nil
        if keep > .zero { queue.jobs[index] = job } else { queue.jobs.remove(at: index) }
        queue.totals.completed += 1
        passTurn(in: job.group, from: job.view.id)
        guard defersWatchers else { return notifyWatchers(of: job.view) }
        for watcher in watchers { queue.watchers[watcher].expiresAt = entry.stamp }
    }

    private mutating func fail(_ index: Int, _ reason: FailedDelivery.Reason, _ failure: JobFailure)
    {
        var job = queue.jobs[index]
        let attempt = job.view.deliveries
        let record = FailedDelivery(
            attempt: attempt, at: stamp, reason: reason, reportedError: failure.error,
            worker: failure.worker, trace: failure.trace)
        for earlier in job.view.history.indices where record.trace != nil {
            job.view.history[earlier].trace = nil
        }
        job.view.history = Array((job.view.history + [record]).suffix(5))
        queue.totals.failed += 1
        guard failure.isFinal || attempt >= job.view.attempts else {
            queue.jobs[index] = job
            return requeue(index, after: failure.delay ?? pause(of: job, reason))
        }
        job.view.state = .dead
        job.view.dueAt = nil
        job.view.finishedAt = stamp
        queue.jobs[index] = job
        passTurn(in: job.group, from: job.view.id)
        notifyWatchers(of: job.view)
    }

    // MARK: Groups

    /// True if the group has an unfinished job or a hold. False for the empty name.
    private func hasMembers(_ group: String) -> Bool {
        !group.isEmpty
            && (queue.holds.contains { $0.group == group }
                || queue.jobs.contains { !$0.isFinished && $0.group == group })
    }

    private mutating func passTurn(in group: String, from id: UInt64) {
        passTurn(in: group)
        guard !queue.holds.contains(where: { $0.receipt.message == id }),
            let next = queue.jobs.firstIndex(where: { !$0.isFinished && $0.predecessor == id })
        else { return }
        queue.jobs[next].predecessor = nil
        passTurn(in: queue.jobs[next].group)
    }

    /// Sends the first job of a group to the back of the line, unless it is in the line already.
    private mutating func passTurn(in group: String) {
        guard !group.isEmpty else { return }
        let members = queue.jobs.indices.filter {
            !queue.jobs[$0].isFinished && queue.jobs[$0].group == group
        }
        guard let first = members.min(by: { queue.jobs[$0].order < queue.jobs[$1].order }),
            queue.jobs[first].turn == nil, queue.jobs[first].predecessor == nil,
            !queue.holds.contains(where: { $0.group == group })
        else { return }
        queue.jobs[first].turn = nextNumber()
    }

    private mutating func hold(_ job: QueueModel.Job) {
        guard job.view.state == .active, !job.group.isEmpty, let end = job.view.dueAt else {
            return
        }
        let receipt = QueueReceipt(message: job.view.id, delivery: job.delivery)
        queue.holds.append(
            QueueModel.Hold(receipt: receipt, group: job.group, expiresAt: end))
    }

    private mutating func releaseHold(of id: UInt64) {
        guard let index = queue.holds.firstIndex(where: { $0.receipt.message == id }) else {
            return
        }
        passTurn(in: queue.holds.remove(at: index).group, from: id)
    }

    // MARK: Waiting lookups

    private mutating func awaitJob(
        _ id: UInt64, _ wait: Interval, by commandID: CommandID
    ) -> ExpectedOutcome<QueueAnswer> {
        guard let index = queue.index(of: id) else { return .refused(.notFound) }
        if queue.jobs[index].isFinished {
            return .refused(.job(queue.jobs[index].view.withoutBody, at: stamp))
        }
        guard queue.watchers.count(where: { $0.subject == id }) < 100 else {
            return .refused(.tooMany)
        }
        let watcher = QueueModel.Waiter(
            number: nextNumber(), subject: id, commandID: commandID, expiresAt: stamp + wait)
        queue.watchers.append(watcher)
        return .waiting
    }

    private mutating func notifyWatchers(of job: JobView) {
        for watcher in queue.watchers where watcher.subject == job.id { settle(watcher, job) }
        queue.watchers.removeAll { $0.subject == job.id }
    }

    private mutating func settle(_ watcher: QueueModel.Waiter<UInt64>, _ job: JobView) {
        let answer = QueueAnswer.job(job.withoutBody, at: stamp)
        entry.settle(watcher.commandID, Queues.self, answer)
    }

    // MARK: Expiry

    /// Expiries are handled in this order. A key has the number of its message.
    private typealias Expiry = (time: ClusterTime, number: UInt64, isKey: Int)

    private var firstExpiry: Expiry? {
        var first: Expiry?
        func consider(_ expiry: Expiry) { if first.map({ expiry < $0 }) ?? true { first = expiry } }
        for job in queue.jobs { if let end = job.view.dueAt { consider((end, job.view.id, 0)) } }
        for waiter in queue.consumers { consider((waiter.expiresAt, waiter.number, 0)) }
        for waiter in queue.watchers { consider((waiter.expiresAt, waiter.number, 0)) }
        for hold in queue.holds { consider((hold.expiresAt, hold.receipt.message, 0)) }
        for key in queue.keys { consider((key.expiresAt, key.message, 1)) }
        return first
    }

    mutating func setTimers() {
        let isForgettable = queue.isIdle && queue.totals != QueueTotals()
        queue.idleUntil =
            isForgettable ? queue.idleUntil ?? stamp + entry.limits.idleQueueLife : nil
        queue.nextExpiry = [firstExpiry?.time, queue.idleUntil, nextDelivery].compactMap { $0 }
            .min()
    }

    /// Handles what is due, and subtracts each item from `remaining`.
    mutating func expire(_ remaining: inout Int) {
        if let end = queue.idleUntil, end <= stamp {
            remaining -= 1
            queue.totals = QueueTotals()
        }
        deliver()
        while remaining > 0, let expiry = firstExpiry, expiry.time <= stamp {
            remaining -= 1
            handle(expiry)
            deliver()
            if entry.choices.isWorkSpent() { remaining = 0 }
        }
    }

    private mutating func handle(_ expiry: Expiry) {
        let number = expiry.number
        if expiry.isKey == 1 {
            queue.keys.removeAll { $0.message == number }
        } else if let index = queue.consumers.firstIndex(where: { $0.number == number }) {
            let consumer = queue.consumers.remove(at: index)
            entry.settle(consumer.commandID, Queues.self, QueueAnswer.empty)
        } else if let index = queue.watchers.firstIndex(where: { $0.number == number }) {
            let watcher = queue.watchers.remove(at: index)
            if let job = queue.index(of: watcher.subject) { settle(watcher, queue.jobs[job].view) }
        } else if let index = queue.index(of: number) {
            switch queue.jobs[index].view.state {
            case .delayed: requeue(index, after: .zero)
            case .active where queue.jobs[index].isProvisional:
                queue.jobs[index].view.deliveries -= 1
                requeue(index, after: .zero)
            case .active:
                let isTimedOut = expiry.time == queue.jobs[index].timeLimitEnd
                fail(index, isTimedOut ? .timedOut : .expired, JobFailure())
            default: queue.jobs.remove(at: index)
            }
        } else {
            releaseHold(of: number)
        }
    }
}

extension QueueModel.Job {
    /// When the latest delivery reaches the time limit; nil if the job has none.
    var timeLimitEnd: ClusterTime? {
        options.timeLimit > .zero
            ? view.startedAt.map { max($0, blockedAt) + options.timeLimit } : nil
    }

    fileprivate var canceledView: JobView {
        var view = view
        if view.state != .done {
            view.state = .canceled
            view.dueAt = nil
        }
        return view
    }
}

extension JobView {
    /// The job as sessions store it.
    package var withoutBody: JobView {
        var view = self
        view.body = nil
        return view
    }
}
