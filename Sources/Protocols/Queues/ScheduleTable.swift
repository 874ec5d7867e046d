/// Identifies a schedule: `first` is the name of its queue, and `second` its ID.
public typealias ScheduleKey = Pair<TextKey, TextKey>

/// The schedules of all queues.
public struct ScheduleTable: Equatable, Sendable {
    public private(set) var all = OrderedMap<ScheduleKey, JobSchedule>()
    /// The schedules in order of their next run.
    public private(set) var byNextRun = OrderedMap<Pair<WallTime, ScheduleKey>, Nothing>()
    /// Estimated memory use.
    private(set) var byteCount = 0
    /// How many schedules each caller has.
    private var owners = OwnerTotals()

    private static let overheadBytes = 600

    /// True if this caller may create another schedule. The last tenth is a `Reserve`.
    func hasRoom(for creator: ScheduleCreator?) -> Bool {
        guard let creator else { return all.count < Queues.maxSchedules }
        return Reserve.admits(
            1, held: owners[creator.caller], used: all.count, limit: Queues.maxSchedules)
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
        if let next = schedule.nextRun { byNextRun[Pair(next, key)] = isPresent ? Nothing() : nil }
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
    mutating func putSchedule(
        _ key: ScheduleKey, _ definition: ScheduleDefinition, firstRun: WallTime?,
        creator: ScheduleCreator?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        let old = schedules.all[key]
        if old == nil {
            guard schedules.hasRoom(for: creator) else { return .tooMany }
            change(key.first, &entry, &work) { queue, _, _ in queue.scheduleCount += 1 }
        }
        var schedule = old ?? JobSchedule(id: key.second.text, definition: definition)
        // Every replica of an application may define its schedules at startup.
        let timing = definition.timing.withoutZoneRules.encoded()
        if old?.definition.timing.withoutZoneRules.encoded() != timing {
            schedule.revision = entry.increment(&work.lastNumber)
            schedule.nextRun = firstRun
        }
        (schedule.definition, schedule.creator) = (definition, creator)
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

    mutating func runSchedule(
        _ key: ScheduleKey, _ run: ScheduleRun, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard var schedule = schedules.all[key], schedule.revision == run.revision,
            schedule.nextRun == run.expected
        else { return .stale }
        var job: UInt64?
        // A node whose clock is behind may have started a new timing before the last run.
        if let due = run.due, schedule.lastRun.map({ $0 < due }) ?? true {
            let origin = JobOrigin(schedule: schedule.id, due: due)
            let answer = change(key.first, &entry, &work) { queue, entry, work in
                let answer = queue.send(schedule.definition.message, origin: origin, &entry, &work)
                queue.deliver(&entry, &work)
                return answer
            }
            if case .sent(let number, _) = answer { job = number }
        }
        if let job {
            (schedule.lastRun, schedule.lastJob) = (run.due, job)
            schedule.runs &+= 1
        } else if run.due != nil {
            schedule.skipped &+= 1
        }
        schedule.skipped &+= run.skipped
        schedule.nextRun = run.next
        schedules.set(key, schedule)
        return .ran(job: job)
    }
}
