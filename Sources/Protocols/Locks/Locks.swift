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
public struct Locks: Service {
    /// The locks that are held.
    private(set) var table = OrderedMap<TextKey, Lock>()
    /// The claims of each named owner, for deadlock detection.
    private var seats = OrderedMap<Pair<TextKey, LockPlaceID>, Nothing>()
    /// The claims by the command that created them.
    private var asked = OrderedMap<Pair<Ticket, LockPlaceID>, Nothing>()
    /// When leases expire and waits time out.
    private var ends = TimerHeap<ClusterTime, LockPlaceID>()
    /// The last number assigned to a claim. A holder's number is its fence.
    private(set) var lastNumber: UInt64 = 0
    /// Estimated memory use.
    public private(set) var byteCount = 0

    /// How many locks are held.
    public var count: Int { table.count }

    public static let number: UInt8 = 3
    public static let name = "lock"
    public static let since: UInt32 = 3
    /// `complete` would answer `stale` for a lock that the same batch has granted and released.
    public static let canUndoInBatch = true
    public static let longestLease = Interval.seconds(24 * 3_600)
    public static let longestWait = Interval.seconds(3_600)
    /// The maximum number of leases and waits that one entry expires. Later entries expire the
    /// rest.
    private static let endsPerEntry = 1_000
    /// The maximum number of claims that one deadlock search visits.
    private static let ringReach = 10_000

    public init() {}

    /// Checks the owner's name and the bounds of the lease and the wait.
    public static func isSound(_ command: LockCommand, for name: String) -> Bool {
        func isLease(_ lease: Interval) -> Bool { lease > .zero && lease <= longestLease }
        return switch command {
        case .acquire(let wish):
            (wish.owner.isEmpty || TextRules.isName(wish.owner)) && isLease(wish.lease)
                && wish.wait >= .zero && wish.wait <= longestWait
        case .renew(_, let lease): isLease(lease)
        case .release: true
        }
    }

    /// True if the lock was granted, renewed or released.
    public static func isDone(_ answer: LockAnswer) -> Bool {
        switch answer {
        case .granted, .renewed, .released: true
        case .held, .deadlock, .free, .stale, .state, .list: false
        }
    }

    /// True if the lock to acquire is free, or the lock to renew or release is held with this
    /// fence.
    public func isSure(_ command: LockCommand, of name: String, isFirst: Bool) -> Bool {
        switch command {
        case .acquire: isFirst && !table.contains(TextKey(name))
        case .renew(let fence, _), .release(let fence?):
            isFirst && table.read(TextKey(name)) { $0.holders.contains(fence) } == true
        case .release(nil): false
        }
    }

    /// A grant is revoked if the client disconnects before receiving it; otherwise the lock would
    /// stay held until its lease expires. Renewals and releases are accepted even when the state is
    /// full.
    public static func traits(of command: LockCommand) -> CommandTraits {
        guard case .acquire(let wish) = command else { return CommandTraits(adds: false) }
        return CommandTraits(gives: true, patience: wish.wait)
    }

    // MARK: - Commands

