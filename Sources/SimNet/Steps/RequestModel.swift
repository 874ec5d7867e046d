/// When a node proposes, retries and times out its pending requests.
///
/// A request is attempted as soon as it can be. It is attempted again when the leader changes, or
/// in the first period after `proposalRetry`, and at no other time. It ends with its outcome, at
/// its timeout, or when the node goes out of service.
struct RequestModel: StepModel {
    static let name = "requests"

    private struct Tracked: Sendable {
        let number: UInt64
        let deadline: Instant
        let client: ConnectionID?
        var attemptedAt: Instant?
        var wasAttempted = false
        var isNumbered = false
        var isCancellation = false
    }

    /// The conditions of one step.
    private struct Conditions {
        let hasLeader: Bool
        /// The node is out of service, and must give its clients back their requests.
        let isReleasing: Bool
        /// Everything is attempted again, because the leader, session or state has changed.
        let mustRetry: Bool
        let mayRetry: Bool
        let limits: (timeout: Interval, retry: Interval)
    }

    var admission = AdmissionModel()
    private var commands: [Tracked] = []
    private var reads: [Tracked] = []
    /// Scratch space for the next `commands` or `reads`; kept for its storage.
    private var scratch: [Tracked] = []
    /// The commands that wait in a service, with the times at which they arrived and time out.
    private var waits: [(ticket: Ticket, deadline: Instant, until: Instant)] = []
    private(set) var nextTimeout = Instant.distantFuture
    /// When the session was last renewed, at the earliest and at the latest.
    private var renewedAt: (earliest: Instant, latest: Instant)
    /// The last period in which the node had a leader or released its waiters.
    private var leaderSeenAt: Instant

    init(at now: Instant) {
        renewedAt = (now, now)
        leaderSeenAt = now
    }

    mutating func stepped(_ step: NodeStep, hasLeader: Bool, isReleasing: Bool) throws(Violation) {
        try admission.stepped(step)
        let node = step.node
        let isSameStatus = node.pointee.core.raft.status == step.statusBefore
        if step.isTick || step.didApply || !isSameStatus || hasOtherRequests(node) {
            let isNewSession = step.session != step.sessionBefore
            let conditions = Conditions(
                hasLeader: hasLeader, isReleasing: isReleasing,
                mustRetry: !isSameStatus || isNewSession && step.session != nil,
                mayRetry: !isSameStatus || isNewSession || step.didApply && step.mayRetryAll,
                limits: (
                    node.pointee.core.configuration.limits.requestTimeout,
                    node.pointee.core.configuration.limits.proposalRetry
                ))
            nextTimeout = .distantFuture
            try checkCommands(step, conditions)
            try checkReads(step, conditions)
            try checkWaits(step, conditions)
            if isNewSession || isReleasing { renewedAt.latest = step.now }
            if step.isPeriodic { try checkRenewal(step, conditions) }
        }
        try require(step.deadline <= nextTimeout, "sets no timer for the timeout of a request")
    }

    private func hasOtherRequests(_ node: UnsafePointer<Node>) -> Bool {
        node.pointee.core.requests.commands.count != commands.count
            || node.pointee.core.requests.reads.count != reads.count
            || node.pointee.core.requests.waiting.count != waits.count
            || !commands.isEmpty
                && node.pointee.core.requests.commands.keyAtMost(.max) != commands.last?.number
            || !reads.isEmpty
                && node.pointee.core.requests.reads.keyAtMost(.max) != reads.last?.number
    }

    // MARK: Commands

    private mutating func checkCommands(_ step: NodeStep, _ conditions: Conditions)
        throws(Violation)
    {
        let pending = step.node.pointee.core.requests.commands
        guard !pending.isEmpty || !commands.isEmpty else { return }
        let window = UInt64(max(1, step.node.pointee.core.configuration.state.outcomesPerSession))
        // A command may have been proposed again in the very step that decided it.
        if step.didApply, step.isPeriodic || conditions.mayRetry { renewedAt.latest = step.now }
        var (position, oldest) = (0, UInt64.max)
        for (number, command) in pending {
            while position < commands.count, commands[position].number < number {
                try checkEnd(of: commands[position], step, conditions)
                position += 1
            }
            var tracked: Tracked
            if position < commands.count, commands[position].number == number {
                tracked = commands[position]
                position += 1
            } else {
                tracked = try track(number, command, step, conditions)
            }
            if !tracked.isNumbered { oldest = min(oldest, number) }
            // The session remembers only so many outcomes. A client's session must be applied.
            let isAllowed =
                command.numbering.map { $0.session.rawValue <= step.applied.rawValue }
                ?? (number - oldest < window)
            let canPropose = conditions.hasLeader && step.session != nil && isAllowed
            let isPrompt = !tracked.isNumbered || step.isPeriodic && !step.didApply
            // An entry that has no work left sends a batch, or the rest of a bulk, back to its node.
            if command.proposedAt != tracked.attemptedAt, step.didApply,
                step.hasApplied(batchOrBulk: number, command)
            {
                tracked.attemptedAt = nil
            }
            try checkAttempt(
                &tracked, command.proposedAt, isPossible: canPropose && isPrompt, step, conditions)
            if !tracked.isNumbered, tracked.attemptedAt == step.now {
                try require(isAllowed, "proposes command \(number) while \(oldest) is pending")
                renewedAt = (step.now, step.now)
            }
            try require(
                command.mayHaveHappened == tracked.wasAttempted,
                "is wrong about whether it has proposed command \(number)")
            try checkTimeout(tracked, mayOutlive: command.mayOutliveTimeout, step, conditions)
            scratch.append(tracked)
        }
        for ended in commands[position...] { try checkEnd(of: ended, step, conditions) }
        swap(&commands, &scratch)
        scratch.removeAll(keepingCapacity: true)
        try checkTotals(step)
    }

