// Names services: these enums list all events, effects and messages of a node, also those of its agents.

/// An input to a node.
public enum NodeEvent: Equatable, Sendable {
    /// The node's deadline has been reached.
    case tick
    /// A link to a member is open in both directions. Messages still in flight on an earlier link
    /// are lost.
    case peerUp(NodeID)
    case peerDown(NodeID)
    /// A message from a member.
    case peer(NodeID, PeerMessage)
    /// Every log write up to this token is durable.
    case persisted(PersistToken)
    /// The snapshot of this token is durable.
    case snapshotSaved(PersistToken)
    /// The answer to a `storage` effect.
    indirect case storage(StorageResult)
    /// A measurement of the node's disk; see `DiskUsage.measurementBytes`.
    indirect case diskUsage(DiskUsage)
    /// For this long, the process was too busy to take input, or did not run at all. That time does
    /// not count against its disk or its peers.
    case paused(Interval)
    case connected(ConnectionID)
    /// The permissions of the client's token; nil if it has none. They apply to all requests until
    /// the next such event. A connection that `lasts` is closed when its token expires. Drivers
    /// send this only if the node checks tokens.
    case access(ConnectionID, Access?, lasts: Bool)
    /// Until the next such event, the client's requests come from the handler of this job, and may
    /// use the headroom of a full cluster.
    indirect case job(ConnectionID, JobLease?)
    case request(ConnectionID, ClientRequest)
    case disconnected(ConnectionID)
    /// The number of bytes still unsent to a client after the driver tried to write.
    case backlog(ConnectionID, bytes: Int)
    /// The result of an image file operation. Results arrive in the order of the operations.
    case imageFile(UInt64, ImageFileResult)
    /// The result of a call to another cluster; ignored if the call was abandoned.
    indirect case called(CallID, CallResult)
    /// The wall-clock time. Drivers send it with each batch of client events, and at least once a
    /// second.
    case wallClock(WallTime)
    /// The operator wants the node to transfer leadership, close its connections and stop.
    case drain
    /// Attempts to transfer leadership to this member, or to the best candidate; ignored unless the
    /// node leads. The result shows as a role change. Only the simulator sends this; operators use
    /// the `Members` service.
    case transfer(NodeID?)
    /// The operator bootstraps a new cluster with only this node; ignored if it already has a
    /// cluster.
    case found
    /// The operator wants all blocks in the packs to be verified now.
    case verifyBlocks
    /// The operator accepts the loss of these blocks. The node ignores those of which any member may
    /// still have a copy.
    case giveUpBlocks([BlockName])
    /// The operator wants all image files to be verified now.
    case verifyImages
    /// The operator accepts the loss of these images. The node ignores those of which any member may
    /// still have a copy.
    case giveUpImages([String])
    /// The operator says that the image directory is the right one, for example on a new disk. The
    /// node ignores that if the directory is another cluster's.
    case adoptImageDirectory
    /// This machine's TZif file for a time zone that a schedule uses. Without this event, a
    /// schedule follows the rules with which it was defined.
    indirect case timeZone(String, tzif: [UInt8])
}

/// An action that a node asks its driver to perform.
///
/// Order is guaranteed per peer (`send`), per connection (`reply`, `deliver`, `close`) and among
/// `persist` effects. Nothing else is ordered.
public enum NodeEffect: Equatable, Sendable {
    /// Send to a member; may be lost.
    case send(NodeID, PeerMessage)
    /// Make the write durable after all earlier ones, then deliver `persisted`.
    case persist(LogWrite, PersistToken)
    /// Make the snapshot durable, then deliver `snapshotSaved`.
    case saveSnapshot(Snapshot, PersistToken)
    /// The log up to this index is in a durable snapshot, so its files may be deleted.
    case compactLog(through: LogIndex)
    /// Read or write files, for a node with `NodeLimits.logTailBytes`. It replaces `compactLog`.
    indirect case storage(StorageRequest)
    /// Answer one client.
    case reply(ConnectionID, ServerMessage)
    /// Send the same message to many clients.
    case deliver([ConnectionID], ServerMessage)
    /// Close a client's connection after the messages already sent.
    case close(ConnectionID, CloseReason)
    /// Call another cluster, then deliver `called`. The node enforces the timeout: the driver waits
    /// for the answer until the node abandons the call.
    indirect case call(CallID, ClusterName, FederationCall, CallContext)
    /// Perform an image file operation, then deliver `imageFile`. Operations run in order.
    case imageFile(UInt64, ImageFileStep)
    /// The node no longer waits for this call; release its resources.
    case abandonCall(CallID)
    /// Log this for the operator.
    case note(Note)
    /// The node must not continue; stop the process.
    case halt(HaltReason)
}

