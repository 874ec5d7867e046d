/// Single jobs over HTTP, below `/queue/{name}/messages` and `/queue/{name}/keys`.
extension QueueEdge {
    static let jobRoutes = [
        HTTPRoute(
            "queue.jobs", .get, "/queue/{name}/messages", "List the jobs in one state",
            query: [state, afterJob, pageSize],
            responses: [
                .ok(
                    "one page",
                    [
                        "queue": QueueSchemas.name,
                        "messages": .array(QueueSchemas.job, "The jobs, by ID."), "next": .next,
                    ])
            ]
        ) { .queues(.jobs($0[state], after: $0[afterJob] ?? 0, limit: $0[pageSize]), $0.key) },
        HTTPRoute(
            "queue.job", .get, "/queue/{name}/messages/{id}", "Look up a job", path: [jobID],
            query: [endWait],
            responses: [
                job, unknownJob, HTTPResponseSpec(429, "too many requests wait for this job"),
            ],
            isShareable: true
        ) { request in
            request[endWait] > .zero && !request.has(CommonFields.index)
                ? .queue(request.key, .awaitJob(request[jobID], wait: request[endWait]))
                : .queues(.job(request[jobID]), request.key)
        },
        HTTPRoute(
            "queue.cancel", .delete, "/queue/{name}/messages/{id}", "Cancel a job", path: [jobID],
            responses: [.ok("the job is gone", canceled + ["id": QueueSchemas.id]), unknownJob],
            isShareable: true
        ) { .queue($0.key, .cancelJob($0[jobID])) },
        HTTPRoute(
            "queue.retry", .post, "/queue/{name}/messages/{id}/retry", "Retry a dead letter",
            path: [jobID],
            responses: [
                .ok(
                    "the job has all its attempts again",
                    [
                        "status": .status("message sent again"), "id": QueueSchemas.id,
                        "queue": QueueSchemas.name,
                    ]),
                unknownJob, HTTPResponseSpec(409, "the job is not a dead letter"),
            ], isShareable: true
        ) { .queue($0.key, .retryJob($0[jobID])) },
        HTTPRoute(
            "queue.jobByKey", .get, "/queue/{name}/keys/{key}",
            "Look up the unfinished job with a key, or its successor if it has one",
            responses: [job, unknownKey], isShareable: true
        ) { .queues(.named($0.item), $0.key) },
        HTTPRoute(
            "queue.cancelByKey", .delete, "/queue/{name}/keys/{key}",
            "Cancel the unfinished job with a key, and its successor",
            responses: [
                .ok("the job is gone", canceled + ["key": .string("The key of the job.")]),
                unknownKey,
            ],
            isShareable: true
        ) { .queue($0.key, .cancelNamed($0.item)) },
    ]

    private static let idType = FieldType.parsed("the ID of a job", example: "8") {
        $0.isEmpty ? 0 : UInt64($0)
    }
    private static let jobID = Field(required: "id", idType, "The ID of the job.")
    static let afterJob = CommonFields.after(idType)
    private static let state = Field(
        "state", .choice(JobState.allCases.filter { $0 != .canceled }, name: \.name),
        default: "ready",
        "The state of the jobs to list.")
    private static let pageSize = CommonFields.limit(Queues.maxPageCount, default: 50)
    private static let endWait = QueueFields.wait("Seconds to wait for the job to end.")

    private static let job = HTTPResponseSpec(200, "the job", QueueSchemas.job)
    private static let canceled: Schema.Properties = [
        "status": .status("message canceled"),
        "state": QueueSchemas.state("The state that the job had."), "queue": QueueSchemas.name,
    ]
    private static let unknownJob = HTTPResponseSpec(404, "there is no such job, or it is gone")
    private static let unknownKey = HTTPResponseSpec(404, "no unfinished job has this key")
}

extension JobState {
    /// The name in requests and responses.
    var name: String {
        switch self {
        case .ready: "ready"
        case .delayed: "delayed"
        case .active: "active"
        case .dead: "dead"
        case .done: "done"
        case .canceled: "canceled"
        }
    }
}

extension Interval {
    /// Nil for zero, which stands for an option that is not set.
    var unlessZero: Interval? { self == .zero ? nil : self }
}

extension JSONWriter {
    mutating func fields(of job: JobView, in queue: String, at now: ClusterTime) {
        func ago(_ time: ClusterTime?) -> Interval? { time.map { max(.zero, now - $0) } }
        field("id", "\(job.id)")
        field("queue", queue)
        field("state", job.state.name)
        field("message", stored: job.body)
        field("deliveries", job.deliveries)
        field("attempts", job.attempts)
        field("priority", job.priority)
        field("group", job.group.unlessEmpty)
        if !job.name.isEmpty { field("key", job.name) }
        if let at = job.at { field("at", time: at) }
        field("schedule", job.origin?.schedule)
        field("scheduled_at", time: job.origin?.due)
        field("age", seconds: ago(job.sentAt))
        field("started_ago", seconds: ago(job.startedAt))
        field("finished_ago", seconds: ago(job.finishedAt))
        field("due_in", seconds: job.dueAt.map { max(.zero, $0 - now) })
        field("error", job.error)
        field("progress", stored: job.progress)
        field("result", stored: job.result)
        if job.isResultDropped { field("result_dropped", true) }
        field("history", objects: job.history) { writer, failure in
            writer.field("delivery", failure.attempt)
            writer.field("ago", seconds: ago(failure.at))
            switch failure.reason {
            case .failed: writer.field("outcome", "failed")
            case .expired: writer.field("outcome", "expired")
            case .timedOut: writer.field("outcome", "timed_out")
            }
            writer.field("error", failure.error)
            if let worker = failure.worker { writer.field("worker", worker) }
            if let trace = failure.trace { writer.field("trace", trace) }
        }
    }

    /// Writes only the options that are set.
    mutating func fields(of details: DeliveryDetails) {
        let options = details.options
        field("attempts", details.attempts)
        if !options.group.isEmpty { field("group", options.group) }
        if !details.name.isEmpty { field("key", details.name) }
        if options.timeLimit > .zero { field("time_limit", seconds: options.timeLimit) }
        if options.backoff > .zero { field("backoff", seconds: options.backoff) }
        guard let origin = details.origin else { return }
        field("schedule", origin.schedule)
        field("scheduled_at", time: origin.due)
    }

    /// Writes a key and stored JSON, null if there is none.
    mutating func field(_ name: StaticString, stored bytes: [UInt8]?) {
        key(name)
        if let bytes { stored(bytes) } else { null() }
    }

    /// Writes a key and a time in RFC 3339 format, null if there is none.
    mutating func field(_ name: StaticString, time: WallTime?) {
        field(name, time.map { CivilTime($0).text })
    }
}
