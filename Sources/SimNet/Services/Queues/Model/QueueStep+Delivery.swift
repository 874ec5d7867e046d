// Who gets which job and when: the line for workers, pause and rate, and schedules. It changes the
// step's queue, and spends its `budget`.
extension QueueStep {
    /// The index of the next job: the highest priority, and then the earliest turn.
    private var next: Int? {
        var best: (priority: Int, turn: UInt64, index: Int)?
        for index in queue.jobs.indices where queue.jobs[index].view.state == .ready {
            guard let turn = queue.jobs[index].turn else { continue }
            let candidate = (-queue.jobs[index].view.priority, turn, index)
            if best.map({ candidate < $0 }) ?? true { best = candidate }
        }
        return best?.index
    }

    /// A new consumer does not overtake those that wait.
    mutating func receive(
        _ options: ReceiveOptions, by commandID: CommandID
    ) -> ExpectedOutcome<QueueAnswer> {
        let found = queue.consumers.isEmpty ? take(options, by: commandID) : []
        if !found.isEmpty { return .done(.received(found)) }
        if queue.consumers.isEmpty, next != nil, allowance(at: stamp) > 0 {
            return .refused(.unread)
        }
        guard options.wait > .zero else { return .refused(.empty) }
        let consumer = QueueModel.Waiter(
            number: nextNumber(), subject: options, commandID: commandID,
            expiresAt: stamp + options.wait)
        queue.consumers.append(consumer)
        return .waiting
    }

    /// Gives messages to the first waiting consumers.
    mutating func deliver() {
        while let consumer = queue.consumers.first, budget > 0, allowance(at: stamp) > 0,
            next != nil
        {
            queue.consumers.removeFirst()
            let found = take(
                consumer.subject, by: consumer.commandID,
                isProvisional: consumer.subject.isProvisional)
            budget -= max(found.count, 1)
            entry.settle(
                consumer.commandID, Queues.self,
                found.isEmpty ? QueueAnswer.unread : .received(found))
            if entry.choices.isWorkSpent() { budget = 0 }
        }
    }

    private mutating func take(
        _ options: ReceiveOptions, by commandID: CommandID, isProvisional: Bool = false
    ) -> [Delivery] {
        var found: [Delivery] = []
        var bytes = 0
        let count = min(options.count, allowance(at: stamp))
        while found.count < count, bytes < 1 << 20, let index = next {
            if entry.choices.endsAnswer(afterJobs: found.count, bytes: bytes) { break }
            if options.readBlocks != nil, entry.choices.isNextJobUnread() { break }
            queue.jobs[index].delivery = nextNumber()
            queue.jobs[index].view.deliveries += 1
            queue.jobs[index].view.startedAt = stamp
            lease(index, for: isProvisional ? .seconds(1) : options.visibility, to: commandID)
            queue.jobs[index].isProvisional = isProvisional
            remember(options.visibility, at: index)
            let job = queue.jobs[index]
            var delivery = Delivery(
                receipt: QueueReceipt(message: job.view.id, delivery: job.delivery),
                count: job.view.deliveries, body: options.isFinal ? job.view.body : nil)
            if options.isFinal { delivery.details = job.details }
            delivery.isProvisional = isProvisional
            found.append(delivery)
            bytes += job.view.body?.count ?? 0
            if options.isFinal { complete(job.view.id) }
        }
        if !found.isEmpty { record(deliveries: found.count) }
        return found
    }

    /// No lease outlasts the job's time limit.
    mutating func lease(_ index: Int, for time: Interval, to receiver: CommandID?) {
        let end = stamp + time
        queue.jobs[index].view.state = .active
        queue.jobs[index].view.dueAt = min(end, queue.jobs[index].timeLimitEnd ?? end)
        queue.jobs[index].receiver = receiver
    }

    // MARK: Pause and rate

    mutating func configure(_ change: QueueSettingsChange) {
        let per = queue.settings.per
        if let isPaused = change.isPaused { queue.settings.isPaused = isPaused }
        if let rate = change.rate { queue.settings.rate = rate == 0 ? nil : rate }
        if change.rate == 0 {
            queue.settings.per = .seconds(1)
            queue.window = []
        }
        if let per = change.per { queue.settings.per = per }
        guard queue.settings.per != per, let last = queue.window.last?.last else { return }
        queue.window = [(last, queue.window.map(\.count).reduce(0, +))]
    }

