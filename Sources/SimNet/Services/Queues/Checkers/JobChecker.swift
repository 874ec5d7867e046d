/// Lookups, lists and deliveries show a job as its clients left it.
///
/// A canceled job is gone. A kept job has its result. A failed job waits for its delay or backoff.
/// No lease outlasts a time limit. A lookup that waits ends with its job, or not before its time.
package struct JobChecker: QueueHistoryChecker {
    package static let name = "jobs"
    /// How many jobs in answers were checked.
    package private(set) var exercised = 0

    private struct Job: Sendable {
        /// Nil unless its sender got a confirmation.
        var sent: NewMessage?
        var lastDelivery: Delivery?
        /// The results, errors and progress reports that workers have sent.
        var payloads: [[UInt8]] = []
        var mayBeCanceled = false
        var mayBeBlocked = false
        /// When a client learned that it was canceled.
        var canceledAt: Instant?
        /// When a worker asked to acknowledge it and got the confirmation, and the job's `keep`.
        var acknowledged: (from: Instant, to: Instant, keep: Interval)?
        /// The result of that acknowledgment.
        var result: [UInt8]?
        /// After this delivery failed, no other may be received before `until`.
        var pause: (delivery: UInt64, until: Instant)?
        /// It may have become a dead letter without a body, or have lost its result.
        var isLost = false

        func mayHave(_ body: [UInt8]?) -> Bool {
            body == sent?.body || isLost && body == Queues.lostBody
        }

        /// What it was sent with, or what is shown if that is a default of either cluster version.
        /// `RetryChecker` judges those.
        func expectedDetails(_ shownAttempts: Int?, _ shownOptions: JobOptions?) -> DeliveryDetails
        {
            var attempts = sent?.attempts ?? 0
            var options = sent?.options ?? JobOptions()
            if attempts == Queues.unspecifiedAttempts { attempts = shownAttempts == 5 ? 5 : 25 }
            if options.ownBackoff == .zero, shownOptions?.ownBackoff == nil {
                options.ownBackoff = nil
            }
            return DeliveryDetails(attempts: attempts, options: options)
        }
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var jobs: [UInt64: Job] = [:]
    private var purges: [String: RequestSpan] = [:]
    /// The queue of each job that a client has been told about.
    private var queueOfJob: [UInt64: String] = [:]

    package init() {}

    package mutating func lost(jobs ids: [UInt64]) {
        for id in ids where jobs[id]?.isLost != true {
            jobs[id, default: Job()].isLost = true
            jobs[id]?.payloads.append(Array(Queues.lostError.utf8))
        }
    }

    package mutating func began(_ request: QueueRequest) {
        switch request.command {
        case .complete(let receipt, let payload?)?, .report(let receipt, _, let payload)?:
            jobs[receipt.message, default: Job()].payloads.append(payload)
        case .fail(let receipt, let failure)?:
            for case let text? in [failure.error, failure.worker, failure.trace] {
                jobs[receipt.message, default: Job()].payloads.append(Array(text.utf8))
            }
        case .extendBlocked(let receipt, _)?:
            jobs[receipt.message, default: Job()].mayBeBlocked = true
        case .renew(let receipt, let renewal)?:
            jobs[receipt.message, default: Job()].payloads += renewal.progress.map { [$0] } ?? []
            if renewal.isBlocked { jobs[receipt.message]?.mayBeBlocked = true }
        case .cancelJob(let id)?: jobs[id, default: Job()].mayBeCanceled = true
        case .purge?: purges[request.queue, default: RequestSpan()].begin()
        default: break
        }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if request.command == .purge { purges[request.queue]?.end(request, at: now) }
        guard let answer else { return }
        for view in answer.jobViews { try check(view, request) }
        switch (request.command, request.query, answer) {
        case (.send(let new)?, _, .sent(let id, isRepeated: false)):
            jobs[id, default: Job()].sent = new
        case (_, _, .received(let deliveries)):
            for delivery in deliveries { try check(delivery, request, now) }
        case (let command?, _, .acknowledged), (let command?, _, .givenBack),
            (let command?, _, .extended):
            for receipt in command.receipts { try worked(on: receipt, command, request, now) }
        case (.cancelJob(let id)?, _, .canceled):
            try requireNotCanceled(id, request)
            jobs[id]?.canceledAt = now
        case (.retryJob(let id)?, _, .retried): try requireNotCanceled(id, request)
        case (.awaitJob(_, let wait)?, _, .job(let view, _)):
            try Self.require(
                [.done, .dead, .canceled].contains(view.state)
                    || now >= Self.earliestEnd(of: wait, from: request.at),
                "the wait for job \(view.id) of queue \(request.queue) ended early, although the job is \(view.state)"
            )
        case (.awaitJob(let id, _)?, _, .notFound), (_, .job(let id)?, .notFound):
            try checkMissing(id, request, now)
        case (_, .jobs(let state, let after, let limit)?, .jobs(let page, let next, _)):
            let ids = [after] + page.map(\.id)
            try Self.require(
                page.allSatisfy { $0.state == state } && zip(ids, ids.dropFirst()).allSatisfy(<)
                    && page.count <= max(limit, 1) && (next == nil || next == page.last?.id),
                "the page of up to \(limit) \(state) jobs of queue \(request.queue) after \(after) is \(answer)"
            )
        default: break
        }
    }

    // MARK: Workers

    private mutating func check(
        _ delivery: Delivery, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let id = delivery.receipt.message
        try requireNotCanceled(id, request)
        let job = jobs[id] ?? Job()
        if let sent = job.sent {
            var details = job.expectedDetails(delivery.details?.attempts, delivery.details?.options)
            // An older cluster drops the trace. `JobProposalChecker` judges that.
            if delivery.details?.trace != nil { details.trace = sent.trace }
            try Self.require(
                job.mayHave(delivery.body) && delivery.details ?? details == details
                    && (1...details.attempts).contains(delivery.count),
                "job \(id) of queue \(request.queue) was sent as \(sent) and delivered as \(delivery)"
            )
        }
        if let pause = job.pause, !job.isLost, pause.delivery < delivery.receipt.delivery {
            try Self.require(
                now >= pause.until,
                "job \(id) of queue \(request.queue) is delivered \(pause.until - now) before its delay ends"
            )
        }
        jobs[id, default: Job()].lastDelivery = delivery
        queueOfJob[id] = request.queue
    }

    private mutating func worked(
        on receipt: QueueReceipt, _ command: QueueCommand, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        let id = receipt.message
        try requireNotCanceled(id, request)
        guard let delivery = jobs[id]?.lastDelivery, delivery.receipt == receipt,
            let details = delivery.details
        else { return }
        let delay: Interval?
        switch command {
        case .acknowledge, .complete:
            jobs[id]?.acknowledged = (request.at, now, details.options.keep)
            if case .complete(_, let result) = command { jobs[id]?.result = result }
            return
        case .giveBack(_, let time): delay = time == .zero ? nil : time
        case .fail(_, let failure) where !failure.isFinal: delay = failure.delay
        default: return
        }
        // A dead letter may be sent again at any time.
        guard delivery.count < details.attempts else { return }
        let backoff = min(
            (details.options.ownBackoff ?? .zero) * (1 << min(delivery.count - 1, 10)),
            .seconds(3_600))
        jobs[id]?.pause = (
            receipt.delivery, Self.earliestEnd(of: delay ?? backoff, from: request.at)
        )
    }

    // MARK: Lookups

    private mutating func check(_ view: JobView, _ request: QueueRequest) throws(Violation) {
        exercised += 1
        try requireNotCanceled(view.id, request)
        let job = jobs[view.id] ?? Job()
        func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws(Violation) {
            try Self.require(condition, "in queue \(request.queue), \(problem()): \(view)")
        }
        let errors = view.history.flatMap { [$0.reportedError, $0.worker, $0.trace] }.compactMap {
            $0.map { Array($0.utf8) }
        }
        try require(
            ([view.result, view.progress].compactMap { $0 } + errors).allSatisfy(
                job.payloads.contains),
            "no worker of this job sent its result, progress or error")
        try require(
            view.state != .canceled || job.mayBeCanceled
                || purges[request.queue]?.mayHaveHappened(since: request.at) == true,
            "nobody canceled this job")
        if let acknowledged = job.acknowledged, acknowledged.to < request.at {
            try require(
                view.state == .done && (acknowledged.keep > .zero || job.result != nil),
                "this job was acknowledged before")
            // A cluster that still runs the previous release drops a large result.
            if let result = job.result, acknowledged.keep > .zero, !job.isLost {
                try require(
                    view.result == result || result.count > 64 << 10 && view.isResultDropped,
                    "this job is kept and done, but does not have its result")
            }
        }
        guard let sent = job.sent else { return }
        try require(
            job.mayHave(view.body ?? sent.body)
                && view.attempts == job.expectedDetails(view.attempts, nil).attempts
                && view.priority == sent.priority && view.group == sent.options.group,
            "this job was sent as \(sent)")
        if view.state == .active, sent.options.timeLimit > .zero, !job.mayBeBlocked {
            try require(
                view.startedAt.flatMap { start in view.dueAt.map { $0 - start } }
                    .map { $0 <= sent.options.timeLimit } == true,
                "this lease outlasts the job's time limit")
        }
    }

    /// An acknowledged job can be looked up for as long as its sender asked.
    private func checkMissing(
        _ id: UInt64, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        guard let job = jobs[id], let acknowledged = job.acknowledged, !job.mayBeCanceled,
            !job.isLost,
            queueOfJob[id] == request.queue, acknowledged.to < request.at,
            purges[request.queue]?.mayHaveHappened(since: acknowledged.from) != true
        else { return }
        try Self.require(
            now >= Self.earliestEnd(of: acknowledged.keep, from: acknowledged.from),
            "job \(id) of queue \(request.queue) is gone, although it must be kept for \(acknowledged.keep)"
        )
    }

    private func requireNotCanceled(_ id: UInt64, _ request: QueueRequest) throws(Violation) {
        try Self.require(
            jobs[id]?.canceledAt.map { $0 >= request.at } ?? true,
            "job \(id) was canceled, and a later request still finds it: \(request)")
    }
}
