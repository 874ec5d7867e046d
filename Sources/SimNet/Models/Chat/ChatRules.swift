/// The formats of chat requests, as docs/reference/WebSocket.md states them.
enum ChatRules {
    /// The error for a malformed request.
    static func error(in request: ChatRequest) -> RequestError? {
        var isValid = true
        switch request {
        case .listRooms, .discoverRooms, .call, .unwatchRoom: break
        case .findRooms(let query):
            isValid =
                query.limit != 0 && query.name.map(hasNameLength) != false
                && query.user.map(hasNameLength) != false
        case .createRoom(let name, let creator, let description):
            isValid =
                isName(name) && isName(creator) && description.utf8.count <= 4_096
                && isText(description)
        case .createPrivateRoom(_, _, _, let users):
            isValid =
                error(in: request.basic) == nil && users.allSatisfy(isName)
        case .createRoomWithRoles(_, _, _, let users, let roles):
            isValid =
                error(in: request.basic) == nil
                && (users + roles.map(\.user)).allSatisfy(isName)
        case .joinRoom(_, let user, _, _), .joinWithUpdates(_, let user, _), .listen(let user),
            .listenWithPositions(let user), .listenWithInbox(let user, _):
            isValid = isName(user)
        case .markRead(_, let user, _): isValid = user.map(isName) != false
        // These refer to a user who must already exist, so only the length matters.
        case .leaveRoom(_, let user), .deleteRoom(_, let user), .unlisten(let user):
            isValid = hasNameLength(user)
        case .watchRoom(_, let user, _), .deleteMessage(_, let user, _):
            isValid = user.map(hasNameLength) != false
        case .getHistory(_, let user, let range):
            isValid = user.map(hasNameLength) != false && (1...200).contains(range.limit)
        case .sendMessage(_, let user, let content, let id):
            isValid = hasNameLength(user) && id.map(hasNameLength) != false
            if isValid, !isContent(content) { return .invalidContent }
        case .sendMessageWithData(_, _, _, _, let data):
            return error(in: request.basic) ?? error(inData: data)
        case .sendAndMarkRead(_, _, _, _, let data):
            return error(in: request.basic) ?? error(inData: data)
        case .send(let message):
            return error(in: request.basic) ?? error(inData: message.draft.data)
        case .editMessage(_, let user, _, let edit):
            guard user.map(hasNameLength) != false, edit.content != nil || edit.data != .keep else {
                return .invalidRequest
            }
            guard edit.content.map(isContent) != false else { return .invalidContent }
            if case .set(let data) = edit.data { return error(inData: data) }
        case .signal(let signal), .postSignal(let signal):
            isValid =
                signal.user.map(isName) != false && isName(signal.name)
                && signal.name.utf8.count <= 64
            if case .user(let receiver) = signal.target, !isName(receiver) { isValid = false }
            if isValid { return error(inData: signal.data) }
        }
        return isValid ? nil : .invalidRequest
    }

    private static func error(inData data: [UInt8]?) -> RequestError? {
        guard let data, data.count > 4_096 || RequestRules.malformedJSON.contains(data) else {
            return nil
        }
        return .invalidContent
    }

    static func hasNameLength(_ name: String) -> Bool { (1...255).contains(name.utf8.count) }

    static func isName(_ name: String) -> Bool {
        let scalars = name.unicodeScalars
        return hasNameLength(name) && scalars.allSatisfy(isPrintable)
            && scalars.first?.properties.isWhitespace == false
            && scalars.last?.properties.isWhitespace == false
    }

    static func hasContentLength(_ content: String) -> Bool {
        content.utf8.count <= 5_000 || content.unicodeScalars.count <= 5_000
    }

    static func isContent(_ content: String) -> Bool {
        hasContentLength(content) && isText(content)
            && content.unicodeScalars.contains { !$0.properties.isWhitespace }
    }

    private static func isText(_ text: String) -> Bool {
        text.unicodeScalars.allSatisfy { isPrintable($0) || $0 == "\t" || $0 == "\n" || $0 == "\r" }
    }

