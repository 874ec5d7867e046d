/// Remembers the latest call in each slot of the clients, so that a call takes effect at most
/// once, and never after it has been answered.
///
/// ## Overview
/// A client sends one `Call` at a time through a slot. The first attempt that reaches the log is
/// executed. The others get its answer, also if that was a refusal, and lower numbers get nothing:
///
/// ```
/// set "old", slot a, number 1  ──► node 2 is paused, and the request waits in its socket
/// set "old", slot a, number 1  ──► node 3: done
/// set "new", slot a, number 2  ──► node 3: done
/// node 2 resumes, and proposes number 1: not executed, so the value stays "new"
/// ```
///
/// ## Forgetting
/// A slot is forgotten about ten minutes after its last use, or sooner if the table is full. An
/// attempt may be delayed for longer than that. So the table keeps a *horizon*, the position of the
/// latest call that it has forgotten. A call in an unknown slot is executed only if its client knew
/// a position at or beyond the horizon before it began: no forgotten call can have had that. No
/// clock takes part in this decision.
///
/// ## Size
/// The table refuses nothing, so that a full cluster can always delete, renew and release. It has
/// a fixed share of memory outside the state's limit, or less if a member's disk is small. When that
/// is used up, a caller who holds more than a sixteenth of it loses its oldest slots, and only its
/// own horizon moves. Without such a caller, the oldest slots of all are forgotten.
///
/// The answers of requests that wait are not stored: a grant is revoked when its connection closes,
/// which would be unsafe once a retry can have fetched it.
public struct Calls: Service {
    /// What a call means for its request.
    enum Verdict {
        /// `previous` is the slot's last request, if that was an attempt.
        case execute(previous: Ticket?)
        /// The request is not executed, and has this outcome.
        case settled(Outcome)
    }

    /// By caller. Without tokens there is one, with an empty name.
    private(set) var owners = OrderedMap<TextKey, CallSlots>()
    /// When the oldest slot of each owner expires.
    private(set) var expiries = OrderedMap<Pair<ClusterTime, TextKey>, Nothing>()
    /// The owners by their `weight`.
    private(set) var sizes = OrderedMap<Pair<Int, TextKey>, Nothing>()
    /// The highest horizon of the callers who have no slots left. It applies to all.
    private(set) var horizon: UInt64 = 0
    /// An estimate of the memory in use.
    private(set) var weight = 0
    public private(set) var count = 0

    public static let number: UInt8 = 10
    public static let name = "call"
    /// Clients never address this service directly.
    public static let scope = Permission.everything
    public static let since = ClusterFeature.calls.version
    public static let keepsRecords = true

    public init() {}

    /// It does not count against the state's limit, but against the disks.
    public var byteCount: Int { 0 }
    public var nominalByteCount: Int { weight }
    public var snapshotExcess: Int { weight }
    public var nextExpiry: ClusterTime? { expiries.first?.key.first }

