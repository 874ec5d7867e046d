/// One member of one replicated log: elections, replication, snapshots, linearizable reads.
///
/// ## Overview
/// Raft after Ongaro's thesis ("Consensus: Bridging Theory and Practice", 2014), with pre-vote and
/// check-quorum (9.6, 6.2), leadership transfer (3.10), pipelining under limits by count and by
/// bytes (10.2.1), chunked snapshots (5) and ReadIndex (6.4).
///
/// ## Function
/// Entries are batched: a proposal asks for a tick at once (`deadline` is then not after `now`), and
/// that tick writes and sends all that gathered meanwhile. Ordering rules:
/// - `persist` effects complete in order; each completion covers all before it.
/// - A message that promises something durable is held back until every write that was put out
///   before it is durable (`Raft+Durability.swift`). Appends, heartbeats and rejections are not held.
/// - The leader counts itself only for what is durable on its own disk, and need not wait for its
///   own disk where a majority of the others has an entry.
///
/// After each step, `commitIndex` says what is committed.
public struct Raft: Machine {
    /// The input of the machine.
    public enum Event: Equatable, Sendable {
        /// The deadline has come.
        case tick
        /// A member sent a message.
        case message(NodeID, RaftMessage)
        /// Append this to the log. A follower forwards it to the leader; without a leader
        /// it is dropped. There is no answer: the proposer must look for the entry among
        /// the committed ones, and may have to propose it again.
        case propose(EntryKind, payload: [UInt8])
        /// Find an index at which a read is linearizable. With `alone`, also ask for a read lease.
        case read(ReadID, alone: Bool = false)
        /// All writes up to this token are durable.
        case persisted(PersistToken)
        /// The snapshot of this token is durable.
        case snapshotSaved(PersistToken)
        /// The state at a committed, durable index, for compaction.
        case snapshotTaken(Snapshot)
        /// A new link to the member was opened. Messages under way on the old one are lost.
        case peerUp(NodeID)
        /// Hand leadership over to this member; if nil, to the live one whose log reaches furthest.
        case transfer(NodeID?)
        /// Change the members to these, if `canChangeMembers`.
        case changeMembers(MembershipPayload)
        /// The entry at this index was proposed for this member after its start, and is committed.
        case rejoined(at: LogIndex)
    }

    /// The output of the machine.
    public enum Effect: Equatable, Sendable {
        /// Send to a member; may be lost, doubled or reordered.
        case send(NodeID, RaftMessage)
        /// Make durable, in order.
        case persist(LogWrite, PersistToken)
        /// Make durable. Snapshots and `persist` effects need not wait for each other.
        case saveSnapshot(Snapshot, PersistToken)
        /// Remove the log up to here: a durable snapshot has everything in it.
        case compactLog(through: LogIndex)
        /// The state is replaced by a leader's snapshot; `commitIndex` is its index at least.
        case restore(Snapshot)
        /// The read is linearizable once this index is applied.
        case readReady(ReadID, LogIndex)
        /// The read was not confirmed; it may be asked for again.
        case readFailed(ReadID)
        /// The log has everything again that the member acknowledged before its start.
        case repaired
        /// The leader's log differs at an index that is committed here: a majority has lost
        /// data. This member takes no part until the log of a leader agrees.
        case contradicted(by: NodeID, at: LogIndex)
        /// The disk has lost entries that this member had acknowledged. The leader sends them again.
        case entriesLost(after: LogIndex, through: LogIndex)
        /// The member sent a message that no correct member sends. It was ignored.
        case peerFaulty(NodeID, PeerFault)
    }

    /// The step that is being carried out: its time and output.
    struct Step {
        let now: Instant
        var out = Outbox<Effect>()

        mutating func emit(_ effect: Effect) { out.emit(effect) }
        mutating func mark(_ mark: Mark) { out.mark(mark) }
    }

    /// The member's own id.
    public let id: NodeID
    /// The replicated log that this member belongs to.
    public let group: GroupID
    /// The present start of the member. Tokens and reads carry it, so that answers to an
    /// earlier start are ignored.
    public let boot: Boot
    /// Times and limits.
    public let configuration: RaftConfiguration

