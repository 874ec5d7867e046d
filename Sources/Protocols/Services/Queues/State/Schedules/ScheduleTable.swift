/// Identifies a schedule: `first` is the name of its queue, and `second` its ID.
public typealias ScheduleKey = Pair<TextKey, TextKey>

/// The schedules of all queues.
public struct ScheduleTable: Equatable, Sendable {
    public private(set) var all = OrderedMap<ScheduleKey, JobSchedule>()
    /// The schedules in order of their `upcomingRun`.
    public private(set) var byNextRun = OrderedMap<Pair<WallTime, ScheduleKey>, Nothing>()
    public private(set) var suspended = OrderedMap<ScheduleKey, Nothing>()
    /// How many schedules use each zone of the time zone database.
    public private(set) var zoneCounts = OrderedMap<TextKey, Int>()
    /// Estimated memory use.
    private(set) var byteCount = 0
    /// How many schedules each caller has.
    private var owners = OwnerTotals()
    /// The sum of `JobSchedule.hourlyRuns`, and that of each caller.
    private var totalHourlyRuns = 0
    private var hourlyRunsByOwner = OwnerTotals()

    private static let overheadBytes = 600

    /// True if this caller may create another schedule. The last tenth is a `Reserve`.
    func hasRoom(for creator: ScheduleCreator?) -> Bool {
        guard let creator else { return all.count < Queues.maxSchedules }
        return Reserve.admits(
            1, held: owners[creator.caller], used: all.count, limit: Queues.maxSchedules)
    }

    /// What this caller's schedules count toward its rate limit.
    public func hourlyRuns(of caller: String) -> Int { hourlyRunsByOwner[caller] }

    /// The answer if a schedule would run too often for its creator or for the cluster. One that
    /// adds nothing is always accepted, even if the limit is exceeded already.
    func rateRefusal(of new: JobSchedule, replacing old: JobSchedule?) -> QueueAnswer? {
        let added = new.hourlyRuns - (old?.hourlyRuns ?? 0)
        var fits = totalHourlyRuns + added <= Queues.maxHourlyRuns
        if let creator = new.creator {
            let held = hourlyRuns(of: creator.caller)
            let isOwn = old?.creator.map { TextKey($0.caller) } == TextKey(creator.caller)
            let charged = isOwn ? added : new.hourlyRuns
            if let limit = creator.maxHourlyRuns, charged > 0, held + charged > limit {
                return .tooFrequent(callerLimit: limit)
            }
            fits = Reserve.admits(
                added, held: held, used: totalHourlyRuns, limit: Queues.maxHourlyRuns)
        }
        return added <= 0 || fits ? nil : .tooFrequent(callerLimit: nil)
    }

    /// Inserts or replaces a schedule; nil removes it.
    mutating func set(_ key: ScheduleKey, _ schedule: JobSchedule?) {
        if let old = all[key] { account(old, key, isPresent: false) }
        all[key] = schedule
        if let schedule { account(schedule, key, isPresent: true) }
    }

    private mutating func account(_ schedule: JobSchedule, _ key: ScheduleKey, isPresent: Bool) {
        let sign = isPresent ? 1 : -1
        let names = key.first.text.utf8.count + key.second.text.utf8.count
        let content = schedule.definition.encoded().count + schedule.creator.encoded().count
        byteCount += sign * (Self.overheadBytes + names + content)
        owners.add(sign, to: schedule.creator?.caller)
        totalHourlyRuns += sign * schedule.hourlyRuns
        hourlyRunsByOwner.add(sign * schedule.hourlyRuns, to: schedule.creator?.caller)
        let mark: Nothing? = isPresent ? Nothing() : nil
        if let next = schedule.upcomingRun { byNextRun[Pair(next, key)] = mark }
        if schedule.isSuspended { suspended[key] = mark }
        if let zone = schedule.definition.timing.zone, zone != .utc, TimeZoneRules.isName(zone.name)
        {
            let count = (zoneCounts[TextKey(zone.name)] ?? 0) + sign
            zoneCounts[TextKey(zone.name)] = count == 0 ? nil : count
        }
    }

    /// One page of a queue's schedules.
    func page(of queue: TextKey, after: TextKey) -> QueueAnswer {
        var page: [JobSchedule] = []
        var bytes = 0
        for (key, schedule) in all.elements(from: Pair(queue, after)) {
            guard key.first == queue else { break }
            guard key.second != after else { continue }
            guard page.count < Queues.maxPageCount, bytes < Queues.maxAnswerBytes else {
                return .schedules(page, next: page.last?.id)
            }
            page.append(schedule)
            bytes += schedule.definition.body.count
        }
        return .schedules(page, next: nil)
    }
}

