extension Parley {
    /// A queue message that a handler is processing.
    public struct Job<Value: Sendable>: Sendable {
        /// The ID that `send` returned.
        public let id: String
        public let data: Value
        /// How many times the job has been delivered, including this time.
        public let deliveries: Int
        let lease: Lease
        let acknowledgement: Request

        /// True once the job may belong to another worker. Blocking code, which misses its
        /// cancellation, can poll this.
        public var lost: Bool { lease.isLost }

        /// Applies a batch and acknowledges the job atomically, and returns the results. If you no
        /// longer hold the job, it changes nothing and throws `leaseLost`.
        @discardableResult
        public func commit(_ operations: [Operation]) async throws -> [JSON] {
            try await lease.commit(operations, leaseCheck: acknowledgement, isFinal: true)
        }
    }

    /// Enqueues a message exactly once, even if responses are lost, and returns its ID.
    ///
    /// - Parameters:
    ///   - data: a value that encodes as a JSON object.
    ///   - delay: how long the message stays invisible to workers.
    ///   - priority: 0 to 9; the highest is taken first.
    ///   - dedup: messages with the same key are deduplicated for five minutes.
    ///   - attempts: it becomes a dead letter after this many deliveries, by default 5.
    @discardableResult
    public func send(
        _ queue: String, _ data: some Encodable, delay: Double? = nil, priority: Int? = nil,
        dedup: String? = nil, attempts: Int? = nil
    ) async throws -> String {
        guard dedup != "" else {
            throw ParleyError("dedup is empty. Give it a value, or pass nil.")
        }
        let parameters: [String: Any?] = [
            "delay": delay, "priority": priority, "attempts": attempts,
            "dedup": dedup ?? uniqueName(),
        ]
        var request = try Request("queue.send", queue, parameters)
        try request.setBody(data)
        let answer = try await cluster.perform(request).checked()
        return try answer.required(answer.json["id"].string)
    }

    /// Runs `handler` for each message of a queue, until the task is cancelled or the process
    /// receives SIGTERM or SIGINT.
    ///
    /// Returning acknowledges the job. If the handler throws, or the message does not decode as
    /// `Value`, the error is logged and the job is requeued with a delay that doubles from 1 to 60
    /// seconds. A handler whose job is lost is cancelled.
    ///
    /// Throws if it reaches no node at startup, or is refused. Later outages are only logged.
    ///
    /// - Parameters:
    ///   - concurrency: the maximum number of concurrent handlers.
    ///   - lease: others can get a job this long after this process dies.
    ///   - grace: how long handlers may continue after a stop. Then they are cancelled, their jobs
    ///     are requeued without using up an attempt, and this returns. A second SIGINT ends the
    ///     grace period.
    ///   - stopsOnSIGTERM: false leaves both signals to your program.
    public func work<Value: Decodable & Sendable>(
        _ queue: String, as type: Value.Type, concurrency: Int = 1, lease: Double = 30,
        grace: Double = 25, stopsOnSIGTERM: Bool = true,
        handler: @escaping @Sendable (Job<Value>) async throws -> Void
    ) async throws {
        guard concurrency >= 1, grace >= 0 else {
            throw ParleyError("concurrency must be at least 1, and grace at least 0.")
        }
        let worker = await Worker(
            cluster, queue: queue, concurrency: concurrency, leaseDuration: lease, handler: handler)
        try await worker.run(grace: grace, stopsOnSIGTERM: stopsOnSIGTERM)
    }

    /// Runs a worker that receives messages as `JSON`.
    public func work(
        _ queue: String, concurrency: Int = 1, lease: Double = 30, grace: Double = 25,
        stopsOnSIGTERM: Bool = true, handler: @escaping @Sendable (Job<JSON>) async throws -> Void
    ) async throws {
        try await work(
            queue, as: JSON.self, concurrency: concurrency, lease: lease, grace: grace,
            stopsOnSIGTERM: stopsOnSIGTERM, handler: handler)
    }
}
