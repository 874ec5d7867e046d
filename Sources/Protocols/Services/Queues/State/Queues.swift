/// Queues of messages. Each message is delivered to one worker at a time until it is acknowledged.
///
/// ```
/// ann sends "resize 17.png"       ──► message 8
/// worker 1 receives               ──► message 8, delivery 9: its own for 30 seconds
/// worker 1 dies; 30 s later worker 2 receives ──► message 8, delivery 14
/// worker 1 acknowledges delivery 9            ──► stale: worker 2 has it now
/// worker 2 acknowledges delivery 14           ──► done, the message is gone
/// ```
///
/// Delivery is therefore at least once. After too many unacknowledged deliveries, a message becomes
/// a dead letter: it is kept, but not delivered until a `revive`.
///
/// Every node has every queue, so no queue is lost with a node. A queue's home node makes no
/// decisions: it only copies the queue to Redis, and responses name it for legacy clients.
public struct Queues: Service {
    /// The queues that are not empty.
    var table = OrderedMap<TextKey, Queue>()
    public internal(set) var schedules = ScheduleTable()
    public internal(set) var sources = SourceTable()
    /// The queues that have a job with an absolute time, by the earliest.
    public private(set) var byWallTime = OrderedMap<Pair<WallTime, TextKey>, Nothing>()
    /// The sealed bodies and results of all queues.
    public var payloads = PayloadStore()
    public var payloadSizes: BlockSizes { payloads.sizes }
    /// Nil if there are none.
    var recent: Box<RecentResults>?
    /// The queues that use any of its blocks.
    var sealedQueues = OrderedMap<TextKey, Nothing>()
    /// The next expiry of each queue.
    var expiries = TimerHeap<ClusterTime, TextKey>()
    /// The last number assigned to a message, a delivery, a waiting client, a place in a group or
    /// in the line for workers, or a revision of a schedule.
    var lastNumber: UInt64 = 0
    /// The size of `table`.
    var tableSize = QueueSize()
    /// The number of dead letters in all queues.
    public internal(set) var deadCount = 0
    /// A snapshot repeats the queue's name for each item, and has the times of a job's deliveries.
    var itemExcess = 0
    public var snapshotExcess: Int { itemExcess + recentResultBytes }

    /// How many queues are not empty.
    public var count: Int { table.count }
    /// Estimated memory use.
    public var byteCount: Int {
        tableSize.estimated + schedules.byteCount + sources.byteCount + payloads.byteCount
    }
    public var nominalByteCount: Int { tableSize.nominal + schedules.byteCount + sources.byteCount }

    public static let number: UInt8 = 4
    public static let name = "queue"
    /// A stale receipt may release a group, which must also happen with an idempotency key.
    public static let rollsBackSingleCommand = false

