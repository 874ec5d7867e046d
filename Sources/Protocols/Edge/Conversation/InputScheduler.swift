/// Shares the time that a loop spends parsing among its callers, and with the loop's other duties.
///
/// A request is parsed before the node can charge for it, and a large one takes milliseconds. So an
/// iteration parses only for a while, and the callers then take turns. A caller whose large input was
/// expensive also has to pause before its next one. TCP's flow control holds back the rest.
package struct InputScheduler: Sendable {
    /// The driver parses the connection's input now, and calls `finish`, unless it has closed.
    package struct Turn {
        package let connection: ConnectionID
        /// The driver must measure the CPU time, which takes system calls.
        package var isCharged: Bool { payer.isSome }
        fileprivate let payer: String?
        fileprivate let start: Instant
    }

    /// Connections without a token count as one caller.
    private struct Lane: Hashable {
        let caller: String?
        let isLarge: Bool
    }

    /// When the driver must call `next` until it returns nil.
    package private(set) var deadline: Instant?
    /// See `NodeLimits.callerWork`; 0 if callers have no work budgets.
    package private(set) var percent = 0
    /// Nil unless `NodeLimits.lendsSpareWork`.
    private var demand: Demand?
    private var spent = Interval.zero
    private var pausedUntil = OrderedMap<TextKey, Instant>()
    private var waiting: [Lane: ArraySlice<ConnectionID>] = [:]
    /// The keys of `waiting`, in the order of their turns.
    private var turns: ArraySlice<Lane> = []

    private static let timePerIteration = Interval.milliseconds(25)
    private static let largeBytes = 16 << 10
    private static let expensiveTime = Interval.milliseconds(3)
    private static let maxPause = Interval.milliseconds(500)

    package init(limits: NodeLimits, access: AccessMode) { setAccess(access, limits) }

    package mutating func setAccess(_ access: AccessMode, _ limits: NodeLimits) {
        percent = access == .closed ? limits.callerWork : 0
        demand = percent > 0 && limits.lendsSpareWork ? Demand() : nil
    }

    /// Returns nil if the connection must stop reading until `next` returns its turn.
    package mutating func submit(
        _ connection: ConnectionID, of caller: String?, bytes: Int, at now: Instant
    ) -> Turn? {
        let lane = Lane(caller: caller, isLarge: bytes >= Self.largeBytes)
        if spent < Self.timePerIteration, waiting[lane] == nil, readyAt(lane) <= now {
            return begin(connection, in: lane, at: now)
        }
        if waiting[lane] == nil { turns.append(lane) }
        waiting[lane, default: []].append(connection)
        deadline = earliest(deadline, readyAt(lane))
        return nil
    }

    package mutating func next(at now: Instant) -> Turn? {
        for _ in 0..<turns.count where spent < Self.timePerIteration {
            let lane = turns.removeFirst()
            let connection = readyAt(lane) <= now ? waiting[lane]?.popFirst() : nil
            if waiting[lane]?.isEmpty == false { turns.append(lane) } else { waiting[lane] = nil }
            if let connection { return begin(connection, in: lane, at: now) }
        }
        deadline = turns.map { readyAt($0) }.min()
        return nil
    }

    /// Unlike the clock, `cpuTime` does not blame a caller for the time in which the thread did not run.
    package mutating func finish(_ turn: Turn, cpuTime: Interval?, at now: Instant) {
        spent = spent + (now - turn.start)
        guard let payer = turn.payer, let cpuTime, cpuTime > Self.expensiveTime else { return }
        for (caller, until) in pausedUntil where until <= now { pausedUntil[caller] = nil }
        pausedUntil[TextKey(payer)] =
            turn.start + min(cpuTime * 100 / Int64(percent), Self.maxPause)
    }

    package mutating func endIteration() { spent = .zero }

    private func readyAt(_ lane: Lane) -> Instant {
        lane.isLarge ? pausedUntil[TextKey(lane.caller ?? "")] ?? .zero : .zero
    }

    private mutating func begin(_ id: ConnectionID, in lane: Lane, at now: Instant) -> Turn {
        let caller = lane.caller ?? ""
        if lane.caller.isSome { demand?.record(TextKey(caller), at: now) }
        let isCharged =
            lane.isLarge && percent > 0
            && demand?.exists(besides: TextKey(caller), at: now) != false
        return Turn(connection: id, payer: isCharged ? caller : nil, start: now)
    }
}
