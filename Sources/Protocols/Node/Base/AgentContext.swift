/// All that an agent can see of its node, and do with it.
///
/// An *agent* is the node-local part of a service, such as chat fan-out. Its own state is not
/// replicated. Raft, snapshots and storage are out of its reach, and the replicated state is read-only.
/// See `NodeBase` for the members of the same names.
public struct AgentContext: InPlaceWrapper {
    public typealias Wrapped = NodeBase

    @usableFromInline var base: NodeBase

    // MARK: The state and the time

    @inlinable public var configuration: NodeConfiguration { _read { yield base.configuration } }
    @inlinable public var state: ReplicatedState { @_transparent _read { yield base.state } }
    public var now: Instant { base.now }
    public var wallTime: WallTime { base.wallTime }
    package var clusterTime: ClusterTime { base.clusterTime(at: now) }
    package var calendarTime: ClusterTime { clusterTime + base.state.services.downtime }
    /// The exact cluster time; nil unless this node leads.
    package var leaderTime: ClusterTime? { base.raft.clusterTime(at: now) }
    package mutating func scheduleResume(_ time: Instant) { base.maintenance.scheduleResume(time) }
    package var prng: Prng {
        get { base.prng }
        set { base.prng = newValue }
    }

    // MARK: The cluster

    public var session: SessionID? { base.session }
    public var isLeader: Bool { base.raft.role == .leader }
    public var hasLeader: Bool { base.raft.leader != nil }
    public var isVoter: Bool { base.raft.isVoter }
    public var isHalted: Bool { base.halted != nil }
    package var isDraining: Bool { base.maintenance.isDraining }
    /// True if this node leads, has applied the entries of earlier terms, and may begin new work.
    package var isActiveLeader: Bool {
        isLeader && state.applied.term == base.raft.term && session != nil && !isDraining
    }
    package var cluster: ClusterID? { base.peering.cluster }
    package var founders: [Member] { base.peering.founders }
    package var members: [NodeID] { base.members }
    package var remainingMembers: [NodeID] { base.remainingMembers }
    package var connectedPeers: [NodeID] { base.peering.accepted }
    package var copyHolders: CopyHolders { CopyHolders(base.storagePeers, own: configuration.id) }

    // MARK: Submitting

    package mutating func submit(_ operation: Operation, _ info: RequestInfo = RequestInfo())
        -> UInt64
    { base.submit(operation, info) }
    /// The node answers the client itself, so the agent needs no record of the command.
    package mutating func submit(
        _ operation: consuming Operation, _ info: RequestInfo, for client: ConnectionID,
        replyForm: consuming PendingCommand.ReplyForm
    ) { base.submit(operation, for: client, info, replyForm: replyForm) }
    /// The agent continues once the state is up to date, and the blocks of `query` are loaded.
    package mutating func submitRead(
        loading query: ServiceMessage? = nil, by caller: TextKey? = nil
    ) -> UInt64 { base.submitRead(.notifyAgent(loading: query), by: caller) }
    package func isPending(_ command: UInt64) -> Bool { base.requests.commands.contains(command) }
    package func isPending(read: UInt64) -> Bool { base.requests.reads.contains(read) }
    package func isAnswering(_ client: ConnectionID) -> Bool { base.requests.isWaiting(client) }

    // MARK: Cold data

    package mutating func awaits(
        _ needed: [BlockReference], for waiter: BlockWaiter, caller: TextKey? = nil
    ) -> Bool { base.awaits(needed, for: waiter, caller: caller) }
    package func isWaitingForBlocks(_ waiter: BlockWaiter) -> Bool {
        base.storage.isWaiting(waiter)
    }
    package func isDamaged(payloadBlock number: UInt64) -> Bool {
        base.storage.damagedBlockCount > 0
            && state.payloadBlock(number).map { base.storage.isDamaged($0.name) } == true
    }

    package var diskPressure: DiskPressure { base.storage.diskPressure }
    package func hasRoomToRepack(bytes: Int) -> Bool { base.storage.hasRoomToRepack(bytes: bytes) }