    private func track(
        _ number: UInt64, _ command: PendingCommand, _ step: NodeStep, _ conditions: Conditions
    ) throws(Violation) -> Tracked {
        var tracked = Tracked(
            number: number, deadline: step.now + conditions.limits.timeout, client: command.client,
            isNumbered: command.numbering != nil)
        try require(command.deadline == tracked.deadline, "gives a command the wrong timeout")
        switch command.operation {
        case .cancel: tracked.isCancellation = true
        case .keepAlive:
            try require(
                step.isPeriodic && step.now >= renewedAt.earliest + renewalInterval(step)
                    || renewedAt.earliest == step.now,
                "renews its session too early")
        default: break
        }
        return tracked
    }

    /// Compares the time of a request's last attempt with the one before the step.
    private func checkAttempt(
        _ tracked: inout Tracked, _ attemptedAt: Instant?, isPossible: Bool, _ step: NodeStep,
        _ conditions: Conditions
    ) throws(Violation) {
        let isDue =
            tracked.attemptedAt.map { step.isPeriodic && step.now >= $0 + conditions.limits.retry }
            ?? true
        let number = tracked.number
        if attemptedAt != tracked.attemptedAt {
            try require(
                isDue || conditions.mayRetry, "attempts request \(number) again too early")
        }
        if isPossible, isDue || conditions.mustRetry {
            try require(attemptedAt == step.now, "does not attempt request \(number)")
        }
        tracked.attemptedAt = attemptedAt
        if attemptedAt != nil { tracked.wasAttempted = true }
    }

    private mutating func checkTimeout(
        _ tracked: Tracked, mayOutlive: @autoclosure () -> Bool, _ step: NodeStep,
        _ conditions: Conditions
    ) throws(Violation) {
        if tracked.deadline > step.now {
            nextTimeout = min(nextTimeout, tracked.deadline)
        } else if step.isTick {
            try require(mayOutlive(), "keeps request \(tracked.number) after its timeout")
        }
        try require(
            !conditions.isReleasing || step.didApply || tracked.client == nil,
            "is out of service and keeps request \(tracked.number) of a client")
    }

    /// Unless an entry has decided it, a command ends for a reason, and its client is told whether
    /// it may have been executed.
    private func checkEnd(of ended: Tracked, _ step: NodeStep, _ conditions: Conditions)
        throws(Violation)
    {
        guard !step.didApply else { return }
        let isOverdue = step.isTick && step.now >= ended.deadline && !ended.isCancellation
        guard isOverdue || conditions.isReleasing && ended.client != nil else {
            // A retry of the client replaces it.
            return try require(ended.isNumbered, "drops command \(ended.number) without a reason")
        }
        guard let client = ended.client, step.node.pointee.core.clients.isOpen(client) else {
            return
        }
        let error: RequestError = ended.wasAttempted ? .outcomeUnknown : .unavailable
        try require(step.fails(client, with: error), "does not tell \(client) \(error)")
    }

    /// The counters that admission control uses agree with the tables.
    private func checkTotals(_ step: NodeStep) throws(Violation) {
        let node = step.node
        try require(
            node.pointee.core.requests.numberedCount == commands.count(where: \.isNumbered),
            "miscounts its numbered commands")
        let bytes = node.pointee.core.requests.bytes
        try require(
            commands.isEmpty ? bytes == 0 : bytes > 0,
            "counts \(bytes) bytes for \(commands.count) commands")
        guard step.isPeriodic else { return }
        let ending =
            node.pointee.core.requests.commands.count { $0.value.endsWait }
            + node.pointee.core.requests.reads.count { $0.value.late != nil }
        try require(
            node.pointee.core.requests.endingWaits == ending, "miscounts the waits that end")
    }

    // MARK: The node's session

    private func renewalInterval(_ step: NodeStep) -> Interval {
        step.node.pointee.core.configuration.state.nodeSessionLife / 3
    }

    /// After a third of its lifetime without a command, the session is renewed.
    private func checkRenewal(_ step: NodeStep, _ conditions: Conditions) throws(Violation) {
        guard conditions.hasLeader, step.session != nil,
            step.now >= renewedAt.latest + renewalInterval(step)
        else { return }
        try require(
            step.node.pointee.core.requests.commands.last?.value.deadline
                == step.now + conditions.limits.timeout, "does not renew its session")
    }

