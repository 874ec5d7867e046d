/// All that an agent can see of its node, and do with it. Raft, snapshots and storage are out of reach,
/// and the state is read-only. See `NodeCore` for the members of the same names.
public struct AgentContext: InPlaceWrapper {
    public typealias Wrapped = NodeCore

    @usableFromInline var core: NodeCore

    // MARK: The state and the time

    @inlinable public var configuration: NodeConfiguration { _read { yield core.configuration } }
    @inlinable public var state: ReplicatedState { @_transparent _read { yield core.state } }
    public var now: Instant { core.now }
    public var wallTime: WallTime { core.wallTime }
    package var clusterTime: ClusterTime { core.clusterTime(at: now) }
    package var calendarTime: ClusterTime { clusterTime + core.state.services.downtime }
    /// The exact cluster time; nil unless this node leads.
    package var leaderTime: ClusterTime? { core.raft.clusterTime(at: now) }
    package mutating func scheduleResume(_ time: Instant) { core.maintenance.scheduleResume(time) }
    package var prng: Prng {
        get { core.prng }
        set { core.prng = newValue }
    }

    // MARK: The cluster

    public var session: SessionID? { core.session }
    public var isLeader: Bool { core.raft.role == .leader }
    public var hasLeader: Bool { core.raft.leader != nil }
    public var isVoter: Bool { core.raft.isVoter }
    public var isHalted: Bool { core.halted != nil }
    package var isDraining: Bool { core.maintenance.isDraining }
    /// True if this node leads, has applied the entries of earlier terms, and may begin new work.
    package var isActiveLeader: Bool {
        isLeader && state.applied.term == core.raft.term && session != nil && !isDraining
    }
    package var cluster: ClusterID? { core.peering.cluster }
    package var founders: [Member] { core.peering.founders }
    package var members: [NodeID] { core.members }
    package var remainingMembers: [NodeID] { core.remainingMembers }
    package func memberWithoutPeers(adding newcomer: NodeID) -> NodeID? {
        core.memberWithoutPeers(adding: newcomer)
    }
    package var connectedPeers: [NodeID] { core.peering.accepted }
    package func hasQuorum(without leaver: NodeID) -> Bool {
        core.membershipView().hasQuorum(without: leaver)
    }
    package var copyHolders: CopyHolders { CopyHolders(core.storagePeers, own: configuration.id) }

    // MARK: Submitting

    package mutating func submit(_ operation: Operation, _ info: RequestInfo = RequestInfo())
        -> UInt64
    { core.submit(operation, info) }
    /// The node answers the client itself, so the agent needs no record of the command.
    package mutating func submit(
        _ operation: consuming Operation, _ info: RequestInfo, for client: ConnectionID,
        replyForm: consuming PendingCommand.ReplyForm
    ) { core.submit(operation, for: client, info, replyForm: replyForm) }
    /// The agent continues once the state is up to date, and the blocks of `query` are loaded.
    package mutating func submitRead(
        loading query: ServiceMessage? = nil, by caller: TextKey? = nil
    ) -> UInt64 { core.submitRead(.notifyAgent(loading: query), by: caller) }
    package func isPending(_ command: UInt64) -> Bool { core.requests.commands.contains(command) }
    package func isPending(read: UInt64) -> Bool { core.requests.reads.contains(read) }
    package func isAnswering(_ client: ConnectionID) -> Bool { core.requests.isWaiting(client) }

    // MARK: Cold data

    package mutating func awaits(
        _ needed: [BlockReference], for waiter: BlockWaiter, caller: TextKey? = nil
    ) -> Bool { core.awaits(needed, for: waiter, caller: caller) }
    package func isWaitingForBlocks(_ waiter: BlockWaiter) -> Bool {
        core.storage.isWaiting(waiter)
    }
    package func isDamaged(payloadBlock number: UInt64) -> Bool {
        core.storage.damagedBlockCount > 0
            && state.payloadBlock(number).map { core.storage.isDamaged($0.name) } == true
    }

    package var diskPressure: DiskPressure { core.storage.diskPressure }
    package func hasRoomToRepack(bytes: Int) -> Bool { core.storage.hasRoomToRepack(bytes: bytes) }

    // MARK: Clients

    public var clients: Clients { _read { yield core.clients } }
    public func caller(of connection: ConnectionID?) -> TextKey? { core.caller(of: connection) }
    package func hasLostAccess(_ connection: ConnectionID) -> Bool {
        core.hasLostAccess(connection)
    }
    package mutating func touch(_ connection: ConnectionID) -> Bool {
        core.clients.touch(connection, now)
    }
    package mutating func adjustPendingLists(_ change: Int, of connection: ConnectionID) {
        core.clients.adjustPendingLists(change, of: connection)
    }
    package mutating func close(_ connection: ConnectionID) -> Bool { core.close(connection) }
    package mutating func reject(_ rejection: Rejection, _ connection: ConnectionID) -> RequestError
    { core.reject(rejection, connection) }
    package mutating func refuse(
        _ request: ClientRequest, _ rejection: Rejection, to connection: ConnectionID
    ) { core.refuse(request, rejection, to: connection) }
    package mutating func explain(
        _ error: RequestError, of use: @autoclosure () -> RoomUse?, to connection: ConnectionID
    ) { core.explain(error, of: use(), to: connection) }
    package mutating func emit(_ effect: consuming NodeEffect) { core.emit(effect) }
    package mutating func mark(_ mark: Mark) { core.mark(mark) }

    // MARK: Limits

    public var stateLimit: Int { core.stateLimit }
    /// The limit that a full state has reached.
    package var storageLimit: Limit {
        stateLimit < configuration.limits.stateBytes ? .disk : .state
    }
    package var isHeadroomInUse: Bool {
        core.admission.isHeadroomInUse(stateBytes: state.byteCount)
    }
    package var imageQuota: UInt64 { core.imageQuota }
    package var sourceAllowance: Int { core.admission.sourceAllowance(stateBytes: state.byteCount) }
    package func admitsSources(of creator: TextKey?) -> Bool {
        core.admission.admitsSources(of: creator, stateBytes: state.byteCount)
    }
    package func checkGrowth(_ info: RequestInfo) -> Limit? { core.checkGrowth(info) }
    /// See `Admission.hasDiskRoom`.
    package func hasDiskRoom(forRecentResult info: RequestInfo) -> Bool {
        core.admission.hasDiskRoom(forRecentResult: info, core.load(of: info.caller))
    }
    public var pendingCount: Int { core.requests.count }
    package var pendingBytes: Int { core.requests.bytes }
    package func pendingRoomCount(of caller: TextKey) -> Int {
        core.requests.commands.count { $1.createsRoom && $1.caller == caller }
    }
    public var chargesCallers: Bool { core.chargesCallers }
    package mutating func charge(_ work: Int, to connection: ConnectionID) {
        core.charge(work, to: connection)
    }
    package mutating func recordAnswer(bytes: Int) { core.answeredBytes += bytes }
    package mutating func recordDeliveries(work: Int) { core.workSinceTick.deliveries += work }
}

extension NodeCore {
    /// Lends the core to an agent.
    @inlinable @inline(__always)
    public mutating func withContext<Result>(_ body: (inout AgentContext) -> Result) -> Result {
        AgentContext.modify(&self, body)
    }

    /// Lends the core to an agent that only reads it. In a mutating method of `Node`, this copies the
    /// core if `body` uses the node, so frequent calls use `withContext` there.
    @inlinable @inline(__always)
    public func inspect<Result>(_ body: (AgentContext) -> Result) -> Result {
        AgentContext.read(self, body)
    }
}
