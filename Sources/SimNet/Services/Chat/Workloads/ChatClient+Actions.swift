// The requests that a chat client sends. They stay in `control` and `outgoing` until they are
// answered.
extension ChatClient {
    // MARK: Control requests

    /// When the next control request may be due, or nil if there is none.
    var nextControlTime: Instant? {
        guard control == nil else { return nil }
        var earliest: Instant?
        for room in rooms where !room.isJoined && !hasNonMemberMessage(room) {
            guard let joinAt = room.joinAt else { continue }
            earliest = min(earliest ?? .distantFuture, max(joinAt, controlRetryAt))
        }
        switch goal {
        case .list, .discover, .leave: earliest = min(earliest ?? .distantFuture, controlRetryAt)
        case .none, .settle, .receive, .create, .receiveOwn, .done: break
        }
        if roomToLeave != nil { earliest = min(earliest ?? .distantFuture, controlRetryAt) }
        return earliest
    }

    /// The next control request. The client first finds or creates its rooms, then joins them, and
    /// then works through its goals.
    func nextControl() -> ControlRequest? {
        guard control == nil, now >= controlRetryAt else { return nil }
        for (position, room) in rooms.enumerated()
        where !room.isJoined && !hasNonMemberMessage(room) {
            guard let joinAt = room.joinAt, now >= joinAt else { continue }
            guard let id = room.id else {
                return room.mustExist || room.searchesFirst ? .discover : .create(room: position)
            }
            return .join(id, since: room.lastSeen)
        }
        if let room = roomToLeave { return .leave(room) }
        switch goal {
        case .list: return .list
        case .discover: return .discover
        case .leave: return rooms.last?.id.map { .leave($0) }
        case .none, .settle, .receive, .create, .receiveOwn, .done: return nil
        }
    }

    /// True while a message is in flight that must be refused because the client is not a member.
    /// The client must not join the room before the answer arrives.
    private func hasNonMemberMessage(_ room: Room) -> Bool {
        outgoing.contains { $0.room == room.id && $0.expectation == .refused }
    }

    /// A third of the clients request only a few messages of history when they first join.
    var initialHistoryLimit: UInt64? { id.rawValue % 3 == 2 ? 5 : nil }

    /// Half of the clients read the list in pages, or look a room up by name.
    private mutating func listRequest() -> ChatRequest {
        guard id.rawValue % 2 == 1 else { return .listRooms }
        if roomCursor == nil, !rooms.isEmpty, prng.chance(1, in: 3) {
            let name = rooms[prng.int(in: 0..<rooms.count)].name
            return .findRooms(RoomQuery(isGlobal: false, name: name))
        }
        return .findRooms(RoomQuery(isGlobal: false, after: roomCursor, limit: 1 + prng.below(2)))
    }

    mutating func sendControl(_ next: ControlRequest) {
        let request: ChatRequest =
            switch next {
            case .list: listRequest()
            case .discover: .discoverRooms
            case .create(let room):
                .createRoom(name: rooms[room].name, creator: user, description: "")
            case .join(let room, let since):
                .joinRoom(
                    room: room, user: user, since: since,
                    limit: since == nil ? initialHistoryLimit : nil)
            case .leave(let room): .leaveRoom(room: room, user: user)
            case .delete(let room): .deleteRoom(room: room, user: user)
            }
        control = next
        controlTimeoutAt = now + settings.timeout
        out.emit(.request(.chat(request)))
    }

    // MARK: Random actions

    mutating func performRandomAction() {
        if let options = settings.erratic { return performErraticAction(options) }
        if settings.isFollower { return performFollowerAction() }
        var roll = prng.below(1_000)
        func draws(_ chance: UInt64) -> Bool {
            if roll < chance {
                roll = .max
                return true
            }
            if roll != .max { roll -= chance }
            return false
        }
        let joined = rooms.indices.filter { rooms[$0].isJoined }
        let canSendControl = control == nil && now >= controlRetryAt
        if draws(settings.reconnectChance) { return disconnect() }
        if draws(settings.invalidChance) { return sendInvalid(joined) }
        if draws(settings.listChance) {
            if canSendControl { sendControl(prng.chance(1, in: 2) ? .list : .discover) }
            return
        }
        if draws(settings.deleteChance) {
            if canSendControl, let created = rooms.first(where: \.isCreator)?.id {
                sendControl(.delete(created))
            }
            return
        }
        guard !joined.isEmpty else { return }
        let room = joined[prng.int(in: 0..<joined.count)]
        guard let id = rooms[room].id else { return }
        if draws(settings.pauseChance) {
            pausedUntil = now + prng.interval(from: .milliseconds(50), to: settings.maxPause)
            out.emit(.pauseReading(true))
        } else if draws(settings.leaveChance) {
            if canSendControl { sendControl(.leave(id)) }
        } else if draws(settings.rejoinChance) {
            let since = prng.chance(1, in: 2) ? rooms[room].lastSeen : nil
            if canSendControl { sendControl(.join(id, since: since)) }
        } else if draws(settings.resendChance) {
            guard !recent.isEmpty else { return }
            let position = prng.int(in: 0..<recent.count)
            var send = recent.remove(at: position)
            send.sendAt = now
            outgoing.append(send)
        } else if outgoing.count < ChatClient.sendLimit {
            let isBurst = draws(settings.burstChance)
            let count = isBurst ? prng.int(in: 2..<settings.maxBurstSize + 1) : 1
            for _ in 0..<count { queueMessage(in: room) }
        }
    }

