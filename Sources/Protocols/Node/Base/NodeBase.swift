/// Connects Raft, storage and the replicated state with the clients and their requests.
///
/// During a step it holds the current time and collects the effects. Agents see only its
/// `AgentContext`.
///
/// The rules of a service belong in that service's folder. Here, only a file that begins with "Names
/// services" or reads an old format may name one: those in `Adapters`, and lists such as `NodeEvent`.
public struct NodeBase: Equatable, Sendable {
    /// Only its `access` ever changes.
    public private(set) var configuration: NodeConfiguration
    public internal(set) var raft: Raft
    public package(set) var state: ReplicatedState
    /// Why the node halted; nil while it runs.
    public internal(set) var halted: HaltReason?
    package var peering: Peering
    var founding = Founding()
    var witness = ClockWitness()
    package var splitBrain = SplitBrainGuard()
    package var copyGuard: CopyGuard
    /// The membership against which the accepted peers were last validated.
    private var validatedMembers: [Member] = []
    package var requests = Requests()
    package var proposals = ProposalBuffer()
    package var clients = Clients()
    package var watches = Watches()
    package var tokens = TokenDeadlines()
    package var admission: Admission
    /// Those of the last step.
    package var explanations: [Explanation] = []
    package var failureDetector = FailureDetector()
    /// The node's exactly-once session, once it is open.
    package var session: SessionID?
    package var maintenance: Maintenance
    package var storage: NodeStorage
    /// The `blocks` duty has left nothing to do, and neither storage nor Raft has stepped since.
    package internal(set) var isStorageSettled = false
    /// The commands that wait for their blocks, and all later ones, which keep their order.
    var preloading = OrderedMap<UInt64, Nothing>()
    var rewrites = RewriteQueue()
    /// The leader's snapshot that is being restored.
    package var restoration: Box<Restoration>?
    /// The state that a snapshot replaced, until the agents have been notified.
    package var replacedState: Box<ReplicatedState>?

    package var prng: Prng
    private var wall = WallReading()
    /// The time of the current step.
    package private(set) var now = Instant.zero
    /// When the state last advanced, or the node started.
    package var appliedAt: Instant
    package var freshness = Freshness()
    package var lag = LagMonitor()
    /// The cluster time of this node's newest command, or of the opening of its session.
    package var clock: ClockReading?
    private var out = Outbox<NodeEffect>()
    /// The approximate size of the answers since the last tick.
    package var answeredBytes = 0
    package var workSinceTick = TickWork()
    /// Scratch space, empty between steps; kept for its storage.
    private var raftOut = Outbox<Raft.Effect>()
    private let layout = PassedByAddress()

    /// Throws if the durable state is unreadable or belongs to another incarnation. May free the
    /// chunks of its snapshot.
    package init(
        _ configuration: NodeConfiguration, services: ServiceTable, durable: inout DurableState,
        now: Instant
    ) throws(StartRefusal) {
        precondition(
            configuration.members.contains(configuration.id),
            "a node must be among its configured members")
        self.configuration = configuration
        admission = Admission(configuration.limits, access: configuration.access)
        let tailBytes = configuration.limits.logTailBytes
        // A snapshot of version 1 is translated in memory, so its file cannot be sent to a follower.
        let keepsChunks =
            tailBytes == 0 || FirstVersionSnapshot.matches(durable.snapshot?.chunks ?? [])
        durable = try FirstVersion.open(durable)
        state = try ReplicatedState(
            taking: &durable.snapshot, keepsChunks: keepsChunks, services, configuration)
        let founders = try durable.founders(state)
        // A member that is not a founder was added later.
        if let founder = founders.first(where: { $0.id == configuration.id }),
            founder.incarnation != configuration.incarnation
        {
            throw .foreignDirectory
        }
        var prng = Prng(seed: configuration.seed)
        raft = Raft(
            id: configuration.id, boot: configuration.boot,
            voters: (state.founders.isEmpty ? founders : state.members).map(\.id),
            learners: state.learners.map(\.id), durable: durable, configuration: configuration.raft,
            stampFloor: state.stamp,
            seed: prng.next(), now: now)
        if tailBytes > 0 { raft.keepOnDisk(tailBytes: tailBytes) }
        storage = NodeStorage(
            StorageConfiguration(configuration), state: state,
            snapshotBytes: durable.snapshot?.size ?? 0)
        raft.condition = storage.condition
        self.prng = prng
        appliedAt = now
        peering = Peering(configuration, founders: founders, restored: RestoredState(state))
        copyGuard = CopyGuard(configuration, state)
        maintenance = Maintenance(now)
        if founders.isEmpty, configuration.members.count == 1 { maintenance.mustBootstrap = true }
        if peering.restored != nil {
            maintenance.mustBootstrap = founders.isEmpty && peering.foundingObstacle == nil
        }
        if !founders.isEmpty, isRestoredAlone {
            splitBrain.beginCheck(of: peering.missing, at: now)
        }
        if configuration.followsAccessRecord { setAccess(state.accessRecord.mode) }
    }

