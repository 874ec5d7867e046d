// Names services: it lists all settings of a node, also those that only an agent reads.

/// A node's startup configuration. Its behavior depends only on this, its data directory and its
/// events.
public struct NodeConfiguration: Equatable, Sendable {
    /// The node's own id; must be among `members`.
    public var id: NodeID
    /// The ids of all members, ascending.
    public var members: [NodeID]
    /// Identifies the node's data directory.
    public var incarnation: Incarnation
    /// The node's peer address; empty if unknown.
    public var address = ""
    /// The disk held images at startup.
    public var hasImages = false
    /// How many times the node has started with this directory.
    public var boot: Boot
    /// Nil if the driver keeps none, and so does not answer `StorageRequest.claimBoot`.
    public var bootRecord: BootRecord?
    /// Seeds the node's random numbers; chosen again at each boot.
    public var seed: UInt64
    public var raft = RaftConfiguration()
    /// Must be equal on all members.
    public var state = StateLimits()
    public var limits = NodeLimits()
    public var federation = FederationConfiguration()
    public var access = AccessMode.open
    /// No setting determines `access`, so the node keeps it equal to the cluster's `AccessRecord`.
    public var followsAccessRecord = false
    /// The cluster versions at which this program serves. It refuses a peer that has none of them.
    public var versions: ClosedRange<UInt32> = oldestVersion...newestVersion

    /// The version in the first entry of every log. It can never change: a node that joins writes
    /// that entry itself, and would replay an older cluster's log by the wrong rules.
    public static let foundingVersion: UInt32 = 2
    /// The cluster version of the previous release. A node replays earlier entries, but serves only
    /// once the cluster has this version.
    public static let oldestVersion: UInt32 = 28
    /// The newest cluster version. A release that adds a service or changes the result of an entry
    /// raises it; see `ClusterFeature`.
    public static let newestVersion: UInt32 = 29

    /// Uses the default timeouts and limits.
    public init(id: NodeID, members: [NodeID], incarnation: Incarnation, boot: Boot, seed: UInt64) {
        self.id = id
        self.members = members
        self.incarnation = incarnation
        self.boot = boot
        self.seed = seed
    }

    /// Why this node must not bootstrap a cluster. An unmounted disk looks like a new one.
    var bootstrapBlocker: HaltReason? {
        if hasImages { return .hasImages }
        // A name other than node1 implies other nodes. Any list that has only this node has its address.
        let hasList = members.count > 1 || !address.isEmpty || !federation.peers.isEmpty
        return hasList || id == NodeID(1) ? nil : .needsMemberList
    }
}

