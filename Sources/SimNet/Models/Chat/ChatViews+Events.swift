// The events and the history of a room go to exactly its clients, as soon as they are due.
extension ChatViews {
    enum Need {
        case required, optional, forbidden
    }

    /// The pause between two batches of history.
    private static let batchPause = Interval.milliseconds(1)

    // MARK: Subscriptions

    /// Starts the delivery over, and returns the position of the view. The connection stays the
    /// member or watcher that it was.
    mutating func subscribe(
        _ position: Int, _ reply: JoinReply, at index: LogIndex, isUncertain: Bool, _ step: ChatStep
    ) -> Int {
        guard let number = step.model.number(of: reply.room.id) else {
            preconditionFailure("the reply equals that of the model, which has the room")
        }
        var view = View(
            number: number, room: reply.room.id,
            nextEvent: step.model.records[number].events.partitionPoint { $0.index > index },
            nextMessage: reply.historyFrom, isUncertain: isUncertain)
        view.revision = reply.revision ?? reply.room.details?.revision ?? 0
        if let known = connections[position].views.firstIndex(where: { $0.number == number }) {
            let old = connections[position].views.remove(at: known)
            (view.isJoined, view.watcher) = (old.isJoined, old.watcher)
            view.usersWithUpdates = old.usersWithUpdates
            if old.isUncertain, old.isFollower || reply.revision != nil { view.isUncertain = true }
        }
        connections[position].views.append(view)
        return connections[position].views.count - 1
    }

    /// A connection stays subscribed while it watches the room or any of its users is in it.
    mutating func unsubscribe(
        _ position: Int, as user: TextKey, from room: UniqueID, at index: LogIndex,
        isUncertain: Bool,
        _ step: ChatStep
    ) {
        guard let view = connections[position].views.firstIndex(where: { $0.room == room }) else {
            return
        }
        let number = connections[position].views[view].number
        connections[position].views[view].usersWithUpdates.removeAll { $0 == user }
        if isUncertain {
            connections[position].views[view].isUncertain = true
        } else if !step.model.records[number].hasSeat(connections[position].id, at: index) {
            connections[position].views[view].endMembership()
            if connections[position].views[view].watcher == nil {
                connections[position].views.remove(at: view)
            }
        }
    }

    func view(
        of room: UniqueID, _ position: Int, _ what: @autoclosure () -> String, _ step: ChatStep
    ) throws(Violation) -> Int {
        let view = connections[position].views.firstIndex {
            $0.room == room && ($0.removedUsers.isEmpty || $0.watcher != nil)
        }
        guard let view else {
            throw step.violation(
                "\(what()) goes to \(connections[position].id), which is not in the room")
        }
        return view
    }

    /// True if the client cannot go on in a room without joining it again.
    func mustRejoin(_ view: View, _ id: ConnectionID, _ step: ChatStep) -> Bool {
        let record = step.model.records[view.number]
        return view.isUncertain || record.jumps.contains { $0 > step.before && $0 <= step.after }
            || record.changes(in: step.entries).contains { index in
                guard let room = record.state(at: index) else { return true }
                return view.isJoined && !room.hasSeat(id) || view.nextMessage < room.history.first
            }
    }

    // MARK: Events

    /// A snapshot shows only the result of its entries, so clients are told the net changes.
    mutating func skipEvents(to snapshot: LogIndex, _ step: ChatStep) {
        awaitsTick = true
        let at = WallTime(milliseconds: 0)
        for position in connections.indices {
            for (number, view) in connections[position].views.enumerated() {
                let record = step.model.records[view.number]
                let (old, new) = (record.state(at: step.before), record.state(at: snapshot))
                var skipped: [ChatReply] = []
                var stays = true
                if let new { (skipped, stays) = skipRemovals(from: old, to: new, number, position) }
                if let old, let new, stays {
                    let count = new.members.count
                    skipped += old.members.filter { !new.members.contains($0) }.map {
                        .memberLeft(
                            room: view.room, user: $0.text, memberCount: count,
                            reason: .disconnected, at: at)
                    }
                    skipped += new.members.filter { !old.members.contains($0) }.map {
                        .memberJoined(room: view.room, user: $0.text, memberCount: count, at: at)
                    }
                } else if let old, new == nil, old.host == nil {
                    skipped = [.roomDeleted(room: view.room, name: old.creation.name)]
                }
                connections[position].views[number].skipped = skipped
                connections[position].views[number].isLive = false
                connections[position].views[number].nextEvent =
                    record.events.partitionPoint { $0.index > snapshot }
            }
        }
    }