    package mutating func setAccess(_ mode: AccessMode) {
        configuration.access = mode
        admission.setAccess(mode, configuration.limits)
    }

    public var wallTime: WallTime { wall.read(now) }
    package mutating func setWallTime(_ time: WallTime) { wall = WallReading(time: time, at: now) }

    // MARK: Steps

    /// Begins a step. Effects go into the driver's outbox until `end`.
    package mutating func begin(_ now: Instant, _ out: inout Outbox<NodeEffect>) {
        self.now = now
        swap(&self.out, &out)
        raft.evictPayloads(applied: state.applied.index)
    }

    /// Does the work that an event, or the entries applied after it, may have unblocked. `before` is
    /// Raft's status at the start of the step.
    package mutating func afterApplying(since before: RaftStatus) {
        updateFreshness()
        continueClaim()
        // Check even without new entries: the applied ones may only now be durable here.
        runStorage(.snapshot)
        if maintenance.mustPropose {
            maintenance.mustPropose = false
            proposePending(before: now)
        }
        // The session was opened by an entry proposed after this boot, so the log is complete up to
        // it.
        if session != nil, raft.isInRepair {
            stepRaft(.rejoined(at: state.applied.index))
        }
        let status = raft.status
        if status != before {
            emit(.note(.roleChanged(status.role, status.term, leader: status.leader)))
            if status.role == .leader { lag.reset() }
            forgetClocksAfterCampaign()
            if status.leader != nil { proposePending(before: now) }
        }
        while raft.leader != nil, session != nil,
            let number = requests.releaseHeldBack(limit: configuration.state.outcomesPerSession)
        {
            propose(number)
        }
        releasePreloaded()
    }

    package mutating func end(_ out: inout Outbox<NodeEffect>) {
        now = .zero
        swap(&self.out, &out)
    }

    /// An outdated copy sends nothing to its peers.
    package mutating func emit(_ effect: consuming NodeEffect) {
        if copyGuard.isOutdated, case .send = copy effect { return }
        out.emit(effect)
    }

    var effectCount: Int { out.effects.count }
    /// Records that a named rare path was taken.
    package mutating func mark(_ mark: Mark) { out.mark(mark) }
    package mutating func merge(_ marks: MarkSet) { out.merge(marks) }

    /// Stops the node permanently.
    package mutating func halt(_ reason: HaltReason) {
        halted = reason
        emit(.halt(reason))
    }

    /// When the base next needs a tick.
    package var deadline: Instant {
        var earliest = maintenance.deadline
        if let time = raft.deadline { earliest = min(earliest, time) }
        if let time = storage.nextPartAt { earliest = min(earliest, time) }
        if let time = requests.deadline { earliest = min(earliest, time) }
        if let time = proposals.since { earliest = min(earliest, time) }
        if let time = watches.deadline { earliest = min(earliest, time) }
        if let time = tokens.deadline { earliest = min(earliest, time) }
        if let time = admission.budgets.deadline { earliest = min(earliest, time) }
        return earliest
    }

    // MARK: Consensus

    /// Steps Raft and performs its effects.
    package mutating func stepRaft(_ event: Raft.Event) {
        guard hasSpace(for: event) else { return }
        isStorageSettled = false
        if raft.role == .candidate { prepareFirstEntry() }
        raft.step(event, at: now, into: &raftOut)
        performRaftEffects()
        if raft.latestMembers != validatedMembers {
            validatedMembers = raft.latestMembers
            revalidatePeers()
        }
    }

    mutating func bootstrapRaft(voters: [NodeID], entry: Entry) {
        raft.bootstrap(voters: voters, entry: entry, at: now, into: &raftOut)
        performRaftEffects()
    }

