import Foundation

extension Parley {
    /// A queue message that a handler is processing.
    public struct Job<Value: Sendable>: Sendable {
        /// The ID that `send` returned.
        public let id: String
        public let data: Value
        /// How many times the job has been delivered, including this time.
        public let deliveries: Int
        /// The maximum number of deliveries.
        public let attempts: Int?
        public let group: String?
        public let key: String?
        /// The ID of the schedule that sent the job.
        public let schedule: String?
        /// The due time for which the schedule sent it.
        public let scheduledAt: Date?
        /// The W3C trace context of the send.
        public let traceparent: String?
        /// What has happened in a room, or which upload has finished, if a source sent the job.
        public let change: RoomChange?
        let lease: Lease
        let receipt: Receipt
        let context: JobContext

        /// True once the job is canceled or past its time limit, or may belong to another worker.
        /// Blocking code, which misses its cancellation, can poll this.
        public var lost: Bool { lease.isLost }

        /// Stores up to 4 KiB of JSON for lookups, or throws `leaseLost`.
        public func progress(_ value: some Encodable) async throws {
            try await context.report(receipt.extend(progress: JSON.encode(value)))
        }

        /// Applies a batch and acknowledges the job atomically, and returns the results. If you no
        /// longer hold the job, it changes nothing and throws `leaseLost`.
        @discardableResult
        public func commit(_ operations: [Operation]) async throws -> [JSON] {
            try await lease.commit(
                operations, leaseCheck: receipt.ack(), isFinal: true, job: context)
        }

        /// Commits, and stores the job's result. If the job was sent with `keep` and the result can
        /// never be stored, this changes nothing and throws `PermanentError`.
        @discardableResult
        public func commit(_ operations: [Operation], result: some Encodable) async throws -> [JSON]
        {
            func commit(_ output: Receipt.Output) async throws -> [JSON] {
                try await lease.commit(
                    operations, leaseCheck: receipt.ack(result: output), isFinal: true, job: context
                )
            }
            let output = try receipt.encode(result: result)
            do {
                return try await commit(output)
            } catch let error as ParleyError where [400, 413].contains(error.status) {
                // The result may make the batch too deep or too large. A kept job then still fails.
                guard error.kind == .other, case .json = output else { throw error }
                return try await commit(.dropped)
            }
        }
    }

    /// Enqueues a message exactly once, even if responses are lost, and returns its ID.
    ///
    /// - Parameters:
    ///   - data: a value that encodes as a JSON object.
    ///   - delay: how long the message stays invisible to workers.
    ///   - at: an absolute time, instead of `delay`.
    ///   - priority: 0 to 9; the highest is taken first.
    ///   - dedup: messages with the same key are deduplicated for five minutes.
    ///   - key: names the job until it has ended. Another send with this key is a duplicate.
    ///   - replace: instead, take the place of the waiting job, or follow the running one.
    ///   - attempts: it becomes a dead letter after this many deliveries, by default 25.
    ///   - group: the jobs of a group run one at a time, in the order of sending.
    ///   - keep: how long the job and its result can be looked up after it is done.
    ///   - timeLimit: a delivery fails after this time, although its lease is renewed.
    ///   - backoff: the delay after the first failure, by default a second. It doubles with each
    ///     further one, up to an hour.
    ///   - limit: the job is refused if the queue holds this many, by default a million.
    ///   - traceparent: a W3C trace context, which the worker gets with the job.
    @discardableResult
    public func send(
        _ queue: String, _ data: some Encodable, delay: Double? = nil, at: Date? = nil,
        priority: Int? = nil,
        dedup: String? = nil, key: String? = nil, replace: Bool = false, attempts: Int? = nil,
        group: String? = nil, keep: Double? = nil,
        timeLimit: Double? = nil, backoff: Double? = nil, limit: Int? = nil,
        traceparent: String? = nil
    ) async throws -> String {
        let parameters: [String: Any?] = [
            "delay": delay, "priority": priority, "attempts": attempts, "group": group,
            "keep": keep, "time_limit": timeLimit, "backoff": backoff, "limit": limit,
            "at": at, "key": key, "replace": replace ? true : nil, "traceparent": traceparent,
        ]
        let request = try Request(sending: data, to: queue, dedup: dedup, parameters)
        return try await cluster.perform(request).jobID
    }

