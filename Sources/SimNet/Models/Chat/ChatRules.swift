/// The formats of chat requests, as docs/Protocols.md states them.
enum ChatRules {
    /// The error for a malformed request. `isCursor` tells whether a node has issued a cursor.
    static func error(in request: ChatRequest, isCursor: (String) -> Bool) -> RequestError? {
        var isValid = true
        switch request {
        case .listRooms, .discoverRooms, .call: break
        case .findRooms(let query):
            isValid =
                query.limit != 0 && query.name.map(hasNameLength) != false
                && query.after.map(isCursor) != false
        case .createRoom(let name, let creator, let description):
            isValid =
                isName(name) && isName(creator) && description.utf8.count <= 4_096
                && isText(description)
        case .joinRoom(_, let user, _, _): isValid = isName(user)
        // These refer to a user who must already exist, so only the length matters.
        case .leaveRoom(_, let user), .deleteRoom(_, let user): isValid = hasNameLength(user)
        case .sendMessage(_, let user, let content, let id):
            isValid = hasNameLength(user) && id.map(hasNameLength) != false
            if isValid, !isContent(content) { return .invalidContent }
        default: break
        }
        return isValid ? nil : .invalidRequest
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
    /// The room that the request is about.
    var room: UniqueID? {
        switch self {
        case .joinRoom(let room, _, _, _), .leaveRoom(let room, _), .deleteRoom(let room, _),
            .sendMessage(let room, _, _, _):
            room
        case .listRooms, .discoverRooms, .findRooms, .createRoom, .call: nil
        default: nil
        }
    }

    /// True for a join, a leave or a message.
    var needsMembership: Bool {
        if case .deleteRoom = self { false } else { room != nil }
    }

    /// True if the message has the type and the identifying fields of an answer to this request.
    func isAnswered(by message: ServerMessage) -> Bool {
        guard case .chat(let reply) = message else { return roomQuery != nil }
        switch (self, reply) {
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

    /// True if the command carries out this request.
    func isCarriedOut(by command: ChatCommand) -> Bool {
        switch (self, command) {
        case (.createRoom(let name, let creator, let description), .createRoom(let creation)):
            return name.hasSameBytes(creation.name) && creator == creation.creator
                && description == creation.description
        case (.joinRoom(_, let user, _, _), .join(let id, let logged, _, _)),
            (.joinRoom(_, let user, _, _), .federation(.joinForeign(let id, _, let logged, _, _))),
            (.leaveRoom(_, let user), .leave(let id, let logged, _, _)):
            return id == room && user.hasSameBytes(logged)
        case (.deleteRoom(_, let user), .deleteRoom(let deletion)):
            return deletion.room == room && user.hasSameBytes(deletion.user)
        case (.sendMessage(_, let user, let content, let key), .send(let message)):
            return message.room == room && message.clientMessageID == key
                && message.user.hasSameBytes(user) && message.content == content
        default: return false
        }
    }
}
