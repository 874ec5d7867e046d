/// An executable specification of one Raft node: for each event, the messages and writes that must
/// follow, the new role, term and commit index, and the next deadline.
///
/// `willStep` applies the rule for the event, and `stepped` compares the result with the node. The
/// model has no log of its own. It reads the node's log before the step, and predicts where the log
/// ends afterward.
///
/// The rest of the node may then call Raft again in the same step, to propose, read, save a
/// snapshot or transfer leadership. The model learns of these calls from their results, and checks
/// that each was allowed. Other models check that they were due.
struct RaftModel: StepModel {
    static let name = "raft"

    /// Something that the node must emit. Entries are represented by their number.
    enum Output: Equatable, Sendable {
        case message(to: NodeID, Term, RaftMessage.Body, entries: Int)
        case write(
            PersistToken, HardState?, startAfter: SnapshotPoint?, last: LogIndex?, entries: Int,
            endsRepair: Bool)
        case other(NodeEffect)
    }

    struct Membership: Sendable {
        let index: LogIndex
        let voters: [NodeID]
        let learners: [NodeID]
    }

    let id: NodeID
    let boot: Boot
    let configuration: RaftConfiguration
    var now: Instant
    var expected: [Output] = []
    /// The peers to which the node may send in this step.
    var linked: [NodeID] = []

    var term: Term
    var vote: NodeID?
    var role = Role.follower
    var leader: NodeID?
    var commit: LogIndex
    var last: SnapshotPoint
    /// The stamp of the last entry; nil if it is in a snapshot that is not restored yet.
    var lastStamp: ClusterTime?
    /// The memberships in the log, oldest first.
    var memberships: [Membership] = []
    /// The voters of the last of them.
    private(set) var voters: [NodeID] = []
    private(set) var isVoter = false

    // Elections
    /// The possible ends of the election timeout. It is a single instant once it has been observed.
    var electionWindow: ClosedRange<Instant>
    var leaderContact: Instant?
    var votesBlockedUntil = Instant.zero
    var ballots = SortedMap<NodeID, Bool>()
    var repair: Repair?

    // Followers
    /// The index through which appends from the current leader have matched.
    var verified = LogIndex.zero
    var lostThrough = LogIndex.zero
    var isContradicted = false
    /// The node's own read lease.
    var lease = (until: Instant.zero, index: LogIndex.zero)
    /// The node's own reads that this step confirms.
    var confirmedReads: [UInt64] = []

    // Leaders
    var leadership = Leadership()
    var followers: [Follower] = []
    var transfer: Transfer?
    /// What the rest of the node has asked a leader to do in this step.
    var requestedTransfer: NodeID?
    var requestedMembership: MembershipPayload?

    // Disk
    var disk: Disk
    var isStallReported = false
    var snapshot: Snapshot?
    var saving: [SavingSnapshot] = []
    var incoming: IncomingSnapshot?
    var compaction = Compaction()
    /// Set if old entries and snapshots are only on disk.
    var files: Files?

    init(_ node: UnsafePointer<Node>, _ durable: DurableState, at now: Instant) {
        id = node.pointee.configuration.id
        boot = node.pointee.configuration.boot
        configuration = node.pointee.configuration.raft
        self.now = now
        let start = durable.snapshot?.point ?? .zero
        last = durable.entries.last.map { SnapshotPoint(index: $0.index, term: $0.term) } ?? start
        lastStamp = durable.entries.last?.stamp ?? node.pointee.state.stamp
        term = max(durable.hardState.term, last.term)
        vote = term == durable.hardState.term ? durable.hardState.vote : nil
        // The first entry is the same on all nodes, so it needs no quorum.
        commit = max(start.index, min(last.index, LogIndex(1)))
        snapshot = durable.snapshot
        let tailBytes = node.pointee.configuration.limits.logTailBytes
        files = tailBytes > 0 ? Files(window: tailBytes) : nil
        disk = Disk(durable: last.index, written: last.index)
        electionWindow = ClosedRange(uncheckedBounds: (now, now))
        let state = node.pointee.state
        memberships = [
            Membership(
                index: start.index, voters: state.members.map(\.id),
                learners: state.learners.map(\.id))
        ]
        activateMembership()
        for entry in durable.entries where entry.kind == .membership { recordMembership(entry) }
        if durable.mayLackTail {
            if voters == [id] { disk.endsRepair = true } else { repair = Repair(startTerm: term) }
        }
        blockVotes()
        resetElectionTimer()
    }

