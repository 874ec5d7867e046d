import Foundation

/// A handler that is still running this long after it has lost its job is logged.
private let hungSeconds = 5.0

/// Receives up to `concurrency` jobs at a time, and settles each when its handler has ended.
@Loop
final class Worker<Value: Decodable & Sendable> {
    private let cluster: Cluster
    private let queue: String
    private let concurrency: Int
    private let leaseDuration: Double
    private let hangTimeout: Double
    private let handler: @Sendable (Parley.Job<Value>) async throws -> Receipt.Output
    private let changed = AsyncCondition()
    private var jobs: [Int: Task<Void, any Error>] = [:]
    private var jobCount = 0
    /// The jobs that have been neither started nor given up, in the order of their delivery.
    private var unstarted: [(number: Int, turn: AsyncCondition)] = []
    /// How many of `jobs` have no handler any more, and only wait for the node's response.
    private var settlingCount = 0
    /// A second Ctrl-C has ended the grace period.
    private var isGraceOver = false
    /// Until then, each request receives one message, so that a message that makes a whole response
    /// undecodable does not use up the attempts of others.
    private var receivesOneUntil = -Double.infinity
    /// The next wait is plain, or workers on slow links would pass a job around forever.
    private var hasMissedConfirmation = false
    private var receiver: Task<Void, any Error>?
    /// Why the worker has stopped itself.
    private var failure: ParleyError?

    init(
        _ cluster: Cluster, queue: String, concurrency: Int, leaseDuration: Double,
        hangTimeout: Double?,
        handler: @escaping @Sendable (Parley.Job<Value>) async throws -> Receipt.Output
    ) {
        self.cluster = cluster
        self.queue = queue
        self.concurrency = concurrency
        self.leaseDuration = leaseDuration
        self.handler = handler
        self.hangTimeout = hangTimeout ?? .infinity
    }

    func run(grace: Double, stopsOnSIGTERM: Bool) async throws {
        guard concurrency >= 1, grace >= 0 else {
            throw ParleyError("concurrency must be at least 1, and grace at least 0.")
        }
        guard hangTimeout > 0 else { throw ParleyError("hangTimeout must be positive, or nil.") }
        guard !cluster.workers.isStopped else { throw ParleyError.closed }
        try Task.checkCancellation()
        // Stopping cancels only the receiver. Jobs have their own tasks, and keep their leases.
        let receiver = spawn { try await self.receive() }
        self.receiver = receiver
        if stopsOnSIGTERM {
            Termination.add(self) { [self] signal in
                if signal == SIGINT, receiver.isCancelled { isGraceOver = true }
                receiver.cancel()
                changed.notify()
            }
        }
        defer { Termination.remove(self) }
        cluster.workers.add(self) { receiver.cancel() }
        defer { cluster.workers.remove(self) }
        let shutdown = spawn { [self] in
            let result = await receiver.result
            try await changed.wait(until: now() + grace) { jobs.isEmpty || isGraceOver }
            for job in jobs.values { job.cancel() }
            // The jobs are now requeued. That must not delay shutdown if the cluster is down.
            try await changed.wait(until: now() + 4) { jobs.isEmpty }
            if let failure { throw failure }
            if !receiver.isCancelled { try result.get() }
        }
        try await cluster.cleanups.protect {
            try await withTaskCancellationHandler {
                try await shutdown.value
            } onCancel: {
                receiver.cancel()
            }
        }
    }

