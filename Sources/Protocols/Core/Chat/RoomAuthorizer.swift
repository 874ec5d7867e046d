/// Decides on whose behalf a request about a room acts, and which permissions that takes.
///
/// | The caller | needs |
/// |---|---|
/// | has `moderate` for the room's name, and acts as itself | nothing else |
/// | uses a public room | `room` for its name, and the right to act as the user |
/// | uses a private room | the right to act as the user; the state checks the room's list |
package struct RoomAuthorizer {
    /// The result for one request.
    package struct Decision {
        package var requester: RoomRequester
        package var permissions: [Permission]
        /// If the permissions are missing, the request must wait until the node has caught up.
        package var hasUnknownRoom = false
    }

    /// What a request does in a room.
    package enum Use {
        case read, write
        /// Changes the list of a private room, or updates, closes or reopens a room.
        case moderate
    }

    private let access: Access?
    /// Missing permissions are refused. Otherwise a request without a user is a moderator's.
    private let isClosed: Bool
    /// Everything committed before the request is applied.
    private let isCaughtUp: Bool

    package init(_ access: Access?, mode: AccessMode, isCaughtUp: Bool) {
        self.access = access
        isClosed = mode == .closed
        self.isCaughtUp = isCaughtUp
    }

    /// The user whom a request acts for.
    package func actingUser(_ named: String?) -> String? { named ?? access?.user }

    /// The permission to act as the user, if a request names one.
    package func permissions(toActAs user: String?) -> [Permission] {
        user.map { [Permission(Permission.user, $0, isWrite: true)] } ?? []
    }

    private var isReadOnly: Bool { access?.isReadOnly == true }

    private func actsAsItself(_ user: String?) -> Bool {
        guard let user else { return true }
        return access?.user?.utf8.elementsEqual(user.utf8) ?? false
    }

    private func scopes(of kind: String) -> [Scope] {
        guard let access else { return [] }
        return (access.read + access.write).filter { $0.kind == kind || $0.kind == "*" }
    }

    /// - Parameter mayBeForeign: Another cluster may have a room that is unknown here.
    package func decide(
        _ use: Use, of id: UniqueID?, as user: String?, in rooms: Rooms, mayBeForeign: Bool = false
    ) -> Decision {
        let room = id.flatMap { rooms.table.read($0) { (name: $0.name, isPrivate: $0.isPrivate) } }
        let moderation = Permission(ChatRequest.moderationScope, room?.name, isWrite: use != .read)
        let usage = Permission(ChatRequest.scope, room?.name, isWrite: use != .read)
        var decision = Decision(
            requester: RoomRequester(actingUser(user)), permissions: permissions(toActAs: user),
            hasUnknownRoom: room == nil)
        if actsAsItself(user), access?.allows(moderation) == true {
            decision.requester.role = .moderator
            decision.permissions = [moderation]
        } else if room == nil, isCaughtUp, !mayBeForeign, access?.allows(usage) != true {
            decision.requester.role = .nobody
            decision.hasUnknownRoom = false
        } else if use == .moderate, room != nil || !isCaughtUp {
            decision.permissions.insert(moderation, at: 0)
        } else if let room, room.isPrivate {
            if decision.requester.user == nil { decision.permissions = [moderation] }
            if isReadOnly, use == .write { decision.permissions.append(usage) }
        } else {
            // The room's name may yet show that the caller is its moderator.
            let mayModerate =
                room == nil && !isCaughtUp && actsAsItself(user)
                && !scopes(of: ChatRequest.moderationScope).isEmpty
            decision.permissions.insert(mayModerate ? moderation : usage, at: 0)
            // A request that was admitted for an unknown room must not use one that appears later.
            if room != nil, access?.allows(usage) != true { decision.requester.role = .nobody }
        }
        if !isClosed { decision.requester.role = user == nil ? .moderator : .user }
        return decision
    }

    package func decide(_ command: RoomCommand, for key: String, in rooms: Rooms) -> Decision {
        let user = command.requester.user
        let use: Use
        switch command.action {
        case .create(_, let users):
            return decideCreation(of: key, by: user, isPrivate: users != nil)
        case .markRead: use = isReadOnly ? .write : .read
        case .deleteRoom, .publish, .edit, .deleteMessage: use = .write
        case .addUser, .removeUser, .setRole, .setClosed, .update: use = .moderate
        }
        return decide(use, of: UniqueID(key), as: user, in: rooms)
    }

    /// A moderator may create a private room in the name of any user whom it may act as.
    private func decideCreation(of name: String, by creator: String?, isPrivate: Bool) -> Decision {
        let moderation = Permission(ChatRequest.moderationScope, name, isWrite: true)
        let isModerator = isPrivate || actsAsItself(creator) && access?.allows(moderation) == true
        let permission =
            isModerator ? moderation : Permission(ChatRequest.scope, name, isWrite: true)
        return Decision(
            requester: RoomRequester(actingUser(creator), role: isModerator ? .moderator : .user),
            permissions: [permission] + permissions(toActAs: creator))
    }

    package func decide(_ query: ChatQuery, for key: String, in rooms: Rooms) -> Decision {
        let user = query.requester.user
        switch query.subject {
        // The answer includes only the rooms that the caller may see.
        case .rooms, .inbox: return decideWithoutRoom(as: user)
        case .signal(let signal): return decide(signal, in: rooms)
        case .room, .history, .members, .users, .message, .changes:
            return decide(.read, of: UniqueID(key), as: user, in: rooms)
        }
    }

    package func decide(_ signal: Signal, in rooms: Rooms) -> Decision {
        guard case .room(let room) = signal.target else {
            var decision = decideWithoutRoom(as: signal.user)
            if isReadOnly {
                decision.permissions.append(Permission(Permission.user, nil, isWrite: true))
            }
            return decision
        }
        return decide(.write, of: room, as: signal.user, in: rooms)
    }

    private func decideWithoutRoom(as user: String?) -> Decision {
        Decision(
            requester: RoomRequester(actingUser(user)), permissions: permissions(toActAs: user))
    }

    /// The rooms that the caller sees in a list for which it names this user.
    package func visibility(as user: String?) -> RoomVisibility {
        guard isClosed else {
            return RoomVisibility(readable: [.all], moderated: user == nil ? [.all] : [])
        }
        func patterns(of kind: String) -> [RoomVisibility.Pattern] {
            scopes(of: kind).map { RoomVisibility.Pattern($0.name, isPrefix: $0.isPrefix) }
        }
        return RoomVisibility(
            readable: patterns(of: ChatRequest.scope),
            moderated: actsAsItself(user) ? patterns(of: ChatRequest.moderationScope) : [])
    }
}