    /// Limits unanswered messages, so that a client does not pile them up during an outage.
    static let sendLimit = 32

    /// Queues a message of random length.
    mutating func queueMessage(in room: Int) {
        let isLong = prng.chance(settings.longMessageChance, in: 1_000)
        let count = prng.int(in: 0..<(isLong ? 4_900 : 40))
        queueMessage(String(bytesOf: "x", count: count), in: room)
    }

    /// Queues a message with this text.
    mutating func queueMessage(_ text: String, in room: Int) {
        guard let target = rooms[room].id else { return }
        let name = newName()
        out.emit(.record(.submitted(room: target, clientMessageID: name)))
        outgoing.append(
            OutgoingMessage(
                room: target, name: name, content: name + " " + text, sendAt: now))
    }

    mutating func newName() -> String {
        nextMessage += 1
        return "\(idPrefix)-\(nextMessage)"
    }

    var idPrefix: String { settings.tag ?? "c\(id.rawValue)" }

    /// The `clientMessageID` that is sent for the message with this name.
    func idToSend(of name: String) -> String {
        settings.sharesMessageIDs ? String(name.utf8.drop { $0 != UInt8(ascii: "-") })! : name
    }

    /// The inverse of `idToSend(of:)`.
    func name(ofSent id: String) -> String { settings.sharesMessageIDs ? idPrefix + id : id }

    /// Sends a message that must be refused. It is not recorded as submitted, so the checkers
    /// notice if it is accepted.
    private mutating func sendInvalid(_ joined: [Int]) {
        let name = newName()
        let unjoinedRooms = rooms.indices.filter { position in
            guard !rooms[position].isJoined, !rooms[position].mayBeJoined,
                let id = rooms[position].id
            else { return false }
            if case .join(id, _) = control { return false }
            return true
        }
        var send = OutgoingMessage(
            room: UniqueID(drawing: &prng), name: name, content: name, expectation: .refused,
            sendAt: now)
        if let room = joined.first, let target = rooms[room].id, prng.chance(1, in: 3) {
            send.room = target
            send.expectation = .invalid
            send.content = prng.chance(1, in: 2) ? "" : String(bytesOf: "y", count: 5_001)
        } else if let room = unjoinedRooms.first, let target = rooms[room].id, prng.chance(2, in: 3)
        {
            send.room = target
        }
        outgoing.append(send)
    }

    // MARK: Goals

    /// Moves on to the next goal once the current one is reached.
    mutating func advanceGoal() {
        switch goal {
        case .settle:
            guard outgoing.isEmpty, control == nil, rooms.allSatisfy(\.isJoined) else { return }
            for room in rooms.indices { queueFinalMessage(in: room) }
            goal = .receive
        case .receive:
            if rooms.allSatisfy(hasReceivedFinalMessage) { goal = .list }
        case .create:
            // The client's own final room is created and joined like any other.
            guard let created = rooms.last, created.isJoined, control == nil else { return }
            queueFinalMessage(in: rooms.count - 1)
            goal = .receiveOwn
        case .receiveOwn:
            guard hasReceivedFinalMessage(in: rooms[rooms.count - 1]) else { return }
            goal = .leave
            rooms[rooms.count - 1].joinAt = nil
        case .leave:
            if control == nil, !rooms[rooms.count - 1].isJoined { goal = .done }
        case .none, .list, .discover, .done: break
        }
    }

    /// Moves on to the next goal after a listing or discovery was answered.
    mutating func onListingDone(_ request: ControlRequest) {
        if goal == .list, request == .list {
            goal = .discover
        } else if goal == .discover, request == .discover {
            goal = .create
            rooms.append(Room(name: "last words of \(user)"))
        }
    }

    private func hasReceivedFinalMessage(in room: Room) -> Bool {
        guard let sequence = room.finalMessage?.sequence, let seen = room.lastSeen else {
            return false
        }
        return room.isJoined && seen >= sequence
    }

    private mutating func queueFinalMessage(in room: Int) {
        guard let target = rooms[room].id else { return }
        let name = newName()
        rooms[room].finalMessage = FinalMessage(name: name)
        out.emit(.record(.submitted(room: target, clientMessageID: name)))
        outgoing.append(
            OutgoingMessage(room: target, name: name, content: name + " goodbye", sendAt: now))
    }
}

extension String {
    /// Repeats an ASCII character `count` times in a single pass.
    init(bytesOf character: Unicode.Scalar, count: Int) {
        self.init(
            decoding: repeatElement(UInt8(ascii: character), count: count), as: UTF8.self)
    }
}
