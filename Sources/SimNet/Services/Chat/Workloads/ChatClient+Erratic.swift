// A chat client that sends requests of every type, with valid, extreme and invalid values, in any
// order and without waiting. It expects nothing itself: `ModelChecker` judges the answers.
extension ChatClient {
    /// What an erratic client must not do in its run.
    package struct ErraticOptions: Equatable, Sendable {
        /// It acts only as the user of its token.
        var hasToken: Bool
        /// It sends nothing that the JSON decoder refuses before the node sees it.
        var speaksJSON: Bool
        var isFederated: Bool
        /// It also sends the requests that the legacy system lacks.
        var usesUpdates: Bool

        package init(
            hasToken: Bool = false, speaksJSON: Bool = false, isFederated: Bool = false,
            usesUpdates: Bool = false
        ) {
            self.usesUpdates = usesUpdates
            self.hasToken = hasToken
            self.speaksJSON = speaksJSON
            self.isFederated = isFederated
        }
    }

    /// What an erratic client has learned from its answers.
    struct ErraticState: Equatable, Sendable {
        /// Answers do not identify their requests, so those with the same subject must be equal.
        enum Subject: Equatable, Sendable {
            case list
            case create
            case join(UniqueID)
            case leave(UniqueID)
            case delete(UniqueID)
            case message(UniqueID, String?)
            case watch(UniqueID)
            case history(UniqueID)
            case change(UniqueID)
            case read(UniqueID)
            case listen
        }

        struct Seat: Equatable, Sendable {
            let room: UniqueID
            let user: String
        }

        var pending: [Subject] = []
        /// The rooms that it has heard of, including some that were deleted since.
        var rooms: [RoomSummary] = []
        /// The joins that it has asked for on this connection.
        var seats: [Seat] = []
        /// A recent sequence number of some room.
        var sequence: UInt64 = 0
        var cursor: String?
        var lastMessage: ChatRequest?
        /// An additional pause before the next action.
        var silence = Interval.zero

        mutating func forgetConnection() {
            pending = []
            seats = []
        }

        mutating func learn(from message: ServerMessage) {
            guard case .chat(let reply) = message else { return answered(.list) }
            switch reply {
            case .roomsList(let list): listed(list, next: nil)
            case .roomsPage(let list, let next): listed(list, next: next)
            case .globalRoomsList(let list, let reach): listed(list, next: reach.next)
            case .roomCreated, .createFailed: answered(.create)
            case .joined(let joined): answered(.join(joined.room.id))
            case .joinFailed(let room, let error, _):
                answered(.join(room))
                if error == .roomNotFound { forget(room) }
            case .left(let room, _), .leaveFailed(let room, _): answered(.leave(room))
            case .messageSent(let room, _, _, _, let key), .messageFailed(let room, let key, _, _):
                answered(.message(room, key))
            case .deletionDone(let room, _), .deletionFailed(let room, _, _, _):
                answered(.delete(room))
            case .newMessage(_, let message): sequence = message.sequence
            case .watching(let watched): answered(.watch(watched.room.id))
            case .unwatched(let room), .requestFailed(.watch(let room), _): answered(.watch(room))
            case .history(let room, _), .requestFailed(.history(let room), _):
                answered(.history(room))
            case .changeDone(let room, _), .requestFailed(.edit(let room, _), _),
                .requestFailed(.delete(let room, _), _):
                answered(.change(room))
            case .readPosition(let room, _), .requestFailed(.markRead(let room), _):
                answered(.read(room))
            case .listening, .stoppedListening, .requestFailed(.listen, _): answered(.listen)
            case .memberJoined, .memberLeft, .deletionBegun, .roomDeleted, .answer, .watchEnded,
                .messageChanged, .signal, .requestFailed(.signal, _), .markedRead, .roomNotice,
                .inboxChanged, .watcherBanned, .restrictionChanged:
                break
            }
        }

        private mutating func answered(_ subject: Subject) {
            if let position = pending.firstIndex(of: subject) { pending.remove(at: position) }
        }

        private mutating func forget(_ room: UniqueID) {
            rooms.removeAll { $0.id == room }
            seats.removeAll { $0.room == room }
        }

        private mutating func listed(_ list: [RoomSummary], next: String?) {
            answered(.list)
            cursor = next ?? cursor
            rooms.removeAll { known in list.contains { $0.id == known.id } }
            rooms += list
            if rooms.count > 12 { rooms.removeFirst(rooms.count - 12) }
        }
    }

