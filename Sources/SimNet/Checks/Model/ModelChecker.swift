/// Everything that clients are told is true: all answers, lists and room events agree with the
/// reference model, as of the entry that the node had applied.
///
/// ## Overview
/// Each request must get exactly one answer of the right kind before the node's timeout.
/// `checkChat` judges chat requests, room events and the calls between clusters.
///
/// Messages are observed at the node, so it does not matter if they are lost on the way to a
/// client. All times are on the node's own clock, so drift and pauses need no allowance.
package struct ModelChecker: Checker {
    package static let name = "model"
    /// How many answers, events and views were compared with the model.
    package var exercised = 0

    struct PendingRequest: Sendable {
        let request: ClientRequest
        let arrivedAt: Instant
        /// The node's applied index at arrival.
        var appliedIndex = LogIndex.zero
        /// See `ClientRequest.maxWait`, which has to decode the request.
        var maxWait = Interval.zero
        /// The request was retried under the same number. Only the newest copy gets the answer.
        var isSuperseded = false
        /// It has waited for its caller's budget, or for other changes of blocks.
        var wasDelayed = false
        /// It was delayed, or may have waited for the node to catch up or to load blocks. Its
        /// timeout began again after that.
        var wasPutOff = false
    }

    struct Connection: Sendable {
        let id: ConnectionID
        var pendingRequests: [PendingRequest] = []
        /// It has sent chat requests, whose failures may look like those of `openSession`.
        var chats = false
    }

    /// What one node has told its clients.
    struct ClientViews: Sendable {
        /// Sorted by ID.
        var connections: [Connection] = []
        /// When the node last applied an entry, and the cluster time then.
        var appliedAt: Instant?
        var stamp = ClusterTime.zero
        /// When the node began to shut down.
        var drainingSince: Instant?
        var appliedIndex = LogIndex.zero
        var session: SessionID?
        /// When the node last installed a snapshot.
        var snapshotAt: Instant?
        /// False if no client waits for a service or for a change.
        var mayHaveWaiters = false
        /// The pending requests that were past their timeout at the last check.
        var overdueCount = 0
        var grantsCheckedAt = LogIndex.zero
        /// The node has reported that a request hit one of its rate limits.
        var hasHitRateLimit = false
    }

    var model: StateModel
    var witness: Witness
    /// The tables before the model's last entry, oldest first and one for each entry.
    private var pastTables: [ServiceTables] = []
    private(set) var clientViews = PerNode<ClientViews>(ClientViews())
    /// The applied index of each node after its last step.
    private var applied = PerNode<LogIndex>(.zero)
    private var ticks = 0
    var silences = PerNode(Silence())
    /// Those of the current step.
    private(set) var marks = MarkSet()
    /// The entry at which all service data was last compared.
    private var servicesComparedAt = (entry: UInt64(0), stamp: ClusterTime.zero)
    var issuedSessions: [SessionID] = []
    /// The outcomes of recent service commands, oldest first.
    var outcomes: [CommandOutcome] = []
    /// How often each command was sent without being executed or refused, by hash.
    var openAttempts: [UInt64: Int] = [:]
    var chat = ChatState()
    let connectionIDs: ConnectionIDMap

    package init(
        limits: StateLimits, connectionIDs: ConnectionIDMap = ConnectionIDMap(clientCount: 0)
    ) {
        self.connectionIDs = connectionIDs
        model = StateModel(limits: limits, connectionIDs: connectionIDs)
        witness = Witness(limits: limits)
    }

    /// How many commands the nodes have applied.
    package var commandCount: Int { model.commandCount }

    // MARK: Events

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent, at now: Instant) {
        switch event {
        case .connected(let connection):
            clientViews.update(id) { clientViews in
                let index = clientViews.connections.firstIndex { $0.id > connection }
                clientViews.connections.insert(
                    Connection(id: connection), at: index ?? clientViews.connections.count)
            }
        case .disconnected(let connection): clientViews.update(id) { $0.remove(connection) }
        case .drain: clientViews.update(id) { $0.drainingSince = $0.drainingSince ?? now }
        case .request(_, .images): break
        case .request(let connection, .chat(.signal(let signal, overHTTP: true))):
            willStep(
                id, .request(connection, .service(ServiceMessage(signal), request: nil)), at: now)
        case .request(let connection, .chat):
            clientViews.update(id) { clientViews in
                guard let index = clientViews.index(of: connection) else { return }
                clientViews.connections[index].chats = true
            }
        case .request(let connection, let request):
            recordAttempt(request)
            let maxWait = request.maxWait
            clientViews.update(id) { clientViews in
                guard let index = clientViews.index(of: connection) else { return }
                if maxWait > .zero { clientViews.mayHaveWaiters = true }
                if case .service(_, let numbering?) = request { clientViews.supersede(numbering) }
                clientViews.connections[index].pendingRequests.append(
                    PendingRequest(
                        request: request, arrivedAt: now,
                        appliedIndex: clientViews.appliedIndex,
                        maxWait: maxWait))
            }
        default: break
        }
    }

    /// Notes the rare paths of a step that let requests take longer. Call it before `stepped`.
    package mutating func marked(_ id: NodeID, _ event: NodeEvent, _ marks: MarkSet) {
        self.marks = marks
        let putsOff = marks.delaysRequest || marks.contains(.accessJudgedAgain)
        guard putsOff || marks.contains(.answerAwaitedBlocks) else { return }
        let sender: ConnectionID? = if case .request(let sender, _) = event { sender } else { nil }
        clientViews.update(id) { clients in
            for (index, connection) in clients.connections.enumerated() {
                for case (let number, var pending) in connection.pendingRequests.enumerated() {
                    if marks.contains(.answerAwaitedBlocks) { pending.wasPutOff = true }
                    if putsOff, sender ?? connection.id == connection.id {
                        pending.wasPutOff = true
                        if marks.delaysRequest { pending.wasDelayed = true }
                    }
                    clients.connections[index].pendingRequests[number] = pending
                }
            }
        }
    }

    package mutating func crashed(_ id: NodeID) { clientViews[id] = ClientViews() }

    /// A node starts with this applied index.
    package mutating func restarted(_ id: NodeID, _ applied: LogIndex) {
        self.applied[id] = applied
        silences[id] = Silence()
        clientViews[id] = ClientViews()
        chat.restarted(id, applied)
    }

    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect],
        localTime now: Instant
    ) throws(Violation) {
        if node.base.reachedLimits.contains(where: {
            $0.info.error == .rateLimited
        }) {
            clientViews.update(id) { $0.hasHitRateLimit = true }
        }
        let before = self.applied[id]
        silences.update(id) { $0.record(event, at: now) }
        let applied = node.state.applied.index
        guard applied != before || isDue(event) || effects.contains(where: \.isForClients) else {
            return
        }
        self.applied[id] = applied
        var clients = ClientViews()
        clientViews.update(id) { swap(&$0, &clients) }
        defer { clientViews.update(id) { swap(&$0, &clients) } }
        try advance(to: applied, id, node)
        let didInstallSnapshot = effects.installedSnapshot != nil
        if didInstallSnapshot { clients.snapshotAt = now }
        var step = Step(
            id: id, entries: before...applied, didInstallSnapshot: didInstallSnapshot,
            timing: clients.beginStep(now, node, didApply: applied != before))
        let session = node.base.session
        step.hasHitRateLimit = clients.hasHitRateLimit
        step.hasLostSession =
            exchange(&clients.session, with: session).map { $0 != session } == true
        if !model.services.answers.isEmpty { try compareOutcomes(step, node) }
        try checkExecutions(step)
        if model.index == applied, isServiceCheckDue(applied) {
            servicesComparedAt = (applied.rawValue, model.stamp)
            try compareServices(step, node)
        }
        for position in effects.indices {
            switch effects[position] {
            case .reply(_, .chat), .deliver(_, .chat): break
            case .reply(let connection, let message):
                try answer(message, to: [connection], &clients, &step, node)
            case .deliver(_, let message): throw step.violation("\(message) is not a room event")
            case .close(let connection, let reason):
                try checkClose(connection, reason, clients, step)
                clients.remove(connection)
            case .halt(.drained): try checkStop(clients, step, node)
            default: break
            }
        }
        if case .tick = event, node.halted == nil {
            try checkTimeouts(&clients, step)
            if clients.mayHaveWaiters { try checkCutOff(clients, step, node) }
            try checkUndeliveredGrants(&clients, step, node)
            try checkRequestsAreHeld(clients, step, node)
        }
        if clients.mayHaveWaiters { try checkWaiters(&clients, step, node, event) }
    }

    private mutating func advance(
        to index: LogIndex, _ id: NodeID, _ node: Node
    ) throws(Violation) {
        while model.index < index {
            guard let entry = node.raft.log.entry(at: model.index.next) else {
                throw Violation(Self.name, "\(id) applied an entry that its log does not hold")
            }
            if pastTables.count == 512 { pastTables.removeFirst(256) }
            pastTables.append(model.services.tables)
            model.apply(entry, &witness)
            try Self.require(
                model.services.choices.unexplainedStops.isEmpty,
                "entry \(entry.index.rawValue) leaves work undone where the reference model does "
                    + "not permit that")
            try Self.require(
                !model.services.choices.hasChangedMembersInVain,
                "entry \(entry.index.rawValue) refuses a change of the members, but makes a part of it"
            )
        }
    }

    /// The tables after an entry. Those of at least the last 256 entries are kept.
    func tables(at index: LogIndex) -> ServiceTables? {
        let age = Int(model.index.rawValue - index.rawValue)
        guard age > 0 else { return model.services.tables }
        return age <= pastTables.count ? pastTables[pastTables.count - age] : nil
    }

    /// True for every eighth tick, at which the node is checked for unanswered requests.
    private mutating func isDue(_ event: NodeEvent) -> Bool {
        guard case .tick = event else { return false }
        ticks += 1
        return ticks % 8 == 0
    }

    /// True after each entry while the services hold little, and at least after 48 entries, or after
    /// one entry and 4 seconds.
    private func isServiceCheckDue(_ applied: LogIndex) -> Bool {
        let services = witness.state.services
        let entries = min(1 + (services.otherByteCount + services.evictableBytes) / 512, 48)
        return applied.rawValue >= servicesComparedAt.entry + UInt64(entries)
            || applied.rawValue > servicesComparedAt.entry
                && model.stamp - servicesComparedAt.stamp >= .seconds(4)
    }

    /// The context in which the effects of one step are checked.
    struct Step {
        let id: NodeID
        /// The applied index before and after the step. Messages may be based on any entry in this
        /// range.
        let entries: ClosedRange<LogIndex>
        /// The node installed a snapshot.
        let didInstallSnapshot: Bool
        var timing = StepTime()
        /// The node's session has ended, so it closes all connections at once.
        var hasLostSession = false
        /// See `ClientViews.hasHitRateLimit`.
        var hasHitRateLimit = false

        func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation) {
            guard condition else { throw violation(message()) }
        }

        func violation(_ what: String) -> Violation {
            Violation(
                ModelChecker.name,
                "\(id), which applied \(entries.upperBound.rawValue) entries: \(what)")
        }
    }

    private mutating func answer(
        _ message: ServerMessage, to requesters: [ConnectionID], _ clients: inout ClientViews,
        _ step: inout Step,
        _ node: Node
    ) throws(Violation) {
        for receiver in requesters {
            guard let index = clients.index(of: receiver) else {
                throw step.violation("\(message) goes to a connection that is closed")
            }
            try answer(message, to: &clients.connections[index], &step, node)
        }
    }

    // MARK: End of run

    /// At the end of a run, each node's state must equal the model.
    package mutating func finished(_ nodes: [Node]) throws(Violation) {
        for node in nodes {
            let step = Step(
                id: node.configuration.id,
                entries: node.state.applied.index...node.state.applied.index,
                didInstallSnapshot: false)
            // Another node may have applied more.
            guard model.index == node.state.applied.index else { continue }
            try compareRooms(
                of: node, withSnapshot: node.configuration.id == nodes[0].configuration.id)
            try compareServices(step, node)
        }
    }
}

