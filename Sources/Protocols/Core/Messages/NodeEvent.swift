/// What can happen to a node.
public enum NodeEvent: Equatable, Sendable {
    /// The node's deadline has come.
    case tick
    /// A link to a member is open in both directions; what was sent on an earlier link and not
    /// received is lost.
    case peerUp(NodeID)
    /// The link to a member is gone.
    case peerDown(NodeID)
    /// A member sent a message.
    case peer(NodeID, PeerMessage)
    /// Every log write up to this token is durable.
    case persisted(PersistToken)
    /// The snapshot of this token is durable.
    case snapshotSaved(PersistToken)
    /// A client has opened a connection.
    case connected(ConnectionID)
    /// What the client's token allows; nil if it has none. It counts for all later requests, until the next
    /// such event. A connection that `lasts` ends with its token. Drivers say this only if the node wants tokens.
    case access(ConnectionID, Access?, lasts: Bool)
    /// A client asks for something.
    case request(ConnectionID, ClientRequest)
    /// A client's connection is gone.
    case disconnected(ConnectionID)
    /// So many bytes wait to be taken by a client after the driver tried to send.
    case backlog(ConnectionID, bytes: Int)
    /// What became of a step with a file of an image; they come in the order of the steps.
    case imageFile(UInt64, ImageFileResult)
    /// What became of a call to another cluster; ignored for one that was abandoned.
    indirect case called(CallID, CallResult)
    /// What the wall clock shows; drivers send it with each batch of client events and once a
    /// second at least.
    case wallClock(WallTime)
    /// The operator wants the node to hand over and stop.
    case drain
    /// Leadership is to go to this member, or to the best one; a node that does not lead does nothing.
    /// It is an attempt: what comes of it shows in the roles. Only simulated worlds say this; operators
    /// ask the service of members.
    case transfer(NodeID?)
    /// The operator says that this node begins a new cluster, alone; ignored if it belongs to one.
    case found
}

/// What a node wants done.
///
/// Order is a promise per peer (`send`), per connection (`reply`, `deliver`, `close`) and for
/// persists; nothing else is ordered.
public enum NodeEffect: Equatable, Sendable {
    /// Send to a member; may be lost.
    case send(NodeID, PeerMessage)
    /// Make the write durable after all earlier ones, then bring `persisted`.
    case persist(LogWrite, PersistToken)
    /// Make the snapshot durable, then bring `snapshotSaved`.
    case saveSnapshot(Snapshot, PersistToken)
    /// The log up to here is in a durable snapshot; its files may go.
    case compactLog(through: LogIndex)
    /// Answer one client.
    case reply(ConnectionID, ServerMessage)
    /// The same message to many clients.
    case deliver([ConnectionID], ServerMessage)
    /// End a client's connection after what was sent before.
    case close(ConnectionID, CloseReason)
    /// Ask another cluster, then bring `called`. The node watches the time: until it abandons the
    /// call, the driver waits for the answer.
    indirect case call(CallID, ClusterName, FederationCall, CallContext)
    /// Do something with a file of an image, then bring `imageFile`; one after the other.
    case imageFile(UInt64, ImageFileStep)
    /// The node does not wait for a call's answer any more: free what it holds.
    case abandonCall(CallID)
    /// Tell the operator.
    case note(Note)
    /// The node must not go on: the driver stops the process.
    case halt(HaltReason)
}

/// Why a node ends a client's connection; each has a WebSocket close code (RFC 6455 section 7.4).
public enum CloseReason: Equatable, Sendable {
    /// The node is being stopped, or its clients must join anew elsewhere: 1012.
    case serviceRestart
    /// The client did not take what was sent to it: 1013.
    case tooSlow
    /// Its token is over or was revoked, or it has shown none: 4401.
    case noAccess

    /// The close code.
    public var code: UInt16 {
        switch self {
        case .serviceRestart: 1012
        case .tooSlow: 1013
        case .noAccess: 4401
        }
    }
}

/// Why a node must not go on.
public enum HaltReason: Equatable, Sendable {
    /// Its state differs from the leader's at this index.
    case diverged(at: LogIndex)
    /// The cluster knows this node with another data directory. It is too old to take a new one, or this
    /// one has begun a cluster of its own.
    case wiped(cluster: ClusterID)
    /// The data directory is a new one of this node, and must bear this id from now on.
    case renamed(NodeID)
    /// An operator has removed this node from the cluster.
    case removed
    /// A new cluster is to begin, and there are images that it would remove.
    case hasImages
    /// The leader's snapshot is of a form that only a later version knows.
    case snapshotUnreadable(at: LogIndex)
    /// The cluster speaks this version, which is newer than the program.
    case outdated(UInt32)
    /// The drain is complete.
    case drained
}

