/// The formats of chat requests, as docs/reference/WebSocket.md states them.
enum ChatRules {
    /// The error for a malformed request.
    static func error(in request: ChatRequest) -> RequestError? {
        var isValid = true
        switch request {
        case .call, .unwatchRoom: break
        case .findRooms(let query):
            isValid =
                query.limit != 0 && query.name.map(hasNameLength) != false
                && query.user.map(hasNameLength) != false
        case .createRoom(let new):
            let users = [new.creator] + (new.users ?? []) + new.roles.map(\.user)
            isValid =
                isName(new.name) && users.allSatisfy(isName) && new.description.utf8.count <= 4_096
                && isText(new.description)
        case .joinRoom(_, let user, _, _), .listen(let user, _, _): isValid = isName(user)
        case .markRead(_, let user, _): isValid = user.map(isName) != false
        // These refer to a user who must already exist, so only the length matters.
        case .leaveRoom(_, let user), .deleteRoom(_, let user), .unlisten(let user):
            isValid = hasNameLength(user)
        case .watchRoom(_, let user, _), .deleteMessage(_, let user, _):
            isValid = user.map(hasNameLength) != false
        case .getHistory(_, let user, let range):
            isValid = user.map(hasNameLength) != false && (1...200).contains(range.limit)
        case .send(let message):
            let draft = message.draft
            isValid =
                hasNameLength(message.user) && draft.clientMessageID.map(hasNameLength) != false
            if isValid {
                return isContent(draft.content) ? error(inData: draft.data) : .invalidContent
            }
        case .editMessage(_, let user, _, let edit):
            guard user.map(hasNameLength) != false, edit.content != nil || edit.data != .keep else {
                return .invalidRequest
            }
            guard edit.content.map(isContent) != false else { return .invalidContent }
            if case .set(let data) = edit.data { return error(inData: data) }
        case .signal(let signal, _):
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
    /// The room that the request is about, unless it is a signal.
    var room: UniqueID? {
        switch self {
        case .joinRoom(let room, _, _, _), .leaveRoom(let room, _), .deleteRoom(let room, _),
            .watchRoom(let room, _, _), .unwatchRoom(let room), .getHistory(let room, _, _),
            .editMessage(let room, _, _, _), .deleteMessage(let room, _, _),
            .markRead(let room, _, _):
            room
        case .send(let message): message.room
        case .findRooms, .createRoom, .call, .signal, .listen, .unlisten: nil
        }
    }

    /// True if the message has the type and the identifying fields of an answer to this request.
    func isAnswered(by message: ServerMessage) -> Bool {
        guard case .chat(let reply) = message else { return roomQuery != nil }
        switch (self, reply) {
        case (_, .requestFailed(_, let error)): return failure(error) == message
        case (.watchRoom, .watching(let watched)): return watched.room.id == room
        case (.unwatchRoom, .unwatched(let id)), (.getHistory, .history(let id, _)),
            (.markRead, .readPosition(let id, _)):
            return id == room
        case (.editMessage, .changeDone(let id, let receipt)):
            return id == room && receipt.editedAt != nil
        case (.deleteMessage, .changeDone(let id, let receipt)):
            return id == room && receipt.editedAt == nil
        case (.listen(let user, _, _), .listening(let confirmed)),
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
        case (.send(let sent), .messageSent(let id, _, _, _, let echoed)),
            (.send(let sent), .messageFailed(let id, let echoed, _, _)):
            return id == room && sent.draft.clientMessageID == echoed
        default: return false
        }
    }
}
