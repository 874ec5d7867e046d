import Foundation

extension Parley {
    /// Recurring jobs: the cluster sends one job for each due time.
    public var schedules: Schedules { Schedules(cluster: cluster) }

    /// A schedule, with the options of its jobs. Durations are in seconds.
    public struct Schedule: Sendable {
        /// What happens to the due times that pass during an outage.
        public enum Missed: String, Sendable {
            /// They get one job together.
            case once
            /// They get no job.
            case skip
        }

        /// What happens to a due time while the previous job is unfinished.
        public enum Overlap: String, Sendable {
            case allow
            case skip
        }

        public let id: String
        public let queue: String
        public let data: JSON
        public let cron: String?
        public let timezone: String?
        public let every: Double?
        public let missed: Missed
        public let startAt: Date?
        public let endAt: Date?
        public let paused: Bool
        public let overlap: Overlap
        /// Its creator is revoked.
        public let suspended: Bool
        public let priority: Int
        public let attempts: Int
        public let group: String?
        public let keep: Double?
        public let timeLimit: Double?
        public let backoff: Double?
        public let nextRun: Date?
        public let lastRun: Date?
        /// The ID of the latest job.
        public let lastJob: String?
        public let runs: Int
        /// How many due times got no job of their own.
        public let skipped: Int
    }

    /// Reads and writes schedules, by queue and ID.
    public struct Schedules: Sendable {
        let cluster: Cluster

        /// Creates or replaces a schedule, with `cron` (in `timezone`, else UTC) or `every`.
        ///
        /// Unchanged timing keeps the next run, so every process may call this at startup. The
        /// options from `priority` on are those of `send`.
        /// Without `paused`, a paused schedule stays paused.
        @discardableResult
        public func set(
            _ queue: String, _ id: String, _ data: some Encodable, cron: String? = nil,
            timezone: String? = nil, every: Double? = nil, missed: Schedule.Missed? = nil,
            startAt: Date? = nil, endAt: Date? = nil, paused: Bool? = nil,
            overlap: Schedule.Overlap? = nil,
            priority: Int? = nil, attempts: Int? = nil, group: String? = nil, keep: Double? = nil,
            timeLimit: Double? = nil, backoff: Double? = nil
        ) async throws -> Schedule {
            let options: [String: (any Encodable)?] = [
                "cron": cron, "timezone": timezone, "every": every, "missed": missed?.rawValue,
                "priority": priority, "attempts": attempts, "group": group, "keep": keep,
                "time_limit": timeLimit, "backoff": backoff, "start_at": startAt?.rfc3339,
                "end_at": endAt?.rfc3339, "paused": paused, "overlap": overlap?.rawValue,
            ]
            var fields = try options.compactMapValues { $0 }.mapValues { try JSON.encode($0) }
            fields["data"] = try data as? Data ?? JSON.encode(data)
            var request = try Request("queue.schedule", queue, ["id": id])
            try request.setBody(JSON.object(ofEncoded: fields))
            let answer = try await cluster.perform(request).checked()
            return try answer.required(Schedule(answer.json))
        }

        /// Returns nil if there is no such schedule.
        public func get(_ queue: String, _ id: String) async throws -> Schedule? {
            let answer = try await cluster.perform(Request("queue.getSchedule", queue, ["id": id]))
            guard !answer.isUnknown else { return nil }
            let schedule: Schedule = try answer.checked().required(Schedule(answer.json))
            return schedule
        }

        /// The schedules of a queue.
        public func list(_ queue: String) -> Listing<Schedule> {
            Listing { [cluster] after in
                let request = try Request("queue.schedules", queue, ["after": after])
                return try await cluster.perform(request).page("schedules", Schedule.init)
            }
        }

        /// Deletes a schedule if it exists. The jobs that it has sent stay.
        public func delete(_ queue: String, _ id: String) async throws {
            let request = try Request("queue.unschedule", queue, ["id": id])
            let answer = try await cluster.perform(request)
            if !answer.isUnknown { try answer.checked() }
        }
    }
}

extension Parley.Schedule {
    fileprivate init?(_ json: JSON) {
        guard let id = json["id"].string, let queue = json["queue"].string else { return nil }
        self.id = id
        self.queue = queue
        data = json["data"]
        cron = json["cron"].string
        timezone = json["timezone"].string
        every = json["every"].double
        missed = json["missed"].string.flatMap(Missed.init) ?? .once
        startAt = Date(rfc3339: json["start_at"].string)
        endAt = Date(rfc3339: json["end_at"].string)
        paused = json["paused"].bool ?? false
        overlap = json["overlap"].string.flatMap(Overlap.init) ?? .allow
        suspended = json["suspended"].bool ?? false
        priority = json["priority"].int ?? 0
        attempts = json["attempts"].int ?? 0
        group = json["group"].string
        keep = json["keep"].double
        timeLimit = json["time_limit"].double
        backoff = json["backoff"].double
        nextRun = Date(rfc3339: json["next_run"].string)
        lastRun = Date(rfc3339: json["last_run"].string)
        lastJob = json["last_job"].string
        runs = json["runs"].int ?? 0
        skipped = json["skipped"].int ?? 0
    }
}
