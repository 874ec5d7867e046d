/// A simple reference model of queues, as described in `docs/building/Queues.md`.
///
/// A queue is a few short lists without indexes. Every question is answered by scanning them.
package struct QueueModel: Sendable {
    package struct Job: Sendable {
        /// What a lookup shows.
        package var view: JobView
        let options: JobOptions
        var readySince: ClusterTime
        /// The number of the latest delivery.
        var delivery: UInt64 = 0
        /// The command that received it. Nil once the worker has extended the visibility timeout.
        package var receiver: CommandID?
        /// The latest delivery was provisional, and is not confirmed.
        var isProvisional = false
        /// The last duration of its lease that took effect.
        var leaseDuration: Interval?
        /// When a worker last reported that it waits for room.
        var blockedAt = ClusterTime.zero
        /// Its place within its group.
        var order: UInt64
        /// Its place in the line for workers. Nil while it is behind another member of its group.
        var turn: UInt64?
        var predecessor: UInt64?
        var trace: TraceContext?

        /// Jobs with the same key run one at a time, as if they had a group of their own.
        var group: String {
            options.group.isEmpty && !view.name.isEmpty ? "\0" + view.name : options.group
        }

        var isFinished: Bool { view.state == .dead || view.state == .done }

        package var details: DeliveryDetails {
            var details = DeliveryDetails(
                attempts: view.attempts, options: options, origin: view.origin)
            details.name = view.name
            details.trace = trace
            return details
        }
    }

    /// A client that waits for a message, or for the end of one job.
    struct Waiter<Subject: Sendable>: Sendable {
        let number: UInt64
        let subject: Subject
        let commandID: CommandID
        var expiresAt: ClusterTime
    }

    package struct Key: Sendable {
        let text: String
        let message: UInt64
        package let expiresAt: ClusterTime
    }

    /// Blocks the group of a canceled job whose worker may still be running.
    struct Hold: Sendable {
        let receipt: QueueReceipt
        let group: String
        let expiresAt: ClusterTime
    }

    package struct Queue: Sendable {
        /// In order of ID.
        package var jobs: [Job] = []
        var consumers: [Waiter<ReceiveOptions>] = []
        var watchers: [Waiter<UInt64>] = []
        package var keys: [Key] = []
        var holds: [Hold] = []
        package var schedules = SortedMap<TextKey, JobSchedule>()
        package var sources = SortedMap<TextKey, Source>()
        var settings = QueueSettings()
        /// The deliveries that count against the rate, each slot as of its last delivery.
        var window: [(last: ClusterTime, count: Int)] = []
        var totals = QueueTotals()
        /// When a queue with nothing but totals disappears.
        var idleUntil: ClusterTime?
        package var nextExpiry: ClusterTime?

        var isIdle: Bool {
            jobs.isEmpty && consumers.isEmpty && keys.isEmpty && holds.isEmpty && schedules.isEmpty
                && sources.isEmpty && settings == QueueSettings()
        }

        /// The number of jobs that count toward a `limit`.
        var length: Int { jobs.count { $0.view.state != .done } }

        /// The unfinished jobs with this key: one, and a replacement that was sent while it ran.
        func jobs(named name: String) -> [Job] {
            name.isEmpty ? [] : jobs.filter { !$0.isFinished && $0.view.name.hasSameBytes(name) }
        }

        func index(of id: UInt64) -> Int? { jobs.firstIndex { $0.view.id == id } }

        /// The job that a worker holds with this receipt.
        func index(of receipt: QueueReceipt) -> Int? {
            index(of: receipt.message).flatMap {
                jobs[$0].view.state == .active && jobs[$0].delivery == receipt.delivery ? $0 : nil
            }
        }
    }

    package private(set) var queues = SortedMap<TextKey, Queue>()
    package var recent = RecentResultsModel()
    private var lastNumber: UInt64 = 0
    private var sourceAllowance: UInt64?

    package init() {}

    package mutating func apply(
        _ command: QueueCommand, to name: String, by commandID: CommandID, _ entry: inout ModelEntry
    ) -> ExpectedOutcome<QueueAnswer> {
        if case .putSource(let id, let definition, _, let moderated) = command,
            let refusal = refusal(
                ofSource: TextKey(id), in: TextKey(name), rooms: definition.rooms,
                moderated: moderated, &entry)
        {
            return .refused(refusal)
        }
        if let outcome = applyToResults(command, of: name, entry) { return outcome }
        let before = if case .schedule = command { self } else { QueueModel?.none }
        let outcome = change(TextKey(name), &entry) { $0.apply(command, by: commandID) }
        if let before, case .schedule(_, _, _, let creator?) = command,
            let limit = creator.maxHourlyRuns,
            hourlyRuns(of: creator) > max(limit, before.hourlyRuns(of: creator))
        {
            self = before
            return .refused(.tooFrequent(callerLimit: limit))
        }
        return outcome
    }

    private func hourlyRuns(of creator: ScheduleCreator) -> Int {
        queues.values.flatMap(\.schedules.values).filter { $0.creator?.caller == creator.caller }
            .reduce(0) { $0 + $1.hourlyRuns }
    }

    /// Cancels a wait, or returns the messages of a worker that disconnected before it got its
    /// answer. Such a delivery does not count as an attempt.
    package mutating func cancel(_ commandID: CommandID, of name: String, _ entry: inout ModelEntry)
    {
        change(TextKey(name), &entry) { $0.cancel(commandID) }
    }

    package mutating func giveUp(_ jobs: PayloadUsers, _ entry: inout ModelEntry) {
        change(TextKey(jobs.key), &entry) { $0.giveUp(jobs) }
    }

    /// When the next delay, delivery, wait, key, kept job or result expires, or a rate limit opens.
    package var nextExpiry: ClusterTime? { earliest(nextExpiryInQueues, recent.expiries.min()) }
    private var nextExpiryInQueues: ClusterTime? { queues.values.compactMap(\.nextExpiry).min() }

    /// Expires what is due, one queue at a time, until the entry has done its share of work.
    package mutating func expire(_ entry: inout ModelEntry) {
        var expiries = entry.limits.queueWorkPerEntry
        var deliveries = entry.limits.queueWorkPerEntry
        while expiries > 0, deliveries > 0, let time = nextExpiryInQueues, time <= entry.stamp,
            let name = queues.first(where: { $0.value.nextExpiry == time })?.key
        {
            change(name, &entry) { step in
                step.budget = deliveries
                step.expire(&expiries)
                deliveries = step.budget
            }
        }
        recent.expire(entry)
    }

    mutating func change<Result>(
        _ name: TextKey, _ entry: inout ModelEntry, _ body: (inout QueueStep) -> Result
    ) -> Result {
        var step = QueueStep(
            queue: queues.exchange(name, with: Queue()) ?? Queue(), entry: entry,
            lastNumber: lastNumber, sourceAllowance: sourceAllowance,
            budget: entry.limits.queueWorkPerEntry)
        let result = body(&step)
        if step.movesTimers { step.setTimers() }
        entry = step.entry
        lastNumber = step.lastNumber
        queues[name] = step.queue.isIdle && step.queue.totals == QueueTotals() ? nil : step.queue
        sourceAllowance = step.sourceAllowance.flatMap { hasSources ? $0 : nil }
        return result
    }
}
