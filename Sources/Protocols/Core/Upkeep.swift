/// When a node does what no event asks for.
package struct Upkeep: Equatable, Sendable {
    /// This node begins a new cluster with itself alone: its disk is empty and its settings name no other, or an
    /// operator asked for it.
    package var mustFound = false
    /// The bytes of log applied since the last snapshot.
    package var logBytes = 0
    /// Those of them that are in the snapshot being taken.
    var encodedLogBytes = 0
    /// What `logBytes` was when a part of the snapshot was encoded last.
    var partLogBytes = 0
    /// The size of the last snapshot.
    var snapshotBytes: Int
    /// When a snapshot that is being taken or restored goes on.
    var snapshotAt: Instant?
    /// The operator wants the node to stop; how far that has come.
    package var drain: Drain?
    /// The disk does not complete writes, as the operator was told.
    package var isDiskStalled = false
    /// Requests must be proposed again when all that is committed is applied.
    package var mustPropose = false
    /// When the node's session was last renewed by a command.
    private(set) var renewedAt: Instant
    /// The last index whose state digest this node proposed as a checkpoint.
    var checkpointed = LogIndex.zero
    /// When the node first asked for a session.
    var firstOpeningAt: Instant?
    /// When it last did so.
    var openingAt: Instant?
    /// When the node had a leader last.
    package var ledAt: Instant
    /// When the periodic work is due.
    private(set) var periodAt: Instant
    /// The newest version that all members speak, and since when this leader knows it.
    var update: Update?
    /// The newest wish for another leader that this node has looked at.
    package var handedOver: UInt64 = 0
    /// What was committed a period ago, in this leader's term: a learner that has it has caught up.
    var committedBefore = SnapshotPoint.zero
    /// What the change of the members waits for that this leader sees to.
    package var memberObstacle: MemberObstacle?
    /// The number of the node's last request that announces a member.
    var announcement: UInt64?
    /// The number of the node's last request that ends what is over.
    var expiry: UInt64?
    /// When the leader has to ask for that, if it is sooner than the next period.
    var expiryAt: Instant?
    /// When something that could not be finished goes on.
    private(set) var soon: Instant?

    struct Update: Equatable, Sendable {
        let version: UInt32
        let at: Instant
    }

    /// How often the periodic work is due.
    static let period = Interval.milliseconds(250)

    init(_ now: Instant, snapshotBytes: Int) {
        self.snapshotBytes = snapshotBytes
        renewedAt = now
        ledAt = now
        periodAt = now
    }

    package var isDraining: Bool { drain != nil }

    mutating func renewed(_ now: Instant) { renewedAt = now }
    /// The log is as good as outgrown.
    package mutating func mustTakeSnapshot(atLeast bytes: Int) {
        logBytes += max(bytes, snapshotBytes)
    }
    package mutating func continueAt(_ time: Instant) { soon = min(soon ?? time, time) }

    /// The time to continue has come: what still cannot be finished asks again.
    package mutating func continued(_ now: Instant) {
        if let time = soon, time <= now { soon = nil }
    }

    /// True once a period.
    package mutating func isDue(_ now: Instant) -> Bool {
        guard now >= periodAt else { return false }
        periodAt = now + Upkeep.period
        return true
    }

    @inline(__always)
    var deadline: Instant {
        var earliest = periodAt
        if let soon { earliest = min(earliest, soon) }
        if let drain { earliest = min(earliest, drain.deadline) }
        if let snapshotAt { earliest = min(earliest, snapshotAt) }
        if let expiryAt { earliest = min(earliest, expiryAt) }
        return earliest
    }
}

extension NodeCore {
    // MARK: The node's own session

    /// Opens the node's session, or renews it when its clients were silent for long.
    package mutating func keepSession() {
        guard raft.leader != nil else { return }
        guard session != nil else {
            if let asked = upkeep.openingAt, now - asked < configuration.limits.proposalRetry {
                return
            }
            upkeep.openingAt = now
            upkeep.firstOpeningAt = upkeep.firstOpeningAt ?? now
            let command = Command(
                session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
                operation: .openNodeSession(
                    node: configuration.id, incarnation: configuration.incarnation,
                    boot: configuration.boot, at: wallTime))
            drive(.propose(.command, payload: command.encoded()))
            return
        }
        if now - upkeep.renewedAt >= configuration.state.nodeSessionLife / 3 { submit(.keepAlive) }
    }

    // MARK: What the leader does for the cluster

    /// Has the log end what is over, as soon as that is so by cluster time.
    package mutating func expireState() {
        upkeep.expiryAt = nil
        guard raft.role == .leader, session != nil, let expiry = state.nextExpiry,
            let clusterTime = raft.clusterTime(at: now)
        else { return }
        if let asked = upkeep.expiry, requests.commands.contains(asked) { return }
        guard expiry <= clusterTime else {
            upkeep.expiryAt = now + (expiry - clusterTime)
            return
        }
        upkeep.expiry = submit(.expireSessions(at: wallTime))
    }

    package mutating func keepCluster() {
        if let checkpoint = state.checkpoints.last, checkpoint.index > upkeep.checkpointed {
            upkeep.checkpointed = checkpoint.index
            drive(.propose(.checkpoint, payload: checkpoint.encoded()))
        }
        raiseVersion()
        changeMembers()
    }

    /// The cluster speaks a new version when all members have known it for a while.
    private mutating func raiseVersion() {
        guard let version = peering.commonVersion(of: state.members), version > state.clusterVersion
        else {
            upkeep.update = nil
            return
        }
        if upkeep.update?.version != version {
            upkeep.update = Upkeep.Update(version: version, at: now)
        }
        let delay = configuration.limits.upgradeDelay
        // The log may not be applied yet, so that the state's own time says little.
        let isYoung = raft.clusterTime(at: now).map { $0 < .zero + delay } ?? false
        guard isYoung || now - (upkeep.update?.at ?? now) >= delay else {
            return
        }
        let payload = ClusterVersionPayload(clusterVersion: version)
        drive(.propose(.clusterVersion, payload: payload.encoded()))
    }
}

/// A node on its way to a stop that was asked for.
package struct Drain: Equatable, Sendable {
    /// When it ends, whatever is left.
    package let until: Instant
    /// When each connection is to go.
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
