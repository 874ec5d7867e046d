/// A key names one job at a time, and at most one successor, which waits for it. A job that was
/// replaced or canceled is never found again, and one that has not ended is always found.
package struct KeyChecker: QueueHistoryChecker {
    package static let name = "keys"
    /// How many answers about keys were checked.
    package private(set) var exercised = 0

    private struct Job: Sendable {
        /// When a client first heard of it.
        let knownAt: Instant
        /// It had ended by this time.
        var goneAt = Instant.distantFuture
    }

    private struct Key: Sendable {
        var jobs = SortedMap<UInt64, Job>()
        /// The requests that may end one of its jobs without adding another.
        var endings = RequestSpan()
        /// The latest request that left it with a job.
        var lastSend: (from: Instant, to: Instant)?
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var lostJobs: Set<UInt64> = []
    private var keys: [String: Key] = [:]
    private var keyOfJob: [UInt64: String] = [:]
    private var leases = DeliveryLeases<[String]>(extensionMayEnd: true)

    package init() {}

    package static func covers(_ queue: String) -> Bool { queue == KeyWorkload.queue }

    private func keyEnded(by request: QueueRequest) -> String? {
        if case .cancelNamed(let key)? = request.command { return key }
        return request.command?.receipts.first.flatMap { keyOfJob[$0.message] }
    }

    package mutating func lost(jobs: [UInt64]) { lostJobs.formUnion(jobs) }

    package mutating func began(_ request: QueueRequest) {
        leases.began(request)
        if let key = keyEnded(by: request) { keys[key, default: Key()].endings.begin() }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if let key = keyEnded(by: request) { keys[key]?.endings.end(request, at: now) }
        switch (request.command, request.query, answer) {
        case (.send(let new)?, _, .sent(let id, let isRepeated)?):
            try Self.require(
                !isRepeated || !new.replaces,
                "\(new) is a duplicate of job \(id) in queue \(request.queue)")
            if !isRepeated, !new.replaces {
                try requireFree(new.jobKey, request)
                endJobs(of: new.jobKey, at: now) { other, _ in other < id }
            }
            try found(id, new.jobKey, request, now)
            keys[new.jobKey]?.lastSend = (request.at, now)
        case (.send(let new)?, _, .replaced(let id, let previous)?):
            try Self.require(
                new.replaces, "\(new) has replaced job \(previous) in queue \(request.queue)")
            for job in [previous, id] { try found(job, new.jobKey, request, now) }
            endJobs(of: new.jobKey, at: now) { other, _ in other == previous }
            keys[new.jobKey]?.lastSend = (request.at, now)
        case (.cancelNamed(let key)?, _, .canceled?), (.cancelNamed(let key)?, _, .notFound?):
            endJobs(of: key, at: now) { _, job in job.knownAt < request.at }
        case (_, .named(let key)?, .job(let job, _)?): try found(job.id, key, request, now)
        case (_, .named(let key)?, .notFound?): try requireFree(key, request)
        case (let command?, _, .acknowledged?), (let command?, _, .givenBack?):
            guard let id = command.receipts.first?.message, let key = keyOfJob[id] else { return }
            try found(id, key, request, now)
            if case .giveBack = command { return }
            endJobs(of: key, at: now) { other, _ in other <= id }
        case (.receive(let options)?, _, .received(let deliveries)?):
            for delivery in deliveries {
                let id = delivery.receipt.message
                let key = delivery.details?.name ?? ""
                try found(id, key, request, now)
                endJobs(of: key, at: now) { other, _ in other < id }
                // A canceled job holds back only its own group, and clients cannot tell in which
                // order a cancellation took effect. `ModelChecker` judges the other overlaps.
                let group = [key, delivery.details?.options.group ?? ""]
                let overlap = leases.add(
                    delivery, as: group, options, requestedAt: request.at, by: client, at: now)
                try Self.require(
                    overlap.map { lostJobs.contains($0.0.receipt.message) } ?? true,
                    "two jobs with the key \(key) run at once: \(overlap as Any)")
            }
        default: break
        }
    }

    /// The request has found the job unfinished.
    private mutating func found(
        _ id: UInt64, _ key: String, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let job = keys[key]?.jobs[id] ?? Job(knownAt: now)
        try Self.require(
            keyOfJob[id] ?? key == key && request.at <= job.goneAt,
            "job \(id) has ended or has another key than \(key), but \(request) finds it")
        keys[key, default: Key()].jobs[id] = job
        keyOfJob[id] = key
    }

    private mutating func endJobs(
        of key: String, at now: Instant, where hasEnded: (UInt64, Job) -> Bool
    ) {
        for (id, job) in keys[key]?.jobs ?? SortedMap() where job.goneAt > now && hasEnded(id, job)
        {
            keys[key]?.jobs[id]?.goneAt = now
        }
    }

    private mutating func requireFree(_ key: String, _ request: QueueRequest) throws(Violation) {
        guard let state = keys[key], let send = state.lastSend, send.to < request.at else { return }
        exercised += 1
        try Self.require(
            state.endings.mayHaveHappened(since: send.from)
                || state.jobs.keys.contains(where: lostJobs.contains),
            "nobody has ended the job with the key \(key), but \(request) finds none")
    }
}
