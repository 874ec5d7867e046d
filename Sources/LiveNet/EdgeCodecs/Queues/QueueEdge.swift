/// Queues over HTTP, below `/queue/{name}`, and the list of all at `/queues`.
///
/// ```
/// POST /queue/jobs      {"data": "resize 17.png"}   200 {"status": "message produced", "id": "8", ...}
/// GET  /queue/jobs?wait=20                          200 {"message": {"data": ...}, "receipt": "8-9", ...}
/// POST /queue/jobs/ack  {"receipt": "8-9"}          200 {"status": "message acknowledged", ...}
/// ```
public enum QueueEdge: ServiceEdge {
    public static var service: UInt8 { Queues.number }
    public static var name: String { "queue" }

    public static let routes = messageRoutes + jobRoutes + scheduleRoutes + sourceRoutes

    private static let messageRoutes = [
        HTTPRoute(
            "queue.send", .post, "/queue/{name}", "Send a message, any JSON object",
            [
                "delay": "nobody can receive it for so many seconds; 0 if missing",
                "at": "instead of delay: a time (RFC 3339), up to ten years ahead",
                "priority": "0 to 9; the highest are delivered first; 0 if missing",
                "dedup": "a second message with the same text here is not put in for 5 minutes",
                "attempts": "after so many deliveries it is a dead letter; 5 if missing",
                "limit": "refuse it if the queue has so many messages; 1000000 if missing",
                "keep": "once acknowledged, it stays for so many seconds; 0 if missing",
                "time_limit": "a delivery fails after so many seconds, even if it is extended",
                "backoff":
                    "seconds to wait after the first failure, doubled after each further one",
                "group": "the messages of a group are delivered one at a time, in order",
                "key":
                    "names the job until it is done, dead or canceled; another send is a duplicate",
                "replace":
                    "true: replaces the waiting job with this key, or follows the running one in its group",
            ], body: .data(#"{"data": "hello"}"#),
            responses: [
                HTTPResponseSpec(
                    200, "the message is in the queue",
                    #"{"status": "message produced", "id": "8", "queue": "jobs", "node": "node2"}"#),
                HTTPResponseSpec(429, "the queue is full"),
            ], request: send),
        HTTPRoute(
            "queue.take", .get, "/queue/{name}", "Receive a message", receiveParameters,
            responses: receiveResponses,
            request: receive),
        HTTPRoute(
            "queue.probe", .head, "/queue/{name}",
            "Check that the queue is available, without receiving a message",
            responses: [HTTPResponseSpec(200, "the queue is available", type: nil)]
        ) { .queues(.state, $0.key) },
        HTTPRoute("queue.purge", .delete, "/queue/{name}", "Purge all messages") {
            request throws(HTTPProblem) in
            // A client that names one message in the body must not purge all of them.
            try request.expectNoBody()
            return .queue(request.key, .purge)
        },
        HTTPRoute(
            "queue.receive", .post, "/queue/{name}/receive", "Receive a message", receiveParameters,
            responses: receiveResponses,
            request: receive),
        HTTPRoute(
            "queue.ack", .post, "/queue/{name}/ack", "The work on a message is done",
            body: .object(
                #"{"receipt": "8-9", "result": {"width": 640}, "result_dropped": false}"#),
            responses: receiptResponses, request: acknowledge),
        HTTPRoute(
            "queue.nack", .post, "/queue/{name}/nack", "Return a message to the queue",
            [
                "delay": "nobody can receive it for so many seconds; its backoff if missing",
                "refund": "true: this delivery does not count as an attempt",
            ],
            body: .object(
                """
                {"receipt": "8-9", "error": "no such file", "final": false, \
                "trace": "resize.py, line 12", "worker": "web-3:4711"}
                """),
            responses: receiptResponses, request: giveBack),
        HTTPRoute(
            "queue.extend", .post, "/queue/{name}/extend", "Extend the lease of a message",
            ["visibility": "seconds from now on; 30 if missing"],
            body: .object(#"{"receipt": "8-9", "progress": {"done": 3}}"#),
            responses: receiptResponses, request: extend),
        HTTPRoute("queue.stats", .get, "/queue/{name}/stats", "How much is in a queue") {
            .queues(.state, $0.key)
        },
        HTTPRoute(
            "queue.dead", .get, "/queue/{name}/dead", "Messages that were delivered too often",
            ["after": "begin with this message"]
        ) { request throws(HTTPProblem) in
            .queues(.dead(from: UInt64(try request.number("after", 0, 0...Int.max))), request.key)
        },
        HTTPRoute(
            "queue.purgeDead", .delete, "/queue/{name}/dead", "Purge dead letters, 1000 at a time"
        ) {
            request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .purgeDead)
        },
        HTTPRoute(
            "queue.requeue", .post, "/queue/{name}/dead/requeue",
            "Retry dead letters, 1000 at a time"
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .revive)
        },
        HTTPRoute(
            "queue.ackToken", .post, "/queue/ack/{ack_token}", "The work on a message is done",
            body: .ignored,
            responses: receiptResponses
        ) { request throws(HTTPProblem) in
            let parts = request.key.split(separator: "-", maxSplits: 2)
            guard parts.count == 3, let receipt = QueueReceipt(parts[0] + "-" + parts[1]),
                let queue = queue(ofTokenPart: parts[2])
            else {
                throw .invalid("ack_token", "It is the one that came with the message.")
            }
            return .queue(queue, .acknowledge([receipt]))
        },
        HTTPRoute("queue.list", .get, "/queues", "All queues", ["after": "begin with this name"]) {
            .queues(.list, $0["after"] ?? "")
        },
    ]

    private static let receiptResponses = [
        HTTPResponseSpec(200, "done", #"{"status": "message acknowledged", "queue": "jobs"}"#),
        HTTPResponseSpec(409, "the message is not yours any more"),
    ]
    private static let receiveResponses = [
        HTTPResponseSpec(
            200, "the message, or several",
            #"{"status": "message consumed", "message": {"data": "hello"}, "id": "8", "receipt": "8-9", "#
                + #""ack_token": "8-9-jobs", "deliveries": 1, "queue": "jobs", "node": "node2"}"#),
        HTTPResponseSpec(404, "the queue is empty"),
    ]
    private static let receiveParameters: KeyValuePairs<String, String> = [
        "wait": "how many seconds to wait for a message; 0 if missing",
        "visibility": "nobody else gets it for so many seconds; 30 if missing",
        "max": "receive up to so many at once, 1 to 100",
        "ack": "auto: the message is gone at once, also if the answer gets lost",
        "provisional":
            "true: a message that arrives during the wait is refunded unless extended in a second",
    ]

    // MARK: Requests

    private static func send(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        try request.parseObject("a JSON object, such as {\"data\": \"hello\"}")
        guard request.http.body.count <= 1 << 20 else {
            throw HTTPProblem(HTTPStatus(413), "Too large", "A message has at most 1 MiB.")
        }
        var message = NewMessage(request.http.body)
        message.delay = try request.seconds("delay", .zero, .zero...Queues.maxJobDelay)
        message.priority = try request.number("priority", 0, Queues.priorities)
        message.attempts = try request.number("attempts", message.attempts, Queues.attempts)
        message.limit = try request.number("limit", message.limit, 1...Queues.maxLimit)
        if let key = request["dedup"] {
            guard (1...TextRules.maximumName).contains(key.utf8.count) else {
                throw .invalid(
                    "dedup", "dedup has 1 to 255 bytes. Leave it out to allow duplicates.")
            }
            message.key = key
        }
        if !request.parameters.isEmpty {
            message.options = try jobOptions(request)
            try readKeyAndTime(request, into: &message)
        }
        return .queue(request.key, .send(message))
    }

    private static func receive(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        try request.expectNoBody()
        request.ignore("consistency", "index")
        var options = ReceiveOptions()
        options.count = try request.number("max", 1, 1...Queues.maxMessagesPerCommand)
        options.wait = try request.seconds("wait", .zero, .zero...Queues.maxWait)
        options.visibility = try visibility(request)
        switch request["ack"] {
        case "auto": options.isFinal = true
        case nil: break
        default: throw .invalid("ack", "ack must be auto, or omitted.")
        }
        let isProvisional = try request.flag("provisional")
        guard !isProvisional || !options.isFinal else {
            throw .invalid("provisional", "Send provisional or ack=auto, not both.")
        }
        options.isProvisional = isProvisional && options.wait > .zero
        return .queue(request.key, .receive(options))
    }

    static func visibility(_ request: RouteRequest) throws(HTTPProblem) -> Interval {
        try request.seconds(
            "visibility", .seconds(30), Queues.minVisibility...Queues.maxDelay)
    }

    static func receipt(_ request: RouteRequest) throws(HTTPProblem) -> QueueReceipt {
        try request.parseObject("{\"receipt\": \"...\"}")
        guard let text = request.reader.string("receipt"),
            let receipt = QueueReceipt(text.withoutSurroundingSpace[...])
        else {
            throw .invalid(
                "receipt",
                "Send {\"receipt\": \"...\"} with the receipt that came with the message.")
        }
        return receipt
    }

    // MARK: Answers

    public static func response(_ answer: ServiceMessage, in context: ResponseContext)
        -> HTTPResponse
    {
        let name = answer.key
        let home = NodeID.home(of: name, among: context.live)?.description
        func done(_ status: String, _ more: (inout JSONWriter) -> Void = { _ in }) -> HTTPResponse {
            .json {
                $0.field("status", status)
                more(&$0)
                $0.field("queue", name)
                $0.field("node", home)
            }
        }
        switch answer.answer(of: Queues.self) {
        case .sent(let message, let isRepeated)?:
            return done("message produced") {
                $0.field("id", "\(message)")
                if isRepeated { $0.field("duplicate", true) }
            }
        case .replaced(let message, let previous)?:
            return done("message produced") {
                $0.field("id", "\(message)")
                $0.field("replaced", "\(previous)")
            }
        case .full(let count)?:
            return HTTPProblem(
                HTTPStatus(429), "Queue is full", "\(name) has \(count) messages already."
            ).response
        case .received(let messages)? where context.request.receivesOne:
            return done("message consumed") { $0.fields(of: messages[0], in: name) }
        case .received(let messages)?:
            return done("messages consumed") {
                $0.field("messages", objects: messages) { $0.fields(of: $1, in: name) }
            }
        case .empty?:
            return HTTPProblem(.notFound, "Nothing to take", "Queue is empty").response
        case .acknowledged?: return done("message acknowledged")
        case .givenBack?: return done("message given back")
        case .extended?: return done("message kept")
        case .stale?:
            return HTTPProblem(
                .conflict, "Stale receipt",
                "The message is not yours any more: its visibility timeout or time limit expired, or it was "
                    + "acknowledged or canceled."
            ).response
        case .revived(let count)?: return done("messages sent again") { $0.field("count", count) }
        case .purged(let count)?:
            let isAll = context.request.command(to: Queues.self) == .purge
            return done(isAll ? "queue purged" : "dead letters purged") { $0.field("count", count) }
        case .state(let view)?:
            return .json {
                $0.field("queue", name)
                $0.fields(of: view)
                $0.field("node", home)
            }
        case .list(let queues, let next)?:
            return .json {
                $0.field("queues", objects: queues) {
                    $0.field("queue", $1.name)
                    $0.fields(of: $1.view)
                    $0.field("node", NodeID.home(of: $1.name, among: context.live)?.description)
                }
                $0.field("next", next)
            }
        case let other?: return jobResponse(other, in: name, to: context.request)
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    /// The responses about jobs, dead letters, schedules, sources and settings.
    private static func jobResponse(
        _ answer: QueueAnswer, in name: String, to request: ServiceMessage
    ) -> HTTPResponse {
        let (kind, id) = request.queueItem
        let isKey = kind == "key"
        func done(_ status: String, _ state: JobState? = nil) -> HTTPResponse {
            .json {
                $0.field("status", status)
                $0.field(isKey ? "key" : "id", id)
                if let state { $0.field("state", state.name) }
                $0.field("queue", name)
            }
        }
        switch answer {
        case .job(let job, let now): return .json { $0.fields(of: job, in: name, at: now) }
        case .jobs(let jobs, let next, let now):
            return .json {
                $0.field("queue", name)
                $0.field("messages", objects: jobs) { $0.fields(of: $1, in: name, at: now) }
                $0.field("next", next.map { "\($0)" })
            }
        case .dead(let messages, let next):
            return .json {
                $0.field("queue", name)
                $0.field("messages", objects: messages) { $0.fields(of: $1, in: name) }
                $0.field("next", next.map { "\($0)" })
            }
        case .notFound:
            let detail = "\(name) has no \(isKey ? "unfinished job with the key" : kind) \(id)."
            return HTTPProblem(.notFound, "No such \(isKey ? "job" : kind)", detail).response
        case .canceled(let state): return done("message canceled", state)
        case .retried: return done("message sent again")
        case .notDead(let state):
            return HTTPProblem(.conflict, "Not a dead letter", "Job \(id) is \(state.name).")
                .response
        case .settings(let settings):
            return .json {
                $0.field("queue", name)
                $0.fields(of: settings)
            }
        case .schedule(let schedule): return .json { $0.fields(of: schedule, in: name) }
        case .schedules(let schedules, let next):
            return .json {
                $0.field("queue", name)
                $0.field("schedules", objects: schedules) { $0.fields(of: $1, in: name) }
                $0.field("next", next)
            }
        case .unscheduled: return done("schedule deleted")
        case .source, .sources, .notModerator: return sourceResponse(answer, in: name)
        case .sourceDeleted: return done("source deleted")
        case .tooMany where kind == "source": return tooManySources.response
        case .tooMany where kind == "job":
            let detail = "\(Queues.maxWatchersPerJob) requests already wait for job \(id)."
            return HTTPProblem(HTTPStatus(429), "Too many waits", detail).response
        case .tooMany:
            let detail = "A cluster has up to \(Queues.maxSchedules), shared by all callers."
            return HTTPProblem(HTTPStatus(429), "Too many schedules", detail).response
        case .tooFrequent(let limit): return tooFrequent(callerLimit: limit).response
        default: return HTTPProblem(.outcomeUnknown).response
        }
    }
}

extension ServiceMessage {
    /// The job, schedule or source that a command or query names.
    fileprivate var queueItem: (kind: String, id: String) {
        switch (command(to: Queues.self), isQuery ? try? QueueQuery(decoding: body) : nil) {
        case (.cancelJob(let id)?, _), (.retryJob(let id)?, _), (.awaitJob(let id, _)?, _),
            (_, .job(let id)?):
            ("job", "\(id)")
        case (.schedule(let id, _, _, _)?, _), (.unschedule(let id)?, _), (_, .schedule(let id)?):
            ("schedule", id)
        case (.cancelNamed(let name)?, _), (_, .named(let name)?): ("key", name)
        case (.putSource(let id, _, _, _)?, _), (.deleteSource(let id, _)?, _),
            (_, .source(let id)?):
            ("source", id)
        default: ("", "")
        }
    }

    /// True for a lookup that waits. It goes through the log, but changes no job.
    var awaitsJob: Bool {
        if case .awaitJob? = command(to: Queues.self) { true } else { false }
    }

    /// True for a receive command that requests a single message.
    fileprivate var receivesOne: Bool {
        if case .receive(let options)? = command(to: Queues.self) {
            options.count == 1
        } else {
            false
        }
    }
}

extension QueueReceipt {
    /// The form that clients see, such as `8-9`.
    var text: String { "\(message)-\(delivery)" }

    /// Parses the form of `text`.
    init?(_ text: Substring) {
        let (bytes, separator) = (text.utf8, UInt8(ascii: "-"))
        guard let index = bytes.firstIndex(of: separator), bytes.lastIndex(of: separator) == index,
            let message = UInt64(text[..<index]),
            let delivery = UInt64(text[bytes.index(after: index)...])
        else { return nil }
        self.init(message: message, delivery: delivery)
    }
}

extension JSONWriter {
    fileprivate mutating func fields(of message: Delivery, in queue: String) {
        field("message", stored: message.body)
        field("id", "\(message.receipt.message)")
        if message.receipt.delivery > 0 {
            field("receipt", message.receipt.text)
            field("ack_token", "\(message.receipt.text)-\(tokenPart(queue))")
        }
        field("deliveries", message.count)
        if message.isProvisional { field("provisional", true) }
        if let details = message.details { fields(of: details) }
    }

    fileprivate mutating func fields(of view: QueueView) {
        field("depth", view.ready)
        field("in_flight", view.taken)
        field("delayed", view.delayed)
        field("dead_letters", view.dead)
        field("waiting_consumers", view.waiting)
        field("oldest_age", seconds: view.oldest)
        field("bytes", view.bytes)
        field("oldest_ready_age", seconds: view.oldestReady)
        field("done", view.done)
        fields(of: view.settings)
        field("schedules", view.schedules)
        field("sources", view.sources)
        field("sent_total", view.totals.sent)
        field("completed_total", view.totals.completed)
        field("failed_total", view.totals.failed)
    }
}

/// Escapes a queue name for an ack token, such that percent-encoding leaves it unchanged: `a:b`
/// becomes `a~3Ab`.
private func tokenPart(_ queue: String) -> String {
    escaped(queue, by: "~")
}

private func queue(ofTokenPart part: Substring) -> String? {
    try? HTTPTarget(String(part.replacing("~", with: "%"))).segments.first
}

/// Percent-encodes a string as one path segment.
public func pathSegment(_ text: String) -> String { escaped(text, by: "%") }

/// Replaces `escape`, and each byte that is not unreserved in a URL (RFC 3986, 2.3), with `escape`
/// and two hexadecimal digits.
private func escaped(_ text: String, by escape: Unicode.Scalar) -> String {
    func isPlain(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E: byte != escape.value
        default: false
        }
    }
    guard !text.utf8.allSatisfy(isPlain) else { return text }
    return text.utf8.map { byte in
        isPlain(byte)
            ? String(UnicodeScalar(byte))
            : "\(escape)" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
    }.joined()
}