    private func receive() async throws {
        var backoff = Backoff()
        // The first request does not wait and may fail: a wrong address must not look like no work.
        var hasConnected = false
        var wasEmpty = false
        while true {
            // While a job is being confirmed, later ones are better left to other workers.
            try await changed.wait { freeCount > 0 && unstarted.isEmpty }
            try Task.checkCancellation()
            // A request that does not wait shares a bulk with the acknowledgements.
            let waits = hasConnected && (wasEmpty || settlingCount == 0)
            let isProvisional = waits && !hasMissedConfirmation
            if waits { hasMissedConfirmation = false }
            let parameters: [String: Any?] = [
                "max": now() < receivesOneUntil ? 1 : min(100, freeCount),
                "visibility": leaseDuration,
                "wait": waits ? Request.maxWait : 0,
                "provisional": isProvisional ? true : nil,
            ]
            // Safe to retry: messages whose response was lost return to the queue.
            var request = try Request("queue.receive", queue, parameters)
            // It can travel with the acknowledgments: jobs that arrive too late are given back.
            request.mayShare = true
            request.isExpected = { $0.isUnknown }
            do {
                let answer = try await cluster.perform(request)
                hasConnected = true
                wasEmpty = answer.isUnknown
                if wasEmpty { continue }
                let before = jobCount
                start(deliveriesOf: try answer.checked())
                if jobCount > before {
                    backoff = Backoff()
                } else {
                    try await cluster.sleep(until: now() + 0.1)
                }
            } catch {
                let isRefused = (error as? ParleyError)?.kind == .other
                guard hasConnected, !isRefused, !Task.isCancelled else { throw error }
                cluster.log("The worker of \(queue) cannot receive jobs, and is retrying. \(error)")
                try await cluster.sleep(until: now() + backoff.next())
            }
        }
    }

    /// Unanswered acknowledgements do not occupy handlers, but their number is bounded too.
    private var freeCount: Int {
        concurrency - jobs.count + min(settlingCount, concurrency)
    }

    private func start(deliveriesOf answer: Parley.Answer) {
        let deliveries: [Result<Delivery<Value>, any Error>]
        do {
            deliveries = try answer.decode(Deliveries<Value>.self).all
        } catch {
            deliveries = [.failure(error)]
            receivesOneUntil = now() + 2 * leaseDuration
        }
        for delivery in deliveries {
            do {
                start(try delivery.get(), takenAfter: answer.sentAt)
            } catch {
                cluster.log(
                    "A job of \(queue) cannot be decoded, and will be redelivered. \(error)"
                )
            }
        }
    }

    private func start(_ delivery: Delivery<Value>, takenAfter start: Double) {
        jobCount += 1
        let number = jobCount
        unstarted.append((number, AsyncCondition()))
        jobs[number] = spawn { [self] in
            do {
                try await process(delivery, number: number, takenAfter: start)
            } catch {
                cluster.log("Job \(delivery.id) of \(queue) may be delivered again. \(error)")
            }
            endTurn(of: number)
            jobs[number] = nil
            changed.notify()
        }
        // It arrived as the worker was told to stop.
        if Task.isCancelled { jobs[number]?.cancel() }
    }

    private func waitForTurn(of number: Int) async throws {
        let turn = unstarted.first { $0.number == number }?.turn
        try await turn?.wait { unstarted.first?.number == number }
    }

    private func endTurn(of number: Int) {
        guard let index = unstarted.firstIndex(where: { $0.number == number }) else { return }
        unstarted.remove(at: index)
        (unstarted.first?.turn ?? changed).notify()
    }

