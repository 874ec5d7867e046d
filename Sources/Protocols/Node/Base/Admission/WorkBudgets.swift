/// The `Work` that each caller has used, and the requests that wait for their caller's budget.
///
/// A budget is a token bucket, stored as the time at which it will be full again. A caller always gets
/// its share. With `NodeLimits.lendsSpareWork`, it may use more:
///
/// ```
/// nobody else needs the node                      without limit
/// all callers take less than half of its time     up to that half
/// ```
///
/// A fixed share would throttle a backend on an idle node. Work in flight is limited too, because a
/// burst would fill the log before it is charged.
package struct WorkBudgets: Equatable, Sendable {
    package struct Delayed: Equatable, Sendable {
        package let request: ClientRequest
        package let connection: ConnectionID
        let deadline: Instant
        let bytes: Int
    }

    /// A caller's share of the time; 0 if nobody is charged.
    private var percent = 0
    private let lends: Bool
    private let unit: Interval
    private let maxBytes: Int
    private var fullAt = TimerHeap<Instant, TextKey>()
    /// The bucket of all callers together.
    private var spareFullAt = Instant.zero
    var demand = Demand()
    /// By caller, in order of arrival.
    private var delayed = OrderedMap<Pair<TextKey, UInt64>, Delayed>()
    private var loads = CallerLoads()
    private var bytes = 0
    private var lastNumber: UInt64 = 0
    /// When to look at each caller's first delayed request again.
    private var retries = TimerHeap<Instant, TextKey>()

    /// A bucket holds what it gains in this time.
    static let burst = Interval.seconds(2)
    private static let spareBurst = Interval.milliseconds(100)
    /// The work that a caller may have in flight at one node. Other callers wait behind it.
    /// A command counts once per member, because each of them may add as much to the log.
    private static let window = Interval.milliseconds(50)
    private static let busyWindow = Interval.milliseconds(15)
    /// Another node may have lent the time for the entries that this one charges for, so they add no
    /// debt beyond this.
    private static let maxDebt = Interval.seconds(1)
    private static let maxDeliveryDebt = Interval.seconds(30)
    static let maxDelay = Interval.seconds(3)
    static let retryInterval = Interval.milliseconds(2)

    init(_ limits: NodeLimits, access: AccessMode) {
        lends = limits.lendsSpareWork
        unit = limits.workUnit
        maxBytes = limits.pendingBytes
        setAccess(access, limits)
    }

    mutating func setAccess(_ access: AccessMode, _ limits: NodeLimits) {
        percent = access == .closed ? limits.callerWork : 0
    }

    var isEnabled: Bool { percent > 0 }
    var deadline: Instant? { retries.next }

    func work(in time: Interval) -> Int {
        Int(time.nanoseconds / max(unit.nanoseconds, 1))
    }

    // MARK: Charges

    /// An entry counts against the spare time once for each of the `members` that apply it. All other
    /// writes wait for the slowest of a majority, so the log has less time to lend than a node.
    mutating func charge(_ work: Int, to caller: TextKey, members: Int = 1, _ now: Instant) {
        charge(work, to: caller, members: members, maxDebt: Self.maxDebt, now)
    }

    private mutating func charge(
        _ work: Int, to caller: TextKey, members: Int = 1, maxDebt: Interval, _ now: Instant
    ) {
        guard isEnabled else { return }
        for _ in 0..<2 { _ = fullAt.popFirst(through: now) }
        let isLent = lends && spareWork(for: caller, now) > 0
        func drained(_ fullAt: Instant, percent: Int, burst: Interval) -> Instant {
            let start = max(fullAt, now)
            let refill = unit * Int64(work * 100 / percent)
            guard lends else { return start + refill }
            // Time that nobody else needed is not paid back.
            return isLent
                ? min(start, now + burst) + refill
                : max(start, min(start, now + burst + maxDebt) + refill)
        }
        let own = drained(fullAt.time(of: caller) ?? now, percent: percent, burst: Self.burst)
        if lends {
            spareFullAt = drained(
                spareFullAt, percent: max(50 / max(members, 1), 1), burst: Self.spareBurst)
        }
        fullAt.schedule(caller, at: own)
        // A request has ended, so the next one may fit into the window.
        if hasDelayed(caller) { retries.schedule(caller, at: now) }
    }

    /// The receivers need the node until their messages are sent.
    mutating func charge(deliveries work: Int, to caller: TextKey, _ now: Instant) {
        demand.recordOthers(at: now + min(unit * Int64(2 * work), Self.maxDeliveryDebt))
        charge(work, to: caller, maxDebt: Self.maxDeliveryDebt, now)
    }

    /// What the caller may still use; negative if its budget is overdrawn.
    func availableWork(of caller: TextKey, _ now: Instant) -> Int {
        guard let fullAt = fullAt.time(of: caller) else { return .max }
        let own = work(in: Self.burst - (fullAt - now)) / 100 * percent
        return lends ? max(own, spareWork(for: caller, now)) : own
    }

    private func spareWork(for caller: TextKey, _ now: Instant) -> Int {
        guard demand.exists(besides: caller, at: now) else { return .max }
        return work(in: Self.spareBurst - (max(spareFullAt, now) - now)) / 2
    }

    /// True if the caller's budget covers its requests in flight, so that it may start another.
    func mayStart(_ caller: TextKey, pendingWork: Int, _ now: Instant) -> Bool {
        let isBusy = lends && spareWork(for: caller, now) <= 0
        return pendingWork
            < min(availableWork(of: caller, now), work(in: isBusy ? Self.busyWindow : Self.window))
    }

    // MARK: Delayed requests

    func hasDelayed(_ caller: TextKey) -> Bool { bytes > 0 && retries.time(of: caller) != nil }

    /// Returns false if the caller holds as much of the space for them as is still free.
    mutating func append(_ request: Delayed, of caller: TextKey, _ now: Instant) -> Bool {
        guard loads[caller].pendingBytes < maxBytes - bytes else { return false }
        if !hasDelayed(caller) { retries.schedule(caller, at: now + Self.retryInterval) }
        lastNumber += 1
        delayed[Pair(caller, lastNumber)] = request
        loads.change(caller, pendingBytes: request.bytes)
        bytes += request.bytes
        return true
    }

    /// The next request that may start, or has waited too long.
    mutating func release(_ pending: CallerLoads, _ now: Instant) -> (Delayed, mayStart: Bool)? {
        while let (caller, _) = retries.popFirst(through: now) {
            guard
                let (key, next) = delayed.elements(from: Pair(caller, 0)).first(where: { _ in true }
                )
            else { continue }
            let mayStart = mayStart(caller, pendingWork: pending[caller].pendingWork, now)
            guard mayStart || next.deadline <= now else {
                retries.schedule(caller, at: now + Self.retryInterval)
                continue
            }
            delayed[key] = nil
            loads.change(caller, pendingBytes: -next.bytes)
            bytes -= next.bytes
            // Behind the callers that were due earlier, so that they take turns.
            if loads[caller].pendingBytes > 0 { retries.schedule(caller, at: now) }
            return (next, mayStart)
        }
        return nil
    }
}

extension WorkBudgets {
    func checkInvariants(_ check: inout Invariants) {
        var sums = CallerLoads()
        var total = 0
        for (key, request) in delayed {
            sums.change(key.first, pendingBytes: request.bytes)
            total += request.bytes
        }
        check("the sizes of the delayed requests add up", loads == sums && bytes == total)
        check(
            "exactly the callers with a delayed request have a timer",
            retries.ids == sums.table.map(\.key))
    }
}