    /// A notification that `isPersonal` tells a removed user that nothing more follows.
    mutating func onNotification(
        _ reply: ChatReply, isPersonal: Bool, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        guard let room = reply.notifiedRoom else {
            throw step.violation("\(reply) is not a room event")
        }
        let view = try view(of: room, position, "\(reply)", step)
        let isExpected = try advance(view, position, until: reply, step)
        try step.require(
            isExpected, "\(reply) goes to \(connections[position].id), and no such event is due")
        switch reply {
        case .newMessage:
            connections[position].views[view].nextMessage += 1
            connections[position].views[view].isLive = true
        case .messageChanged(_, let message):
            connections[position].views[view].revision = message.revision
            connections[position].views[view].isLive = true
        case .watchEnded: endWatch(position, of: room)
        case .memberLeft where isPersonal, .roomDeleted:
            connections[position].views.remove(at: view)
        default: break
        }
    }

    /// Passes over the events up to `reply`, and returns true if it is among them. Throws if the
    /// client had to get an earlier one.
    @discardableResult
    private mutating func advance(
        _ view: Int, _ position: Int, until reply: ChatReply?, _ step: ChatStep
    ) throws(Violation) -> Bool {
        let id = connections[position].id
        let number = connections[position].views[view].number
        if connections[position].views[view].isUncertain {
            guard case .newMessage(_, let message)? = reply else { return true }
            return message.sequence == connections[position].views[view].nextMessage
        }
        while !connections[position].views[view].skipped.isEmpty {
            let due = connections[position].views[view].skipped.removeFirst()
            if due == reply?.withoutTime { return true }
            try step.require(
                connections[position].mayBeSpared(due, step), "\(id) is not told \(due)")
        }
        var next = connections[position].views[view].nextEvent
        defer { connections[position].views[view].nextEvent = next }
        while next < step.model.records[number].events.count,
            step.model.records[number].events[next].index <= step.after
        {
            let event = step.model.records[number].events[next]
            next += 1
            let need =
                event.removal.map { apply($0, of: event, view, position, step) }
                ?? need(of: event, view, position, step)
            if need != .forbidden, event.notification == reply { return true }
            try step.require(need != .required, "\(id) is not told \(event.notification)")
        }
        return false
    }

    private func need(
        of event: RoomRecord.Event, _ view: Int, _ position: Int, _ step: ChatStep
    ) -> Need {
        let id = connections[position].id
        guard event.cause != id else { return .forbidden }
        let view = connections[position].views[view]
        let record = step.model.records[view.number]
        switch event.notification {
        case .newMessage(_, let message):
            guard message.sequence == view.nextMessage else { return .forbidden }
            // A client that lacks changes gets the message with its history.
            if view.isFollower, !view.isLive,
                view.revision < record.state(at: event.index)?.revision ?? 0
            {
                return .optional
            }
            // A batch of history may have ended just before a message of the same step.
            return view.batch.count > 0 ? .optional : .required
        case .messageChanged(_, let message):
            return need(ofChange: message, at: event.index, view, step)
        case .roomNotice:
            return step.snapshot != nil ? .optional : view.isFollower ? .required : .forbidden
        case .memberJoined(_, let user, _, _), .memberLeft(_, let user, _, _, _):
            guard let room = record.state(at: event.index), room.hasSeat(id) || view.watcher != nil
            else { return .optional }
            // A host's report about a user may arrive after that user has joined again.
            if room.host != nil, room.hasSeat(id, as: user) { return .forbidden }
            return connections[position].mayBeSpared(event.notification, step)
                ? .optional : .required
        default: return .required
        }
    }

    // MARK: History

    mutating func onHistory(
        _ message: ChatMessage, in room: UniqueID, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        let number = try view(of: room, position, "\(message)", step)
        let view = connections[position].views[number]
        let id = connections[position].id
        let record = step.model.records[view.number]
        let isKept =
            record.message(message.sequence, at: step.after) == message
            || record.changes(in: step.entries).contains {
                record.message(message.sequence, at: $0) == message
            }
        try step.require(
            isKept && message.sequence == view.nextMessage,
            "\(id) gets \(message) instead of number \(view.nextMessage) of room \(room)")
        try countInBatch(message, number, position, step)
        connections[position].views[number].nextMessage += 1
    }