    /// The result of `submit`.
    public struct Submission: Sendable {
        public let id: String
        /// No job was added. `id` is that of the earlier one, which may have ended or been canceled.
        public let duplicate: Bool
        /// The ID of the waiting job that `replace` has removed.
        public let replaced: String?
    }

    /// Like `send`, but also reports whether `dedup` or `key` has matched an earlier job.
    public func submit(
        _ queue: String, _ data: some Encodable, delay: Double? = nil, at: Date? = nil,
        priority: Int? = nil,
        dedup: String? = nil, key: String? = nil, replace: Bool = false, attempts: Int? = nil,
        group: String? = nil, keep: Double? = nil,
        timeLimit: Double? = nil, backoff: Double? = nil, limit: Int? = nil,
        traceparent: String? = nil
    ) async throws -> Submission {
        let parameters: [String: Any?] = [
            "delay": delay, "priority": priority, "attempts": attempts, "group": group,
            "keep": keep, "time_limit": timeLimit, "backoff": backoff, "limit": limit,
            "at": at, "key": key, "replace": replace ? true : nil, "traceparent": traceparent,
        ]
        let request = try Request(sending: data, to: queue, dedup: dedup, parameters)
        let answer = try await cluster.perform(request)
        return Submission(
            id: try answer.jobID, duplicate: answer.json["duplicate"] == true,
            replaced: answer.json["replaced"].string)
    }

    /// Enqueues messages in order, each exactly once, and returns their IDs. The options are those
    /// of `send`.
    ///
    /// This is not atomic. After a failure, `ParleyError.results` shows which items were sent.
    @discardableResult
    public func sendMany(
        _ queue: String, _ items: some Sequence<some Encodable>, delay: Double? = nil,
        at: Date? = nil,
        priority: Int? = nil, attempts: Int? = nil, group: String? = nil, keep: Double? = nil,
        timeLimit: Double? = nil, backoff: Double? = nil, limit: Int? = nil,
        traceparent: String? = nil
    ) async throws -> [String] {
        let parameters: [String: Any?] = [
            "delay": delay, "priority": priority, "attempts": attempts, "group": group,
            "keep": keep, "time_limit": timeLimit, "backoff": backoff, "limit": limit, "at": at,
            "traceparent": traceparent,
        ]
        let requests = try items.map { try Request(sending: $0, to: queue, parameters) }
        // In a bulk, a small job could overtake one that lacks room, and so fail the handler.
        let inBatches = group != nil && CurrentJob.context != nil
        let results = await cluster.perform(all: requests, inBatches: inBatches) { try $0.jobID }
        do {
            let ids = try results.compactMap { try $0?.get() }
            // IDs are decimal numbers that count up, so they show if a retried job was overtaken.
            if zip(ids, ids.dropFirst()).contains(where: { ($0.count, $0) > ($1.count, $1) }) {
                let detail =
                    "All jobs were sent, but not in order, because a size limit is almost reached."
                guard group == nil else { throw ParleyError(detail) }
                await cluster.logOnce(detail)
            }
            return ids
        } catch var error as ParleyError {
            error.results = results
            throw error
        }
    }

