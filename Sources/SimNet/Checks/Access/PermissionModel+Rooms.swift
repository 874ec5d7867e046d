// The rights for chat.
extension PermissionModel {
    /// What a request does in a room.
    private enum Use {
        case read
        case write
        /// Changes the list of a private room, or closes or reopens a room.
        case moderate
        /// Reads the subscribers or the restrictions.
        case inspect
    }

    static func needs(of request: ChatRequest, _ node: Node) -> Needs? {
        if let (key, command) = request.roomCommand { return needs(of: command, key, node) }
        switch request {
        case .findRooms(let query): return needs(toActAs: query.user)
        case .createRoom(let new):
            return needs(
                of: RoomCommand(.create(description: "", users: nil), by: new.creator), new.name,
                node)
        case .joinRoom(let room, let user, _, _):
            return needs(.read, room, as: user, mayBeForeign: true, node).writing(as: user)
        case .deleteRoom(let room, let user):
            return needs(.write, room, as: user, mayBeForeign: true, node).creatingOrDeletingRoom
        case .send(let message):
            let id = message.room
            let user = message.user
            var needs = needs(.write, id, as: user, mayBeForeign: true, node)
            // A moderator who may only read can join a private room, but not write to it.
            if let room = node.state.room(id), room.isPrivate, !room.lists(user) {
                needs.writeIfReadable = Right("moderate", room.name, isWrite: false, subject: user)
            }
            return needs.writing(as: user, isMessage: true)
        case .leaveRoom(_, let user), .listen(let user, _, _):
            return needs(toActAs: user)
        case .unwatchRoom, .unlisten: return Needs()
        case .watchRoom(let room, let user, _), .getHistory(let room, let user, _):
            return needs(.read, room, as: user, node)
        case .signal(let signal, _): return needs(of: signal, node)
        case .call(let call, let context): return needs(of: call, context)
        case .editMessage, .deleteMessage, .markRead: return nil
        }
    }

    /// Nil unless the message is a client's command or query for chat.
    static func needs(ofChat message: ServiceMessage, _ node: Node) -> Needs? {
        if let command = message.roomCommand { return needs(of: command, message.key, node) }
        guard let query = message.chatQuery else { return nil }
        switch query.subject {
        case .rooms, .inbox, .badge: return needs(toActAs: query.requester.user)
        case .signal(let signal): return needs(of: signal, node)
        case .roster: return needs(.inspect, UniqueID(message.key), as: query.requester.user, node)
        case .room, .history, .members, .users, .message, .changes:
            return needs(.read, UniqueID(message.key), as: query.requester.user, node)
        }
    }

    /// True if a token may see what is in a room, as the user that a request names, if any.
    package static func mayRead(_ room: Room, as user: String?, _ token: Access) -> Bool {
        if grants(token, Right("moderate", room.name, isWrite: false, subject: user)) {
            return true
        }
        return room.isPrivate
            ? room.lists(user ?? token.user)
            : grants(token, Right("room", room.name, isWrite: false))
                && room.restriction(of: user ?? token.user) != .banned
    }

    private static func needs(
        of command: RoomCommand, _ key: String, _ node: Node
    ) -> Needs {
        let user = command.requester.user
        let id = UniqueID(key)
        switch command.action {
        case .create(_, let users):
            var needs = needs(toActAs: user)
            needs.alternatives.append(
                users == nil
                    ? [Right("room", key), Right("moderate", key, subject: user)]
                    : [Right("moderate", key)])
            return needs.writing(as: user).creatingOrDeletingRoom
        case .markRead: return needs(.read, id, as: user, node).writing(as: user)
        case .addUser, .setRole, .setClosed, .update, .restrict:
            return needs(.moderate, id, as: user, node).writing(as: user)
        case .removeUser: return needs(.moderate, id, as: user, node)
        case .publish, .edit:
            return needs(.write, id, as: user, node).writing(as: user, isMessage: true)
        case .deleteRoom: return needs(.write, id, as: user, node).creatingOrDeletingRoom
        case .deleteMessage: return needs(.write, id, as: user, node)
        case .subscribe(let name), .unsubscribe(let name):
            let room = id.flatMap { node.state.room($0) }
            var own = needs(.read, id, as: name, node).writing(as: name)
            if case .unsubscribe = command.action { own = needs(toActAs: name) }
            if room == nil { own.add(needs(.read, id, as: user, node)) }
            let moderation = Right("moderate", room?.name, subject: user)
            own.alternatives = own.alternatives.map { $0 + [moderation] }
            return own
        }
    }

    private static func needs(of signal: Signal, _ node: Node) -> Needs {
        guard case .room(let room) = signal.target else {
            return needs(toActAs: signal.user).writing(as: signal.user)
        }
        return needs(.write, room, as: signal.user, node).writing(as: signal.user)
    }

    private static func needs(toActAs user: String?) -> Needs {
        Needs(alternatives: user.map { [[Right("user", $0)]] } ?? [])
    }

    /// A room that does not exist is reported to anybody, unless another cluster may have it.
    private static func needs(
        _ use: Use, _ id: UniqueID?, as user: String?, mayBeForeign: Bool = false,
        _ node: Node
    ) -> Needs {
        var needs = needs(toActAs: user)
        let room = id.flatMap { node.state.room($0) }
        let moderation = Right("moderate", room?.name, isWrite: use != .read, subject: user)
        needs.isUncertain = room == nil
        guard room != nil || mayBeForeign else { return needs }
        if use == .moderate || use == .inspect {
            needs.alternatives.append([Right("moderate", room?.name, isWrite: use == .moderate)])
        } else if room?.isPrivate != true {
            needs.alternatives.append([
                Right("room", room?.name, isWrite: use != .read), moderation,
            ])
        } else if user == nil {
            // The room's list decides about the token's user.
            needs.alternatives.append([moderation, .anyUser])
        }
        return needs
    }

    private static func needs(of call: FederationCall, _ context: CallContext) -> Needs {
        var clusters = context.caller.map { [$0] } ?? []
        switch call {
        case .joinRoom(_, _, let cluster), .leaveRoom(_, _, let cluster),
            .forwardMessage(_, _, _, let cluster), .memberDisconnected(_, _, let cluster, _),
            .prepareDeletion(_, _, let cluster):
            clusters.append(cluster)
        default: break
        }
        let names: [String?] = clusters.isEmpty ? [nil] : clusters.map(\.text)
        return Needs(alternatives: names.map { [Right("peer", $0)] })
    }
}
