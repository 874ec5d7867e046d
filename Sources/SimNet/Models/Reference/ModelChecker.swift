/// Everything that clients are told is true. All answers, lists and room events are compared with a
/// reference model of the log (`ChatModel`), as of the entry that the node had applied.
///
/// ## Overview
/// A connection that has joined a room has a view of it: the members that it was told about. Room
/// events update the view, which must equal the model after each step. Missing, duplicate, false
/// and misrouted events are therefore found immediately. Each request must get exactly one answer
/// of the right kind before the node's timeout.
///
/// Messages are observed at the node, so it does not matter if they are lost on the way to a
/// client.
package struct ModelChecker: Checker {
    package static let name = "told"
    /// How many answers, events and views were compared with the model.
    package var exercised = 0

    struct PendingRequest: Sendable {
        let request: ClientRequest
        /// When the request arrived, shifted by any time that the node was paused since.
        var startedAt: Instant
        /// When the request arrived, without that shift.
        let arrivedAt: Instant
        /// The node's wall clock time at arrival.
        let wall: WallTime
        /// The node's applied index at arrival.
        var appliedIndex = LogIndex.zero
        /// See `ClientRequest.maxWait`, which has to decode the request.
        var maxWait = Interval.zero
        /// The request was retried under the same number. Only the newest copy gets the answer.
        var isSuperseded = false
        /// The deletion transaction that this request started.
        var transaction: UniqueID?
    }

    /// What a connection knows about a room.
    struct View: Sendable {
        let room: UniqueID
        /// The users of this connection in the room.
        var users: [String]
        /// All members of the room, sorted by name.
        var members: [String]
        var expectsDeletion = false
    }

    struct Connection: Sendable {
        let id: ConnectionID
        var pendingRequests: [PendingRequest] = []
        var views: [View] = []
        /// The deletion transactions that this connection started.
        var deletions: [UniqueID] = []
    }

    /// What one node has told its clients.
    struct ClientViews: Sendable {
        var wall = WallTime(milliseconds: 0)
        /// Sorted by ID.
        var connections: [Connection] = []
        /// How many elements of the model's `touched` the views have been compared with.
        var touchedCount = 0
        /// When the node was last checked for unanswered requests.
        var checkedAt = Instant.zero
        /// When the node last applied an entry, and the cluster time then.
        var appliedAt = Instant.zero
        var stamp = ClusterTime.zero
        /// When the node began to shut down.
        var drainingSince: Instant?
        var appliedIndex = LogIndex.zero
        /// When the node last installed a snapshot.
        var snapshotAt: Instant?
        /// False if no client waits for a service or for a change.
        var mayHaveWaiters = false
    }

    var model: ChatModel
    private(set) var clientViews = PerNode<ClientViews>(ClientViews())
    /// The applied index of each node after its last step.
    private var applied = PerNode<LogIndex>(.zero)
    private var ticks = 0
    /// The entry at which all service data was last compared.
    private var servicesComparedAt = (entry: UInt64(0), stamp: ClusterTime.zero)
    /// The wall clock times at which nodes received each message, by client message ID.
    var sendTimes: [String: [WallTime]] = [:]
    var issuedSessions: [SessionID] = []
    /// The outcomes of recent service commands, oldest first.
    var outcomes: [CommandOutcome] = []
    /// How often each command was sent without being executed or refused, by hash.
    var openAttempts: [UInt64: Int] = [:]
    /// Grants that never reached their client, and the cluster time at which each was first
    /// noticed.
    var undeliveredGrants: [CommandID: ClusterTime] = [:]
    /// For each cursor given to a client, the entry that created the last room on its page.
    var pageEnds: [String: LogIndex] = [:]

    package init(
        limits: StateLimits, connectionIDs: ConnectionIDMap = ConnectionIDMap(clientCount: 0)
    ) {
        model = ChatModel(limits: limits, connectionIDs: connectionIDs)
    }

    // MARK: Events

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent, at now: Instant) {
        switch event {
        case .wallClock(let time): clientViews.update(id) { $0.wall = time }
        case .connected(let connection):
            clientViews.update(id) { clientViews in
                let index = clientViews.connections.firstIndex { $0.id > connection }
                clientViews.connections.insert(
                    Connection(id: connection), at: index ?? clientViews.connections.count)
            }
        case .disconnected(let connection): clientViews.update(id) { $0.remove(connection) }
        case .drain: clientViews.update(id) { $0.drainingSince = $0.drainingSince ?? now }
        case .request(_, .images): break
        case .request(let connection, let request):
            recordAttempt(request)
            let maxWait = request.maxWait
            clientViews.update(id) { clientViews in
                guard let index = clientViews.index(of: connection) else { return }
                if maxWait > .zero { clientViews.mayHaveWaiters = true }
                if case .service(_, let numbering?) = request { clientViews.supersede(numbering) }
                clientViews.connections[index].pendingRequests.append(
                    PendingRequest(
                        request: request, startedAt: now, arrivedAt: now, wall: clientViews.wall,
                        appliedIndex: clientViews.appliedIndex, maxWait: maxWait))
            }
            if case .chat(.sendMessage(_, _, _, let name?)) = request {
                sendTimes[name, default: []].append(clientViews[id].wall)
            }
        default: break
        }
    }

    package mutating func crashed(_ id: NodeID) { clientViews[id] = ClientViews() }

    /// A node starts with this applied index.
    package mutating func restarted(_ id: NodeID, _ applied: LogIndex) {
        self.applied[id] = applied
        var new = ClientViews()
        new.touchedCount = model.touched.firstIndex { $0.index > applied } ?? model.touched.count
        clientViews[id] = new
    }

    package mutating func stepped(
        _ id: NodeID, _ node: UnsafePointer<Node>, _ event: NodeEvent, _ effects: [NodeEffect],
        at now: Instant
    ) throws(Violation) {
        let before = self.applied[id]
        let applied = node.pointee.state.applied.index
        guard applied != before || isDue(event) || effects.contains(where: \.isForClients) else {
            return
        }
        self.applied[id] = applied
        var clients = ClientViews()
        clientViews.update(id) { swap(&$0, &clients) }
        defer { clientViews.update(id) { swap(&$0, &clients) } }
        while model.index < applied {
            guard let entry = node.pointee.raft.log.entry(at: model.index.next) else {
                throw Violation(Self.name, "\(id) applied an entry that its log does not hold")
            }
            model.apply(entry)
        }
        var step = Step(
            id: id, entries: before...applied,
            didInstallSnapshot: node.pointee.raft.log.start.index > before && applied > before,
            timing: clients.beginStep(now, node, didApply: applied != before))
        if !model.services.answers.isEmpty { try compareOutcomes(step, node) }
        try checkExecutions(step)
        if model.index == applied, isServiceCheckDue(applied) {
            let previous = servicesComparedAt.stamp
            servicesComparedAt = (applied.rawValue, model.stamp)
            try compareServices(step, node)
            try checkUndeliveredGrants(clients, step)
            try checkExpiry(at: previous, step)
        }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let connection, let message):
                try answer(message, to: [connection], &clients, &step, node)
            case .deliver(let requesters, let message) where message.isRoomList:
                try answer(message, to: requesters, &clients, &step, node)
            case .deliver(let receivers, let message):
                try deliver(message, to: receivers, &clients, step)
            case .close(let connection, let reason):
                try checkClose(connection, reason, clients, step)
                clients.remove(connection)
            case .halt(.drained): try checkStop(clients, step, node)
            default: break
            }
        }
        if applied != before || step.hasJoined { try compareViews(&clients, step) }
        if case .tick = event {
            clients.discountPause(at: now)
            try checkTimeouts(clients, step, node.pointee.configuration.limits.requestTimeout, now)
            try checkRequestsAreHeld(clients, step, node)
        }
        if clients.mayHaveWaiters { try checkWaiters(&clients, step, node, event) }
    }

    /// True for every eighth tick, at which the node is checked for unanswered requests.
    private mutating func isDue(_ event: NodeEvent) -> Bool {
        guard case .tick = event else { return false }
        ticks += 1
        return ticks % 8 == 0
    }

    /// True after 48 entries, or after at least one entry and 4 seconds.
    private func isServiceCheckDue(_ applied: LogIndex) -> Bool {
        applied.rawValue >= servicesComparedAt.entry + 48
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
        var hasJoined = false
        var timing = StepTime()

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
        _ node: UnsafePointer<Node>
    ) throws(Violation) {
        for receiver in requesters {
            guard let index = clients.index(of: receiver) else {
                throw step.violation("\(message) goes to a connection that is closed")
            }
            try answer(message, to: &clients.connections[index], &step, node)
        }
    }

    // MARK: Room events

    private mutating func deliver(
        _ message: ServerMessage, to receivers: [ConnectionID], _ clients: inout ClientViews,
        _ step: Step
    ) throws(Violation) {
        if case .chat(.newMessage(let room, let chatMessage)) = message {
            try compare(chatMessage, in: room, step)
        }
        for receiver in receivers {
            guard let index = clients.index(of: receiver) else {
                throw step.violation("\(message) goes to a connection that is closed")
            }
            try applyEvent(message, to: &clients.connections[index], step)
        }
    }

    /// A message must equal what its sender submitted, at its position in the history.
    func compare(_ message: ChatMessage, in room: UniqueID, _ step: Step) throws(Violation) {
        guard let number = model.room(room, in: step.entries) else {
            throw step.violation("a message of room \(room), which does not exist")
        }
        let position = Int(clamping: message.sequence) - 1
        try step.require(
            model.rooms[number].messages.indices.contains(position)
                && model.rooms[number].messages[position].index <= step.entries.upperBound
                && model.rooms[number].messages[position].message == message,
            "nobody sent \(message) in room \(room)")
    }

    /// Applies a room event to a connection's view, with which it must be consistent.
    private mutating func applyEvent(
        _ message: ServerMessage, to connection: inout Connection, _ step: Step
    ) throws(Violation) {
        exercised += 1
        switch message {
        case .chat(.newMessage(let room, _)): _ = try view(of: room, connection, message, step)
        case .chat(.memberJoined(let room, let user, let count, let at)):
            let index = try view(of: room, connection, message, step)
            try step.require(
                !connection.views[index].members.contains(user),
                "\(message) to a client that already knows that member")
            let before = connection.views[index].members.count { TextKey($0) < TextKey(user) }
            connection.views[index].members.insert(user, at: before)
            try compare(count, nil, at, user, index, connection, message, step)
        case .chat(.memberLeft(let room, let user, let count, let reason, let at)):
            let index = try view(of: room, connection, message, step)
            guard let known = connection.views[index].members.firstIndex(of: user) else {
                throw step.violation("\(message) to a client that does not know that member")
            }
            connection.views[index].members.remove(at: known)
            try compare(count, reason, at, user, index, connection, message, step)
        case .chat(.deletionBegun(let room, let transaction, let initiator)):
            let index = try view(of: room, connection, message, step)
            let deletion = model.rooms.first { $0.creation.id == room }?.deletion
            // The client that requested the deletion gets an answer instead.
            let isInitiator =
                deletion.map { connection.deletions.contains($0.transaction) } ?? false
            try step.require(
                !isInitiator && !connection.views[index].expectsDeletion && transaction == nil
                    && initiator == deletion?.user && model.isMissing(room, in: step.entries),
                "\(message), which contradicts the model")
            connection.views[index].expectsDeletion = true
        case .chat(.roomDeleted(let room, let name)):
            let index = try view(of: room, connection, message, step)
            let known = model.rooms.first { $0.creation.id == room }
            try step.require(
                model.isMissing(room, in: step.entries) && known?.creation.name == name,
                "\(message), which contradicts the model")
            connection.views.remove(at: index)
        default: throw step.violation("\(message) is not a room event")
        }
    }

    private func view(
        of room: UniqueID, _ connection: Connection, _ message: ServerMessage, _ step: Step
    ) throws(Violation) -> Int {
        if let index = connection.views.firstIndex(where: { $0.room == room }) { return index }
        throw step.violation("\(message) to \(connection.id), which is not in the room")
    }

    /// A membership event must have the right time, reason and member count.
    private func compare(
        _ count: Int, _ reason: LeaveReason?, _ at: WallTime, _ user: String, _ index: Int,
        _ connection: Connection, _ message: ServerMessage, _ step: Step
    ) throws(Violation) {
        let view = connection.views[index]
        guard let room = model.room(view.room, in: step.entries) else {
            throw step.violation("\(message), and there is no such room")
        }
        // A snapshot reveals only the final state, and more entries may follow in the same step.
        if step.didInstallSnapshot {
            let members = model.rooms[room].members(at: step.entries.upperBound)
            // One entry may change the members more than once, in any order.
            let changes = model.rooms[room].changes.filter { step.entries.contains($0.index) }
            let memberLists = changes.map(\.members) + [members]
            let counts =
                memberLists.map(\.count) + [
                    model.rooms[room].members(at: step.entries.lowerBound).count
                ]
            let isPossible = count >= counts.min() ?? 0 && count <= counts.max() ?? 0
            try step.require(
                isPossible && memberLists.contains(where: { $0.contains(user) == (reason == nil) }),
                "\(message), and the members are \(members)")
            return
        }
        let change = model.rooms[room].changes.last {
            $0.user == user && $0.reason == reason && $0.at == at
                && step.entries.contains($0.index)
        }
        // A client learns of its own removal later: when the node knows the outcome, or when the
        // connection closes.
        let isRemoved = view.users.contains {
            let membership = model.rooms[room].membership(
                of: connection.id, as: $0, at: step.entries.upperBound)
            return membership?.reason == .inactive || membership?.reason == .nodeUnreachable
        }
        try step.require(
            change != nil && (isRemoved || count == view.members.count),
            "\(message), and that did not happen, or the members are \(view.members)")
    }

    // MARK: Views

    /// After a step, every view must list the current members, and none may refer to a deleted
    /// room.
    private mutating func compareViews(_ clients: inout ClientViews, _ step: Step) throws(Violation)
    {
        var rooms: [Int] = []
        while clients.touchedCount < model.touched.count,
            model.touched[clients.touchedCount].index <= step.entries.upperBound
        {
            let room = model.touched[clients.touchedCount].room
            if !rooms.contains(room) { rooms.append(room) }
            clients.touchedCount += 1
        }
        guard !rooms.isEmpty || step.hasJoined else { return }
        for connection in clients.connections {
            for view in connection.views {
                let number = rooms.first { model.rooms[$0].creation.id == view.room }
                guard number != nil || step.hasJoined else { continue }
                try compare(view, of: connection.id, step)
            }
        }
    }

    private mutating func compare(
        _ view: View, of connection: ConnectionID, _ step: Step
    ) throws(Violation) {
        exercised += 1
        let index = step.entries.upperBound
        guard let room = model.room(view.room, in: index...index) else {
            throw step.violation("\(connection) was not told that room \(view.room) is gone")
        }
        for user in view.users {
            let membership = model.rooms[room].membership(of: connection, as: user, at: index)
            guard let membership, membership.to > index else {
                // An idle member is told of its removal only when the node knows the outcome.
                if membership?.reason == .inactive { return }
                throw step.violation(
                    "\(connection) takes \(user) for a member of room \(view.room), wrongly")
            }
        }
        let members = model.rooms[room].members(at: index)
        try step.require(
            view.members == members,
            "\(connection) was told that \(view.members) are in room \(view.room), and"
                + " \(members) are")
    }

    // MARK: End of run

    /// At the end of a run, each node's state must equal the model.
    package mutating func finished(_ nodes: [Node]) throws(Violation) {
        for node in nodes {
            let step = Step(
                id: node.configuration.id,
                entries: node.state.applied.index...node.state.applied.index,
                didInstallSnapshot: false)
            let rooms = model.rooms(at: step.entries.upperBound)
            try step.require(
                node.state.rooms.table.count == rooms.count,
                "has \(node.state.rooms.table.count) rooms instead of \(rooms.count)")
            for room in rooms {
                exercised += 1
                let id = room.creation.id
                guard let held = node.state.room(id), held.creator == room.creation.creator,
                    node.state.rooms.room(named: room.creation.name) == id,
                    held.createdAt == room.creation.at,
                    held.history.lastSequence == room.lastSequence(at: step.entries.upperBound),
                    node.state.members(of: id) == room.members(at: step.entries.upperBound)
                else {
                    throw step.violation("keeps room \(room.creation.name) with wrong contents")
                }
            }
            // Another node may have applied more.
            guard model.index == node.state.applied.index else { continue }
            try withUnsafePointer(to: node) { (node) throws(Violation) in
                try compareServices(step, node)
            }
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

    /// Shifts the arrival times of pending requests after a pause of the node, which does not count
    /// toward their timeout.
    mutating func discountPause(at now: Instant) {
        let gap = now - checkedAt
        if gap > .seconds(1) {
            for index in connections.indices {
                for number in connections[index].pendingRequests.indices {
                    let at = connections[index].pendingRequests[number].startedAt
                    connections[index].pendingRequests[number].startedAt = min(at + gap, now)
                }
            }
        }
        checkedAt = now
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
