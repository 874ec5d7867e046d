/// When a node closes connections and stops: for a drain, a lost session or a slow reader.
struct DrainModel: StepModel {
    static let name = "drain"

    /// By `spanEnd`, each connection has had its turn. At `deadline`, the node stops in any case.
    private(set) var schedule: (spanEnd: Instant, deadline: Instant)?
    private var connections = 0
    private var wasIdle = false
    /// The connection that must be closed in this step.
    private var dueToClose: (ConnectionID, CloseReason)?

    private static let spanPerConnection = Interval.milliseconds(2)
    private static let gracePeriod = Interval.seconds(3)
    /// How soon a connection is closed once its requests are answered.
    private static let recheck = Interval.milliseconds(20)

    var isDraining: Bool { schedule != nil }

    mutating func willStep(_ step: NodeStep) {
        let node = step.node
        dueToClose = nil
        switch step.event {
        case .connected(let connection):
            if !node.pointee.core.clients.isOpen(connection) { connections += 1 }
            if isDraining { dueToClose = (connection, .serviceRestart) }
        case .disconnected(let connection):
            if node.pointee.core.clients.isOpen(connection) { connections -= 1 }
        case .backlog(let connection, let bytes):
            guard node.pointee.core.clients.isOpen(connection),
                bytes > node.pointee.core.configuration.limits.clientBacklog
            else { break }
            dueToClose = (connection, .tooSlow)
        case .drain where !isDraining:
            let span = min(
                node.pointee.core.configuration.limits.drainSpan,
                Self.spanPerConnection * Int64(connections))
            schedule = (step.now + span, step.now + span + Self.gracePeriod)
        default: break
        }
        if isDraining { wasIdle = isIdle(step) }
    }

    mutating func stepped(_ step: NodeStep) throws(Violation) {
        var (halts, isReported) = (false, false)
        let isSlow = dueToClose?.1 == .tooSlow
        for position in step.effects.indices {
            switch step.effects[position] {
            case .close(let connection, let reason):
                connections -= 1
                if let due = dueToClose, due == (connection, reason) {
                    dueToClose = nil
                } else if case .backlog(connection, _) = step.event {
                    try require(reason != .tooSlow, "drops \(connection) within its backlog limit")
                }
            case .note(.slowClientDropped): isReported = true
            case .halt: halts = true
            default: break
            }
        }
        try require(dueToClose == nil, "does not close \(dueToClose as Any)")
        try require(isReported || !isSlow, "does not log that it drops a slow client")
        let open = step.node.pointee.core.clients.table.count
        try require(open == connections, "has \(open) connections instead of \(connections)")
        let halted = step.node.pointee.core.halted
        try require(
            halts == (halted != nil) && halts == (step.node.pointee.deadline == nil),
            "has halted only in part: \(halted as Any)")
        if step.sessionBefore != nil, step.session != step.sessionBefore {
            try require(open == 0, "has lost its session and keeps \(open) connections")
        }
        if halted == .drained { try checkStop(step) } else if !halts { try checkProgress(step) }
    }

    private func isIdle(_ step: NodeStep) -> Bool {
        let node = step.node
        return connections == 0 && node.withNode { $0.pendingCount } == 0
            && node.pointee.core.requests.waiting.count == 0
            && (node.pointee.raft.role != .leader || node.pointee.raft.quorum.voters.count == 1)
    }

    private func checkStop(_ step: NodeStep) throws(Violation) {
        guard let schedule else { throw Violation(Self.name, "stops although nobody asked it to") }
        try require(connections == 0, "stops without closing \(connections) connections")
        try require(step.effects.last == .halt(.drained), "acts after it has drained")
        try require(
            step.now >= schedule.deadline || isIdle(step),
            "stops before its work is done")
    }

    private func checkProgress(_ step: NodeStep) throws(Violation) {
        guard let schedule else { return }
        try require(step.deadline <= schedule.deadline, "sets no timer for the end of its drain")
        if connections > 0 {
            try require(
                step.deadline <= max(schedule.spanEnd, step.now + Self.recheck),
                "sets no timer to close its \(connections) connections")
        }
        guard step.isTick else { return }
        try require(step.now < schedule.deadline, "drains for longer than it may")
        try require(!wasIdle || !isIdle(step), "has drained and does not stop")
        guard step.now >= schedule.spanEnd else { return }
        let clients = step.node.pointee.core.clients
        let served = clients.connections.first { !clients.refusesRequests(of: $0) }
        try require(served == nil, "still accepts requests from \(served as Any)")
    }
}
