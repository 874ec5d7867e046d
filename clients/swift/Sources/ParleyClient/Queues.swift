extension Parley {
    /// A message of a queue that you work on.
    public struct Job<Value: Sendable>: Sendable {
        /// The id that `send` returned.
        public let id: String
        /// The message.
        public let data: Value
        /// How often it was delivered, this time included.
        public let deliveries: Int
        let lease: Lease
        let acknowledgement: Request

        /// True once the job may be another worker's. Code that blocks, and so misses its
        /// cancellation, asks here.
        public var lost: Bool { lease.isLost }

        /// Does a batch and acknowledges the job in one step, and returns the answers. If the job
        /// is not yours any more, it does nothing and throws `leaseLost`.
        @discardableResult
        public func commit(_ operations: [Operation]) async throws -> [JSON] {
            try await lease.commit(operations, leaseCheck: acknowledgement, isFinal: true)
        }
    }

    /// Puts a message into a queue once, also if answers are lost, and returns its id.
    ///
    /// - Parameters:
    ///   - data: a value that encodes as a JSON object.
    ///   - delay: no worker gets it for so long.
    ///   - priority: 0 to 9; the highest is taken first.
    ///   - dedup: messages with the same text here count as one for five minutes.
    ///   - attempts: after so many deliveries it is a dead letter; the node's default is 5.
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

    /// Runs `handler` for each message of a queue, until the task is cancelled, or SIGTERM or SIGINT
    /// comes.
    ///
    /// Returning acknowledges the job. If the handler throws, or the message is no `Value`, that
    /// is logged and the job is given back with a delay that doubles from 1 to 60 seconds. A
    /// handler whose job is lost is cancelled.
    ///
    /// It throws if it reaches no node at its start, or is refused. Later outages are only logged.
    ///
    /// - Parameters:
    ///   - concurrency: the most handlers that run at once.
    ///   - lease: others get a job so long after this process dies.
    ///   - grace: how long handlers may go on after the stop. Then they are cancelled, their jobs
    ///     are given back without spending an attempt, and this returns. A second SIGINT ends it.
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

    /// The same, with messages as `JSON`.
    public func work(
        _ queue: String, concurrency: Int = 1, lease: Double = 30, grace: Double = 25,
        stopsOnSIGTERM: Bool = true, handler: @escaping @Sendable (Job<JSON>) async throws -> Void
    ) async throws {
        try await work(
            queue, as: JSON.self, concurrency: concurrency, lease: lease, grace: grace,
            stopsOnSIGTERM: stopsOnSIGTERM, handler: handler)
    }
}