    private func process(_ delivery: Delivery<Value>, number: Int, takenAfter start: Double)
        async throws
    {
        let receipt = Receipt(
            queue: queue, text: delivery.receipt, leaseDuration: leaseDuration,
            isKept: delivery.isKept, cluster: cluster)
        let lease = Lease(
            cluster, of: "Job \(delivery.id) of \(queue)", duration: leaseDuration, from: start,
            renewal: try receipt.extend())
        let context = JobContext(lease, receipt, ackToken: delivery.ackToken)
        defer { context.isReleased = true }
        // `plain` is sent if the node refuses the result or the report in `full`.
        var settlement: (full: Request, plain: Request?)
        var isAcknowledgement = false
        do {
            try Task.checkCancellation()
            let isConfirmed = await confirm(lease, of: delivery)
            try await waitForTurn(of: number)
            endTurn(of: number)
            guard isConfirmed, receiver?.isCancelled == false else {
                hasMissedConfirmation = true
                throw Postpone(0)
            }
            let job = Parley.Job(
                id: delivery.id, data: try delivery.message.get(), deliveries: delivery.count,
                attempts: delivery.attempts, group: delivery.group, key: delivery.key,
                schedule: delivery.schedule, scheduledAt: delivery.scheduledAt,
                traceparent: delivery.traceparent, change: delivery.change, lease: lease,
                receipt: receipt, context: context)
            let output = try await handle(job, timeLimit: delivery.timeLimit)
            let plain = try receipt.ack(result: output == .nothing ? .nothing : .dropped)
            settlement = (try receipt.ack(result: output), plain)
            if case .json = output { settlement.full.job = context }
            isAcknowledgement = true
        } catch let postpone as Postpone where postpone.isValid && !lease.isEnded {
            settlement = (try receipt.refund(delay: postpone.delay), nil)
        } catch  where Task.isCancelled {
            cluster.log("Job \(delivery.id) of \(queue) is requeued: the worker is stopping.")
            // The job has not failed, so it keeps its attempts.
            settlement = (try receipt.refund(), nil)
        } catch {
            let cause = error is CancellationError && lease.isLost ? lease.lossError : error
            cluster.log("Job \(delivery.id) of \(queue) failed: \(cause)")
            settlement = (try receipt.nack(error: cause), try receipt.nack())
        }
        guard !lease.isEnded, !cluster.isClosed else { return lease.end() }
        let answer = try await settle(settlement, lease, receipt)
        if answer.status == 409, isAcknowledgement, !answer.isRetryInDoubt { throw lease.lossError }
        if answer.status == Receipt.unstorableResult {
            return cluster.log("\(lease.subject) is a dead letter: \(answer.problem.detail)")
        }
        try answer.checked(allowing: 409)
    }

    private func settle(
        _ settlement: (full: Request, plain: Request?), _ lease: Lease, _ receipt: Receipt
    ) async throws -> Parley.Answer {
        // A result may have to wait for room. Its job then needs its lease, and occupies a handler.
        let job = settlement.full.job
        if job == nil { lease.end() }
        var isCounted = true
        func uncount() { if exchange(&isCounted, with: false) { settlingCount -= 1 } }
        job?.onWait = uncount
        defer {
            job?.onWait = nil
            uncount()
            lease.end()
        }
        // Even if the lease has expired by our clock, the cluster may still accept this.
        let settling = spawn { [cluster] in
            var fallback: Request
            do {
                let answer = try await lease.send(settlement.full, within: cluster.timeout)
                guard [400, 413].contains(answer.status), let plain = settlement.plain else {
                    return answer
                }
                fallback = plain
            } catch let error as ParleyError where error.kind == .leaseLost {
                cluster.log("\(lease.subject) stops waiting for room, and may run again.")
                fallback = try receipt.refund()
            }
            return try await lease.send(fallback, within: cluster.timeout)
        }
        settlingCount += 1
        changed.notify()
        return try await withTaskCancellationHandler {
            try await settling.value
        } onCancel: {
            spawn { lease.lose() }
        }
    }

    /// It is not an error if the cluster has already taken the job back.
    private func confirm(_ lease: Lease, of delivery: Delivery<Value>) async -> Bool {
        do {
            return try await lease.confirm(always: delivery.isProvisional)
        } catch {
            if !(error is CancellationError) {
                cluster.log(
                    "Job \(delivery.id) of \(queue) cannot be confirmed, and is requeued. \(error)")
            }
            return false
        }
    }

    /// When cancelled, this does not wait for the handler, which may never return.
    private func handle(_ job: Parley.Job<Value>, timeLimit: Double?) async throws
        -> Receipt.Output
    {
        let done = AsyncCondition()
        let task = ExternalTask(notifying: done) { [handler] in
            // Other handlers may have kept Swift's pool busy for longer than the lease.
            guard !job.lost else { throw Postpone(0) }
            return try await CurrentJob.$context.withValue(job.context) { try await handler(job) }
        }
        if let timeLimit { job.context.startTimeLimit(timeLimit) }
        job.lease.startRenewing {
            task.cancel()
            done.notify()
        }
        do {
            while task.result == nil, !job.lost, now() < job.context.deadline {
                try await done.wait(until: job.context.deadline) { task.result != nil || job.lost }
            }
            try await waitForOverdueHandler(of: job.id, done) { task.result != nil }
        } catch {
            job.lease.lose()
            task.cancel()
            throw error
        }
        let result = try task.result?.get() ?? .nothing
        // A handler that was told to stop may return with half of its work done.
        if job.lease.isLost { throw job.lease.lossError }
        return result
    }

