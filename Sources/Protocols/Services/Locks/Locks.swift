/// Named locks with leases, exclusive or shared. Waiting clients are served in order.
///
/// ```
/// alice acquires "report"          ──► granted, fence 17
/// bob acquires "report", may wait  ──► waiting
/// alice's lease ends               ──► bob: granted, fence 23
/// alice writes to the archive, fence 17: it has seen 23, and refuses her
/// ```
///
/// A lease expires on time, even if its holder was paused and still believes that it has the lock.
/// Each grant therefore carries a fence (fencing token), a number greater than all earlier ones.
/// The protected resource remembers the greatest fence it has seen and rejects lower ones.
///
/// Locks are not reentrant, because two programs with the same owner name would both believe that
/// they hold the lock. One entry can grant a shared lock to several holders, so a fence is the
/// position of the entry or the previous fence plus one, whichever is higher.
public struct Locks: Service {
    /// The locks that are held.
    private(set) var table = OrderedMap<TextKey, Lock>()
    /// The claims of each named owner, for deadlock detection.
    private(set) var claimsByOwner = OrderedMap<Pair<TextKey, LockClaimID>, Nothing>()
    /// The holders of shared locks by owner, including anonymous ones.
    private(set) var sharedHolders = OrderedMap<Pair<TextKey, LockClaimID>, Nothing>()
    /// The shared locks with more grantable waiters than one entry had time for.
    private(set) var backlog = OrderedMap<TextKey, Nothing>()
    /// The claims by the command that created them.
    private(set) var claimsByTicket = OrderedMap<Pair<Ticket, LockClaimID>, Nothing>()
    /// When leases expire and waits time out.
    private(set) var expiries = TimerHeap<ClusterTime, LockClaimID>()
    /// The last number assigned to a claim. A holder's number is its fence.
    private(set) var lastNumber: UInt64 = 0
    /// Estimated memory use.
    public private(set) var byteCount = 0
    /// See `StateLimits`.
    private var commandViewLimit = StateLimits().lockOwnersPerAnswer
    private var queryViewLimit = StateLimits().lockOwnersPerQuery
    private var listLimit = StateLimits().locksPerPage

    /// How many locks are held.
    public var count: Int { table.count }

    public static let number: UInt8 = 3
    public static let name = "lock"
    /// `complete` would answer `stale` for a lock that the same batch has granted and released.
    public static let canUndoInBatch = true
    public static let maxLease = Interval.seconds(24 * 3_600)
    public static let maxWait = Interval.seconds(3_600)
    /// The maximum number of claims that one deadlock search visits.
    private static let deadlockSearchLimit = 10_000

    public init() {}

    public mutating func configure(_ limits: StateLimits) {
        commandViewLimit = limits.lockOwnersPerAnswer
        queryViewLimit = limits.lockOwnersPerQuery
        listLimit = limits.locksPerPage
    }

    /// Checks the owner's name and the bounds of the lease and the wait.
    public static func validate(_ command: LockCommand, for name: String) throws(FieldError) {
        switch command {
        case .acquire(let options):
            try ensure(
                options.owner.isEmpty || TextRules.isName(options.owner),
                "owner must have at most 255 bytes, and no control characters or surrounding space")
            try ensure("ttl", positive: options.lease, atMost: maxLease)
            try ensure("wait", options.wait, in: .zero...maxWait)
        case .renew(_, let lease), .extend(_, let lease?):
            try ensure("ttl", positive: lease, atMost: maxLease)
        case .extend(_, nil), .release: break
        }
    }

    /// True if the lock was granted, renewed or released.
    public static func isSuccess(_ answer: LockAnswer) -> Bool {
        switch answer {
        case .granted, .renewed, .released: true
        case .held, .deadlock, .free, .stale, .state, .list: false
        }
    }

    /// True if the lock to acquire is free, or the lock to renew or release is held with this
    /// fence.
    public func cannotFail(_ command: LockCommand, of name: String, isFirst: Bool) -> Bool {
        switch command {
        case .acquire: isFirst && !table.contains(TextKey(name))
        case .renew(let fence, _), .extend(let fence, _), .release(let fence?):
            isFirst && table.read(TextKey(name)) { $0.holders.contains(fence) } == true
        case .release(nil): false
        }
    }

