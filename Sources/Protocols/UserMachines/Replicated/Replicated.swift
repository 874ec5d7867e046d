/// Replicates a `StateMachine` on a fixed set of hosts, with Raft and a write-ahead log.
///
/// ## Overview
/// A request is a command, and its response is the output of `apply`. Any host takes requests. It
/// forwards them to the leader, retries them while leaders change, and answers once the command is
/// committed and it has applied it itself. So responses are linearizable.
///
/// Each request is applied at most once. One that gets no response may or may not be applied, and a
/// client that sends it again makes a new request.
///
/// ## Function
/// Hosts with empty directories form the cluster once *all* of them have met; from then on, a
/// majority suffices. The first entry lists their directories, so that a host that has lost its
/// files is not mistaken for the one that voted and acknowledged.
public struct Replicated<State: StateMachine>: HostMachine {
    public typealias Message = ReplicationMessage
    public typealias Request = State.Command
    public typealias Response = State.Output
    public typealias Event = HostEvent<Message, Request>
    public typealias Effect = HostEffect<Message, Response>

    /// A request that this host took and has not answered.
    struct Pending: Equatable, Sendable {
        let request: RequestID
        let command: [UInt8]
        let expiresAt: Instant
        var retryAt: Instant
        /// Doubles with each retry, so that retries do not overload a slow cluster.
        var retryDelay: Interval
    }

    let options: ReplicationOptions
    let peers: [NodeID]
    var raft: Raft
    var raftOut = Outbox<Raft.Effect>()
    var store: LogStore

    /// Empty until the cluster is formed.
    var members: [Member] = []
    /// A hash of `members`. Messages from other clusters are ignored.
    var cluster: ClusterID?
    /// The directories of the peers that wait to form the cluster.
    var hellos: SortedMap<NodeID, Incarnation> = [:]

    /// By sequence number.
    var pending = OrderedMap<UInt64, Pending>()
    var nextSequence: UInt64 = 1
    /// When to look for hellos and proposals to repeat.
    var retryAt: Instant?

    /// The size of the entries applied since the last snapshot.
    var logBytes = 0
    var snapshotBytes = 0

    /// Counts the requests that exceeded a limit of `ReplicationOptions`, could not be decoded from
    /// their own encoding, or timed out.
    public private(set) var droppedRequests = 0
    /// Set once the host has stopped taking part. It then ignores all events.
    public private(set) var failure: ReplicationError?
    public var haltReason: String? { failure.map { "\($0)" } }
    var replica = ReplicaState<State>()

    /// The state at `appliedIndex`. It may be stale: for a linearizable read, send a command.
    public var state: State { replica.state }
    /// The last entry that this host has applied. A restart resets it to the latest snapshot.
    public var appliedIndex: LogIndex { replica.applied.index }
    /// The last entry that the latest durable snapshot covers.
    public var snapshotIndex: LogIndex { raft.snapshot?.point.index ?? .zero }
    public var role: Role { raft.role }
    public var term: Term { raft.term }
    /// The leader of the current term, if this host knows it.
    public var leader: NodeID? { raft.leader }

