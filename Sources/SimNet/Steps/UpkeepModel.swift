/// A node's background work happens when it is due, and not before: opening its session,
/// announcements, expiry, checkpoints, upgrades, failure detection and membership changes.
///
/// The work of a period sees the state from before the step. If the step also applies entries, some
/// rules cannot tell which state the node saw, and are skipped.
struct UpkeepModel: StepModel {
    static let name = "upkeep"

    /// What the periodic work of this step starts from.
    private struct Basis: Sendable {
        var members: [Member] = []
        var learners: [Member] = []
        var linked: [NodeID] = []
        var checkpoint: CheckpointPayload?
        /// A version above the cluster's that all members support.
        var upgrade: UInt32?
    }

    private var basis = Basis()
    private var membership = MembershipPlanner()
    /// When the node last asked for a session, at the earliest and at the latest.
    private var sessionRequestedAt: (earliest: Instant?, latest: Instant?) = (nil, nil)
    private var contacts = SortedMap<NodeID, Instant>()
    private var checkpointed = LogIndex.zero
    private var upgrade: (version: UInt32, since: Instant)?
    /// A snapshot has replaced the state in the middle of a leader's periodic work, so what the
    /// node remembers of that work is unknown.
    private var isUncertain = false

    /// Called before a periodic step.
    mutating func willStep(_ step: NodeStep, _ raft: RaftModel, _ peering: PeeringModel) {
        basis.linked = peering.accepted
        let node = step.node
        // A rollback restarts the delay, under any leader.
        if let version = upgrade?.version,
            peering.commonVersion(of: node.pointee.core.state.members) != version
        {
            upgrade = nil
        }
        guard raft.role == .leader else { return }
        basis.members = node.pointee.core.state.members
        basis.learners = node.pointee.core.state.learners
        basis.checkpoint = node.pointee.core.state.checkpoints.last
        basis.upgrade = peering.commonVersion(of: basis.members).flatMap {
            $0 > node.pointee.core.state.clusterVersion ? $0 : nil
        }
        membership.willStep(step, raft)
    }

    mutating func stepped(_ step: NodeStep) throws(Violation) {
        if case .peer(let peer, .raft) = step.event { contacts[peer] = step.now }
        guard step.node.pointee.core.raft.role == .leader, step.session != nil,
            step.isPeriodic || step.didApply && step.applied.rawValue % 4 == 0
        else { return }
        try checkExpiry(step)
    }

    /// A leader proposes one `expireSessions` at a time, as soon as something is due.
    private func checkExpiry(_ step: NodeStep) throws(Violation) {
        let node = step.node
        guard step.installedSnapshot == nil,
            let delay = node.withNode({ node -> Interval? in
                guard let expiry = node.core.state.nextExpiry else { return nil }
                return node.core.raft.clusterTime(at: step.now).map { expiry - $0 }
            })
        else { return }
        var (count, isNew) = (0, false)
        for (_, command) in node.pointee.core.requests.commands {
            guard case .expireSessions = command.operation else { continue }
            count += 1
            isNew =
                command.deadline == step.now + node.pointee.core.configuration.limits.requestTimeout
        }
        try require(count <= 1, "has \(count) expiries pending")
        try require(
            count == 1 || step.deadline <= step.now + max(delay, .zero),
            "neither proposes the next expiry nor sets a timer for it")
        try require(!isNew || step.didApply || delay <= .zero, "proposes an expiry too early")
    }

    // MARK: Periodic work

    /// What the node has proposed in a step without making it a pending request.
    private struct Proposals {
        /// False if a proposal may have been dropped before it became visible.
        var areComplete: Bool
        var opensSession = false
        var withdrawals: [SessionID] = []
        var checkpoint: CheckpointPayload?
        var version: UInt32?

        init(_ step: NodeStep, _ raft: RaftModel) {
            guard raft.role == .leader else {
                areComplete = raft.leader.map { step.node.pointee.core.peering.accepts($0) } ?? true
                for case .send(_, .raft(let message)) in step.effects {
                    if case .forward(let kind, let payload) = message.body { add(kind, payload) }
                }
                return
            }
            areComplete = raft.acceptsProposals
            let log = step.node.pointee.core.raft.log
            for entry in NodeStep.Entries(log: log, index: step.lastBefore, last: raft.last.index) {
                add(entry.kind, entry.payload)
            }
        }

        private mutating func add(_ kind: EntryKind, _ payload: [UInt8]) {
            switch kind {
            case .checkpoint: checkpoint = try? CheckpointPayload(decoding: payload)
            case .clusterVersion:
                version = try? ClusterVersionPayload(decoding: payload).clusterVersion
            case .command:
                switch try? Command(decoding: payload).operation {
                case .openNodeSession?: opensSession = true
                case .withdrawWaits(let session)?: withdrawals.append(session)
                default: break
                }
            case .noop, .membership: break
            }
        }
    }

    mutating func checkPeriodicWork(_ step: NodeStep, _ raft: RaftModel) throws(Violation) {
        let proposals = Proposals(step, raft)
        try checkSessionRequest(step, proposals, hasLeader: raft.leader != nil)
        if !step.didApply { try checkAnnouncement(step) }
        guard raft.role == .leader else {
            // Followers do not talk to each other, so their silence means nothing.
            for peer in basis.linked where raft.leader != nil && peer != raft.leader {
                contacts[peer] = step.now
            }
            return try require(
                proposals.withdrawals.isEmpty && proposals.checkpoint == nil
                    && proposals.version == nil, "does the work of a leader")
        }
        if step.didApply, step.installedSnapshot != nil { isUncertain = true }
        guard !isUncertain else { return }
        try checkFailureDetection(step, proposals)
        try checkCheckpoint(proposals)
        try checkUpgrade(step, proposals, raft)
        try membership.stepped(step, raft)
    }