    public mutating func apply(
        _ command: LockCommand, to name: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<LockAnswer> {
        guard Locks.isSound(command, for: name) else { throw .malformed }
        let name = TextKey(name)
        switch command {
        case .acquire(let wish): return acquire(wish, name, &entry)
        case .renew(let fence, let lease):
            guard let lock = table[name] else { return .done(.free) }
            guard var holder = lock.holders[fence] else { return .done(.stale) }
            let id = LockPlaceID(name: name, number: fence)
            holder.end = entry.stamp + lease
            if entry.version >= 6 {
                // A renewal proves that the client knows about the lock. Detach the claim from its
                // ticket, so that it is not revoked when the answer to the original command is
                // lost, or along with a lock acquired in the same batch as this renewal.
                asked.removeValue(forKey: Pair(holder.ticket, id))
                holder.ticket = entry.version >= 7 ? .noCommand : entry.ticket
                asked[Pair(holder.ticket, id)] = Nothing()
            }
            table.update(name) { $0.holders[fence] = holder }
            ends.schedule(id, at: holder.end)
            return .done(.renewed(holder.grant(fence, lease)))
        case .release(let fence):
            guard let lock = table[name] else { return .done(.free) }
            guard let fence = fence ?? lock.holders.first(where: { $0.value.owner.isEmpty })?.key,
                let holder = lock.holders[fence]
            else {
                return .done(.stale)
            }
            leave(LockPlaceID(name: name, number: fence))
            return .done(.released(by: holder.owner, to: grantToWaiters(name, &entry)))
        }
    }

    private mutating func acquire(
        _ wish: LockWish, _ name: TextKey, _ entry: inout Applied
    ) -> Reply<LockAnswer> {
        let lock = table[name] ?? Lock()
        var place = LockPlace(wish, entry.ticket)
        if lock.admits(place) {
            place.end = entry.stamp + wish.lease
            return .done(.granted(place.grant(hold(name, place, &entry), wish.lease)))
        }
        guard wish.wait > .zero else {
            return .done(.held(view(of: lock, at: entry.stamp, limit: Locks.shortView)))
        }
        if let ring = ring(closedBy: place, at: lock, name, entry.version) {
            return .done(.deadlock(ring))
        }
        place.end = entry.stamp + wish.wait
        let number = nextNumber(&entry)
        table.update(name) { $0.waiters[number] = place }
        arrive(place, LockPlaceID(name: name, number: number))
        return .waiting
    }

    private mutating func nextNumber(_ entry: inout Applied) -> UInt64 {
        lastNumber = max(lastNumber + 1, entry.fence)
        return lastNumber
    }

    /// Adds the claim to the lock's holders and returns its fence.
    private mutating func hold(
        _ name: TextKey, _ place: LockPlace, _ entry: inout Applied
    ) -> UInt64 {
        let fence = nextNumber(&entry)
        table.update(name, default: Lock()) { $0.holders[fence] = place }
        arrive(place, LockPlaceID(name: name, number: fence))
        return fence
    }

    /// Grants the lock to as many of the next waiters as can hold it together. Returns their
    /// owners, at most `commandViewLimit`.
    private mutating func grantToWaiters(_ name: TextKey, _ entry: inout Applied) -> [String] {
        var owners: [String] = []
        while let lock = table[name], let (number, waiter) = lock.waiters.first,
            lock.mayHold(waiter)
        {
            leave(LockPlaceID(name: name, number: number))
            var holder = waiter
            holder.end = entry.stamp + waiter.lease
            let fence = hold(name, holder, &entry)
            entry.settle(holder.ticket, LockAnswer.granted(holder.grant(fence, holder.lease)))
            if owners.count < Locks.shortView { owners.append(holder.owner) }
        }
        return owners
    }

    // MARK: - Cancellation and expiry

    /// Removes the claim of a client that stopped waiting, or disconnected before receiving its
    /// grant.
    public mutating func cancel(_ ticket: Ticket, of name: String, _ entry: inout Applied) {
        let name = TextKey(name)
        guard let place = place(of: ticket, at: name) else { return }
        leave(place)
        _ = grantToWaiters(name, &entry)
    }

    private func place(of ticket: Ticket, at name: TextKey) -> LockPlaceID? {
        var places = asked.elements(from: Pair(ticket, LockPlaceID(name: name, number: 0)))
        guard let found = places.next()?.key, found.first == ticket, found.second.name == name
        else { return nil }
        return found.second
    }

    /// When the next lease expires or wait times out.
    public var nextExpiry: ClusterTime? { ends.next }

    /// Expires leases and times out waits that are due.
    public mutating func expire(_ entry: inout Applied) {
        for _ in 0..<Locks.endsPerEntry {
            guard let (id, _) = ends.popFirst(through: entry.stamp) else { return }
            let waiter = table[id.name]?.waiters[id.number]
            leave(id)
            if let waiter, let lock = table[id.name] {
                let view = view(of: lock, at: entry.stamp, limit: Locks.shortView)
                entry.settle(waiter.ticket, LockAnswer.held(view))
            }
            _ = grantToWaiters(id.name, &entry)
            entry.changed.append(ServiceKey(Locks.number, id.name))
        }
    }

    // MARK: - Claims

    private mutating func arrive(_ place: LockPlace, _ id: LockPlaceID) {
        ends.schedule(id, at: place.end)
        asked[Pair(place.ticket, id)] = Nothing()
        byteCount += Locks.weight(place, id)
        if !place.owner.isEmpty { seats[Pair(TextKey(place.owner), id)] = Nothing() }
    }

    private mutating func leave(_ id: LockPlaceID) {
        let (place, isFree) =
            table.update(id.name) { lock in
                let place =
                    lock.holders.removeValue(forKey: id.number)
                    ?? lock.waiters.removeValue(forKey: id.number)
                return (place, lock.holders.isEmpty && lock.waiters.isEmpty)
            } ?? (nil, false)
        if isFree { table.removeValue(forKey: id.name) }
        guard let place else { return }
        ends.cancel(id)
        asked.removeValue(forKey: Pair(place.ticket, id))
        byteCount -= Locks.weight(place, id)
        if !place.owner.isEmpty { seats.removeValue(forKey: Pair(TextKey(place.owner), id)) }
    }

    private static func weight(_ place: LockPlace, _ id: LockPlaceID) -> Int {
        400 + 2 * (place.owner.utf8.count + id.name.text.utf8.count)
    }

    /// Returns the owners that would deadlock if this claim waited for the lock, or nil. Searches
    /// the wait-for graph depth first.
    private func ring(
        closedBy place: LockPlace, at lock: Lock, _ name: TextKey, _ version: UInt32
    ) -> [String]? {
        guard !place.owner.isEmpty, holdsOrWaits(place.owner) else { return nil }
        let owner = TextKey(place.owner)
        // Maps each visited owner to an owner that waits for it.
        var found = OrderedMap<TextKey, TextKey>()
        var open: [TextKey] = []
        var budget = Locks.ringReach
        /// The owner that waits for the requester, which closes the cycle.
        var last: TextKey?
        // A later waiter is blocked by the same claims as an earlier waiter of the same lock and
        // mode, plus a few more. A lock may have many waiters, so only the additional claims are
        // visited. The value is the waiter number up to which the search has got.
        var seen = OrderedMap<Pair<TextKey, Int>, UInt64>()
        // An owner's own earlier wait for this lock is not a deadlock: the node that submitted it
        // may have died.
        let onlyWaits = version >= 7 && !lock.isHeld(by: owner)
        let asked = name
        func find(
            _ lock: Lock, _ name: TextKey, _ place: LockPlace, before number: UInt64,
            for waiter: TextKey
        ) {
            let way = Pair(name, place.isShared ? 1 : 0)
            let start = version >= 7 ? seen[way] : nil
            seen[way] = max(start ?? 0, number)
            for blocker in lock.blockers(of: place, from: start, before: number, &budget) {
                if blocker == owner {
                    if onlyWaits, name == asked { continue }
                    last = waiter
                }
                if found.contains(blocker) { continue }
                found[blocker] = waiter
                open.append(blocker)
            }
        }
        find(lock, name, place, before: .max, for: owner)
        while last == nil, budget > 0, let next = open.popLast() {
            for (seat, _) in seats.elements(from: Locks.firstSeat(of: next)) {
                guard seat.first == next, budget > 0 else { break }
                budget -= 1
                let place = seat.second
                guard let lock = table[place.name], let waiter = lock.waiters[place.number]
                else { continue }
                find(lock, place.name, waiter, before: place.number, for: next)
            }
        }
        guard var waiter = last else { return nil }
        var ring = [owner.text]
        while waiter != owner, ring.count < Locks.shortView {
            ring.append(waiter.text)
            waiter = found[waiter] ?? owner
        }
        return ring.reversed()
    }

    private func holdsOrWaits(_ owner: String) -> Bool {
        var seats = seats.elements(from: Locks.firstSeat(of: TextKey(owner)))
        return seats.next()?.key.first == TextKey(owner)
    }

    private static func firstSeat(of owner: TextKey) -> Pair<TextKey, LockPlaceID> {
        Pair(owner, LockPlaceID(name: TextKey(""), number: 0))
    }

    // MARK: - Queries

    /// The maximum number of owners in the answer to a command. Sessions store these answers, so
    /// they must be short.
    private static let shortView = 10
    /// The maximum number of owners in the answer to a query.
    private static let longView = 100
    /// The maximum number of locks in a list.
    private static let listLimit = 500

    public static func isList(_ query: LockQuery) -> Bool { query == .list }

    public func answer(_ query: LockQuery, of name: String, at time: ClusterTime) -> LockAnswer {
        switch query {
        case .state:
            return .state(
                view(of: table[TextKey(name)] ?? Lock(), at: time, limit: Locks.longView))
        case .list:
            var list: [NamedLock] = []
            for (name, lock) in table.elements(from: TextKey(name)) {
                guard list.count < Locks.listLimit else { return .list(list, next: name.text) }
                list.append(
                    NamedLock(
                        name: name.text, view: view(of: lock, at: time, limit: Locks.shortView)))
            }
            return .list(list, next: nil)
        }
    }

    /// Updates a grant with the remaining lease, because the answer may be sent late. Answers
    /// `stale` if the lease may have expired; a lock that is in fact still held is freed when it
    /// does expire.
    public func complete(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        func told(_ grant: LockGrant, _ make: (LockGrant) -> LockAnswer) -> ServiceMessage {
            guard let holder = table[TextKey(answer.key)]?.holders[grant.fence], holder.end > time
            else { return answer.answered(LockAnswer.stale.encoded()) }
            return answer.answered(make(holder.grant(grant.fence, holder.end - time)).encoded())
        }
        return switch answer.answer(of: Locks.self) {
        case .granted(let grant)?: told(grant, LockAnswer.granted)
        case .renewed(let grant)?: told(grant, LockAnswer.renewed)
        default: answer
        }
    }

    /// True if the first waiter could hold the lock now. Invariant: false between entries.
    public func hasGrantableWaiter(_ name: String) -> Bool {
        guard let lock = table[TextKey(name)], let first = lock.waiters.first else { return false }
        return lock.mayHold(first.value)
    }

    private func view(of lock: Lock, at stamp: ClusterTime, limit: Int) -> LockView {
        LockView(
            holders: lock.holders.prefix(limit).map { fence, holder in
                holder.grant(fence, max(.zero, holder.end - stamp))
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
        fileprivate var holders: OrderedMap<UInt64, LockPlace>.Iterator
        fileprivate var waiters: OrderedMap<UInt64, LockPlace>.Iterator

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let number = lastNumber {
                lastNumber = nil
                writer.item { $0.write(kind: 1, number) }
                return true
            }
            repeat {
                if let (number, place) = holders.next() {
                    writer.item { $0.write(kind: 2, name.text, number, place) }
                    return true
                }
                if let (number, place) = waiters.next() {
                    writer.item { $0.write(kind: 3, name.text, number, place) }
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
        let none = OrderedMap<UInt64, LockPlace>().makeIterator()
        return Parts(
            lastNumber: lastNumber > 0 ? lastNumber : nil, locks: table.makeIterator(),
            holders: none, waiters: none)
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
        let place: LockPlace = try reader.stream.read()
        let lock = table[name] ?? Lock()
        guard kind == 2 || kind == 3, number <= lastNumber, table.last?.key ?? name <= name,
            lock.holders.last?.key ?? 0 < number || kind == 3,
            lock.waiters.last?.key ?? 0 < number, kind == 3 || lock.waiters.isEmpty,
            !lock.holders.contains(number)
        else { throw .malformed }
        table.update(name, default: Lock()) {
            if kind == 2 { $0.holders[number] = place } else { $0.waiters[number] = place }
        }
        arrive(place, LockPlaceID(name: name, number: number))
    }
}

/// The holders and waiters of one lock.
struct Lock: Equatable, Sendable {
    /// By fence.
    var holders = OrderedMap<UInt64, LockPlace>()
    /// By number, in order of arrival.
    var waiters = OrderedMap<UInt64, LockPlace>()

    /// True if the claim can be granted without waiting.
    func admits(_ place: LockPlace) -> Bool { waiters.isEmpty && mayHold(place) }

    /// True if the lock is free, or if both its holders and the claim are shared.
    func mayHold(_ place: LockPlace) -> Bool {
        guard let holder = holders.first else { return true }
        return holder.value.isShared && place.isShared
    }

    func isHeld(by owner: TextKey) -> Bool {
        holders.contains { TextKey($0.value.owner) == owner }
    }

    /// The owners that block the claim: the holders, and the waiters numbered below `number`. With
    /// `start`, only the waiters from that number on. `budget` limits how many claims are visited.
    func blockers(
        of place: LockPlace, from start: UInt64?, before number: UInt64, _ budget: inout Int
    ) -> [TextKey] {
        var blockers: [TextKey] = []
        func look(at other: LockPlace) {
            budget -= 1
            if other.owner.isEmpty || other.isShared && place.isShared { return }
            blockers.append(TextKey(other.owner))
        }
        if start == nil {
            for (_, holder) in holders where budget > 0 { look(at: holder) }
        }
        for (other, waiter) in waiters.elements(from: start ?? 0) {
            guard other < number, budget > 0 else { break }
            look(at: waiter)
        }
        return blockers
    }
}

/// Identifies a holder or waiter of a lock.
struct LockPlaceID: Comparable, Sendable {
    let name: TextKey
    let number: UInt64

    static func < (a: LockPlaceID, b: LockPlaceID) -> Bool {
        (a.name, a.number) < (b.name, b.number)
    }
}

/// A holder or waiter of a lock.
struct LockPlace: Wire {
    /// Empty if the client is anonymous.
    let owner: String
    let isShared: Bool
    let lease: Interval
    /// The command that created the claim; `noCommand` after a renewal.
    var ticket: Ticket
    /// When the lease expires or the wait times out.
    var end = ClusterTime.zero

    init(_ wish: LockWish, _ ticket: Ticket) {
        owner = wish.owner
        isShared = wish.isShared
        lease = wish.lease
        self.ticket = ticket
    }

    func grant(_ fence: UInt64, _ lease: Interval) -> LockGrant {
        LockGrant(owner: owner, isShared: isShared, fence: fence, lease: lease)
    }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: owner, isShared, lease, ticket, end)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        owner = try reader.read()
        isShared = try reader.read()
        lease = try reader.read()
        ticket = try reader.read()
        end = try reader.read()
    }
}
