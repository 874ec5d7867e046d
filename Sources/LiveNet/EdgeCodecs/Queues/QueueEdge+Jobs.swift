/// Single jobs over HTTP, below `/queue/{name}/messages`, and what workers report about them.
extension QueueEdge {
    static let jobRoutes = [
        HTTPRoute(
            "queue.jobs", .get, "/queue/{name}/messages", "List the jobs in one state",
            [
                "state": "ready, delayed, active, dead or done; ready if missing",
                "after": "only jobs with a greater ID; pass the next of the previous page",
                "limit": "at most so many, 1 to 100; 50 if missing",
            ],
            responses: [
                HTTPResponseSpec(
                    200, "one page, in order of ID",
                    #"{"queue": "jobs", "messages": [\#(jobExample)], "next": null}"#)
            ], request: list),
        HTTPRoute(
            "queue.job", .get, "/queue/{name}/messages/{id}", "Look up a job",
            ["wait": "how many seconds to wait for the job to end; 0 if missing"],
            responses: [
                HTTPResponseSpec(200, "the job", jobExample), unknownJob,
                HTTPResponseSpec(429, "too many requests wait for this job"),
            ], request: lookUp),
        HTTPRoute(
            "queue.cancel", .delete, "/queue/{name}/messages/{id}", "Cancel a job",
            responses: [
                HTTPResponseSpec(
                    200, "the job is gone; state is the one it had",
                    #"{"status": "message canceled", "id": "8", "state": "ready", "queue": "jobs"}"#
                ), unknownJob,
            ]
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .cancelJob(try jobID(request)))
        },
        HTTPRoute(
            "queue.retry", .post, "/queue/{name}/messages/{id}/retry", "Retry a dead letter",
            responses: [
                HTTPResponseSpec(
                    200, "the job has all its attempts again",
                    #"{"status": "message sent again", "id": "8", "queue": "jobs"}"#), unknownJob,
                HTTPResponseSpec(409, "the job is not a dead letter"),
            ]
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .retryJob(try jobID(request)))
        },
        HTTPRoute(
            "queue.jobByKey", .get, "/queue/{name}/keys/{key}",
            "Look up the unfinished job with a key, or its successor if it has one",
            responses: [HTTPResponseSpec(200, "the job", jobExample), unknownKey]
        ) { .queues(.named($0.item), $0.key) },
        HTTPRoute(
            "queue.cancelByKey", .delete, "/queue/{name}/keys/{key}",
            "Cancel the unfinished job with a key, and its successor",
            responses: [
                HTTPResponseSpec(
                    200, "the job is gone; state is the one it had",
                    #"{"status": "message canceled", "key": "ticket/7", "state": "delayed", "#
                        + #""queue": "jobs"}"#), unknownKey,
            ]
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .cancelNamed(request.item))
        },
    ]

    private static let unknownJob = HTTPResponseSpec(404, "there is no such job, or it is gone")
    private static let unknownKey = HTTPResponseSpec(404, "no unfinished job has this key")
    private static let jobExample = """
        {"id": "8", "queue": "jobs", "state": "delayed", "message": {"file": "cat.png"}, \
        "deliveries": 1, "attempts": 5, "priority": 0, "group": null, "schedule": null, \
        "scheduled_at": null, "age": 12.5, "started_ago": 3.1, "finished_ago": null, \
        "due_in": 26.9, "error": "no such file", "progress": null, "result": null, \
        "history": [{"delivery": 1, "ago": 3.1, "outcome": "failed", "error": "no such file"}]}
        """

    // MARK: Lookups

    private static func jobID(_ request: RouteRequest) throws(HTTPProblem) -> UInt64 {
        guard let id = UInt64(request.item) else {
            throw .invalid("id", "A job's ID is the number that came with it, such as 8.")
        }
        return id
    }

    private static func lookUp(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let id = try jobID(request)
        let wait = try request.seconds("wait", .zero, .zero...Queues.maxWait)
        guard wait > .zero, request["index"] == nil else { return .queues(.job(id), request.key) }
        request.ignore("consistency")
        return .queue(request.key, .awaitJob(id, wait: wait))
    }

    private static func list(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let name = request["state"] ?? "ready"
        guard let state = JobState.allCases.first(where: { $0.name == name }), state != .canceled
        else { throw .invalid("state", "state must be ready, delayed, active, dead or done.") }
        let after = request["after"] == "" ? 0 : try request.number("after", 0, 0...Int.max)
        let limit = try request.number("limit", 50, 1...Queues.maxPageCount)
        return .queues(.jobs(state, after: UInt64(after), limit: limit), request.key)
    }

    // MARK: Options

    static func jobOptions(_ request: RouteRequest) throws(HTTPProblem) -> JobOptions {
        var options = JobOptions()
        options.keep = try request.seconds("keep", .zero, .zero...Queues.maxKeep)
        options.timeLimit = try request.seconds(
            "time_limit", .zero, Queues.minVisibility...Queues.maxDelay)
        options.backoff = try request.seconds("backoff", .zero, .zero...Queues.maxDelay)
        if let group = request["group"] {
            guard TextRules.hasValidNameLength(group) else {
                throw .invalid("group", "group has 1 to 255 bytes. Leave it out for no group.")
            }
            options.group = group
        }
        return options
    }

    static func readKeyAndTime(_ request: RouteRequest, into message: inout NewMessage)
        throws(HTTPProblem)
    {
        if let name = request["key"] {
            guard TextRules.hasValidNameLength(name) else {
                throw .invalid("key", "key has 1 to 255 bytes. Leave it out for no key.")
            }
            message.name = name
        }
        message.replaces = try request.flag("replace")
        guard !message.replaces || !message.name.isEmpty else {
            throw .invalid("replace", "replace needs a key.")
        }
        message.at = try time("at", request)
        guard message.at == nil || request["delay"] == nil else {
            throw .invalid("at", "Send at or delay, not both.")
        }
    }