    // MARK: Before the step

    /// `newlyLinked` is a peer whose hello the node must accept in this step.
    mutating func willStep(_ step: NodeStep, linked newlyLinked: NodeID?, isDraining: Bool) {
        now = step.now
        compaction.isRaftStep = false
        compaction.startBefore = step.node.pointee.core.raft.log.start.index
        guard !voters.isEmpty else { return }
        switch step.event {
        case .tick, .peer(_, .raft), .peer(_, .hello), .persisted, .snapshotSaved, .transfer,
            .drain, .storage:
            linked = step.node.pointee.core.peering.accepted
        default: return
        }
        if electionWindow.lowerBound < electionWindow.upperBound { observeElectionTimer(step) }
        let log = step.node.pointee.core.raft.log
        switch step.event {
        case .tick: onTick(log)
        case .peer(let peer, .raft(let message)) where linked.contains(peer):
            onMessage(message, from: peer, log)
        case .peer(let peer, .hello) where peer == newlyLinked:
            linked.append(peer)
            onLinkUp(peer, log)
        case .persisted(let token): onPersisted(token, log)
        case .snapshotSaved(let token): onSnapshotSaved(token, log)
        case .storage(.snapshotWritten(.local, _)), .storage(.compacted): return
        case .storage(let result): onStorage(result)
        case .transfer(let target): startTransfer(to: target)
        case .drain where !isDraining: startTransfer(to: nil)
        default: return
        }
        compaction.isRaftStep = true
        discardAbandonedSnapshot()
        finishStep()
        if step.isTick { reportStall() }
    }

    private mutating func onTick(_ log: RaftLog) {
        if role == .leader {
            tickLeader(log)
        } else if isVoter, now >= electionWindow.lowerBound {
            onElectionTimeout()
        }
    }

    private mutating func onMessage(_ message: RaftMessage, from peer: NodeID, _ log: RaftLog) {
        guard message.group == .main, acceptTerm(of: message, from: peer) else { return }
        switch message.body {
        case .append, .heartbeat, .snapshotChunk:
            guard role != .leader else { return note(.peerFaulty(peer, .secondLeader)) }
            follow(peer)
        default: break
        }
        switch message.body {
        case .preVoteRequest(let request): onPreVoteRequest(request, message.term, from: peer)
        case .preVoteResponse(let granted): onPreVoteResponse(granted, message.term, from: peer)
        case .voteRequest(let request): onVoteRequest(request, from: peer)
        case .voteResponse(let granted): onVoteResponse(granted, from: peer)
        case .timeoutNow:
            if role == .follower, isVoter, repair == nil { campaign(isTransfer: true) }
        case .append(let request): onAppend(request, from: peer, log)
        case .heartbeat(let commit, let round): onHeartbeat(commit, round, from: peer, log)
        case .snapshotChunk(let chunk): onChunk(chunk, from: peer, log)
        case .appendResponse(let response): onAppendResponse(response, from: peer, log)
        case .heartbeatResponse(let round): onHeartbeatResponse(round, from: peer, log)
        case .snapshotResponse(let response): onSnapshotResponse(response, from: peer, log)
        case .forward(let kind, let payload): onForward(kind, size: payload.count, from: peer)
        case .readRequest(let read, let leaseStart):
            onRead(Read(origin: peer, id: read, leaseStart: leaseStart))
        case .readResponse(let read, let index?, let until) where read.boot == boot:
            confirmOwnRead(read, at: index, leaseUntil: until)
        case .readResponse: break
        }
    }