    // MARK: Clients

    public var clients: Clients { _read { yield base.clients } }
    public func caller(of connection: ConnectionID?) -> TextKey? { base.caller(of: connection) }
    package func hasLostAccess(_ connection: ConnectionID) -> Bool {
        base.hasLostAccess(connection)
    }
    package func mayAnswer(_ command: PendingCommand, _ connection: ConnectionID) -> Bool {
        base.mayAnswer(command, connection)
    }
    package mutating func touch(_ connection: ConnectionID) -> Bool {
        base.clients.touch(connection, now)
    }
    package mutating func adjustPendingLists(_ change: Int, of connection: ConnectionID) {
        base.clients.adjustPendingLists(change, of: connection)
    }
    package mutating func close(_ connection: ConnectionID) -> Bool { base.close(connection) }
    package mutating func reject(_ rejection: Rejection, _ connection: ConnectionID) -> RequestError
    { base.reject(rejection, connection) }
    package mutating func refuse(
        _ request: ClientRequest, _ rejection: Rejection, to connection: ConnectionID
    ) { base.refuse(request, rejection, to: connection) }
    package mutating func emit(_ effect: consuming NodeEffect) { base.emit(effect) }
    package mutating func mark(_ mark: Mark) { base.mark(mark) }

    // MARK: Limits

    public var stateLimit: Int { base.stateLimit }
    /// The limit that a full state has reached.
    package var storageLimit: Limit {
        stateLimit < configuration.limits.stateBytes ? .disk : .state
    }
    package var isHeadroomInUse: Bool {
        base.admission.isHeadroomInUse(stateBytes: state.byteCount)
    }
    package var sourceAllowance: Int { base.admission.sourceAllowance(stateBytes: state.byteCount) }
    package func admitsSources(of creator: TextKey?) -> Bool {
        base.admission.admitsSources(of: creator, stateBytes: state.byteCount)
    }
    package func checkGrowth(_ info: RequestInfo) -> Limit? { base.checkGrowth(info) }
    /// See `Admission.hasDiskRoom`.
    package func hasDiskRoom(forRecentResult info: RequestInfo) -> Bool {
        base.admission.hasDiskRoom(forRecentResult: info, base.load(of: info.caller))
    }
    /// Admits a worker's request to the `Headroom` of a full cluster, or returns the limit.
    package mutating func checkSpace(for work: JobWork, _ info: RequestInfo, _ load: NodeLoad)
        -> Limit?
    { base.admission.checkSpace(for: work, info, load) }
    package mutating func checkSpace(
        forWaitingReceive info: RequestInfo, _ load: NodeLoad, deliverable: Int
    ) -> Limit? {
        base.admission.checkSpace(forWaitingReceive: info, load, deliverable: deliverable)
    }
    package mutating func updateHeadroom(
        _ changes: [StateChange], destination: (ServiceKey) -> ServiceKey
    ) {
        base.admission.updateHeadroom(
            changes, stateBytes: base.state.byteCount, destination: destination)
    }
    public var pendingCount: Int { base.requests.count }
    package var pendingBytes: Int { base.requests.bytes }
    public var chargesCallers: Bool { base.chargesCallers }
    package mutating func charge(_ work: Int, to connection: ConnectionID) {
        base.charge(work, to: connection)
    }
    package mutating func recordAnswer(bytes: Int) { base.answeredBytes += bytes }
    package mutating func recordDeliveries(work: Int) { base.workSinceTick.deliveries += work }
}

extension NodeBase {
    /// Lends the base to an agent.
    @inlinable @inline(__always)
    public mutating func withContext<Result>(_ body: (inout AgentContext) -> Result) -> Result {
        AgentContext.modify(&self, body)
    }

    /// Lends the base to an agent that only reads it. In a mutating method of `Node`, this copies the
    /// base if `body` uses the node, so frequent calls use `withContext` there.
    @inlinable @inline(__always)
    public func inspect<Result>(_ body: (AgentContext) -> Result) -> Result {
        AgentContext.read(self, body)
    }
}