    /// The voters. Without any, the member is passive and waits for `bootstrap`.
    public internal(set) var quorum: Quorum
    /// The other members that get the log: voters and learners.
    public internal(set) var others: [NodeID]
    /// True if this member votes.
    package var isVoter = false
    /// The memberships that the log names, the last one in force; the others may still be undone.
    var memberships: [LoggedMembers]
    /// The latest term seen.
    public internal(set) var term: Term
    /// The candidate that this member voted for in that term.
    public internal(set) var vote: NodeID?
    /// Its role in that term.
    public internal(set) var role: Role = .follower
    /// The leader of that term, once known.
    public internal(set) var leader: NodeID?
    /// The log.
    public internal(set) var log: RaftLog
    /// Everything up to here is committed; never goes back.
    public internal(set) var commitIndex: LogIndex
    /// The newest durable snapshot.
    public internal(set) var snapshot: Snapshot?
    /// Entries up to here are no longer needed in the log. They are dropped a few at a time.
    var compactable = LogIndex.zero

    // Waiting
    package var prng: Prng
    var electionDeadline: Instant
    package var lastLeaderContact: Instant?
    var flushAt: Instant?
    // Durability
    package var durability: Durability
    package var savingSnapshots: [SavingSnapshot] = []
    /// Set while the log may lack entries that the member acknowledged.
    @usableFromInline var repair: Repair?
    // Candidates
    package var votes: SortedMap<NodeID, Bool> = [:]
    // Followers
    package var incoming: IncomingSnapshot?
    /// True while the leader's log differs from what is committed here.
    public internal(set) var isContradicted = false
    /// The last lost entry that `entriesLost` has reported.
    var lostThrough = LogIndex.zero
    /// Up to here the log equals that of the present leader, as its appends have shown.
    var agreed = LogIndex.zero
    /// The highest commit index in an append of the present leader.
    package var leaderCommit = LogIndex.zero
    // Leaders
    package var progress: SortedMap<NodeID, Progress> = [:]
    var heartbeatAt: Instant
    /// When to check again whether a majority still answers. Never later than the time at
    /// which it may have stopped.
    var quorumCheckAt: Instant
    var clock: LeaderClock
    /// The stamp up to which the log is compacted: no new one may fall below it.
    var stampFloor: ClusterTime
    package var reads = LeaderReads()
    var leases = Leases()
    var handover: Handover?
    /// The bytes of uncommitted entries that this leader has appended; 0 in other roles. Entries of
    /// earlier leaders do not count, since they may be committed without this leader knowing it yet.
    public internal(set) var uncommittedBytes = 0

    /// Makes a member from what its disk holds.
    ///
    /// - Parameters:
    ///   - voters: the members at the snapshot, or none when there is no snapshot and no membership yet.
    ///   - learners: the members at the snapshot that get the log and do not vote.
    ///   - stampFloor: the stamp of the state in the snapshot, below which no stamp may fall.
    public init(
        id: NodeID, group: GroupID = .main, boot: Boot, voters: [NodeID], learners: [NodeID] = [],
        durable: DurableState, configuration: RaftConfiguration, stampFloor: ClusterTime,
        seed: UInt64, now: Instant
    ) {
        self.id = id
        self.group = group
        self.boot = boot
        self.configuration = configuration
        let start = durable.snapshot?.point ?? .zero
        quorum = Quorum(voters)
        others = []
        memberships = [LoggedMembers(index: start.index, voters: voters, learners: learners)]
        log = RaftLog(start: start, entries: durable.entries)
        // A leader's snapshot may have become durable before the term in which it came.
        term = max(durable.hardState.term, log.lastTerm)
        vote = term == durable.hardState.term ? durable.hardState.vote : nil
        snapshot = durable.snapshot
        // The first membership is the same on every member, so its commitment needs no vote.
        commitIndex = start.index == .zero && !durable.entries.isEmpty ? LogIndex(1) : start.index
        prng = Prng(seed: seed)
        durability = Durability(durableIndex: log.lastIndex, unwritten: log.lastIndex.next)
        heartbeatAt = now
        quorumCheckAt = now
        self.stampFloor = stampFloor
        clock = LeaderClock(floor: stampFloor, since: now)
        electionDeadline = now
        for entry in durable.entries { noteMembership(in: entry) }
        adoptMembership()
        if durable.mayLackTail {
            // A sole voter cannot ask others for lost entries, so its repair ends at once.
            // That must be on disk before other members vote.
            if quorum.voters == [id] {
                durability.endsRepair = true
            } else {
                repair = Repair(since: term)
            }
        }
        // Before this start the member may have confirmed a leader, on which read leases rely.
        pledge(now)
        resetElectionTimer(now)
    }

