// Private rooms, their lists of users, and read positions.

extension Room {
    /// True if the room is private and the user is on its list.
    public func lists(_ user: String?) -> Bool {
        guard isPrivate, let user else { return false }
        return inboxUsers.contains(TextKey(user))
    }

    /// Why the requester cannot use this room without joining it, if at all.
    public func failure(for requester: RoomRequester) -> RoomFailure? {
        guard requester.role != .nobody else { return .roomNotFound }
        guard host == nil else { return .invalidState }
        guard requester.role != .moderator else { return nil }
        guard !isPrivate || lists(requester.user) else { return .unauthorized }
        return restriction(of: requester.user) == .banned ? .banned : nil
    }
}

extension Rooms {
    /// Why the requester cannot use the room without joining it, if at all.
    package func failure(for requester: RoomRequester, in room: UniqueID) -> RoomFailure? {
        guard let failure = table.read(room, { $0.failure(for: requester) }) else {
            return .roomNotFound
        }
        return failure
    }

    package func isPrivate(_ room: UniqueID) -> Bool { table.read(room) { $0.isPrivate } ?? false }

    /// The room with this name, unless it is private and does not list the user.
    package func room(named name: String, visibleTo requester: RoomRequester) -> UniqueID? {
        room(named: name).flatMap { failure(for: requester, in: $0) == .unauthorized ? nil : $0 }
    }

    /// The private and the subscribed rooms of a user, in order of creation.
    func listedRooms(
        of user: String, from start: RoomPosition? = nil
    ) -> some Sequence<RoomPosition> {
        let lowest = Pair(TextKey(user), start ?? RoomPosition(.zero, .minimum))
        return roomsByUser.elements(from: lowest).lazy
            .prefix { $0.key.first == lowest.first }
            .map { $0.key.second }
            .filter { deletedLists.isEmpty || positions.contains($0) }
    }

    /// Their number, which may include deleted rooms.
    func listedRoomCount(of user: String) -> Int {
        let lowest = RoomPosition(.zero, .minimum)
        return roomsByUser.count(
            in: Pair(TextKey(user), lowest)..<Pair(TextKey(user + "\0"), lowest))
    }

    /// Removes some users of deleted rooms from the index. No result depends on how far this has got.
    mutating func sweepLists(limit: Int) {
        for _ in 0..<limit {
            guard let last = deletedLists.indices.last else { return }
            if let user = deletedLists[last].users.next()?.key {
                roomsByUser[Pair(user, deletedLists[last].room)] = nil
            } else {
                deletedLists.removeLast()
            }
        }
    }

    /// Gives a new room an empty list.
    mutating func makePrivate(_ id: UniqueID) {
        let position = table.update(id) { room -> RoomPosition in
            room.isPrivate = true
            return room.position
        }
        if let position { publicPositions[position] = nil }
    }

    mutating func addUser(_ name: String, to id: UniqueID) {
        // The index does not grow while there is something to sweep.
        sweepLists(limit: 2)
        let user = TextKey(name)
        let position = change(id) { room -> RoomPosition in
            if !room.inboxUsers.contains(user) { room.userBytes += Room.bytes(ofListed: user) }
            room.inboxUsers[user] = Nothing()
            return room.position
        }
        if let position { roomsByUser[Pair(user, position)] = positions[position] }
    }

    /// Puts a user on the list. Without `role`, a listed user keeps theirs.
    mutating func addUser(
        _ name: String, as role: UserRole?, to id: UniqueID, by initiator: String,
        _ entry: inout AppliedEntry
    ) {
        let known: UserRole? = table.read(id) { $0.lists(name) ? $0.role(of: name) : nil } ?? nil
        guard known == nil || role != nil && role != known else { return }
        addUser(name, to: id)
        if let role { change(id) { $0.setRole(role, of: TextKey(name)) } }
        announce(role ?? .editor, of: name, in: id, by: initiator, &entry)
    }

    /// Moves a read position forward, at most to the last message.
    @discardableResult
    mutating func markRead(
        _ sequence: UInt64, in id: UniqueID, by name: String, _ entry: inout AppliedEntry
    ) -> ReadPosition? {
        let user = TextKey(name)
        let known = table.read(id) { $0.readSequence(of: name) }
        var position = change(id) { room -> ReadPosition in
            let last = History.numberInEpoch(of: room.history.lastSequence)
            let number = min(History.numberInEpoch(of: sequence), last)
            if number > room.readPositions[user] ?? 0 { room.setReadPosition(number, of: user) }
            return room.readPosition(of: name)
        }
        if entry.replays(.untrackedDeletions) { position?.unreadableCount = 0 }
        if let position, position.readSequence != known {
            entry.emit(.markedRead(room: id, position))
        }
        return position
    }

    /// Removes a user from the list, along with the user's role, read position and memberships.
    mutating func removeUser(
        _ name: String, from id: UniqueID, by initiator: String, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        guard table.read(id, { $0.lists(name) }) == true else { return }
        forgetUser(name, in: id)
        entry.hasErased = true
        expel(name, from: id, at: at, &entry)
        announce(nil, of: name, in: id, by: initiator, &entry)
    }

    /// Removes a user's place on the list or subscription, role and read position.
    mutating func forgetUser(_ name: String, in id: UniqueID) {
        let user = TextKey(name)
        let position = change(id) { room -> RoomPosition in
            room.setRole(.editor, of: user)
            if room.inboxUsers.removeValue(forKey: user) != nil {
                room.userBytes -= Room.bytes(ofListed: user)
            }
            if room.readPositions.removeValue(forKey: user) != nil {
                room.userBytes -= Room.bytes(ofReader: user)
            }
            return room.position
        }
        if let position { roomsByUser[Pair(user, position)] = nil }
    }

    /// Ends the memberships and watches of a removed or banned user.
    mutating func expel(
        _ name: String, from id: UniqueID, at: WallTime, _ entry: inout AppliedEntry
    ) {
        let connections = table.read(id) { $0.connections(of: name) } ?? []
        let memberCount = (table.read(id) { $0.memberCount } ?? 0) - (connections.isEmpty ? 0 : 1)
        entry.work += table.read(id) { $0.fanOutWork } ?? 0
        let event = MemberEvent(
            kind: .left, user: name, memberCount: memberCount, reason: .removed, at: at)
        entry.emit(.userRemoved(room: id, event, connections: connections))
        for connection in connections {
            _ = try? leave(id, user: name, via: connection, reason: .removed, at: at, &entry)
        }
    }
}