    /// A client catches up in batches, as fast as it reads them.
    mutating func countInBatch(
        _ message: ChatMessage, _ number: Int, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        let (id, view) = (connections[position].id, connections[position].views[number])
        try step.require(
            connections[position].backlog == 0, "\(id) gets history before it has read the last")
        historyCount += 1
        // A mirror that skips messages starts its clients' histories over.
        if step.model.records[view.number].jumps.isEmpty, step.snapshot == nil {
            try step.require(
                !isFull(view.batch, step) && view.resumeAt.map { $0 <= step.now } != false
                    && historyCount <= step.limits.historyPerTick + step.limits.historyBatch,
                "\(id) gets too much history at once")
        }
        let bytes = message.content.utf8.count + (message.data?.count ?? 0)
        connections[position].views[number].batch = (view.batch.count + 1, view.batch.bytes + bytes)
    }

    private func isFull(_ batch: (count: Int, bytes: Int), _ step: ChatStep) -> Bool {
        batch.count >= step.limits.historyBatch
            || batch.bytes >= max(1, step.limits.clientBacklog / 32)
    }

    // MARK: After each step

    /// Every client has been told all that is due, and is still in the rooms that it gets events of.
    mutating func checkViews(_ step: ChatStep) throws(Violation) {
        if step.snapshot != nil { historyCount = 0 }
        for position in connections.indices {
            for view in connections[position].views.indices.reversed() {
                let removed = exchange(&connections[position].views[view].removedUsers, with: [])
                if !removed.isEmpty, connections[position].views[view].watcher == nil {
                    connections[position].views.remove(at: view)
                } else if !connections[position].views[view].isUncertain {
                    if step.before != step.after { try checkMembership(view, position, step) }
                    try checkHistory(view, position, step)
                } else {
                    connections[position].views[view].batch = (0, 0)
                }
            }
            guard step.before != step.after else { continue }
            for number in connections[position].requests.indices {
                guard let transaction = connections[position].requests[number].transaction else {
                    continue
                }
                let decision = step.model.decisions.last { $0.transaction == transaction }
                try step.require(
                    decision.map { $0.index > step.after } ?? true,
                    "\(connections[position].id) is not told how its deletion has ended",
                    checker: DeletionChecker.name)
            }
        }
    }

    private mutating func checkMembership(
        _ view: Int, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        try advance(view, position, until: nil, step)
        let (id, number) = (connections[position].id, connections[position].views[view].number)
        guard connections[position].views[view].isJoined,
            !step.model.records[number].hasSeat(id, at: step.after)
        else { return }
        // An idle client is told of its removal only when the node knows the outcome.
        connections[position].noteIdleness(step)
        try step.require(
            connections[position].mayBeExpiring
                && step.model.records[number].position(at: step.after) != nil,
            "\(id) is not told that it is no longer in room \(step.model.records[number].id)")
    }

    private mutating func checkHistory(
        _ view: Int, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        let number = connections[position].views[view].number
        let batch = exchange(&connections[position].views[view].batch, with: (0, 0))
        let isFollower = connections[position].views[view].isFollower
        let revision = connections[position].views[view].revision
        guard let state = step.model.records[number].position(at: step.after),
            connections[position].views[view].nextMessage
                <= step.model.records[number].states[state].history.last
                || isFollower
                    && step.model.records[number].firstChange(after: revision, at: step.after)
                        != nil
        else { return connections[position].views[view].resumeAt = nil }
        if batch.count > 0 {
            connections[position].views[view].resumeAt = step.now + Self.batchPause
            try step.require(
                isFull(batch, step) || !step.model.records[number].jumps.isEmpty,
                "\(connections[position].id) gets only \(batch.count) messages of its history")
        }
        guard connections[position].backlog == 0, !awaitsTick else { return }
        // A follower may have just had a batch for changes of messages that are no longer kept.
        let latest = isFollower ? step.now + Self.batchPause : step.now
        try step.requireTick(
            by: connections[position].views[view].resumeAt ?? latest, "the next batch of history")
    }

    // MARK: Presence

