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
package struct Told: Checker {
    package static let name = "told"
    /// How many answers, events and views were compared with the model.
    package var exercised = 0

    struct Question: Sendable {
        let request: ClientRequest
        /// When the request arrived, shifted by any time that the node was paused since.
        var at: Instant
        /// When the request arrived, without that shift.
        let since: Instant
        /// The node's wall clock time at arrival.
        let wall: WallTime
        /// The request was retried under the same number. Only the newest copy gets the answer.
        var isMoot = false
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
        var expectsEnd = false
    }

    struct Connection: Sendable {
        let id: ConnectionID
        var questions: [Question] = []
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
        var seen = 0
        /// When the node was last checked for unanswered requests.
        var lookedAt = Instant.zero
        /// When the node last applied an entry, and the cluster time then.
        var appliedAt = Instant.zero
        var stamp = ClusterTime.zero
        /// When the node began to shut down.
        var drainsSince: Instant?
        /// The number of consecutive checks that found a client waiting needlessly.
        var vainLooks = 0
    }

    var model: ChatModel
    private(set) var ears = PerNode<ClientViews>(ClientViews())
    /// The applied index of each node after its last step.
    private var applied = PerNode<LogIndex>(.zero)
    private var ticks = 0
    /// The entry at which all service data was last compared.
    private var servicesComparedAt = (entry: UInt64(0), stamp: ClusterTime.zero)
    /// The wall clock times at which nodes received each message, by client message ID.
    var sendings: [String: [WallTime]] = [:]
    var givenSessions: [SessionID] = []
    /// The outcomes of recent service commands, oldest first.
    var deeds: [CommandOutcome] = []
    /// Grants that never reached their client, and the cluster time at which each was first
    /// noticed.
    var unheard: [Asker: ClusterTime] = [:]
    /// For each cursor given to a client, the entry that created the last room on its page.
    var pageEnds: [String: LogIndex] = [:]

    package init(limits: StateLimits, names: ConnectionNames = ConnectionNames(clients: 0)) {
        model = ChatModel(limits: limits, names: names)
    }

    // MARK: Events

    package mutating func hears(_ id: NodeID, _ event: NodeEvent, at now: Instant) {
        switch event {
        case .wallClock(let time): ears.update(id) { $0.wall = time }
        case .connected(let connection):
            ears.update(id) { ears in
                let place = ears.connections.firstIndex { $0.id > connection }
                ears.connections.insert(
                    Connection(id: connection), at: place ?? ears.connections.count)
            }
        case .disconnected(let connection): ears.update(id) { $0.forget(connection) }
        case .drain: ears.update(id) { $0.drainsSince = $0.drainsSince ?? now }
        case .request(_, .images): break
        case .request(let connection, let request):
            ears.update(id) { ears in
                guard let place = ears.place(of: connection) else { return }
                if case .service(_, let numbering?) = request { ears.supersede(numbering) }
                ears.connections[place].questions.append(
                    Question(request: request, at: now, since: now, wall: ears.wall))
            }
            if case .chat(.sendMessage(_, _, _, let name?)) = request {
                sendings[name, default: []].append(ears[id].wall)
            }
        default: break
        }
    }

    package mutating func crashed(_ id: NodeID) { ears[id] = ClientViews() }

    /// A node starts with this applied index.
    package mutating func restarted(_ id: NodeID, _ applied: LogIndex) {
        self.applied[id] = applied
        var new = ClientViews()
        new.seen = model.touched.firstIndex { $0.index > applied } ?? model.touched.count
        ears[id] = new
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
        var own = ClientViews()
        ears.update(id) { swap(&$0, &own) }
        defer { ears.update(id) { swap(&$0, &own) } }
        while model.index < applied {
            guard let entry = node.pointee.raft.log.entry(at: model.index.next) else {
                throw Violation(Self.name, "\(id) applied an entry that its log does not hold")
            }
            model.apply(entry)
        }
        var step = Step(
            id: id, entries: before...applied,
            isJump: node.pointee.raft.log.start.index > before && applied > before,
            hearing: own.hears(now, node, isNew: applied != before))
        if !model.services.answers.isEmpty { try compareOutcomes(step, node) }
        if model.index == applied, isServiceLookDue(applied) {
            let previous = servicesComparedAt.stamp
            servicesComparedAt = (applied.rawValue, model.stamp)
            try compareServices(step, node)
            try lookForLostGifts(own, step)
            try lookForOverdue(at: previous, step)
        }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let connection, let message):
                try answer(message, to: [connection], &own, &step, node)
            case .deliver(let askers, let message) where message.isRoomList:
                try answer(message, to: askers, &own, &step, node)
            case .deliver(let receivers, let message):
                try deliver(message, to: receivers, &own, step)
            case .close(let connection, let reason):
                try closes(connection, reason, own, step)
                own.forget(connection)
            case .halt(.drained): try stops(own, step, node)
            default: break
            }
        }
        if applied != before || step.hasJoined { try compareViews(&own, step) }
        if case .tick = event {
            own.looks(at: now)
            try lookForSilence(own, step, node.pointee.configuration.limits.requestTimeout, now)
            if model.index == applied { try lookForVainWaiting(&own, step, node) }
        }
    }

    /// True for every eighth tick, at which the node is checked for unanswered requests.
    private mutating func isDue(_ event: NodeEvent) -> Bool {
        guard case .tick = event else { return false }
        ticks += 1
        return ticks % 8 == 0
    }

    /// True after 48 entries, or after at least one entry and 4 seconds.
    private func isServiceLookDue(_ applied: LogIndex) -> Bool {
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
        let isJump: Bool
        var hasJoined = false
        var hearing = StepTime()

        func require(_ condition: Bool, _ otherwise: @autoclosure () -> String) throws(Violation) {
            guard condition else { throw violation(otherwise()) }
        }

        func violation(_ what: String) -> Violation {
            Violation(
                Told.name,
                "\(id), which applied \(entries.upperBound.rawValue) entries: \(what)")
        }
    }

    private mutating func answer(
        _ message: ServerMessage, to askers: [ConnectionID], _ own: inout ClientViews,
        _ step: inout Step,
        _ node: UnsafePointer<Node>
    ) throws(Violation) {
        for asker in askers {
            guard let place = own.place(of: asker) else {
                throw step.violation("\(message) goes to a connection that is closed")
            }
            try answer(message, to: &own.connections[place], &step, node)
        }
    }

    // MARK: Room events

    private mutating func deliver(
        _ message: ServerMessage, to receivers: [ConnectionID], _ own: inout ClientViews,
        _ step: Step
    ) throws(Violation) {
        if case .chat(.newMessage(let room, let said)) = message {
            try compare(said, in: room, step)
        }
        for receiver in receivers {
            guard let place = own.place(of: receiver) else {
                throw step.violation("\(message) goes to a connection that is closed")
            }
            try tell(message, to: &own.connections[place], step)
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
            "nobody said \(message) in room \(room)")
    }

    /// Applies a room event to a connection's view, with which it must be consistent.
    private mutating func tell(
        _ message: ServerMessage, to connection: inout Connection, _ step: Step
    ) throws(Violation) {
        exercised += 1
        switch message {
        case .chat(.newMessage(let room, _)): _ = try view(of: room, connection, message, step)
        case .chat(.memberJoined(let room, let user, let count, let at)):
            let place = try view(of: room, connection, message, step)
            try step.require(
                !connection.views[place].members.contains(user), "\(message) to one who knew it")
            let before = connection.views[place].members.count { TextKey($0) < TextKey(user) }
            connection.views[place].members.insert(user, at: before)
            try compare(count, nil, at, user, place, connection, message, step)
        case .chat(.memberLeft(let room, let user, let count, let reason, let at)):
            let place = try view(of: room, connection, message, step)
            guard let known = connection.views[place].members.firstIndex(of: user) else {
                throw step.violation("\(message) to one who knew of no such member")
            }
            connection.views[place].members.remove(at: known)
            try compare(count, reason, at, user, place, connection, message, step)
        case .chat(.deletionBegun(let room, let transaction, let initiator)):
            let place = try view(of: room, connection, message, step)
            let deletion = model.rooms.first { $0.creation.id == room }?.deletion
            // The client that requested the deletion gets an answer instead.
            let hasAsked = deletion.map { connection.deletions.contains($0.transaction) } ?? false
            try step.require(
                !hasAsked && !connection.views[place].expectsEnd && transaction == nil
                    && initiator == deletion?.user && model.lacks(room, in: step.entries),
                "\(message), which is not so")
            connection.views[place].expectsEnd = true
        case .chat(.roomDeleted(let room, let name)):
            let place = try view(of: room, connection, message, step)
            let known = model.rooms.first { $0.creation.id == room }
            try step.require(
                model.lacks(room, in: step.entries) && known?.creation.name == name,
                "\(message), which is not so")
            connection.views.remove(at: place)
        default: throw step.violation("\(message) is no news")
        }
    }

    private func view(
        of room: UniqueID, _ connection: Connection, _ message: ServerMessage, _ step: Step
    ) throws(Violation) -> Int {
        if let place = connection.views.firstIndex(where: { $0.room == room }) { return place }
        throw step.violation("\(message) to \(connection.id), which is not in the room")
    }

    /// A membership event must have the right time, reason and member count.
    private func compare(
        _ count: Int, _ reason: LeaveReason?, _ at: WallTime, _ user: String, _ place: Int,
        _ connection: Connection, _ message: ServerMessage, _ step: Step
    ) throws(Violation) {
        let view = connection.views[place]
        guard let room = model.room(view.room, in: step.entries) else {
            throw step.violation("\(message), and there is no such room")
        }
        // A snapshot reveals only the final state, and more entries may follow in the same step.
        if step.isJump {
            let members = model.rooms[room].members(at: step.entries.upperBound)
            // One entry may change the members more than once, in any order.
            let changes = model.rooms[room].changes.filter { step.entries.contains($0.index) }
            let moments = changes.map(\.members) + [members]
            let counts =
                moments.map(\.count) + [
                    model.rooms[room].members(at: step.entries.lowerBound).count
                ]
            let isPossible = count >= counts.min() ?? 0 && count <= counts.max() ?? 0
            try step.require(
                isPossible && moments.contains(where: { $0.contains(user) == (reason == nil) }),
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
            let seat = model.rooms[room].seat(
                of: connection.id, as: $0, at: step.entries.upperBound)
            return seat?.reason == .inactive || seat?.reason == .nodeUnreachable
        }
        try step.require(
            change != nil && (isRemoved || count == view.members.count),
            "\(message), and that did not happen, or the members are \(view.members)")
    }

    // MARK: Views

    /// After a step, every view must list the current members, and none may refer to a deleted
    /// room.
    private mutating func compareViews(_ own: inout ClientViews, _ step: Step) throws(Violation) {
        var rooms: [Int] = []
        while own.seen < model.touched.count,
            model.touched[own.seen].index <= step.entries.upperBound
        {
            let room = model.touched[own.seen].room
            if !rooms.contains(room) { rooms.append(room) }
            own.seen += 1
        }
        guard !rooms.isEmpty || step.hasJoined else { return }
        for connection in own.connections {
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
            let seat = model.rooms[room].seat(of: connection, as: user, at: index)
            guard let seat, seat.to > index else {
                // An idle member is told of its removal only when the node knows the outcome.
                if seat?.reason == .inactive { return }
                throw step.violation(
                    "\(connection) takes \(user) for a member of room \(view.room), and is none")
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
                entries: node.state.applied.index...node.state.applied.index, isJump: false)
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
                else { throw step.violation("keeps room \(room.creation.name) wrongly") }
            }
            // Another node may have applied more.
            guard model.index == node.state.applied.index else { continue }
            try withUnsafePointer(to: node) { (node) throws(Violation) in
                try compareServices(step, node)
            }
            let held = node.state.sessions.table.map(\.key.rawValue)
            let meant = model.sessions.map(\.id.rawValue)
            try step.require(held == meant, "has sessions \(held) instead of \(meant)")
        }
    }
}

extension Told.ClientViews {
    /// The index of an open connection.
    func place(of connection: ConnectionID) -> Int? {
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
    mutating func looks(at now: Instant) {
        let gap = now - lookedAt
        if gap > .seconds(1) {
            for place in connections.indices {
                for number in connections[place].questions.indices {
                    let at = connections[place].questions[number].at
                    connections[place].questions[number].at = min(at + gap, now)
                }
            }
        }
        lookedAt = now
    }

    mutating func forget(_ connection: ConnectionID) {
        if let place = place(of: connection) { connections.remove(at: place) }
    }

    /// A numbered request was retried, so its earlier copies no longer need an answer.
    mutating func supersede(_ numbering: RequestNumbering) {
        for place in connections.indices {
            for number in connections[place].questions.indices {
                guard
                    case .service(_, let older?) =
                        connections[place].questions[number].request,
                    older.session == numbering.session, older.sequence == numbering.sequence
                else { continue }
                connections[place].questions[number].isMoot = true
            }
        }
    }
}
