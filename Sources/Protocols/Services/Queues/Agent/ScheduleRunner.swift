/// Runs the schedules of the queues while this node leads.
///
/// Nothing else compares their due times with a clock. It writes its decision into the log, where it
/// applies at most once; see `ScheduleRun`.
///
/// A run whose job has no room is *held*: nothing is proposed, so it stays due, as during downtime.
/// Held schedules gather at the front of the line. The search for due ones starts behind them, and
/// a periodic review moves that start back when one of them has room:
///
/// ```
/// byNextRun:   held  held  held │ held  due  due  later  later
///              ── reviewed ───► │ searchFrom
/// ```
///
/// Skipping such a run would cost a monthly schedule its job because the cluster was full for a
/// second. Marking it in the state would take an entry just when there is no room.
///
/// Due times are on the wall clock, because cluster time stops without a leader, and 03:00 would
/// drift. A schedule never moves back with the clock: the leader cannot tell which reading was
/// wrong, and might repeat due times.
///
/// The next job is not kept as a delayed one, because delays are in cluster time, and a purge would
/// end the schedule.
struct ScheduleRunner: Equatable, Sendable {
    private typealias Position = Pair<WallTime, ScheduleKey>

    /// The schedules whose run is in flight, by request number.
    private var pending = SortedMap<UInt64, ScheduleKey>()
    /// The size of the job that each of them adds to the state, and the sum.
    private var pendingSizes = OrderedMap<ScheduleKey, Int>()
    private var pendingBytes = 0
    /// Where and when the search for suspended schedules that may run again continues.
    private var reviewFrom: ScheduleKey?
    private var reviewAt = Instant.zero
    /// The schedules before this one were held when they were last looked at.
    private var searchFrom: Position?
    /// Where the review of those continues.
    private var reviewHeldFrom: Position?
    /// When the next schedule is due, if that is before the next periodic work.
    private var wakeAt: Instant?
    /// This machine's rules for time zones, which may be newer than those that schedules store.
    private var zones = SortedMap<TextKey, TimeZoneRules>()

    /// Sustains `Queues.maxHourlyRuns` while a commit takes up to 128 ms.
    private static let maxPending = 256
    /// How many runs one step computes.
    private static let maxProposed = 64
    /// How many schedules of each kind one step looks at: due, held and suspended.
    private static let maxScanned = 512
    private static let reviewInterval = Interval.milliseconds(200)

    var deadline: Instant? { wakeAt }

    /// Notices new schedules, a new term and jumps of the wall clock, so that other steps need not.
    mutating func runPeriodicWork(_ node: inout AgentContext) {
        reviewHeld(&node)
        runDueSchedules(&node)
    }

    mutating func resume(_ node: inout AgentContext) {
        if let wakeAt, wakeAt <= node.now { runDueSchedules(&node) }
    }

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {
        if removePending(number), case .answered = outcome { wakeAt = node.now }
    }

    mutating func onAbandoned(_ number: UInt64) { _ = removePending(number) }

    mutating func setTimeZone(_ name: String, tzif file: [UInt8]) {
        zones[TextKey(name)] = TimeZoneRules(name: name, tzif: file)
    }

    var resourceCounts: [(name: StaticString, count: Int)] {
        [("runs of schedules", pending.count)]
    }

    func digest(into digest: inout Digest) {
        if !pending.isEmpty { digest.combine(pending.count) }
    }

    private mutating func removePending(_ number: UInt64) -> Bool {
        guard let key = pending[number] else { return false }
        pending[number] = nil
        pendingBytes -= pendingSizes.removeValue(forKey: key) ?? 0
        return true
    }

    private mutating func runDueSchedules(_ node: inout AgentContext) {
        wakeAt = nil
        guard node.isActiveLeader, let queues = node.state.services.state(of: Queues.self) else {
            return searchFrom = nil
        }
        let schedules = queues.schedules
        let now = node.wallTime
        let limit = min(pending.count + Self.maxProposed, Self.maxPending)
        defer { resumeSuspended(schedules, limit: limit, &node) }
        // The clock was set back.
        if let searchFrom, searchFrom.first > now { self.searchFrom = nil }
        guard let start = searchFrom ?? schedules.byNextRun.first?.key else { return }
        var areAllHeld = true
        for (count, (entry, _)) in schedules.byNextRun.elements(from: start).enumerated() {
            guard entry.first <= now else {
                let wait = entry.first.milliseconds - max(now.milliseconds, 0)
                if (1...1_000).contains(wait) { wakeAt = node.now + .milliseconds(wait) }
                return
            }
            guard pending.count < limit, count < Self.maxScanned else {
                // Otherwise, the outcome of a run continues the search.
                if areAllHeld && count > 0 || pending.count == limit && limit < Self.maxPending {
                    wakeAt = node.now + .milliseconds(1)
                }
                return
            }
            guard !pendingSizes.contains(entry.second), let schedule = schedules.all[entry.second]
            else {
                areAllHeld = false
                continue
            }
            if isHeld(schedule, entry.second, queues, &node) {
                if areAllHeld { searchFrom = entry }
            } else {
                areAllHeld = false
                propose(schedule, entry.second, at: now, &node)
            }
        }
    }