    /// The term rules (Raft section 5.1; thesis 4.2.3 and 9.6). Returns false if they dispose of
    /// the message.
    private mutating func acceptTerm(of message: RaftMessage, from peer: NodeID) -> Bool {
        if message.term == term { return true }
        if message.term > term {
            switch message.body {
            case .preVoteRequest, .preVoteResponse(granted: true): break
            case .voteRequest(let request) where !request.transfer && hasLiveLeader: return false
            default: becomeFollower(in: message.term, of: nil)
            }
            return true
        }
        switch message.body {
        case .append, .heartbeat, .snapshotChunk:
            send(.heartbeatResponse(round: 0), to: peer, after: .hardState)
        case .preVoteRequest: send(.preVoteResponse(granted: false), to: peer, after: .hardState)
        case .voteRequest: send(.voteResponse(granted: false), to: peer, after: .hardState)
        // Proposals and reads are valid in any term.
        case .forward, .readRequest: return true
        default: break
        }
        return false
    }

    // MARK: After the step

    mutating func stepped(_ step: NodeStep) throws(Violation) {
        (requestedTransfer, requestedMembership) = (nil, nil)
        if voters.isEmpty, let first = step.node.pointee.core.raft.log.entry(at: LogIndex(1)) {
            bootstrap(first)
        }
        if repair != nil || disk.endsRepair { observeRepair(step) }
        if role == .leader { try observeLeader(step) }
        if compaction.didInstall { observeInstalledMembers(step) }
        if step.statusBefore.role != role || step.statusBefore.term != term
            || step.statusBefore.leader != leader
        {
            note(.roleChanged(role, term, leader: leader))
        }
        try compareState(step)
        for position in step.effects.indices { try match(step.effects[position], step) }
        try require(expected.isEmpty, "does not emit \(expected[0])")
        try checkCompaction(step)
        try checkDeadline(step)
        try checkOwnReads(step)
    }

    private mutating func bootstrap(_ first: Entry) {
        recordMembership(first)
        if voters == [id] { repair = nil }
        term = max(term, Term(1))
        last = SnapshotPoint(index: LogIndex(1), term: Term(1))
        commit = last.index
        disk.isHardStateDirty = true
        resetElectionTimer()
        finishStep()
    }

    private mutating func compareState(_ step: NodeStep) throws(Violation) {
        func compare<Value: Equatable>(
            _ name: StaticString, _ actual: Value, _ expected: Value
        ) throws(Violation) {
            guard actual != expected else { return }
            throw Violation(Self.name, "has the \(name) \(actual) instead of \(expected)")
        }
        let node = step.node
        try compare("term", node.pointee.core.raft.term, term)
        try compare("role", node.pointee.core.raft.role, role)
        try compare("vote", node.pointee.core.raft.vote, vote)
        try compare("leader", node.pointee.core.raft.leader, leader)
        try compare("last entry", node.pointee.core.raft.log.last, last)
        try compare("commit index", node.pointee.core.raft.commitIndex, commit)
        try compare("durable index", node.pointee.core.raft.durableIndex, disk.durable)
        try compare("repair flag", node.pointee.core.raft.isInRepair, repair != nil)
        try compare("contradiction flag", node.pointee.core.raft.isContradicted, isContradicted)
        try compare(
            "number of received chunks", node.pointee.core.raft.incoming?.chunks.count,
            incoming?.chunks.count)
        if lastStamp == nil, step.applied == last.index {
            lastStamp = node.pointee.core.state.stamp
        }
        guard step.isPeriodic || last.index != step.lastBefore else { return }
        try compare("voters", node.pointee.core.raft.quorum.voters, voters)
        guard step.isPeriodic else { return }
        try compare("snapshot", node.pointee.core.raft.snapshot?.point, snapshot?.point)
    }

