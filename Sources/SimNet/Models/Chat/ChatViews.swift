/// What one node owes its chat clients, and what it has told them.
///
/// ## Overview
/// A request gets exactly one answer: a refusal on arrival, the answer that the model predicts for
/// its command, or a timeout. A connection that has joined a room gets exactly the model's events
/// of that room, in the step that applies them, and its history as fast as it reads.
struct ChatViews: Sendable {
    /// A request without a final answer.
    struct Request: Sendable {
        let request: ChatRequest
        let serial: Int
        let arrivedAt: Instant
        let uptime: Interval
        /// Equal requests in flight cannot be told apart, so they share the following five values.
        var since: Instant
        var index: LogIndex
        /// The last entry that any node had applied.
        var committed: LogIndex
        var walls: [WallTime]
        var wasUnavailable = false
        var hasTwin = false
        /// For a list: the leave that must be answered first.
        var follows: Int?
        var waitsForLeave = false
        /// For a deletion in progress.
        var transaction: UniqueID?
        /// For a message that goes to another cluster.
        var isForwarded = false
    }

    /// A connection's subscription to a room.
    struct View: Sendable {
        /// The position of the room in the model's `records`.
        let number: Int
        let room: UniqueID
        var nextEvent: Int
        var nextMessage: UInt64
        /// The notifications that are due for the entries in an installed snapshot.
        var skipped: [ChatReply] = []
        /// The messages and bytes of history in this step.
        var batch = (count: 0, bytes: 0)
        /// The earliest time for the next batch.
        var resumeAt: Instant?
        /// The users whose removal for inactivity was reported in this step.
        var removedUsers: [TextKey] = []
        /// Two commands could have caused the last answer, so it is unknown which events are due.
        var isUncertain = false
        /// False if the connection only watches the room.
        var isJoined = false
        /// On whose behalf the connection watches the room, if it does.
        var watcher: RoomRequester?
        var usersWithUpdates: [TextKey] = []
        /// It has been told the changes up to this one.
        var revision: UInt64 = 0
        /// It has got a message or a change as that was applied, so it has nothing to catch up with.
        var isLive = false
    }

    struct Connection: Sendable {
        let id: ConnectionID
        var requests: [Request] = []
        /// The requests whose outcome was reported as unknown. They may still be executed.
        var abandoned: [Request] = []
        var views: [View] = []
        /// The users as whom it has asked to join.
        var users: [TextKey] = []
        var access: Access?
        var backlog = 0
        /// When its rate limit's bucket will be full again.
        var bucketFullAt: Instant?
        /// Bounds on the time from which the node counts the client as idle.
        var activeAt: (earliest: Instant, latest: Instant)
        /// The node may be removing the client from its rooms for inactivity.
        var mayBeExpiring = false
        /// It also uses other services.
        var isMixed = false
        /// Its pending query about rooms, or bulk of such queries, in the service interface.
        var read: ServiceMessage?
        /// The users as whom it listens.
        var listened: [TextKey] = []
        /// A signal may wait for the leader. It gets no answer, but its end counts as activity.
        var mayAwaitSignal = false
    }

    /// Sorted by ID. Connections of other clients appear only if they have a token.
    var connections: [Connection] = []
    var session: SessionID?
    var isDraining = false
    /// The time for which the node has been running, without pauses.
    var uptime = Interval.zero
    private var tickedAt: Instant?
    private var auditedAt = Interval.zero
    /// The messages of history sent since the last tick.
    var historyCount = 0
    /// The node has installed a snapshot, and resumes the histories at its next tick.
    var awaitsTick = false
    var lastSerial = 0
    /// The executions that have justified an answer in this step.
    var usedExecutions: [Int] = []
    /// At most one, if the node is federated.
    var calls: [CallViews] = []
    /// Oldest first.
    var signals: [AcceptedSignal] = []
    /// The signals from peers that wait for an entry, oldest first.
    var heldSignals: [AcceptedSignal] = []

    func index(of id: ConnectionID) -> Int? {
        let position = connections.partitionPoint { $0.id >= id }
        return position < connections.count && connections[position].id == id ? position : nil
    }

