// How a chat client handles answers.
extension ChatClient {
    mutating func onMessage(_ message: ServerMessage) {
        answerCount += 1
        switch message {
        case .chat(.newMessage(let room, let content)):
            out.emit(.record(.received(room: room, content)))
            if let position = position(of: room) { rooms[position].lastSeen = content.sequence }
        case .chat(.memberLeft(let room, user, _, .inactive, _)):
            if let position = position(of: room) { loseMembership(position) }
        case .chat(.memberJoined), .chat(.memberLeft):
            break
        case .chat(.messageSent(let room, let id, let sequence, _, let name)):
            onSent(room, id, sequence, name.map(name(ofSent:)))
        case .chat(.messageFailed(let room, let name, let error, _)):
            onSendFailed(room, name.map(name(ofSent:)), error)
        case .chat(.roomsPage(_, let next)):
            roomCursor = next
            if finish(.list, message) { reachedList(.list) }
        case .chat(.roomsList):
            roomCursor = nil
            if finish(.list, message) { reachedList(.list) }
        case .chat(.globalRoomsList(let list, let reach)):
            guard finish(.discover, message) else { return }
            // A node without a leader may not know the newest rooms.
            reach.isOld ? retry(after: .unavailable, "listing rooms") : onDiscovered(list)
        case .chat(.roomCreated(let summary, _, _)):
            guard case .create(let room) = control else { return unasked(message) }
            endControl()
            rooms[room].id = summary.id
            rooms[room].isOwn = true
            if summary.name != rooms[room].name { wonder("\(summary.name) is another room") }
        case .chat(.createFailed(let error, _)):
            guard case .create(let room) = control else { return unasked(message) }
            endControl()
            if error == .nameTaken {
                rooms[room].mustExist = true
            } else {
                retry(after: error, "creating a room")
            }
        case .chat(.joined(let reply)): onJoined(reply, message)
        case .chat(.joinFailed(let room, let error, _)):
            guard case .join(room, _) = control else { return unasked(message) }
            endControl()
            if error == .roomNotFound { return loseRoom(room) }
            if error == .outcomeUnknown, let position = position(of: room) {
                rooms[position].mayBeJoined = true
            }
            retry(after: error, "joining")
        case .chat(.left(let room, let name)):
            if name == user, finish(.leave(room), message) { onLeft(room) }
        case .chat(.leaveFailed(let room, let error)):
            guard finish(.leave(room), message) else { return }
            switch error {
            // The membership ended with the node's session, or an earlier attempt succeeded.
            case .notMember: onLeft(room)
            case .roomNotFound: loseRoom(room)
            default: retry(after: error, "leaving")
            }
        case .chat(.deletionBegun): break
        case .chat(.deletionDone(let room, _)), .chat(.roomDeleted(let room, _)):
            if control == .delete(room) { endControl() }
            loseRoom(room)
        case .chat(.deletionFailed(let room, _, let error, _)):
            if control == .delete(room) { endControl() }
            if error == .roomNotFound { loseRoom(room) }
        case .failed(let error):
            guard control == .list || control == .discover else { return unasked(message) }
            endControl()
            retry(after: error, "listing rooms")
        case .chat(.answer), .sessionOpened, .answered, .serviceFailed, .images: unasked(message)
        }
    }

    private func position(of room: UniqueID) -> Int? { rooms.firstIndex { $0.id == room } }

    private mutating func endControl() {
        control = nil
        controlOverdueAt = nil
    }

    private mutating func finish(_ asked: Control, _ message: ServerMessage) -> Bool {
        guard control == asked else {
            unasked(message)
            return false
        }
        endControl()
        return true
    }

    private mutating func unasked(_ message: ServerMessage) {
        wonder("\(message) answers nothing that was asked")
    }

    /// Backs off before the next attempt, and sometimes reconnects.
    private mutating func retry(after error: RequestError, _ what: String) {
        guard error.isTransient else { return wonder("\(what) failed with \(error)") }
        if error == .rateLimited {
            // Wait one second, as the error advises. Another node would not serve the client
            // sooner.
            controlRetryAt = now + .seconds(1)
            return
        }
        controlRetryAt = now + prng.interval(from: .milliseconds(50), to: .milliseconds(400))
        if prng.chance(1, in: 3) { hangUp() }
    }

    // MARK: Rooms

    private mutating func onDiscovered(_ list: [RoomSummary]) {
        for position in rooms.indices where rooms[position].id == nil {
            // Other clusters may have a room with this name, too.
            let found = list.filter { $0.name == rooms[position].name }
            let choice = found.count > 1 ? prng.int(in: 0..<found.count) : 0
            rooms[position].isSought = false
            guard found.isEmpty else {
                rooms[position].id = found[choice].id
                rooms[position].isOwn = found[choice].creator == user
                continue
            }
            if rooms[position].mustExist, roomsStay {
                wonder("room \(rooms[position].name) is taken and not in the list of all rooms")
            }
            rooms[position].mustExist = false
        }
        for room in rooms where roomsStay {
            guard let id = room.id, !list.contains(where: { $0.id == id }) else { continue }
            wonder("room \(room.name) is not in the list of all rooms any more")
        }
        reachedList(.discover)
    }

