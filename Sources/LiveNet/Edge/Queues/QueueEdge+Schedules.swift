/// The schedules and the settings of a queue over HTTP.
extension QueueEdge {
    static let scheduleRoutes = [
        HTTPRoute(
            "queue.schedule", .put, "/queue/{name}/schedules/{id}",
            "Create or replace a schedule, with either cron or every",
            body: .object(
                """
                {"data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", \
                "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, \
                "keep": 3600, "time_limit": null, "backoff": null}
                """),
            responses: [
                HTTPResponseSpec(200, "the schedule", scheduleExample),
                HTTPResponseSpec(429, "there are too many schedules"),
            ], request: putSchedule),
        HTTPRoute(
            "queue.getSchedule", .get, "/queue/{name}/schedules/{id}", "Look up a schedule",
            responses: [HTTPResponseSpec(200, "the schedule", scheduleExample), unknownSchedule]
        ) { .queues(.schedule($0.item), $0.key) },
        HTTPRoute(
            "queue.unschedule", .delete, "/queue/{name}/schedules/{id}",
            "Remove a schedule; its jobs stay",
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
        let request = try request.withBodyAsParameters(#"{"data": {...}, "cron": "0 3 * * *"}"#)
        guard request.reader.kind("data") == .object, let body = request.reader.text("data") else {
            throw .invalid("data", "data must be a JSON object: the message of each job.")
        }
        guard body.count <= Queues.maxScheduleBytes else {
            throw HTTPProblem(HTTPStatus(413), "Too large", "A schedule's data has at most 64 KiB.")
        }
        var definition = ScheduleDefinition(body, try timing(request))
        switch request["missed"] {
        case nil, "once": break
        case "skip": definition.missed = .skip
        default: throw .invalid("missed", "missed must be once or skip.")
        }
        definition.priority = try request.number("priority", 0, Queues.priorities)
        definition.attempts = try request.number("attempts", definition.attempts, Queues.attempts)
        definition.options = try jobOptions(request)
        return .queue(request.key, .schedule(request.item, definition))
    }

    private static func timing(_ request: RouteRequest) throws(HTTPProblem) -> ScheduleTiming {
        guard (request["cron"] == nil) != (request["every"] == nil) else {
            throw .invalid("schedule", "A schedule needs either cron or every.")
        }
        let name = request["timezone"] ?? TimeZoneRules.utc.name
        guard let text = request["cron"] else {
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
            throw .invalid(
                "timezone",
                "timezone must name a zone in this node's tzdata, such as Europe/Berlin.")
        }
        return .cron(text, zone)
    }
}

extension RouteRequest {
    /// Parses the body, and makes its members available as parameters. Null counts as missing.
    fileprivate func withBodyAsParameters(_ form: String) throws(HTTPProblem) -> RouteRequest {
        try parseObject(form)
        var request = self
        for member in RequestParameter.all(in: http.body) ?? [] where !member.isNull {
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
        field("creator", schedule.creator?.caller)
        field("next_run", time: schedule.nextRun)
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
    }

    mutating func fields(of settings: QueueSettings) {
        field("paused", settings.isPaused)
        field("rate", settings.rate)
        field("per", seconds: settings.per)
    }
}
