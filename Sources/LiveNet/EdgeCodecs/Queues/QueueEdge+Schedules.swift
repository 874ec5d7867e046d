/// The schedules and the settings of a queue over HTTP.
extension QueueEdge {
    static let scheduleRoutes = [
        HTTPRoute(
            "queue.schedule", .put, "/queue/{name}/schedules/{id}",
            "Create or replace a schedule, with either cron or every",
            // Older nodes ignore these in the body, but refuse them in the query.
            [
                "start_at": "no due time is before this time (RFC 3339)",
                "end_at": "no due time is after this time (RFC 3339)",
                "paused": "true: it sends no jobs; unchanged if missing",
                "overlap": "skip: no job while the previous one is unfinished; allow if missing",
            ],
            body: .object(
                """
                {"data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", \
                "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, \
                "keep": 3600, "time_limit": null, "backoff": null, "start_at": null, \
                "end_at": null, "paused": false, "overlap": "allow"}
                """),
            responses: [
                HTTPResponseSpec(200, "the schedule", scheduleExample),
                HTTPResponseSpec(429, "there are too many schedules, or they run too often"),
            ], request: putSchedule),
        HTTPRoute(
            "queue.getSchedule", .get, "/queue/{name}/schedules/{id}", "Look up a schedule",
            responses: [HTTPResponseSpec(200, "the schedule", scheduleExample), unknownSchedule]
        ) { .queues(.schedule($0.item), $0.key) },
        HTTPRoute(
            "queue.unschedule", .delete, "/queue/{name}/schedules/{id}",
            "Delete a schedule; its jobs stay",
            responses: [
                HTTPResponseSpec(
                    200, "the schedule is gone",
                    #"{"status": "schedule deleted", "id": "nightly", "queue": "jobs"}"#),
                unknownSchedule,
            ]
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .unschedule(request.item))
        },
        HTTPRoute(
            "queue.schedules", .get, "/queue/{name}/schedules", "List the schedules of a queue",
            ["after": "only schedules with a later ID; pass the next of the previous page"],
            responses: [
                HTTPResponseSpec(
                    200, "one page, in order of ID",
                    #"{"queue": "jobs", "schedules": [\#(scheduleExample)], "next": null}"#)
            ]
        ) { .queues(.schedules(after: $0["after"] ?? ""), $0.key) },
        HTTPRoute(
            "queue.configure", .put, "/queue/{name}/settings",
            "Pause a queue or limit its rate; missing fields stay as they are",
            body: .object(#"{"paused": false, "rate": 10, "per": 1}"#),
            responses: [settingsResponse], request: configure),
        HTTPRoute(
            "queue.settings", .get, "/queue/{name}/settings", "The settings of a queue",
            responses: [settingsResponse]
        ) { .queues(.settings, $0.key) },
    ]

    private static let unknownSchedule = HTTPResponseSpec(404, "there is no such schedule")
    private static let settingsResponse = HTTPResponseSpec(
        200, "the settings", #"{"queue": "jobs", "paused": false, "rate": 10, "per": 1}"#)
    private static let scheduleExample = """
        {"id": "nightly", "queue": "jobs", "data": {"report": "sales"}, "cron": "0 3 * * *", \
        "timezone": "Europe/Berlin", "every": null, "missed": "once", "priority": 0, \
        "attempts": 5, "group": null, "keep": 3600, "time_limit": null, "backoff": null, \
        "start_at": null, "end_at": null, "overlap": "allow", "paused": false, "suspended": false, \
        "creator": null, "next_run": "2027-01-02T02:00:00.000+00:00", "last_run": null, \
        "last_job": null, "runs": 0, "skipped": 0}
        """

    private static func configure(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let request = try request.withBodyAsParameters(#"{"paused": true} or {"rate": 10}"#)
        var change = QueueSettingsChange()
        if request["paused"] != nil { change.isPaused = try request.flag("paused") }
        if request.reader.kind("rate") != .missing {
            change.rate = try request.number("rate", 0, QueueSettings.rates)
        }
        change.per = try request.seconds("per", .zero, QueueSettings.periods).unlessZero
        return .queue(request.key, .configure(change))
    }

    private static func putSchedule(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        request.counts.schedules += 1
        let request = try request.withBodyAsParameters(#"{"data": {...}, "cron": "0 3 * * *"}"#)
        guard request.reader.kind("data") == .object, let body = request.reader.text("data") else {
            throw .invalid("data", "data must be a JSON object: the message of each job.")
        }
        guard body.count <= Queues.maxScheduleBytes else {
            throw HTTPProblem(HTTPStatus(413), "Too large", "A schedule's data has at most 64 KiB.")
        }
        var definition = ScheduleDefinition(body, try timing(request))
        switch request["missed"]?.withoutSurroundingSpace {
        case nil, "once": break
        case "skip": definition.missed = .skip
        default: throw .invalid("missed", "missed must be once or skip.")
        }
        definition.priority = try request.number("priority", 0, Queues.priorities)
        definition.attempts = try request.number("attempts", definition.attempts, Queues.attempts)
        definition.options = try jobOptions(request)
        switch request["overlap"]?.withoutSurroundingSpace {
        case nil, "allow": break
        case "skip": definition.skipsOverlap = true
        default: throw .invalid("overlap", "overlap must be allow or skip.")
        }
        if request["paused"] != nil { definition.isPaused = try request.flag("paused") }
        definition.startAt = try time("start_at", request)
        definition.endAt = try time("end_at", request)
        if let start = definition.startAt, let end = definition.endAt, end < start {
            throw .invalid("end_at", "end_at is before start_at.")
        }
        return .queue(request.key, .schedule(request.item, definition))
    }

    static func time(_ name: String, _ request: RouteRequest) throws(HTTPProblem)
        -> WallTime?
    {
        guard let text = request[name]?.withoutSurroundingSpace else { return nil }
        guard text.utf8.count <= 40, case let text = text.uppercased(),
            let time = CivilTime.parse(text)
        else {
            throw .invalid(
                name, "\(name) must be a date and time (RFC 3339), such as 2027-01-31T09:00:00Z.")
        }
        // It could be meant in UTC, in the schedule's zone, or in that of the client.
        guard text.dropFirst(19).contains(where: { "Z+-".contains($0) }) else {
            throw .invalid(name, "\(name) must end in Z for UTC, or in an offset such as +01:00.")
        }
        let date = String(text.prefix(10))
        guard let day = CivilTime.parse(date + "T00:00:00"), CivilTime(day).text.hasPrefix(date)
        else {
            throw .invalid(name, "The date \(date) does not exist.")
        }
        // Programs use the years 1 and 9999 for no bound.
        return min(max(time, ScheduleTiming.times.lowerBound), ScheduleTiming.times.upperBound)
    }

    static func tooFrequent(callerLimit: Int?) -> HTTPProblem {
        let cause =
            if let callerLimit {
                "Your schedules would run more than \(callerLimit / 60) times a minute, which is "
                    + "half of CALLER_RATE_LIMIT."
            } else {
                "A cluster runs up to \(Queues.maxHourlyRuns / 3_600) schedules a second, shared by "
                    + "all callers, and your share is used up."
            }
        return HTTPProblem(
            HTTPStatus(429), "Too many schedules",
            cause + " Each schedule counts as at least one run a minute.")
    }

    private static func timing(_ request: RouteRequest) throws(HTTPProblem) -> ScheduleTiming {
        guard (request["cron"] == nil) != (request["every"] == nil) else {
            throw .invalid("schedule", "A schedule needs either cron or every.")
        }
        let name = request["timezone"]?.withoutSurroundingSpace ?? TimeZoneRules.utc.name
        guard let text = request["cron"]?.withoutSurroundingSpace else {
            guard name == TimeZoneRules.utc.name else {
                throw .invalid("timezone", "timezone applies only to cron, not to every.")
            }
            return .every(try request.seconds("every", .zero, ScheduleTiming.intervals))
        }
        do throws(CronExpression.ParseError) {
            _ = try CronExpression(text)
        } catch {
            let subject = error.field == "cron" ? "cron" : "The \(error.field) field of cron"
            throw .invalid(error.field, "\(subject) is wrong: \(error.reason).")
        }
        if name == TimeZoneRules.utc.name { return .cron(text, .utc) }
        let file = request.host?.timeZoneFile(named: name)
        let named = file.flatMap { TimeZoneRules(name: name, tzif: $0) }
        guard let zone = named ?? TimeZoneRules(posix: name) else {
            throw .invalid("timezone", problem(withZone: name, hasFile: file != nil, request.host))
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

extension RouteRequest {
    /// Parses the body, and makes its members available as parameters. Null counts as missing.
    func withBodyAsParameters(_ form: String) throws(HTTPProblem) -> RouteRequest {
        try parseObject(form)
        var request = self
        for member in RequestParameter.all(in: http.body) ?? [] where !member.isNull {
            if let other = self[member.name], other != member.text {
                throw .invalid(
                    member.name, "\(member.name) differs between the query and the body.")
            }
            request.parameters.append((member.name, member.text))
        }
        return request
    }
}

extension JSONWriter {
    mutating func fields(of schedule: JobSchedule, in queue: String) {
        field("id", schedule.id)
        field("queue", queue)
        fields(of: schedule.definition)
        field("paused", schedule.definition.isPaused == true)
        field("suspended", schedule.isSuspended)
        field("creator", schedule.creator?.caller)
        field("next_run", time: schedule.upcomingRun)
        field("last_run", time: schedule.lastRun)
        field("last_job", schedule.lastJob.map { "\($0)" })
        field("runs", schedule.runs)
        field("skipped", schedule.skipped)
    }

    /// The same fields in requests and in responses.
    mutating func fields(of definition: ScheduleDefinition) {
        var (cron, zone, every): (String?, String?, Interval?) = (nil, nil, nil)
        switch definition.timing {
        case .cron(let text, let rules): (cron, zone) = (text, rules.name)
        case .every(let interval): every = interval
        }
        field("data", stored: definition.body)
        field("cron", cron)
        field("timezone", zone)
        field("every", seconds: every)
        field("missed", definition.missed == .skip ? "skip" : "once")
        field("priority", definition.priority)
        field("attempts", definition.attempts)
        field("group", definition.options.group.unlessEmpty)
        field("keep", seconds: definition.options.keep)
        field("time_limit", seconds: definition.options.timeLimit.unlessZero)
        field("backoff", seconds: definition.options.backoff.unlessZero)
        field("start_at", time: definition.startAt)
        field("end_at", time: definition.endAt)
        field("overlap", definition.skipsOverlap ? "skip" : "allow")
    }

    mutating func fields(of settings: QueueSettings) {
        field("paused", settings.isPaused)
        field("rate", settings.rate)
        field("per", seconds: settings.per)
    }
}