    mutating func open(_ id: ConnectionID, _ now: Instant) -> Int {
        if let known = index(of: id) { return known }
        let position = connections.partitionPoint { $0.id >= id }
        connections.insert(Connection(id: id, activeAt: (now, now)), at: position)
        return position
    }

    /// Checks a step, and returns the number of comparisons.
    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect], wall: WallTime,
        _ cursors: inout [String: PageEnd]
    ) throws(Violation) -> Int {
        session = step.sessions.after
        if calls.isEmpty, step.isFederated { calls = [CallViews(step)] }
        // The position of the effect that refuses the step's request.
        var refusal: Int?
        var isTick = false
        switch event {
        case .request(let id, .chat(.call(let call, let context))):
            guard !calls.isEmpty else { break }
            refusal = try calls[0].onCall(call, context, from: id, effects, step)
        case .request(let id, .chat(.postSignal(let signal))):
            onServiceRequest(ServiceMessage(signal), from: id, step.now)
            accept(signal, from: open(id, step.now), step)
        case .request(let id, .chat(let request)):
            refusal = try onRequest(request, open(id, step.now), effects, wall, cursors, step)
        case .request(let id, .service(let message, _)):
            onServiceRequest(message, from: id, step.now)
        case .request(let id, _): onServiceRequest(nil, from: id, step.now)
        case .peer(let peer, .signal(let signal, let index)):
            try onSignal(signal, after: index, from: peer, effects, step)
        case .access(let id, let access, _): connections[open(id, step.now)].access = access
        case .disconnected(let id): if let known = index(of: id) { connections.remove(at: known) }
        case .backlog(let id, let bytes): try onBacklog(bytes, of: id, effects, step)
        case .drain: isDraining = true
        case .tick:
            isTick = true
            // A running node ticks at least four times a second.
            uptime = uptime + min(step.now - (tickedAt ?? step.now), .milliseconds(300))
            (tickedAt, historyCount, awaitsTick) = (step.now, 0, false)
        default: break
        }
        if !calls.isEmpty { try calls[0].check(step, event, effects, uptime: uptime) }
        guard step.before != step.after || !connections.isEmpty || !calls.isEmpty else { return 0 }
        if step.before != step.after {
            usedExecutions.removeAll(keepingCapacity: true)
            try checkExecutions(step)
            try checkNotes(effects, step)
        }
        if let snapshot = step.snapshot { skipEvents(to: snapshot, step) }
        var count = 0
        for position in effects.indices where position != refusal {
            count += try check(effects[position], among: effects, step, &cursors)
        }
        guard step.node.pointee.halted == nil else { return count }
        try checkViews(step)
        if !heldSignals.isEmpty { try checkHeldSignals(effects, step) }
        if isTick, uptime - auditedAt >= .milliseconds(100) {
            auditedAt = uptime
            try checkTimeouts(step)
            try checkPresence(step)
        }
        return count
    }

    private mutating func check(
        _ effect: NodeEffect, among effects: [NodeEffect], _ step: ChatStep,
        _ cursors: inout [String: PageEnd]
    ) throws(Violation) -> Int {
        switch effect {
        case .reply(let id, .chat(.answer(let answer))):
            if !calls.isEmpty { try calls[0].onAnswer(answer, to: id, step) }
        case .reply(let id, .chat(.newMessage(let room, let message))):
            try onHistory(message, in: room, position(of: id, step), step)
        case .reply(let id, .chat(.memberLeft(let room, let user, let count, .inactive, let at))):
            try onRemoval(of: user, from: room, count, at, position(of: id, step), step)
        case .reply(let id, .chat(.messageChanged(let room, let message))):
            try onMissedChange(message, in: room, position(of: id, step), step)
        case .reply(let id, .chat(.requestFailed(.signal(let target), let error))):
            try onSignalFailed(to: target, error, position(of: id, step), step)
        case .reply(let id, .chat(let reply)):
            switch reply {
            case .watchEnded, .memberLeft:
                try onNotification(reply, isPersonal: true, position(of: id, step), step)
            default: try onAnswer(.chat(reply), position(of: id, step), step, &cursors)
            }
        case .reply(let id, .answered(let answer)):
            try onServiceAnswer(answer, to: id, effects, step, &cursors)
        case .send(let peer, .signal(let signal, let index)):
            try onSignalSent(signal, after: index, to: peer, effects, step)
        // `ChatObserver` judges these.
        case .deliver(_, .chat(.markedRead)), .deliver(_, .chat(.inboxChanged)): return 0
        case .deliver(_, .chat(.roomNotice)) where step.snapshot != nil: return 0
        case .deliver(let ids, .chat(.signal(let signal))):
            try onSignalDelivered(signal, to: ids, step)
        case .reply(let id, .failed(let error)):
            guard let known = index(of: id) else { return 0 }
            let hasList = connections[known].requests.contains { $0.request.roomQuery != nil }
            guard hasList || !connections[known].isMixed else { return 0 }
            try onAnswer(.failed(error), known, step, &cursors)
        case .deliver(let ids, .chat(let reply)):
            for id in ids {
                if ServerMessage.chat(reply).isRoomList {
                    try onAnswer(.chat(reply), position(of: id, step), step, &cursors)
                } else {
                    try onNotification(reply, isPersonal: false, position(of: id, step), step)
                }
            }
            return ids.count
        case .close(let id, let reason):
            if !calls.isEmpty { calls[0].incoming.removeAll { $0.connection == id } }
            guard let known = index(of: id) else { return 0 }
            try checkClose(connections.remove(at: known), reason, step)
        default: return 0
        }
        return 1
    }

    private func position(of id: ConnectionID, _ step: ChatStep) throws(Violation) -> Int {
        guard let position = index(of: id) else {
            throw step.violation("a chat message goes to \(id), which is closed or does not chat")
        }
        return position
    }

    // MARK: Commands

    /// The node may log only what a client has asked for, and nothing that it has refused.
    private mutating func checkExecutions(_ step: ChatStep) throws(Violation) {
        for number in step.executions(after: step.before)
        where step.isOwn(step.model.executions[number].session) {
            let execution = step.model.executions[number]
            if !calls.isEmpty { try calls[0].onExecuted(execution, step) }
            guard let position = execution.client.flatMap(index) else { continue }
            connections[position].activeAt.latest = step.now
            guard execution.sequence != nil else { continue }
            connections[position].noteIdleness(step)
            try step.require(
                connections[position].accounts(for: execution.command, step),
                "logs \(execution.command), which no client has asked for, or which it has refused")
        }
    }

    /// The operator's log must report each decision on a deletion, and each takeover of rooms.
    private func checkNotes(_ effects: [NodeEffect], _ step: ChatStep) throws(Violation) {
        var notes: [Note] = []
        for case .note(let note) in effects {
            if case .deletionDecided = note { notes.append(note) }
        }
        let first = step.snapshot ?? step.before
        var expected: [Note] = []
        for decision in step.model.decisions where decision.index > first {
            guard decision.index <= step.after else { break }
            var note = Note.deletionDecided(room: decision.room, isCommitted: false, without: [])
            if case .commit(let without) = decision.verdict {
                note = .deletionDecided(room: decision.room, isCommitted: true, without: without)
            }
            expected.append(note)
        }
        if step.sessions.before != nil, !step.hasLostSession {
            for case .note(let note) in effects {
                if case .roomsTakenOver = note { notes.append(note) }
            }
            for (index, _) in step.model.endedSessions where index > first && index <= step.after {
                expected += takeovers(at: index, step)
            }
        }
        try step.require(notes == expected, "logs \(notes) instead of \(expected)")
    }

    private func takeovers(at index: LogIndex, _ step: ChatStep) -> [Note] {
        let nodes = step.nodes(at: index)
        guard nodes.first == step.id else { return [] }
        var counts = SortedMap<NodeID, Int>()
        for room in step.model.rooms(at: index)
        where room.host == nil && !nodes.contains(room.creation.admin) {
            counts[room.creation.admin] = (counts[room.creation.admin] ?? 0) + 1
        }
        return counts.map { .roomsTakenOver(from: $0.key, count: $0.value) }
    }

    // MARK: Connections

    /// A client is disconnected exactly when its backlog exceeds the limit.
    private mutating func onBacklog(
        _ bytes: Int, of id: ConnectionID, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        guard let position = index(of: id) else { return }
        connections[position].backlog = bytes
        guard bytes > step.limits.clientBacklog else { return }
        let isLogged = effects.contains {
            if case .note(.slowClientDropped(_, bytes)) = $0 { true } else { false }
        }
        try step.require(
            isLogged && effects.contains(.close(id, .tooSlow)),
            "keeps \(id), which has not read \(bytes) bytes, or does not log its removal")
    }

    /// A node closes a connection only for one of the documented reasons.
    private func checkClose(
        _ connection: Connection, _ reason: CloseReason, _ step: ChatStep
    ) throws(Violation) {
        switch reason {
        case .noAccess: try step.require(!step.isOpen, "asks \(connection.id) for a token")
        case .tooSlow:
            try step.require(
                connection.backlog > step.limits.clientBacklog,
                "drops \(connection.id) for a backlog of only \(connection.backlog) bytes")
        case .serviceRestart:
            if connection.isMixed || step.hasLostSession || step.node.pointee.halted != nil {
                return
            }
            if connection.views.contains(where: { mustRejoin($0, connection.id, step) }) { return }
            // A draining node first answers the requests.
            try step.require(
                isDraining && connection.requests.allSatisfy { $0.transaction != nil },
                "closes \(connection.id) without need, with \(connection.requests.count) requests")
        }
    }

    /// A node must answer each request in time, if only with an error.
    private func checkTimeouts(_ step: ChatStep) throws(Violation) {
        let timeout = step.limits.requestTimeout
        // A list may wait for a leave, a request for a check of its token, and a join for a list of
        // rooms, for two entries and for the room's host. Each stage ends at a tick.
        var longest = timeout + .seconds(1)
        if step.isFederated {
            longest = longest + step.federation.listTimeout + step.federation.callTimeout
            longest = longest + timeout * 2 + .seconds(1)
        }
        for connection in connections {
            // A deletion in progress may take arbitrarily long.
            for pending in connection.requests where pending.transaction == nil {
                let hasStages = !step.isOpen || step.isFederated || pending.request.roomQuery != nil
                let extra = pending.waitsForLeave || !step.isOpen ? timeout : .zero
                try step.require(
                    hasStages
                        ? uptime - pending.uptime <= longest + extra
                        : step.now - pending.arrivedAt <= timeout,
                    "\(connection.id) has no answer to \(pending.request) after "
                        + "\((step.now - pending.arrivedAt).milliseconds) ms")
            }
        }
    }
}