    /// A grant is revoked if the client disconnects before receiving it; otherwise the lock would
    /// stay held until its lease expires. Renewals and releases are accepted even when the state is
    /// full.
    public static func traits(of command: LockCommand) -> CommandTraits {
        switch command {
        case .acquire(let options): CommandTraits(grantsResource: true, maxWait: options.wait)
        case .renew, .release: CommandTraits(growsState: false)
        case .extend: CommandTraits(growsState: false, since: ClusterFeature.repeatedLeases.version)
        }
    }

    /// The cluster version may rise between a renewal and its retry.
    public static func identity(of command: ServiceMessage) -> ServiceMessage {
        command.withDowngradedLockRenewal
    }

    /// A later command for the same lock would change the lease that an answer reports.
    public static func entrySharing(of command: LockCommand) -> EntrySharing { .oncePerKey }

    // MARK: - Commands

    public mutating func apply(
        _ command: LockCommand, to name: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<LockAnswer> {
        guard Locks.isValid(command, for: name) else { throw .malformed }
        let name = TextKey(name)
        switch command {
        case .acquire(let options): return acquire(options, name, &entry)
        case .renew(let fence, let lease):
            return .done(renew(fence, of: name, for: lease, mayShorten: true, &entry))
        case .extend(let fence, let lease):
            guard entry.version.supports(.repeatedLeases) else { throw .malformed }
            return .done(renew(fence, of: name, for: lease, mayShorten: false, &entry))
        case .release(let fence):
            guard let fence = fence ?? firstFence(of: TextKey(""), at: name),
                let holder = table[name]?.holders[fence]
            else { return .done(table.contains(name) ? .stale : .free) }
            removeClaim(LockClaimID(name: name, number: fence))
            return .done(.released(by: holder.owner, to: grantToWaiters(name, &entry)))
        }
    }

    private mutating func acquire(
        _ options: AcquireOptions, _ name: TextKey, _ entry: inout AppliedEntry
    ) -> Reply<LockAnswer> {
        let lock = table[name] ?? Lock()
        var claim = LockClaim(options, entry.ticket)
        if lock.admits(claim) {
            claim.expiresAt = entry.stamp + options.lease
            return .done(.granted(claim.grant(addHolder(name, claim, &entry), options.lease)))
        }
        guard options.wait > .zero else {
            return .done(.held(view(of: lock, at: entry.stamp, limit: commandViewLimit)))
        }
        if let cycle = cycle(closedBy: claim, at: lock, name, &entry) {
            return .done(.deadlock(cycle))
        }
        claim.expiresAt = entry.stamp + options.wait
        let number = nextNumber(&entry)
        table.update(name) { $0.waiters[number] = claim }
        addToIndexes(claim, LockClaimID(name: name, number: number), isHolder: false)
        return .waiting
    }

    private mutating func renew(
        _ fence: UInt64, of name: TextKey, for requested: Interval?, mayShorten: Bool,
        _ entry: inout AppliedEntry
    ) -> LockAnswer {
        guard table.contains(name) else { return .free }
        guard var holder = table[name]?.holders[fence] else { return .stale }
        let id = LockClaimID(name: name, number: fence)
        let lease = requested ?? holder.lease
        if mayShorten || entry.stamp + lease >= holder.expiresAt {
            holder.expiresAt = entry.stamp + lease
            if entry.version.supports(.repeatedLeases) { holder.lease = lease }
        }
        if !entry.replays(.revocableRenewedLocks) {
            // A renewal proves that the client knows about the lock. Detach the claim from its
            // ticket, so that it is not revoked when the answer to the original command is lost, or
            // along with a lock acquired in the same batch as this renewal.
            claimsByTicket.removeValue(forKey: Pair(holder.ticket, id))
            holder.ticket = entry.replays(.renewalOwnsGrant) ? entry.ticket : .noCommand
            claimsByTicket[Pair(holder.ticket, id)] = Nothing()
        }
        table.update(name) { $0.holders[fence] = holder }
        expiries.schedule(id, at: holder.expiresAt)
        return .renewed(holder.grant(fence, holder.expiresAt - entry.stamp))
    }

    private mutating func nextNumber(_ entry: inout AppliedEntry) -> UInt64 {
        lastNumber = max(lastNumber + 1, entry.fence)
        return lastNumber
    }

    /// Adds the claim to the lock's holders and returns its fence.
    private mutating func addHolder(
        _ name: TextKey, _ claim: LockClaim, _ entry: inout AppliedEntry
    ) -> UInt64 {
        let fence = nextNumber(&entry)
        table.update(name, default: Lock()) { $0.holders[fence] = claim }
        addToIndexes(claim, LockClaimID(name: name, number: fence), isHolder: true)
        return fence
    }

    /// Grants the lock to as many of the next waiters as can hold it together. Returns their
    /// owners, at most `commandViewLimit`. After `grantsPerEntry`, `expire` continues.
    private mutating func grantToWaiters(_ name: TextKey, _ entry: inout AppliedEntry) -> [String] {
        var owners: [String] = []
        backlog[name] = nil
        while let (number, waiter) = table.read(name, { $0.grantable }) ?? nil {
            // A lock with waiters always has a holder.
            if entry.settled.count >= entry.limits.grantsPerEntry, !entry.replays(.unslicedWork),
                table[name]?.holders.isEmpty == false
            {
                backlog[name] = Nothing()
                break
            }
            entry.work += 4 * Work.item
            removeClaim(LockClaimID(name: name, number: number))
            var holder = waiter
            holder.expiresAt = entry.stamp + waiter.lease
            let fence = addHolder(name, holder, &entry)
            entry.settle(holder.ticket, LockAnswer.granted(holder.grant(fence, holder.lease)))
            if owners.count < commandViewLimit { owners.append(holder.owner) }
        }
        return owners
    }

    // MARK: - Cancellation and expiry

    /// Removes the claim of a client that stopped waiting, or disconnected before receiving its
    /// grant.
    public mutating func cancel(_ ticket: Ticket, of name: String, _ entry: inout AppliedEntry) {
        let name = TextKey(name)
        guard let claim = firstClaim(of: ticket, at: name, in: claimsByTicket) else { return }
        removeClaim(claim)
        _ = grantToWaiters(name, &entry)
    }

    private func firstClaim<Key>(
        of key: Key, at name: TextKey, in index: OrderedMap<Pair<Key, LockClaimID>, Nothing>
    ) -> LockClaimID? {
        var claims = index.elements(from: Pair(key, LockClaimID(name: name, number: 0)))
        guard let found = claims.next()?.key, found.first == key, found.second.name == name
        else { return nil }
        return found.second
    }

    /// When the next lease expires or wait times out.
    public var nextExpiry: ClusterTime? { backlog.isEmpty ? expiries.next : .zero }

    /// Expires leases and times out waits that are due.
    public mutating func expire(_ entry: inout AppliedEntry) {
        while entry.settled.count < entry.limits.grantsPerEntry, let lock = backlog.first?.key {
            _ = grantToWaiters(lock, &entry)
            entry.changed.append(ServiceKey(Locks.number, lock))
        }
        for _ in 0..<entry.limits.expiriesPerEntry {
            guard let (id, _) = expiries.popFirst(through: entry.stamp) else { return }
            entry.work += 2 * Work.item
            let waiter = table[id.name]?.waiters[id.number]
            removeClaim(id)
            if let waiter, let lock = table[id.name] {
                let view = view(of: lock, at: entry.stamp, limit: commandViewLimit)
                entry.settle(waiter.ticket, LockAnswer.held(view))
            }
            _ = grantToWaiters(id.name, &entry)
            entry.changed.append(ServiceKey(Locks.number, id.name))
        }
    }

    // MARK: - Claims

    /// The fence of an owner's oldest grant of a lock.
    private func firstFence(of owner: TextKey, at name: TextKey) -> UInt64? {
        if let first = table[name]?.holders.first, TextKey(first.value.owner) == owner {
            return first.key
        }
        return firstClaim(of: owner, at: name, in: sharedHolders)?.number
    }

    private mutating func addToIndexes(_ claim: LockClaim, _ id: LockClaimID, isHolder: Bool) {
        if isHolder, claim.isShared { sharedHolders[Pair(TextKey(claim.owner), id)] = Nothing() }
        expiries.schedule(id, at: claim.expiresAt)
        claimsByTicket[Pair(claim.ticket, id)] = Nothing()
        byteCount += Locks.size(claim, id)
        if !claim.owner.isEmpty { claimsByOwner[Pair(TextKey(claim.owner), id)] = Nothing() }
    }

    private mutating func removeClaim(_ id: LockClaimID) {
        let (claim, isFree) =
            table.update(id.name) { lock in
                let claim =
                    lock.holders.removeValue(forKey: id.number)
                    ?? lock.waiters.removeValue(forKey: id.number)
                return (claim, lock.holders.isEmpty && lock.waiters.isEmpty)
            } ?? (nil, false)
        if isFree { table.removeValue(forKey: id.name) }
        guard let claim else { return }
        expiries.cancel(id)
        if claim.isShared { sharedHolders[Pair(TextKey(claim.owner), id)] = nil }
        claimsByTicket.removeValue(forKey: Pair(claim.ticket, id))
        byteCount -= Locks.size(claim, id)
        if !claim.owner.isEmpty { claimsByOwner[Pair(TextKey(claim.owner), id)] = nil }
    }

    static func size(_ claim: LockClaim, _ id: LockClaimID) -> Int {
        400 + 2 * (claim.owner.utf8.count + id.name.text.utf8.count)
    }

    /// Returns the owners that would deadlock if this claim waited for the lock, or nil. Searches
    /// the wait-for graph depth first.
    private func cycle(
        closedBy claim: LockClaim, at lock: Lock, _ name: TextKey, _ entry: inout AppliedEntry
    ) -> [String]? {
        guard !claim.owner.isEmpty, holdsOrWaits(claim.owner) else { return nil }
        let owner = TextKey(claim.owner)
        // Maps each visited owner to an owner that waits for it.
        var waiterOf = OrderedMap<TextKey, TextKey>()
        var stack: [TextKey] = []
        var budget = Locks.deadlockSearchLimit
        defer { entry.work += Locks.deadlockSearchLimit - budget }
        /// The owner that waits for the requester, which closes the cycle.
        var last: TextKey?
        // A later waiter is blocked by the same claims as an earlier waiter of the same lock and
        // mode, plus a few more. A lock may have many waiters, so only the additional claims are
        // visited. The value is the waiter number up to which the search has got.
        var seen = OrderedMap<Pair<TextKey, Int>, UInt64>()
        // An owner's own earlier wait for this lock is not a deadlock: the node that submitted it
        // may have died.
        let isOld = entry.replays(.repeatedWaitIsDeadlock)
        let onlyWaits = !isOld && firstFence(of: owner, at: name) == nil
        let requestedLock = name
        func find(
            _ lock: Lock, _ name: TextKey, _ claim: LockClaim, before number: UInt64,
            for waiter: TextKey
        ) {
            let lockAndMode = Pair(name, claim.isShared ? 1 : 0)
            let start = isOld ? nil : seen[lockAndMode]
            seen[lockAndMode] = max(start ?? 0, number)
            for blocker in lock.blockers(of: claim, from: start, before: number, &budget) {
                if blocker == owner {
                    if onlyWaits, name == requestedLock { continue }
                    last = waiter
                }
                if waiterOf.contains(blocker) { continue }
                waiterOf[blocker] = waiter
                stack.append(blocker)
            }
        }
        find(lock, name, claim, before: .max, for: owner)
        while last == nil, budget > 0, let next = stack.popLast() {
            for (key, _) in claimsByOwner.elements(from: Locks.firstKey(of: next)) {
                guard key.first == next, budget > 0 else { break }
                budget -= 1
                let claim = key.second
                guard let lock = table[claim.name], let waiter = lock.waiters[claim.number]
                else { continue }
                find(lock, claim.name, waiter, before: claim.number, for: next)
            }
        }
        guard var waiter = last else { return nil }
        var cycle = [owner.text]
        while waiter != owner, cycle.count < commandViewLimit {
            cycle.append(waiter.text)
            waiter = waiterOf[waiter] ?? owner
        }
        return cycle.reversed()
    }

    private func holdsOrWaits(_ owner: String) -> Bool {
        var claims = claimsByOwner.elements(from: Locks.firstKey(of: TextKey(owner)))
        return claims.next()?.key.first == TextKey(owner)
    }

    private static func firstKey(of owner: TextKey) -> Pair<TextKey, LockClaimID> {
        Pair(owner, LockClaimID(name: TextKey(""), number: 0))
    }

    // MARK: - Queries

    public static func isList(_ query: LockQuery) -> Bool { query == .list }

    public func answer(_ query: LockQuery, of name: String, at time: ClusterTime) -> LockAnswer {
        switch query {
        case .state:
            return .state(view(of: table[TextKey(name)] ?? Lock(), at: time, limit: queryViewLimit))
        case .list:
            var list: [NamedLock] = []
            for (name, lock) in table.elements(from: TextKey(name)) {
                guard list.count < listLimit else { return .list(list, next: name.text) }
                let view = view(of: lock, at: time, limit: commandViewLimit)
                list.append(NamedLock(name: name.text, view: view))
            }
            return .list(list, next: nil)
        }
    }

    /// Updates a grant with the remaining lease, because the answer may be sent late. Answers
    /// `stale` if the lease may have expired; a lock that is in fact still held is freed when it
    /// does expire.
    public func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        func refreshed(_ grant: LockGrant, _ make: (LockGrant) -> LockAnswer) -> ServiceMessage {
            guard let holder = table[TextKey(answer.key)]?.holders[grant.fence],
                holder.expiresAt > time
            else { return answer.answered(LockAnswer.stale.encoded()) }
            return answer.answered(
                make(holder.grant(grant.fence, holder.expiresAt - time)).encoded())
        }
        return switch answer.answer(of: Locks.self) {
        case .granted(let grant)?: refreshed(grant, LockAnswer.granted)
        case .renewed(let grant)?: refreshed(grant, LockAnswer.renewed)
        default: answer
        }
    }

