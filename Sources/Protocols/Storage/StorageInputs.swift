/// The replicated state, as far as storage is concerned. No member changes its content: they only move
/// blocks between memory and packs.
package protocol StoredState {
    var summary: StateSummary { get }
    /// The files of images never take more than is `reserved`.
    var imageBytes: (stored: Int, reserved: Int) { get }
    /// How often the state has erased something, and the entry that last did; zero if unknown.
    var erasures: (count: UInt64, last: LogIndex) { get }
    /// What the log says that the member's disk can hold.
    func recordedDisk(of member: NodeID) -> DiskBudget?
    func makeEncoder() -> StateEncoder

    /// Takes time linear in the state.
    var storedBlocks: [BlockReference] { get }
    /// The next slice of a walk over the stored blocks of all rooms.
    func historyBlocks(from position: inout BlockSweep) -> (blocks: [BlockReference], isLast: Bool)
    func payloadBlock(_ number: UInt64) -> BlockReference?
    /// The copy that the state now has in the same place.
    func storedBlock(at other: BlockReference) -> BlockReference?
    /// The stored blocks that the commands of the next entry may read.
    func blocks(readBy entry: Entry) -> [(caller: String?, blocks: [BlockReference])]
    /// False also for a block that has changed or is gone.
    func isEvicted(_ block: BlockReference) -> Bool
    /// Makes any member's copy of a block from memory; nil if the block is evicted or has changed.
    func copy(of block: BlockReference) -> DataBlock?
    /// What is lost with a stored copy, and with any that extends to the message before `end`. Nil
    /// if the state does not use the copy.
    func loss(of reference: BlockReference, extendedTo end: UInt64) -> BlockLoss?

    mutating func load(_ block: DataBlock, into reference: BlockReference)
    /// The copy must be durable.
    mutating func evict(_ block: BlockReference)
    /// Visits the next blocks, and gives a copy to about `maxBytes` of those that are cold.
    ///
    /// - Parameter isCold: Gets the time of a block's last change, and whether it is closed.
    mutating func sweep(
        _ sweep: inout BlockSweep, maxBytes: Int, isCold: (ClusterTime, Bool) -> Bool
    ) -> BlockSweep.Found
}

/// The position and the sizes of the state. See the properties of `ReplicatedState`.
package struct StateSummary: Equatable, Sendable {
    package var applied = SnapshotPoint.zero
    package var stamp = ClusterTime.zero
    /// False while an old log is replayed, whose state has no place for packs.
    package var mayEvict = true
    package var byteCount = 0
    /// Cached values that the leader drops when room is short. They take space in memory and in
    /// snapshots, but count toward no limit.
    package var evictableValueBytes = 0
    package var snapshotExcess = 0
    /// The part of that which records calls and removals.
    package var recordBytes = 0
    /// The part of that which is the table of calls.
    package var callBytes = 0
    package var hasJobs = false
    /// All blocks, and those of chat, which entries may read or change.
    package var blocks = BlockSizes(), history = BlockSizes()

    package init() {}
}

/// What storage knows about the log. See the properties of `Raft`.
package struct LogStatus: Equatable, Sendable {
    package var role = Role.follower
    package var term = Term.zero
    package var leader: NodeID?
    /// When a follower last heard from that leader.
    package var leaderContact: Instant?
    package var quorum = Quorum([])
    package var commitIndex = LogIndex.zero, durableIndex = LogIndex.zero
    package var lastIndex = LogIndex.zero, purgeThrough = LogIndex.zero
    /// The size of the entries that were not durable at the last measurement of the disk.
    package var unwrittenBytes = 0
    /// The size of those that were not applied; nil if they were too many to count.
    package var unappliedBytes: Int? = 0
    /// The latest durable snapshot.
    package var snapshot: Snapshot?
    package var canTakeSnapshot = true
    package var isSendingSnapshot = false
    package var incoming: SnapshotProgress?
    /// A leader's snapshot is being decoded, and will replace the state.
    package var isRestoring = false
    /// The node has replayed its log, and can propose.
    package var isCaughtUp = false

    package init() {}

    var snapshotIndex: LogIndex { snapshot?.point.index ?? .zero }
}

/// The nodes that store the same data.
package struct StoragePeers: Equatable, Sendable {
    /// As of the state. They include this node.
    package var voters: [Member] = [], learners: [Member] = []
    /// Both as of the end of the log.
    package var logged: [Member] = []
    package var connected: [NodeID] = []

    package init() {}
}

/// The settings of the same names in `NodeConfiguration`.
package struct StorageConfiguration: Equatable, Sendable {
    let id: NodeID
    package var electionLower = Interval.zero, electionUpper = Interval.zero
    package var requestTimeout = Interval.zero
    package var blockIdleTime = Interval.zero, erasureDelay = Interval.zero
    package var stateBytes = 0, logTailBytes = 0
    package var blockCacheBytes = 0, historyBlockBytes = 0
    package var snapshotLogBytes = 0, snapshotPartBytes = 0

    package init(id: NodeID) { self.id = id }
}