    /// The shortest visibility timeout that a client may request.
    public static let minVisibility = Interval.milliseconds(100)
    public static let defaultVisibility = Interval.seconds(30)
    /// How long a worker has to confirm a provisional delivery.
    public static let confirmationTimeout = Interval.seconds(1)
    /// The default of `NewMessage.limit`.
    public static let maxLength = 1_000_000
    /// The maximum number of messages in a queue, not counting those that are done.
    public static let maxLimit = 100_000_000
    /// The upper bound of visibility timeouts, time limits and backoffs.
    public static let maxDelay = Interval.seconds(7 * 24 * 3_600)
    /// The upper bound of delays: ten years.
    public static let maxJobDelay = Interval.seconds(3_660 * 24 * 3_600)
    public static let maxWait = Interval.seconds(3_600)
    public static let maxKeep = Interval.seconds(30 * 24 * 3_600)
    /// A backoff is not doubled beyond this.
    public static let maxBackoff = Interval.seconds(3_600)
    public static let priorities = 0...9
    public static let attempts = 1...1_000
    /// The maximum number of messages in one `receive` or `acknowledge`.
    public static let maxMessagesPerCommand = 100
    /// The maximum number of jobs, dead letters, schedules or sources in one answer.
    public static let maxPageCount = 100
    public static let maxErrorBytes = 2 << 10
    public static let maxTraceBytes = 8 << 10
    public static let maxProgressBytes = 4 << 10
    public static let maxResultBytes = maxAnswerBytes
    /// How many failed deliveries a job remembers.
    public static let maxHistory = 5
    /// Bounded because each of them gets a copy of the result.
    public static let maxWatchersPerJob = 100
    /// The maximum number of schedules in all queues together.
    public static let maxSchedules = 10_000
    /// The maximum sum of `JobSchedule.hourlyRuns` in a cluster.
    public static let maxHourlyRuns = 2_000 * 3_600
    /// The maximum size of a schedule's body.
    public static let maxScheduleBytes = 64 << 10
    /// The maximum number of sources in all queues together.
    public static let maxSources = 10_000
    /// Bounds the work that one change of a room causes.
    public static let maxSourcesPerRoom = 16
    /// An answer is full once its messages reach this size. The last message may exceed it.
    static let maxAnswerBytes = 1 << 20
    /// The size of a queue without its content.
    static var overhead: QueueSize { QueueSize(estimated: 1_000, nominal: 400) }

    public init() {}