    /// Looks at the next few held schedules, and returns the search to the first that may run.
    private mutating func reviewHeld(_ node: inout AgentContext) {
        let resumed = reviewHeldFrom.take()
        guard let end = searchFrom, let queues = node.state.services.state(of: Queues.self),
            let start = resumed ?? queues.schedules.byNextRun.first?.key
        else { return }
        for (count, (entry, _)) in queues.schedules.byNextRun.elements(from: start).enumerated() {
            guard entry < end else { return }
            guard count < Self.maxScanned else { return reviewHeldFrom = entry }
            guard let schedule = queues.schedules.all[entry.second],
                isHeld(schedule, entry.second, queues, &node)
            else { return searchFrom = entry }
        }
    }

    /// True if the queue, the state or the creator's share of it has no room for a job. A revoked
    /// creator's run needs none.
    private func isHeld(
        _ schedule: JobSchedule, _ key: ScheduleKey, _ queues: Queues, _ node: inout AgentContext
    ) -> Bool {
        // The job is charged to the creator, as if that caller had sent it.
        var info = RequestInfo(caller: schedule.caller, growth: .full, size: schedule.jobSize)
        // Like requests, runs may exceed the limit by about one message.
        info.precedingSize = max(pendingBytes - Queues.maxScheduleBytes, 0)
        let hasRoom =
            queues.length(of: key.first) < node.configuration.state.scheduledJobLimit
            && node.state.byteCount + info.precedingSize < node.stateLimit
            && node.checkGrowth(info) == nil
        return !hasRoom && !Self.isRevoked(schedule, &node)
    }

    /// Looks at the next few suspended schedules, and resumes those whose revocation was lifted.
    private mutating func resumeSuspended(
        _ schedules: ScheduleTable, limit: Int, _ node: inout AgentContext
    ) {
        guard let first = schedules.suspended.first?.key, node.now >= reviewAt else { return }
        reviewAt = node.now + Self.reviewInterval
        let start = reviewFrom.take() ?? first
        for (count, (key, _)) in schedules.suspended.elements(from: start).enumerated() {
            guard count < Self.maxScanned, pending.count < limit else { return reviewFrom = key }
            guard !pendingSizes.contains(key), let schedule = schedules.all[key],
                !Self.isRevoked(schedule, &node),
                let run = schedule.resumption(at: node.wallTime, zone: zone(of: schedule))
            else { continue }
            submit(run, key, size: 0, &node)
        }
    }

    private mutating func propose(
        _ schedule: JobSchedule, _ key: ScheduleKey, at now: WallTime, _ node: inout AgentContext
    ) {
        let zone = zone(of: schedule)
        let grace = node.configuration.state.scheduleGrace
        guard var run = schedule.run(at: now, grace: grace, zone: zone) else { return }
        if Self.isRevoked(schedule, &node) {
            run = run.withoutJob
            run.suspension = .begins
        }
        submit(run, key, size: run.due == nil ? 0 : schedule.jobSize, by: schedule.caller, &node)
    }

    private mutating func submit(
        _ run: ScheduleRun, _ key: ScheduleKey, size: Int, by caller: TextKey? = nil,
        _ node: inout AgentContext
    ) {
        let command = ServiceMessage.queue(key.first.text, .runSchedule(key.second.text, run))
        pending[node.submit(.service(command), RequestInfo(caller: caller))] = key
        pendingSizes[key] = size
        pendingBytes += size
    }

    private func zone(of schedule: JobSchedule) -> TimeZoneRules? {
        schedule.definition.timing.zone.flatMap { zones[TextKey($0.name)] }
    }

    private static func isRevoked(_ schedule: JobSchedule, _ node: inout AgentContext) -> Bool {
        guard let creator = schedule.creator, node.configuration.access == .closed else {
            return false
        }
        let access = Access(
            issuer: creator.issuer, user: creator.user, issued: creator.issued,
            expires: node.wallTime)
        return node.state.isRevoked(access)
    }
}

extension JobSchedule {
    fileprivate var caller: TextKey? { creator.map { TextKey($0.caller) } }
    /// About what one job adds to the state.
    fileprivate var jobSize: Int { definition.body.count + NodeBase.commandOverhead }
}

extension ScheduleRunner {
    func checkInvariants(_ check: inout Invariants, _ node: AgentContext) {
        for (number, key) in pending {
            check("the agent learns how a run ends", node.isPending(number))
            check("a run in flight is not repeated", pendingSizes.contains(key))
        }
        check("an ended run does not block its schedule", pendingSizes.count == pending.count)
        check(
            "the sizes of the runs in flight add up",
            pendingBytes == pendingSizes.reduce(0) { $0 + $1.value })
    }
}
