/// Why a node cannot serve clients now.
public enum NotReady: Equatable, Sendable {
    /// It is being stopped.
    case draining
    /// The first start waits for these members.
    case waitingForMembers([NodeID])
    /// Its disk does not complete writes.
    case diskStalled
    /// The leader lacks what this node knows as committed: most members have lost data.
    case contradicted
    /// Its log may lack what it acknowledged, and one of these members may have that.
    case waitingForRepair([NodeID])
    /// No operator has added it to the cluster.
    case notAdded
    /// It knows no leader.
    case noLeader
    /// It has no session with the leader yet.
    case noSession

    /// True for what is not over within a moment: until then the node hears of nothing that others decide, so
    /// it cannot tell its clients what became of their requests.
    public var lasts: Bool {
        switch self {
        case .waitingForMembers, .diskStalled, .contradicted, .waitingForRepair, .notAdded: true
        case .draining, .noLeader, .noSession: false
        }
    }
}

extension NodeCore {
    /// Says so when the disk begins to hang, and when it completes writes again.
    package mutating func watchDisk() {
        let isStalled = raft.isDiskStalled(at: now)
        guard isStalled != upkeep.isDiskStalled else { return }
        upkeep.isDiskStalled = isStalled
        emit(.note(isStalled ? .diskStalled : .diskRecovered))
    }
}