    // MARK: Reads

    private mutating func checkReads(_ step: NodeStep, _ conditions: Conditions) throws(Violation) {
        let pending = step.node.pointee.core.requests.reads
        guard !pending.isEmpty || !reads.isEmpty else { return }
        var position = 0
        for (number, read) in pending {
            while position < reads.count, reads[position].number < number { position += 1 }
            var tracked = Tracked(
                number: number, deadline: step.now + conditions.limits.timeout, client: read.client)
            if position < reads.count, reads[position].number == number {
                tracked = reads[position]
            }
            try require(read.deadline == tracked.deadline, "gives a read the wrong timeout")
            try checkAttempt(
                &tracked, read.requestedAt, isPossible: conditions.hasLeader && read.index == nil,
                step, conditions)
            try checkTimeout(tracked, mayOutlive: false, step, conditions)
            if let index = read.index, index <= step.applied {
                try require(step.deadline <= step.now, "does not answer read \(number)")
            }
            scratch.append(tracked)
        }
        for ended in reads where step.isTick && step.now >= ended.deadline && !step.didApply {
            guard let client = ended.client, step.node.pointee.core.clients.isOpen(client) else {
                continue
            }
            try require(
                step.effects.contains { if case .reply(client, _) = $0 { true } else { false } },
                "does not tell \(client) that its read has timed out")
        }
        swap(&reads, &scratch)
        scratch.removeAll(keepingCapacity: true)
    }

    // MARK: Waits

    /// A node that has had no leader for the lifetime of its session disconnects its waiters.
    private mutating func releasesWaiters(_ step: NodeStep, _ conditions: Conditions) -> Bool {
        guard step.isPeriodic else { return false }
        let life = step.node.pointee.core.configuration.state.nodeSessionLife
        let isOverdue = !conditions.hasLeader && step.now >= leaderSeenAt + life
        if conditions.hasLeader || isOverdue { leaderSeenAt = step.now }
        return isOverdue || conditions.isReleasing
    }

    private mutating func checkWaits(_ step: NodeStep, _ conditions: Conditions) throws(Violation) {
        let node = step.node
        let isReleasing = releasesWaiters(step, conditions)
        let count = node.pointee.core.requests.waiting.count
        if isReleasing, !step.didApply {
            try require(
                count == 0 && node.pointee.core.watches.count == 0,
                "keeps clients waiting that should fail over")
        }
        guard count > 0 || !waits.isEmpty else { return }
        if count != waits.count || step.didApply {
            try trackWaits(step, conditions, mayEndEarly: isReleasing)
        }
        for wait in waits {
            try require(!step.isTick || step.now < wait.until, "keeps a wait after its timeout")
            nextTimeout = min(nextTimeout, wait.until)
        }
    }

    private mutating func trackWaits(
        _ step: NodeStep, _ conditions: Conditions, mayEndEarly: Bool
    ) throws(Violation) {
        let waiting = step.node.pointee.core.requests.waiting
        let before = waits
        waits = waiting.tickets.compactMap { ticket in
            guard let command = waiting[ticket] else { return nil }
            return before.first { $0.ticket == ticket && $0.deadline == command.deadline }
                ?? (
                    ticket, command.deadline, step.now + conditions.limits.timeout + command.maxWait
                )
        }
        try require(waits.isEmpty == (waiting.bytes == 0), "miscounts the bytes of its waits")
        // A drain and the end of a token also end waits.
        guard step.isTick, !step.didApply, !mayEndEarly,
            !step.node.pointee.core.maintenance.isDraining,
            step.node.pointee.core.configuration.access == .open
        else { return }
        for ended in before where waiting[ended.ticket] == nil {
            try require(step.now >= ended.until, "ends the wait of \(ended.ticket) too early")
        }
    }
}

extension PendingCommand {
    /// Cancellations are retried until they succeed, and agents may ask for the same.
    fileprivate var mayOutliveTimeout: Bool {
        switch operation {
        case .cancel: true
        case .service(let message): client == nil && message.service != Members.number
        default: false
        }
    }
}

extension NodeStep {
    fileprivate func hasApplied(batchOrBulk number: UInt64, _ pending: PendingCommand) -> Bool {
        guard case .service(let message) = pending.operation,
            [0, Bulk.service].contains(message.service)
        else { return false }
        return appliedEntries.filter { $0.kind == .command }.flatMap { Command.all(in: $0.payload) }
            .contains {
                $0.session == pending.numbering?.session ?? session
                    && $0.sequence == pending.numbering?.sequence ?? number
            }
    }

    /// True if the step has installed a snapshot or applied a repeated opening of the session.
    fileprivate var mayRetryAll: Bool {
        guard node.pointee.core.requests.count > 0 else { return false }
        return installedSnapshot != nil || appliedEntries.contains { $0.opensNodeSession }
    }
}

extension Entry {
    fileprivate var opensNodeSession: Bool {
        // The payload begins with the session, which is zero for such commands.
        guard kind == .command, payload.prefix(2).contains(0),
            case .openNodeSession? = try? Command(decoding: payload).operation
        else { return false }
        return true
    }
}
