/// What the agents of a node's services share: consensus, the replicated state, the clients and their
/// requests.
///
/// `Node` hands it to each part that acts in a step. It has the time and collects the effects for that long.
public struct NodeCore: Equatable, Sendable {
    /// What the node was told at its start.
    public let configuration: NodeConfiguration
    /// Consensus.
    public internal(set) var raft: Raft
    /// What entries apply to.
    public package(set) var state: ReplicatedState
    /// Why the node stopped deciding, if it did.
    public internal(set) var halted: HaltReason?
    package var peering: Peering
    /// The members that the accepted peers were last compared with.
    private var judgedBy: [Member] = []
    package var requests = Requests()
    package var clients = Clients()
    package var watches = Watches()
    package var callers = Callers()
    package var ledger = StateLedger()
    package var failureDetector = FailureDetector()
    /// The caller whose request is being handled: commands that are submitted meanwhile are charged to it.
    package var caller: TextKey?
    /// The node's exactly-once session, once it is open.
    package var session: SessionID?
    package var upkeep: Upkeep
    // What is large and seldom there is in an array of one or none, which keeps a node small.

    /// The snapshot that is being taken.
    package var encoder: [StateEncoder] = []
    /// It is written, and waits until the own log is durable up to there.
    var encoded: Snapshot?
    /// The leader's snapshot that takes the state's place.
    package var restoration: [Restoration] = []
    /// The state in whose place a snapshot has come, until the agents have heard of that.
    package var replaced: [ReplicatedState] = []

    package var prng: Prng
    private var wall = WallReading()
    /// The time of the step that is under way.
    package private(set) var now = Instant.zero
    /// When the state last came to where it is.
    package var appliedAt = Instant.zero
    package var freshness = Freshness()
    /// What the newest command of this node, or the opening of its session, says of cluster time.
    package var clock: ClockReading?
    private var out = Outbox<NodeEffect>()
    /// About how many bytes of answers there were since the last tick.
    package var answeredBytes = 0
    /// Scratch space, empty between steps; kept for its storage.
    private var raftOut = Outbox<Raft.Effect>()

    /// Makes what a node begins with; throws when the disk's content is not this node's.
    package init(
        _ configuration: NodeConfiguration, services: ServiceTable, durable: DurableState,
        now: Instant
    ) throws(StartRefusal) {
        precondition(configuration.members.contains(configuration.id), "a node is a member")
        self.configuration = configuration
        let durable = try FirstVersion.open(durable)
        state = try NodeCore.state(of: durable, services, configuration)
        let founders = try NodeCore.founders(state, durable)
        // A member that is no founder was added later.
        if let own = founders.first(where: { $0.id == configuration.id }),
            own.incarnation != configuration.incarnation
        {
            throw .foreignDirectory
        }
        var prng = Prng(seed: configuration.seed)
        raft = Raft(
            id: configuration.id, boot: configuration.boot,
            voters: (durable.snapshot == nil ? founders : state.members).map(\.id),
            learners: state.learners.map(\.id), durable: durable, configuration: configuration.raft,
            stampFloor: state.stamp,
            seed: prng.next(), now: now)
        self.prng = prng
        peering = Peering(configuration, founders: founders)
        upkeep = Upkeep(now, snapshotBytes: durable.snapshot?.size ?? 0)
        if founders.isEmpty, configuration.members.count == 1 { upkeep.mustFound = true }
    }

    /// What the wall clock shows.
    public var wallTime: WallTime { wall.read(now) }
    package mutating func setWallTime(_ time: WallTime) { wall = WallReading(time: time, at: now) }

    // MARK: Steps

    /// Begins a step: what is put out from now on goes into the driver's outbox.
    package mutating func begin(_ now: Instant, _ out: inout Outbox<NodeEffect>) {
        self.now = now
        swap(&self.out, &out)
    }

    /// Ends a step.
    package mutating func end(_ out: inout Outbox<NodeEffect>) {
        now = .zero
        swap(&self.out, &out)
    }

    /// Has the driver do something.
    package mutating func emit(_ effect: NodeEffect) { out.emit(effect) }
    /// Records that a named rare path was taken.
    package mutating func mark(_ mark: Mark) { out.mark(mark) }
    package mutating func merge(_ marks: MarkSet) { out.merge(marks) }

