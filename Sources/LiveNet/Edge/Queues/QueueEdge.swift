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

    public static let routes = [
        HTTPRoute(
            "queue.send", .post, "/queue/{name}", "Send a message, any JSON object",
            [
                "delay": "nobody can take it for so many seconds; 0 if missing",
                "priority": "0 to 9; the highest are taken first; 0 if missing",
                "dedup": "a second message with the same text here is not put in for 5 minutes",
                "attempts": "after so many deliveries it is a dead letter; 5 if missing",
                "limit": "refuse it if the queue has so many messages; 1000000 if missing",
            ], body: .data(#"{"data": "hello"}"#),
            answers: [
                HTTPAnswerForm(
                    200, "the message is in the queue",
                    #"{"status": "message produced", "id": "8", "queue": "jobs", "node": "node2"}"#),
                HTTPAnswerForm(429, "the queue is full"),
            ], request: send),
        HTTPRoute(
            "queue.take", .get, "/queue/{name}", "Take a message", takeParameters,
            answers: takeAnswers,
            request: take),
        HTTPRoute(
            "queue.probe", .head, "/queue/{name}", "See that the queue can be asked; takes nothing",
            answers: [HTTPAnswerForm(200, "it can", type: nil)]
        ) { .queues(.state, $0.key) },
        HTTPRoute("queue.purge", .delete, "/queue/{name}", "Remove all messages") {
            asked throws(HTTPProblem) in
            // A client that names one message in the body must not purge all of them.
            try asked.expectNoBody()
            return .queue(asked.key, .purge)
        },
        HTTPRoute(
            "queue.receive", .post, "/queue/{name}/receive", "Take a message", takeParameters,
            answers: takeAnswers,
            request: take),
        HTTPRoute(
            "queue.ack", .post, "/queue/{name}/ack", "The work on a message is done",
            body: receiptExample,
            answers: receiptAnswers
        ) { asked throws(HTTPProblem) in .queue(asked.key, .acknowledge([try receipt(asked)])) },
        HTTPRoute(
            "queue.nack", .post, "/queue/{name}/nack", "Give a message back",
            [
                "delay": "nobody can take it for so many seconds; 0 if missing",
                "refund": "true: this delivery does not count as an attempt",
            ],
            body: receiptExample, answers: receiptAnswers
        ) { asked throws(HTTPProblem) in
            let delay = try asked.seconds("delay", .zero, .zero...Queues.longestDelay)
            let (receipt, isRefunded) = (try receipt(asked), try asked.flag("refund"))
            return .queue(
                asked.key,
                isRefunded ? .refund(receipt, delay: delay) : .giveBack(receipt, delay: delay))
        },
        HTTPRoute(
            "queue.extend", .post, "/queue/{name}/extend", "Keep a message for longer",
            ["visibility": "seconds from now on; 30 if missing"], body: receiptExample,
            answers: receiptAnswers
        ) { asked throws(HTTPProblem) in
            .queue(asked.key, .extend(try receipt(asked), try visibility(asked)))
        },
        HTTPRoute("queue.stats", .get, "/queue/{name}/stats", "How much is in a queue") {
            .queues(.state, $0.key)
        },
        HTTPRoute(
            "queue.dead", .get, "/queue/{name}/dead", "Messages that were delivered too often",
            ["after": "begin with this message"]
        ) { asked throws(HTTPProblem) in
            .queues(.dead(from: UInt64(try asked.number("after", 0, 0...Int.max))), asked.key)
        },
        HTTPRoute(
            "queue.purgeDead", .delete, "/queue/{name}/dead", "Remove dead letters, 1000 at a time"
        ) {
            asked throws(HTTPProblem) in
            try asked.expectNoBody()
            return .queue(asked.key, .purgeDead)
        },
        HTTPRoute(
            "queue.requeue", .post, "/queue/{name}/dead/requeue",
            "Send dead letters again, 1000 at a time"
        ) { asked throws(HTTPProblem) in
            try asked.expectNoBody()
            return .queue(asked.key, .revive)
        },
        HTTPRoute(
            "queue.ackToken", .post, "/queue/ack/{ack_token}", "The work on a message is done",
            body: .unread,
            answers: receiptAnswers
        ) { asked throws(HTTPProblem) in
            let parts = asked.key.split(separator: "-", maxSplits: 2)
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

    private static let receiptExample = HTTPBody.object(#"{"receipt": "8-9"}"#)
    private static let receiptAnswers = [
        HTTPAnswerForm(200, "done", #"{"status": "message acknowledged", "queue": "jobs"}"#),
        HTTPAnswerForm(409, "the message is not yours any more"),
    ]
    private static let takeAnswers = [
        HTTPAnswerForm(
            200, "the message, or several",
            #"{"status": "message consumed", "message": {"data": "hello"}, "id": "8", "receipt": "8-9", "#
                + #""ack_token": "8-9-jobs", "deliveries": 1, "queue": "jobs", "node": "node2"}"#),
        HTTPAnswerForm(404, "the queue is empty"),
    ]
    private static let takeParameters: KeyValuePairs<String, String> = [
        "wait": "how many seconds to wait for a message; 0 if missing",
        "visibility": "nobody else gets it for so many seconds; 30 if missing",
        "max": "take up to so many at once, 1 to 100",
        "ack": "auto: the message is gone at once, also if the answer gets lost",
    ]

    // MARK: Requests

    private static func send(_ asked: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        try asked.parseObject("a JSON object, such as {\"data\": \"hello\"}")
        guard asked.request.body.count <= 1 << 20 else {
            throw HTTPProblem(HTTPStatus(413), "Too large", "A message has 1 MiB at the most.")
        }
        var message = NewMessage(asked.request.body)
        message.delay = try asked.seconds("delay", .zero, .zero...Queues.longestDelay)
        message.priority = try asked.number("priority", 0, 0...9)
        message.attempts = try asked.number("attempts", message.attempts, 1...1_000)
        message.limit = try asked.number("limit", message.limit, 1...Queues.longestQueue)
        if let key = asked["dedup"] {
            guard (1...TextRules.maximumName).contains(key.utf8.count) else {
                throw .invalid(
                    "dedup", "dedup has 1 to 255 bytes. Leave it out to allow duplicates.")
            }
            message.key = key
        }
        return .queue(asked.key, .send(message))
    }

    private static func take(_ asked: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        try asked.expectNoBody()
        asked.ignore("consistency", "index")
        var wish = QueueWish()
        wish.count = try asked.number("max", 1, 1...Queues.mostAtOnce)
        wish.wait = try asked.seconds("wait", .zero, .zero...Queues.longestWait)
        wish.visibility = try visibility(asked)
        switch asked["ack"] {
        case "auto": wish.isFinal = true
        case nil: break
        default: throw .invalid("ack", "ack can be auto, or is left out.")
        }
        return .queue(asked.key, .receive(wish))
    }

    private static func visibility(_ asked: RouteRequest) throws(HTTPProblem) -> Interval {
        try asked.seconds(
            "visibility", .seconds(30), Queues.shortestVisibility...Queues.longestDelay)
    }

    private static func receipt(_ asked: RouteRequest) throws(HTTPProblem) -> QueueReceipt {
        try asked.parseObject("{\"receipt\": \"...\"}")
        guard let text = asked.reader.string("receipt"), let receipt = QueueReceipt(text[...])
        else {
            throw .invalid(
                "receipt",
                "Send {\"receipt\": \"...\"} with the receipt that came with the message.")
        }
        return receipt
    }

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        let name = message.key
        func about(_ receipts: [QueueReceipt], _ action: String, _ field: String, _ time: Interval?)
            -> HTTPRequest?
        {
            guard receipts.count == 1 else { return nil }
            return HTTPRequest(
                .post, "queue", name, action, query: [field: time.map(secondsText)],
                body: Array("{\"receipt\":\"\(receipts[0].text)\"}".utf8))
        }
        switch message.command(to: Queues.self) {
        case .send(let new)?:
            return HTTPRequest(
                .post, "queue", name,
                query: [
                    "delay": secondsText(new.delay), "priority": "\(new.priority)",
                    "dedup": new.key.unlessEmpty, "attempts": "\(new.attempts)",
                    "limit": "\(new.limit)",
                ], body: new.body)
        case .receive(let wish)?:
            return HTTPRequest(
                .post, "queue", name, "receive",
                query: [
                    "wait": secondsText(wish.wait), "visibility": secondsText(wish.visibility),
                    "max": "\(wish.count)", "ack": wish.isFinal ? "auto" : nil,
                ])
        case .acknowledge(let receipts)?: return about(receipts, "ack", "", nil)
        case .giveBack(let receipt, let delay)?: return about([receipt], "nack", "delay", delay)
        case .refund(let receipt, let delay)?:
            return HTTPRequest(
                .post, "queue", name, "nack",
                query: ["delay": secondsText(delay), "refund": "true"],
                body: Array("{\"receipt\":\"\(receipt.text)\"}".utf8))
        case .extend(let receipt, let time)?: return about([receipt], "extend", "visibility", time)
        case .purge?: return HTTPRequest(.delete, "queue", name)
        case .purgeDead?: return HTTPRequest(.delete, "queue", name, "dead")
        case .revive?: return HTTPRequest(.post, "queue", name, "dead", "requeue")
        case nil: break
        }
        switch try? QueueQuery(decoding: message.body) {
        case .state?: return HTTPRequest(.get, "queue", name, "stats")
        case .dead(let first)?:
            return HTTPRequest(.get, "queue", name, "dead", query: ["after": "\(first)"])
        case .list?: return HTTPRequest(.get, "queues", query: ["after": name.unlessEmpty])
        case nil: return nil
        }
    }

    // MARK: Answers

    public static func response(_ answer: ServiceMessage, in context: AnswerContext) -> HTTPResponse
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
        case .full(let count)?:
            return HTTPProblem(
                HTTPStatus(429), "Queue is full", "\(name) has \(count) messages already."
            ).response
        case .received(let messages)? where context.request.takesOne:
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
                "The message is not yours any more: its time was over, or it was acknowledged."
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
        case .dead(let messages, let next)?:
            return .json {
                $0.field("queue", name)
                $0.field("messages", objects: messages) { $0.fields(of: $1, in: name) }
                $0.field("next", next.map { "\($0)" })
            }
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }
}

extension ServiceMessage {
    /// True for a receive command that requests a single message.
    fileprivate var takesOne: Bool {
        if case .receive(let wish)? = command(to: Queues.self) { wish.count == 1 } else { false }
    }
}

extension QueueReceipt {
    /// The form that clients see, such as `8-9`.
    var text: String { "\(message)-\(delivery)" }

    /// Parses the form of `text`.
    init?(_ text: Substring) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let message = UInt64(parts[0]), let delivery = UInt64(parts[1])
        else { return nil }
        self.init(message: message, delivery: delivery)
    }
}

extension JSONWriter {
    fileprivate mutating func fields(of message: Delivery, in queue: String) {
        key("message")
        if let body = message.body { stored(body) } else { null() }
        field("id", "\(message.receipt.message)")
        if message.receipt.delivery > 0 {
            field("receipt", message.receipt.text)
            field("ack_token", "\(message.receipt.text)-\(tokenPart(queue))")
        }
        field("deliveries", message.count)
    }

    fileprivate mutating func fields(of view: QueueView) {
        field("depth", view.ready)
        field("in_flight", view.taken)
        field("delayed", view.delayed)
        field("dead_letters", view.dead)
        field("waiting_consumers", view.waiting)
        field("oldest_age", seconds: view.oldest)
        field("bytes", view.bytes)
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
private func escaped(_ text: String, by mark: Unicode.Scalar) -> String {
    func isPlain(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E: byte != mark.value
        default: false
        }
    }
    guard !text.utf8.allSatisfy(isPlain) else { return text }
    return text.utf8.map { byte in
        isPlain(byte)
            ? String(UnicodeScalar(byte))
            : "\(mark)" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
    }.joined()
}
