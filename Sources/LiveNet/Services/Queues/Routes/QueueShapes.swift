import LiveCodecs
import Protocols

/// The objects that several responses of queues have in common.
enum QueueShapes {
    static let name = Schema.string("The name of the queue.")
    static let id = Schema.string("The ID of the job.")
    static let state = Schema.choice(JobState.allCases.map(\.name))
    static let creator = Schema.string("The caller who last defined it.")
    static let suspended = Schema.boolean("It sends no jobs, because its creator is revoked.")
    private static let node = Schema.string(
        "The node that copies the queue to Redis, if one is configured.")
    private static let message = Schema.any("The data of the job, as it was sent.")
    private static let deliveries = Schema.integer("The attempts used so far.")
    private static let schedule = Schema.string("The schedule that created the job.")
    private static let scheduledAt = Schema.time("The time at which that schedule was due.")

    static let home = Shape<QueueEdge.Home> {
        $0.member("queue", name) { $0.queue }
        $0.member("node", node) { $0.node }
    }

    /// Confirms a change of one job, schedule or source.
    static func changed(_ status: String, id: Schema) -> Shape<(queue: String, id: String)> {
        Shape {
            $0.status(status)
            $0.member("id", id) { $0.id }
            $0.member("queue", name) { $0.queue }
        }
    }

    static func page<Item>(_ list: StaticString, of item: Shape<Item>, _ description: String)
        -> Shape<(queue: String, items: [Item], next: String?)>
    {
        Shape {
            $0.member("queue", name) { $0.queue }
            $0.include(item.page(list, description)) { ($0.items, $0.next) }
        }
    }

    /// What schedules and sources say about their jobs.
    static let options = Shape<JobOptions> {
        $0.member(QueueFields.keep) { $0.keep }
        $0.member(QueueFields.timeLimit) { $0.timeLimit.unlessZero }
        $0.member(QueueFields.backoff) { $0.ownBackoff }
    }

    /// A tuple would be copied for each member.
    struct Delivered {
        let queue: String
        let job: Delivery
    }

    static let delivery = Shape<Delivered>(named: "Delivery") {
        $0.member("message", message) { $0.job.body.map(RawJSON.init(stored:)) }
        $0.member("id", id) { QuotedNumber($0.job.receipt.message) }
        $0.when({ $0.job.receipt.delivery > 0 }) {
            $0.member(
                "receipt",
                "Identifies this delivery. Absent with `ack=auto`, and for a dead letter."
            ) { ReceiptText(receipt: $0.job.receipt) }
            $0.member("ack_token", "The receipt for `queue.ackToken`.") {
                ReceiptText(receipt: $0.job.receipt, queue: $0.queue)
            }
        }
        $0.member("deliveries", deliveries) { $0.job.count }
        $0.flag("provisional", "Confirm the delivery with `queue.extend` within one second.") {
            $0.job.isProvisional
        }
        $0.include(optional: details) { $0.job.details }
    }

    private static let details = Shape<DeliveryDetails> {
        $0.member(QueueFields.attempts) { $0.attempts }
        $0.optional(QueueFields.group) { $0.options.group.unlessEmpty }
        $0.optional(QueueFields.key) { $0.name.unlessEmpty }
        $0.optional(QueueFields.keep) { $0.options.keep.unlessZero }
        $0.optional(QueueFields.timeLimit) { $0.options.timeLimit.unlessZero }
        $0.optional(QueueFields.backoff) { $0.options.ownBackoff }
        $0.optional("schedule", schedule) { $0.origin?.schedule }
        $0.optional("scheduled_at", scheduledAt) { $0.origin?.due }
        $0.optional("traceparent", "The W3C trace context of the send.") { $0.trace?.parent }
        $0.optional("tracestate", "Accompanies `traceparent`.") { $0.trace?.state.unlessEmpty }
    }

    /// A job at the time of its lookup.
    struct Viewed {
        let queue: String
        let job: JobView
        let now: ClusterTime
    }

