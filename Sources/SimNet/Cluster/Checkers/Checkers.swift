/// All checkers of a world.
///
/// Each call is forwarded to the checkers that need it. The Raft checkers share one
/// `ReplicaSummary` and one pass over the node's effects, and see the summary only when it has
/// changed. This keeps the cost of a step well under a microsecond.
public struct Checkers: Sendable {
    var committed = CommittedLog()
    var summaries = PerNode<ReplicaSummary?>(nil)
    /// What each node that evicts entries has recovered or written since it started.
    private var written = PerNode(RaftLog())
    package var blocks = BlockLibrary()

    var electionSafety = ElectionSafetyChecker()
    var termAndVote = TermAndVoteChecker()
    var leaderAppendOnly = LeaderAppendOnlyChecker()
    var logMatching = LogMatchingChecker()
    var leaderCompleteness = LeaderCompletenessChecker()
    var stateMachineSafety = StateMachineSafetyChecker()
    var committedDurable = CommittedDurableChecker()
    var durableFirst = DurableFirstChecker()
    var oneChange = OneChangeChecker()
    var snapshotTransfer = SnapshotTransferChecker()
    private var stateAgreement = StateAgreementChecker()
    private var restore = RestoreChecker()
    private var memory = MemoryChecker()
    var invariants = InvariantChecker()
    /// The service checkers, in the order of `makeServiceCheckers()`.
    private var services: [any ServiceChecker] = makeServiceCheckers()
    private var bulks = BulkHistory()
    /// The world sets its `limits`, which determine how long message IDs are remembered.
    var chat = FanOutChecker()
    private var conversation = ConversationChecker()
    private var clusterTime: ClusterTimeChecker
    var calendar: CalendarChecker
    var freshReads = FreshReadChecker()
    private var copyAge = CopyAgeChecker()
    private var expiry = ExpiryChecker()
    private var eviction = EvictionChecker()
    private var jobProposals = JobProposalChecker()
    private var presence: PresenceChecker
    private var readiness = ReadinessChecker()
    private var loadBalancer = LoadBalancerChecker()
    private var access = AccessChecker()
    private var isolation = IsolationChecker()
    private var failover = FailoverChecker()
    private var deletion = DeletionChecker()
    /// Nil for a restored cluster, whose log does not begin with the first entry, and in a
    /// `MistakeTrial`.
    private(set) var modelChecker: ModelChecker?
    private(set) var removalRequests = RemovalRequests()
    var calm = CalmChecker()
    /// The world tells it which version each node starts with.
    var rollback: RollbackChecker
    private var answersChecked = 0
    /// What clients and nodes have sent to each other.
    private(set) var messages = MessageCounts()
    /// What nodes have sent to clients in a step that installed a snapshot.
    private(set) var snapshotMessages = MessageCounts()
    var muted: MutedCheckers

    /// `drift` is the maximum clock drift in parts per million. Violations of the `muted` checkers
    /// are ignored.
    public init(drift: Int64 = 0, muted: [String] = []) {
        clusterTime = ClusterTimeChecker(drift: drift)
        calendar = CalendarChecker(drift: drift)
        presence = PresenceChecker(drift: drift)
        rollback = RollbackChecker(drift: drift)
        self.muted = MutedCheckers(muted)
    }

    /// The names of everything that can fail a run. Besides the checkers, this includes failures
    /// that the world reports itself, such as a node rejecting a valid directory or a healthy
    /// majority that does not serve.
    public static let names =
        Checkers().nonServiceCounts.map(\.name) + [
            DirectoryChecker.name, "halt", "peer-fault", "contradiction", "addressing", "edge",
            "codec",
            "convergence", LivenessChecker.name, "endless", BackupChecker.name,
            LeftoverChecker.name,
            DiskSpaceChecker.name, BlockChecker.name, ErasureChecker.name, RetentionChecker.name,
            "redis-copy",
            RecoveryChecker.name,
            VerificationChecker.name,
        ] + ClusterCheckers.names + makeServiceCheckers().map { type(of: $0).name }

    func isMuted(_ name: String) -> Bool { muted.contains(name) }

    /// Each checker's name and number of comparisons.
    public var exercised: [(name: String, count: Int)] {
        nonServiceCounts + services.map { (type(of: $0).name, $0.exercised) }
    }

    /// Like `exercised`, but without the service checkers.
    private var nonServiceCounts: [(name: String, count: Int)] {
        let first: [any Checker] = [
            electionSafety, termAndVote, leaderAppendOnly, logMatching, leaderCompleteness,
            stateMachineSafety, committedDurable, stateAgreement, restore, memory, clusterTime,
            freshReads, copyAge, expiry, jobProposals, presence, calm, readiness, access, isolation,
            failover, conversation, invariants, rollback, loadBalancer, durableFirst, oneChange,
            snapshotTransfer, calendar, eviction,
        ]
        return first.map { (type(of: $0).name, $0.exercised) } + [
            (ModelChecker.name, modelChecker?.exercised ?? 0), (FanOutChecker.name, chat.exercised),
            ("answers", answersChecked),
        ]
    }