/// Limits on a single node's work.
public struct NodeLimits: Equatable, Sendable {
    /// How long a request may wait for its outcome.
    public var requestTimeout = Interval.seconds(5)
    /// How long the node waits for an outcome before it proposes a command again.
    public var proposalRetry = Interval.milliseconds(1_000)
    /// The maximum number of requests without an outcome.
    public var pendingRequests = 4_096
    /// The maximum total size of requests without an outcome.
    public var pendingBytes = 32 << 20
    /// The maximum number of unsent bytes for one client. Beyond that it is disconnected.
    public var clientBacklog = 4 << 20
    /// The approximate limit on image bytes in flight from clients to disks.
    public var imageBytes = 32 << 20
    /// The maximum total size of all images; requests that would exceed it are refused. 0 means no
    /// limit other than disk space.
    public var imageQuota: UInt64 = 0
    /// How long the upload, fetch or read of a piece may go without progress.
    public var imageStallTimeout = Interval.seconds(5)
    /// The maximum number of concurrent uploads of one caller. With the smallest pieces, the
    /// default number uses half of `imageBytes`.
    public var uploadsPerCaller = 256
    /// Scanning for missing images pauses while this many are being written or fetched.
    public var imageCopies = 512
    /// The number of images that one round of periodic work handles. Scans cover 16 times as many.
    public var imageBatch = 64
    /// The minimum growth of the log, in bytes, that triggers a snapshot. After a larger snapshot,
    /// the log must grow by that snapshot's size.
    public var snapshotLogBytes = 32 << 20
    /// About how many bytes of a snapshot are encoded or decoded in one step.
    public var snapshotPartBytes = 64 << 10
    /// If not 0, the node keeps only about this many bytes of applied entries in memory, and no
    /// snapshot. Its driver must then perform `storage` effects, and complete the messages that are
    /// `isEvicted`.
    public var logTailBytes = 0
    /// With `logTailBytes`: the size of the largest state that the node keeps while it restores a
    /// leader's snapshot. With a larger one, it halts with `reloading`. 0 means no limit.
    public var restoreBytes = 0
    /// With `logTailBytes`: how long an erased chat message may stay in the log and in snapshots. 0
    /// means until they are compacted anyway.
    public var erasureDelay = Interval.zero
    /// With `logTailBytes`: if not 0, the node keeps only about this many bytes of blocks in
    /// memory, and the rest in packs. Its driver must then perform `BlockRequest`s. If one member
    /// does so, all must.
    public var blockCacheBytes = 0
    /// With `blockCacheBytes`: how long after its last message a block is evicted in any case.
    public var blockIdleTime = Interval.seconds(60)
    /// The maximum size of the replicated state. Beyond it, requests that would grow it are
    /// refused.
    public var stateBytes = 512 << 20
    /// The maximum number of entries applied in one step.
    public var applyBatch = 512
    /// The maximum number of commands that share a log entry. With more than 1, a command is
    /// proposed in the next tick instead of the step that receives it.
    public var commandsPerEntry = 1
    /// The maximum number of messages in the answer to another cluster's join. It requests the
    /// rest.
    public var joinHistory = 1_000
    /// The maximum number of messages in one batch of the history that a client gets.
    public var historyBatch = 128
    /// The approximate number of history messages sent per tick. The limit keeps a burst of joins
    /// from starving traffic to the other nodes.
    public var historyPerTick = 2_000
    /// The history limits that this node sets when it leads; `nil` keeps the current ones.
    public var history: HistoryLimits?
    /// The number of applied entries between two checkpoints of the state digest.
    public var checkpointEntries: UInt64 = 1_024
    /// How long all members must support a new cluster version before it is activated. Until then a
    /// rollback is possible. A cluster younger than this starts at the newest version.
    public var upgradeDelay = Interval.seconds(600)
    /// How long a chat client may be idle before it is removed from its rooms; zero means forever.
    public var inactivityTimeout = Interval.zero
    /// How often the node checks for idle clients.
    public var cleanupInterval = Interval.seconds(60)

    /// The maximum time over which a draining node closes its client connections.
    public var drainSpan = Interval.seconds(5)
    /// The maximum requests per second on one connection; 0 means unlimited.
    public var rateLimit = 0
    /// The maximum burst of requests on a connection that has been idle.
    public var rateBurst = 1
    /// The maximum requests per second of one caller, across its connections; 0 means unlimited.
    public var callerRate = 0
    /// The maximum writes per second that backends make for one user; 0 means unlimited.
    public var userRate = 0
    /// The percentage of a node's time that the `Work` of one caller may take; 0 means unlimited.
    public var callerWork = 0
    /// A caller may exceed `callerWork` while nobody else needs that time.
    package var lendsSpareWork = false
    /// The time that one unit of `Work` stands for.
    package var workUnit = Interval.microseconds(1)
    /// The maximum number of connections of one caller; 0 means unlimited.
    public var callerConnections = 0
    /// The maximum number of rooms in the cluster; 0 means no limit other than the size of the
    /// state. Requests already in flight when the limit is reached still succeed.
    public var roomLimit = 0
    /// The maximum number of users in a room, with the same rules as `roomLimit`.
    public var memberLimit = 0

    public init() {}

    /// True if a state of this size may be in memory together with a leader's snapshot.
    func mayRestore(beside bytes: Int) -> Bool { restoreBytes == 0 || bytes <= restoreBytes }
}
