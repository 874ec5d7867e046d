/// A simple reference model of locks, as described in `docs/Locks.md`.
///
/// Each lock is two short lists: its holders, and its waiters in order of arrival.
struct LockModel: Sendable {
    struct Place: Sendable {
        /// The fence of a holder.
        var number: UInt64 = 0
        let wish: LockWish
        /// The command that requested the lock; nil after a renewal.
        var asker: Asker?
        /// When the lease or the wait expires.
        var end: ClusterTime

        func grant(at now: ClusterTime) -> LockGrant {
            LockGrant(
                owner: wish.owner, isShared: wish.isShared, fence: number,
                lease: max(.zero, end - now))
        }

        /// True if both can hold the lock at the same time.
        func isCompatible(with other: Place) -> Bool { wish.isShared && other.wish.isShared }
    }

    struct Lock: Sendable {
        var holders: [Place] = []
        var waiters: [Place] = []
    }

    private(set) var locks = SortedMap<TextKey, Lock>()
    private var lastNumber: UInt64 = 0

    /// The maximum number of owners in an answer to a command or a list query, and to a state
    /// query.
    private static let (few, many) = (10, 100)

    // MARK: Commands

    mutating func apply(
        _ command: LockCommand, to name: String, by asker: Asker, _ entry: inout ModelEntry
    ) -> Meant<LockAnswer> {
        let key = TextKey(name)
        let lock = locks[key] ?? Lock()
        switch command {
        case .acquire(let wish): return acquire(wish, key, asker, &entry)
        case .renew(let fence, let lease):
            guard !lock.holders.isEmpty else { return .refused(.free) }
            guard let place = lock.holders.firstIndex(where: { $0.number == fence }) else {
                return .refused(.stale)
            }
            var holder = lock.holders[place]
            holder.end = entry.stamp + lease
            // Since version 7, a renewed lock is not revoked when its client disconnects.
            if entry.version >= 6 { holder.asker = entry.version >= 7 ? nil : asker }
            locks.update(key) { $0.holders[place] = holder }
            return .done(.renewed(holder.grant(at: entry.stamp)))
        case .release(let fence):
            guard !lock.holders.isEmpty else { return .refused(.free) }
            let place = lock.holders.firstIndex {
                fence.map { [number = $0.number] in $0 == number } ?? $0.wish.owner.isEmpty
            }
            guard let place else { return .refused(.stale) }
            locks.update(key) { _ = $0.holders.remove(at: place) }
            let next = grantToWaiters(key, &entry).prefix(Self.few)
            return .done(.released(by: lock.holders[place].wish.owner, to: Array(next)))
        }
    }

    private mutating func acquire(
        _ wish: LockWish, _ key: TextKey, _ asker: Asker, _ entry: inout ModelEntry
    ) -> Meant<LockAnswer> {
        let lock = locks[key] ?? Lock()
        var place = Place(wish: wish, asker: asker, end: entry.stamp + wish.lease)
        if lock.waiters.isEmpty, lock.holders.allSatisfy({ $0.isCompatible(with: place) }) {
            place.number = nextNumber(entry)
            add(place, to: key) { $0.holders.append(place) }
            return .done(.granted(place.grant(at: entry.stamp)))
        }
        guard wish.wait > .zero else {
            return .refused(.held(view(of: key, at: entry.stamp, naming: Self.few)))
        }
        let ways = deadlockPaths(to: place, at: key, isNew: entry.version >= 7)
        if !ways.isEmpty { return .deadlock(ways) }
        place.end = entry.stamp + wish.wait
        place.number = nextNumber(entry)
        add(place, to: key) { $0.waiters.append(place) }
        return .waiting
    }

    private mutating func add(_ place: Place, to key: TextKey, _ change: (inout Lock) -> Void) {
        if !locks.contains(key) { locks[key] = Lock() }
        locks.update(key, change)
    }

    private mutating func nextNumber(_ entry: ModelEntry) -> UInt64 {
        lastNumber = max(lastNumber + 1, entry.fence)
        return lastNumber
    }

    /// Grants the lock to the compatible waiters at the front of the queue, and returns their
    /// owners.
    private mutating func grantToWaiters(_ key: TextKey, _ entry: inout ModelEntry) -> [String] {
        var owners: [String] = []
        while let lock = locks[key], var next = lock.waiters.first,
            lock.holders.allSatisfy({ $0.isCompatible(with: next) })
        {
            next.number = nextNumber(entry)
            next.end = entry.stamp + next.wish.lease
            locks.update(key) {
                $0.waiters.removeFirst()
                $0.holders.append(next)
            }
            entry.settle(next.asker, Locks.self, LockAnswer.granted(next.grant(at: entry.stamp)))
            owners.append(next.wish.owner)
        }
        if let lock = locks[key], lock.holders.isEmpty, lock.waiters.isEmpty { locks[key] = nil }
        return owners
    }

    // MARK: Cancellation and expiry