    /// Gives a new member its first entry, which is the same on every member, and the voters.
    ///
    /// The entry counts as committed at once. The member sends nothing that relies on it before it is durable.
    public mutating func bootstrap(
        voters: [NodeID], entry: Entry, at now: Instant, into out: inout Outbox<Effect>
    ) {
        var step = Step(now: now)
        swap(&step.out, &out)
        defer { swap(&step.out, &out) }
        precondition(log.last == .zero && quorum.voters.isEmpty, "\(id) is bootstrapped already")
        memberships = [LoggedMembers(index: entry.index, voters: voters, learners: [])]
        adoptMembership()
        if voters == [id] { repair = nil }
        term = max(term, entry.term)
        log.append(entry)
        commitIndex = entry.index
        durability.hardStateChanged = true
        resetElectionTimer(now)
        finishStep(&step)
    }

    /// Takes one event.
    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        var step = Step(now: now)
        swap(&step.out, &out)
        defer { swap(&step.out, &out) }
        switch event {
        case .tick: onTick(&step)
        case .message(let sender, let message): onMessage(sender, message, &step)
        case .propose(let kind, let payload): onPropose(kind, payload, &step)
        case .read(let read, let alone):
            // Until an append of this leader has matched, the follower may lack entries
            // that the leader believes it has. So it gets no lease before.
            let mayAsk = alone && (role == .leader || agreed > .zero)
            onRead(read, from: id, asked: mayAsk ? now : nil, &step)
        case .persisted(let token): onPersisted(token, &step)
        case .snapshotSaved(let token): onSnapshotSaved(token, &step)
        case .snapshotTaken(let snapshot): onSnapshotTaken(snapshot, &step)
        case .peerUp(let peer): onPeerUp(peer, &step)
        case .transfer(let target): onTransfer(to: target, &step)
        case .changeMembers(let payload): onChangeMembers(payload, &step)
        case .rejoined(let index): onRejoined(at: index)
        }
        compactSome()
        finishStep(&step)
    }

    /// The earliest of the election, heartbeat, quorum, transfer, disk and flush times.
    @inline(__always)
    public var deadline: Instant? {
        guard !quorum.voters.isEmpty else { return nil }
        // A learner never campaigns.
        var earliest = role == .leader ? heartbeatAt : isVoter ? electionDeadline : .distantFuture
        if let flushAt { earliest = min(earliest, flushAt) }
        if role == .leader {
            earliest = min(earliest, quorumCheckAt)
            if let handover { earliest = min(earliest, handover.deadline) }
            if let time = leases.checkAt { earliest = min(earliest, time) }
            if let stall = durability.stallTime(configuration) { earliest = min(earliest, stall) }
        }
        return earliest
    }

    /// The cluster time by the leader's clock; nil in other roles.
    public func clusterTime(at now: Instant) -> ClusterTime? {
        role == .leader ? clock.read(now) : nil
    }

    /// Takes over the stamp and members of a leader's snapshot that has replaced the log.
    /// Must be called before the next step.
    package mutating func restored(stamp: ClusterTime, members: [Member], learners: [Member]) {
        stampFloor = max(stampFloor, stamp)
        memberships = [LoggedMembers(log.start.index, members, learners)]
        adoptMembership()
    }

    // MARK: Events that every role takes

    private mutating func onTick(_ step: inout Step) {
        if role == .leader {
            tickLeader(&step)
        } else if step.now >= electionDeadline, isVoter {
            onElectionTimeout(&step)
        }
        if let due = flushAt, step.now >= due { flush(&step) }
    }

    private mutating func onMessage(_ sender: NodeID, _ message: RaftMessage, _ step: inout Step) {
        // Messages of unknown members are accepted: this member may not know the newest
        // membership yet (thesis 4.1).
        guard message.group == group, sender != id, !quorum.voters.isEmpty else { return }
        guard acceptTerm(of: message, from: sender, &step) else { return }
        if role == .leader, message.term == term, message.body.isOfLeader {
            refuse(sender, .secondLeader, &step)
            return
        }
        switch message.body {
        case .preVoteRequest(let request):
            onPreVoteRequest(request, term: message.term, from: sender, &step)
        case .preVoteResponse(let granted):
            onPreVoteResponse(granted, term: message.term, from: sender, &step)
        case .voteRequest(let request): onVoteRequest(request, from: sender, &step)
        case .voteResponse(let granted): onVoteResponse(granted, from: sender, &step)
        case .append(let request): onAppend(request, from: sender, &step)
        case .appendResponse(let response):
            onAppendResponse(response, from: sender, &step)
        case .heartbeat(let commit, let round):
            onHeartbeat(commit: commit, round: round, from: sender, &step)
        case .heartbeatResponse(let round):
            onHeartbeatResponse(round: round, from: sender, &step)
        case .snapshotChunk(let chunk): onSnapshotChunk(chunk, from: sender, &step)
        case .snapshotResponse(let response):
            onSnapshotResponse(response, from: sender, &step)
        case .timeoutNow: onTimeoutNow(&step)
        case .forward(let kind, let payload):
            onForward(kind, payload, from: sender, &step)
        case .readRequest(let read, let asked):
            onRead(read, from: sender, asked: asked, &step)
        case .readResponse(let read, let index, let until):
            guard read.boot == boot else { return }
            onReadResponse(read, index: index, until: until, &step)
        }
    }

    /// Ignores a message that no correct member sends, and reports it.
    func refuse(_ sender: NodeID, _ fault: PeerFault, _ step: inout Step) {
        step.mark(.faultyPeerRefused)
        step.emit(.peerFaulty(sender, fault))
    }

    /// Compares terms (Raft section 5.1); false when the message has been dealt with.
    private mutating func acceptTerm(
        of message: RaftMessage, from sender: NodeID, _ step: inout Step
    ) -> Bool {
        if message.term == term { return true }
        if message.term > term {
            switch message.body {
            case .preVoteRequest, .preVoteResponse(granted: true):
                return true
            case .voteRequest(let request) where !request.transfer && hearsLeader(step.now):
                // A member that was away must not depose a leader that a majority hears (6.2.3).
                step.mark(.voteRefusedLeaderAlive)
                return false
            case .append, .heartbeat, .snapshotChunk:
                becomeFollower(in: message.term, of: sender, &step)
            case .preVoteResponse, .voteRequest, .voteResponse, .appendResponse,
                .heartbeatResponse, .snapshotResponse, .timeoutNow, .forward, .readRequest,
                .readResponse:
                becomeFollower(in: message.term, of: nil, &step)
            }
            return true
        }
        switch message.body {
        case .append, .heartbeat, .snapshotChunk:
            // An old leader that hears only this member would otherwise never learn (6.2.3).
            step.mark(.oldLeaderToldOfHigherTerm)
            send(sender, .heartbeatResponse(round: 0), after: .term)
        case .preVoteRequest:
            send(sender, .preVoteResponse(granted: false), after: .term)
        case .voteRequest:
            send(sender, .voteResponse(granted: false), after: .term)
        case .forward, .readRequest:
            return true
        case .preVoteResponse, .voteResponse, .appendResponse, .heartbeatResponse,
            .snapshotResponse, .timeoutNow, .readResponse:
            break
        }
        return false
    }
}
