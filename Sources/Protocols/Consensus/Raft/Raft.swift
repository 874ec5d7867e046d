/// One node of a Raft group: elections, replication, snapshots and linearizable reads.
///
/// ## Overview
/// Follows Ongaro's thesis ("Consensus: Bridging Theory and Practice", 2014), with pre-vote (9.6),
/// CheckQuorum (6.2), leadership transfer (3.10), pipelining limited by count and bytes (10.2),
/// chunked snapshots (5) and ReadIndex (6.4).
///
/// ## Function
/// Entries are batched. A proposal requests an immediate tick (`deadline` is then at or before
/// `now`), and that tick writes and sends everything proposed in the meantime. Ordering rules:
/// - `persist` effects complete in order; each completion covers all earlier ones.
/// - A vote or acknowledgment is held until every write issued before it is durable
///   (`Raft+Durability.swift`). Append rejections and heartbeat responses wait only for the hard
///   state. Appends and heartbeats are not held.
/// - The leader counts itself toward a majority only for entries that are durable on its own disk.
///   It need not wait for that disk if the followers alone form a majority.
///
/// After each step, the caller reads `commitIndex` to learn what is committed.
public struct Raft: Machine {
    /// The input of the machine.
    public enum Event: Equatable, Sendable {
        /// `deadline` was reached.
        case tick
        /// A message arrived from a peer.
        case message(NodeID, RaftMessage)
        /// Proposes an entry. A follower forwards it to the leader; without a leader it is dropped.
        /// There is no response: the proposer must watch for the entry to commit, and may have to
        /// propose it again.
        case propose(EntryKind, payload: [UInt8])
        /// Requests a read index. With `alone`, also requests a read lease.
        case read(ReadID, alone: Bool = false)
        /// All writes up to this token are durable.
        case persisted(PersistToken)
        /// The snapshot with this token is durable.
        case snapshotSaved(PersistToken)
        /// A snapshot of the state at a committed, durable index, for log compaction.
        case snapshotTaken(Snapshot)
        /// A new link to the peer was opened. Messages in flight on the old one are lost.
        case peerUp(NodeID)
        /// The link to the peer has closed, as it does when the peer's process ends.
        case peerDown(NodeID)
        /// Transfers leadership to this node or, if nil, to the active voter with the highest match
        /// index.
        case transfer(NodeID?)
        /// Changes the membership, if `canChangeMembers` is true.
        case changeMembers(MembershipPayload)
        /// The entry at this index was proposed for this node after its restart, and is committed.
        case rejoined(at: LogIndex)
        /// Sends the snapshot to a follower, whatever its log has, if the snapshot is after this index.
        case sendSnapshot(to: NodeID, after: LogIndex)
        /// Deletes all of the log's files that the snapshot covers.
        case trimLog
        /// The answer to a `storage` effect.
        indirect case storage(StorageResult)
    }

    /// The output of the machine.
    public enum Effect: Equatable, Sendable {
        /// Send to a peer. The message may be lost, duplicated or reordered.
        case send(NodeID, RaftMessage)
        /// Persist the write, in order with other writes.
        case persist(LogWrite, PersistToken)
        /// Persist the snapshot. It need not be ordered with `persist` effects.
        case saveSnapshot(Snapshot, PersistToken)
        /// Discard the log through this index, which a durable snapshot covers.
        case compactLog(through: LogIndex)
        /// Replace the state with a leader's snapshot. `commitIndex` is at least its index.
        case restore(Snapshot)
        /// The read is linearizable once this index is applied.
        case readReady(ReadID, LogIndex)
        /// The read was not confirmed and may be retried.
        case readFailed(ReadID)
        /// The log again holds every entry that the node acknowledged before its restart.
        case repaired
        /// The leader's log conflicts with a locally committed entry, so a majority has lost data.
        /// This node accepts no entries until a leader's log matches again.
        case contradicted(by: NodeID, at: LogIndex)
        /// The disk has lost entries that this node acknowledged. The leader will resend them.
        case entriesLost(after: LogIndex, through: LogIndex)
        /// The peer sent a message that violates the protocol. The message was ignored.
        case peerFaulty(NodeID, PeerFault)
        /// Emitted only inside a `Node` that keeps old entries and snapshots on disk.
        indirect case storage(StorageRequest)
    }