    /// A handler that hangs is abandoned only when the worker takes no more jobs.
    private func waitForOverdueHandler(of id: String, _ done: AsyncCondition, hasEnded: () -> Bool)
        async throws
    {
        let start = now()
        if try await done.wait(until: start + min(hungSeconds, hangTimeout), for: hasEnded) {
            return
        }
        let error = ParleyError(
            "The handler of job \(id) of \(queue) is still running after its time limit or the loss"
                + " of its lease, and keeps other jobs from running.")
        let outlook = String(format: " At %g s, the worker stops.", hangTimeout)
        cluster.log(error.detail + (hangTimeout.isFinite ? outlook : ""))
        if try await done.wait(until: start + hangTimeout, for: hasEnded) { return }
        failure = error
        receiver?.cancel()
        throw error
    }
}

/// One message as the node delivers it. If it does not decode as `Value`, only this job fails.
private struct Delivery<Value: Decodable & Sendable>: Decodable {
    enum CodingKeys: String, CodingKey {
        case id
        case receipt
        case deliveries
        case message
        case attempts
        case group
        case key
        case keep
        case schedule
        case provisional
        case traceparent
        case scheduledAt = "scheduled_at"
        case ackToken = "ack_token"
        case timeLimit = "time_limit"
    }

    let id: String
    let receipt: String
    let ackToken: String?
    let count: Int
    let message: Result<Value, any Error>
    let attempts: Int?
    let group: String?
    let key: String?
    let change: Parley.RoomChange?
    let schedule: String?
    let scheduledAt: Date?
    let traceparent: String?
    let timeLimit: Double?
    let isKept: Bool
    /// The cluster takes the job back, unless a renewal confirms that it has arrived.
    let isProvisional: Bool

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        id = try fields.decode(String.self, forKey: .id)
        receipt = try fields.decode(String.self, forKey: .receipt)
        ackToken = try fields.decodeIfPresent(String.self, forKey: .ackToken)
        count = try fields.decode(Int.self, forKey: .deliveries)
        message = Result { try fields.decode(Value.self, forKey: .message) }
        attempts = try fields.decodeIfPresent(Int.self, forKey: .attempts)
        group = try fields.decodeIfPresent(String.self, forKey: .group)
        key = try fields.decodeIfPresent(String.self, forKey: .key)
        // The group of a source's job is its room. The jobs of images without a room have none.
        let data = try? fields.nestedContainer(
            keyedBy: Parley.RoomChange.CodingKeys.self, forKey: .message)
        let isChange = data?.contains(.roomID) == true
        let found = isChange ? try? fields.decode(Parley.RoomChange.self, forKey: .message) : nil
        change = found?.roomID == group ?? "" ? found : nil
        schedule = try fields.decodeIfPresent(String.self, forKey: .schedule)
        scheduledAt = Date(rfc3339: try fields.decodeIfPresent(String.self, forKey: .scheduledAt))
        traceparent = try fields.decodeIfPresent(String.self, forKey: .traceparent)
        timeLimit = try fields.decodeIfPresent(Double.self, forKey: .timeLimit)
        isKept = fields.contains(.keep)
        isProvisional = try fields.decodeIfPresent(Bool.self, forKey: .provisional) == true
    }
}

/// With `max=1` the response is the delivery itself; otherwise it contains a list of them.
private struct Deliveries<Value: Decodable & Sendable>: Decodable {
    enum CodingKeys: CodingKey { case messages }

    /// A malformed element does not affect the others.
    private struct Element: Decodable {
        let result: Result<Delivery<Value>, any Error>

        init(from decoder: any Decoder) { result = Result { try Delivery(from: decoder) } }
    }

    let all: [Result<Delivery<Value>, any Error>]

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        let elements = try fields.decodeIfPresent([Element].self, forKey: .messages)
        all = (elements ?? [Element(from: decoder)]).map(\.result)
    }
}