extension AgentContext {
    /// The authorizer for a request that has been admitted. If that took catching up, the node has
    /// done so.
    @inline(__always)  // A call would copy the node.
    package func authorizer(of connection: ConnectionID) -> RoomAuthorizer {
        RoomAuthorizer(clients.access(of: connection), mode: configuration.access, isCaughtUp: true)
    }

    /// A client's command with everything that depends on this node or on the caller's token.
    /// Whatever the client has put in those fields is replaced.
    package mutating func resolve(
        _ command: RoomCommand, for key: String, from connection: ConnectionID
    ) -> RoomCommand {
        var resolved = RoomCommand(command.action, by: nil)
        resolved.requester =
            authorizer(of: connection).decide(command, for: key, in: state.rooms).requester
        resolved.marksRead = command.marksRead
        (resolved.roles, resolved.data) = (command.roles, command.data)
        resolved.origin.at = wallTime
        resolved.origin.node = configuration.id
        switch command.action {
        case .create, .publish: resolved.origin.id = UniqueID(drawing: &prng)
        case .deleteRoom:
            resolved.origin.id = UniqueID(drawing: &prng)
            resolved.origin.peers = configuration.federation.peers
        case .edit, .deleteMessage, .markRead, .addUser, .removeUser, .setRole, .setClosed, .update:
            break
        }
        return resolved
    }

    /// Resolves a client's command or query for chat; returns any other message unchanged.
    package mutating func resolve(
        chat message: ServiceMessage, from connection: ConnectionID
    ) -> ServiceMessage {
        if let command = message.roomCommand {
            return .room(message.key, resolve(command, for: message.key, from: connection))
        }
        guard var query = message.chatQuery else { return message }
        let authorizer = authorizer(of: connection)
        let user = query.requester.user
        switch query.subject {
        case .rooms(let name, let paging, _):
            query.subject = .rooms(name: name, paging, authorizer.visibility(as: user))
        case .inbox(let prefix, let paging, _):
            let visibility = query.isListedOnly ? RoomVisibility() : authorizer.visibility(as: user)
            query.subject = .inbox(prefix: prefix, paging, visibility)
        case .room, .history, .members, .users, .signal, .message, .changes: break
        }
        query.requester = authorizer.decide(query, for: message.key, in: state.rooms).requester
        return .room(message.key, query: query)
    }
}
