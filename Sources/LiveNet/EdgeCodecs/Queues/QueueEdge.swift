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

    public static let routes =
        messageRoutes + reportRoutes + jobRoutes + scheduleRoutes + sourceRoutes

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
        case .unread:
            let detail = "Other receives came first; nothing was done, try again."
            return HTTPProblem(.serviceUnavailable, "Jobs not loaded", detail).response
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