    /// How many histories were too hard for their checker to decide.
    var undecided: Int { services.reduce(0) { $0 + $1.undecided } }

    /// The rooms about which a full outbox has dropped calls to another cluster.
    package var roomsWithDroppedCalls: [UniqueID] { modelChecker?.roomsWithDroppedCalls ?? [] }

    /// What these nodes still owe their clients, according to the reference model.
    func remainingWork(of nodes: [NodeID]) -> [RemainingWork] {
        modelChecker?.remainingWork(of: nodes) ?? []
    }

    /// How many answers to room deletions were checked.
    package var deletionsExercised: Int { deletion.exercised }

    /// How many commands the nodes have applied.
    var commandCount: Int { modelChecker?.commandCount ?? 0 }

    /// The highest index that any node knows to be committed.
    var lastCommitted: LogIndex { committed.last }

    /// Ignores all further violations except `contradiction`, which the nodes themselves report.
    mutating func muteAll() { muted = MutedCheckers(Self.names.filter { $0 != "contradiction" }) }

    /// Ignores all further violations, and drops the reference model; see `MistakeTrial`.
    mutating func muteForTrial() {
        muted = MutedCheckers(Self.names)
        modelChecker = nil
    }

    /// Enables the comparison with the reference model.
    mutating func enableModelChecker(_ limits: StateLimits, _ connectionIDs: ConnectionIDMap) {
        modelChecker = ModelChecker(limits: limits, connectionIDs: connectionIDs)
    }

    // MARK: Nodes

    mutating func willStep(_ id: NodeID, _ event: NodeEvent, localTime: Instant) {
        messages.count(event)
        isolation.willStep(id, event)
        switch event {
        case .request, .disconnected:
            if case .request(_, let request) = event { messages.count(request) }
            if case .request(_, .service(let sent, _)) = event {
                for leaver in removalRequests.record(sent) {
                    oneChange.removalRequested(of: leaver, after: committed.last)
                }
            }
            memory.willStep(event)
            freshReads.willStep(id, event, committed: committed.last)
            presence.willStep(id, event)
            deletion.willStep(id, event)
            modelChecker?.willStep(id, event, at: localTime)
            if case .request(_, .chat(.deleteRoom(let room, _))) = event {
                chat.deletionRequested(room)
            }
        case .peer(let sender, .raft(let message)):
            freshReads.received(message, from: sender, at: id)
            snapshotTransfer.received(message, from: sender, at: id)
            if case .appendResponse(.rejected) = message.body {
                leaderAppendOnly.rejected(id, by: sender)
            }
        case .persisted(let token): durableFirst.persisted(id, token)
        case .connected, .wallClock, .drain: modelChecker?.willStep(id, event, at: localTime)
        default: break
        }
    }

    mutating func marked(_ id: NodeID, _ event: NodeEvent, _ marks: MarkSet) {
        modelChecker?.marked(id, event, marks)
        access.isRequestDelayed = marks.delaysRequest
        jobProposals.didEvict = marks.contains(.blockEvicted)
    }