    /// The time and output of the current step.
    struct Step {
        let now: Instant
        var out = Outbox<Effect>()

        mutating func emit(_ effect: Effect) { out.emit(effect) }
        mutating func mark(_ mark: Mark) { out.mark(mark) }
    }

    public let id: NodeID
    public let group: GroupID
    /// The node's current boot. Tokens and reads carry it, so that responses meant for an earlier
    /// boot are ignored.
    public let boot: Boot
    public let configuration: RaftConfiguration

    /// The voters. While there are none, the node is passive and waits for `bootstrap`.
    public internal(set) var quorum: Quorum
    /// All other voters and learners.
    public internal(set) var others: [NodeID]
    /// True if the latest membership lets this node vote.
    public internal(set) var isVoter = false
    /// The memberships in the log. The last one is in effect; truncation may revert to an earlier
    /// one.
    var memberships: [LoggedMembership] {
        didSet { latestMembers = memberships.last?.allMembers ?? [] }
    }
    /// The voters and learners of the latest membership, committed or not.
    public private(set) var latestMembers: [Member] = []
    /// The latest term seen.
    public internal(set) var term: Term
    /// The candidate that this node voted for in the current term.
    public internal(set) var vote: NodeID?
    /// The node's role in the current term.
    public internal(set) var role: Role = .follower
    /// The leader of the current term, if known.
    public internal(set) var leader: NodeID?
    public internal(set) var log: RaftLog
    /// The highest index known to be committed. Never decreases.
    public internal(set) var commitIndex: LogIndex
    /// The latest durable snapshot.
    public internal(set) var snapshot: Snapshot?
    /// Entries through this index are no longer needed and are dropped incrementally.
    var compactionTarget = LogIndex.zero

    // Timers
    package var prng: Prng
    var electionDeadline: Instant
    package var lastLeaderContact: Instant?
    /// The link to the leader has closed since that contact.
    var hasLostLeaderLink = false
    var flushAt: Instant?
    // Durability
    package var durability: Durability
    package var savingSnapshots: [SavingSnapshot] = []
    /// Set if old entries and snapshots are only on disk.
    var storage: RaftStorage?
    /// Set while the log may lack entries that the node acknowledged.
    @usableFromInline var repair: Repair?
    package var condition = StateCondition()
    // Candidates
    package var votes: SortedMap<NodeID, Bool> = [:]
    /// The payload of the no-op with which this node begins its term, if it is elected.
    package var firstPayload: [UInt8] = []
    // Followers
    package var incoming: IncomingSnapshot?
    /// True while the leader's log conflicts with a locally committed entry.
    public internal(set) var isContradicted = false
    /// The highest index that `entriesLost` has reported.
    var lostThrough = LogIndex.zero
    /// The highest index that appends from the current leader have shown to match its log.
    var verifiedIndex = LogIndex.zero
    /// The highest commit index received in an append from the current leader.
    package var leaderCommit = LogIndex.zero
    // Leaders
    package var progress: SortedMap<NodeID, Progress> = [:]
    var heartbeatAt: Instant
    /// When to check again that a majority is responding: no later than an election timeout after
    /// the last contact with one.
    var quorumCheckAt: Instant
    var clock: LeaderClock
    /// The timestamp of the last compacted entry, a lower bound for new timestamps.
    var stampFloor: ClusterTime
    package var reads = LeaderReads()
    var leases = Leases()
    package var pendingTransfer: LeadershipTransfer?
    /// The size of the uncommitted entries that this leader has appended; 0 in other roles. Entries
    /// from earlier leaders do not count, because they may be committed without this leader knowing
    /// it yet.
    public internal(set) var uncommittedBytes = 0
    private let layout = PassedByAddress()

