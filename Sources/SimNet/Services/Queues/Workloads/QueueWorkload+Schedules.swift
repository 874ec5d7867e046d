// Requests about schedules. They change nothing in the workload.
extension QueueWorkload {
    func scheduleRequest(_ queue: String, _ text: String, _ prng: inout Prng) -> ServiceMessage {
        // Every client may define the shared schedule, as the replicas of an application do.
        let shared = Item(queue: options.keys[0], value: "shared")
        var schedule =
            prng.chance(1, in: 3) ? shared : Item(queue: queue, value: "\(tag).\(generation)")
        if !schedules.isEmpty, prng.chance(3, in: 4) { schedule = prng.pick(schedules) }
        let command: QueueCommand
        switch prng.below(schedules.isEmpty ? 6 : 10) {
        case 0..<4:
            var definition = definition(text, &prng)
            if schedule == shared, prng.chance(2, in: 3) {
                definition.timing = .every(.seconds(2) * options.timeScale)
            }
            command = .schedule(schedule.value, definition)
        case 4: return .queues(.schedules(after: ""), schedule.queue)
        case 6, 7: command = .unschedule(schedule.value)
        default: return .queues(.schedule(schedule.value), schedule.queue)
        }
        return .queue(schedule.queue, command)
    }

    func definition(_ text: String, _ prng: inout Prng) -> ScheduleDefinition {
        let timing: ScheduleTiming =
            prng.chance(1, in: 2)
            ? .every(max(options.randomDuration(1_000..<4_000, &prng), .seconds(1)))
            : .cron(Self.cronExpression(&prng), prng.pick(SimTimeZone.all).rules)
        var definition = ScheduleDefinition(options.message(text), timing)
        definition.missed = prng.pick(MissedRuns.allCases)
        definition.priority = prng.pick([0, 0, 5])
        definition.attempts = prng.int(in: 1..<4)
        if prng.chance(1, in: 2) { definition.options = jobOptions(&prng) }
        guard prng.chance(1, in: 2) else { return definition }
        definition.skipsOverlap = prng.chance(1, in: 2)
        definition.isPaused = prng.pick([nil, false, false, true])
        guard var time = knownDueTime else { return definition }
        time.milliseconds += Int64(prng.int(in: 0..<5)) * 1_000 * options.timeScale
        if prng.chance(1, in: 2) { definition.startAt = time }
        time.milliseconds += Int64(prng.int(in: 0..<9)) * 1_000 * options.timeScale
        if prng.chance(1, in: 2) { definition.endAt = time }
        return definition
    }

    /// An expression that is usually due around the start of a run, when the clocks of the
    /// simulated time zones change.
    private static func cronExpression(_ prng: inout Prng) -> String {
        if prng.chance(1, in: 10) {
            return prng.pick([
                "@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually",
                "0 0 29 2 *", "30 2 * mar,10 sun", "0 0 31 2 mon", "59\t23  31 DEC *",
            ])
        }
        let minute = prng.pick(["*", "*", "*", "7", "7,8", "5-10", "1/2", "*/15", "0-59/60", "59"])
        let hour = prng.pick(["*", "0-23", "0-22", "1-23", "12-17", "15", "23,17,12", "*/2", "0"])
        guard prng.chance(1, in: 2) else { return "\(minute) \(hour) * * *" }
        let day = prng.pick(["*", "*", "15", "16", "1,15", "*/2", "31", "L", "15,l"])
        let month = prng.pick(["*", "*", "jun,7", "6-12", "JAN-mar"])
        let weekday = prng.pick(["*", "*", "sun", "7", "0", "mon-fri", "fri-sun", "sun-sat", "*/2"])
        return "\(minute) \(hour) \(day) \(month) \(weekday)"
    }
}