    private mutating func performRaftEffects() {
        merge(raftOut.marks)
        for position in raftOut.effects.indices {
            switch raftOut.effects[position] {
            case .send(let peer, let message):
                guard peering.accepts(peer) else { continue }
                accompany(message, to: peer)
                emit(.send(peer, .raft(message)))
            case .persist(let write, let token):
                for entry in write.entries { storage.recordWritten(bytes: entry.size) }
                emit(.persist(write, token))
            case .saveSnapshot(let snapshot, let token):
                if snapshot.stored?.source == .leader { stepStorage(.snapshotReceived) }
                emit(.saveSnapshot(snapshot, token))
            case .compactLog(let index): emit(.compactLog(through: index))
            case .restore(let snapshot): restore(snapshot)
            case .storage(let request):
                stepStorage(.raftRequest(request))
                let kept = state.residentByteCount + (restoration?.value.size ?? 0)
                if case .writeSnapshot = request, !configuration.limits.mayRestore(beside: kept) {
                    raft.evictIncomingChunks()
                }
            case .readReady(let read, let index): requests.confirm(read.sequence, at: index)
            case .readFailed:
                // Retried when a leader is known, or after a delay; see `readsToRetry`.
                break
            case .repaired: emit(.note(.repaired))
            case .contradicted(let leader, let index):
                emit(.note(.contradicted(by: leader, at: index)))
            case .entriesLost(let last, let through):
                emit(.note(.entriesLost(after: last, through: through)))
            case .peerFaulty(let peer, let fault): emit(.note(.peerFaulty(peer, fault)))
            }
        }
        raftOut.removeAll()
    }

    // MARK: Peers

    package mutating func onHello(_ hello: PeerHello, from peer: NodeID) {
        guard !copyGuard.isOutdated else { return }
        defer { if halted == nil { checkCluster(of: peer, hello) } }
        recordClock(of: peer, hello)
        switch peering.handleHello(hello, from: peer, state, latestMembers: raft.latestMembers) {
        case .accepted:
            stepStorage(.peerUp(peer))
            stepRaft(.peerUp(peer))
        case .waiting:
            if peering.foundingObstacle == nil { emit(.note(.waitingForMembers(peering.missing))) }
        case .refused(let refusal): emit(.note(.peerRefused(peer, refusal)))
        case .bootstrapped(let founders):
            mark(hello.founders.isEmpty ? .bootstrapped : .membershipAdopted)
            bootstrap(founders)
        case .wiped(let cluster):
            halt(.wiped(cluster: cluster))
        case .needsNewID:
            mark(.newDirectoryNamed)
            emit(.send(peer, .assignID(state.freeID(after: peer))))
        case .removed: notifyRemoved(peer)
        }
    }

    package mutating func onRaftMessage(_ message: RaftMessage, from peer: NodeID) {
        failureDetector.recordContact(from: peer, at: now)
        guard peering.accepts(peer), storage.hasSpace(for: message, at: now) else { return }
        // A command's blocks are known to be readable only at the node that proposes it, which must
        // therefore stay until the others have applied it. After its removal, it would not.
        if case .forward = message.body, !raft.others.contains(peer) { return }
        if case .forward(_, let payload) = message.body, overtakesHistoryLimits(payload) {
            return
        }
        guard case .snapshotChunk = message.body else {
            return stepRaft(.message(peer, message))
        }
        stepStorage(.snapshotChunk(peer, message))
    }

    package mutating func onAssignedID(_ id: NodeID, from peer: NodeID) {
        // The node may have adopted the peer's cluster before the new ID arrived.
        let isBlank = peering.founders.isEmpty && peering.restored == nil
        if !raft.isMember, isBlank || peering.accepts(peer) {
            halt(.renamed(id))
        }
    }

    /// Checks the accepted peers again after a membership change. A peer that was accepted under a
    /// member's ID but has another incarnation must not count as that member, and needs a new ID.
    package mutating func revalidatePeers() {
        for (peer, hello) in peering.misidentifiedPeers(state, latestMembers: raft.latestMembers) {
            onHello(hello, from: peer)
        }
    }
}

/// Cluster time was at most `stamp` when the local clock read `at`.
package struct ClockReading: Equatable, Sendable {
    let stamp: ClusterTime
    let at: Instant
}

/// The last reported wall-clock time, extrapolated with the monotonic clock.
struct WallReading: Equatable, Sendable {
    var time = WallTime(milliseconds: 0)
    var at = Instant.zero

    /// Between steps `now` is zero, which gives the last reading.
    func read(_ now: Instant) -> WallTime {
        WallTime(milliseconds: time.milliseconds + (max(now, at) - at).milliseconds)
    }
}