    /// Recovers the state from the host's files. Throws `RecoveryError` if they are damaged, and
    /// `ReplicationError` if they do not fit this program or these peers.
    public init(_ start: HostStart) throws {
        options = State.options
        // A live host cannot send a message of more than 8 MiB.
        precondition(
            max(options.maxCommandBytes, options.raft.appendBytes) <= 3 << 20,
            "maxCommandBytes and raft.appendBytes are at most 3 MiB")
        peers = start.peers
        var prng = Prng(seed: start.seed)
        let durable: DurableState
        (store, durable) = try LogStore.recover(
            start, incarnation: Incarnation(prng.next()), segmentBytes: options.segmentBytes)
        var replica = ReplicaState<State>()
        var members = [Member]()
        if let snapshot = durable.snapshot {
            (replica, members) = try ReplicaState.restore(snapshot)
            snapshotBytes = snapshot.size
        } else if let first = durable.entries.first {
            guard let payload = try? MembershipPayload(decoding: first.payload) else {
                throw ReplicationError.entryUnreadable(first.index)
            }
            members = payload.members
        }
        self.replica = replica
        raft = Raft(
            id: start.id, boot: store.boot, voters: members.map(\.id), durable: durable,
            configuration: options.raft, stampFloor: replica.stamp, seed: prng.next(),
            now: start.now)
        if !members.isEmpty { try adopt(members) }
    }

    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        guard failure == nil else { return }
        let before = (raft.term, raft.leader)
        do throws(ReplicationError) {
            try handle(event, now, &out)
            if store.isOpen { try advance(leaderBefore: before, now, &out) }
        } catch {
            failure = error
            return
        }
        for submission in store.takeSubmissions() {
            out.emit(.disk(submission.operations, token: submission.token))
        }
    }

    public var deadline: Instant? {
        store.isOpen && failure == nil ? earliest(raft.deadline, retryAt) : nil
    }

    private mutating func handle(
        _ event: Event, _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        switch event {
        case .request(let request, let command): try onRequest(request, command, now, &out)
        case .diskDone(let token):
            if let event = store.complete(token) { try stepRaft(event, now, &out) }
        // Until the new boot is durable, a crash could reuse its number for other requests.
        case _ where !store.isOpen: break
        case .start: break
        // The peer may return with another directory.
        case .linkDown(let peer): hellos[peer] = nil
        case .tick:
            if let due = raft.deadline, due <= now { try stepRaft(.tick, now, &out) }
        case .linkUp(let peer): try stepRaft(.peerUp(peer), now, &out)
        case .message(let peer, let message):
            switch message.body {
            case .hello(let incarnation): onHello(incarnation, from: peer, &out)
            case .members(let members): if cluster == nil { try bootstrap(members, now, &out) }
            case .raft(let sendersCluster, let message):
                if sendersCluster == cluster { try stepRaft(.message(peer, message), now, &out) }
            }
        }
    }

    /// Does what any event may have made possible.
    private mutating func advance(
        leaderBefore: (Term, NodeID?), _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        if cluster == nil, hellos.count == peers.count {
            let others = hellos.map { Member(id: $0.key, incarnation: $0.value) }
            try bootstrap((others + [localMember]).sorted(), now, &out)
        }
        try applyCommitted(&out)
        if raft.isInRepair, replica.table.sessions[raft.id]?.boot == store.boot {
            try stepRaft(.rejoined(at: appliedIndex), now, &out)
        }
        if logBytes >= max(options.snapshotLogBytes, snapshotBytes, 1), raft.canTakeSnapshot {
            let snapshot = replica.snapshot(members: members)
            logBytes = 0
            snapshotBytes = snapshot.size
            try stepRaft(.snapshotTaken(snapshot), now, &out)
        }
        try retry(all: leaderBefore != (raft.term, raft.leader), now, &out)
    }

    // MARK: Forming the cluster

    var localMember: Member { Member(id: raft.id, incarnation: store.incarnation) }

    private mutating func onHello(
        _ incarnation: Incarnation, from peer: NodeID, _ out: inout Outbox<Effect>
    ) {
        if cluster != nil {
            out.emit(.send(to: peer, Message(.members(members))))
        } else if peers.contains(peer) {
            hellos[peer] = incarnation
        }
    }

    /// Writes the first entry, which is identical on all hosts.
    private mutating func bootstrap(
        _ members: [Member], _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        try adopt(members)
        let entry = Entry(
            index: LogIndex(1), term: Term(1), stamp: .zero, kind: .membership,
            payload: MembershipPayload(members: members, clusterVersion: 1).encoded())
        raft.bootstrap(voters: members.map(\.id), entry: entry, at: now, into: &raftOut)
        try performRaftEffects(&out)
    }

    private mutating func adopt(_ members: [Member]) throws(ReplicationError) {
        let ids = members.map(\.id)
        guard ids == (peers + [raft.id]).sorted() else { throw .membersDiffer(ids) }
        guard members.contains(localMember) else { throw .directoryReplaced }
        var digest = Digest()
        members.digest(into: &digest)
        self.members = members
        cluster = ClusterID(digest.value)
        hellos = [:]
    }

    // MARK: Requests

    /// The lowest sequence number that this host still waits for.
    private var floor: UInt64 { pending.first?.key ?? nextSequence }

    private mutating func onRequest(
        _ request: RequestID, _ command: Request, _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        let sequence = nextSequence
        let bytes = command.encoded()
        // A committed command that cannot be decoded would stop every host.
        guard sequence - floor < options.maxPendingRequests, bytes.count <= options.maxCommandBytes,
            (try? Request(decoding: bytes)) != nil
        else {
            droppedRequests += 1
            return
        }
        nextSequence += 1
        pending[sequence] = Pending(
            request: request, command: bytes, expiresAt: now + options.requestTimeout,
            retryAt: now + options.raft.electionLower, retryDelay: options.raft.electionLower)
        try propose(bytes, sequence: sequence, now, &out)
    }

    /// Without a leader this does nothing; the next leader causes a retry.
    private mutating func propose(
        _ command: [UInt8]?, sequence: UInt64, _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        guard raft.leader != nil else { return }
        let proposal = Proposal(
            origin: raft.id, boot: store.boot, sequence: sequence, floor: floor, command: command)
        try stepRaft(.propose(.command, payload: proposal.encoded()), now, &out)
    }

    /// Repeats what may have been lost: what is overdue, or `all` of it because the leader changed.
    private mutating func retry(
        all: Bool, _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        guard cluster == nil || raft.isInRepair || !pending.isEmpty else { return retryAt = nil }
        guard all || retryAt ?? now <= now else { return }
        retryAt = now + options.raft.heartbeat
        if cluster == nil {
            for peer in peers { out.emit(.send(to: peer, Message(.hello(store.incarnation)))) }
        }
        if raft.isInRepair { try propose(nil, sequence: 0, now, &out) }
        while let oldest = pending.first, oldest.value.expiresAt <= now {
            _ = pending.popFirst()
            droppedRequests += 1
        }
        // The rest waits for the next pass, so that one burst cannot overflow a link.
        var budget = 4 << 20
        for (sequence, request) in pending where all || request.retryAt <= now {
            guard budget > 0 else {
                pending.update(sequence) { $0.retryAt = now }
                continue
            }
            budget -= request.command.count
            let first = options.raft.electionLower
            let delay = all ? first : min(request.retryDelay * 2, first * 8)
            pending.update(sequence) {
                $0.retryAt = now + delay
                $0.retryDelay = delay
            }
            try propose(request.command, sequence: sequence, now, &out)
        }
    }

    // MARK: Raft

    private mutating func stepRaft(
        _ event: Raft.Event, _ now: Instant, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        raft.step(event, at: now, into: &raftOut)
        try performRaftEffects(&out)
    }

    private mutating func performRaftEffects(_ out: inout Outbox<Effect>) throws(ReplicationError) {
        defer { raftOut.removeAll() }
        out.merge(raftOut.marks)
        for effect in raftOut.effects {
            switch effect {
            case .send(let peer, let message):
                if let cluster { out.emit(.send(to: peer, Message(.raft(cluster, message)))) }
            case .persist(let write, let token): store.persist(write, token)
            case .saveSnapshot(let snapshot, let token): store.save(snapshot, token)
            case .compactLog(let index): store.compact(through: index)
            case .restore(let snapshot): try restore(snapshot, &out)
            case .readReady, .readFailed, .repaired, .contradicted, .entriesLost, .peerFaulty,
                .storage:
                break
            }
        }
    }

    /// Stops at the end of the durable log, so that a snapshot may be taken at any time.
    private mutating func applyCommitted(_ out: inout Outbox<Effect>) throws(ReplicationError) {
        while appliedIndex < min(raft.commitIndex, raft.durableIndex) {
            guard let entry = raft.log.entry(at: appliedIndex.next) else {
                preconditionFailure("\(raft.id) has compacted an entry that it has not applied")
            }
            logBytes += entry.size
            do {
                guard let (proposal, output) = try replica.apply(entry),
                    proposal.origin == raft.id, proposal.boot == store.boot,
                    let answered = pending.removeValue(forKey: proposal.sequence)
                else { continue }
                out.emit(.respond(to: answered.request, output))
            } catch {
                throw .entryUnreadable(entry.index)
            }
        }
    }

    /// Adopts the leader's snapshot, and answers the requests that it covers.
    private mutating func restore(
        _ snapshot: Snapshot, _ out: inout Outbox<Effect>
    ) throws(ReplicationError) {
        (replica, _) = try ReplicaState.restore(snapshot)
        raft.restored(stamp: replica.stamp, members: members, learners: [])
        logBytes = 0
        snapshotBytes = snapshot.size
        guard let session = replica.table.sessions[raft.id], session.boot == store.boot else {
            return
        }
        for (sequence, bytes) in session.outputs {
            guard let answered = pending.removeValue(forKey: sequence) else { continue }
            guard let output = try? Response(decoding: bytes) else {
                throw .snapshotUnreadable(snapshot.point.index)
            }
            out.emit(.respond(to: answered.request, output))
        }
    }
}
