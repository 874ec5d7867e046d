import Protocols

/// Sending and receiving over HTTP, and the routes about a whole queue.
extension QueueEdge {
    static let messageRoutes = [
        HTTPRoute(
            "queue.send", .post, "/queue/{name}", "Send a job, which is any JSON object",
            query: [delay, at] + QueueFields.options + [
                QueueFields.group, QueueFields.limit, dedup, QueueFields.key, replaces,
            ],
            headers: TraceFields.all, body: .data(example: #"{"data": "hello"}"#),
            responses: [
                .ok("the job is in the queue", sent), HTTPResponseSpec(429, "the queue is full"),
            ],
            isShareable: true
        ) { .queue($0.key, .send(newMessage($0))) },
        HTTPRoute(
            "queue.take", .get, "/queue/{name}", "Receive a job",
            // Clients may add the parameters of reads to every GET.
            query: receiveFields + ["consistency", "index"].map { Field($0, .label, "") },
            headers: [CommonFields.undocumentedKey], responses: received, retry: .attempt
        ) { .queue($0.key, .receive(receiveOptions($0))) },
        HTTPRoute(
            "queue.probe", .head, "/queue/{name}",
            "Check that the queue is available, without receiving a job",
            responses: [HTTPResponseSpec(200, "the queue is available")]
        ) { .queues(.state, $0.key) },
        HTTPRoute(
            "queue.purge", .delete, "/queue/{name}", "Purge all jobs",
            responses: [.ok("it is done", purged)]
        ) { .queue($0.key, .purge) },
        HTTPRoute(
            "queue.receive", .post, "/queue/{name}/receive", "Receive a job", query: receiveFields,
            responses: received, retry: .attempt
        ) { .queue($0.key, .receive(receiveOptions($0))) },
        HTTPRoute(
            "queue.stats", .get, "/queue/{name}/stats", "How much is in a queue",
            responses: [.ok("the statistics", QueueShapes.statistics)],
            isShareable: true
        ) { .queues(.state, $0.key) },
        HTTPRoute(
            "queue.dead", .get, "/queue/{name}/dead", "List the dead letters", query: [afterJob],
            responses: [.ok("one page", deadPage)]
        ) { .queues(.dead(from: $0[afterJob] ?? 0), $0.key) },
        HTTPRoute(
            "queue.purgeDead", .delete, "/queue/{name}/dead", "Purge dead letters, 1000 at a time",
            responses: [.ok("it is done", deadPurged)]
        ) { .queue($0.key, .purgeDead) },
        HTTPRoute(
            "queue.requeue", .post, "/queue/{name}/dead/requeue",
            "Retry dead letters, 1000 at a time",
            responses: [.ok("it is done", revived)]
        ) { .queue($0.key, .revive) },
        HTTPRoute(
            "queue.list", .get, "/queues", "List the queues", query: [CommonFields.after],
            responses: [.ok("one page", queuePage)]
        ) { .queues(.list, $0[CommonFields.after] ?? "") },
    ]

    static let queuePage = QueueShapes.statistics.page("queues", "The queues, by name.")
    static let deadPage = QueueShapes.page(
        "messages", of: QueueShapes.delivery, "The dead letters.")
    static let purged = counted("queue purged")
    static let deadPurged = counted("dead letters purged")
    static let revived = counted("messages sent again")

    private static func counted(_ status: String) -> Shape<(home: Home, count: Int)> {
        Shape {
            $0.status(status)
            $0.member("count", "The number of jobs.") { $0.count }
            $0.include(QueueShapes.home) { $0.home }
        }
    }

    // MARK: Sending

    private static let delay = Field(
        "delay", .seconds(.zero...Queues.maxJobDelay), default: 0,
        "Seconds before the job becomes available.")
    private static let at = Field(
        "at", .time, "The time at which the job becomes available, up to ten years ahead."
    ).excludes(delay)
    private static let dedup = Field(
        "dedup", QueueFields.name, "Another send with the same value adds nothing for five minutes."
    )
    private static let replaces = Field(
        "replace", .boolean, default: false,
        "Replaces the waiting job with this key. If that job is running, the new one runs after it."
    ).requires(QueueFields.key)

    static let sent = Shape<(home: Home, id: UInt64, isRepeated: Bool, replaced: UInt64?)> {
        $0.status("message produced")
        $0.member("id", QueueShapes.id) { QuotedNumber($0.id) }
        $0.flag(
            "duplicate", "Nothing was added, because of `dedup` or `key`. `id` is the earlier job."
        ) { $0.isRepeated }
        $0.optional("replaced", "The ID of the waiting job that this one has replaced.") {
            $0.replaced.map(QuotedNumber.init)
        }
        $0.include(QueueShapes.home) { $0.home }
    }

    private static func newMessage(_ request: RouteRequest) -> NewMessage {
        var message = NewMessage(request.data)
        message.delay = request[delay]
        message.at = request[at]
        message.priority = request[QueueFields.priority]
        message.attempts = QueueFields.attempts(in: request)
        message.limit = request[QueueFields.limit]
        message.options = JobOptions(request)
        if let key = request[dedup] { message.deduplicationID = key }
        message.jobKey = request[QueueFields.key] ?? ""
        message.replaces = request[replaces]
        message.trace = request.trace
        return message
    }

    // MARK: Receiving

    private static let wait = QueueFields.wait("Seconds to wait for a job.")
    private static let count = Field(
        "max", .integer(1...Queues.maxMessagesPerCommand), default: 1,
        "The most jobs to receive. Above 1, the response has them in `messages`.")
    private static let ack = Field(
        "ack", .choice("auto"), "Acknowledges the job at once, so it is lost if the response is.")
    private static let isProvisional = Field(
        "provisional", .boolean, default: false,
        "A job that arrives during the wait returns to the queue, without using an attempt, unless it is extended within a second."
    ).excludes(ack)
    private static let receiveFields: [AnyField] = [
        wait, QueueFields.visibility, count, ack, isProvisional,
    ]

    private static let received = [
        .ok("the job, or several", consumed), HTTPResponseSpec(404, "the queue is empty"),
    ]
    static let consumed = Shape<(home: Home, jobs: [Delivery], isSingle: Bool)> {
        let one = "message consumed"
        let many = "messages consumed"
        $0.member("status", .status(one, many)) { $0.isSingle ? one : many }
        $0.when({ $0.isSingle }) {
            $0.include(QueueShapes.delivery) { .init(queue: $0.home.queue, job: $0.jobs[0]) }
        }
        $0.when({ !$0.isSingle }) {
            $0.list("messages", of: QueueShapes.delivery, "The jobs, if `max` is above 1.") {
                home, jobs, _ in jobs.lazy.map { QueueShapes.Delivered(queue: home.queue, job: $0) }
            }
        }
        $0.include(QueueShapes.home) { $0.home }
    }

    private static func receiveOptions(_ request: RouteRequest) -> ReceiveOptions {
        var options = ReceiveOptions()
        options.count = request[count]
        options.wait = request[wait]
        options.visibility = request[QueueFields.visibility]
        options.isFinal = request[ack] != nil
        options.isProvisional = request[isProvisional] && options.wait > .zero
        return options
    }
}
