/// Why a node cannot serve clients now.
public enum NotReady: Equatable, Sendable {
    /// It is being stopped.
    case draining
    /// Bootstrapping waits for these members.
    case waitingForMembers([NodeID])
    /// Its disk does not complete writes.
    case diskStalled
    /// The leader lacks an entry that this node knows to be committed: a majority has lost data.
    case contradicted
    /// Its log may lack acknowledged entries, which one of these members may have.
    case waitingForRepair([NodeID])
    /// It lacks blocks, and is getting them or a snapshot from the other members.
    case fetchingBlocks
    /// Its next entry needs a damaged block that no connected member has.
    case entryStalled
    /// A cluster is to begin from restored directories, and cannot yet.
    case founding(FoundingObstacle)
    /// It was restored as a cluster of its own, and has not heard from all peers since it restarted.
    case checkingPeers
    /// It was restored as a cluster of its own, but these peers belong to another live cluster.
    case secondCluster([NodeID])
    /// Another process has used a copy of its data directory, so it may have forgotten votes and
    /// acknowledged entries.
    case outdatedCopy
    /// No operator has added it to the cluster.
    case notAdded
    /// It is being removed, and stays only as a source for repairs.
    case retiring
    case noLeader
    /// Its session is not open yet.
    case noSession
    /// Another program has filled its disk, and a majority has space. It still serves requests until
    /// its preallocated space is used up, and then counts as stalled.
    case diskFull
    /// It gets or applies the leader's entries too late to answer requests in time, or did so recently.
    case behind

    /// True for conditions that do not clear quickly. Meanwhile the node learns of no commits, so
    /// it cannot tell its clients the outcome of their requests.
    public var lasts: Bool {
        switch self {
        case .waitingForMembers, .diskStalled, .contradicted, .waitingForRepair, .notAdded,
            .fetchingBlocks, .entryStalled, .founding, .checkingPeers, .secondCluster,
            .outdatedCopy, .retiring:
            true
        case .draining, .noLeader, .noSession, .diskFull, .behind: false
        }
    }
}

extension NodeBase {
    /// Why the node must not serve whatever Raft says; nil if it may.
    package var obstacle: NotReady? { copyGuard.isOutdated ? .outdatedCopy : splitBrain.obstacle }

    /// See `NodeEvent.paused`.
    package mutating func onPaused(for pause: Interval, at now: Instant) {
        raft.extendTimeouts(by: pause, at: now)
        lag.exclude(pause)
        maintenance.leaderContact.exclude(pause)
    }

    /// Logs when the disk stalls and when it recovers.
    package mutating func checkDisk() {
        // If the write that waits for space is a snapshot's, the log may have none in progress: the
        // node drops entries while it compacts.
        let isBlocked =
            storage.disk.stalledAt.map { now - $0 >= configuration.raft.diskStall } ?? false
        let isStalled = isBlocked || raft.isDiskStalled(at: now)
        guard isStalled != maintenance.isDiskStalled else { return }
        maintenance.isDiskStalled = isStalled
        emit(.note(isStalled ? .diskStalled : .diskRecovered))
    }
}