    public mutating func apply(
        _ command: QueueCommand, to name: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<QueueAnswer> {
        guard Queues.isValid(command, for: name) else { throw .malformed }
        let name = TextKey(name)
        var work = QueueWork(lastNumber: lastNumber, entry)
        defer { lastNumber = work.lastNumber }
        switch command {
        case .schedule(let id, var definition, let firstRun, let creator):
            definition.attempts = Self.resolved(attempts: definition.attempts)
            let key = Pair(name, TextKey(id))
            return .done(
                putSchedule(key, definition, firstRun: firstRun, creator: creator, &entry, &work))
        case .unschedule(let id):
            return .done(removeSchedule(Pair(name, TextKey(id)), &entry, &work))
        case .runSchedule(let id, let run):
            return .done(runSchedule(Pair(name, TextKey(id)), run, &entry, &work))
        case .putSource(let id, var definition, let creator, let moderated):
            definition.attempts = Self.resolved(attempts: definition.attempts)
            let key = Pair(name, TextKey(id))
            return .done(
                putSource(key, definition, creator: creator, moderated: moderated, &entry, &work))
        case .deleteSource(let id, let moderated):
            return .done(deleteSource(Pair(name, TextKey(id)), moderated: moderated, &entry, &work))
        case .allowSourceJobs(let count):
            if followsRooms { sources.allowance = count }
            return .done(.ran(job: nil))
        case .repack(let block, let moved):
            repack(moved, from: block, of: name, &entry)
            return .done(.ran(job: nil))
        case .runSource(let id, let status):
            return .done(runSource(Pair(name, TextKey(id)), status, &entry, &work))
        case .complete(let receipt, let result) where entry.version.supports(.reliableResults):
            return complete(receipt, with: result, in: name, &entry, &work)
        default:
            if recent.isSome, let answer = applyToRecentResults(command, name, &entry) {
                return .done(answer)
            }
            return applyToQueue(command, name, &entry, &work)
        }
    }

    @inline(__always)
    mutating func applyToQueue(
        _ command: QueueCommand, _ name: TextKey, _ entry: inout AppliedEntry,
        _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        change(name, &entry, &work) { queue, entry, work in
            let holds = queue.holds.count
            let reply = queue.apply(command, &entry, &work)
            // The command has failed, so nothing else reports the change to watches.
            if queue.holds.count < holds { entry.changed.append(ServiceKey(Self.number, name)) }
            return reply
        }
    }

    /// Revokes what the command received, because its client has disconnected.
    public mutating func cancel(_ ticket: Ticket, of name: String, _ entry: inout AppliedEntry) {
        var work = QueueWork(lastNumber: lastNumber, entry)
        change(TextKey(name), &entry, &work) { $0.cancel(ticket, &$1, &$2) }
        lastNumber = work.lastNumber
    }

    /// When the next delay, delivery, wait, key, kept job or result expires, or a rate limit allows
    /// the next delivery.
    public var nextExpiry: ClusterTime? {
        earliest(earliest(expiries.next, payloads.nextExpiry), recent?.value.nextExpiry)
    }

    /// Handles what is due, up to `StateLimits.queueWorkPerEntry`.
    public mutating func expire(_ entry: inout AppliedEntry) {
        var work = QueueWork(lastNumber: lastNumber, entry)
        while work.expiries > 0, work.deliveries > 0,
            let (name, _) = expiries.popFirst(through: entry.stamp)
        {
            change(name, &entry, &work) { $0.expire(&$1, &$2) }
            // `update` sets only a timer whose time has changed.
            if case let next?? = table.read(name, { $0.nextExpiry }) {
                expiries.schedule(name, at: next)
            }
            entry.changed.append(ServiceKey(Queues.number, name))
        }
        lastNumber = work.lastNumber
        if recent.isSome { updateRecent { $0.expire(&entry) } }
        payloads.expire(at: entry.stamp, limit: entry.limits.queueWorkPerEntry)
    }

    /// Changes a queue in place, and creates or removes it as needed.
    mutating func change<Result>(
        _ name: TextKey, _ entry: inout AppliedEntry, _ work: inout QueueWork,
        _ change: (inout Queue, inout AppliedEntry, inout QueueWork) -> Result
    ) -> Result {
        let (result, needsSealing) = update(name) { queue in
            let result = change(&queue, &entry, &work)
            queue.updateTimers(entry)
            return (result, work.hasNewPayload && queue.needsSealing(entry))
        }
        if needsSealing { seal(name, &entry) }
        return result
    }

    mutating func update<Result>(_ name: TextKey, _ change: (inout Queue) -> Result) -> Result {
        func size(_ queue: inout Queue) -> QueueSize {
            queue.isEmpty ? QueueSize() : Self.overhead + queue.size
        }
        var isEmpty = false
        let result = table.update(name, default: Queue()) { queue in
            let before = size(&queue)
            let dead = queue.index.dead.count
            let items = queue.itemCount
            let time = queue.index.firstWallTime?.first
            let hadBlocks = queue.blocks != nil
            let oldExpiry = queue.nextExpiry
            let result = change(&queue)
            if case let newTime = queue.index.firstWallTime?.first, newTime != time {
                if let time { byWallTime[Pair(time, name)] = nil }
                if let newTime { byWallTime[Pair(newTime, name)] = Nothing() }
            }
            if queue.blocks?.value.unused.isEmpty == false
                || queue.blocks?.value.kept.isEmpty == false
            {
                queue.blocks.update(default: QueueBlocks()) { payloads.settle(&$0) }
                if queue.blocks?.value.uses.isEmpty == true { queue.blocks = nil }
            }
            if hadBlocks != (queue.blocks != nil) {
                sealedQueues[name] = hadBlocks ? nil : Nothing()
            }
            itemExcess += (queue.itemCount - items) * (name.text.utf8.count + 96)
            let after = size(&queue)
            tableSize += after
            tableSize -= before
            deadCount += queue.index.dead.count - dead
            isEmpty = after == QueueSize()
            if case let expiry = queue.nextExpiry, expiry != oldExpiry {
                if let expiry { expiries.schedule(name, at: expiry) } else { expiries.cancel(name) }
            }
            return result
        }
        if isEmpty { table.removeValue(forKey: name) }
        return result
    }

    package mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
        expiries.shrinkBlocks(to: length)
        table.updateAll { $0.shrinkBlocks(to: length) }
    }
}
