import Synchronization

/// Renews the lease of a lock or job, and detects its loss by the local clock.
///
/// A lease is measured from when the request that acquired or renewed it was sent. The cluster
/// starts counting later, so the lease expires here first.
@Loop
final class Lease {
    private enum State {
        case held(until: Double)
        case lost
        /// The holder ended it before it expired.
        case ended
    }

    private let cluster: Cluster
    /// Used in messages, such as "The lock report".
    nonisolated let subject: String
    private let duration: Double
    private var renewal: Request
    /// Carries all requests about a lock, so that none of them takes effect after a later one.
    private let slot: Slot?
    private nonisolated let state: Mutex<State>
    private nonisolated let isPastTimeLimit = Atomic(false)
    private var renewalTask: Task<Void, any Error>?
    private var timeLimitTask: Task<Void, any Error>?
    private var onLoss: (@Loop () -> Void)?
    /// The number of in-flight commits that end the lease, and so make renewals fail.
    private var finalCommits = 0

    init(
        _ cluster: Cluster, of subject: String, duration: Double, from start: Double,
        renewal: Request, slot: Slot? = nil
    ) {
        self.slot = slot
        self.cluster = cluster
        self.subject = subject
        self.duration = duration
        self.renewal = renewal
        state = Mutex(.held(until: start + duration))
    }

    nonisolated var isLost: Bool {
        state.withLock {
            if case .held(let end) = $0, now() >= end { $0 = .lost }
            return if case .lost = $0 { true } else { false }
        }
    }

    var isEnded: Bool { state.withLock { if case .ended = $0 { true } else { false } } }

    nonisolated var lossError: ParleyError {
        let cause = isPastTimeLimit.load(ordering: .relaxed) ? ": time limit exceeded" : ""
        return ParleyError("\(subject) is lost\(cause).", kind: .leaseLost)
    }

    /// Seconds until it expires.
    var remaining: Double {
        state.withLock { if case .held(let end) = $0 { end - now() } else { 0 } }
    }

    /// Renews a lease whose grant is old, as after a long wait. Returns false if it has expired.
    func confirm(always: Bool = false) async throws -> Bool {
        guard always || remaining < duration * 2 / 3 else { return true }
        let deadline = now() + cluster.timeout
        repeat {
            let answer = try await send(renewal, within: deadline - now()).checked(
                allowing: 404, 409)
            guard answer.status == 200 else { return false }
            state.withLock { $0 = .held(until: answer.sentAt + duration) }
        } while remaining <= 0 && now() < deadline
        return remaining > 0
    }

    /// Renews the lease after each third of its duration, until it is ended or lost.
    func startRenewing(onLoss: @escaping @Loop () -> Void) {
        self.onLoss = onLoss
        renewalTask = spawn { [self] in
            var due = now() + remaining - duration * 2 / 3
            while !isEnded {
                try await cluster.sleep(until: due)
                guard !cluster.isClosed, !isLost, await renew() else { return lose() }
                due = now() + max(remaining - duration * 2 / 3, min(remaining, duration / 20))
            }
        }
    }

    /// Renews the lease now, and from now on, with this request.
    func renew(with request: Request) {
        renewal = request
        if !isEnded { spawn { await self.renew() } }
    }

    /// Loses the lease at `deadline`, however often it is renewed. The deadline may recede.
    func limit(until deadline: @escaping @Loop () -> Double) {
        timeLimitTask = spawn { [self] in
            while now() < deadline(), !cluster.isClosed {
                try await cluster.sleep(until: deadline())
            }
            guard !cluster.isClosed else { return }
            isPastTimeLimit.store(true, ordering: .relaxed)
            lose()
        }
    }

    /// Sends an extra renewal that carries a job's progress. An outage is only logged.
    func report(_ progress: Request) async throws {
        guard !isLost, !isEnded else { throw lossError }
        do {
            let answer = try await send(progress, within: min(remaining, cluster.timeout))
            if try answer.checked(allowing: 409).status == 409, finalCommits == 0 { lose() }
        } catch let error as ParleyError where error.isTemporary {
            cluster.log("\(subject): its progress may not be stored. \(error)")
        }
        if isLost { throw lossError }
    }

    /// False if the cluster reports the lease as gone. Other failures can still be retried.
    private func renew() async -> Bool {
        guard let answer = try? await send(renewal, within: remaining) else { return true }
        if answer.status == 200, !isLost {
            state.withLock { if case .held = $0 { $0 = .held(until: answer.sentAt + duration) } }
        }
        return ![404, 409].contains(answer.status) || finalCommits > 0
    }

    /// Sends a request about the lease, failing over early enough to reach another node in time.
    func send(_ request: Request, within seconds: Double) async throws -> Parley.Answer {
        var request = request
        request.keepsLease = true
        request.slot = slot
        request.timeout = seconds
        request.attemptTimeout = min(5, max(0.25, duration / 4))
        return try await cluster.perform(request)
    }

    func lose() {
        guard !isEnded else { return }
        state.withLock { $0 = .lost }
        onLoss?()
        end()
    }

    /// Stops renewing. A lease that was lost stays lost.
    func end() {
        if !isLost { state.withLock { $0 = .ended } }
        renewalTask?.cancel()
        timeLimitTask?.cancel()
        renewalTask = nil
        timeLimitTask = nil
        onLoss = nil
    }

    /// Applies a batch that starts with `leaseCheck`, an operation that fails without the lease.
    func commit(
        _ operations: [Parley.Operation], leaseCheck: Request, isFinal: Bool, job: JobContext? = nil
    ) async throws -> [JSON] {
        guard !isLost, !isEnded else { throw lossError }
        try Task.checkCancellation()
        var request = try Request(batch: [Parley.Operation(leaseCheck)] + operations)
        if let job { request.job = job }
        if isFinal { finalCommits += 1 }
        defer { if isFinal { finalCommits -= 1 } }
        // Losing the lease cancels the holder, which must still learn the commit's outcome.
        let task = spawn { [request] in try await self.cluster.perform(request) }
        let answer = try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            if !isLost { task.cancel() }
        }
        let json = answer.json
        if answer.status == 409, let index = json["operation"].int {
            guard index == 0 else { throw answer.batchError(at: index - 1) }
            if json["answer"]["status"].int == Receipt.unstorableResult {
                throw PermanentError(json["answer"]["detail"].string ?? "")
            }
            lose()
            throw ParleyError(lossError.detail, kind: .leaseLost, status: 409, node: answer.node)
        }
        let answers = try answer.checked().required(json["answers"].array)
        if isFinal {
            state.withLock { $0 = .ended }
            end()
        }
        return Array(answers.dropFirst())
    }
}
