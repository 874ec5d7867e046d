/// A simple reference model of locks, as described in `docs/building/Locks.md`.
///
/// Each lock is two short lists: its holders, and its waiters in order of arrival.
package struct LockModel: Sendable {
    package struct Claim: Sendable {
        /// The fence of a holder.
        var number: UInt64 = 0
        /// Its lease is the one that a renewal repeats.
        var options: AcquireOptions
        /// The command that requested the lock; nil after a renewal.
        package var commandID: CommandID?
        /// When the lease or the wait expires.
        package var expiresAt: ClusterTime

        func grant(at now: ClusterTime) -> LockGrant {
            LockGrant(
                owner: options.owner, isShared: options.isShared, fence: number,
                lease: max(.zero, expiresAt - now))
        }

        /// True if both can hold the lock at the same time.
        func isCompatible(with other: Claim) -> Bool { options.isShared && other.options.isShared }
    }

    package struct Lock: Sendable {
        package var holders: [Claim] = []
        package var waiters: [Claim] = []

        /// The next waiter, if it may have the lock.
        package var next: Claim? {
            waiters.first.flatMap { holders.allSatisfy($0.isCompatible) ? $0 : nil }
        }
    }

    package private(set) var locks = SortedMap<TextKey, Lock>()
    /// The longest lease that a renewal has given each fence.
    package private(set) var longestRenewals = SortedMap<UInt64, Interval>()
    private var lastNumber: UInt64 = 0
    package var limits = StateLimits()
    package var version: UInt32 = 0

    package init() {}

    // MARK: Commands

    package mutating func apply(
        _ command: LockCommand, to name: String, by commandID: CommandID, _ entry: inout ModelEntry
    ) -> ExpectedOutcome<LockAnswer> {
        let key = TextKey(name)
        let lock = locks[key] ?? Lock()
        switch command {
        case .acquire(let options): return acquire(options, key, commandID, &entry)
        case .renew(let fence, let lease):
            let remembersLeases = version.supports(.repeatedLeases)
            return renew(fence, of: key, at: entry.stamp) { holder in
                holder.expiresAt = entry.stamp + lease
                if remembersLeases { holder.options.lease = lease }
            }
        case .extend(let fence, let lease):
            return renew(fence, of: key, at: entry.stamp) { holder in
                let lease = lease ?? holder.options.lease
                if entry.stamp + lease < holder.expiresAt { return }
                holder.expiresAt = entry.stamp + lease
                holder.options.lease = lease
            }
        case .release(let fence):
            guard !lock.holders.isEmpty else { return .refused(.free) }
            let index = lock.holders.firstIndex {
                fence.map { [number = $0.number] in $0 == number } ?? $0.options.owner.isEmpty
            }
            guard let index else { return .refused(.stale) }
            locks.update(key) { _ = $0.holders.remove(at: index) }
            let next = grantToWaiters(key, &entry).prefix(limits.lockOwnersPerAnswer)
            return .done(.released(by: lock.holders[index].options.owner, to: Array(next)))
        }
    }

    private mutating func acquire(
        _ options: AcquireOptions, _ key: TextKey, _ commandID: CommandID, _ entry: inout ModelEntry
    ) -> ExpectedOutcome<LockAnswer> {
        let lock = locks[key] ?? Lock()
        var claim = Claim(
            options: options, commandID: commandID, expiresAt: entry.stamp + options.lease)
        if lock.waiters.isEmpty, lock.holders.allSatisfy({ $0.isCompatible(with: claim) }) {
            claim.number = nextNumber(entry)
            add(claim, to: key) { $0.holders.append(claim) }
            return .done(.granted(claim.grant(at: entry.stamp)))
        }
        guard options.wait > .zero else {
            return .refused(
                .held(view(of: key, at: entry.stamp, naming: limits.lockOwnersPerAnswer)))
        }
        let waitsFor = waitForGraph(to: claim, at: key)
        if !waitsFor.isEmpty { return .deadlock(waitsFor) }
        claim.expiresAt = entry.stamp + options.wait
        claim.number = nextNumber(entry)
        add(claim, to: key) { $0.waiters.append(claim) }
        return .waiting
    }

    private mutating func renew(
        _ fence: UInt64, of key: TextKey, at now: ClusterTime, _ change: (inout Claim) -> Void
    ) -> ExpectedOutcome<LockAnswer> {
        guard let holders = locks[key]?.holders, !holders.isEmpty else { return .refused(.free) }
        guard let index = holders.firstIndex(where: { $0.number == fence }) else {
            return .refused(.stale)
        }
        var holder = holders[index]
        change(&holder)
        longestRenewals[fence] = max(longestRenewals[fence] ?? .zero, holder.expiresAt - now)
        // A renewed lock is not revoked when its client disconnects.
        holder.commandID = nil
        locks.update(key) { $0.holders[index] = holder }
        return .done(.renewed(holder.grant(at: now)))
    }

    private mutating func add(_ claim: Claim, to key: TextKey, _ change: (inout Lock) -> Void) {
        if !locks.contains(key) { locks[key] = Lock() }
        locks.update(key, change)
    }

    private mutating func nextNumber(_ entry: ModelEntry) -> UInt64 {
        lastNumber = max(lastNumber + 1, entry.fence)
        return lastNumber
    }

    /// Grants the lock to the compatible waiters at the front of the queue, and returns their
    /// owners. Those who would share it with a holder may be left to a later entry.
    private mutating func grantToWaiters(_ key: TextKey, _ entry: inout ModelEntry) -> [String] {
        var owners: [String] = []
        while let lock = locks[key], var next = lock.next, lock.holders.isEmpty || entry.mayGrant {
            next.number = nextNumber(entry)
            next.expiresAt = entry.stamp + next.options.lease
            locks.update(key) {
                $0.waiters.removeFirst()
                $0.holders.append(next)
            }
            entry.settle(
                next.commandID, Locks.self, LockAnswer.granted(next.grant(at: entry.stamp)))
            owners.append(next.options.owner)
        }
        if let lock = locks[key], lock.holders.isEmpty, lock.waiters.isEmpty { locks[key] = nil }
        return owners
    }

    // MARK: Cancellation and expiry

    /// Cancels a wait, or revokes the lock of a client that disconnected before it got its answer.
    package mutating func cancel(_ commandID: CommandID, of name: String, _ entry: inout ModelEntry)
    {
        let key = TextKey(name)
        guard let lock = locks[key],
            (lock.holders + lock.waiters).contains(where: { $0.commandID == commandID })
        else { return }
        locks.update(key) { lock in
            if let index = lock.holders.firstIndex(where: { $0.commandID == commandID }) {
                lock.holders.remove(at: index)
            } else if let index = lock.waiters.firstIndex(where: { $0.commandID == commandID }) {
                lock.waiters.remove(at: index)
            }
        }
        _ = grantToWaiters(key, &entry)
    }

    /// When the next lease or wait expires.
    package var nextExpiry: ClusterTime? {
        locks.values.contains { $0.next != nil } ? .zero : firstExpiry?.time
    }

    private typealias Expiry = (time: ClusterTime, key: TextKey, number: UInt64)

    private var firstExpiry: Expiry? {
        var first: Expiry?
        for (key, lock) in locks {
            for claim in lock.holders + lock.waiters {
                let expiry = (claim.expiresAt, key, claim.number)
                if let first, first < expiry { continue }
                first = expiry
            }
        }
        return first
    }

    /// Expires leases and waits in time order, up to the limit for one entry.
    package mutating func expire(_ entry: inout ModelEntry) {
        for key in locks.keys { _ = grantToWaiters(key, &entry) }
        for _ in 0..<limits.expiriesPerEntry {
            guard let expiry = firstExpiry, expiry.time <= entry.stamp else { return }
            var waiter: Claim?
            locks.update(expiry.key) { lock in
                lock.holders.removeAll { $0.number == expiry.number }
                waiter = lock.waiters.first { $0.number == expiry.number }
                lock.waiters.removeAll { $0.number == expiry.number }
            }
            if let waiter {
                let view = view(of: expiry.key, at: entry.stamp, naming: limits.lockOwnersPerAnswer)
                entry.settle(waiter.commandID, Locks.self, LockAnswer.held(view))
            }
            _ = grantToWaiters(expiry.key, &entry)
        }
    }

    // MARK: Queries

    package func isHeld(_ name: String, with fence: UInt64) -> Bool {
        locks[TextKey(name)]?.holders.contains { $0.number == fence } ?? false
    }

    /// The cluster time of an answer, derived from its remaining leases. If all of them have
    /// expired, this is the later of the last expiry and `stamp`.
    package func time(of list: [NamedLock], since stamp: ClusterTime) -> ClusterTime {
        var latest = stamp
        for lock in list {
            let holders = locks[TextKey(lock.name)]?.holders ?? []
            for grant in lock.view.holders {
                guard let expiry = holders.first(where: { $0.number == grant.fence })?.expiresAt
                else {
                    continue
                }
                if grant.lease > .zero { return expiry + (.zero - grant.lease) }
                latest = max(latest, expiry)
            }
        }
        return latest
    }

    package func answer(_ query: LockQuery, of name: String, at now: ClusterTime) -> LockAnswer {
        switch query {
        case .state:
            return .state(view(of: TextKey(name), at: now, naming: limits.lockOwnersPerQuery))
        case .list:
            let names = locks.keys.filter { $0 >= TextKey(name) }
            let named = names.prefix(limits.locksPerPage).map {
                NamedLock(
                    name: $0.text, view: view(of: $0, at: now, naming: limits.lockOwnersPerAnswer))
            }
            return .list(named, next: names.dropFirst(named.count).first?.text)
        }
    }

    private func view(of key: TextKey, at now: ClusterTime, naming limit: Int) -> LockView {
        let lock = locks[key] ?? Lock()
        return LockView(
            holders: lock.holders.prefix(limit).map { $0.grant(at: now) },
            holderCount: lock.holders.count,
            waiters: lock.waiters.prefix(limit).map(\.options.owner),
            waiterCount: lock.waiters.count)
    }

    // MARK: Deadlocks

    /// The wait-for graph of owners that would result from adding `claim`, or an empty graph if
    /// that causes no deadlock.
    ///
    /// A waiter with the same owner on the same lock is ignored, because the owner may have sent
    /// that request through a node that has since died.
    private func waitForGraph(
        to claim: Claim, at key: TextKey
    ) -> [String: Set<String>] {
        let owner = claim.options.owner
        guard !owner.isEmpty else { return [:] }
        let isHolder = locks[key]?.holders.contains { $0.options.owner == owner } ?? false
        var waitsFor: [String: Set<String>] = [:]
        func blockers(of other: Claim, at name: TextKey, _ lock: Lock) -> Set<String> {
            let earlier = lock.waiters.prefix { $0.number != other.number || other.number == 0 }
            var found: Set<String> = []
            for blocker in lock.holders + earlier
            where !blocker.isCompatible(with: other) && !blocker.options.owner.isEmpty {
                if name == key, blocker.options.owner == owner, !isHolder {
                    continue
                }
                found.insert(blocker.options.owner)
            }
            return found
        }
        for (name, lock) in locks {
            for waiter in lock.waiters where !waiter.options.owner.isEmpty {
                waitsFor[waiter.options.owner, default: []].formUnion(
                    blockers(of: waiter, at: name, lock))
            }
        }
        // Find all owners that are reachable from the blockers, in as many rounds as there are
        // owners.
        let first = blockers(of: claim, at: key, locks[key] ?? Lock())
        var reached = first
        for _ in 0...waitsFor.count {
            for (_, lock) in locks {
                for waiter in lock.waiters where reached.contains(waiter.options.owner) {
                    reached.formUnion(waitsFor[waiter.options.owner] ?? [])
                }
            }
        }
        waitsFor[owner, default: []].formUnion(first)
        return reached.contains(owner) ? waitsFor : [:]
    }
}

extension ModelEntry {
    fileprivate var mayGrant: Bool {
        settled.count < (limits.itemsPerSlice + 3) / 4
    }
}
