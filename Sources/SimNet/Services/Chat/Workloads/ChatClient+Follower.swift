// A chat client that follows rooms with updates, as a member or as a watcher, and resumes them with
// `since` and `revision`. It also edits, deletes, reads and signals, one request at a time.
//
// When faults stop, it reconnects as a watcher, and must catch up with the newest page of each room.
extension ChatClient {
    struct FollowedRoom: Equatable, Sendable {
        let id: UniqueID
        /// False while the user is unlisted or banned, and after the room's deletion.
        var isWanted = true
        var isSubscribed = false
        var isWatching = false
        var lastSeen: UInt64?
        var revision: UInt64?
        /// The number of the client's last message.
        var lastSent: UInt64?
    }

    struct FollowerState: Equatable, Sendable {
        var rooms: [FollowedRoom] = []
        var pending: ChatRequest?
        /// It has asked for its inbox on this connection. `InboxObserver` judges the notices.
        var hasAskedForInbox = false

        mutating func forgetConnection() {
            pending = nil
            hasAskedForInbox = false
            for room in rooms.indices { rooms[room].isSubscribed = false }
        }
    }

    // MARK: Requests

    mutating func performFollowerAction() {
        guard follower.pending == nil else { return }
        let wanted = follower.rooms.indices.filter { follower.rooms[$0].isWanted }
        if let room = wanted.first(where: { !follower.rooms[$0].isSubscribed }) {
            return subscribe(to: room)
        }
        if !follower.hasAskedForInbox {
            follower.hasAskedForInbox = true
            return request(
                .listen(user: user, withPositions: prng.chance(1, in: 2), withInbox: true))
        }
        if goal != .none {
            guard let room = wanted.first else { return goal = .done }
            let newest = HistoryRange(limit: 50)
            return request(.getHistory(room: follower.rooms[room].id, user: user, newest))
        }
        guard !wanted.isEmpty, !prng.chance(1, in: 6) else {
            return request(.findRooms(RoomQuery(user: user)))
        }
        let room = prng.pick(wanted)
        switch prng.below(40) {
        case 0: disconnect()
        case 1 where settings.pauseChance > 0:
            pausedUntil = now + prng.interval(from: .milliseconds(50), to: settings.maxPause)
            out.emit(.pauseReading(true))
        case 2: subscribe(to: room)
        case 3, 4:
            // It misses changes until the next list reminds it of the room.
            let id = follower.rooms[room].id
            follower.rooms[room].isWanted = false
            request(
                follower.rooms[room].isWatching
                    ? .unwatchRoom(room: id) : .leaveRoom(room: id, user: user))
        case 5..<12:
            let other = prng.pick([user] + settings.otherUsers)
            let target: Signal.Target =
                prng.chance(2, in: 3) ? .room(follower.rooms[room].id) : .user(other)
            out.emit(.request(.chat(.signal(Signal(to: target, from: user, name: newName())))))
        case 12, 13: request(prng.chance(2, in: 3) ? .listen(user: user) : .unlisten(user: user))
        case 14: request(.listen(user: user, withPositions: true))
        case 15..<18:
            request(.listen(user: user, withPositions: prng.chance(3, in: 4), withInbox: true))
        default: request(drawRequest(in: follower.rooms[room]))
        }
    }

    private mutating func drawRequest(in room: FollowedRoom) -> ChatRequest {
        let last = room.lastSeen ?? 0
        let recent = max(1, last - min(last, prng.below(8)))
        let sequence = prng.chance(2, in: 3) ? room.lastSent ?? recent : recent
        // Without a user, it acts as a moderator if the node is open or its token allows that.
        let acting = sequence == room.lastSent || prng.chance(1, in: 4) ? user : nil
        let name = newName()
        let data = Array("{\"n\":\"\(name)\"}".utf8)
        switch prng.below(room.isWatching ? 9 : 14) {
        case 0..<3:
            let edit = MessageEdit(content: "[\(name)]", data: prng.pick([.keep, .set(data)]))
            return .editMessage(room: room.id, user: acting, sequence: sequence, edit)
        case 3, 4: return .deleteMessage(room: room.id, user: acting, sequence: sequence)
        case 5, 6: return .markRead(room: room.id, user: user, sequence: recent)
        case 7, 8: return .getHistory(room: room.id, user: user, HistoryRange(limit: 20))
        default:
            out.emit(.record(.submitted(room: room.id, clientMessageID: name)))
            let draft =
                prng.chance(1, in: 3)
                ? MessageDraft(content: name + " read", clientMessageID: name, marksRead: true)
                : MessageDraft(content: name + " with data", data: data, clientMessageID: name)
            return ChatRequest(sending: draft, to: room.id, as: user)
        }
    }

