/// Decides on whose behalf a request about a room acts, and which permissions that takes.
///
/// | The caller | needs |
/// |---|---|
/// | has `moderate` for the room's name, and acts as itself | nothing else |
/// | uses a public room | `room` for its name, and the right to act as the user |
/// | uses a private room | the right to act as the user; the state checks the room's list |
/// | unsubscribes a user | the right to act as the user |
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
        case read
        case write
        /// Changes the list of a private room, restricts a user, or updates, closes or reopens a room.
        case moderate
        /// Reads a `Roster`.
        case inspect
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

    /// True if the requester may not delete what others have put in a room, even as its creator.
    package func deletesOnlyPersonalRooms(_ requester: RoomRequester, atVersion version: UInt32)
        -> Bool
    {
        isClosed && requester.role != .moderator && version.supports(.personalRooms)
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
        let isWrite = use == .write || use == .moderate
        let moderation = Permission(Permission.moderate, room?.name, isWrite: isWrite)
        let usage = Permission(ChatRequest.scope, room?.name, isWrite: isWrite)
        var decision = Decision(
            requester: RoomRequester(actingUser(user)), permissions: permissions(toActAs: user),
            hasUnknownRoom: room == nil)
        if actsAsItself(user), access?.allows(moderation) == true {
            decision.requester.role = .moderator
            decision.permissions = [moderation]
        } else if room == nil, isCaughtUp, !mayBeForeign, access?.allows(usage) != true {
            decision.requester.role = .nobody
            decision.hasUnknownRoom = false
        } else if use == .moderate || use == .inspect, room != nil || !isCaughtUp {
            decision.permissions.insert(moderation, at: 0)
        } else if let room, room.isPrivate {
            if decision.requester.user == nil { decision.permissions = [moderation] }
            if isReadOnly, use == .write { decision.permissions.append(usage) }
        } else {
            // The room's name may yet show that the caller is its moderator.
            let mayModerate =
                room == nil && !isCaughtUp && actsAsItself(user)
                && !scopes(of: Permission.moderate).isEmpty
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
        case .addUser, .removeUser, .setRole, .setClosed, .update, .restrict: use = .moderate
        case .subscribe(let name), .unsubscribe(let name):
            return decide(command, ofSubscriber: name, to: UniqueID(key), in: rooms)
        }
        return decide(use, of: UniqueID(key), as: user, in: rooms)
    }

    /// A caller who is no moderator acts for the subscriber, whichever user the request names.
    private func decide(
        _ command: RoomCommand, ofSubscriber name: String, to id: UniqueID?, in rooms: Rooms
    ) -> Decision {
        let moderation = decide(.moderate, of: id, as: command.requester.user, in: rooms)
        if moderation.requester.role == .moderator { return moderation }
        if case .unsubscribe = command.action, !isReadOnly, let id, rooms.table.contains(id) {
            return decideWithoutRoom(as: name)
        }
        let own = decide(isReadOnly ? .write : .read, of: id, as: name, in: rooms)
        // The moderator of a deleted room gets "not found" without the right to act as the user.
        return moderation.requester.role == .nobody && own.requester.role == .nobody
            ? moderation : own
    }

    /// A moderator may create a private room in the name of any user whom it may act as.
    private func decideCreation(of name: String, by creator: String?, isPrivate: Bool) -> Decision {
        let moderation = Permission(Permission.moderate, name, isWrite: true)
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
        case .rooms, .inbox, .badge: return decideWithoutRoom(as: user)
        case .signal(let signal): return decide(signal, in: rooms)
        case .roster: return decide(.inspect, of: UniqueID(key), as: user, in: rooms)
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
            moderated: actsAsItself(user) ? patterns(of: Permission.moderate) : [])
    }

    /// Replaces the fields of a client's query that depend on its token.
    package func resolve(_ query: inout ChatQuery, for key: String, in rooms: Rooms) {
        let user = query.requester.user
        switch query.subject {
        case .rooms(let name, let paging, _):
            query.subject = .rooms(name: name, paging, visibility(as: user))
        case .inbox(let prefix, let paging, _):
            var visibility = visibility(as: user)
            visibility.isListedOnly = query.isListedOnly
            query.subject = .inbox(prefix: prefix, paging, visibility)
        case .badge(let prefix, _):
            var visibility = visibility(as: user)
            visibility.isListedOnly = true
            query.subject = .badge(prefix: prefix, visibility)
        case .room, .history, .members, .users, .signal, .message, .changes, .roster: break
        }
        query.issuer = query.subject.namesUsers ? access?.issuer : nil
        if query.issuer != nil, let access { query.userPrefix = access.userPrefix }
        query.requester = decide(query, for: key, in: rooms).requester
    }
}
