/// A schedule creates at most one job per due time, in order and at no other times. Every due time
/// that it has passed either got a job or is reported as skipped.
package struct ScheduleChecker: QueueHistoryChecker {
    package static let name = "schedules"
    /// How many scheduled jobs and states of schedules were checked.
    package private(set) var exercised = 0

    private struct Schedule: Sendable {
        /// Everything that clients have asked for under this ID.
        var definitions: [ScheduleDefinition] = []
        /// A schedule that is removed and defined again has forgotten its earlier runs.
        var mayBeRemoved = false
        /// The jobs that clients have seen, with their due times.
        var jobs = SortedMap<UInt64, WallTime>()
        /// The last state that a client has seen.
        var seen: JobSchedule?
    }

    private struct Name: Hashable, Sendable {
        let queue: String
        let id: String
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var schedules: [Name: Schedule] = [:]
    /// The bodies of definitions that may take effect twice.
    private var mayRepeat: Set<[UInt8]> = []

    package init() {}

    package mutating func began(_ request: QueueRequest) {
        switch request.command {
        case .schedule(let id, var definition, _, _)?:
            guard RequestRules.isValid(.queue(request.queue, .schedule(id, definition))) != false
            else { return }
            definition.isPaused = nil
            if request.mayRepeat { mayRepeat.insert(definition.body) }
            // The default is 5 until the cluster's version is raised.
            let isDefault = definition.attempts == Queues.unspecifiedAttempts
            let name = Name(queue: request.queue, id: id)
            for attempts in isDefault ? [5, 25] : [definition.attempts] {
                definition.attempts = attempts
                schedules[name, default: Schedule()].definitions.append(definition)
            }
        case .unschedule(let id)?:
            schedules[Name(queue: request.queue, id: id), default: Schedule()].mayBeRemoved = true
        default: break
        }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        switch answer {
        case .received(let deliveries)?:
            for delivery in deliveries {
                guard let origin = delivery.details?.origin else { continue }
                try check(job: delivery.receipt.message, origin, delivery.body, request.queue)
            }
        case .schedule(let schedule)?: try check(schedule, request.queue)
        case .schedules(let page, _)?: for schedule in page { try check(schedule, request.queue) }
        default:
            for view in answer?.jobViews ?? [] {
                guard let origin = view.origin else { continue }
                try check(job: view.id, origin, view.body, request.queue)
            }
        }
    }

    private mutating func check(
        job id: UInt64, _ origin: JobOrigin, _ body: [UInt8]?, _ queue: String
    ) throws(Violation) {
        let name = Name(queue: queue, id: origin.schedule)
        var schedule = schedules[name] ?? Schedule()
        guard schedule.jobs[id] != origin.due else { return }
        // `ModelChecker` knows which bodies were given up.
        let body = body == Queues.lostBody ? nil : body
        exercised += 1
        try Self.require(
            schedule.definitions.reversed().contains {
                $0.body == body ?? $0.body && $0.isDue(at: origin.due)
            }, "job \(id) of \(queue) has \(origin), which no definition of that schedule explains")
        for (other, due) in schedule.jobs where !schedule.mayBeRemoved {
            try Self.require(
                other < id && due < origin.due || other > id && due > origin.due,
                "schedule \(origin.schedule) of \(queue) created job \(other) for "
                    + "\(due.milliseconds) and job \(id) for \(origin.due.milliseconds)")
        }
        // A duplicate is close to its original.
        if schedule.jobs.count == 32 { schedule.jobs[schedule.jobs.keys[0]] = nil }
        schedule.jobs[id] = origin.due
        schedules[name] = schedule
    }

    /// Between two states with the same timing, the counts have grown by the number of due times.
    private mutating func check(_ state: JobSchedule, _ queue: String) throws(Violation) {
        exercised += 1
        let name = Name(queue: queue, id: state.id)
        var definition = state.definition
        definition.isPaused = nil
        try Self.require(
            schedules[name]?.definitions.contains(definition) == true,
            "nobody defined \(state) for \(queue)")
        if let job = state.lastJob, let due = state.lastRun {
            try check(job: job, JobOrigin(schedule: state.id, due: due), nil, queue)
        }
        let other = schedules[name]?.seen
        schedules[name]?.seen = state
        // Each definition has its own body, so none came in between.
        if let other, other.definition == state.definition, state.definition.isPaused == true,
            other.revision == state.revision, !mayRepeat.contains(definition.body)
        {
            try Self.require(other.runs == state.runs, "\(state) of \(queue) ran during its pause")
        }
        guard let other, other.revision == state.revision,
            let dueTimes = DueTimes(state.definition.timing), let a = other.nextRun,
            let b = state.nextRun
        else { return }
        let decided = abs(state.runs + state.skipped - other.runs - other.skipped)
        let passed = dueTimes.count(from: min(a, b), to: max(a, b))
        try Self.require(
            decided == passed,
            "schedule \(state.id) of \(queue) passed \(passed) due times from \(a.milliseconds) to "
                + "\(b.milliseconds), and ran or skipped \(decided)")
    }
}

extension ScheduleDefinition {
    fileprivate func isDue(at time: WallTime) -> Bool {
        guard time >= startAt ?? time, time <= endAt ?? time else { return false }
        return DueTimes(timing)?.contains(time) ?? true
    }
}
