/// The timers and progress of a node's background work.
package struct Upkeep: Equatable, Sendable {
    /// The node should bootstrap a cluster by itself: its disk is empty and it has no configured
    /// peers, or an operator requested it.
    package var mustFound = false
    /// The bytes of log applied since the last snapshot.
    package var logBytes = 0
    /// The part of `logBytes` that the snapshot in progress covers.
    var encodedLogBytes = 0
    /// The value of `logBytes` when the last snapshot part was encoded.
    var partLogBytes = 0
    /// The size of the last snapshot.
    var snapshotBytes: Int
    /// When to continue taking or restoring a snapshot.
    var snapshotAt: Instant?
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
    var firstOpeningAt: Instant?
    /// When the node last requested a session.
    var openingAt: Instant?
    /// When the node last had a leader.
    package var ledAt: Instant
    private(set) var periodAt: Instant
    /// The newest version that all members support, and since when this leader has known that.
    var update: Update?
    /// The log index of the last leadership transfer request that this node handled.
    package var handedOver: UInt64 = 0
    /// The commit point one period ago, in this leader's term. A learner that has it has caught up.
    var committedBefore = SnapshotPoint.zero
    /// What blocks the membership change that this leader is making.
    package var memberObstacle: MemberObstacle?
    /// The number of the node's last request that announces a member.
    var announcement: UInt64?
    /// The number of the node's last `expireSessions` request.
    var expiry: UInt64?
    /// When the leader must next propose `expireSessions`.
    var expiryAt: Instant?
    /// When to resume deferred work.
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
    /// Makes the next snapshot due, by counting the log as large enough.
    package mutating func mustTakeSnapshot(atLeast bytes: Int) {
        logBytes += max(bytes, snapshotBytes)
    }
    package mutating func continueAt(_ time: Instant) { soon = min(soon ?? time, time) }

    /// Clears the resume time once it has passed. Work that still cannot finish schedules it again.
    package mutating func continued(_ now: Instant) {
        if let time = soon, time <= now { soon = nil }
    }

    /// Returns true once per period.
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

    /// Opens the node's session, or renews it after a third of its lifetime without a command.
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

    // MARK: Leader duties

    /// Proposes `expireSessions` as soon as something has expired in cluster time.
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

    /// Raises the cluster version once all members have supported a newer one for `upgradeDelay`.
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
        // The log may not be applied yet, so the state's stamp is not a reliable age.
        let isYoung = raft.clusterTime(at: now).map { $0 < .zero + delay } ?? false
        guard isYoung || now - (upkeep.update?.at ?? now) >= delay else {
            return
        }
        let payload = ClusterVersionPayload(clusterVersion: version)
        drive(.propose(.clusterVersion, payload: payload.encoded()))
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
