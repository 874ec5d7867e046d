import Protocols

// Takes the terminal's session into and out of rooms, and handles the node's replies and errors.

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
    mutating func setTarget(_ target: TargetRoom) {
        precondition(self.target == nil, "the current room must be left before entering another")
        self.target = target
        retryAt = nil
        if link == .open { enter() }
    }

    /// The number of past messages requested on first joining a room.
    static let initialHistoryLimit: UInt64 = 100

    /// Joins the target room if its id is known, and otherwise looks it up by name.
    mutating func enter() {
        guard let target else { return }
        if let room = target.id {
            phase = .joining
            let since = target.wasEntered ? target.lastSeen : nil
            let limit = target.wasEntered ? nil : Self.initialHistoryLimit
            let revision = target.revision.map { History.origin(of: target.lastSeen) + $0 }
            let start = DeliveryStart(since: since, limit: limit, revision: revision)
            send(.joinRoom(room: room, user: user, start, wantsUpdates: true))
        } else {
            phase = .finding
            requestRooms()
        }
    }

    /// Looks up the target room, or else starts a requested listing. Does nothing while a room
    /// query is in flight.
    mutating func requestRooms() {
        guard roomQuery == nil else { return }
        if phase == .finding, let target {
            send(RoomQuery(name: target.name))
        } else if isListing {
            listedRooms = []
            send(RoomQuery())
        }
    }

    private mutating func send(_ query: RoomQuery) {
        roomQuery = query
        send(.findRooms(query))
    }

    mutating func onLeaveRoom() {
        guard let target else { return }
        let mayBeMember = link == .open && (phase == .inRoom || phase == .joining)
        resetRoom()
        if mayBeMember, let room = target.id {
            send(.leaveRoom(room: room, user: user))
        } else {
            notify(.left)
        }
    }

    /// Clears the target room and all state that belongs to it.
    mutating func resetRoom() {
        target = nil
        phase = .lobby
        retryAt = nil
        lines = []
        members = [:]
        if link == .open { stalledSince = nil }
    }

    mutating func onMessage(_ message: ServerMessage) {
        if case .failed(let error) = message { return onFailed(error) }
        guard case .chat(let reply) = message else { return }
        switch reply {
        case .globalRoomsList(let rooms, let reach): onRooms(rooms, reach)
        case .roomCreated(let room, _, _):
            guard phase == .creating else { return }
            target?.id = room.id
            enter()
        case .createFailed(let error, let room):
            guard phase == .creating else { return }
            if let room {
                // Another client created it first, or the list was too long to include it.
                target?.id = room
                enter()
            } else if error == .nameTaken {
                retryLater()
            } else {
                onRefused(error)
            }
        case .joined(let reply): onJoined(reply)
        case .joinFailed(let room, let error, _):
            guard phase == .joining, room == target?.id || room == Self.unnamed else { return }
            onRefused(error)
        case .left, .leaveFailed:
            // A failure means that the user was not a member, or that there is no leader. The node
            // removes the user anyway when the connection ends.
            if target == nil { notify(.left) }
        case .newMessage(let room, let message): onNewMessage(room, message)
        case .messageChanged(let room, let message): onMessageChanged(room, message)
        case .messageSent(let room, _, let sequence, _, let id):
            guard let target, room == target.id, let id, id == lines.first?.id else { return }
            self.target?.lastSent = max(target.lastSent, sequence)
            dropFirstLine()
        case .messageFailed(_, let id, let error, _): onNotSent(id, error)
        case .memberJoined(let room, let user, _, _):
            guard room == target?.id, phase == .inRoom else { return }
            members[user] = true
            if user != self.user { notify(.memberJoined(user)) }
        case .memberLeft(let room, let user, _, let reason, _):
            guard room == target?.id, phase == .inRoom else { return }
            onMemberLeft(user, reason)
        case .deletionBegun(let room, _, let initiator):
            guard room == target?.id || initiator == nil else { return }
            notify(.deletionBegun(by: initiator))
        case .deletionDone: notify(.deleted)
        case .deletionFailed(_, _, let error, let text):
            notify(.notDeleted(error, reason: reason ?? text))
        case .roomDeleted(let room, let name):
            guard room == target?.id else { return }
            resetRoom()
            notify(.roomDeleted(name))
        case .restrictionChanged(let room, _, let restriction):
            if room == target?.id { onRestrictionChanged(restriction) }
        case .history(let room, _), .requestFailed(.history(let room), _):
            if room == target?.id, phase == .joining { onBanExplained(message.reportedError) }
        case .roomsList, .roomsPage, .answer, .watching, .unwatched, .watchEnded,
            .changeDone, .readPosition, .signal, .listening, .stoppedListening, .requestFailed,
            .markedRead, .roomNotice, .inboxChanged, .watcherBanned:
            break
        }
    }

    /// The placeholder id in a reply that has no room.
    private static let unnamed = UniqueID(high: 0, low: 0)

    private mutating func onRooms(_ rooms: [RoomSummary], _ reach: Reach) {
        guard let query = exchange(&roomQuery, with: nil) else { return }
        failures = 0
        if let name = query.name {
            if phase == .finding, let target, target.name == name {
                onLookup(of: target, rooms, reach)
                // After an outdated list, the next lookup waits for its retry.
                if phase == .finding { return }
            } else if phase == .inRoom, let room = rooms.first(where: { $0.id == target?.id }) {
                onMuteExplained(room)
            }
        } else if let next = reach.next {
            listedRooms += rooms
            return send(RoomQuery(after: next))
        } else {
            isListing = false
            notify(.rooms(exchange(&listedRooms, with: []) + rooms))
            closeIfFinished()
        }
        requestRooms()
    }

    private mutating func onLookup(of target: TargetRoom, _ rooms: [RoomSummary], _ reach: Reach) {
        if reach.isBanned {
            onRefused(.banned)
        } else if let found = rooms.first(where: { $0.name == target.name }) {
            self.target?.id = found.id
            enter()
        } else if target.creates {
            phase = .creating
            send(.createRoom(name: target.name, creator: user, description: ""))
        } else {
            // A node without a leader may not know the room yet.
            onRefused(reach.isOld ? .unavailable : .roomNotFound)
        }
    }

    /// Handles a failure to enter the room, whether temporary or permanent.
    private mutating func onRefused(_ error: RequestError) {
        if error.isTransient {
            onTransient(error)
        } else {
            let name = target?.name ?? ""
            resetRoom()
            notify(.refused(room: name, error.unlessDeleting, reason: reason))
        }
    }

    private mutating func onJoined(_ reply: JoinReply) {
        guard phase == .joining, let target, target.id == reply.room.id else { return }
        members = [:]
        for name in reply.members { members[name] = true }
        self.target?.name = reply.room.name
        self.target?.wasEntered = true
        self.target?.revision = reply.revision ?? target.revision
        let before = reply.historyFrom - min(reply.historyFrom, 1)
        notify(.joined(reply, node: node, isRejoin: target.wasEntered))
        if let details = reply.room.details, details.restriction != nil {
            notify(.muted(true, details.restrictionDetails))
        }
        if !target.wasEntered {
            self.target?.beforeFirstSeen = before
            self.target?.lastSeen = before
        } else if !reply.historyComplete, before > target.lastSeen {
            notify(.missed(max(target.lastSeen, History.origin(of: before - 1)) + 1...before))
            self.target?.lastSeen = before
        } else if before != target.lastSeen {
            // The cluster was restored from a backup, and all messages are sent again.
            self.target?.lastSeen = before
            self.target?.lastSent = min(target.lastSent, before)
        }
        phase = .inRoom
        if !isFinishing || lines.isEmpty { stalledSince = nil }
        failures = 0
        retryAt = nil
        sendNext()
    }

    private mutating func onNewMessage(_ room: UniqueID, _ message: ChatMessage) {
        guard let target, room == target.id, phase == .inRoom, message.sequence > target.lastSeen
        else {
            return
        }
        if message.sequence > target.lastSeen + 1 {
            notify(.missed(target.lastSeen + 1...message.sequence - 1))
        }
        self.target?.lastSeen = message.sequence
        notify(.message(message))
        closeIfFinished()
    }

    private mutating func onMessageChanged(_ room: UniqueID, _ message: ChatMessage) {
        guard let target, room == target.id, phase == .inRoom else { return }
        self.target?.revision = message.revision
        if message.sequence > target.beforeFirstSeen { notify(.messageChanged(message)) }
    }

    private mutating func onMemberLeft(_ user: String, _ reason: LeaveReason) {
        if user == self.user {
            switch reason {
            // This refers to one of the user's earlier connections, not to the current one.
            case .disconnected, .nodeUnreachable: return
            // The node removes idle users, but this one never asked to leave: rejoin.
            case .inactive: return enter()
            case .removed:
                self.reason = "\(RequestError.unauthorized.roomExplanation)"
                return onRefused(.unauthorized)
            case .banned: return onBanned()
            case .requested: break
            }
        }
        members[user] = nil
        notify(.memberLeft(user, reason))
    }

    private mutating func onFailed(_ error: RequestError) {
        roomQuery = nil
        if phase == .finding || phase == .creating {
            onRefused(error)
            if !error.isTransient { requestRooms() }
        } else if isListing, error.isTransient, phase == .lobby {
            onTransient(error)
        } else {
            isListing = false
            notify(.failed(error.unlessDeleting, reason: reason))
            closeIfFinished()
        }
    }

    /// Handles a temporary failure. A slow failure means that the node cannot reach a leader, so
    /// fail over. An immediate one would happen on any node, for example if the room's host cluster
    /// is down, so retry here.
    private mutating func onTransient(_ error: RequestError) {
        let wasSlow = now >= sentAt + Self.slowFailureThreshold
        if wasSlow, error == .unavailable || error == .outcomeUnknown {
            out.append(.abandon(reason: "the node cannot reach a leader"))
        } else {
            retryLater()
            notify(.waiting(error, reason: reason))
        }
    }

    // MARK: - Mutes and bans
    //
    // Their events have neither the end nor the reason, so the session asks for those with a read.

    private mutating func onRestrictionChanged(_ restriction: Restriction?) {
        guard restriction != .banned else { return }
        notify(.muted(restriction == .muted))
        if restriction == .muted, phase == .inRoom, roomQuery == nil, let target {
            send(RoomQuery(name: target.name))
        }
    }

    /// A node describes the user's restriction in a list only if the token names the user.
    private mutating func onMuteExplained(_ room: RoomSummary) {
        guard room.details?.restriction == .muted, let details = room.details?.restrictionDetails,
            !details.text.isEmpty
        else { return }
        notify(.muted(true, details))
    }

    /// Any refusal explains the ban. A join would too, but must not succeed if the ban is brief.
    private mutating func onBanned() {
        guard let room = target?.id else { return }
        phase = .joining
        retryAt = nil
        send(.getHistory(room: room, user: user, HistoryRange(limit: 1)))
    }

    private mutating func onBanExplained(_ error: RequestError?) {
        if error != .banned { reason = nil }
        onRefused(.banned)
    }

    // MARK: - Lines

    private mutating func onNotSent(_ id: String?, _ error: RequestError) {
        guard let line = lines.first, id == nil || id == line.id else { return }
        lines[0].isInFlight = false
        if error == .outcomeUnknown { lines[0].isInDoubt = true }
        if error.isTransient {
            onTransient(error)
        } else if error == .notMember {
            if phase == .inRoom { enter() }
        } else if error == .roomNotFound {
            onRefused(error)
        } else {
            let cause = error.unlessDeleting
            notify(
                line.isInDoubt
                    ? .notSent(line.text, .outcomeUnknown, reason: reason ?? "\(cause.explanation)")
                    : .notSent(line.text, cause, reason: reason))
            dropFirstLine()
        }
    }

    /// Removes the oldest line once it is acknowledged or refused, and sends the next.
    private mutating func dropFirstLine() {
        lines.removeFirst()
        retryAt = nil
        if isFinishing { stalledSince = lines.isEmpty ? nil : now }
        sendNext()
    }
}