    /// There are no commands: the calls of other services' commands change this state.
    public static func validate(_ command: Nothing, for key: String) throws(FieldError) {
        throw .nodesOnly
    }
    /// Never called, since no command is valid.
    public mutating func apply(
        _ command: Nothing, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<Nothing> { throw .malformed }
    /// There are no queries.
    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> Nothing {
        Nothing()
    }

    // MARK: Admission

    /// True if the call would be refused for its position, so that its client needs a newer one.
    package func needsPosition(_ call: Call, of caller: TextKey) -> Bool {
        call.position == 0
            || call.position < horizon(of: caller) && number(in: call.slot, of: caller) == nil
    }

    /// True if the call will not be executed, because its slot has reached its number.
    package func hasPassed(_ call: Call, of caller: TextKey) -> Bool {
        number(in: call.slot, of: caller).map { $0 >= call.number } ?? false
    }

    private func horizon(of caller: TextKey) -> UInt64 {
        max(horizon, owners.read(caller) { $0.horizon } ?? 0)
    }

    private func number(in slot: UInt64, of caller: TextKey) -> UInt64? {
        owners.read(caller) { $0.slots.read(slot) { $0.number } } ?? nil
    }

    // MARK: Applying

    /// `fingerprint` identifies the request's commands.
    func verdict(
        on call: Call, of caller: TextKey, fingerprint: UInt64, _ entry: inout AppliedEntry
    ) -> Verdict {
        // Its client relies on this when it sends the call again with a position.
        guard call.position > 0 else { return .settled(.refused(.superseded)) }
        let known = owners.read(caller) { $0.slots[call.slot] } ?? nil
        // Parley does not promise when a slot is forgotten.
        guard !entry.stops(if: known == nil), let slot = known else {
            let isTooOld = entry.stops(if: call.position < horizon(of: caller))
            return isTooOld ? .settled(.refused(.superseded)) : .execute(previous: nil)
        }
        switch slot.record {
        case .attempt(let ticket) where call.number > slot.number: return .execute(previous: ticket)
        case .answer where call.number > slot.number: return .execute(previous: nil)
        case .answer(let answer, let first) where call.number == slot.number && !call.isAttempt:
            return .settled(first == fingerprint ? .answered(answer) : .refused(.malformed))
        case .attempt, .answer: return .settled(.refused(.alreadyAcknowledged))
        }
    }

    /// Makes a call that was just executed the latest of its slot. Returns whether the table grew.
    mutating func store(
        _ record: CallSlots.Record, of call: Call, by caller: TextKey, _ entry: inout AppliedEntry
    ) -> Bool {
        let before = weight
        let position = entry.fence
        let stamp = entry.stamp
        let life = entry.limits.idempotencyKeyLife
        update(caller) { $0.store(record, of: call, at: position, stamp, life: life) }
        guard weight > before else { return false }
        forget(beyond: Self.capacity(entry.limits), maxCount: .max, &entry)
        return true
    }

    /// Shrinks the table to what a small disk can hold. If that limit is new, it takes many calls.
    mutating func fit(diskBytes: Int, _ entry: inout AppliedEntry) {
        let capacity = diskBytes + 4 * CallSlots.ownWeight
        forget(beyond: capacity, maxCount: entry.limits.expiriesPerEntry, &entry)
    }

    private mutating func forget(beyond capacity: Int, maxCount: Int, _ entry: inout AppliedEntry) {
        for _ in 0..<maxCount {
            guard weight > capacity, let owner = nextToForget(capacity: capacity) else { return }
            entry.work += Work.item
            update(owner) { $0.forgetOldest() }
        }
    }

    /// Among many small callers, the largest may well be the newest. If it lost its last slot, the
    /// horizon of all would jump to the present.
    private func nextToForget(capacity: Int) -> TextKey? {
        guard let largest = sizes.lastKey, largest.first > capacity / 16,
            owners.read(largest.second, { $0.slots.count > 1 }) == true
        else { return expiries.first?.key.second }
        return largest.second
    }

    /// Room for as many slots as there can be ordinary keys, and for a few owners: about 26 MB.
    package static func capacity(_ limits: StateLimits) -> Int {
        limits.idempotencyKeyCount * CallSlots.slotWeight + 4 * CallSlots.ownWeight
    }

    public mutating func expire(_ entry: inout AppliedEntry) {
        for _ in 0..<entry.limits.expiriesPerEntry {
            guard let next = expiries.first?.key, next.first <= entry.stamp else { return }
            entry.work += Work.item
            update(next.second) { $0.forgetOldest() }
        }
    }

    /// Forgets what calls were answered, but not that they were executed.
    mutating func forgetAnswers() {
        for caller in owners.map(\.key) { update(caller) { $0.forgetAnswers() } }
    }

    /// Changes a caller's slots, and what is derived from them.
    private mutating func update(_ caller: TextKey, _ change: (inout CallSlots) -> Void) {
        let (old, new) = owners.update(caller, default: CallSlots()) { slots in
            let old = slots.summary
            change(&slots)
            return (old, slots.summary)
        }
        guard old != new else { return }
        count += new.count - old.count
        weight += new.weight - old.weight
        if let expiry = old.expiry {
            expiries[Pair(expiry, caller)] = nil
            sizes[Pair(old.weight, caller)] = nil
        }
        if let expiry = new.expiry {
            expiries[Pair(expiry, caller)] = Nothing()
            sizes[Pair(new.weight, caller)] = Nothing()
        } else if let last = owners.removeValue(forKey: caller) {
            horizon = max(horizon, last.horizon)
        }
    }

    // MARK: Snapshots

    private static let horizonKind: UInt8 = 1
    private static let slotKind: UInt8 = 2

    /// Writes the horizon, and then one slot per part, each with its owner.
    public struct Parts: SnapshotParts {
        fileprivate var horizon: UInt64
        fileprivate var owners: OrderedMap<TextKey, CallSlots>.Iterator
        fileprivate var owner: (name: String, horizon: UInt64) = ("", 0)
        fileprivate var slots = OrderedMap<UInt64, CallSlots.Slot>().makeIterator()

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if case let horizon = exchange(&horizon, with: 0), horizon > 0 {
                writer.item { $0.write(kind: Calls.horizonKind, horizon) }
                return true
            }
            while true {
                if let (id, slot) = slots.next() {
                    let owner = owner
                    writer.item {
                        $0.write(kind: Calls.slotKind, owner.name, owner.horizon, id, slot)
                    }
                    return true
                }
                guard let (name, next) = owners.next() else { return false }
                owner = (name.text, next.horizon)
                slots = next.slots.makeIterator()
            }
        }
    }

    public func makeParts() -> Parts { Parts(horizon: horizon, owners: owners.makeIterator()) }

    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if kind == Self.horizonKind, horizon == 0, owners.isEmpty {
            horizon = try reader.stream.number()
            guard horizon > 0 else { throw .malformed }
            return
        }
        guard kind == Self.slotKind else { throw .malformed }
        let caller = TextKey(try reader.stream.read())
        let ownHorizon = try reader.stream.number()
        let id = try reader.stream.number()
        let slot: CallSlots.Slot = try reader.stream.read()
        if let last = owners.lastKey, last >= caller {
            let follows = owners.read(caller) {
                $0.horizon == ownHorizon && $0.slots.lastKey ?? .max < id
            }
            guard last == caller, follows == true else { throw .malformed }
        }
        update(caller) { $0.restore(slot, as: id, horizon: ownHorizon) }
    }

    /// The other fields are derived from these.
    public static func == (a: Calls, b: Calls) -> Bool {
        a.horizon == b.horizon && a.owners == b.owners
    }
}

extension Calls {
    func checkInvariants(_ check: inout Invariants, _ limits: StateLimits) {
        var total = (count: 0, weight: 0)
        for (caller, slots) in owners {
            slots.checkInvariants(&check)
            let summary = slots.summary
            check(
                "a caller has slots, which expire and can be evicted",
                summary.expiry.map { expiries.contains(Pair($0, caller)) } == true
                    && sizes.contains(Pair(summary.weight, caller)))
            total = (total.count + summary.count, total.weight + summary.weight)
        }
        check(
            "a caller without slots leaves nothing behind",
            expiries.count == owners.count && sizes.count == owners.count)
        check("the slots add up", total == (count, weight))
        check("the slots are within their share of memory", weight <= Self.capacity(limits))
    }
}
