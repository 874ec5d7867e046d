/// Runs the schedules of the queues while this node leads.
///
/// Only this agent compares due times with a clock. It writes its decision into the log, where it
/// applies at most once; see `ScheduleRun`.
public struct ScheduleAgent: Equatable, Sendable {
    /// The schedules whose run is in flight, by request number.
    private var pending = SortedMap<UInt64, ScheduleKey>()
    /// When the next schedule is due, if that is before the next periodic work.
    private var wakeAt: Instant?
    /// This machine's rules for time zones, which may be newer than those that schedules store.
    private var zones = SortedMap<TextKey, TimeZoneRules>()

    private static let maxPending = 64
    /// How many due schedules one step looks at.
    private static let maxScanned = 256
}

extension ScheduleAgent: ServiceAgent {
    public init(_ configuration: NodeConfiguration, _ now: Instant) {}

    @inline(__always)
    public func deadline(_ node: NodeCore) -> Instant? { wakeAt }

    /// Notices new schedules, a new term and jumps of the wall clock, so that other steps need not.
    public mutating func runPeriodicWork(_ node: inout NodeCore) { runDueSchedules(&node) }

    public mutating func resume(_ node: inout NodeCore) {
        if let wakeAt, wakeAt <= node.now { runDueSchedules(&node) }
    }

    public mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {
        guard pending.contains(number) else { return }
        pending[number] = nil
        if case .answered = outcome { wakeAt = node.now }
    }

    public mutating func onAbandoned(
        _ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore
    ) {
        pending[number] = nil
    }

    public mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {
        guard case .timeZone(let name, let file) = event else { return }
        zones[TextKey(name)] = TimeZoneRules(name: name, tzif: file)
    }

    public func resourceCounts(_ node: NodeCore) -> [(name: StaticString, count: Int)] {
        [("runs of schedules", pending.count)]
    }

    public func digest(into digest: inout Digest) {
        if !pending.isEmpty { digest.combine(pending.count) }
    }

    private mutating func runDueSchedules(_ node: inout NodeCore) {
        wakeAt = nil
        // A new leader first applies the entries of earlier terms.
        guard node.raft.role == .leader, node.state.applied.term == node.raft.term,
            node.session != nil, !node.maintenance.isDraining,
            let schedules = node.state.services.state(of: Queues.self)?.schedules
        else { return }
        let now = node.wallTime
        for (entry, _) in schedules.byNextRun.prefix(Self.maxScanned) {
            guard entry.first <= now else {
                let wait = entry.first.milliseconds - max(now.milliseconds, 0)
                if (1...1_000).contains(wait) { wakeAt = node.now + .milliseconds(wait) }
                return
            }
            guard pending.count < Self.maxPending else { return }
            guard !pending.values.contains(entry.second), let schedule = schedules.all[entry.second]
            else { continue }
            propose(schedule, entry.second, at: now, &node)
        }
    }

    private mutating func propose(
        _ schedule: JobSchedule, _ key: ScheduleKey, at now: WallTime, _ node: inout NodeCore
    ) {
        var schedule = schedule
        if case .cron(let text, let stored) = schedule.definition.timing {
            schedule.definition.timing = .cron(text, zones[TextKey(stored.name)] ?? stored)
        }
        guard var run = schedule.run(at: now, grace: node.configuration.state.scheduleGrace) else {
            return
        }
        let creator = schedule.creator.map {
            Access(issuer: $0.issuer, user: $0.user, issued: $0.issued, expires: now)
        }
        // The job is charged to the creator, as if that caller had sent it.
        node.caller = creator?.callerKey
        defer { node.caller = nil }
        let size = schedule.definition.body.count + NodeCore.commandOverhead
        if let creator, node.configuration.access == .closed, node.state.isRevoked(creator) {
            run = run.withoutJob
        } else if let refusal = node.growthRefusal(RequestInfo(growth: .full, size: size)) {
            // The creator's other requests are in flight. The job may fit once they are applied.
            guard refusal == .stateFull else { return }
            node.mark(.stateLimitHit)
            run = run.withoutJob
        }
        let command = ServiceMessage.queue(key.first.text, .runSchedule(schedule.id, run))
        pending[node.submit(.service(command))] = key
    }
}
