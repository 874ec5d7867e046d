import Foundation

extension Parley {
    /// Where a job is in its life.
    public enum JobState: String, Sendable {
        case ready
        case delayed
        case active
        case dead
        case done
        /// Only a lookup that waits can see this state.
        case canceled
    }

    /// An entry in the history of a job.
    public struct FailedDelivery: Sendable {
        /// 1 for the first delivery.
        public let delivery: Int
        /// Seconds since it failed.
        public let ago: Double
        /// `failed`, `expired` or `timed_out`.
        public let outcome: String
        public let error: String?
        /// The host and process ID of the worker that reported it.
        public let worker: String?
        /// Only the newest stack trace of a job is kept.
        public let trace: String?
    }

    /// A job as the cluster saw it at the time of the lookup. Times are in seconds.
    public struct JobInfo: Sendable {
        public let id: String
        public let queue: String
        public let state: JobState
        /// `null` if the job has ended and was not kept.
        public let data: JSON
        public let deliveries: Int
        public let attempts: Int
        public let priority: Int
        public let group: String?
        public let key: String?
        /// The `at` with which it was sent, until that time has come.
        public let at: Date?
        /// The ID of the schedule that sent the job.
        public let schedule: String?
        /// The due time for which the schedule sent it.
        public let scheduledAt: Date?
        public let age: Double
        public let startedAgo: Double?
        public let finishedAgo: Double?
        /// Until its delay, its lease or `keep` ends.
        public let dueIn: Double?
        public let error: String?
        public let progress: JSON
        public let result: JSON
        /// The job was sent without `keep`, and its result could not be stored.
        public let resultDropped: Bool
        /// The last five failures, oldest first.
        public let history: [FailedDelivery]

        public var hasEnded: Bool { [.done, .dead, .canceled].contains(state) }
    }

    /// Returns a job once it has ended or `wait` is over, or nil if it is unknown.
    ///
    /// Without `keep`, a job that is done stays for up to a minute, and only if it has a result.
    public func job(_ queue: String, _ id: String, wait: Double = 0) async throws -> JobInfo? {
        let deadline = now() + wait
        var remaining = wait
        while true {
            let parameters: [String: Any?] = ["id": id, "wait": min(remaining, Request.maxWait)]
            let answer = try await cluster.perform(Request("queue.job", queue, parameters))
            guard !answer.isUnknown else { return nil }
            let job = try answer.checked().required(JobInfo(answer.json))
            remaining = deadline - now()
            if job.hasEnded || remaining <= 0 { return job }
        }
    }

    /// Returns the unfinished job with this key, or its successor if it has one, or nil.
    public func jobByKey(_ queue: String, _ key: String) async throws -> JobInfo? {
        let answer = try await cluster.perform(Request("queue.jobByKey", queue, ["key": key]))
        guard !answer.isUnknown else { return nil }
        let job: JobInfo = try answer.checked().required(JobInfo(answer.json))
        return job
    }

    /// The jobs in one state, oldest first.
    public func jobs(_ queue: String, state: JobState = .ready) -> Listing<JobInfo> {
        Listing { [cluster] after in
            let parameters: [String: Any?] = [
                "state": state.rawValue, "after": after, "limit": 100,
            ]
            let answer = try await cluster.perform(Request("queue.jobs", queue, parameters))
            return try answer.page("messages", JobInfo.init)
        }
    }

    /// Removes a job. Returns the state that it had, or nil if it is unknown.
    @discardableResult
    public func cancel(_ queue: String, _ id: String) async throws -> JobState? {
        try await cancel(Request("queue.cancel", queue, ["id": id]))
    }

    /// Removes the unfinished job with this key, and its successor. Returns like `cancel`.
    @discardableResult
    public func cancelByKey(_ queue: String, _ key: String) async throws -> JobState? {
        try await cancel(Request("queue.cancelByKey", queue, ["key": key]))
    }

    private func cancel(_ request: Request) async throws -> JobState? {
        let answer = try await cluster.perform(request)
        guard !answer.isUnknown else { return nil }
        let state: JobState = try answer.checked().required(
            answer.json["state"].string.flatMap(JobState.init))
        return state
    }

    /// Retries a dead letter with all its attempts. Throws `conflict` if it is not dead.
    public func retry(_ queue: String, _ id: String) async throws {
        try await call("queue.retry", queue, parameters: ["id": id])
    }

    /// Stops deliveries to all workers. The queue still accepts jobs.
    public func pause(_ queue: String) async throws {
        try await call("queue.configure", queue, body: ["paused": true])
    }

    /// Ends a pause.
    public func resume(_ queue: String) async throws {
        try await call("queue.configure", queue, body: ["paused": false])
    }

    /// Allows `rate` deliveries in `per` seconds, across all workers. Nil removes the limit.
    public func setRateLimit(_ queue: String, _ rate: Int?, per: Double = 1) async throws {
        var body: JSON = ["rate": .null]
        if let rate { body = ["rate": .int(rate), "per": .double(per)] }
        try await call("queue.configure", queue, body: body)
    }
}

extension Parley.JobInfo {
    fileprivate init?(_ json: JSON) {
        guard let id = json["id"].string, let queue = json["queue"].string,
            let state = json["state"].string.flatMap(Parley.JobState.init)
        else { return nil }
        self.id = id
        self.queue = queue
        self.state = state
        data = json["message"]
        deliveries = json["deliveries"].int ?? 0
        attempts = json["attempts"].int ?? 0
        priority = json["priority"].int ?? 0
        group = json["group"].string
        key = json["key"].string
        at = Date(rfc3339: json["at"].string)
        schedule = json["schedule"].string
        scheduledAt = Date(rfc3339: json["scheduled_at"].string)
        age = json["age"].double ?? 0
        startedAgo = json["started_ago"].double
        finishedAgo = json["finished_ago"].double
        dueIn = json["due_in"].double
        error = json["error"].string
        progress = json["progress"]
        result = json["result"]
        resultDropped = json["result_dropped"].bool ?? false
        history = (json["history"].array ?? []).map { entry in
            Parley.FailedDelivery(
                delivery: entry["delivery"].int ?? 0, ago: entry["ago"].double ?? 0,
                outcome: entry["outcome"].string ?? "", error: entry["error"].string,
                worker: entry["worker"].string, trace: entry["trace"].string)
        }
    }
}

extension Date {
    /// Fractional seconds are optional.
    init?(rfc3339 text: String?) {
        guard let text else { return nil }
        let style = ISO8601FormatStyle(includingFractionalSeconds: text.contains("."))
        guard let date = try? style.parse(text) else { return nil }
        self = date
    }

    var rfc3339: String { formatted(ISO8601FormatStyle(includingFractionalSeconds: true)) }
}
