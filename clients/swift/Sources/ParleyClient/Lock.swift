import Foundation

extension Parley {
    /// A lock that you hold.
    public struct Lock: Sendable {
        public let name: String
        /// The fencing token, greater than that of every earlier holder. Send it with each write to
        /// the protected resource.
        public let fence: Int
        let lease: Lease
        let renewal: Request

        /// True once the lease is lost. Blocking code, which misses its cancellation, can poll
        /// this.
        public var lost: Bool { lease.isLost }

        /// Applies a batch only if the lock is still held, and returns the results. Otherwise
        /// throws `leaseLost`.
        @discardableResult
        public func commit(_ operations: [Operation]) async throws -> [JSON] {
            try await lease.commit(operations, leaseCheck: renewal, isFinal: false)
        }
    }

    /// Acquires a lock, renews it while `body` runs, and releases it.
    ///
    /// If the lock is lost, `body` is cancelled, and this throws `leaseLost` once it has returned.
    ///
    /// - Parameters:
    ///   - ttl: the lease duration: others can get the lock this long after this process dies.
    ///   - wait: how long to wait for other holders before throwing `locked`. By default
    ///     forever, and with `keep` not at all.
    ///   - shared: hold it together with other shared holders.
    ///   - keep: afterwards, hold the lock for this long instead of releasing it, even if `body`
    ///     throws. This keeps a host that starts later from running the job again.
    @discardableResult
    public func lock<Value: Sendable>(
        _ name: String, ttl: Double = 30, wait: Double? = nil, shared: Bool = false,
        keep: Double? = nil, body: @escaping @Sendable (Lock) async throws -> Value
    ) async throws -> Value {
        guard (0.1...86_400).contains(keep ?? 1) else {
            throw ParleyError("keep must be between 0.1 seconds and a day.")
        }
        let locker = await Locker(cluster: cluster, name: name, ttl: ttl, isShared: shared)
        // A caller that waited for a kept lock would repeat the work.
        let wait = wait ?? (keep == nil ? .infinity : 0)
        return try await locker.run(wait: wait, keep: keep, body)
    }
}

/// Acquires one lock once, under a unique owner name.
@Loop
private final class Locker {
    /// A grant may never reach its client. So it has this lease, until a renewal confirms it.
    private static let provisionalTTL = 5.0
    /// Up to this lease, a first attempt that does not wait asks for all of it, and saves that
    /// renewal.
    private static let maxDirectTTL = 30.0

    let cluster: Cluster
    let name: String
    let ttl: Double
    let isShared: Bool
    /// Includes the host name and process ID, for people who look at `/locks`.
    private let owner: String
    /// The grant whose confirmation is unanswered, and may have been applied.
    private var fenceInDoubt: Int?
    private let late = LateResponses()
    /// Each request in it keeps the earlier ones from taking effect.
    private let slot = Slot.take()

    init(cluster: Cluster, name: String, ttl: Double, isShared: Bool) {
        self.cluster = cluster
        self.name = name
        self.ttl = ttl
        self.isShared = isShared
        owner = "\(hostName())-\(getpid())-\(uniqueName())"
    }

    func run<Value: Sendable>(
        wait: Double, keep: Double?, _ body: @escaping @Sendable (Parley.Lock) async throws -> Value
    ) async throws -> Value {
        defer { slot.release() }
        return try await cluster.cleanups.protect {
            let lock: Parley.Lock
            do {
                lock = try await acquire(until: now() + wait)
            } catch  where fenceInDoubt != nil || !late.isEmpty {
                let cleanup = cluster.cleanups.start { try await self.abandon() }
                if error is CancellationError || fenceInDoubt != nil { _ = await cleanup.result }
                throw error
            }
            // An attempt that has timed out may have got a second hold of a shared lock.
            if !late.isEmpty {
                cluster.cleanups.start { try await self.releaseLateGrants(except: lock.fence) }
            }
            return try await hold(lock, keep: keep, body)
        }
    }

    private func hold<Value: Sendable>(
        _ lock: Parley.Lock, keep: Double?,
        _ body: @escaping @Sendable (Parley.Lock) async throws -> Value
    ) async throws -> Value {
        let holder = Task { try await body(lock) }
        lock.lease.startRenewing { holder.cancel() }
        let result = await withTaskCancellationHandler {
            await holder.result
        } onCancel: {
            holder.cancel()
        }
        // In a separate task, so that the lock is released even if the caller is cancelled.
        let release = await spawn { try await self.finish(lock, keep: keep) }.result
        if case .failure(let error) = result, !(error is CancellationError) { throw error }
        try release.get()
        return try result.get()
    }