    // MARK: Reports of workers

    /// A result that cannot be stored is dropped, so that it never fails the acknowledgment.
    static func acknowledge(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let receipt: QueueReceipt
        do throws(HTTPProblem) {
            receipt = try self.receipt(request)
        } catch {
            guard let receipt = Self.receipt(besideUnreadableResult: request.http.body) else {
                throw error
            }
            return .queue(request.key, .complete(receipt, result: nil))
        }
        guard let result = request.reader.nonNullText("result") else {
            let isDropped = try request.reader.flag("result_dropped")
            return .queue(
                request.key, isDropped ? .complete(receipt, result: nil) : .acknowledge([receipt]))
        }
        let fits = result.count <= Queues.maxResultBytes && JSONSyntax.isValue(result)
        return .queue(request.key, .complete(receipt, result: fits ? result : nil))
    }

    /// The receipt of a body whose result is nested too deeply or is not valid Unicode.
    private static func receipt(besideUnreadableResult body: [UInt8]) -> QueueReceipt? {
        var outline: [UInt8] = []
        var (depth, isInString, isEscaped) = (0, false, false)
        for byte in body {
            let isOpening = !isInString && (byte == UInt8(ascii: "{") || byte == UInt8(ascii: "["))
            let isClosing = !isInString && (byte == UInt8(ascii: "}") || byte == UInt8(ascii: "]"))
            if isClosing { depth -= 1 }
            // Nested arrays and objects become empty.
            if depth <= 1 { outline.append(byte) }
            if isOpening { depth += 1 }
            if byte == UInt8(ascii: "\""), !isEscaped { isInString.toggle() }
            isEscaped = isInString && !isEscaped && byte == UInt8(ascii: "\\")
        }
        guard let members = RequestParameter.all(in: outline),
            members.map(\.name).sorted() == ["receipt", "result"]
        else { return nil }
        return members.first { $0.name == "receipt" }.flatMap { QueueReceipt($0.text[...]) }
    }

    static func giveBack(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let delay = try request.seconds("delay", .zero, .zero...Queues.maxJobDelay)
        let receipt = try receipt(request)
        let reader = request.reader
        let isFinal = try reader.flag("final")
        if try request.flag("refund") {
            guard !isFinal else { throw .invalid("final", "Send final or refund, not both.") }
            return .queue(request.key, .refund(receipt, delay: delay))
        }
        func text(_ key: StaticString) -> [UInt8]? { reader.bytes(key) ?? reader.nonNullText(key) }
        var failure = JobFailure(isFinal: isFinal)
        failure.error = text("error").map { truncated($0, to: Queues.maxErrorBytes) }
        failure.worker = text("worker").map { truncated($0, to: TextRules.maximumName) }
        failure.trace = text("trace").map(shortenedTrace)
        let hasDelay = request["delay"] != nil
        // A plain `giveBack` cannot tell a delay of 0 from none, which means the job's backoff.
        guard failure != JobFailure() || hasDelay && delay == .zero else {
            return .queue(request.key, .giveBack(receipt, delay: delay))
        }
        if hasDelay { failure.delay = delay }
        return .queue(request.key, .fail(receipt, failure))
    }

    /// Cuts valid UTF-8 to a size, without splitting a scalar.
    private static func truncated(_ bytes: [UInt8], to limit: Int) -> String {
        var end = min(bytes.count, limit)
        while end < bytes.count, UTF8.isContinuation(bytes[end]) { end -= 1 }
        return String(decoding: bytes[..<end], as: UTF8.self)
    }

    /// Cuts the middle out of valid UTF-8 that is too long for a trace. Languages differ in which end
    /// has the place of the error.
    public static func shortenedTrace(_ bytes: [UInt8]) -> String {
        guard bytes.count > Queues.maxTraceBytes else {
            return String(decoding: bytes, as: UTF8.self)
        }
        let gap = "\n[...]\n"
        let half = (Queues.maxTraceBytes - gap.utf8.count) / 2
        let end = bytes.suffix(half).drop(while: UTF8.isContinuation)
        return truncated(bytes, to: half) + gap + String(decoding: end, as: UTF8.self)
    }

    static func extend(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let (receipt, time) = (try receipt(request), try visibility(request))
        guard let progress = request.reader.nonNullText("progress") else {
            return .queue(request.key, .extend(receipt, time))
        }
        guard progress.count <= Queues.maxProgressBytes else {
            throw HTTPProblem(HTTPStatus(413), "Too large", "progress has at most 4 KiB.")
        }
        return .queue(request.key, .report(receipt, time, progress: progress))
    }
}

extension String {
    /// The text without the spaces and line ends that a file or a pipe leaves around it.
    public var withoutSurroundingSpace: String {
        func isText(_ byte: UInt8) -> Bool { byte != 0x20 && !(0x09...0x0D).contains(byte) }
        guard let first = utf8.firstIndex(where: isText), let last = utf8.lastIndex(where: isText)
        else { return "" }
        return String(decoding: utf8[first...last], as: UTF8.self)
    }
}

extension JSONReader {
    /// A Boolean member; false if it is missing or null.
    fileprivate func flag(_ key: StaticString) throws(HTTPProblem) -> Bool {
        guard let value = nonNullText(key) == nil ? false : bool(key) else {
            throw .invalid("\(key)", "\(key) must be true or false.")
        }
        return value
    }

    /// Like `text`, but nil for null, too.
    func nonNullText(_ key: StaticString) -> [UInt8]? {
        let kind = kind(key)
        return kind == .missing || kind == .null ? nil : text(key)
    }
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