    mutating func performErraticAction(_ options: ErraticOptions) {
        if prng.chance(1, in: 40) {
            // It may be gone before a request is answered.
            send(drawRequest(options), options)
            return disconnect()
        }
        if settings.pauseChance > 0, prng.chance(1, in: 20) {
            send(drawRequest(options), options)
            pausedUntil = now + prng.interval(from: .milliseconds(50), to: settings.maxPause)
            return out.emit(.pauseReading(true))
        }
        for _ in 0..<prng.pick([1, 1, 2, 4]) { send(drawRequest(options), options) }
        // It sometimes falls silent for longer than members may be idle.
        if prng.chance(1, in: 30) { erratic.silence = prng.interval(from: .zero, to: .seconds(7)) }
    }

    private mutating func send(_ request: ChatRequest, _ options: ErraticOptions) {
        var copies = prng.chance(1, in: 10) ? 2 : 1
        let subject: ErraticState.Subject
        switch request {
        case .findRooms, .call:
            subject = .list
            if prng.chance(1, in: 12) { copies = prng.int(in: 8..<11) }
        case .createRoom: subject = .create
        case .joinRoom(let room, _, _, _): subject = .join(room)
        case .leaveRoom(let room, _): subject = .leave(room)
        case .deleteRoom(let room, _):
            subject = .delete(room)
            copies = 1
        case .send(let message):
            let key = message.draft.clientMessageID
            subject = .message(message.room, key)
            if key == nil || options.isFederated { copies = 1 }
        case .watchRoom(let room, _, _), .unwatchRoom(let room): subject = .watch(room)
        case .getHistory(let room, _, _): subject = .history(room)
        case .editMessage(let room, _, _, _), .deleteMessage(let room, _, _):
            subject = .change(room)
        case .markRead(let room, _, _): subject = .read(room)
        case .listen, .unlisten: subject = .listen
        case .signal: return out.emit(.request(.chat(request)))
        }
        guard !erratic.pending.contains(subject) else { return }
        for _ in 0..<copies {
            erratic.pending.append(subject)
            out.emit(.request(.chat(request)))
        }
    }

    private mutating func drawRequest(_ options: ErraticOptions) -> ChatRequest {
        guard !erratic.rooms.isEmpty else {
            return prng.chance(2, in: 3) ? .discoverRooms : drawCreation(options)
        }
        let known = prng.pick(erratic.rooms)
        var seat = ErraticState.Seat(
            room: prng.chance(1, in: 12) ? UniqueID(drawing: &prng) : known.id,
            user: drawUser(options))
        let roll = prng.below(erratic.seats.isEmpty ? 12 : 24)
        if roll >= 12 { seat = prng.pick(erratic.seats) }
        if options.usesUpdates, roll > 2, prng.chance(2, in: 5) {
            return drawNewerRequest(seat, known, options)
        }
        switch roll {
        case 0..<2: return drawList(options, name: known.name)
        case 2: return drawCreation(options)
        case 3:
            // Other clients rely on their rooms, unless they delete rooms themselves.
            let isDeletable = settings.deleteChance > 0 || known.name.hasPrefix(ownRoomPrefix)
            let isCreator = isDeletable && !options.hasToken && prng.chance(2, in: 3)
            guard isDeletable || seat.user != known.creator else { return .listRooms }
            return .deleteRoom(room: seat.room, user: isCreator ? known.creator : seat.user)
        case 4, 12, 13:
            if prng.chance(2, in: 3) { erratic.seats.removeAll { $0 == seat } }
            return .leaveRoom(room: seat.room, user: seat.user)
        case 5..<10, 14:
            erratic.seats.append(seat)
            if erratic.seats.count > 4 { erratic.seats.removeFirst() }
            let near = erratic.sequence - min(erratic.sequence, prng.below(12))
            let since = prng.pick([
                nil, 0, near, near, erratic.sequence + 1, 1 << 39, 1 << 40 | near,
                History.sequence(of: near, in: History.currentEpoch),
            ])
            let few = prng.below(12)
            let limit = prng.pick([nil, nil, 0, 1, few, erratic.sequence, 1 << 62])
            return .joinRoom(room: seat.room, user: seat.user, since: since, limit: limit)
        default: return drawMessage(seat)
        }
    }

    private var ownRoomPrefix: String { settings.rooms[0] + "+" }

    private mutating func drawUser(_ options: ErraticOptions) -> String {
        guard !options.hasToken, prng.chance(1, in: 2) else { return user }
        if prng.chance(1, in: 6) { return drawOddName("", options) }
        let creator = erratic.rooms.last { !$0.creator.isEmpty }?.creator ?? "twin"
        // The first two differ only in their bytes, and the last is often another client's name.
        return prng.pick(["\u{E9}", "e\u{301}", "twin", creator] + settings.otherUsers.prefix(2))
    }