    /// `JobPage.appendJobs` writes the same members for a plain job.
    static let job = Shape<Viewed>(named: "Job") {
        $0.member("id", id) { QuotedNumber($0.job.id) }
        $0.member("queue", name) { $0.queue }
        $0.member("state", state("Only a lookup that waits can see `canceled`.")) {
            $0.job.state.name
        }
        $0.member("message", message) { $0.job.body.map(RawJSON.init(stored:)) }
        $0.member("deliveries", deliveries) { $0.job.deliveries }
        $0.member(QueueFields.attempts) { $0.job.attempts }
        $0.member(QueueFields.priority) { $0.job.priority }
        $0.member(QueueFields.group) { $0.job.group.unlessEmpty }
        $0.optional(QueueFields.key) { $0.job.name.unlessEmpty }
        $0.optional("at", "The time until which the job is delayed.") { $0.job.at }
        $0.member("schedule", schedule) { $0.job.origin?.schedule }
        $0.member("scheduled_at", scheduledAt) { $0.job.origin?.due }
        $0.member("age", "Seconds since the job was sent.") { $0.job.sentAt.until($0.now) }
        $0.member("started_ago", "Seconds since its last delivery.") {
            $0.job.startedAt?.until($0.now)
        }
        $0.member("finished_ago", "Seconds since it became done or dead.") {
            $0.job.finishedAt?.until($0.now)
        }
        $0.member(
            "due_in",
            "Seconds until its delay, its lease or its `keep` ends, or until it is forgotten."
        ) {
            $0.job.dueAt.map($0.now.until)
        }
        $0.member("error", "The last error that a worker reported.") { $0.job.error }
        $0.member("progress", "The last progress that a worker reported.") {
            $0.job.progress.map(RawJSON.init(stored:))
        }
        $0.member("result", "The result that the worker reported.") {
            $0.job.result.map(RawJSON.init(stored:))
        }
        $0.flag(
            "result_dropped",
            "The job has no `keep` and its result could not be stored, or the result was in a lost block."
        ) { $0.job.isResultDropped }
        $0.list("history", of: failure, "The last \(Queues.maxHistory) failed deliveries.") {
            viewed in viewed.job.history.map { [now = viewed.now] in ($0, now) }
        }
    }

    private static let outcome = Schema.choice(["failed", "expired", "timed_out"])(
        "The worker reported a failure, its lease expired, or `time_limit` was reached.")
    private static let failure = Shape<(failure: FailedDelivery, now: ClusterTime)> {
        $0.member("delivery", "The number of the delivery, from 1.") { $0.failure.attempt }
        $0.member("ago", "Seconds since it failed.") { $0.failure.at.until($0.now) }
        $0.member("outcome", outcome) { $0.failure.reason.name }
        $0.member("error", "The error that the worker reported.") { $0.failure.error }
        $0.optional("worker", "The worker's host and process.") { $0.failure.worker }
        $0.optional("trace", "The stack trace of the error.") { $0.failure.trace }
    }

    static let statistics = Shape<(home: QueueEdge.Home, view: QueueView)>(named: "Queue") {
        $0.member("queue", name) { $0.home.queue }
        $0.member("depth", "The jobs that wait for a worker, or for earlier jobs of their group.") {
            $0.view.ready
        }
        $0.member("in_flight", "The jobs that workers have now.") { $0.view.taken }
        $0.member("delayed", "The jobs that wait for a delay or a backoff to end.") {
            $0.view.delayed
        }
        $0.member("dead_letters", "The jobs that have failed for good.") { $0.view.dead }
        $0.member("waiting_consumers", "The requests that wait for a job.") { $0.view.waiting }
        $0.member("oldest_age", "Seconds since the oldest job was sent.") { $0.view.oldest }
        $0.member(
            "bytes",
            "The nominal size: the data plus a fixed amount for each job. It is not the memory use."
        ) { $0.view.bytes }
        $0.member("oldest_ready_age", "Seconds for which the oldest ready job has waited.") {
            $0.view.oldestReady
        }
        $0.member("done", "The acknowledged jobs that are still kept.") { $0.view.done }
        $0.include(QueueEdge.settings) { $0.view.settings }
        $0.member("schedules", "The number of schedules.") { $0.view.schedules }
        $0.member("sources", "The number of sources.") { $0.view.sources }
        $0.member("sent_total", "Counts the jobs that were sent.") { $0.view.totals.sent }
        $0.member("completed_total", "Counts the jobs that were acknowledged.") {
            $0.view.totals.completed
        }
        $0.member("failed_total", "Counts the deliveries that failed.") { $0.view.totals.failed }
        $0.member("node", node) { $0.home.node }
    }
}

extension FailedDelivery.Reason {
    fileprivate var name: String {
        switch self {
        case .failed, .unstorableResult: "failed"
        case .expired: "expired"
        case .timedOut: "timed_out"
        }
    }
}

extension ClusterTime {
    /// Zero if `end` is earlier.
    func until(_ end: ClusterTime) -> Interval { Swift.max(.zero, end - self) }
}
