// How a chat client handles answers. They settle `control` and `outgoing`, and update `rooms`.
extension ChatClient {
    mutating func onMessage(_ message: ServerMessage) {
        answerCount += 1
        switch message {
        case .chat(.newMessage(let room, let content)):
            out.emit(.record(.received(room: room, content)))
            if let position = position(of: room) { rooms[position].lastSeen = content.sequence }
        case .chat(.memberLeft(let room, user, _, .inactive, _)):
            if let position = position(of: room) { onMembershipLost(position) }
        case .chat(.memberJoined), .chat(.memberLeft):
            break
        case .chat(.messageSent(let room, let id, let sequence, _, let name)):
            onSent(room, id, sequence, name.map(name(ofSent:)))
        case .chat(.messageFailed(let room, let name, let error, _)):
            onSendFailed(room, name.map(name(ofSent:)), error)
        case .chat(.roomsPage(_, let next)):
            roomCursor = next
            if finish(.list, message) { onListingDone(.list) }
        case .chat(.roomsList):
            roomCursor = nil
            if finish(.list, message) { onListingDone(.list) }
        case .chat(.globalRoomsList(let list, let reach)):
            guard finish(.discover, message) else { return }
            // A node without a leader may not know the newest rooms.
            reach.isOld ? retry(after: .unavailable, "listing rooms") : onDiscovered(list)
        case .chat(.roomCreated(let summary, _, _)):
            onCreated(summary, message)
        case .chat(.createFailed(let error, _)):
            onCreateFailed(error, message)
        case .chat(.joined(let reply)): onJoined(reply, message)
        case .chat(.joinFailed(let room, let error, _)):
            guard case .join(room, _) = control else { return reportUnsolicited(message) }
            endControl()
            if error == .roomNotFound { return onRoomDeleted(room) }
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
            case .roomNotFound: onRoomDeleted(room)
            default: retry(after: error, "leaving")
            }
        case .chat(.deletionBegun): break
        case .chat(.deletionDone(let room, _)), .chat(.roomDeleted(let room, _)):
            if control == .delete(room) { endControl() }
            onRoomDeleted(room)
        case .chat(.deletionFailed(let room, _, let error, _)):
            if control == .delete(room) { endControl() }
            if error == .roomNotFound { onRoomDeleted(room) }
        case .failed(let error):
            guard control == .list || control == .discover else {
                return reportUnsolicited(message)
            }
            endControl()
            retry(after: error, "listing rooms")
        // Like a legacy client, it knows no other type of message.
        case .chat, .sessionOpened, .answered, .serviceFailed, .images, .positionRequired:
            reportUnsolicited(message)
        }
    }

    private mutating func onCreated(_ summary: RoomSummary, _ message: ServerMessage) {
        guard case .create(let room) = control else { return reportUnsolicited(message) }
        endControl()
        rooms[room].id = summary.id
        rooms[room].isCreator = true
        if summary.name != rooms[room].name {
            reportUnexpected("\(summary.name) is not the requested room")
        }
    }

    private mutating func onCreateFailed(_ error: RequestError, _ message: ServerMessage) {
        guard case .create(let room) = control else { return reportUnsolicited(message) }
        endControl()
        if error == .nameTaken {
            rooms[room].mustExist = true
        } else if error != .roomNotFound || roomsArePermanent {
            retry(after: error, "creating a room")
        }
    }

    private func position(of room: UniqueID) -> Int? { rooms.firstIndex { $0.id == room } }

    private mutating func endControl() {
        control = nil
        controlTimeoutAt = nil
    }

    private mutating func finish(_ expected: ControlRequest, _ message: ServerMessage) -> Bool {
        guard control == expected else {
            reportUnsolicited(message)
            return false
        }
        endControl()
        return true
    }

    private mutating func reportUnsolicited(_ message: ServerMessage) {
        reportUnexpected("\(message) does not answer any pending request")
    }

    /// Backs off before the next attempt, and sometimes reconnects.
    private mutating func retry(after error: RequestError, _ activity: String) {
        guard error.isTransient else { return reportUnexpected("\(activity) failed with \(error)") }
        if error == .rateLimited {
            // Wait one second, as the error advises. Another node would not serve the client
            // sooner.
            controlRetryAt = now + .seconds(1)
            return
        }
        controlRetryAt = now + prng.interval(from: .milliseconds(50), to: .milliseconds(400))
        if prng.chance(1, in: 3) { disconnect() }
    }

    // MARK: Rooms

    private mutating func onDiscovered(_ list: [RoomSummary]) {
        for position in rooms.indices where rooms[position].id == nil {
            // Other clusters may have a room with this name, too.
            let found = list.filter { $0.name == rooms[position].name }
            let choice = found.count > 1 ? prng.int(in: 0..<found.count) : 0
            rooms[position].searchesFirst = false
            guard found.isEmpty else {
                rooms[position].id = found[choice].id
                rooms[position].isCreator = found[choice].creator == user
                continue
            }
            if rooms[position].mustExist, roomsArePermanent {
                reportUnexpected(
                    "room \(rooms[position].name) is taken and not in the list of all rooms")
            }
            rooms[position].mustExist = false
        }
        for room in rooms where roomsArePermanent {
            guard let id = room.id, !list.contains(where: { $0.id == id }) else { continue }
            reportUnexpected("room \(room.name) is not in the list of all rooms any more")
        }
        onListingDone(.discover)
    }

    private mutating func onJoined(_ reply: JoinReply, _ message: ServerMessage) {
        guard case .join(reply.room.id, let since) = control else {
            return reportUnsolicited(message)
        }
        endControl()
        if let position = position(of: reply.room.id) {
            rooms[position].isJoined = true
            rooms[position].lastSeen = reply.historyFrom == 0 ? 0 : reply.historyFrom - 1
        }
        if !reply.members.contains(user) {
            reportUnexpected("\(user) joined and is not among the members")
        }
        out.emit(
            .record(
                .joined(
                    room: reply.room.id, historyFrom: reply.historyFrom,
                    historyComplete: reply.historyComplete,
                    since: since ?? (initialHistoryLimit == nil ? 0 : nil))))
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
        case .settle, .receive, .list, .discover, .create, .receiveOwn: rooms[position].joinAt = now
        case .leave, .done: rooms[position].joinAt = nil
        }
    }

    /// True if no client deletes the rooms that this one uses.
    private var roomsArePermanent: Bool { settings.deleteChance == 0 }

    /// True if the room was deleted, so that messages to it need no answer.
    private func isDeleted(_ room: UniqueID) -> Bool {
        // Another cluster's room list may have brought the room back.
        !roomsArePermanent && (position(of: room) == nil || deletedRooms.contains(room))
    }

    /// Handles a room's deletion: the client searches for or creates the next room with that name.
    private mutating func onRoomDeleted(_ room: UniqueID) {
        guard let position = position(of: room) else { return }
        let name = rooms[position].name
        guard !roomsArePermanent else {
            return reportUnexpected("room \(name) disappeared although no client deletes rooms")
        }
        deletedRooms.append(room)
        outgoing.removeAll { $0.room == room }
        recent.removeAll { $0.room == room }
        rooms[position] = Room(name: name, joinAt: now, searchesFirst: prng.chance(1, in: 2))
        if goal == .receive { goal = .settle }
    }

    // MARK: Messages

    private mutating func onSent(
        _ room: UniqueID, _ id: UniqueID, _ sequence: UInt64, _ name: String?
    ) {
        guard let name else {
            return reportUnexpected("an acknowledgement does not name its message")
        }
        // Always record this. If the message should have been refused, the checkers find no
        // submission.
        out.emit(
            .record(.acknowledged(room: room, clientMessageID: name, id: id, sequence: sequence)))
        guard let position = outgoing.firstIndex(where: { $0.name == name && $0.room == room })
        else {
            if !isDeleted(room) { reportUnexpected("\(name) was acknowledged twice") }
            return
        }
        var send = outgoing.remove(at: position)
        guard send.expectation == .acknowledged else {
            return reportUnexpected("\(name) was accepted, but must be refused")
        }
        if let index = self.position(of: room), rooms[index].finalMessage?.name == name {
            rooms[index].finalMessage?.sequence = sequence
        }
        if sendWindow < .max { sendWindow += 1 }
        send.timeoutAt = nil
        recent.append(send)
        if recent.count > 8 { recent.removeFirst() }
    }

    private mutating func onSendFailed(_ room: UniqueID, _ name: String?, _ error: RequestError) {
        guard let position = outgoing.firstIndex(where: { $0.name == name && $0.room == room })
        else {
            if isDeleted(room) { return }
            return reportUnexpected(
                "\(name ?? "a message") failed with \(error), but was not in flight")
        }
        if error != .outcomeUnknown, outgoing[position].attempts == 1 {
            out.emit(
                .record(.refused(room: room, clientMessageID: outgoing[position].name)))
        }
        let expectation = outgoing[position].expectation
        switch (expectation, error) {
        case (.refused, .notMember), (.refused, .roomNotFound), (.invalid, .invalidContent):
            outgoing.remove(at: position)
        case (_, .roomNotFound): onRoomDeleted(room)
        case (.acknowledged, .notMember):
            // The node's session ended, and with it all memberships.
            if let index = self.position(of: room) { onMembershipLost(index) }
            scheduleRetry(position, until: now)
        case (_, .unavailable), (_, .overloaded), (_, .stateFull), (_, .outcomeUnknown),
            (_, .rateLimited), (_, .unauthenticated), (_, .userRevoked):
            if expectation != .acknowledged {
                outgoing.remove(at: position)
            } else if error == .outcomeUnknown, goal == .none,
                prng.chance(settings.abandonChance, in: 1_000)
            {
                outgoing.remove(at: position)
            } else {
                let pause = prng.interval(from: .milliseconds(50), to: .milliseconds(500))
                scheduleRetry(position, until: now + pause)
                if error != .outcomeUnknown { backOff(position, until: now + pause) }
            }
            if error == .unavailable, prng.chance(1, in: 4) { disconnect() }
        case (.invalid, .notMember):
            outgoing.remove(at: position)
        case (_, .invalidRequest), (_, .invalidContent), (_, .notMember),
            (_, .nameTaken), (_, .sessionExpired), (_, .alreadyAcknowledged), (_, .roomLimit),
            (_, .roomFull), (_, .unauthorized), (_, .forbidden),
            (_, .invalidState), (_, .deletionFailed), (_, .majorityAtRisk), (_, .messageNotFound),
            (_, .banned), (_, .muted):
            reportUnexpected("message \(name ?? "") failed with \(error)")
            outgoing.remove(at: position)
        }
    }

    /// The client lost a membership without leaving, so it rejoins.
    private mutating func onMembershipLost(_ position: Int) {
        rooms[position].isJoined = false
        if rooms[position].joinAt == nil { rooms[position].joinAt = now }
    }

    private mutating func scheduleRetry(_ position: Int, until time: Instant) {
        outgoing[position].timeoutAt = nil
        outgoing[position].sendAt = time
    }

    /// The node would refuse the other messages too. The refused one goes last, in case it is the only
    /// one that does not fit.
    private mutating func backOff(_ position: Int, until time: Instant) {
        sendWindow = 1
        sendRetryAt = time
        let refused = outgoing.remove(at: position)
        outgoing.append(refused)
    }
}