    /// Checks a node after it has handled an event. `localTime` is the time on the node's clock.
    mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect],
        localTime: Instant, at worldTime: Instant
    ) throws(Violation) {
        let before = summaries[id]
        if node.configuration.limits.logTailBytes > 0 {
            for case .persist(let write, _) in effects { record(write, of: id) }
            for case .storage(.blocks(let request)) in effects { blocks.record(request, of: id) }
            try node.withReference { (node) throws(Violation) in
                try checkStep(of: StoredReplica(node, written: written[id]), id, effects)
            }
        } else {
            try node.withReference { (node) throws(Violation) in
                try checkStep(of: node, id, effects)
            }
        }
        if let now = summaries[id] { try checkPromises(id, event, effects, from: before, to: now) }
        calendar.stepped(id, node, event, effects, at: worldTime)
        if let now = summaries[id], now.role == .leader, now.last != before?.last,
            now.last.term == now.term, let entry = node.raft.log.entry(at: now.last.index)
        {
            try muted.filter(clusterTime.appended(id, entry, at: worldTime))
            calendar.appended(id, node, entry, at: worldTime)
            if entry.kind == .clusterVersion { try checkUpgrade(node, entry, at: worldTime) }
        }
        let applied = node.state.applied.index
        if applied != before?.applied { try checkState(id, node, applied, at: worldTime) }
        let timeout = node.configuration.limits.inactivityTimeout
        try muted.filter(presence.stepped(id, effects, timeout: timeout, at: worldTime))
        try checkResponses(id, node, effects, applied)
        // The report of a pause does no other work. Another event follows it at once.
        if !event.isPause {
            try muted.filter(copyAge.stepped(id, node, localTime: localTime))
        }
        if summaries[id]?.role == .leader, applied != before?.applied || event.isTick {
            try muted.filter(expiry.stepped(id, node, localTime: localTime))
        }
        try muted.filter(
            jobProposals.stepped(
                id, node, event, isLeader: summaries[id]?.role == .leader,
                didApply: applied != before?.applied, localTime: localTime))
        try muted.filter(
            modelChecker?.stepped(id, node, event, effects, localTime: localTime))
        if applied != before?.applied, modelChecker != nil {
            try muted.filter(restore.checkTwin(of: &modelChecker!, id, node))
        }
        for loss in modelChecker?.takeLosses() ?? [] {
            switch loss {
            case .jobs(let jobs): for index in services.indices { services[index].lost(jobs: jobs) }
            case .messages(let room, let range): chat.gaveUp(range, in: room)
            }
        }
        try muted.filter(modelChecker?.checkChat(id, node, event, effects))
        try muted.filter(readiness.stepped(id, node, event, localTime: localTime))
        if event.isTick {
            try muted.filter(
                loadBalancer.ticked(
                    id, node, committed: committed.last, localTime: localTime))
        }
        try muted.filter(access.stepped(id, node, event, effects, at: localTime))
        try muted.filter(isolation.stepped(id, node, effects))
        try muted.filter(eviction.stepped(id, node, event, effects))
        try muted.filter(failover.stepped(id, node, event, localTime: localTime))
        guard memory.isDue() else { return }
        try muted.filter(memory.check(id, node))
        // The report of a pause does no other work, so the next step evicts the tail.
        if case .paused = event { return }
        if let before { try muted.filter(memory.checkTail(id, node, before: before)) }
    }

    /// Counts what a node tells its clients in a step that has installed a snapshot.
    mutating func countSnapshotMessages(_ effects: [NodeEffect]) {
        for effect in effects {
            switch effect {
            case .reply(_, let message), .deliver(_, let message): snapshotMessages.count(message)
            default: break
            }
        }
    }

    /// A node has just started from `durable`.
    mutating func started(_ id: NodeID, from durable: DurableState) {
        let log = RaftLog(start: durable.snapshot?.point ?? .zero, entries: durable.entries)
        setWrittenLog(log, of: id)
    }

    func writtenLog(of id: NodeID) -> RaftLog { written[id] }

    package mutating func setWrittenLog(_ log: RaftLog, of id: NodeID) { written[id] = log }

    package mutating func record(_ write: LogWrite, of id: NodeID) {
        written.update(id) { $0.apply(write) }
    }

    /// Checks a node that has just applied entries up to `applied`.
    private mutating func checkState(
        _ id: NodeID, _ node: Node, _ applied: LogIndex, at worldTime: Instant
    ) throws(Violation) {
        for index in services.indices {
            try muted.filter(services[index].stepped(id, node))
        }
        let digest = node.state.rollingDigest
        try muted.filter(stateAgreement.applied(id, upTo: applied, digest))
        try muted.filter(clusterTime.applied(id, node.state.stamp, at: worldTime))
        try muted.filter(calendar.applied(id, node, at: worldTime))
        if let entry = node.raft.log.entry(at: applied) {
            try muted.filter(clusterTime.applied(id, entry))
        }
        if restore.isDue(applied) || restore.isDueForWaiters(node, applied) {
            try muted.filter(restore.check(id, blocks.loaded(node.state)))
        }
    }

    private mutating func checkUpgrade(
        _ node: Node, _ entry: Entry, at worldTime: Instant
    ) throws(Violation) {
        let state = node.state
        // A member that was added meanwhile does not restart the wait.
        let members = state.founders.map(\.id).filter(state.members.map(\.id).contains)
        try muted.filter(
            rollback.raised(
                from: state.clusterVersion, stamp: entry.stamp, members: members,
                delay: node.configuration.limits.upgradeDelay, at: worldTime))
    }

    /// Checks what a node sends to its clients in one step.
    private mutating func checkResponses(
        _ id: NodeID, _ node: Node, _ effects: [NodeEffect], _ applied: LogIndex
    ) throws(Violation) {
        for position in effects.indices {
            if case .deliver(_, let message) = effects[position] { messages.count(message) }
            switch effects[position] {
            case .reply(let connection, let message):
                messages.count(message)
                try muted.filter(freshReads.answered(id, connection, message, from: applied))
                try muted.filter(
                    deletion.answered(id, connection, message) {
                        node.state.room($0).map { $0.host == nil } ?? false
                    })
                guard case .answered(let answer) = message else { continue }
                for index in services.indices {
                    try muted.filter(services[index].answered(id, answer, node))
                }
            case .deliver(let receivers, let message) where message.isRoomList:
                for receiver in receivers {
                    try muted.filter(freshReads.answered(id, receiver, message, from: applied))
                }
            case .deliver(_, .chat(.roomDeleted(let room, _))):
                try muted.filter(deletion.deleted(id, room))
            default: break
            }
        }
    }

    /// A leader is transferring its leadership, possibly at an operator's request.
    mutating func transferStarted(_ node: borrowing Node) throws(Violation) {
        guard let request = node.lastTransferRequest else { return }
        let term = node.raft.term
        try muted.filter(calm.transferStarted(request, in: term))
    }

    mutating func crashed(_ id: NodeID) {
        summaries[id] = nil
        freshReads.crashed(id)
        copyAge.crashed(id)
        calendar.crashed(id)
        presence.crashed(id)
        readiness.crashed(id)
        loadBalancer.crashed(id)
        access.crashed(id)
        isolation.crashed(id)
        failover.crashed(id)
        deletion.crashed(id)
        modelChecker?.crashed(id)
    }

    /// A node's data directory was replaced by an older copy.
    mutating func diskRolledBack(_ id: NodeID) { committedDurable.diskRolledBack(id) }

    /// A node started, either for the first time or from its disk.
    mutating func restarted(_ id: NodeID, _ node: Node) throws(Violation) {
        failover.restarted(id)
        try node.withReference { (node) throws(Violation) in
            try checkRestart(id, StoredReplica(node, written: written[id]))
        }
        if let now = summaries[id] { durableFirst.restarted(id, now) }
        let applied = node.state.applied.index
        modelChecker?.restarted(id, applied)
        if applied > .zero {
            let digest = node.state.rollingDigest
            try muted.filter(stateAgreement.applied(id, upTo: applied, digest))
        }
    }

    // MARK: Clients and end of run

    /// Real nodes are at this cluster version, so they may lack the promises of later ones.
    public mutating func serves(atVersion version: UInt32) {
        for index in services.indices { services[index].serves(atVersion: version) }
    }

    public mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        try muted.filter(chat.observed(client, observation, at: now))
        switch observation {
        case .invoked, .returned, .abandoned:
            for part in bulks.split(observation, of: client) ?? [observation] {
                for index in services.indices {
                    try muted.filter(services[index].observed(client, part, at: now))
                }
            }
        case .submitted, .refused, .acknowledged, .joined, .received, .detached, .followed:
            try muted.filter(conversation.observed(client, observation))
        }
    }

    /// The checks at the end of a successful final phase. `nodes` is the healthy majority, which has
    /// converged.
    mutating func finished(_ nodes: [Node]) throws(Violation) {
        if let first = nodes.first { try finished(first.state, of: first.configuration.id) }
        try muted.filter(stateAgreement.finished(nodes))
        for node in nodes.prefix(1) {
            if restore.isDue(LogIndex(node.state.applied.index.rawValue * 2)) {
                try muted.filter(restore.check(node.configuration.id, node.state))
            }
            try muted.filter(restore.checkRefounding(node.configuration.id, node.state))
            try muted.filter(restore.checkFaultyEntries(node.configuration.id, node.state))
        }
        for node in nodes.dropFirst() {
            try muted.filter(chat.compare(of: node.configuration.id, with: node.state.history(of:)))
        }
        try muted.filter(modelChecker?.finished(nodes))
    }

    /// Compares what clients observed with a node's final state, once all requests are answered.
    public mutating func finished(_ state: ReplicatedState, of node: NodeID) throws(Violation) {
        for index in services.indices { try muted.filter(services[index].finished(state)) }
        try muted.filter(chat.compare(of: node, with: state.history(of:)))
    }

    /// Compares the final members of each room with the clients that believe they are members.
    mutating func checkMemberships(_ clients: [SimClient], _ nodes: [Node]) throws(Violation) {
        try muted.filter(presence.finished(clients.flatMap(\.memberships), nodes))
    }

    /// Throws if a client received an answer that does not match its request.
    public mutating func checkAnswers(_ clients: [SimClient]) throws(Violation) {
        for (number, client) in clients.enumerated() {
            answersChecked += client.answerCount
            guard let unexpected = client.unexpectedAnswer, !isMuted("answers") else { continue }
            throw Violation("answers", "client \(number): \(unexpected)")
        }
    }
}

extension NodeEvent {
    fileprivate var isPause: Bool { if case .paused = self { true } else { false } }
    fileprivate var isTick: Bool { if case .tick = self { true } else { false } }
}
