/// The state machine of one node: Raft, the replicated state, client requests and the services'
/// agents.
///
/// ## Overview
/// A client's request becomes a command in the node's exactly-once session. The node proposes it,
/// across leader changes, until its outcome is known. Every node applies every entry. The node that
/// received the request answers it when it applies the entry, and the agents notify their clients
/// of other consequences.
///
/// ## What belongs where
/// | Part | Has | Never |
/// |---|---|---|
/// | `NodeBase` | Raft, storage, the replicated state, connections and pending requests | calls an agent |
/// | an agent | what one service does and remembers at this node only | sees more than `AgentContext`, or another agent |
/// | `Node` | the order in which those two act; admission, which needs the list of all services; views for drivers | keeps state of its own, except its deadline |
///
/// So a function that changes the node belongs here only if it is part of admission, or if it leads to
/// a call of an agent, as closing a connection or abandoning a command does. The hooks for the
/// simulator and for benchmarks are the exceptions.
///
/// ## Function
/// Nothing is answered before it is committed on a majority. A restarted node replays its log
/// without replies, since it has no connections. See `NodeEffect` for the ordering rules.
public struct Node: Machine {
    /// The node-local parts of the services that have one. Where several have work in a step, they are
    /// called in this order.
    struct Agents: Equatable, Sendable {
        var chat: ChatAgent
        var images: ImageAgent
        var queues = QueueAgent()
    }

    public internal(set) var base: NodeBase
    var agents: Agents
    /// When the node next needs a tick; updated after each step.
    public private(set) var deadline: Instant?
    /// Scratch space, empty between steps; kept for its storage.
    var effects = EntryEffects()

    /// Throws if the durable state is unreadable or belongs to another incarnation.
    public init(
        _ configuration: NodeConfiguration, durable: DurableState, now: Instant
    ) throws(StartRefusal) {
        var durable = durable
        try self.init(configuration, taking: &durable, now: now)
    }

    /// Like `init(_:durable:now:)`, but leaves `durable` empty. With `logTailBytes`, the snapshot
    /// is freed as the state is restored, so that the two are never in memory together.
    public init(
        _ configuration: NodeConfiguration, taking durable: inout DurableState, now: Instant
    ) throws(StartRefusal) {
        defer { durable = DurableState() }
        base = try NodeBase(configuration, services: Services.empty, durable: &durable, now: now)
        agents = Agents(chat: ChatAgent(configuration, now), images: ImageAgent(configuration, now))
        updateDeadline()
    }

    public mutating func step(
        _ event: NodeEvent, at now: Instant, into out: inout Outbox<NodeEffect>
    ) {
        if !base.explanations.isEmpty { base.explanations = [] }
        guard base.halted == nil else { return }
        if case .paused(let pause) = event {
            // Any other work would prolong the pause.
            base.onPaused(for: pause, at: now)
            return updateDeadline()
        }
        base.begin(now, &out)
        let before = base.raft.status
        handle(event)
        afterEvent(since: before)
        let isTick = if case .tick = event { true } else { false }
        if isTick, base.halted == nil { releaseDelayed() }
        if base.halted == nil {
            base.withContext {
                agents.chat.afterStep(&$0)
                agents.images.afterStep(&$0)
            }
        }
        if isTick, base.halted == nil { base.flushProposals() }
        if isTick, base.halted == nil { base.runStorage(.retries) }
        // Most requests only read the state or join the next entry, which is no news for storage.
        let isSettled = if case .request = event { base.isStorageSettled } else { false }
        if !isSettled, base.halted == nil { base.runStorage(.blocks(isTick: isTick)) }
        base.end(&out)
        updateDeadline()
    }

    /// The deadline is stored because drivers read it several times after each step.
    private mutating func updateDeadline() {
        guard base.halted == nil else { return deadline = nil }
        var first = earliest(base.deadline, agents.chat.deadline)
        first = earliest(first, base.withContext { agents.images.deadline($0) })
        deadline = earliest(first, agents.queues.deadline)
    }