    private mutating func onJoined(_ reply: JoinReply, _ message: ServerMessage) {
        guard case .join(reply.room.id, let since) = control else { return unasked(message) }
        endControl()
        if let position = position(of: reply.room.id) {
            rooms[position].isJoined = true
            rooms[position].lastSeen = reply.historyFrom == 0 ? 0 : reply.historyFrom - 1
        }
        if !reply.members.contains(user) { wonder("\(user) joined and is not among the members") }
        out.emit(
            .record(
                .joined(
                    room: reply.room.id, historyFrom: reply.historyFrom,
                    historyComplete: reply.historyComplete,
                    since: since ?? (firstHistory == nil ? 0 : nil))))
    }

    /// The client left the room at its own request.
    private mutating func onLeft(_ room: UniqueID) {
        guard let position = position(of: room) else { return }
        rooms[position].isJoined = false
        switch goal {
        case .none where settings.isScripted: rooms[position].joinAt = nil
        case .none:
            rooms[position].joinAt =
                now + prng.interval(from: .milliseconds(100), to: .seconds(3))
        case .settle, .hear, .list, .discover, .create, .hearOwn: rooms[position].joinAt = now
        case .leave, .done: rooms[position].joinAt = nil
        }
    }

    /// True if no client deletes the rooms that this one uses.
    private var roomsStay: Bool { settings.delete == 0 }

    /// True if the room was deleted, so that messages to it need no answer.
    private func isGone(_ room: UniqueID) -> Bool {
        // Another cluster's room list may have brought the room back.
        !roomsStay && (position(of: room) == nil || lost.contains(room))
    }

    /// Handles a room's deletion: the client searches for or creates the next room with that name.
    private mutating func loseRoom(_ room: UniqueID) {
        guard let position = position(of: room) else { return }
        let name = rooms[position].name
        guard !roomsStay else { return wonder("room \(name) is gone, and nobody deletes it") }
        lost.append(room)
        sends.removeAll { $0.room == room }
        recent.removeAll { $0.room == room }
        rooms[position] = Room(name: name, joinAt: now, isSought: prng.chance(1, in: 2))
        if goal == .hear { goal = .settle }
    }

    // MARK: Messages

    private mutating func onSent(
        _ room: UniqueID, _ id: UniqueID, _ sequence: UInt64, _ name: String?
    ) {
        guard let name else { return wonder("an acknowledgement does not name its message") }
        // Always record this. If the message should have been refused, the checkers find no
        // submission.
        out.emit(
            .record(.acknowledged(room: room, clientMessageID: name, id: id, sequence: sequence)))
        guard let position = sends.firstIndex(where: { $0.name == name && $0.room == room }) else {
            if !isGone(room) { wonder("\(name) was acknowledged once more") }
            return
        }
        var send = sends.remove(at: position)
        guard send.expectation == .acknowledged else {
            return wonder("\(name) was accepted, but must be refused")
        }
        if let place = self.position(of: room), rooms[place].lastWord?.name == name {
            rooms[place].lastWord?.sequence = sequence
        }
        send.overdueAt = nil
        recent.append(send)
        if recent.count > 8 { recent.removeFirst() }
    }

    private mutating func onSendFailed(_ room: UniqueID, _ name: String?, _ error: RequestError) {
        guard let position = sends.firstIndex(where: { $0.name == name && $0.room == room }) else {
            if isGone(room) { return }
            return wonder("\(name ?? "a message") failed with \(error), but was not under way")
        }
        if error != .outcomeUnknown, sends[position].tries == 1 {
            out.emit(
                .record(.refused(room: room, clientMessageID: sends[position].name)))
        }
        let expectation = sends[position].expectation
        switch (expectation, error) {
        case (.refused, .notMember), (.refused, .roomNotFound), (.invalid, .invalidContent):
            sends.remove(at: position)
        case (_, .roomNotFound): loseRoom(room)
        case (.acknowledged, .notMember):
            // The node's session ended, and with it all memberships.
            if let place = self.position(of: room) { loseMembership(place) }
            wait(position, until: now)
        case (_, .unavailable), (_, .overloaded), (_, .stateFull), (_, .outcomeUnknown),
            (_, .rateLimited), (_, .unauthenticated):
            if expectation != .acknowledged {
                sends.remove(at: position)
            } else if error == .outcomeUnknown, goal == .none,
                prng.chance(settings.forget, in: 1_000)
            {
                sends.remove(at: position)
            } else {
                let pause = prng.interval(from: .milliseconds(50), to: .milliseconds(500))
                wait(position, until: now + pause)
            }
            if error == .unavailable, prng.chance(1, in: 4) { hangUp() }
        case (.invalid, .notMember):
            sends.remove(at: position)
        case (_, .invalidRequest), (_, .invalidContent), (_, .notMember),
            (_, .nameTaken), (_, .sessionExpired), (_, .alreadyAcknowledged), (_, .roomLimit),
            (_, .roomFull), (_, .unauthorized), (_, .forbidden),
            (_, .invalidState), (_, .deletionFailed), (_, .majorityAtRisk):
            wonder("message \(name ?? "") failed with \(error)")
            sends.remove(at: position)
        }
    }

    /// The client lost a membership without leaving, so it rejoins.
    private mutating func loseMembership(_ position: Int) {
        rooms[position].isJoined = false
        if rooms[position].joinAt == nil { rooms[position].joinAt = now }
    }

    private mutating func wait(_ position: Int, until time: Instant) {
        sends[position].overdueAt = nil
        sends[position].sendAt = time
    }
}
