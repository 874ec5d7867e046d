/// What a node is told at its start. Everything it decides follows from this, from what its
/// directory holds, and from its events.
public struct NodeConfiguration: Equatable, Sendable {
    /// The node's own id; must be among `members`.
    public var id: NodeID
    /// The ids of all members, ascending.
    public var members: [NodeID]
    /// The node's data directory.
    public var incarnation: Incarnation
    /// Where other members reach the node; empty if it does not know.
    public var address = ""
    /// There were images on its disk when it started.
    public var hasImages = false
    /// Which start of that directory this is.
    public var boot: Boot
    /// Where the node's random numbers start; drawn anew at each boot.
    public var seed: UInt64
    /// Consensus: times and limits.
    public var raft = RaftConfiguration()
    /// What shapes the replicated state; equal on all members.
    public var state = StateLimits()
    /// What bounds the node's own work.
    public var limits = NodeLimits()
    /// The clusters this one is federated with.
    public var federation = FederationConfiguration()
    /// Whether clients need tokens.
    public var access = AccessMode.open
    /// The versions this program speaks; what is newer than the last it refuses.
    public var versions: ClosedRange<UInt32> = oldestVersion...newestVersion

    /// The oldest cluster version that this program can take part in.
    public static let oldestVersion: UInt32 = 2
    /// The newest cluster version there is. A release that adds a service, or changes what an entry does, raises
    /// it; `Applied.version` tells old entries from new ones.
    public static let newestVersion: UInt32 = 11

    /// Makes a configuration with default times and limits.
    public init(
        id: NodeID, members: [NodeID], incarnation: Incarnation, boot: Boot, seed: UInt64
    ) {
        self.id = id
        self.members = members
        self.incarnation = incarnation
        self.boot = boot
        self.seed = seed
    }

    /// Why this node must not begin a new cluster: a disk that is not mounted looks like a new one.
    var reasonNotToFound: HaltReason? { hasImages ? .hasImages : nil }
}

/// Which clusters a cluster is federated with, and how long it waits for them.
public struct FederationConfiguration: Equatable, Sendable {
    /// This cluster's name among them.
    public var name = ClusterName("")
    /// The others, ascending; the cluster itself is not among them.
    public var peers: [ClusterName] = []
    /// How often each is asked whether it is there.
    public var heartbeatInterval = Interval.seconds(30)
    /// How long an answer to that may take; two that are missed in a row fail a cluster.
    public var heartbeatTimeout = Interval.seconds(2)
    /// How long any other call may take.
    public var callTimeout = Interval.seconds(5)
    /// How long a list of rooms waits for the other clusters.
    public var listTimeout = Interval.seconds(2)
    /// How long a deletion waits for votes; a cluster that has not voted by then is left out.
    public var voteTimeout = Interval.seconds(5)
    /// How long to wait before a call that failed is made again.
    public var retryPause = Interval.seconds(1)

    /// Makes the configuration of a cluster that is federated with none.
    public init() {}
}

/// What bounds a node's own work.
public struct NodeLimits: Equatable, Sendable {
    /// How long a request may wait for its outcome.
    public var requestTimeout = Interval.seconds(5)
    /// How long a node waits before it proposes again what has no outcome.
    public var proposalRetry = Interval.milliseconds(1_000)
    /// The most requests without an outcome.
    public var pendingRequests = 4_096
    /// The most bytes of requests without an outcome.
    public var pendingBytes = 32 << 20
    /// The most bytes that wait for one client; beyond them it is dropped.
    public var clientBacklog = 4 << 20
    /// About how many bytes of images may be under way from clients to disks.
    public var imageBytes = 32 << 20
    /// The most bytes of all images together; requests that would go beyond are refused. 0: as many as
    /// the disks have room for.
    public var imageQuota: UInt64 = 0
    /// The least bytes of log after the last snapshot at which a new one is taken; after a larger
    /// snapshot the log must reach its size.
    public var snapshotLogBytes = 32 << 20
    /// About how many bytes of a snapshot are encoded or decoded in one step.
    public var snapshotPartBytes = 64 << 10
    /// The most bytes of replicated state; requests that would add to it are refused beyond.
    public var stateBytes = 512 << 20
    /// The most entries applied in one step.
    public var applyBatch = 512
    /// The most messages in one answer to a cluster that joins; it asks for the rest.
    public var joinHistory = 1_000
    /// What histories are to keep when this node leads; `nil`: whatever is in force.
    public var history: HistoryLimits?
    /// How many applied entries lie between two checkpoints of the state digest.
    public var checkpointEntries: UInt64 = 1_024
    /// How long all members have been updated before the cluster speaks the new version. Until then the
    /// old program can come back. A cluster that is younger than that begins at the newest version.
    public var upgradeDelay = Interval.seconds(600)
    /// How long a client of chat may be idle before it is removed from its rooms; zero: for ever.
    public var inactivityTimeout = Interval.zero
    /// How often the node looks for idle clients.
    public var cleanupInterval = Interval.seconds(60)

    /// The longest span over which a node that stops closes its clients.
    public var drainSpan = Interval.seconds(5)
    /// The most requests of one connection a second; 0: as many as it likes.
    public var rateLimit = 0
    /// The most requests of one connection at once, when it was quiet before.
    public var rateBurst = 1
    /// The most requests a second of one caller with a token, over all of its connections; 0: as many as it likes.
    public var callerRate = 0
    /// The most connections of one caller with a token; 0: as many as it likes.
    public var callerConnections = 0
    /// The most rooms of the cluster; 0: as many as the state has room for. Those under way when
    /// the limit is reached are still made.
    public var roomLimit = 0
    /// The most users in one room; 0: as many as the state has room for, with the same exception.
    public var memberLimit = 0

    /// Makes the default limits.
    public init() {}
}
