/// What a node decides about jobs before it writes to the log is right.
///
/// The log and the reference model take these decisions as given: which due times of a schedule get
/// a job, when a new schedule first runs, and whether a worker's result, error or progress is
/// dropped. This checker judges each of them in the step that makes it, by the node's own wall
/// clock, and requires that a leader decides a due time if, and only if, its job has room.
package struct JobProposalChecker: Checker {
    package static let name = "job-proposals"
    /// How many decisions were checked.
    package private(set) var exercised = 0
    /// The current step has evicted blocks, so the state may have been full before its end.
    package var didEvict = false
    private var wasDiskShort = false

    private struct Leader: Sendable {
        var hasSchedules = false
        /// The last request of the node that was checked, and when.
        var checked = (at: Instant.zero, number: UInt64(0))
        /// The earliest due time without a proposal, and since when the leader could have made one.
        var overdue: (due: Pair<WallTime, ScheduleKey>, since: Instant)?
    }

    private var leaders = PerNode(Leader())
    /// The last command of a client that was checked at each node, and when.
    private var lastRequests = PerNode((at: Instant.zero, number: UInt64(0)))
    /// The last wall-clock reading that each node was given, and the time on its own clock then.
    private var readings = PerNode<(time: WallTime, at: Instant)?>(nil)

    /// A leader looks at its schedules at least this often.
    private static let period = Interval.milliseconds(250)
    /// One run counts at most this many missed times of a cron expression.
    private static let maxMissedPerRun = 256

    package init() {}

    /// `didApply` is true if the step has changed the node's state.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, isLeader: Bool,
        didApply: Bool, localTime: Instant
    ) throws(Violation) {
        if case .diskUsage(let usage) = event, usage.free < 128 << 20 { wasDiskShort = true }
        if case .wallClock(let time) = event { readings[id] = (time, localTime) }
        if case .request(_, .service(let message, _)) = event, !didApply,
            message.service == Queues.number || message.service == Batch.service
        {
            try checkRequest(message, id, node, localTime)
        }
        guard leaders[id].hasSchedules || isLeader && didApply else { return }
        guard isLeader else { return leaders[id] = Leader() }
        try checkLeader(id, node, event, didApply, localTime)
    }

    private func wallTime(_ id: NodeID, _ now: Instant) -> WallTime? {
        readings[id].map {
            WallTime(milliseconds: $0.time.milliseconds + (now - $0.at).milliseconds)
        }
    }

    // MARK: Requests of clients

    private mutating func checkRequest(
        _ message: ServiceMessage, _ id: NodeID, _ node: Node, _ now: Instant
    ) throws(Violation) {
        var message = message
        if !node.state.effectiveVersion.supports(.retryPauses) {
            message = message.withFormerJobDefaults.withDowngradedJobRenewal
        }
        if let batch = message.batch { return try checkResults(of: batch, id, node, now) }
        guard let sent = message.command(to: Queues.self),
            let (number, pending) = node.base.requests.commands.last,
            pending.deadline == now + node.configuration.limits.requestTimeout,
            case .service(let proposal) = pending.operation, proposal.key == message.key,
            let logged = proposal.command(to: Queues.self), logged.plain == sent.plain
        else { return }
        // If this request was refused, the command is that of an earlier one at the same instant.
        guard lastRequests[id] != (now, number) else { return }
        lastRequests[id] = (now, number)
        exercised += 1
        var allowed = [sent]
        if case .schedule(let name, let definition, _, _) = sent {
            guard let dueTimes = DueTimes(definition.timing),
                case .schedule(_, _, _, let creator) = logged, let wall = wallTime(id, now)
            else { return }
            let lastRun = Self.schedules(node)?.all[Pair(TextKey(message.key), TextKey(name))]?
                .lastRun
            let beforeStart = WallTime(milliseconds: (definition.startAt?.milliseconds ?? 0) - 1)
            let first = dueTimes.first(after: max(wall, lastRun ?? wall, beforeStart))
            allowed = [.schedule(name, definition, firstRun: first, creator: creator)]
            try Self.require(
                creator != nil || node.configuration.access != .closed,
                "\(id) defines schedule \(name) without its creator")
        } else if case .send(var new) = sent, let at = new.at {
            guard let wall = wallTime(id, now) else { return }
            new.delay = .milliseconds(max(at.milliseconds - wall.milliseconds, 0))
            allowed = [.send(new)]
        } else if case .putSource(let name, _, let creator, let moderated) = logged {
            return try Self.require(
                creator != nil && moderated != nil || node.configuration.access != .closed,
                "\(id) defines source \(name) without its creator")
        } else if case .deleteSource(let name, let moderated) = logged {
            return try Self.require(
                moderated != nil || node.configuration.access != .closed,
                "\(id) deletes source \(name) whatever its rooms")
        } else if case .complete(let receipt, let result?) = sent {
            if mayDrop(result, of: message, node) {
                allowed.append(.complete(receipt, result: nil))
            }
        } else if case .receive(var options) = sent {
            options.readBlocks = proposal.finalReceive?.readBlocks
            allowed = [.receive(options)]
        } else {
            let room = roomAtDecision(node)
            allowed = (room == false ? [] : [sent]) + (room == true ? [] : [sent.withoutPayload])
        }
        try Self.require(allowed.contains(logged), "\(id) proposes \(logged) instead of \(allowed)")
    }

    /// The rules for results also hold for the commands of a batch.
    private mutating func checkResults(
        of batch: Batch, _ id: NodeID, _ node: Node, _ now: Instant
    ) throws(Violation) {
        guard let (number, pending) = node.base.requests.commands.last,
            pending.deadline == now + node.configuration.limits.requestTimeout,
            case .service(let proposal) = pending.operation, let logged = proposal.batch,
            lastRequests[id] != (now, number)
        else { return }
        lastRequests[id] = (now, number)
        for (sent, logged) in zip(batch.commands, logged.commands) where sent.key == logged.key {
            guard case .complete(let receipt, let result?)? = sent.command(to: Queues.self),
                logged.command(to: Queues.self) == .complete(receipt, result: nil)
            else { continue }
            exercised += 1
            try Self.require(
                mayDrop(result, of: sent, node), "\(id) drops the result of job \(receipt.message)")
        }
    }

    /// Only small disks cost a job its result, and only one without `keep`.
    private func mayDrop(
        _ result: [UInt8], of message: ServiceMessage, _ node: Node
    ) -> Bool {
        if result.count > 64 << 10, !node.state.effectiveVersion.supports(.reliableResults) {
            return true
        }
        return wasDiskShort && message.finishesUnkeptJob(at: node)
    }

    /// Whether the state has room for more. Nil if that depends on the caller's share or the size.
    private static func room(_ node: Node) -> Bool? {
        let used = node.state.byteCount
        let limit = node.base.stateLimit
        if used >= limit { return false }
        let margin = node.configuration.access == .closed ? 1 << 20 : 4_096
        return used + margin >= limit ? nil : true
    }

    private func roomAtDecision(_ node: Node) -> Bool? {
        let room = Self.room(node)
        return didEvict && room == true ? nil : room
    }

    private static func schedules(_ node: Node) -> ScheduleTable? {
        node.state.services.state(of: Queues.self)?.schedules
    }

    // MARK: Runs of schedules

    private mutating func checkLeader(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ didApply: Bool,
        _ now: Instant
    ) throws(Violation) {
        guard let table = Self.schedules(node), !table.all.isEmpty, let wall = wallTime(id, now)
        else {
            return leaders[id] = Leader()
        }
        var leader = leaders[id]
        defer { leaders[id] = leader }
        leader.hasSchedules = true
        let deadline = now + node.configuration.limits.requestTimeout
        var proposed: [ScheduleKey] = []
        for (number, pending) in node.base.requests.commands
        where pending.client == nil {
            guard case .service(let message) = pending.operation,
                case .runSchedule(let name, let run)? = message.command(to: Queues.self)
            else { continue }
            let key = Pair(TextKey(message.key), TextKey(name))
            try Self.require(!proposed.contains(key), "\(id) runs schedule \(name) twice at once")
            proposed.append(key)
            guard pending.deadline == deadline, (now, number) > leader.checked else { continue }
            leader.checked = (now, number)
            try Self.require(
                didApply || run.suspension != nil
                    || roomAtDecision(node) != false && !Self.isFull(key.first, node),
                "\(id) decides \(run) of schedule \(name), although a job has no room")
            if let schedule = table.all[key], schedule.revision == run.revision {
                try check(run, of: schedule, at: wall, isStateKnown: !didApply, id, node)
            }
        }
        let due = table.byNextRun.lazy.map(\.key).first {
            $0.first > wall || !proposed.contains($0.second) && !Self.isFull($0.second.first, node)
        }
        guard let due, due.first <= wall, proposed.count < 64, Self.canPropose(node) else {
            return leader.overdue = nil
        }
        if leader.overdue?.due != due { leader.overdue = (due, now) }
        guard case .tick = event, let since = leader.overdue?.since else { return }
        try Self.require(
            now - since <= Self.period,
            "\(id) leads, and has not run schedule \(due.second.second.text) for "
                + "\(now - since) although it is due")
    }

    private static func isFull(_ queue: TextKey, _ node: Node) -> Bool {
        let length = node.state.services.state(of: Queues.self)?.length(of: queue) ?? 0
        return length >= node.configuration.state.scheduledJobLimit
    }

    private static func canPropose(_ node: Node) -> Bool {
        room(node) == true
            && node.state.applied.term == node.raft.term && node.base.session != nil
            && node.halted == nil
            && !node.base.maintenance.isDraining
    }

    /// `isStateKnown` is false if the state may have changed since the decision.
    private mutating func check(
        _ run: ScheduleRun, of schedule: JobSchedule, at wall: WallTime, isStateKnown: Bool,
        _ id: NodeID, _ node: Node
    ) throws(Violation) {
        guard let dueTimes = DueTimes(schedule.definition.timing) else { return }
        exercised += 1
        guard run.suspension != .ends else {
            return try Self.require(
                run.due == nil && run.next == max(run.expected, dueTimes.first(after: wall)),
                "at \(wall.milliseconds), \(id) resumes a schedule with \(run)")
        }
        // The end may have been another one when the leader decided.
        guard isStateKnown || schedule.definition.endAt == nil && run.next ?? wall > wall else {
            return
        }
        let end = min(wall, schedule.definition.endAt ?? wall)
        let grace = node.configuration.state.scheduleGrace.milliseconds
        // After downtime, one run decides all missed times, and only the last may get a job.
        var last = run.expected
        var count = 1
        var next = dueTimes.first(after: last)
        let wasDown = wall.milliseconds - last.milliseconds > grace
        var limit = Int.max
        if case .cron = schedule.definition.timing { limit = Self.maxMissedPerRun }
        while wasDown, next <= end, count <= limit {
            last = next
            next = dueTimes.first(after: next)
            count = count + 1
        }
        let isMissed =
            wasDown && next <= end
            || schedule.definition.missed == .skip && wall.milliseconds - last.milliseconds > grace
        let isRevoked = schedule.creator.map { creator in
            let access = Access(
                issuer: creator.issuer, user: creator.user, issued: creator.issued, expires: wall)
            return node.configuration.access == .closed && node.state.isRevoked(access)
        }
        let hasJob = isStateKnown ? !isMissed && isRevoked != true : run.due != nil
        var expected = ScheduleRun(
            revision: run.revision,
            expected: isStateKnown ? schedule.nextRun ?? wall : run.expected,
            due: hasJob ? last : nil, skipped: hasJob ? count - 1 : count, next: next)
        expected.suspension = !isStateKnown ? run.suspension : isRevoked == true ? .begins : nil
        try Self.require(
            run == expected && run.expected <= wall,
            "at \(wall.milliseconds), \(id) proposes \(run) instead of \(expected) for "
                + "\(schedule.definition.timing)")
    }
}

extension QueueCommand {
    /// The command as a node with a full state logs it.
    fileprivate var withoutPayload: QueueCommand {
        switch self {
        case .fail(let receipt, let failure):
            .fail(receipt, JobFailure(delay: failure.delay, isFinal: failure.isFinal))
        case .report(let receipt, let time, _): .extend(receipt, time)
        case .renew(let receipt, let renewal):
            .renew(
                receipt,
                JobRenewal(
                    duration: renewal.duration, mayShorten: renewal.mayShorten,
                    isBlocked: renewal.isBlocked))
        default: self
        }
    }
}
