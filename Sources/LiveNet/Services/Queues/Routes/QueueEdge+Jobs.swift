import Protocols

/// Single jobs over HTTP, below `/queue/{name}/messages` and `/queue/{name}/keys`.
extension QueueEdge {
    static let jobRoutes = [
        HTTPRoute(
            "queue.jobs", .get, "/queue/{name}/messages", "List the jobs in one state",
            query: [state, afterJob, pageSize],
            responses: [.ok("one page", jobPage)]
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
            responses: [.ok("the job is gone", canceled), unknownJob],
            isShareable: true
        ) { .queue($0.key, .cancelJob($0[jobID])) },
        HTTPRoute(
            "queue.retry", .post, "/queue/{name}/messages/{id}/retry", "Retry a dead letter",
            path: [jobID],
            responses: [
                .ok("the job has all its attempts again", retried),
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
            responses: [.ok("the job is gone", canceledByKey), unknownKey], isShareable: true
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

    static let jobPage = Shape<(queue: String, page: JobPage)> {
        $0.member("queue", QueueShapes.name) { $0.queue }
        $0.custom("messages", .array(QueueShapes.job.schema, "The jobs, by ID.")) {
            $0.page.appendJobs(of: $0.queue, to: &$1)
        }
        $0.member("next", .next) { $0.page.next?.description }
    }
    static let retried = QueueShapes.changed("message sent again", id: QueueShapes.id)
    static let canceled = canceled(by: "id", QueueShapes.id)
    static let canceledByKey = canceled(by: "key", "The key of the job.")

    private static func canceled(by name: StaticString, _ schema: Schema)
        -> Shape<(queue: String, job: String, state: JobState)>
    {
        Shape {
            $0.status("message canceled")
            $0.member(name, schema) { $0.job }
            $0.member("state", QueueShapes.state("The state that the job had.")) { $0.state.name }
            $0.member("queue", QueueShapes.name) { $0.queue }
        }
    }

    private static let job = HTTPResponseSpec.ok("the job", QueueShapes.job)
    private static let unknownJob = HTTPResponseSpec(404, "there is no such job, or it is gone")
    private static let unknownKey = HTTPResponseSpec(404, "no unfinished job has this key")
}

extension JobState {
    /// The name in requests and responses.
    package var name: String {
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