    /// A name at the limit of its length, or an invalid one.
    private mutating func drawOddName(_ prefix: String, _ options: ErraticOptions) -> String {
        let longest = prefix + String(bytesOf: "n", count: 253 - prefix.utf8.count) + "\u{E9}"
        return prng.pick([
            longest, longest, longest + "n", prefix + "a ", prefix + "\u{2003}a", prefix + "a\nb",
            prefix + "a\u{7F}", prefix + "a\u{9F}b", prefix + "a\u{A0}b", prefix + "a\u{FFFE}",
            options.speaksJSON || options.hasToken ? prefix + " a" : "",
        ])
    }

    private mutating func drawCreation(_ options: ErraticOptions) -> ChatRequest {
        var name = ownRoomPrefix + prng.pick(["a", "b", "\u{E9}", "e\u{301}"])
        if prng.chance(1, in: 5) { name = drawOddName(ownRoomPrefix, options) }
        let length = prng.chance(1, in: 6) ? prng.int(in: 4_096..<4_098) : prng.int(in: 0..<9)
        var description = String(bytesOf: "d", count: length)
        if prng.chance(1, in: 4) {
            description = prng.pick(["a\t\r\n", "a\u{1F}", "\u{FFFF}", " "])
        }
        let creator = drawUser(options)
        guard options.usesUpdates, prng.chance(1, in: 3) else {
            return .createRoom(name: name, creator: creator, description: description)
        }
        let users = (0..<prng.below(4)).map { _ in drawUser(options) }
        if prng.chance(1, in: 3) {
            let roles = (0...prng.below(3)).map { _ in
                InitialRole(user: drawUser(options), role: prng.pick(UserRole.allCases))
            }
            return .createRoom(
                name: name, creator: creator, description: description, users: users, roles: roles)
        }
        return .createRoom(
            name: name, creator: creator, description: description, users: users)
    }

    private mutating func drawList(_ options: ErraticOptions, name: String) -> ChatRequest {
        var query = RoomQuery(isGlobal: prng.chance(2, in: 3))
        if prng.chance(1, in: 4) { return query.isGlobal ? .discoverRooms : .listRooms }
        query.name = prng.pick([nil, nil, nil, name, ownRoomPrefix + "\u{E9}"])
        if options.usesUpdates, prng.chance(1, in: 2) { query.user = user }
        query.after = prng.chance(1, in: 2) ? erratic.cursor : nil
        query.limit = prng.pick([nil, 1, 1, 2, 3, 5, 1 << 62])
        guard !options.speaksJSON, prng.chance(1, in: 5) else { return .findRooms(query) }
        switch prng.below(3) {
        case 0: query.limit = 0
        case 1: query.name = String(bytesOf: "n", count: prng.pick([0, 255, 256]))
        default: query.after = prng.pick(["", "1.2.3", (erratic.cursor ?? "") + "."])
        }
        return .findRooms(query)
    }

    /// The content starts with a unique name, by which `FanOutChecker` recognizes the message.
    private mutating func drawMessage(_ seat: ErraticState.Seat) -> ChatRequest {
        if let last = erratic.lastMessage, prng.chance(1, in: 6) { return last }
        let name = newName()
        var content = name + " " + prng.pick(["", "hi", "\u{1F600}\t\r\n", "\u{A0}~"])
        if prng.chance(1, in: 8) {
            content = prng.pick([
                "", "  ", " \n\u{2003}", content + "\u{1F}", content + "\u{7F}",
                content + "\u{FFFF}",
            ])
        } else if prng.chance(1, in: 16) {
            let count = prng.int(in: 5_000..<5_002) - name.utf8.count - 2
            content = name + " " + prng.pick(["x", "\u{E9}"]) + String(bytesOf: "x", count: count)
        }
        // Few IDs, so that they are reused for other content and by other users.
        var key = prng.pick([nil, name, name, name, "\(idPrefix)-a", "\(idPrefix)-b"])
        if prng.chance(1, in: 16) {
            key =
                prng.chance(1, in: 3)
                ? "" : name + String(bytesOf: "k", count: prng.int(in: 255..<257) - name.utf8.count)
        }
        out.emit(.record(.submitted(room: seat.room, clientMessageID: name)))
        let request = ChatRequest.sendMessage(
            room: seat.room, user: seat.user, content: content, clientMessageID: key)
        if key != nil { erratic.lastMessage = request }
        return request
    }
}
