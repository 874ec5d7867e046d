// Determines which permissions a chat request needs. They depend on the caller and on the room as this
// node currently knows it.
extension ChatRequest {
    func requirements(_ rooms: Rooms, _ authorizer: RoomAuthorizer) -> ClientRequest.Requirements {
        typealias Requirements = ClientRequest.Requirements
        switch self {
        // The answer only includes the rooms that the caller may read.
        case .findRooms(let query):
            return Requirements(permissions: authorizer.permissions(toActAs: query.user))
        case .joinRoom(let room, let user, _, _):
            return Requirements(
                authorizer.decide(.read, of: room, as: user, in: rooms, mayBeForeign: true))
        case .deleteRoom(let room, let user):
            return Requirements(
                authorizer.decide(.write, of: room, as: user, in: rooms, mayBeForeign: true))
        case .send(let message):
            let room = message.room
            let user = message.user
            // A membership proves that the user is listed, unless a moderator has joined.
            let isUnlistedModerator =
                rooms.table.read(room) { $0.isPrivate && !$0.lists(user) } == true
                && authorizer.decide(.read, of: room, as: user, in: rooms).requester.role
                    == .moderator
            let use: RoomAuthorizer.Use = isUnlistedModerator ? .moderate : .write
            return Requirements(
                authorizer.decide(use, of: room, as: user, in: rooms, mayBeForeign: true))
        case .leaveRoom(_, let user), .listen(let user, _, _):
            return Requirements(permissions: authorizer.permissions(toActAs: user))
        case .unwatchRoom, .unlisten: return Requirements()
        case .watchRoom(let room, let user, _), .getHistory(let room, let user, _):
            return Requirements(authorizer.decide(.read, of: room, as: user, in: rooms))
        case .createRoom, .editMessage, .deleteMessage, .markRead:
            guard let (key, command) = change else {
                preconditionFailure("\(self) is not a room command")
            }
            return Requirements(authorizer.decide(command, for: key, in: rooms))
        case .signal(let signal, _):
            return Requirements(authorizer.decide(signal, in: rooms))
        case .call(let call, let context):
            let names = Set([context.caller, call.caller].compactMap { $0?.text }).sorted()
            let callers: [String?] = names.isEmpty ? [nil] : names
            return Requirements(
                permissions: callers.map { Permission(Permission.peer, $0, isWrite: true) })
        }
    }
}

extension ClientRequest.Requirements {
    fileprivate init(_ decision: RoomAuthorizer.Decision) {
        self.init(permissions: decision.permissions, hasUnknownRoom: decision.hasUnknownRoom)
    }

    /// Replaces the permission for everything that each chat message starts with by those for its
    /// room. The agent's own commands keep it, and are then refused as invalid.
    mutating func narrow(toRoomsOf info: RequestInfo, _ rooms: Rooms, _ authorizer: RoomAuthorizer)
    {
        for index in info.messages.indices.reversed()
        where info.messages[index].service == Chat.number {
            let message = info.messages[index]
            let decision =
                message.roomCommand.map { authorizer.decide($0, for: message.key, in: rooms) }
                ?? message.chatQuery.map { authorizer.decide($0, for: message.key, in: rooms) }
            guard let decision else { continue }
            permissions.replaceSubrange(index...index, with: decision.permissions)
            if decision.hasUnknownRoom { hasUnknownRoom = true }
        }
    }
}
