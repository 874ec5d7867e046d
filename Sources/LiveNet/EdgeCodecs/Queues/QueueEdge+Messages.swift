/// Sending and receiving over HTTP, and the routes about a whole queue.
extension QueueEdge {
    static let messageRoutes = [
        HTTPRoute(
            "queue.send", .post, "/queue/{name}", "Send a job, which is any JSON object",
            query: [delay, at] + QueueFields.options + [
                QueueFields.group, QueueFields.limit, dedup, QueueFields.key, replaces,
            ],
            body: .data(example: #"{"data": "hello"}"#),
            responses: [
                .ok("the job is in the queue", sent), HTTPResponseSpec(429, "the queue is full"),
            ],
            isShareable: true
        ) { .queue($0.key, .send(newMessage($0))) },
        HTTPRoute(
            "queue.take", .get, "/queue/{name}", "Receive a job",
            // Clients may add the parameters of reads to every GET.
            query: receiveFields + ["consistency", "index"].map { Field($0, .label, "") },
            headers: [CommonFields.undocumentedKey], responses: received
        ) { .queue($0.key, .receive(receiveOptions($0))) },
        HTTPRoute(
            "queue.probe", .head, "/queue/{name}",
            "Check that the queue is available, without receiving a job",
            responses: [HTTPResponseSpec(200, "the queue is available")]
        ) { .queues(.state, $0.key) },
        HTTPRoute(
            "queue.purge", .delete, "/queue/{name}", "Purge all jobs",
            responses: counted("queue purged")
        ) {
            .queue($0.key, .purge)
        },
        HTTPRoute(
            "queue.receive", .post, "/queue/{name}/receive", "Receive a job", query: receiveFields,
            responses: received
        ) { .queue($0.key, .receive(receiveOptions($0))) },
        HTTPRoute(
            "queue.stats", .get, "/queue/{name}/stats", "How much is in a queue",
            responses: [HTTPResponseSpec(200, "the statistics", QueueSchemas.statistics)],
            isShareable: true
        ) { .queues(.state, $0.key) },
        HTTPRoute(
            "queue.dead", .get, "/queue/{name}/dead", "List the dead letters", query: [afterJob],
            responses: [
                .ok(
                    "one page",
                    [
                        "queue": QueueSchemas.name,
                        "messages": QueueSchemas.deliveryList("The dead letters."), "next": .next,
                    ])
            ]
        ) { .queues(.dead(from: $0[afterJob] ?? 0), $0.key) },
        HTTPRoute(
            "queue.purgeDead", .delete, "/queue/{name}/dead", "Purge dead letters, 1000 at a time",
            responses: counted("dead letters purged")
        ) { .queue($0.key, .purgeDead) },
        HTTPRoute(
            "queue.requeue", .post, "/queue/{name}/dead/requeue",
            "Retry dead letters, 1000 at a time",
            responses: counted("messages sent again")
        ) { .queue($0.key, .revive) },
        HTTPRoute(
            "queue.list", .get, "/queues", "List the queues", query: [CommonFields.after],
            responses: [
                .ok(
                    "one page",
                    [
                        "queues": .array(QueueSchemas.statistics, "The queues, by name."),
                        "next": .next,
                    ])
            ]
        ) { .queues(.list, $0[CommonFields.after] ?? "") },
    ]

    private static func counted(_ status: String) -> [HTTPResponseSpec] {
        [
            .ok(
                "it is done",
                ["status": .status(status), "count": .integer("The number of jobs.")]
                    + QueueSchemas.home)
        ]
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

    private static let sent =
        [
            "status": .status("message produced"), "id": QueueSchemas.id,
            "duplicate": .boolean(
                "Nothing was added, because of `dedup` or `key`. `id` is the earlier job."
            ).optional,
            "replaced": .string("The ID of the waiting job that this one has replaced.").optional,
        ] + QueueSchemas.home

    private static func newMessage(_ request: RouteRequest) -> NewMessage {
        var message = NewMessage(request.data)
        (message.delay, message.at) = (request[delay], request[at])
        message.priority = request[QueueFields.priority]
        message.attempts = request[QueueFields.attempts]
        message.limit = request[QueueFields.limit]
        message.options = JobOptions(request)
        if let key = request[dedup] { message.deduplicationID = key }
        (message.jobKey, message.replaces) = (request[QueueFields.key] ?? "", request[replaces])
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
        .ok(
            "the job, or several",
            ["status": .status("message consumed", "messages consumed")]
                + QueueSchemas.delivery.optional
                + ["messages": QueueSchemas.deliveryList("The jobs, if `max` is above 1.").optional]
                + QueueSchemas.home),
        HTTPResponseSpec(404, "the queue is empty"),
    ]

    private static func receiveOptions(_ request: RouteRequest) -> ReceiveOptions {
        var options = ReceiveOptions()
        (options.count, options.wait) = (request[count], request[wait])
        options.visibility = request[QueueFields.visibility]
        options.isFinal = request[ack] != nil
        options.isProvisional = request[isProvisional] && options.wait > .zero
        return options
    }
}
