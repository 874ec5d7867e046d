/// What a request of any protocol does with one room. It finds the words for that request's errors.
package struct RoomUse {
    /// The room's ID, or the name of a new room.
    package private(set) var key = ""
    private var user: String?
    /// Nil if the request changes nothing in the room.
    private var command: RoomCommand?
    private var signal: Signal?

    /// Nil unless `operation` is for chat. It is `message` itself, or the only command of that batch.
    package init?(_ operation: ServiceMessage, in message: ServiceMessage) {
        guard operation.service == Chat.number else { return nil }
        key = operation.key
        command = operation.roomCommand
        user = (command?.requester ?? message.chatQuery?.requester)?.user
    }

    package init?(_ action: ChatRequest) {
        switch action {
        case .joinRoom(let room, let name, _, _), .leaveRoom(let room, let name):
            self.init(room, name)
        case .watchRoom(let room, let name, _), .getHistory(let room, let name, _):
            self.init(room, name)
        case .listen(let name, _, _), .unlisten(let name): self.init(nil, name)
        case .signal(let sent, _):
            self.init(nil, sent.user)
            if case .room(let room) = sent.target { key = "\(room)" }
            signal = sent
        default:
            guard let (room, change) = action.change else { return nil }
            self.init(nil, change.requester.user)
            key = room
            command = change
        }
    }

    /// For a command that the chat agent has submitted for a client.
    package init?(_ logged: ChatCommand) {
        switch logged {
        case .join(let room, let name, _, _), .leave(let room, let name, _, _):
            self.init(room, name)
        case .deleteRoom(let deletion):
            self.init(ChatRequest.deleteRoom(room: deletion.room, user: deletion.user))
        default: return nil
        }
    }

    private init(_ room: UniqueID?, _ user: String?) {
        key = room?.description ?? ""
        self.user = user
    }

    /// The rule that the request breaks regardless of the state.
    package var fault: String? {
        signal?.fault ?? command?.fault(for: key) ?? TextRules.fault(ofName: user, in: "username")
    }

    /// Why the room has answered with this error; nil if there is nothing more to say.
    package func cause(of error: RequestError, in rooms: Rooms, tokenUser: String?) -> RoomCause? {
        guard let id = UniqueID(key) else { return nil }
        var name = user ?? tokenUser
        guard error == .muted || error == .banned else {
            return rooms.table[id].flatMap { self.cause(of: error, in: $0, for: name) }
        }
        if case .subscribe(let subscriber)? = command?.action { name = subscriber }
        guard let details = rooms.restrictionDetails(of: name, in: id) else { return nil }
        return RoomCause("\(error.explanation)", restriction: details)
    }

    private func cause(of error: RequestError, in room: Room, for user: String?) -> RoomCause? {
        switch (error, command?.action) {
        case (.unauthorized, _) where room.isPrivate && !room.lists(user):
            return RoomCause(error.explanation(of: nil))
        case (.unauthorized, .deleteRoom?)
        where user.map({ TextKey($0) }) == TextKey(room.creator) && room.role(of: user) == .editor:
            return RoomCause("Others may have used this room, so only a moderator may delete it")
        case (.unauthorized, .publish?), (.unauthorized, .edit?), (.unauthorized, .deleteMessage?),
            (.unauthorized, .deleteRoom?):
            let role = room.role(of: user)
            return role == .editor ? nil : RoomCause("The user's role in this room is \(role)")
        case (.invalidState, _) where room.host != nil: return .foreignRoom
        case (.invalidState, .deleteRoom?) where room.deletion != nil || !room.isClosed:
            return RoomCause("The room is already being deleted")
        case (.invalidState, .publish?), (.invalidState, .edit?), (.invalidState, .deleteMessage?),
            (.invalidState, .deleteRoom?):
            return .closedRoom
        case (.invalidState, _) where signal != nil: return .closedRoom
        case (.invalidState, .subscribe?), (.invalidState, .unsubscribe?),
            (.invalidState, .restrict?):
            return RoomCause(
                "The room is private; change its list of users or their roles instead")
        case (.invalidState, _) where !room.isPrivate:
            return RoomCause("The room is public, so it has no list of users")
        case (.messageNotFound, .edit(let number, _)?),
            (.messageNotFound, .deleteMessage(let number)?):
            let isDeleted = room.history.isDeleted(room.history.resolving(number))
            return isDeleted ? RoomCause("The message was deleted") : nil
        default: return nil
        }
    }
}

/// Why a room refuses a request, in words for the client.
package struct RoomCause: Sendable {
    package let text: String
    /// For a muted or banned user.
    package let restriction: RestrictionDetails?

    package static let foreignRoom = RoomCause("Another cluster hosts the room")
    package static let closedRoom = RoomCause("The room is closed")

    fileprivate init(_ text: String, restriction: RestrictionDetails? = nil) {
        self.text = text
        self.restriction = restriction
    }
}
