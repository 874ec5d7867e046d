import Protocols

extension RequestError {
    /// True when the same request may succeed in a moment.
    var isTransient: Bool {
        [.unavailable, .outcomeUnknown, .overloaded, .rateLimited].contains(self)
    }

    /// The error's meaning outside of a deletion: two errors share the code UNAUTHORIZED.
    var unlessDeleting: RequestError { self == .unauthorized ? .forbidden : self }
}

/// Entering and leaving rooms, and handling messages from the node.
extension ChatSession {
    mutating func setGoal(_ goal: Goal) {
        precondition(self.goal == nil, "a room is left before another is entered")
        self.goal = goal
        retryAt = nil
        if link == .open { enter() }
    }

    /// The number of past messages requested on first joining a room.
    static let firstHistory: UInt64 = 100

    /// Joins the target room if its id is known, and otherwise looks it up by name.
    mutating func enter() {
        guard let goal else { return }
        if let room = goal.id {
            phase = .joining
            let since = goal.wasEntered ? goal.lastSeen : nil
            let limit = goal.wasEntered ? nil : Self.firstHistory
            ask(.joinRoom(room: room, user: user, since: since, limit: limit))
        } else {
            phase = .finding
            askForRooms()
        }
    }

    /// Looks up the target room, or else starts a requested listing. Does nothing while a room
    /// query is in flight.
    mutating func askForRooms() {
        guard roomQuery == nil else { return }
        if phase == .finding, let goal {
            ask(RoomQuery(name: goal.name))
        } else if isListing {
            listedRooms = []
            ask(RoomQuery())
        }
    }

    private mutating func ask(_ query: RoomQuery) {
        roomQuery = query
        ask(query == RoomQuery() ? .discoverRooms : .findRooms(query))
    }

    mutating func onLeaveRoom() {
        guard let goal else { return }
        let mayBeMember = link == .open && (phase == .inRoom || phase == .joining)
        forgetRoom()
        if mayBeMember, let room = goal.id {
            ask(.leaveRoom(room: room, user: user))
        } else {
            tell(.left)
        }
    }

    /// Clears the target room and all state that belongs to it.
    mutating func forgetRoom() {
        goal = nil
        phase = .lobby
        retryAt = nil
        lines = []
        members = [:]
        if link == .open { outSince = nil }
    }

    mutating func onMessage(_ message: ServerMessage) {
        if case .failed(let error) = message { return onFailed(error) }
        guard case .chat(let reply) = message else { return }
        switch reply {
        case .globalRoomsList(let rooms, let reach): onRooms(rooms, next: reach.next)
        case .roomCreated(let room, _, _):
            guard phase == .creating else { return }
            goal?.id = room.id
            enter()
        case .createFailed(let error, let room):
            guard phase == .creating else { return }
            if let room {
                // Another client created it first, or the list was too long to include it.
                goal?.id = room
                enter()
            } else if error == .nameTaken {
                retryLater()
            } else {
                onRefused(error)
            }
        case .joined(let reply): onJoined(reply)
        case .joinFailed(let room, let error, _):
            guard phase == .joining, room == goal?.id || room == Self.unnamed else { return }
            if error == .roomNotFound, goal?.creates == true {
                goal?.id = nil
                retryLater()
            } else {
                onRefused(error)
            }
        case .left, .leaveFailed:
            // A failure means that the user was not a member, or that there is no leader. The node
            // removes the user anyway when the connection ends.
            if goal == nil { tell(.left) }
        case .newMessage(let room, let message): onNewMessage(room, message)
        case .messageSent(let room, _, let sequence, _, let id):
            guard let goal, room == goal.id, let id, id == lines.first?.id else { return }
            self.goal?.lastOwn = max(goal.lastOwn, sequence)
            dropFirstLine()
        case .messageFailed(_, let id, let error, _): onNotSent(id, error)
        case .memberJoined(let room, let user, _, _):
            guard room == goal?.id, phase == .inRoom else { return }
            members[user] = true
            if user != self.user { tell(.memberJoined(user)) }
        case .memberLeft(let room, let user, _, let reason, _):
            guard room == goal?.id, phase == .inRoom else { return }
            onMemberLeft(user, reason)
        case .deletionBegun(let room, _, let initiator):
            guard room == goal?.id || initiator == nil else { return }
            tell(.deletionBegun(by: initiator))
        case .deletionDone: tell(.deleted)
        case .deletionFailed(_, _, let error, let reason):
            tell(.notDeleted(error, reason: reason))
        case .roomDeleted(let room, let name):
            guard room == goal?.id else { return }
            forgetRoom()
            tell(.roomDeleted(name))
        case .roomsList, .roomsPage, .answer: break
        }
    }

    /// The placeholder id in a reply that has no room.
    private static let unnamed = UniqueID(high: 0, low: 0)