    private mutating func subscribe(to position: Int) {
        if !follower.rooms[position].isSubscribed {
            follower.rooms[position].isWatching = goal != .none || prng.chance(1, in: 3)
        }
        let room = follower.rooms[position]
        let start = DeliveryStart(
            since: room.lastSeen, limit: room.lastSeen == nil ? initialHistoryLimit : nil,
            revision: room.revision)
        request(
            room.isWatching
                ? .watchRoom(room: room.id, user: user, start)
                : .joinRoom(room: room.id, user: user, start, wantsUpdates: true))
    }

    private mutating func request(_ request: ChatRequest) {
        follower.pending = request
        controlTimeoutAt = now + settings.timeout
        out.emit(.request(.chat(request)))
    }

    // MARK: Messages

    mutating func onFollowerMessage(_ message: ServerMessage) {
        answerCount += 1
        guard case .chat(let reply) = message else { return onFollowerAnswer(message) }
        switch reply {
        case .newMessage(let room, let message):
            out.emit(.record(.received(room: room, message)))
            update(room) { $0.lastSeen = message.sequence }
        case .messageChanged(let room, let message):
            out.emit(.record(.followed(room: room, .changed(message))))
            update(room) { $0.revision = message.revision }
        case .memberLeft(let room, user, _, let reason, _):
            guard reason == .inactive || reason == .removed || reason == .banned else { return }
            update(room) { if !$0.isWatching { $0.isSubscribed = false } }
        case .watchEnded(let room), .watcherBanned(let room), .roomDeleted(let room, _):
            update(room) { $0.isSubscribed = false }
        case .memberJoined, .memberLeft, .deletionBegun, .signal, .requestFailed(.signal, _),
            .markedRead, .roomNotice, .inboxChanged, .restrictionChanged:
            break
        default: onFollowerAnswer(message)
        }
    }

    private mutating func onFollowerAnswer(_ message: ServerMessage) {
        guard let request = follower.pending.take() else {
            return reportUnexpected("\(message) does not answer any pending request")
        }
        controlTimeoutAt = nil
        switch (message, request) {
        case (.chat(.globalRoomsList(let list, _)), _): follow(list)
        case (.chat(.joined(let reply)), .joinRoom(_, _, let start, _)),
            (.chat(.watching(let reply)), .watchRoom(_, _, let start)):
            onSubscribed(reply, start)
        case (.chat(.left(let room, _)), _), (.chat(.unwatched(let room)), _):
            update(room) { $0.isSubscribed = false }
        case (.chat(.messageSent(let room, let id, let sequence, _, let name?)), _):
            out.emit(
                .record(
                    .acknowledged(room: room, clientMessageID: name, id: id, sequence: sequence)))
            update(room) { $0.lastSent = sequence }
        case (.chat(.history(let room, let page)), _): onPage(page, of: room)
        case (.chat(.joinFailed(let room, let error, _)), _),
            (.chat(.requestFailed(.watch(let room), let error)), _),
            (.chat(.requestFailed(.history(let room), let error)), _):
            if !error.isTransient { update(room) { $0.isWanted = false } }
            if error == .rateLimited { nextActionAt = now + .seconds(1) }
        default: break
        }
    }

    /// Follows the private rooms of this cluster, and two of the others.
    private mutating func follow(_ list: [RoomSummary]) {
        let shared = list.filter { $0.details?.isPrivate == false }.prefix(2)
        for room in list.filter({ $0.details?.isPrivate == true }) + shared where goal == .none {
            if !follower.rooms.contains(where: { $0.id == room.id }) {
                follower.rooms.append(FollowedRoom(id: room.id))
            }
            update(room.id) { $0.isWanted = true }
        }
        // Without a room, the next action is another list, which must wait for the think time.
        if follower.rooms.contains(where: \.isWanted) { nextActionAt = now }
    }

    private mutating func onSubscribed(_ reply: JoinReply, _ start: DeliveryStart) {
        let room = reply.room.id
        guard let revision = reply.revision else {
            return reportUnexpected("\(reply) has no revision")
        }
        out.emit(
            .record(
                .joined(
                    room: room, historyFrom: reply.historyFrom,
                    historyComplete: reply.historyComplete,
                    since: start.since ?? (start.limit == nil ? 0 : nil))))
        out.emit(
            .record(.followed(room: room, .resumed(requested: start.revision, revision: revision))))
        update(room) {
            $0.isSubscribed = true
            $0.lastSeen = reply.historyFrom - 1
            $0.revision = revision
        }
        nextActionAt = now
    }

    private mutating func onPage(_ page: HistoryPage, of room: UniqueID) {
        out.emit(.record(.followed(room: room, .page(page))))
        guard goal != .none else { return }
        update(room) { room in
            room.isWanted =
                room.lastSeen ?? 0 < page.lastSequence
                || page.messages.contains { $0.revision > room.revision ?? 0 }
        }
    }

    private mutating func update(_ id: UniqueID, _ change: (inout FollowedRoom) -> Void) {
        guard let position = follower.rooms.firstIndex(where: { $0.id == id }) else { return }
        change(&follower.rooms[position])
    }
}
