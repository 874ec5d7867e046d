import LiveCodecs
import Protocols

/// What workers report about the jobs that they have received.
extension QueueEdge {
    static let reportRoutes = [
        HTTPRoute(
            "queue.ack", .post, "/queue/{name}/ack", "Acknowledge that a job is done",
            body: .object(
                [QueueFields.receipt, result, isResultDropped, requiresResult],
                example: #"{"receipt": "8-9", "result": {"width": 640}}"#, repair: droppingResult),
            echoes: deliveries,
            responses: [
                .ok("it is recorded", acknowledged), stale,
                HTTPResponseSpec(
                    422,
                    "the result of a job with `keep` can never be stored, so the job is a dead letter; or the Idempotency-Key came with another request"
                ),
            ],
            isShareable: true
        ) { request in
            let receipt = request[QueueFields.receipt]
            let isDropped = request[isResultDropped]
            if let result = request[result] {
                return .queue(request.key, .complete(receipt, result: result))
            }
            return .queue(
                request.key, isDropped ? .complete(receipt, result: nil) : .acknowledge([receipt]))
        },
        HTTPRoute(
            "queue.ackMany", .post, "/queue/{name}/acks",
            "Acknowledge several jobs, each by itself",
            body: .object([receipts], example: #"{"receipts": ["8-9", "10-11"]}"#),
            responses: [.ok("each receipt has an outcome", acknowledgedEach)], isShareable: true
        ) { .queue($0.key, .acknowledgeEach($0[receipts])) },
        HTTPRoute(
            "queue.nack", .post, "/queue/{name}/nack", "Return a job to the queue",
            query: [retryDelay, refund],
            body: .object(
                [QueueFields.receipt, error, isFinal, trace, worker],
                example: #"{"receipt": "8-9", "error": "no such file"}"#),
            echoes: deliveries, responses: [.ok("it is recorded", givenBack), stale],
            isShareable: true
        ) { .queue($0.key, giveBack($0)) },
        HTTPRoute(
            "queue.extend", .post, "/queue/{name}/extend", "Extend the lease of a job",
            query: [leaseDuration, CommonFields.shorten],
            body: .object(
                [QueueFields.receipt, progress, isBlocked],
                example: #"{"receipt": "8-9", "progress": {"done": 3}}"#),
            echoes: deliveries, responses: [.ok("it is recorded", extended), stale]
        ) { request in
            let receipt = request[QueueFields.receipt]
            let renewal = JobRenewal(
                duration: request[leaseDuration], mayShorten: request[CommonFields.shorten],
                progress: request[progress], isBlocked: request[isBlocked])
            return .queue(
                request.key,
                renewal.isExact ? renewal.exactCommand(for: receipt) : .renew(receipt, renewal))
        },
        HTTPRoute(
            "queue.ackToken", .post, "/queue/ack/{ack_token}",
            "Acknowledge a job, as clients of older systems do",
            path: [ackToken], body: .ignored,
            responses: [.ok("it is recorded", acknowledged), stale]
        ) { $0[ackToken] },
    ]

    static let acknowledged = reported("message acknowledged")
    static let givenBack = reported("message given back")
    static let extended = reported("message kept")
    private static let deliveries = [QueueShapes.delivery.schema]
    private static let stale = HTTPResponseSpec(409, "the job is not yours any more")
    static let resultNotStored = HTTPProblem(
        HTTPStatus(422), "Result not stored",
        "The job has keep, and its result exceeds \(Queues.maxResultBytes >> 20) MiB, is nested too deeply or is not JSON. "
            + "The job is now a dead letter, unless this was one of several operations of a batch.")

    static let acknowledgedEach = Shape<(home: Home, outcomes: [Bool])> {
        $0.status("receipts processed")
        $0.custom(
            "outcomes",
            .array(
                .choice(["acknowledged", "stale"]),
                "One for each receipt, in order. `stale` means that the job is not yours any more. It does not stop a batch."
            )
        ) { answer, json in
            json.list(answer.outcomes) { $0.append(literal: $1 ? #""acknowledged""# : #""stale""#) }
        }
        $0.include(QueueShapes.home) { $0.home }
    }

    private static func reported(_ status: String) -> Shape<Home> {
        Shape {
            $0.status(status)
            $0.include(QueueShapes.home) { $0 }
        }
    }

    private static let receipts = Field(
        required: "receipts",
        .list(of: QueueFields.receiptType, 1...Queues.maxMessagesPerCommand),
        "The deliveries whose jobs are done, and have no result.")
    /// A result that cannot be stored is nil. What that means for the job depends on its `keep`.
    private static let result = Field(
        "result",
        FieldType<[UInt8]?>(.any, "a JSON value") { raw in
            (try? raw.json()).flatMap { $0.count <= Queues.maxResultBytes ? $0 : nil }
        },
        "The job's result, of up to \(Queues.maxResultBytes >> 20) MiB. If the job has `keep` and the cluster has no room, the status is 507 and the job stays leased."
    )
    private static let isResultDropped = Field(
        "result_dropped", .boolean, default: false,
        "The worker had a result, but could not send it. A job with `keep` becomes a dead letter.")
    /// The libraries of 1.3.0 send it with each result.
    private static let requiresResult = Field("require_result", .boolean, "")
    private static let leaseDuration = Field(
        "visibility", .seconds(Queues.minVisibility...Queues.maxDelay),
        "The lease: seconds from now during which no other worker gets the job. By default, the last duration of this delivery."
    )
    private static let isBlocked = Field(
        "blocked", .boolean, default: false,
        "The worker waits for room. `time_limit` does not shorten this lease, and counts again from now."
    ).excludes(progress)
    private static let retryDelay = Field(
        "delay", .seconds(.zero...Queues.maxJobDelay),
        "Seconds before the job becomes available again, instead of its own pause.")
    private static let refund = Field(
        "refund", .boolean, default: false, "This delivery does not count as an attempt.")
    private static let isFinal = Field(
        "final", .boolean, default: false, "Makes the job a dead letter at once."
    ).excludes(refund)
    private static let error = text("error", cutTo: Queues.maxErrorBytes, "Why the job failed")
    private static let worker = text(
        "worker", cutTo: TextRules.maximumName, "The worker's host and process")
    private static let trace = Field(
        "trace", .label.map { text, _ in shortenedTrace(Array(text.utf8)) },
        "The stack trace. Above \(Queues.maxTraceBytes >> 10) KiB, its middle is cut out.")
    private static let progress = Field(
        "progress", .json(maxBytes: Queues.maxProgressBytes),
        "How far the job has come, for those who look it up.")
    private static let ackToken = Field(
        required: "ack_token",
        FieldType<ServiceMessage>.parsed("the one that came with the job", example: "8-9-jobs") {
            token in delivery(in: token).map { .queue($0.queue, .acknowledge([$0.receipt])) }
        }, "The `ack_token` of a delivery.")

    private static func delivery(in token: String) -> (queue: String, receipt: QueueReceipt)? {
        let parts = token.split(separator: "-", maxSplits: 2)
        guard parts.count == 3, let receipt = QueueReceipt("\(parts[0])-\(parts[1])"),
            let queue = try? HTTPTarget(String(parts[2].replacing("~", with: "%"))).segments.first
        else { return nil }
        return (queue, receipt)
    }

    /// The job whose handler makes a request to any service.
    static func job(in fields: HTTPFields) throws(HTTPProblem) -> JobLease? {
        guard let token = fields["parley-job"] else { return nil }
        guard let (queue, receipt) = delivery(in: token), TextRules.hasValidNameLength(queue) else {
            throw .invalid("Parley-Job", "Parley-Job must be the ack_token that came with the job.")
        }
        return JobLease(queue: queue, message: receipt.message, delivery: receipt.delivery)
    }

    private static func text(_ name: String, cutTo limit: Int, _ description: String) -> Field<
        String?
    > {
        Field(
            name, .label.map { text, _ in String(truncating: Array(text.utf8), to: limit) },
            "\(description), cut to \(limit) bytes.")
    }

    private static func giveBack(_ request: RouteRequest) -> QueueCommand {
        let receipt = request[QueueFields.receipt]
        let delay = request[retryDelay]
        var failure = JobFailure(isFinal: request[isFinal])
        guard !request[refund] else { return .refund(receipt, delay: delay ?? .zero) }
        failure.error = request[error]
        failure.worker = request[worker]
        failure.trace = request[trace]
        // A plain `giveBack` cannot tell a delay of 0 from none, which means the job's backoff.
        guard failure != JobFailure() || delay == .zero else {
            return .giveBack(receipt, delay: delay ?? .zero)
        }
        failure.delay = delay
        return .fail(receipt, failure)
    }

    /// Drops a result that is nested too deeply or is not JSON, as with Python's `NaN`.
    private static func droppingResult(_ body: [UInt8]) -> [UInt8]? {
        var outline: [UInt8] = []
        var depth = 0
        var isInString = false
        var isEscaped = false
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
            members.contains(where: { $0.name == "result" })
        else { return nil }
        return JSONWriter.object { writer in
            writer.field("result_dropped", true)
            for member in members where !["result", "result_dropped"].contains(member.name) {
                writer.key(member.name)
                writer.raw(member.value)
            }
        }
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
        return String(truncating: bytes, to: half) + gap + String(decoding: end, as: UTF8.self)
    }
}