/// The commands for schedules.
extension Queues {
    /// The `Work` for defining a schedule. It includes the search for its first run, which
    /// one node has done before.
    private static let scheduleWork = 40

    mutating func putSchedule(
        _ key: ScheduleKey, _ definition: ScheduleDefinition, firstRun: WallTime?,
        creator: ScheduleCreator?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        entry.work += Self.scheduleWork
        let old = schedules.all[key]
        guard old != nil || schedules.hasRoom(for: creator) else { return .tooMany }
        var schedule = old ?? JobSchedule(id: key.second.text, definition: definition)
        let restarts = old?.keepsNextRun(with: definition, firstRun: firstRun) != true
        if restarts {
            schedule.nextRun = firstRun
            schedule.nextOffset = nil
        }
        schedule.definition = definition
        schedule.creator = creator
        let isPaused = definition.isPaused ?? old?.definition.isPaused ?? false
        schedule.definition.isPaused = isPaused ? true : nil
        schedule.isSuspended = false
        if !entry.replays(.unlimitedSchedules) {
            if let refusal = schedules.rateRefusal(of: schedule, replacing: old) { return refusal }
            if !restarts, schedule.nextOffset == nil {
                let oldZone = old?.definition.timing.zone
                schedule.nextOffset = schedule.differingOffset(at: schedule.nextRun, in: oldZone)
            }
        }
        if old == nil {
            change(key.first, &entry, &work) { queue, _, _ in queue.scheduleCount += 1 }
        }
        if restarts { schedule.revision = entry.increment(&work.lastNumber) }
        schedules.set(key, schedule)
        return .schedule(schedule)
    }

    mutating func removeSchedule(
        _ key: ScheduleKey, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard schedules.all.contains(key) else { return .notFound }
        schedules.set(key, nil)
        change(key.first, &entry, &work) { queue, _, _ in queue.scheduleCount -= 1 }
        return .unscheduled
    }

    /// How many jobs count toward the limit of a queue.
    package func length(of name: TextKey) -> Int { table.read(name) { $0.messages.count } ?? 0 }

    mutating func runSchedule(
        _ key: ScheduleKey, _ run: ScheduleRun, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard var schedule = schedules.all[key], schedule.revision == run.revision,
            run.suspension == .ends ? schedule.isSuspended : schedule.upcomingRun != nil,
            run.due.map(schedule.definition.hasEnded) != true,
            schedule.nextRun == run.expected
        else { return .stale }
        entry.work += Work.item + Work.copying(3 * schedule.definition.body.count)
        var job: UInt64?
        // A node whose clock is behind may have started a new timing before the last run.
        if let due = run.due, schedule.lastRun.map({ $0 < due }) ?? true {
            let origin = JobOrigin(schedule: schedule.id, due: due)
            let answer = change(key.first, &entry, &work) { queue, entry, work -> QueueAnswer? in
                if schedule.definition.skipsOverlap, let previous = schedule.lastJob,
                    let state = queue.state(of: previous), state != .dead
                {
                    return nil
                }
                var message = schedule.definition.message
                message.limit = entry.limits.scheduledJobLimit
                let answer = queue.send(message, origin: origin, &entry, &work)
                queue.deliver(&entry, &work)
                return answer
            }
            // Other jobs have filled the queue since the leader looked. It proposes the run again.
            if case .full(let length)? = answer, entry.version.supports(.heldRuns) {
                return .full(length)
            }
            if case .sent(let number, _)? = answer { job = number }
        }
        if let job {
            schedule.lastRun = run.due
            schedule.lastJob = job
            schedule.runs &+= 1
        } else if run.due != nil {
            schedule.skipped &+= 1
        }
        schedule.skipped &+= run.skipped
        schedule.nextRun = run.next
        schedule.nextOffset = run.nextOffset
        schedule.isSuspended = run.suspension == .begins && run.next != nil
        if run.suspension == .ends { schedule.revision = entry.increment(&work.lastNumber) }
        schedules.set(key, schedule)
        return .ran(job: job)
    }
}

extension JobSchedule {
    /// True if `nextRun` is still right for a new definition. Every replica of an application may
    /// define its schedules at startup, which must not lose a due time that has not run yet.
    fileprivate func keepsNextRun(with new: ScheduleDefinition, firstRun: WallTime?) -> Bool {
        guard definition.timing.withoutZoneRules.encoded() == new.timing.withoutZoneRules.encoded()
        else { return false }
        if let start = new.startAt, let nextRun, nextRun < start { return false }
        if let start = definition.startAt, let firstRun, firstRun < start { return false }
        // What was due during a pause or after the end is not made up.
        guard upcomingRun == nil, let nextRun, let firstRun else { return true }
        return nextRun >= firstRun
    }
}
