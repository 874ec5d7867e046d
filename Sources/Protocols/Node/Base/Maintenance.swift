/// The timers and progress of a node's background work.
package struct Maintenance: Equatable, Sendable {
    /// The node should bootstrap a cluster now: it has no configured peers, or an operator
    /// requested it.
    package var mustBootstrap = false
    /// Set while the node is draining.
    package var drain: Drain?
    /// Whether the disk was last logged as stalled.
    package var isDiskStalled = false
    /// Pending requests must be proposed again once the committed entries are applied.
    package var mustPropose = false
    /// When the node's session was last renewed by a command.
    private(set) var renewedAt: Instant
    /// The last index whose state digest this node proposed as a checkpoint.
    var checkpointed = LogIndex.zero
    var firstSessionRequestedAt: Instant?
    /// When the node last requested a session.
    var sessionRequestedAt: Instant?
    var leaderContact = LeaderContact.present
    private(set) var nextPeriodAt: Instant
    /// The newest version that all members support, and since when this leader has known that.
    var pendingUpgrade: PendingUpgrade?
    package var membership = MembershipChanges()
    package var retirements = Retirements()
    /// The number of the node's last request that announces a member.
    var announcement: UInt64?
    /// The number of the node's last request that records a member's disk.
    var diskRecord: UInt64?
    var limitsProposal: LimitsProposal?
    /// The number of the node's last request that reports its `ACCESS`.
    var accessReport: UInt64?
    /// The number of the node's last `expireSessions` request.
    var expiry: UInt64?
    /// The number of the node's last request that evicts cached values.
    package var eviction: UInt64?
    /// When the leader must next propose `expireSessions`.
    var expiryAt: Instant?
    /// When to resume deferred work.
    private(set) var resumeAt: Instant?

    struct PendingUpgrade: Equatable, Sendable {
        let version: UInt32
        let at: Instant
    }

    /// How often the periodic work is due.
    static let period = NodeStorage.period

    init(_ now: Instant) {
        renewedAt = now
        nextPeriodAt = now
    }

    package var isDraining: Bool { drain.isSome }

    mutating func renewed(_ now: Instant) { renewedAt = now }
    package mutating func scheduleResume(_ time: Instant) { resumeAt = min(resumeAt ?? time, time) }

    /// Clears the resume time once it has passed. Work that still cannot finish schedules it again.
    package mutating func didResume(_ now: Instant) {
        if let time = resumeAt, time <= now { resumeAt = nil }
    }

    /// Returns true once per period.
    package mutating func isDue(_ now: Instant) -> Bool {
        guard now >= nextPeriodAt else { return false }
        nextPeriodAt = now + Maintenance.period
        return true
    }

    var deadline: Instant {
        var earliest = nextPeriodAt
        if let resumeAt { earliest = min(earliest, resumeAt) }
        if let drain { earliest = min(earliest, drain.deadline) }
        if let expiryAt { earliest = min(earliest, expiryAt) }
        if case .missing(let cutOffAt) = leaderContact { earliest = min(earliest, cutOffAt) }
        return earliest
    }
}

extension NodeBase {
    // MARK: The node's own session

    /// Opens the node's session, or renews it after a third of its lifetime without a command.
    ///
    /// Every command of a client or an agent needs the session, so none is written by old rules.
    package mutating func maintainSession() {
        guard raft.leader != nil, obstacle == nil, !state.needsRaise else { return }
        guard session != nil else {
            guard copyGuard.mayRequestSession else { return }
            if let requested = maintenance.sessionRequestedAt,
                now - requested < configuration.limits.proposalRetry
            {
                return
            }
            guard let time = state.numbering.isPending ? foundersTime : wallTime else { return }
            maintenance.sessionRequestedAt = now
            maintenance.firstSessionRequestedAt = maintenance.firstSessionRequestedAt ?? now
            let command = Command(
                session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
                operation: .openNodeSession(
                    node: configuration.id, incarnation: configuration.incarnation,
                    boot: configuration.boot, at: time))
            stepRaft(.propose(.command, payload: command.encoded()))
            return
        }
        if now - maintenance.renewedAt >= configuration.state.nodeSessionLife / 3 {
            submit(.keepAlive)
        }
    }