/// Something an operator wants to read in the log.
public enum Note: Equatable, Sendable {
    /// The first start waits for members that were not reached yet.
    case waitingForMembers([NodeID])
    /// The first membership is written.
    case bootstrapped(ClusterID)
    /// The node's role or the leader it knows changed.
    case roleChanged(Role, Term, leader: NodeID?)
    /// A peer is refused.
    case peerRefused(NodeID, PeerRefusal)
    /// A member sent what no correct one sends; nothing came of it.
    case peerFaulty(NodeID, PeerFault)
    /// The leader lacks an entry that is committed as this node knows: most members have lost data.
    case contradicted(by: NodeID, at: LogIndex)
    /// The disk has lost entries that this node had acknowledged; the leader sends them again.
    case entriesLost(after: LogIndex, through: LogIndex)
    /// A snapshot was taken up to here.
    case snapshotTaken(SnapshotPoint, bytes: Int)
    /// A snapshot of the leader's was installed.
    case snapshotInstalled(SnapshotPoint, bytes: Int)
    /// A client has asked for what its token does not allow. `isRefused` is false in the mode `watch`.
    case accessRefused(ConnectionID, caller: String?, needs: String, isRefused: Bool)
    /// A client changes the cluster: its members, or whose tokens count.
    case administered(ConnectionID, caller: String?, what: String)
    /// A client was dropped because it does not read.
    case slowClientDropped(ConnectionID, bytes: Int)
    /// This node administers so many rooms of a member that is gone.
    case roomsTakenOver(from: NodeID, count: Int)
    /// The disk does not complete writes: the node takes part in nothing until it does.
    case diskStalled
    /// The log, whose end was damaged, has everything again that this node acknowledged.
    case repaired
    /// The disk completes writes again.
    case diskRecovered
    /// A cluster that this one is federated with did not answer two heartbeats: its users are out.
    case clusterAway(ClusterName)
    /// It answers again.
    case clusterBack(ClusterName)
    /// Another cluster answers under the address of this one; the node does not federate with it.
    case clusterMisnamed(ClusterName, ClusterName)
    /// What became of a room's deletion; `without` did not vote in time.
    case deletionDecided(room: UniqueID, isCommitted: Bool, without: [ClusterName])
    /// All members speak this version now.
    case clusterVersion(UInt32)
    /// As this node sees it, that member coordinates uploads now.
    case coordinatorPicked(NodeID)
    /// These vote now, and these learn.
    case membersChanged([NodeID], learners: [NodeID])
    /// A node asks to join; an operator has to add it.
    case asksToJoin(NodeID)
}

/// Why a peer is not listened to.
public enum PeerRefusal: Equatable, Sendable {
    /// It belongs to another cluster.
    case foreignCluster(ClusterID)
    /// Its data directory is not the one the membership names.
    case foreignIncarnation
    /// It is no member.
    case notMember
    /// It was removed from the cluster.
    case removed
    /// It was configured with other members.
    case membersDiffer
    /// It speaks no version that this node speaks.
    case versions
}

/// The first message on every link: the sender, and what it knows of the cluster.
public struct PeerHello: Equatable, Sendable {
    /// The sender's data directory.
    public var incarnation: Incarnation
    /// The oldest version the sender speaks.
    public var oldestVersion: UInt32
    /// The newest version the sender speaks.
    public var newestVersion: UInt32
    /// The ids the sender was configured with, ascending.
    public var configured: [NodeID]
    /// The first membership, ascending by id; empty before the cluster is bootstrapped.
    public var founders: [Member]

    /// Makes a hello.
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

/// What members say to each other.
public enum PeerMessage: Equatable, Sendable {
    /// The sender; the first message on a link, and again when it changes.
    case hello(PeerHello)
    /// Consensus.
    case raft(RaftMessage)
    /// The agents of images.
    case images(ImageMessage)
    /// You have lost your directory, or never were here: take this id for the new one.
    case takeName(NodeID)
    /// You were removed from the cluster.
    case removed
}