    /// Checks the notice that a client was removed from a room for inactivity.
    mutating func onRemoval(
        of user: String, from room: UniqueID, _ count: Int, _ at: WallTime, _ position: Int,
        _ step: ChatStep
    ) throws(Violation) {
        let connection = connections[position]
        let isLogged = step.executions(after: step.before).contains { number in
            let execution = step.model.executions[number]
            guard execution.client == connection.id,
                case .disconnect(_, .inactive, at) = execution.command
            else { return false }
            return step.model.room(room, at: step.learned(execution.index))?.members.count ?? 0
                == count
        }
        guard isLogged, connection.users.contains(TextKey(user)),
            let view = connection.views.firstIndex(where: { $0.room == room }),
            !connection.views[view].removedUsers.contains(TextKey(user))
        else {
            throw step.violation(
                "\(connection.id) is told that \(user) was idle in room \(room), which \(count) "
                    + "are in, and that contradicts the model", checker: PresenceChecker.name)
        }
        connections[position].views[view].removedUsers.append(TextKey(user))
        connections[position].views[view].endMembership()
    }

    /// A node that has nothing left to do has removed all clients that are gone or idle.
    mutating func checkPresence(_ step: ChatStep) throws(Violation) {
        guard let session, !isDraining, step.isIdle else { return }
        for position in connections.indices where connections[position].mayAwaitSignal {
            connections[position].mayAwaitSignal = false
            connections[position].activeAt.latest = step.now
        }
        for record in step.model.records {
            guard let state = record.position(at: step.after) else { continue }
            for seat in record.states[state].seats where seat.connection.session == session {
                try step.require(
                    index(of: seat.client) != nil,
                    "keeps \(seat.user.text) in room \(record.id), although \(seat.client) is closed",
                    checker: PresenceChecker.name)
            }
        }
        let timeout = step.limits.inactivityTimeout
        // The node looks for idle clients in its periodic work, and for 64 at a time.
        guard timeout > .zero, connections.count < 64 else { return }
        let longest = timeout + step.limits.cleanupInterval + .milliseconds(250)
        for connection in connections where connection.requests.isEmpty {
            let idle = step.now - connection.activeAt.latest
            for view in connection.views where view.isJoined && !view.isUncertain {
                try step.require(
                    idle <= longest
                        && step.model.records[view.number].hasSeat(connection.id, at: step.after),
                    "\(connection.id) has been idle for \(idle.milliseconds) ms, and still takes "
                        + "itself for a member of room \(view.room)", checker: PresenceChecker.name)
            }
        }
    }
}

extension ChatViews.Connection {
    /// Notes whether the node may have found the client idle by now. One that waits for the outcome
    /// of a command is not idle.
    mutating func noteIdleness(_ step: ChatStep) {
        let timeout = step.limits.inactivityTimeout
        guard timeout > .zero, step.now - activeAt.earliest >= timeout,
            !step.isOpen || !requests.contains(where: \.request.needsMembership)
        else { return }
        mayBeExpiring = true
    }

    /// A client that is being removed as idle hears of its own users separately.
    fileprivate func mayBeSpared(_ notification: ChatReply, _ step: ChatStep) -> Bool {
        switch notification {
        case .memberJoined(_, let user, _, _), .memberLeft(_, let user, _, _, _):
            let timeout = step.limits.inactivityTimeout
            return timeout > .zero && (mayBeExpiring || step.now - activeAt.earliest >= timeout)
                && users.contains { $0.text == user }
        default: return false
        }
    }
}

extension ChatReply {
    fileprivate var notifiedRoom: UniqueID? {
        switch self {
        case .newMessage(let room, _), .memberJoined(let room, _, _, _),
            .memberLeft(let room, _, _, _, _), .deletionBegun(let room, _, _),
            .roomDeleted(let room, _), .messageChanged(let room, _), .watchEnded(let room),
            .roomNotice(let room, _):
            room
        default: nil
        }
    }

    fileprivate var withoutTime: ChatReply {
        let at = WallTime(milliseconds: 0)
        switch self {
        case .memberJoined(let room, let user, let count, _):
            return .memberJoined(room: room, user: user, memberCount: count, at: at)
        case .memberLeft(let room, let user, let count, let reason, _):
            return .memberLeft(room: room, user: user, memberCount: count, reason: reason, at: at)
        default: return self
        }
    }
}