extension ModelChecker.ClientViews {
    /// The index of an open connection.
    func index(of connection: ConnectionID) -> Int? {
        var low = 0
        var high = connections.count
        while low < high {
            let middle = (low + high) / 2
            if connections[middle].id < connection { low = middle + 1 } else { high = middle }
        }
        return low < connections.count && connections[low].id == connection ? low : nil
    }

    mutating func remove(_ connection: ConnectionID) {
        if let index = index(of: connection) { connections.remove(at: index) }
    }

    /// A numbered request was retried, so its earlier copies no longer need an answer.
    mutating func supersede(_ numbering: RequestNumbering) {
        for index in connections.indices {
            for number in connections[index].pendingRequests.indices {
                guard
                    case .service(_, let older?) =
                        connections[index].pendingRequests[number].request,
                    older.session == numbering.session, older.sequence == numbering.sequence
                else { continue }
                connections[index].pendingRequests[number].isSuperseded = true
            }
        }
    }
}

extension [NodeEffect] {
    /// The index of the snapshot that replaced the node's state in this step.
    ///
    /// The start of the log does not tell: a node that lacks blocks gets a snapshot of entries that
    /// it has, and keeps them.
    var installedSnapshot: LogIndex? {
        for position in indices.reversed() {
            if case .note(.snapshotInstalled(let point, _)) = self[position] { return point.index }
        }
        return nil
    }
}