    private mutating func checkSessionRequest(
        _ step: NodeStep, _ proposals: Proposals, hasLeader: Bool
    ) throws(Violation) {
        let retry = step.node.pointee.core.configuration.limits.proposalRetry
        func isDue(after time: Instant?) -> Bool { time.map { step.now >= $0 + retry } ?? true }
        let lacksSession = step.sessionBefore == nil || step.didApply
        if proposals.opensSession {
            try require(
                lacksSession && isDue(after: sessionRequestedAt.earliest),
                "asks for a session too early")
            sessionRequestedAt = (step.now, step.now)
        } else if hasLeader, lacksSession, !proposals.areComplete {
            sessionRequestedAt.latest = step.now
        } else if hasLeader, lacksSession, !step.didApply {
            try require(!isDue(after: sessionRequestedAt.latest), "does not ask for a session")
        }
    }

    /// A node records its own address, and then each peer that has no row, one at a time.
    private func checkAnnouncement(_ step: NodeStep) throws(Violation) {
        let node = step.node
        guard step.session != nil, step.hasMembersService else { return }
        let (id, address) = (
            node.pointee.core.configuration.id, node.pointee.core.configuration.address
        )
        let own = step.row(of: id)
        let isStale = own == nil || !address.isEmpty && own?.address != address
        let subject = isStale ? id : basis.linked.filter { step.row(of: $0) == nil }.min()
        var count = 0
        for (_, command) in node.pointee.core.requests.commands where command.client == nil {
            guard case .service(let message) = command.operation,
                case .announce(_, let announced)? = message.command(to: Members.self)
            else { continue }
            count += 1
            let timeout = node.pointee.core.configuration.limits.requestTimeout
            guard command.deadline == step.now + timeout, let subject else {
                try require(command.deadline != step.now + timeout, "announces \(message) again")
                continue
            }
            try require(
                message.key == subject.description && announced == (isStale ? address : ""),
                "announces \(message) instead of \(subject)")
            let isNewcomer = !isStale && !step.members.contains { $0.id == subject }
            try require(
                step.effects.contains(.note(.asksToJoin(subject))) == isNewcomer,
                "is wrong about whether \(subject) asks to join")
        }
        try require(
            count == 1 || count == 0 && subject == nil,
            "has \(count) announcements pending, and \(subject as Any) needs one")
    }

    // MARK: Leaders

    /// A leader that hears from a majority withdraws the waits of silent members (decision 0017).
    private mutating func checkFailureDetection(_ step: NodeStep, _ proposals: Proposals)
        throws(Violation)
    {
        let node = step.node
        let timeout = node.pointee.core.configuration.raft.electionUpper
        var (suspects, silentVoters) = ([NodeID](), 0)
        for member in basis.learners.isEmpty ? basis.members : basis.members + basis.learners
        where member.id != node.pointee.core.configuration.id {
            let contact = contacts[member.id] ?? step.now
            contacts[member.id] = contact
            let limit = basis.linked.contains(member.id) ? timeout * 3 / 2 : timeout
            guard step.now > contact + limit else { continue }
            suspects.append(member.id)
            if basis.members.contains(member) { silentVoters += 1 }
        }
        guard !step.didApply, !suspects.isEmpty || !proposals.withdrawals.isEmpty else { return }
        var due: [SessionID] = []
        if silentVoters * 2 < basis.members.count,
            node.pointee.core.state.clusterVersion >= Operation.withdrawSince
        {
            let waiting = node.withNode { $0.state.waiting }
            due = suspects.compactMap { node.pointee.core.state.sessions.session(of: $0) }
                .filter { session in waiting.contains { $0.ticket.session == session } }
        }
        try require(
            proposals.areComplete
                ? proposals.withdrawals == due : due.starts(with: proposals.withdrawals),
            "withdraws the waits of \(proposals.withdrawals) instead of \(due)")
    }

    /// A leader proposes each newest checkpoint once.
    private mutating func checkCheckpoint(_ proposals: Proposals) throws(Violation) {
        let due = basis.checkpoint.flatMap { $0.index > checkpointed ? $0 : nil }
        checkpointed = due?.index ?? checkpointed
        try require(
            proposals.checkpoint == due || proposals.checkpoint == nil && !proposals.areComplete,
            "proposes the checkpoint \(proposals.checkpoint as Any) instead of \(due as Any)")
    }

    /// The version rises once all members have supported it for `upgradeDelay`, or at once in a
    /// cluster that is younger than that (decision 0016).
    private mutating func checkUpgrade(_ step: NodeStep, _ proposals: Proposals, _ raft: RaftModel)
        throws(Violation)
    {
        if upgrade?.version != basis.upgrade { upgrade = basis.upgrade.map { ($0, step.now) } }
        let delay = step.node.pointee.core.configuration.limits.upgradeDelay
        let time = raft.leadership.stamp + (step.now - raft.leadership.electedAt)
        let due = upgrade.flatMap {
            time < .zero + delay || step.now >= $0.since + delay ? $0.version : nil
        }
        try require(
            proposals.version == due || proposals.version == nil && !proposals.areComplete,
            "proposes the version \(proposals.version as Any) instead of \(due as Any)")
    }
}

extension NodeStep {
    var hasMembersService: Bool { node.pointee.core.state.clusterVersion >= Members.since }
}