    private static func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case ..<0x20, 0x7F...0x9F, 0xFFFE, 0xFFFF: false
        default: true
        }
    }
}

extension ChatRequest {
    /// The request without its data, its list of users, or its interest in updates and positions.
    var basic: ChatRequest {
        switch self {
        case .listenWithPositions(let user), .listenWithInbox(let user, _): .listen(user: user)
        case .sendMessageWithData(let room, let user, let content, let id, _),
            .sendAndMarkRead(let room, let user, let content, let id, _):
            .sendMessage(room: room, user: user, content: content, clientMessageID: id)
        case .send(let new):
            .sendMessage(
                room: new.room, user: new.user, content: new.draft.content,
                clientMessageID: new.draft.clientMessageID)
        case .createPrivateRoom(let name, let creator, let description, _),
            .createRoomWithRoles(let name, let creator, let description, _, _):
            .createRoom(name: name, creator: creator, description: description)
        case .joinWithUpdates(let room, let user, let start):
            .joinRoom(room: room, user: user, since: start.since, limit: start.limit)
        default: self
        }
    }

    /// The room that the request is about, unless it is a signal.
    var room: UniqueID? {
        switch self {
        case .joinRoom(let room, _, _, _), .leaveRoom(let room, _), .deleteRoom(let room, _),
            .sendMessage(let room, _, _, _), .sendMessageWithData(let room, _, _, _, _),
            .joinWithUpdates(let room, _, _), .watchRoom(let room, _, _), .unwatchRoom(let room),
            .getHistory(let room, _, _), .editMessage(let room, _, _, _),
            .deleteMessage(let room, _, _), .markRead(let room, _, _),
            .sendAndMarkRead(let room, _, _, _, _):
            room
        case .send(let message): message.room
        case .listRooms, .discoverRooms, .findRooms, .createRoom, .createPrivateRoom, .call,
            .createRoomWithRoles, .signal, .postSignal, .listen, .unlisten, .listenWithPositions,
            .listenWithInbox:
            nil
        }
    }

    /// True if the message has the type and the identifying fields of an answer to this request.
    func isAnswered(by message: ServerMessage) -> Bool {
        guard case .chat(let reply) = message else { return roomQuery != nil }
        switch (basic, reply) {
        case (_, .requestFailed(_, let error)): return ChatAction(self).failure(error) == message
        case (.watchRoom, .watching(let watched)): return watched.room.id == room
        case (.unwatchRoom, .unwatched(let id)), (.getHistory, .history(let id, _)),
            (.markRead, .readPosition(let id, _)):
            return id == room
        case (.editMessage, .changeDone(let id, let receipt)):
            return id == room && receipt.editedAt != nil
        case (.deleteMessage, .changeDone(let id, let receipt)):
            return id == room && receipt.editedAt == nil
        case (.listen(let user), .listening(let confirmed)),
            (.unlisten(let user), .stoppedListening(let confirmed)):
            return user.hasSameBytes(confirmed)
        case (_, .roomsList), (_, .roomsPage): return roomQuery?.isGlobal == false
        case (_, .globalRoomsList): return roomQuery?.isGlobal == true
        case (.createRoom, .roomCreated), (.createRoom, .createFailed): return true
        case (.joinRoom, .joined(let joined)): return joined.room.id == room
        case (.joinRoom, .joinFailed(let id, _, _)), (.leaveRoom, .left(let id, _)),
            (.leaveRoom, .leaveFailed(let id, _)), (.deleteRoom, .deletionBegun(let id, _, _)),
            (.deleteRoom, .deletionDone(let id, _)),
            (.deleteRoom, .deletionFailed(let id, _, _, _)):
            return id == room
        case (.sendMessage(_, _, _, let key), .messageSent(let id, _, _, _, let echoed)),
            (.sendMessage(_, _, _, let key), .messageFailed(let id, let echoed, _, _)):
            return id == room && key == echoed
        default: return false
        }
    }
}