    private mutating func onRooms(_ rooms: [RoomSummary], next: String?) {
        guard let query = exchange(&roomQuery, with: nil) else { return }
        failures = 0
        if let name = query.name {
            if phase == .finding, let goal, goal.name == name { onLookup(of: goal, rooms) }
        } else if let next {
            listedRooms += rooms
            return ask(RoomQuery(after: next))
        } else {
            isListing = false
            tell(.rooms(exchange(&listedRooms, with: []) + rooms))
            leaveWhenDone()
        }
        askForRooms()
    }

    /// Older nodes answer a lookup with all rooms.
    private mutating func onLookup(of goal: Goal, _ rooms: [RoomSummary]) {
        if let found = rooms.first(where: { $0.name == goal.name }) {
            self.goal?.id = found.id
            enter()
        } else if goal.creates {
            phase = .creating
            ask(.createRoom(name: goal.name, creator: user, description: ""))
        } else {
            onRefused(.roomNotFound)
        }
    }

    /// Handles a failure to enter the room, whether temporary or permanent.
    private mutating func onRefused(_ error: RequestError) {
        if error.isTransient {
            onTransient(error)
        } else {
            let name = goal?.name ?? ""
            forgetRoom()
            tell(.refused(room: name, error.unlessDeleting))
        }
    }

    private mutating func onJoined(_ reply: JoinReply) {
        guard phase == .joining, let goal, goal.id == reply.room.id else { return }
        members = [:]
        for name in reply.members { members[name] = true }
        self.goal?.name = reply.room.name
        self.goal?.wasEntered = true
        // If the room is deleted later, do not silently recreate it.
        self.goal?.creates = false
        let before = reply.historyFrom - min(reply.historyFrom, 1)
        tell(.joined(reply, node: node, isBack: goal.wasEntered))
        if !goal.wasEntered {
            self.goal?.lastSeen = before
        } else if !reply.historyComplete, before > goal.lastSeen {
            tell(.missed(max(goal.lastSeen, History.origin(of: before - 1)) + 1...before))
            self.goal?.lastSeen = before
        } else if before != goal.lastSeen {
            // The cluster was restored from a backup, and all messages are sent again.
            self.goal?.lastSeen = before
            self.goal?.lastOwn = min(goal.lastOwn, before)
        }
        phase = .inRoom
        if !isEnding || lines.isEmpty { outSince = nil }
        failures = 0
        retryAt = nil
        sendNext()
    }

    private mutating func onNewMessage(_ room: UniqueID, _ message: ChatMessage) {
        guard let goal, room == goal.id, phase == .inRoom, message.sequence > goal.lastSeen else {
            return
        }
        if message.sequence > goal.lastSeen + 1 {
            tell(.missed(goal.lastSeen + 1...message.sequence - 1))
        }
        self.goal?.lastSeen = message.sequence
        tell(.message(message))
        leaveWhenDone()
    }

    private mutating func onMemberLeft(_ user: String, _ reason: LeaveReason) {
        if user == self.user {
            switch reason {
            // This refers to one of the user's earlier connections, not to the current one.
            case .disconnected, .nodeUnreachable: return
            // The node removes idle users, but this one never asked to leave: rejoin.
            case .inactive: return enter()
            case .requested: break
            }
        }
        members[user] = nil
        tell(.memberLeft(user, reason))
    }

    private mutating func onFailed(_ error: RequestError) {
        roomQuery = nil
        if phase == .finding || phase == .creating {
            onRefused(error)
            if !error.isTransient { askForRooms() }
        } else if isListing, error.isTransient, phase == .lobby {
            onTransient(error)
        } else {
            isListing = false
            tell(.failed(error.unlessDeleting))
            leaveWhenDone()
        }
    }

    /// Handles a temporary failure. A slow failure means that the node cannot reach a leader, so
    /// fail over. An immediate one would happen on any node, for example if the room's host cluster
    /// is down, so retry here.
    private mutating func onTransient(_ error: RequestError) {
        let hasTried = now >= sentAt + Self.trialLimit
        if hasTried, error == .unavailable || error == .outcomeUnknown {
            out.append(.abandon(why: "the node reaches no leader"))
        } else {
            retryLater()
            tell(.waiting(error))
        }
    }

    // MARK: - Lines

    private mutating func onNotSent(_ id: String?, _ error: RequestError) {
        guard let line = lines.first, id == nil || id == line.id else { return }
        lines[0].isInFlight = false
        if error.isTransient {
            onTransient(error)
        } else if error == .notMember {
            enter()
        } else if error == .roomNotFound {
            onRefused(error)
        } else {
            tell(.notSent(line.text, error.unlessDeleting))
            dropFirstLine()
        }
    }

    /// Removes the oldest line once it is acknowledged or refused, and sends the next.
    private mutating func dropFirstLine() {
        lines.removeFirst()
        retryAt = nil
        if isEnding { outSince = lines.isEmpty ? nil : now }
        sendNext()
    }
}