    private func acquire(until end: Double) async throws -> Parley.Lock {
        var backoff = Backoff()
        var inDoubtError: ParleyError?
        let deadline = end + cluster.timeout
        var provisionalTTL = Self.provisionalTTL
        // The node refuses more than a day, and should do so before a wait.
        var isDirect = ttl > provisionalTTL && ttl <= Self.maxDirectTTL || ttl > 86_400
        while true {
            let lease = isDirect ? ttl : min(ttl, provisionalTTL)
            let wait = min(end - now(), isDirect ? 0 : .infinity)
            isDirect = false
            let failure: ParleyError
            do {
                let answer = try await cluster.perform(request(ttl: lease, waiting: wait)).checked()
                let fence = try answer.required(answer.json["fence"].int)
                let start = lease == ttl ? answer.sentAt : -.infinity
                if let lock = try await confirm(fence, grantedAfter: start) { return lock }
                failure = ParleyError(
                    "The lock \(name) expired before it could be used.", kind: .leaseLost)
            } catch let error as ParleyError where error.kind == .outcomeUnknown {
                inDoubtError = error
                failure = error
            } catch let error as ParleyError where error.kind == .locked || error.status == 409 {
                // 409 is a grant that has expired, or a deadlock with our own lost attempt.
                failure = error
            } catch is ParleyError where inDoubtError != nil {
                throw inDoubtError!
            }
            if let inDoubtError, let lock = try await recover(from: inDoubtError, until: deadline) {
                return lock
            }
            // A slow cluster needs a longer lease to confirm a grant.
            if failure.kind == .leaseLost || failure.status == 409 { provisionalTTL *= 2 }
            let isRefused = failure.kind == .locked
            guard now() < (isRefused ? end : deadline) else {
                let isSettled = failure.isDefinite || failure.kind == .leaseLost
                throw isSettled ? failure : inDoubtError ?? failure
            }
            if !isRefused { try await cluster.sleep(until: now() + backoff.next()) }
        }
    }

    private func request(ttl: Double, waiting seconds: Double) throws -> Request {
        let parameters: [String: Any?] = [
            "owner": owner, "ttl": ttl, "lock_type": isShared ? "shared" : nil,
            "wait": min(Request.maxWait, max(0, seconds)),
        ]
        var request = try Request("lock.acquire", name, parameters)
        request.isRetryable = false
        request.slot = slot
        request.late = late
        request.timeout = cluster.timeout + min(0, seconds)
        return request
    }

    /// Returns the lock if an attempt whose response was lost acquired it.
    private func recover(
        from inDoubtError: ParleyError, until deadline: Double
    ) async throws -> Parley.Lock? {
        do {
            var fence = fenceInDoubt
            if fence == nil {
                var request = try Request("lock.get", name)
                request.timeout = min(cluster.timeout, deadline - now())
                fence = try await ownFence(in: cluster.perform(request))
            }
            guard let fence else { return nil }
            return try await confirm(fence, grantedAfter: -.infinity)
        } catch is ParleyError {
            throw inDoubtError
        }
    }

    /// Cleans up after a caller that stopped waiting, perhaps just as the lock was granted.
    private func abandon() async throws {
        if let fenceInDoubt { await cluster.giveBack([.lock(name, fence: fenceInDoubt)]) }
        try await releaseLateGrants(except: fenceInDoubt)
        guard late.isInDoubt,
            let fence = try await ownFence(in: cluster.performCleanup(Request("lock.get", name)))
        else { return }
        await cluster.giveBack([.lock(name, fence: fence)])
    }

    private func releaseLateGrants(except held: Int?) async throws {
        let fences = try await late.successes().compactMap { $0.json["fence"].int }
        await cluster.giveBack(Set(fences.filter { $0 != held }.map { .lock(name, fence: $0) }))
    }

    /// The node only reports the last holder's fence. An earlier shared hold of ours expires.
    private func ownFence(in answer: Parley.Answer) throws -> Int? {
        let state = try answer.checked().json
        return state["owners"].array?.last?.string == owner ? state["fence"].int : nil
    }

    /// Renews the grant, unless its whole lease was requested recently. Nil if it has expired.
    private func confirm(_ fence: Int, grantedAfter start: Double) async throws -> Parley.Lock? {
        var renewal = try Request(
            "lock.renew", name, ["token": fence, "ttl": ttl, "shorten": false])
        // A wait for room would outlast the lease, and the holder would not be told of its loss.
        renewal.job = nil
        let lease = Lease(
            cluster, of: "The lock \(name)", duration: ttl, from: start, renewal: renewal,
            slot: slot)
        fenceInDoubt = fence
        let isHeld = try await lease.confirm()
        fenceInDoubt = nil
        return isHeld ? Parley.Lock(name: name, fence: fence, lease: lease, renewal: renewal) : nil
    }

    private func finish(_ lock: Parley.Lock, keep: Double?) async throws {
        let lease = lock.lease
        let remaining = lock.lease.remaining
        lease.end()
        guard !lease.isLost else { throw lease.lossError }
        if let keep {
            let request = try Request("lock.renew", name, ["token": lock.fence, "ttl": keep])
            let answer = try await lease.send(request, within: cluster.timeout)
            guard try answer.checked(allowing: 404, 409).status == 200 else {
                throw lease.lossError
            }
        } else {
            // The work is done. If no node can be reached at all, the lease expires.
            let request = try Request("lock.release", name, ["token": lock.fence])
            let answer = try? await lease.send(request, within: min(remaining, cluster.timeout))
            if answer == nil {
                cluster.cleanups.start { [cluster] in
                    await cluster.giveBack([.lock(lock.name, fence: lock.fence)])
                }
            }
            if let answer, [404, 409].contains(answer.status) {
                throw lease.lossError
            }
        }
    }
}
