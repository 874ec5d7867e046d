import LiveCodecs
import Protocols

/// The schedules and the settings of a queue over HTTP.
extension QueueEdge {
    static let scheduleRoutes = [
        HTTPRoute(
            "queue.schedule", .put, "/queue/{name}/schedules/{id}",
            "Create or replace a schedule, with either cron or every",
            query: [startAt, endAt, isSchedulePaused, skipsOverlap],
            body: .object(
                [data, cron, timeZone, every, missed] + QueueFields.options
                    + [QueueFields.group, startAt, endAt, isSchedulePaused, skipsOverlap],
                example: #"{"data": {"report": "sales"}, "cron": "0 3 * * *"}"#),
            responses: [
                .ok("the schedule", schedule),
                HTTPResponseSpec(429, "there are too many schedules, or they run too often"),
            ], handler: putSchedule),
        HTTPRoute(
            "queue.getSchedule", .get, "/queue/{name}/schedules/{id}", "Look up a schedule",
            responses: [.ok("the schedule", schedule), unknownSchedule]
        ) { .queues(.schedule($0.item), $0.key) },
        HTTPRoute(
            "queue.unschedule", .delete, "/queue/{name}/schedules/{id}",
            "Delete a schedule; its jobs stay",
            responses: [.ok("the schedule is gone", unscheduled), unknownSchedule]
        ) { .queue($0.key, .unschedule($0.item)) },
        HTTPRoute(
            "queue.schedules", .get, "/queue/{name}/schedules", "List the schedules of a queue",
            query: [CommonFields.after],
            responses: [.ok("one page", schedulePage)]
        ) { .queues(.schedules(after: $0[CommonFields.after] ?? ""), $0.key) },
        HTTPRoute(
            "queue.configure", .put, "/queue/{name}/settings",
            "Pause a queue or limit its rate; missing fields stay as they are",
            body: .object([isPaused, rate, period], example: #"{"rate": 100, "per": 60}"#),
            responses: [.ok("the settings", namedSettings)]
        ) {
            .queue(
                $0.key,
                .configure(
                    QueueSettingsChange(isPaused: $0[isPaused], rate: $0[rate], per: $0[period])))
        },
        HTTPRoute(
            "queue.settings", .get, "/queue/{name}/settings", "The settings of a queue",
            responses: [.ok("the settings", namedSettings)]
        ) { .queues(.settings, $0.key) },
    ]

    // MARK: Settings

    private static let isPaused = Field(
        "paused", .boolean, "No jobs are delivered. They can still be sent.")
    private static let rate = Field(
        "rate", .integer(QueueSettings.rates).null(means: 0),
        "The most deliveries in one period, to all workers together. Null means no limit.")
    private static let period = Field(
        "per", .seconds(QueueSettings.periods),
        "The period of `rate` in seconds. A delivery may wait 1/64 of it longer than necessary.")

    static let settings = Shape<QueueSettings> {
        $0.member(isPaused) { $0.isPaused }
        $0.member(rate) { $0.rate }
        $0.member(period) { $0.per }
    }
    static let namedSettings = Shape<(queue: String, settings: QueueSettings)> {
        $0.member("queue", QueueShapes.name) { $0.queue }
        $0.include(settings) { $0.settings }
    }

    // MARK: Schedules

    private static let data = Field(
        required: "data", .json(maxBytes: Queues.maxScheduleBytes, isObject: true),
        "The data of each job.")
    private static let cron = Field(
        "cron",
        FieldType<String>.parsed("a cron expression", example: "0 3 * * *") {
            text throws(HTTPProblem) in
            do throws(CronExpression.ParseError) {
                _ = try CronExpression(text.withoutSurroundingSpace)
                return text.withoutSurroundingSpace
            } catch {
                let subject = error.field == "cron" ? "cron" : "The \(error.field) field of cron"
                throw .invalid(error.field, "\(subject) is wrong: \(error.reason).")
            }
        }, "The due times: minute, hour, day of month, month and day of week.")
    private static let timeZone = Field(
        "timezone",
        .string.example("Europe/Berlin").map { name, _ in name.withoutSurroundingSpace.asName },
        default: TimeZoneRules.utc.name,
        "A name in the nodes' `TZDIR` or `/usr/share/zoneinfo`, or a POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3`."
    ).requires(cron)
    private static let every = Field(
        "every", .seconds(ScheduleTiming.intervals),
        "Seconds between due times. They are its multiples since 1970, so 3600 means on the hour."
    ).excludes(cron)
    private static let missed = Field(
        "missed", .choice("once", "skip"), default: "once",
        "Whether the due times during downtime get one job, or none.")
    private static let startAt = Field("start_at", .time, "The earliest due time.")
    private static let endAt = Field("end_at", .time, "The latest due time.")
    static let isSchedulePaused = Field(
        "paused", .boolean,
        "The schedule sends no jobs. A request without this field leaves it unchanged.")
    private static let skipsOverlap = Field(
        "overlap", .choice([false, true]) { $0 ? "skip" : "allow" }, default: "allow",
        "With `skip`, no job is sent while the previous one is unfinished.")

    private static let unknownSchedule = HTTPResponseSpec(404, "there is no such schedule")
    private static let scheduleID = Schema.string("The ID of the schedule.")
    static let unscheduled = QueueShapes.changed("schedule deleted", id: scheduleID)
    static let schedulePage = QueueShapes.page("schedules", of: schedule, "The schedules, by ID.")
    static let schedule = Shape<(queue: String, schedule: JobSchedule)>(named: "Schedule") {
        $0.member("id", scheduleID) { $0.schedule.id }
        $0.member("queue", QueueShapes.name) { $0.queue }
        $0.include(scheduleDefinition) { $0.schedule.definition }
        $0.member(QueueFields.attempts) { $0.schedule.definition.attempts }
        $0.member(isSchedulePaused) { $0.schedule.definition.isPaused == true }
        $0.member("suspended", QueueShapes.suspended) { $0.schedule.isSuspended }
        $0.member("creator", QueueShapes.creator) { $0.schedule.creator?.caller }
        $0.member(
            "next_run",
            "The next due time. Null while it is paused or suspended, and after its end."
        ) { $0.schedule.upcomingRun }
        $0.member("last_run", "The due time of its last job.") { $0.schedule.lastRun }
        $0.member("last_job", "The ID of that job.") { $0.schedule.lastJob?.description }
        $0.member("runs", "The due times that got a job.") { $0.schedule.runs }
        $0.member(
            "skipped", "The due times that got none, apart from those during a pause or suspension."
        ) { $0.schedule.skipped }
    }

    /// What is the same in requests and in responses.
    static let scheduleDefinition = Shape<ScheduleDefinition> {
        $0.member(data) { RawJSON(stored: $0.body) }
        $0.member(cron) { $0.timing.fields.cron }
        $0.member(timeZone) { $0.timing.fields.zone }
        $0.member(every) { $0.timing.fields.every }
        $0.member(missed) { $0.missed == .skip ? "skip" : "once" }
        $0.member(QueueFields.priority) { $0.priority }
        $0.member(QueueFields.group) { $0.options.group.unlessEmpty }
        $0.include(QueueShapes.options) { $0.options }
        $0.member(startAt) { $0.startAt }
        $0.member(endAt) { $0.endAt }
        $0.member(skipsOverlap) { $0.skipsOverlap ? "skip" : "allow" }
    }

    private static func putSchedule(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        request.context.counts.schedules += 1
        var definition = ScheduleDefinition(request[data], try timing(request))
        if request[missed] == "skip" { definition.missed = .skip }
        definition.priority = request[QueueFields.priority]
        definition.attempts = QueueFields.attempts(in: request)
        definition.options = JobOptions(request)
        definition.skipsOverlap = request[skipsOverlap]
        definition.isPaused = request[isSchedulePaused]
        definition.startAt = request[startAt]
        definition.endAt = request[endAt]
        if let start = definition.startAt, let end = definition.endAt, end < start {
            throw .invalid("end_at", "end_at is before start_at.")
        }
        return .queue(request.key, .schedule(request.item, definition))
    }

    private static func timing(_ request: RouteRequest) throws(HTTPProblem) -> ScheduleTiming {
        let name = request[timeZone]
        let host = request.context.host
        if let interval = request[every] { return .every(interval) }
        guard let text = request[cron] else {
            throw .invalid("schedule", "A schedule needs either cron or every.")
        }
        if name == TimeZoneRules.utc.name { return .cron(text, .utc) }
        let file = host?.timeZoneFile(named: name)
        let named = file.flatMap { TimeZoneRules(name: name, tzif: $0) }
        guard let zone = named ?? TimeZoneRules(posix: name) else {
            throw .invalid("timezone", problem(withZone: name, hasFile: file != nil, host))
        }
        return .cron(text, zone)
    }

    private static func problem(withZone name: String, hasFile: Bool, _ host: (any HTTPHost)?)
        -> String
    {
        if hasFile {
            return "This node's file for \(name) is not a TZif file of version 2 or later without "
                + "leap seconds."
        }
        if TimeZoneRules.isFixedOffset(name) {
            return "A POSIX rule is accepted only with daylight saving time, because the sign of a "
                + "bare offset is ambiguous. Name a zone: Asia/Tokyo and Etc/GMT-9 are 9 hours "
                + "ahead of UTC."
        }
        guard TimeZoneRules.isName(name) else {
            return "timezone is neither a name such as Europe/Berlin, nor a POSIX rule such as "
                + "CET-1CEST,M3.5.0,M10.5.0/3."
        }
        guard host?.timeZoneFile(named: TimeZoneRules.probeName) != nil else {
            return "This node has no time zone database. Install tzdata on it, or set TZDIR."
        }
        return "This node's tzdata has no zone \(name). Names have the form Area/City, and are "
            + "case-sensitive."
    }
}

extension ScheduleTiming {
    fileprivate var fields: (cron: String?, zone: String?, every: Interval?) {
        switch self {
        case .cron(let text, let rules): (text, rules.name, nil)
        case .every(let interval): (nil, nil, interval)
        }
    }
}
