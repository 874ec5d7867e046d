import Protocols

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

    /// A queue, and the node that copies it to Redis.
    typealias Home = (queue: String, node: NodeID?)

    public static func response(_ answer: ServiceMessage, in context: ResponseContext)
        -> HTTPResponse
    {
        let name = answer.key
        func home(of name: String) -> Home { (name, NodeID.home(of: name, among: context.live)) }
        if let page = JobPage(answer) { return jobPage.response((name, page)) }
        switch answer.answer(of: Queues.self) {
        case .sent(let id, let isRepeated)?:
            return sent.response((home(of: name), id, isRepeated, nil), in: context)
        case .replaced(let id, let old)?: return sent.response((home(of: name), id, false, old))
        case .full?: return context.refuse(.queueLength)
        case .received(let jobs)?:
            return consumed.response(
                (home(of: name), jobs, context.request.receivesOne), in: context)
        case .empty?: return HTTPProblem(.notFound, "Nothing to take", "Queue is empty").response
        case .acknowledged?: return acknowledged.response(home(of: name), in: context)
        case .acknowledgedEach(let outcomes)?:
            return acknowledgedEach.response((home(of: name), outcomes), in: context)
        case .resultNotStored?: return resultNotStored.response
        case .givenBack?: return givenBack.response(home(of: name))
        case .extended?: return extended.response(home(of: name))
        case .stale?:
            return HTTPProblem(
                .conflict, "Stale receipt",
                "The message is not yours any more: its visibility timeout or time limit expired, or it was "
                    + "acknowledged or canceled."
            ).response
        case .revived(let count)?: return revived.response((home(of: name), count))
        case .purged(let count)?:
            let isAll = context.request.command(to: Queues.self) == .purge
            return (isAll ? purged : deadPurged).response((home(of: name), count))
        case .state(let view)?: return QueueShapes.statistics.response((home(of: name), view))
        case .list(let queues, let next)?:
            return queuePage.response((queues.map { (home(of: $0.name), $0.view) }, next))
        case let other?: return jobResponse(other, in: name, context)
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    /// The responses about jobs, dead letters, schedules, sources and settings.
    private static func jobResponse(
        _ answer: QueueAnswer, in name: String, _ context: ResponseContext
    ) -> HTTPResponse {
        let (kind, id) = context.request.queueItem
        let isKey = kind == "key"
        switch answer {
        case .job(let job, let now):
            return QueueShapes.job.response(.init(queue: name, job: job, now: now))
        case .dead(let jobs, let next):
            return deadPage.response(
                (name, jobs.map { .init(queue: name, job: $0) }, next?.description))
        case .notFound:
            let detail = "\(name) has no \(isKey ? "unfinished job with the key" : kind) \(id)."
            return HTTPProblem(.notFound, "No such \(isKey ? "job" : kind)", detail).response
        case .canceled(let state):
            return (isKey ? canceledByKey : canceled).response((name, id, state))
        case .retried: return retried.response((name, id))
        case .notDead(let state):
            return HTTPProblem(.conflict, "Not a dead letter", "Job \(id) is \(state.name).")
                .response
        case .settings(let settings): return namedSettings.response((name, settings))
        case .schedule(let found): return schedule.response((name, found))
        case .schedules(let found, let next):
            return schedulePage.response((name, found.map { (name, $0) }, next))
        case .unscheduled: return unscheduled.response((name, id))
        case .source(let found): return source.response((name, found))
        case .sources(let found, let next):
            return sourcePage.response((name, found.map { (name, $0) }, next))
        case .notModerator: return notModerator.response
        case .sourceDeleted: return sourceDeleted.response((name, id))
        case .tooMany where kind == "source": return context.refuse(.sources)
        case .tooMany where kind == "job": return context.refuse(.jobWaits)
        case .tooMany: return context.refuse(.schedules)
        case .tooFrequent(callerLimit: nil): return context.refuse(.scheduleRate)
        case .tooFrequent: return context.refuse(.callerScheduleRate)
        case .unread: return context.refuse(.jobLoading)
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
}

extension QueueReceipt {
    /// The form that clients see, such as `8-9`.
    var text: String { "\(message)-\(delivery)" }

    /// Parses the form of `text`.
    init?(_ text: String) {
        func number(_ bytes: Slice<UnsafeRawBufferPointer>) -> UInt64? {
            UInt64(String(decoding: UnsafeRawBufferPointer(rebasing: bytes), as: UTF8.self))
        }
        let receipt = text.withBytes { bytes -> QueueReceipt? in
            let separator = UInt8(ascii: "-")
            guard let index = bytes.firstIndex(of: separator),
                bytes.lastIndex(of: separator) == index,
                let message = number(bytes[..<index]), let delivery = number(bytes[(index + 1)...])
            else { return nil }
            return QueueReceipt(message: message, delivery: delivery)
        }
        guard let receipt else { return nil }
        self = receipt
    }
}

/// `QueueReceipt.text` or, with a queue, the ack token. Percent-encoding leaves that unchanged,
/// because `a:b` becomes `a~3Ab`.
struct ReceiptText: SchemaValue {
    static var schema: Schema { .string }
    let receipt: QueueReceipt
    var queue: String?

    func appendJSON(to json: inout [UInt8]) {
        let name = queue.map { percentEncoded($0, by: "~") }
        json.append(atMost: 2 * ByteCursor.decimalLimit + 4 + (name?.utf8.count ?? 0)) {
            $0.put("\"")
            $0.put(decimal: receipt.message)
            $0.put("-")
            $0.put(decimal: receipt.delivery)
            if let name {
                $0.put("-")
                $0.put(utf8: name)
            }
            $0.put("\"")
        }
    }
}