    /// How many messages may be delivered at this time.
    private func allowance(at time: ClusterTime) -> Int {
        guard !queue.settings.isPaused else { return 0 }
        guard let rate = queue.settings.rate else { return .max }
        let recent = queue.window.filter { time - $0.last < queue.settings.per }
        return rate - recent.map(\.count).reduce(0, +)
    }

    /// When a consumer that waits for a ready message can be served.
    var nextDelivery: ClusterTime? {
        guard !queue.consumers.isEmpty, next != nil else { return nil }
        let times = [stamp] + queue.window.map { $0.last + queue.settings.per }
        return times.first { $0 >= stamp && allowance(at: $0) > 0 }
    }

    /// A period has 64 slots. Deliveries count from the last one in their slot.
    private mutating func record(deliveries: Int) {
        guard queue.settings.rate != nil else { return }
        let now = stamp
        let per = queue.settings.per
        var count = deliveries
        queue.window.removeAll { now - $0.last >= per }
        let length = per.nanoseconds / 64
        if let slot = queue.window.last, slot.last.nanoseconds / length == now.nanoseconds / length
        {
            count += queue.window.removeLast().count
        }
        queue.window.append((now, count))
    }

    // MARK: Schedules

    /// A schedule keeps its next run unless its timing or its start moves that, or it has passed
    /// while the schedule was not running.
    mutating func putSchedule(
        _ id: String, _ definition: ScheduleDefinition, _ firstRun: WallTime?,
        _ creator: ScheduleCreator?
    ) -> JobSchedule {
        let old = queue.schedules[TextKey(id)]
        movesTimers = old == nil
        var schedule = old ?? JobSchedule(id: id, definition: definition)
        func isBefore(_ a: WallTime?, _ b: WallTime?) -> Bool {
            if let a, let b { a < b } else { false }
        }
        if old?.definition.timing != definition.timing
            || isBefore(schedule.nextRun, definition.startAt)
            || isBefore(firstRun, schedule.definition.startAt)
            || schedule.upcomingRun == nil && isBefore(schedule.nextRun, firstRun)
        {
            schedule.revision = nextNumber()
            schedule.nextRun = firstRun
        }
        schedule.definition = definition
        schedule.creator = creator
        schedule.definition.isPaused =
            (definition.isPaused ?? old?.definition.isPaused) == true ? true : nil
        schedule.isSuspended = false
        queue.schedules[TextKey(id)] = schedule
        return schedule
    }

    /// Each due time is decided once. `JobProposalChecker` judges the decision itself.
    mutating func runSchedule(_ id: String, _ run: ScheduleRun) -> ExpectedOutcome<QueueAnswer> {
        movesTimers = false
        guard var schedule = queue.schedules[TextKey(id)], schedule.revision == run.revision,
            schedule.nextRun == run.expected, schedule.isSuspended == (run.suspension == .ends),
            schedule.definition.isPaused != true, case let last = run.due ?? run.expected,
            schedule.isSuspended || last <= schedule.definition.endAt ?? last
        else { return .refused(.stale) }
        var job: UInt64?
        if let due = run.due, due > schedule.lastRun ?? WallTime(milliseconds: .min) {
            let definition = schedule.definition
            var message = NewMessage(definition.body)
            message.priority = definition.priority
            message.attempts = definition.attempts
            message.options = definition.options
            let overlaps = queue.jobs.contains { $0.view.id == schedule.lastJob && !$0.isFinished }
            message.limit = entry.limits.scheduledJobLimit
            if !(overlaps && definition.skipsOverlap), queue.length >= message.limit,
                entry.version.supports(.heldRuns)
            {
                // The run stays due.
                deliver()
                movesTimers = true
                return .refused(.full(queue.length))
            }
            if !(overlaps && definition.skipsOverlap),
                case .done(.sent(let number, _)) = send(
                    message, origin: JobOrigin(schedule: id, due: due))
            {
                job = number
                schedule.lastJob = number
                schedule.lastRun = due
                schedule.runs += 1
            }
            if !(overlaps && definition.skipsOverlap) { deliver() }
            movesTimers = true
        }
        schedule.skipped += run.skipped + (run.due != nil && job == nil ? 1 : 0)
        schedule.nextRun = run.next
        schedule.isSuspended = run.suspension == .begins
        if run.suspension == .ends { schedule.revision = nextNumber() }
        queue.schedules[TextKey(id)] = schedule
        return .done(.ran(job: job))
    }
}