/// Why a node ends a client's connection; each has a WebSocket close code (RFC 6455 section 7.4).
public enum CloseReason: Equatable, Sendable {
    /// The node is stopping, or the client must rejoin elsewhere: 1012.
    case serviceRestart
    /// The client did not read its messages in time: 1013.
    case tooSlow
    /// The client has presented no token, or a narrower one than before: 4401.
    case noAccess
    /// The client's token has expired: 4401.
    case expired
    /// The client's token has been revoked: 4401.
    case revoked

    public var code: UInt16 {
        switch self {
        case .serviceRestart: 1012
        case .tooSlow: 1013
        case .noAccess, .expired, .revoked: 4401
        }
    }

    /// For the close frame. The libraries recognize the prefix `revoked:`.
    package var text: String {
        switch self {
        case .serviceRestart: "join again, here or at another node, with since"
        case .tooSlow: "too slow: messages were not read in time"
        case .noAccess: "authenticate with a valid token, and join again with since"
        case .expired: "expired: authenticate with a new token, and join again with since"
        case .revoked: "revoked: the token is no longer accepted"
        }
    }
}

/// Why a node must stop.
public enum HaltReason: Equatable, Sendable {
    /// Its state differs from the leader's at this index.
    case diverged(at: LogIndex)
    /// The cluster knows this node under another incarnation, and this node has bootstrapped a
    /// cluster of its own.
    case wiped(cluster: ClusterID)
    /// The node has a new data directory and must use this ID from now on.
    case renamed(NodeID)
    /// An operator has removed this node from the cluster.
    case removed
    /// The images on this disk show that the node has had a cluster, so it bootstraps no new one.
    case hasImages
    /// The node is new and is not node1, but its settings name no members and no other clusters.
    case needsMemberList
    /// The leader's snapshot has a format that only a later version can read.
    case snapshotUnreadable(at: LogIndex)
    /// The cluster runs this version, which is newer than the program.
    case outdated(UInt32)
    /// The leader's snapshot is durable, but does not fit into memory beside the current state
    /// (`NodeLimits.restoreBytes`). Start the node again from its directory.
    case reloading
    /// No longer used: a node whose next entry needs a damaged block waits for a repair or a snapshot.
    case blockLost(at: LogIndex)
    /// The drain is complete.
    case drained
}

/// An event for the operator's log.
public enum Note: Equatable, Sendable {
    /// Bootstrapping waits for these members, which have not been reached yet.
    case waitingForMembers([NodeID])
    /// See `NotReady.founding`.
    case founding(FoundingObstacle)
    /// The first membership is written.
    case bootstrapped(ClusterID)
    /// The node's role or its known leader changed.
    case roleChanged(Role, Term, leader: NodeID?)
    case peerRefused(NodeID, PeerRefusal)
    /// A member sent a message that violates the protocol. It was ignored.
    case peerFaulty(NodeID, PeerFault)
    /// The leader lacks an entry that this node knows to be committed: a majority has lost data.
    case contradicted(by: NodeID, at: LogIndex)
    /// The disk has lost entries that this node had acknowledged; the leader sends them again.
    case entriesLost(after: LogIndex, through: LogIndex)
    case snapshotTaken(SnapshotPoint, bytes: Int)
    /// A snapshot from the leader was installed.
    case snapshotInstalled(SnapshotPoint, bytes: Int)
    /// This entry needs a damaged block. A peer has applied it, so the node will get a snapshot.
    case awaitingSnapshot(entry: LogIndex)
    /// This entry needs a damaged block, and no connected peer has the block or has applied the entry.
    case entryStalled(LogIndex)
    /// The node lacks blocks of its snapshot, and does not vote until it has fetched them.
    case fetchingBlocks
    /// The node votes again. The blocks that no peer could send count as damaged.
    case blocksFetched(unavailable: Int)
    /// A client's token does not allow its request. `isRefused` is false in `watch` mode.
    case accessRefused(ConnectionID, caller: String?, needs: String, isRefused: Bool)
    /// A client requested a change to the membership or to the revocations.
    case administered(ConnectionID, caller: String?, what: String)
    /// A client was dropped because it does not read.
    case slowClientDropped(ConnectionID, bytes: Int)
    /// This node now administers `count` rooms of an absent member.
    case roomsTakenOver(from: NodeID, count: Int)
    /// The disk does not complete writes. The node stops participating until it does.
    case diskStalled
    /// The log, whose tail was damaged, again has everything that this node acknowledged.
    case repaired
    /// A block is unreadable or fails its checksum. The node asks its peers for it.
    case blockDamaged(BlockName)
    /// A damaged block has a new copy, which a restart would find.
    case blockRepaired(BlockName)
    /// A block is damaged on all members.
    case blockUnrecoverable(BlockName)
    /// A file that a start reads is damaged on the disk. The node replaces it.
    case fileDamaged(String)
    /// All those files have been replaced, and read back.
    case filesRepaired
    /// The file of an image is missing, unreadable, or fails a hash. The node asks its peers for it.
    case imageDamaged(String)
    /// This many files of images that the node had are missing.
    case imageFilesMissing(count: Int)
    case imageRepaired(String)
    /// No member has a good copy of a piece of this image.
    case imageUnrecoverable(String)
    /// The node no longer votes, and stays only as a source for repairs.
    case retiring
    /// The disk completes writes again.
    case diskRecovered
    /// The node has no `ACCESS`, and has taken this mode from the cluster's record. The driver must
    /// close every client connection before it performs a later effect.
    case accessChanged(AccessMode)
    /// A federated cluster missed two heartbeats. Its users were removed from the rooms.
    case clusterAway(ClusterName)
    /// A federated cluster is reachable again.
    case clusterBack(ClusterName)
    /// A different cluster answers at this cluster's address. The node does not federate with it.
    case clusterMisnamed(ClusterName, ClusterName)
    /// The result of a room deletion. The clusters in `without` did not vote in time.
    case deletionDecided(room: UniqueID, isCommitted: Bool, without: [ClusterName])
    /// The cluster version was raised.
    case clusterVersion(UInt32)
    /// This node now considers that member the upload coordinator.
    case coordinatorPicked(NodeID)
    /// The new voters and learners.
    case membersChanged([NodeID], learners: [NodeID])
    /// A node asks to join; an operator has to add it.
    case asksToJoin(NodeID)
    /// See `NotReady.secondCluster`.
    case secondCluster(NodeID)
    /// See `NotReady.outdatedCopy`. The driver must close its links, which the other copy may need.
    case outdatedCopy
    /// A request for a job of this queue was refused, because the headroom is used up.
    case workerBlocked(queue: String, Limit)
}