    /// Stops deciding.
    package mutating func halt(_ reason: HaltReason) {
        halted = reason
        emit(.halt(reason))
    }

    /// Like other queries that `Node` makes in each step, this is `mutating` only to get the core by
    /// reference: a call from another module would copy its 3 kB.
    package mutating func nextDeadline() -> Instant {
        var earliest = upkeep.deadline
        if let time = raft.deadline { earliest = min(earliest, time) }
        if let time = requests.deadline { earliest = min(earliest, time) }
        if let time = watches.deadline { earliest = min(earliest, time) }
        if let time = callers.deadline { earliest = min(earliest, time) }
        return earliest
    }

    // MARK: Consensus

    /// Steps consensus and carries its effects out.
    package mutating func drive(_ event: Raft.Event) {
        raft.step(event, at: now, into: &raftOut)
        collect()
        if raft.namedMembers != judgedBy {
            judgedBy = raft.namedMembers
            judgePeers()
        }
    }

    private mutating func collect() {
        merge(raftOut.marks)
        for position in raftOut.effects.indices {
            switch raftOut.effects[position] {
            case .send(let peer, let message):
                if peering.accepts(peer) { emit(.send(peer, .raft(message))) }
            case .persist(let write, let token): emit(.persist(write, token))
            case .saveSnapshot(let snapshot, let token): emit(.saveSnapshot(snapshot, token))
            case .compactLog(let index): emit(.compactLog(through: index))
            case .restore(let snapshot): restore(snapshot)
            case .readReady(let read, let index): requests.confirm(read.sequence, at: index)
            case .readFailed:
                // It is asked again when a leader is known, or after a while: see `readsToAsk`.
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
        switch peering.hear(hello, from: peer, state, named: raft.namedMembers) {
        case .accepted: drive(.peerUp(peer))
        case .waiting: emit(.note(.waitingForMembers(peering.missing)))
        case .refused(let refusal):
            mark(.foreignPeerRefused)
            emit(.note(.peerRefused(peer, refusal)))
        case .founded(let founders):
            mark(hello.founders.isEmpty ? .bootstrapped : .membershipAdopted)
            found(founders)
        case .wiped(let cluster):
            mark(.wipedNodeRefused)
            halt(.wiped(cluster: cluster))
        case .needsName:
            mark(.newDirectoryNamed)
            emit(.send(peer, .takeName(state.freeID(after: peer))))
        case .removed: tellRemoved(peer)
        }
    }

    /// The log or the state knows more of the members now. A peer that was taken for a member and has another
    /// directory must not count as that member, and needs another id.
    package mutating func judgePeers() {
        for (peer, hello) in peering.mistaken(state, named: raft.namedMembers) {
            onHello(hello, from: peer)
        }
    }

    /// The cluster begins with these founders: its first entry, the same on all of them.
    package mutating func found(_ founders: [Member]) {
        upkeep.mustFound = false
        // A node that joins a cluster is no founder.
        if founders.contains(peering.own), let reason = configuration.reasonNotToFound {
            return halt(reason)
        }
        // The first entry is the same whichever binary writes it; a later entry raises the version.
        let payload = MembershipPayload(
            members: founders, clusterVersion: NodeConfiguration.oldestVersion)
        let entry = Entry(
            index: LogIndex(1), term: Term(1), stamp: .zero, kind: .membership,
            payload: payload.encoded())
        let accepted = peering.begin(with: founders, state)
        raft.bootstrap(voters: founders.map(\.id), entry: entry, at: now, into: &raftOut)
        collect()
        emit(.note(.bootstrapped(ClusterID(founders: founders))))
        for (peer, _) in peering.hellos { emit(.send(peer, .hello(peering.hello))) }
        for peer in accepted { drive(.peerUp(peer)) }
    }
}

/// Cluster time had not gone beyond `stamp` when this node's own clock showed `at`.
package struct ClockReading: Equatable, Sendable {
    let stamp: ClusterTime
    let at: Instant
}

/// The wall clock as last told, carried on by the monotonic one.
struct WallReading: Equatable, Sendable {
    var time = WallTime(milliseconds: 0)
    var at = Instant.zero

    func read(_ now: Instant) -> WallTime {
        WallTime(milliseconds: time.milliseconds + (now - at).milliseconds)
    }
}
