/// The models of one running node.
struct NodeModels: Sendable {
    private(set) var raft: RaftModel
    private(set) var peering: PeeringModel
    private(set) var requests: RequestModel
    private(set) var upkeep: UpkeepModel
    private var proposals = ProposalModel()
    private var snapshots: SnapshotModel
    private var storage: StorageModel
    private(set) var drain = DrainModel()
    private var nextPeriodAt: Instant
    /// The last step did the periodic work.
    private(set) var wasPeriodic = false

    /// How often a node does its periodic work.
    private static let period = Interval.milliseconds(250)

    init(_ node: UnsafePointer<Node>, _ durable: DurableState, at now: Instant) {
        raft = RaftModel(node, durable, at: now)
        peering = PeeringModel(node)
        requests = RequestModel(at: now)
        upkeep = UpkeepModel()
        snapshots = SnapshotModel(lastSize: durable.snapshot?.size ?? 0)
        storage = StorageModel(node.pointee.configuration.limits)
        nextPeriodAt = now
    }

    /// True in states that runs pass through quickly.
    var isUnusual: Bool {
        raft.leader == nil || raft.repair != nil || raft.transfer != nil || raft.incoming != nil
            || !raft.saving.isEmpty || drain.isDraining
    }

    /// Why the node cannot serve, in the order in which `GET /ready` considers the reasons.
    func notReady(_ session: SessionID?) -> NotReady? {
        if drain.isDraining { return .draining }
        if peering.founders.isEmpty, !peering.missing.isEmpty {
            return .waitingForMembers(peering.missing)
        }
        if raft.isStallReported { return .diskStalled }
        if raft.isContradicted { return .contradicted }
        if !raft.unheardForRepair.isEmpty { return .waitingForRepair(raft.unheardForRepair) }
        if !raft.voters.isEmpty, !raft.isVoter { return .notAdded }
        if raft.leader == nil { return .noLeader }
        return session == nil ? .noSession : nil
    }

    /// True if the node will not learn the outcome of requests soon.
    private var isOutOfService: Bool {
        switch notReady(nil) {
        case .draining?, .noLeader?, .noSession?, nil: false
        default: true
        }
    }

    /// Steps the node and checks the step.
    mutating func step(
        _ node: inout Node, _ event: NodeEvent, at now: Instant, into out: inout Outbox<NodeEffect>
    ) throws(Violation) {
        try withUnsafeMutablePointer(to: &node) { (node) throws(Violation) in
            guard node.pointee.core.halted == nil else {
                node.pointee.step(event, at: now, into: &out)
                return try drain.require(out.effects.isEmpty, "acts after it has halted")
            }
            let isTick = if case .tick = event { true } else { false }
            wasPeriodic = isTick && now >= nextPeriodAt
            var step = NodeStep(
                node: node, event: event, now: now, isTick: isTick, isPeriodic: wasPeriodic,
                statusBefore: node.pointee.core.raft.status,
                appliedBefore: node.pointee.core.state.applied.index, lastBefore: raft.last.index,
                sessionBefore: node.pointee.core.session)
            willStep(step)
            node.pointee.step(event, at: now, into: &out)
            step.effects = out.effects
            try stepped(step)
        }
    }

    private mutating func willStep(_ step: NodeStep) {
        if step.isPeriodic {
            nextPeriodAt = step.now + Self.period
            upkeep.willStep(step, raft, peering)
        }
        if case .request(let connection, let request) = step.event {
            requests.admission.willStep(
                step, request, from: connection, isOutOfService: isOutOfService, raft)
        }
        let linked = peering.willStep(step)
        raft.willStep(step, linked: linked, isDraining: drain.isDraining)
        storage.willStep(step)
        drain.willStep(step)
    }

    private mutating func stepped(_ step: NodeStep) throws(Violation) {
        try peering.stepped(step)
        try drain.stepped(step)
        if step.node.pointee.core.halted == .reloading { try storage.checkReload() }
        guard step.node.pointee.core.halted == nil else { return }
        let didInstall = raft.compaction.didInstall
        try raft.stepped(step)
        try storage.stepped(step, didInstall: didInstall)
        try requests.stepped(
            step, hasLeader: raft.leader != nil, isReleasing: step.isPeriodic && isOutOfService)
        try proposals.stepped(step, raft)
        try snapshots.stepped(step, raft, storage)
        try upkeep.stepped(step)
        try upkeep.require(
            step.deadline <= nextPeriodAt, "sets no timer for its periodic work")
        guard step.isPeriodic else { return }
        try upkeep.checkPeriodicWork(step, raft)
        try checkReadiness(step.node)
    }

    func checkReadiness(_ node: UnsafePointer<Node>) throws(Violation) {
        let (actual, expected) = (
            node.withNode { $0.notReady }, notReady(node.pointee.core.session)
        )
        try OperatorChecks().require(
            actual == expected,
            "reports the readiness \(actual as Any) instead of \(expected as Any)")
    }
}