    /// Creates a node from its durable state.
    ///
    /// - Parameters:
    ///   - voters: the voters as of the snapshot; empty if there is no snapshot or membership yet.
    ///   - learners: the learners as of the snapshot.
    ///   - stampFloor: the snapshot's timestamp, a lower bound for new timestamps.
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
        memberships = [LoggedMembership(index: start.index, voters: voters, learners: learners)]
        log = RaftLog(start: start, entries: durable.entries)
        // A leader's snapshot may have been persisted before the term in which it was sent.
        term = max(durable.hardState.term, log.lastTerm)
        vote = term == durable.hardState.term ? durable.hardState.vote : nil
        snapshot = durable.snapshot
        // The initial membership entry is identical on every node, so it is committed without a
        // quorum.
        commitIndex = start.index == .zero && !durable.entries.isEmpty ? LogIndex(1) : start.index
        prng = Prng(seed: seed)
        durability = Durability(durableIndex: log.lastIndex, unwritten: log.lastIndex.next)
        heartbeatAt = now
        quorumCheckAt = now
        self.stampFloor = stampFloor
        clock = LeaderClock(floor: stampFloor, since: now)
        electionDeadline = now
        for entry in durable.entries { recordMembership(in: entry) }
        activateMembership()
        if durable.mayLackTail {
            // A sole voter has no peer to recover entries from, so its repair ends immediately.
            // That must be persisted before other voters are added.
            if quorum.voters == [id] {
                durability.endsRepair = true
            } else {
                repair = Repair(startTerm: term)
            }
        }
        // Before the restart, the node may have confirmed a leader, and read leases may depend on
        // it.
        blockVotes(now)
        resetElectionTimer(now)
    }

    /// Initializes a new node with the voters and the first entry, which is identical on every
    /// node. It follows the snapshot, if the group begins with one.
    ///
    /// The entry is committed immediately. No message that depends on it is sent until it is
    /// durable.
    public mutating func bootstrap(
        voters: [NodeID], entry: Entry, at now: Instant, into out: inout Outbox<Effect>
    ) {
        var step = Step(now: now)
        swap(&step.out, &out)
        defer { swap(&step.out, &out) }
        precondition(
            log.last == log.start && quorum.voters.isEmpty, "\(id) is already bootstrapped")
        memberships = [LoggedMembership(index: entry.index, voters: voters, learners: [])]
        activateMembership()
        if voters == [id] { repair = nil }
        term = max(term, entry.term)
        log.append(entry)
        commitIndex = entry.index
        durability.hardStateChanged = true
        resetElectionTimer(now)
        finishStep(&step)
    }

    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        var step = Step(now: now)
        swap(&step.out, &out)
        defer { swap(&step.out, &out) }
        switch event {
        case .tick: onTick(&step)
        case .message(let sender, let message): onMessage(sender, message, &step)
        case .propose(let kind, let payload): onPropose(kind, payload, &step)
        case .read(let read, let wantsLease):
            // Until an append from this leader has matched, the follower may lack entries that the
            // leader believes it has, so it must not request a lease.
            let mayRequestLease = wantsLease && (role == .leader || verifiedIndex > .zero)
            onRead(read, from: id, leaseRequestedAt: mayRequestLease ? now : nil, &step)
        case .persisted(let token): onPersisted(token, &step)
        case .snapshotSaved(let token): onSnapshotSaved(token, &step)
        case .snapshotTaken(let snapshot): onSnapshotTaken(snapshot, &step)
        case .peerUp(let peer): onPeerUp(peer, &step)
        case .peerDown(let peer): onPeerDown(peer, step.now)
        case .transfer(let target): onTransfer(to: target, &step)
        case .changeMembers(let payload): onChangeMembers(payload, &step)
        case .rejoined(let index): onRejoined(at: index)
        case .sendSnapshot(let peer, let index): onSendSnapshot(to: peer, after: index, &step)
        case .trimLog: onTrimLog(&step)
        case .storage(let result): onStorage(result, &step)
        }
        discardAbandonedSnapshot(&step)
        compactIncrementally()
        finishStep(&step)
    }

    /// The earliest of the election, heartbeat, CheckQuorum, transfer, lease, disk and flush
    /// timers.
    public var deadline: Instant? {
        guard !quorum.voters.isEmpty else { return nil }
        // A learner never campaigns.
        var earliest = role == .leader ? heartbeatAt : isVoter ? electionDeadline : .distantFuture
        if let flushAt { earliest = min(earliest, flushAt) }
        if role == .leader {
            earliest = min(earliest, quorumCheckAt)
            if let pendingTransfer { earliest = min(earliest, pendingTransfer.deadline) }
            if let time = leases.checkAt { earliest = min(earliest, time) }
            if let stall = durability.stallTime(configuration) { earliest = min(earliest, stall) }
        }
        return earliest
    }

    /// The cluster time by the leader's clock; nil in other roles.
    public func clusterTime(at now: Instant) -> ClusterTime? {
        role == .leader ? clock.read(now) : nil
    }

    /// Adopts the timestamp and membership of a leader's snapshot that has replaced the state. Must
    /// be called before the next step.
    package mutating func restored(stamp: ClusterTime, members: [Member], learners: [Member]) {
        stampFloor = max(stampFloor, stamp)
        // A log that was kept may have a later membership.
        guard log.start == log.last else { return }
        memberships = [LoggedMembership(log.start.index, members, learners)]
        activateMembership()
    }

    // MARK: Events in all roles

    private mutating func onTick(_ step: inout Step) {
        if role == .leader {
            tickLeader(&step)
        } else if step.now >= electionDeadline, isVoter {
            onElectionTimeout(&step)
        }
        if let due = flushAt, step.now >= due { flush(&step) }
    }

    private mutating func onMessage(_ sender: NodeID, _ message: RaftMessage, _ step: inout Step) {
        // Accept messages from unknown nodes: this node may not have the latest membership yet
        // (thesis 4.1).
        guard message.group == group, sender != id, !quorum.voters.isEmpty else { return }
        guard acceptTerm(of: message, from: sender, &step) else { return }
        if role == .leader, message.term == term, message.body.isLeaderOnly {
            reportFaultyPeer(sender, .secondLeader, &step)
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
        case .readRequest(let read, let leaseRequestedAt):
            onRead(read, from: sender, leaseRequestedAt: leaseRequestedAt, &step)
        case .readResponse(let read, let index, let until):
            guard read.boot == boot else { return }
            onReadResponse(read, index: index, until: until, &step)
        }
    }

    /// Reports a message that violates the protocol. The caller ignores the message.
    func reportFaultyPeer(_ sender: NodeID, _ fault: PeerFault, _ step: inout Step) {
        step.mark(.faultyPeerRefused)
        step.emit(.peerFaulty(sender, fault))
    }

    /// Applies the term rules (Raft section 5.1). Returns false if the message needs no further
    /// handling.
    private mutating func acceptTerm(
        of message: RaftMessage, from sender: NodeID, _ step: inout Step
    ) -> Bool {
        if message.term == term { return true }
        if message.term > term {
            switch message.body {
            case .preVoteRequest, .preVoteResponse(granted: true):
                return true
            case .voteRequest(let request) where !request.transfer && hasRecentLeader(step.now):
                // A node that was cut off must not disrupt an active leader (thesis 4.2.3).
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
            // A stale leader that can reach only this node would otherwise never learn the new
            // term.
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