    /// True if the first waiter could hold the lock now. Between entries, that is so only in the
    /// `backlog`.
    public func hasGrantableWaiter(_ name: String) -> Bool {
        table[TextKey(name)]?.grantable != nil
    }

    private func view(of lock: Lock, at stamp: ClusterTime, limit: Int) -> LockView {
        LockView(
            holders: lock.holders.prefix(limit).map { fence, holder in
                holder.grant(fence, max(.zero, holder.expiresAt - stamp))
            },
            holderCount: lock.holders.count,
            waiters: lock.waiters.prefix(limit).map(\.value.owner),
            waiterCount: lock.waiters.count)
    }

    // MARK: - Snapshots

    /// Writes one claim at a time, ordered by lock name.
    public struct Parts: SnapshotParts {
        fileprivate var lastNumber: UInt64?
        fileprivate var locks: OrderedMap<TextKey, Lock>.Iterator
        fileprivate var name = TextKey("")
        fileprivate var holders = Lock().holders.makeIterator()
        fileprivate var waiters = Lock().waiters.makeIterator()

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let number = lastNumber.take() {
                writer.item { $0.write(kind: 1, number) }
                return true
            }
            repeat {
                if let (number, claim) = holders.next() {
                    writer.item { $0.write(kind: 2, name.text, number, claim) }
                    return true
                }
                if let (number, claim) = waiters.next() {
                    writer.item { $0.write(kind: 3, name.text, number, claim) }
                    return true
                }
                guard let (next, lock) = locks.next() else { return false }
                name = next
                holders = lock.holders.makeIterator()
                waiters = lock.waiters.makeIterator()
            } while true
        }
    }

    /// Produces no parts if no lock was ever claimed.
    public func makeParts() -> Parts {
        Parts(lastNumber: lastNumber > 0 ? lastNumber : nil, locks: table.makeIterator())
    }

    /// Appends a claim; throws if it is out of order.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if kind == 1 {
            lastNumber = try reader.stream.read()
            return
        }
        let name = TextKey(try reader.stream.read())
        let number: UInt64 = try reader.stream.read()
        let claim: LockClaim = try reader.stream.read()
        let lock = table[name] ?? Lock()
        guard kind == 2 || kind == 3, number <= lastNumber, table.last?.key ?? name <= name,
            lock.holders.last?.key ?? 0 < number || kind == 3,
            lock.waiters.last?.key ?? 0 < number, kind == 3 || lock.waiters.isEmpty,
            !lock.holders.contains(number)
        else { throw .malformed }
        table.update(name, default: Lock()) {
            if kind == 2 { $0.holders[number] = claim } else { $0.waiters[number] = claim }
        }
        addToIndexes(claim, LockClaimID(name: name, number: number), isHolder: kind == 2)
        if kind == 3, hasGrantableWaiter(name.text) { backlog[name] = Nothing() }
    }
}

extension StateLimits {
    fileprivate var grantsPerEntry: Int { (itemsPerSlice + 3) / 4 }
}