extension ChatViews.Connection {
    /// True if this client may have caused the command.
    fileprivate func accounts(for command: ChatCommand, _ step: ChatStep) -> Bool {
        var at: WallTime?
        switch command {
        case .disconnect(_, let reason, _): return reason == .inactive && mayBeExpiring
        // The node undoes a join at another cluster that it has reported as unknown.
        case .leave(_, let user, _, _) where step.isFederated && users.contains(TextKey(user)):
            return true
        case .join(_, _, _, let time), .leave(_, _, _, let time): at = time
        case .joinAsModerator(let room, let user, _, let time):
            let state = step.model.room(room, at: step.before)
            guard state == nil || step.requester(user, access, in: state).role == .moderator else {
                return false
            }
            at = time
        case .send(let submission): at = submission.at
        case .deleteRoom(let deletion):
            guard deletion.participants == step.federation.peers else { return false }
        default: break
        }
        func matches(_ pending: ChatViews.Request) -> Bool {
            // A closed node may defer a request until it knows the room.
            pending.request.isCarriedOut(by: command)
                && (at.map { !step.isOpen || pending.arrived(at: $0) } ?? true)
        }
        return requests.contains(where: matches) || abandoned.contains(where: matches)
    }
}

extension ChatViews.Request {
    /// A node samples its wall clock only occasionally and extrapolates, so small differences are
    /// allowed.
    func arrived(at time: WallTime) -> Bool {
        walls.contains { abs($0.milliseconds - time.milliseconds) <= 10 }
    }
}