/// Why a peer's messages are ignored.
public enum PeerRefusal: Equatable, Sendable {
    /// It belongs to another cluster.
    case foreignCluster(ClusterID)
    case notMember
    case removed
    /// It was configured with other members.
    case membersDiffer
    /// Its program lacks the oldest cluster version at which this node serves.
    case tooOld
    /// Its program serves only at cluster versions that this node lacks.
    case tooNew
    /// Its directory was restored, but it is no founder of this cluster.
    case restored
}

/// The first message on every link. It describes the sender and its view of the cluster.
public struct PeerHello: Equatable, Sendable {
    /// Identifies the sender's data directory.
    public var incarnation: Incarnation
    /// The oldest cluster version that the sender supports.
    public var oldestVersion: UInt32
    /// The newest cluster version that the sender supports.
    public var newestVersion: UInt32
    /// The ids the sender was configured with, ascending.
    public var configured: [NodeID]
    /// The first membership, ascending by id; empty before the cluster is bootstrapped.
    public var founders: [Member]
    /// Set by a restored node until its cluster has numbers. Release 1.3.0 cannot read such a hello,
    /// and so neither founds with the sender nor admits it.
    public var restored: RestoredState?
    /// The sender's wall clock. It is sent only with `restored`.
    public var clock = WallTime(milliseconds: 0)

    public init(
        incarnation: Incarnation, oldestVersion: UInt32, newestVersion: UInt32,
        configured: [NodeID], founders: [Member]
    ) {
        self.incarnation = incarnation
        self.oldestVersion = oldestVersion
        self.newestVersion = newestVersion
        self.configured = configured
        self.founders = founders
    }
}

/// A message between members.
public enum PeerMessage: Equatable, Sendable {
    /// The first message on a link; sent again when its content changes.
    case hello(PeerHello)
    case raft(RaftMessage)
    case images(ImageMessage)
    /// The receiver has a new data directory and must take this ID.
    case assignID(NodeID)
    /// The receiver was removed from the cluster.
    case removed
    /// For a receiver of another cluster: whether the sender's cluster can serve clients.
    case clusterStatus(isLive: Bool)
    /// A chat signal for the receiver's clients, who must not get it before the receiver has
    /// applied the log up to `after`.
    indirect case signal(Signal, after: LogIndex)
    case storage(NodeStorage.Message)
    /// The `Work` that the sender has had with delivering a caller's messages to its clients.
    indirect case deliveries(caller: String, work: UInt32)
    /// From a voter to its leader, while a member is retiring.
    indirect case retirementReport(RetirementReport)
    /// The sender's wall clock, before its response to a candidate of this term; see `ClockOrigins`.
    case clock(WallTime, Term)
}