    /// Cancels a wait, or revokes the lock of a client that disconnected before it got its answer.
    mutating func cancel(_ asker: Asker, of name: String, _ entry: inout ModelEntry) {
        let key = TextKey(name)
        locks.update(key) { lock in
            if let place = lock.holders.firstIndex(where: { $0.asker == asker }) {
                lock.holders.remove(at: place)
            } else if let place = lock.waiters.firstIndex(where: { $0.asker == asker }) {
                lock.waiters.remove(at: place)
            }
        }
        _ = grantToWaiters(key, &entry)
    }

    /// When the next lease or wait expires.
    var nextEnd: ClusterTime? { firstEnd?.time }

    private typealias End = (time: ClusterTime, key: TextKey, number: UInt64)

    private var firstEnd: End? {
        var first: End?
        for (key, lock) in locks {
            for place in lock.holders + lock.waiters {
                let end = (place.end, key, place.number)
                if let first, first < end { continue }
                first = end
            }
        }
        return first
    }

    /// Expires leases and waits in time order.
    mutating func expire(_ entry: inout ModelEntry) {
        while let end = firstEnd, end.time <= entry.stamp {
            var waiter: Place?
            locks.update(end.key) { lock in
                lock.holders.removeAll { $0.number == end.number }
                waiter = lock.waiters.first { $0.number == end.number }
                lock.waiters.removeAll { $0.number == end.number }
            }
            if let waiter {
                let view = view(of: end.key, at: entry.stamp, naming: Self.few)
                entry.settle(waiter.asker, Locks.self, LockAnswer.held(view))
            }
            _ = grantToWaiters(end.key, &entry)
        }
    }

    // MARK: Queries

    func isHeld(_ name: String, with fence: UInt64) -> Bool {
        locks[TextKey(name)]?.holders.contains { $0.number == fence } ?? false
    }

    /// The cluster time of an answer, derived from its remaining leases. If all of them have
    /// expired, this is the later of the last expiry and `stamp`.
    func time(of list: [NamedLock], since stamp: ClusterTime) -> ClusterTime {
        var latest = stamp
        for lock in list {
            let holders = locks[TextKey(lock.name)]?.holders ?? []
            for grant in lock.view.holders {
                guard let end = holders.first(where: { $0.number == grant.fence })?.end else {
                    continue
                }
                if grant.lease > .zero { return end + (.zero - grant.lease) }
                latest = max(latest, end)
            }
        }
        return latest
    }

    func answer(_ query: LockQuery, of name: String, at now: ClusterTime) -> LockAnswer {
        switch query {
        case .state: return .state(view(of: TextKey(name), at: now, naming: Self.many))
        case .list:
            let named = locks.keys.filter { $0 >= TextKey(name) }.map {
                NamedLock(name: $0.text, view: view(of: $0, at: now, naming: Self.few))
            }
            return .list(named, next: nil)
        }
    }

    private func view(of key: TextKey, at now: ClusterTime, naming most: Int) -> LockView {
        let lock = locks[key] ?? Lock()
        return LockView(
            holders: lock.holders.prefix(most).map { $0.grant(at: now) },
            holderCount: lock.holders.count,
            waiters: lock.waiters.prefix(most).map(\.wish.owner), waiterCount: lock.waiters.count)
    }

    // MARK: Deadlocks

    /// The wait-for graph of owners that would result from adding `claim`, or an empty graph if
    /// that causes no deadlock.
    ///
    /// A waiter with the same owner on the same lock is ignored, because the owner may have sent
    /// that request through a node that has since died.
    private func deadlockPaths(
        to place: Place, at key: TextKey, isNew: Bool
    ) -> [String: Set<String>] {
        let owner = place.wish.owner
        guard !owner.isEmpty else { return [:] }
        let isHolder = locks[key]?.holders.contains { $0.wish.owner == owner } ?? false
        var ways: [String: Set<String>] = [:]
        func blockers(of other: Place, at name: TextKey, _ lock: Lock) -> Set<String> {
            let earlier = lock.waiters.prefix { $0.number != other.number || other.number == 0 }
            var found: Set<String> = []
            for blocker in lock.holders + earlier
            where !blocker.isCompatible(with: other) && !blocker.wish.owner.isEmpty {
                if isNew, name == key, blocker.wish.owner == owner, !isHolder { continue }
                found.insert(blocker.wish.owner)
            }
            return found
        }
        for (name, lock) in locks {
            for waiter in lock.waiters where !waiter.wish.owner.isEmpty {
                ways[waiter.wish.owner, default: []].formUnion(
                    blockers(of: waiter, at: name, lock))
            }
        }
        // Find all owners that are reachable from the blockers, in as many rounds as there are
        // owners.
        let first = blockers(of: place, at: key, locks[key] ?? Lock())
        var reached = first
        for _ in 0...ways.count {
            for (_, lock) in locks {
                for waiter in lock.waiters where reached.contains(waiter.wish.owner) {
                    reached.formUnion(ways[waiter.wish.owner] ?? [])
                }
            }
        }
        ways[owner, default: []].formUnion(first)
        return reached.contains(owner) ? ways : [:]
    }
}