    /// Runs `handler` for each message of a queue, until the task is cancelled, the client is
    /// closed, or the process receives SIGTERM or SIGINT.
    ///
    /// Returning acknowledges the job. If the handler throws, or the message does not decode as
    /// `Value`, the error is logged and stored with the job. Unless it is a `PermanentError`, the
    /// job is delivered again after its `backoff`. A handler whose job is lost is cancelled.
    ///
    /// Throws if it reaches no node at startup, or is refused. Later outages are only logged.
    ///
    /// - Parameters:
    ///   - concurrency: the maximum number of concurrent handlers.
    ///   - lease: others can get a job this long after this process dies.
    ///   - grace: how long handlers may continue after a stop. Then they are cancelled, their jobs
    ///     are requeued without using up an attempt, and this returns. A second SIGINT ends the
    ///     grace period.
    ///   - hangTimeout: if a handler outlasts its time limit or its lease by this long, the worker
    ///     stops and throws, so that a supervisor can restart the process. Nil only logs it.
    ///   - stopsOnSIGTERM: false leaves both signals to your program.
    public func work<Value: Decodable & Sendable>(
        _ queue: String, as type: Value.Type, concurrency: Int = 1, lease: Double = 30,
        grace: Double = 25, hangTimeout: Double? = 30, stopsOnSIGTERM: Bool = true,
        handler: @escaping @Sendable (Job<Value>) async throws -> Void
    ) async throws {
        let worker = await Worker<Value>(
            cluster, queue: queue, concurrency: concurrency, leaseDuration: lease,
            hangTimeout: hangTimeout
        ) { job in
            try await handler(job)
            return .nothing
        }
        try await worker.run(grace: grace, stopsOnSIGTERM: stopsOnSIGTERM)
    }

    /// Runs a worker whose handler returns the job's result.
    public func work<Value: Decodable & Sendable, Output: Encodable & SendableMetatype>(
        _ queue: String, as type: Value.Type, concurrency: Int = 1, lease: Double = 30,
        grace: Double = 25, hangTimeout: Double? = 30, stopsOnSIGTERM: Bool = true,
        handler: @escaping @Sendable (Job<Value>) async throws -> Output
    ) async throws {
        let worker = await Worker<Value>(
            cluster, queue: queue, concurrency: concurrency, leaseDuration: lease,
            hangTimeout: hangTimeout
        ) { job in try job.receipt.encode(result: await handler(job)) }
        try await worker.run(grace: grace, stopsOnSIGTERM: stopsOnSIGTERM)
    }

    /// Runs a worker that receives messages as `JSON`.
    public func work(
        _ queue: String, concurrency: Int = 1, lease: Double = 30, grace: Double = 25,
        hangTimeout: Double? = 30,
        stopsOnSIGTERM: Bool = true, handler: @escaping @Sendable (Job<JSON>) async throws -> Void
    ) async throws {
        try await work(
            queue, as: JSON.self, concurrency: concurrency, lease: lease, grace: grace,
            hangTimeout: hangTimeout,
            stopsOnSIGTERM: stopsOnSIGTERM, handler: handler)
    }

    /// Runs a worker that receives messages as `JSON`, and whose handler returns the job's result.
    public func work<Output: Encodable & SendableMetatype>(
        _ queue: String, concurrency: Int = 1, lease: Double = 30, grace: Double = 25,
        hangTimeout: Double? = 30,
        stopsOnSIGTERM: Bool = true, handler: @escaping @Sendable (Job<JSON>) async throws -> Output
    ) async throws {
        try await work(
            queue, as: JSON.self, concurrency: concurrency, lease: lease, grace: grace,
            hangTimeout: hangTimeout,
            stopsOnSIGTERM: stopsOnSIGTERM, handler: handler)
    }
}

extension Request {
    fileprivate init(
        sending data: some Encodable, to queue: String, dedup: String? = nil,
        _ parameters: [String: Any?]
    ) throws {
        guard dedup != "" else {
            throw ParleyError("dedup is empty. Give it a value, or pass nil.")
        }
        try self.init("queue.send", queue, parameters.merging(["dedup": dedup]) { $1 })
        try setBody(data)
        // Raw bytes may not be one JSON value.
        mayShare = !(data is Data)
    }
}

extension Parley.Answer {
    fileprivate var jobID: String {
        get throws { try checked().required(json["id"].string) }
    }
}