    /// Removes an effect of Raft from those that are expected. Ignores other effects.
    private mutating func match(_ effect: NodeEffect, _ step: NodeStep) throws(Violation) {
        let output: Output
        switch effect {
        case .send(let peer, .raft(let message)):
            var (body, count) = (message.body, 0)
            switch body {
            case .forward, .readRequest: return try checkRequestToLeader(message, to: peer)
            case .append(let request):
                count = request.entries.count
                body = .append(
                    AppendRequest(previous: request.previous, commit: request.commit, entries: []))
            default: break
            }
            output = .message(to: peer, message.term, body, entries: count)
        case .persist(let write, let token):
            output = .write(
                token, write.hardState, startAfter: write.startAfter,
                last: write.entries.last?.index, entries: write.entries.count,
                endsRepair: write.endsRepair)
        case .saveSnapshot(let taken, let token) where token.sequence > disk.issuedSnapshots:
            return try observeOwnSnapshot(taken, token)
        case .storage(.writeSnapshot(let part)) where part.source == .leader:
            output = .other(effect)
        case .storage(.compact), .storage(.discardSnapshot(.leader)): output = .other(effect)
        case .saveSnapshot, .compactLog, .note(.roleChanged), .note(.repaired),
            .note(.contradicted), .note(.entriesLost), .note(.peerFaulty), .note(.diskStalled),
            .note(.diskRecovered):
            output = .other(effect)
        default: return
        }
        guard let index = expected.firstIndex(of: output) else {
            throw Violation(Self.name, "emits \(output), but only \(expected) are due")
        }
        expected.remove(at: index)
    }

    /// Only a follower forwards proposals and reads, and only to its leader. It asks for a lease
    /// only once it knows that its log matches the leader's.
    private func checkRequestToLeader(_ message: RaftMessage, to peer: NodeID) throws(Violation) {
        try require(
            role == .follower && peer == leader && message.term == term,
            "sends \(message) to \(peer), which it does not follow")
        guard case .readRequest(_, let start?) = message.body else { return }
        try require(start == now && verified > .zero, "may not ask for this lease: \(message)")
    }

    private mutating func observeElectionTimer(_ step: NodeStep) {
        guard role != .leader, isVoter, let actual = step.node.pointee.core.raft.deadline,
            electionWindow.contains(actual)
        else { return }
        electionWindow = actual...actual
    }

    private mutating func checkDeadline(_ step: NodeStep) throws(Violation) {
        let actual = step.node.pointee.core.raft.deadline ?? .distantFuture
        let window =
            role == .leader
            ? leaderDeadline...leaderDeadline
            : isVoter ? electionWindow : Instant.distantFuture...Instant.distantFuture
        try require(
            window.contains(actual) && step.deadline <= actual,
            "is \(role) and sets its timer to \(actual.relative(to: now)), but it is due between "
                + "\(window.lowerBound.relative(to: now)) and \(window.upperBound.relative(to: now))"
        )
        if role != .leader, isVoter { electionWindow = actual...actual }
    }

    // MARK: Members

    /// The other voters and learners, ascending.
    var others: [NodeID] {
        (voters + memberships[memberships.count - 1].learners).filter { $0 != id }.sorted()
    }

    /// A membership takes effect as soon as it is in the log (thesis 4.1).
    mutating func recordMembership(_ entry: Entry) {
        guard let payload = try? MembershipPayload(decoding: entry.payload) else { return }
        memberships.append(
            Membership(
                index: entry.index, voters: payload.members.map(\.id),
                learners: payload.learners.map(\.id)))
        activateMembership()
    }

    mutating func activateMembership() {
        voters = memberships[memberships.count - 1].voters
        isVoter = voters.contains(id)
    }

    /// True if more than half of the voters satisfy the condition.
    @inline(__always)
    func isMajority(_ condition: (NodeID) -> Bool) -> Bool {
        voters.count(where: condition) * 2 > voters.count
    }

    mutating func note(_ note: Note) { expected.append(.other(.note(note))) }
}
