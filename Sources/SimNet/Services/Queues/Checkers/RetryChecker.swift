/// A job that has failed pauses before its next attempt, and does not pause longer than it should.
///
/// This holds whether its worker has reported the failure or its lease has expired. A job that was
/// sent without `attempts` has 25. No wall clock has any influence on that.
package struct RetryChecker: QueueHistoryChecker {
    package static let name = "retries"
    /// How many pauses were checked.
    package private(set) var exercised = 0

    private struct Attempt: Sendable {
        let delivery: Delivery
        /// The earliest time at which it can have failed.
        var endsAt: Instant
    }

    private struct Job: Sendable {
        var latest: Attempt?
        var hasDefaultAttempts = false
        /// It was sent with a `backoff` of zero.
        var hasNoPause = false
        /// A worker may have chosen a delay, or the job may have been lost.
        var isExempt = false
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var jobs: [UInt64: Job] = [:]
    /// Cluster version 28 has neither default.
    private var version = VersionWitness()
    private var revivedQueues: Set<String> = []

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: Node) { version.observe(node) }

    package mutating func serves(atVersion number: UInt32) { version.observe(version: number) }

    package mutating func lost(jobs ids: [UInt64]) {
        for id in ids { jobs[id, default: Job()].isExempt = true }
    }

    package mutating func began(_ request: QueueRequest) {
        guard let command = request.command else { return }
        switch command {
        case .giveBack(let receipt, let delay) where delay > .zero: exempt(receipt.message)
        case .fail(let receipt, let failure) where failure.delay != nil: exempt(receipt.message)
        case .refund(let receipt, _): exempt(receipt.message)
        case .retryJob(let id): exempt(id)
        case .revive: revivedQueues.insert(request.queue)
        default: break
        }
        for receipt in command.receipts {
            guard let latest = jobs[receipt.message]?.latest, latest.delivery.receipt == receipt
            else { continue }
            jobs[receipt.message]?.latest?.endsAt = min(latest.endsAt, request.at)
        }
    }

    private mutating func exempt(_ id: UInt64) { jobs[id, default: Job()].isExempt = true }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard let answer, !version.mayLack(.retryPauses) else { return }
        for view in answer.jobViews { try check(view, in: request.queue) }
        switch (request.command, answer) {
        case (.send(let new)?, .sent(let id, isRepeated: false)):
            jobs[id, default: Job()].hasDefaultAttempts = new.attempts == Queues.unspecifiedAttempts
            jobs[id]?.hasNoPause = new.options.ownBackoff == .zero
        case (.receive(let options)?, .received(let deliveries)):
            for delivery in deliveries { try check(delivery, options, request, now) }
        default: break
        }
    }

    /// The pauses that `docs/building/Queues.md` allows.
    private static func pauses(after attempt: Int, _ options: JobOptions) -> ClosedRange<Interval> {
        let first = options.ownBackoff ?? .seconds(1)
        // A millisecond has reached the hour after 22 doublings.
        let doubled = (0..<min(attempt - 1, 22)).reduce(first) { pause, _ in
            min(pause * 2, max(first, .seconds(3_600)))
        }
        return options.ownBackoff == nil ? doubled / 2...doubled : doubled...doubled + doubled / 2
    }

    private mutating func check(
        _ delivery: Delivery, _ options: ReceiveOptions, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        let id = delivery.receipt.message
        let job = jobs[id] ?? Job()
        guard let details = delivery.details,
            job.latest?.delivery.receipt.delivery ?? 0 < delivery.receipt.delivery
        else { return }
        try Self.require(
            !job.hasDefaultAttempts || details.attempts == 25,
            "job \(id) of queue \(request.queue) has \(details.attempts) attempts by default")
        try Self.require(
            !job.hasNoPause || details.options.ownBackoff == .zero,
            "job \(id) of queue \(request.queue) has lost its backoff of zero")
        // An unconfirmed delivery may have been refunded, and one that nobody saw have failed.
        if let earlier = job.latest, !job.isExempt, !revivedQueues.contains(request.queue),
            earlier.delivery.count < delivery.count, !earlier.delivery.isProvisional
        {
            exercised += 1
            let pause = Self.pauses(after: earlier.delivery.count, details.options).lowerBound
            try Self.require(
                now >= Self.earliestEnd(of: pause, from: earlier.endsAt),
                "job \(id) of queue \(request.queue) has not paused for \(pause) after attempt \(earlier.delivery.count)"
            )
        }
        let limit = details.options.timeLimit
        let lease = limit > .zero ? min(limit, options.visibility) : options.visibility
        jobs[id, default: Job()].latest = Attempt(
            delivery: delivery, endsAt: Self.earliestEnd(of: lease, from: request.at))
    }

    /// A lookup shows the pause in cluster time, and so exactly.
    private mutating func check(_ view: JobView, in queue: String) throws(Violation) {
        guard view.state == .delayed, let failure = view.history.last, let end = view.dueAt,
            let job = jobs[view.id], !job.isExempt,
            let options = job.latest?.delivery.details?.options
        else { return }
        exercised += 1
        let allowed = Self.pauses(after: failure.attempt, options)
        try Self.require(
            allowed.contains(end - failure.at),
            "job \(view.id) of queue \(queue) pauses for \(end - failure.at) after attempt \(failure.attempt), instead of \(allowed)"
        )
    }
}

/// The oldest cluster version at which a node of this run has served.
struct VersionWitness: Sendable {
    private var oldest = UInt32.max

    mutating func observe(_ node: Node) {
        if !node.state.needsRaise { observe(version: node.state.effectiveVersion) }
    }

    mutating func observe(version: UInt32) { oldest = min(oldest, version) }

    func mayLack(_ feature: ClusterFeature) -> Bool { !oldest.supports(feature) }
}