    /// Restarts the upgrade delay if a member was rolled back. A former leader must notice that
    /// too, or it would raise the version without a delay when it leads again.
    package mutating func checkForRollback() {
        guard let pending = maintenance.pendingUpgrade,
            commonVersion != pending.version
        else { return }
        maintenance.pendingUpgrade = nil
    }

    // MARK: Leader duties

    /// Proposes `expireSessions` as soon as something has expired in cluster time.
    package mutating func expireState() {
        maintenance.expiryAt = nil
        guard raft.role == .leader, session != nil, let expiry = state.nextExpiry,
            let clusterTime = raft.clusterTime(at: now)
        else { return }
        if let requested = maintenance.expiry, requests.commands.contains(requested) { return }
        guard expiry <= clusterTime else {
            maintenance.expiryAt = now + (expiry - clusterTime)
            return
        }
        maintenance.expiry = submit(.expireSessions(at: wallTime))
    }

    /// See `MembershipView.lastHolders`.
    package mutating func maintainCluster(lastHolders: [NodeID]) {
        raiseVersion()
        guard !state.needsRaise else { return }
        if let checkpoint = state.checkpoints.last, checkpoint.index > maintenance.checkpointed {
            maintenance.checkpointed = checkpoint.index
            stepRaft(.propose(.checkpoint, payload: checkpoint.encoded()))
        }
        recordDisks()
        var marks = MarkSet()
        let event = maintenance.membership.nextStep(
            membershipView(lastHolders: lastHolders), &marks)
        merge(marks)
        if let event { stepRaft(event) }
    }

    private mutating func recordDisks() {
        if let request = maintenance.diskRecord, requests.commands.contains(request) { return }
        guard session != nil, !maintenance.isDraining,
            let (member, budget) = storage.nextDiskRecord(state, at: now)
        else { return }
        maintenance.diskRecord = submit(.service(.member(member, .recordDisk(budget))))
    }

    /// A retiring member counts too. It would stop at a newer version, while others still need its data.
    private var commonVersion: UInt32? {
        let retiring = state.learners.filter { desiredMembers?[$0.id]?.isDemoted == true }
        return peering.commonVersion(
            of: retiring.isEmpty ? state.members : state.members + retiring)
    }

    private mutating func raiseVersion() {
        // Until then, the state may lack a raise, or a member that was added.
        guard state.applied.term == raft.term else { return }
        // A cluster that is too old to serve waits for nobody. Only a program that has the oldest
        // version is accepted as a peer, and so can acknowledge the entry.
        let version = agreedVersion() ?? configuration.versions.lowerBound
        guard version > state.clusterVersion else { return }
        let payload = ClusterVersionPayload(clusterVersion: version)
        stepRaft(.propose(.clusterVersion, payload: payload.encoded()))
    }

    /// A newer version that all members have supported for `upgradeDelay`. A new cluster does not wait.
    private mutating func agreedVersion() -> UInt32? {
        guard let version = commonVersion, version > state.clusterVersion else { return nil }
        let pending = maintenance.pendingUpgrade ?? .init(version: version, at: now)
        maintenance.pendingUpgrade = pending
        let delay = configuration.limits.upgradeDelay
        let isYoung = raft.clusterTime(at: now).map { $0 < .zero + delay } ?? false
        return isYoung || now - pending.at >= delay ? version : nil
    }
}

/// The progress of a graceful shutdown.
package struct Drain: Equatable, Sendable {
    /// When the node stops, even if work remains.
    package let until: Instant
    /// When each connection is to be closed.
    package var closing = TimerHeap<Instant, ConnectionID>()

    package init(
        until: Instant,
        closing: TimerHeap<Instant, ConnectionID> = TimerHeap<Instant, ConnectionID>()
    ) {
        self.until = until
        self.closing = closing
    }

    var deadline: Instant { min(until, closing.next ?? until) }
}