    private mutating func handle(_ event: NodeEvent) {
        switch event {
        case .tick: onTick()
        case .peerUp(let peer):
            base.emit(.send(peer, .hello(base.hello)))
            agents.images.onLinkChanged(peer)
        case .peerDown(let peer):
            base.peering.forget(peer)
            base.stepStorage(.peerDown(peer))
            base.stepRaft(.peerDown(peer))
            agents.images.onLinkChanged(peer)
        case .peer(let peer, .hello(let hello)): base.onHello(hello, from: peer)
        case .peer(let peer, .raft(let message)): base.onRaftMessage(message, from: peer)
        case .peer(let peer, .assignID(let id)): base.onAssignedID(id, from: peer)
        case .peer(_, .removed): base.halt(.removed)
        case .peer(let peer, .clusterStatus(let isLive)):
            base.onClusterStatus(isLive: isLive, from: peer)
        case .peer(let peer, .clock(let time, let term)): base.onClock(time, in: term, from: peer)
        case .peer(let peer, .deliveries(let caller, let work)):
            if base.peering.accepts(peer) { base.charge(deliveries: Int(work), to: caller) }
        case .peer(let peer, .retirementReport(let report)):
            if base.peering.accepts(peer) {
                base.maintenance.retirements.record(report, from: peer)
            }
        case .peer(let peer, .storage(let message)):
            if base.peering.accepts(peer) { base.stepStorage(.message(peer, message)) }
        case .peer(let peer, .images(let message)):
            guard base.peering.accepts(peer) else { return }
            base.withContext { agents.images.onMessage(message, from: peer, &$0) }
        case .peer(let peer, .signal(let signal, let index)):
            guard base.peering.accepts(peer) else { return }
            base.withContext { agents.chat.onPeerSignal(signal, after: index, &$0) }
        case .persisted(let token): base.stepRaft(.persisted(token))
        case .snapshotSaved(let token): base.stepRaft(.snapshotSaved(token))
        case .storage(.bootClaimed): base.onBootClaimed()
        case .storage(let result): onStorage(result)
        case .diskUsage(let usage): base.onDiskUsage(usage)
        case .connected(let connection): onConnected(connection)
        case .access(let connection, let access, let lasts):
            onAccess(access, of: connection, lasts: lasts)
        case .job(let connection, let lease): base.clients.setJob(lease, of: connection)
        case .request(let connection, let request):
            if !base.delay(request, from: connection) { onRequest(request, from: connection) }
        case .disconnected(let connection): onDisconnected(connection)
        case .backlog(let connection, let bytes): onBacklog(bytes, of: connection)
        case .wallClock(let reading): onWallClock(reading)
        case .drain: onDrain()
        case .transfer(let target): base.stepRaft(.transfer(target))
        case .found: base.maintenance.mustBootstrap = base.peering.mayFoundOnRequest
        case .verifyBlocks: base.stepStorage(.verifyBlocks)
        case .giveUpBlocks(let names): base.stepStorage(.giveUpBlocks(names))
        case .called(let id, let result): base.withContext { agents.chat.onCalled(id, result, &$0) }
        case .imageFile(let number, let result):
            base.withContext { agents.images.onFile(number, result, &$0) }
        case .verifyImages: base.withContext { agents.images.verify(&$0) }
        case .giveUpImages(let ids): base.withContext { agents.images.giveUp(ids, &$0) }
        case .adoptImageDirectory: agents.images.adoptDirectory()
        case .timeZone(let name, let file): agents.queues.setTimeZone(name, tzif: file)
        case .paused: preconditionFailure("a pause begins no step")
        }
    }

    /// Applies committed entries, then does the work that this has unblocked.
    private mutating func afterEvent(since before: RaftStatus) {
        guard base.halted == nil else { return }
        if base.maintenance.mustBootstrap { base.bootstrap(base.peering.presentFounders) }
        handleReplacedState()
        applyCommitted()
        guard base.halted == nil else { return }
        base.afterApplying(since: before)
        answerReads()
    }
}
