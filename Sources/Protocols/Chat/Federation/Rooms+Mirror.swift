// Mirrors: local copies of rooms that another cluster hosts.
//
// `Room.members` holds the members that the host reported, each with its number of local
// connections. That is 0 for users of other clusters, and `Room.leaving` for a local user whose
// leave the host has not yet reported. A user with a local connection is a member, whatever the
// host reports.

extension Rooms {
    /// The valid sequence numbers of another cluster's messages.
    static let numbers: ClosedRange<UInt64> = 1...1 << 62

    /// Creates or updates a mirror from the host's answer to a join. The joining user is among
    /// `members`.
    mutating func mirror(
        _ hosted: HostedRoom, of host: ClusterName, members: [String], messages: [ChatMessage],
        at: WallTime, limits: StateLimits, _ entry: inout Applied
    ) {
        let lastAtHost = min(hosted.lastSequence ?? 0, Rooms.numbers.upperBound - 1)
        if !table.contains(hosted.id) {
            var room = Room(
                RoomCreation(
                    id: hosted.id, name: hosted.name, creator: hosted.creator,
                    description: hosted.description, admin: NodeID(0), at: at),
                madeAt: .zero, host: host)
            // A legacy host does not report its last sequence number, so start from the first
            // message.
            let first = messages.first.map(\.sequence) ?? lastAtHost + 1
            if Rooms.numbers.contains(first) { room.history = History(after: first - 1) }
            insert(room)
        }
        table.update(hosted.id) { $0.lastAtHost = max($0.lastAtHost, lastAtHost) }
        for message in messages {
            receive(
                message, in: hosted.id, canJump: true, limits: limits, &entry)
        }
        let named = members.map { TextKey($0) }.sorted()
        let known = table.read(hosted.id) { room in room.members.map { ($0.key, $0.value) } } ?? []
        var next = 0
        for (user, seats) in known where seats <= 0 {
            // Both lists are sorted.
            while next < named.count, named[next] < user { next += 1 }
            guard next == named.count || named[next] != user else { continue }
            removeMember(user, of: hosted.id, reason: .requested, at: at, &entry)
        }
        for user in named { addMember(user, to: hosted.id, at: at, &entry) }
    }

    /// Appends a message from the host. Returns false and does nothing if earlier messages are
    /// missing and `canSkip` is false.
    @discardableResult
    mutating func receive(
        _ message: ChatMessage, in id: UniqueID, canJump: Bool, limits: StateLimits,
        _ entry: inout Applied
    ) -> Bool {
        if entry.version >= 6, isOfLostFuture(message, in: id) { forgetHistory(of: id, &entry) }
        let last = table.read(id) { $0.history.lastSequence } ?? 0
        guard Rooms.numbers.contains(message.sequence), message.sequence > last else {
            return true
        }
        let isJump = message.sequence > last + 1
        guard canJump || !isJump else { return false }
        guard History.fits(message) else { return true }
        change(id) { room in
            if isJump { room.history = History(after: message.sequence - 1) }
            _ = room.history.append(message, stamp: entry.stamp, limits: limits)
        }
        if isJump { entry.tell(.historyJumped(room: id)) }
        entry.tell(.message(room: id, message))
        return true
    }

    /// True if the mirror has a different message with this sequence number. That happens when the
    /// host was restored from a backup and reuses its numbers.
    private func isOfLostFuture(_ message: ChatMessage, in id: UniqueID) -> Bool {
        let held = table.read(id) { $0.history[message.sequence] } ?? nil
        return held.map { $0.id != message.id } ?? false
    }

    /// Discards a history that has diverged from the host's. The answer to the next join restores
    /// it.
    mutating func forgetHistory(of id: UniqueID, _ entry: inout Applied) {
        change(id) { room in
            room.history = History()
            room.lastAtHost = 0
        }
        entry.tell(.historyJumped(room: id))
    }

    /// Applies a member event from the host.
    mutating func receive(
        _ event: MemberEvent, in id: UniqueID, _ entry: inout Applied
    ) {
        let user = TextKey(event.user)
        switch event.kind {
        case .joined: addMember(user, to: id, at: event.at, &entry)
        case .left:
            guard let seats = table.read(id, { $0.members[user] }) ?? nil, seats <= 0 else {
                return
            }
            removeMember(user, of: id, reason: event.reason, at: event.at, &entry)
        }
    }

    /// Emits the pending leave of a user who rejoins before the host has reported it. The host's
    /// report then has no effect.
    mutating func completeLeave(
        _ user: TextKey, of id: UniqueID, at: WallTime, _ entry: inout Applied
    ) {
        guard table.read(id, { $0.members[user] }) == .some(.some(Room.leaving)) else { return }
        removeMember(user, of: id, reason: .requested, at: at, &entry)
        addMember(user, to: id, at: at, &entry)
    }

    private mutating func addMember(
        _ user: TextKey, to id: UniqueID, at: WallTime, _ entry: inout Applied
    ) {
        let count = table.update(id) { room -> Int? in
            guard room.members[user] == nil else { return nil }
            room.members[user] = 0
            return room.memberCount
        }
        guard let count, let count else { return }
        byteCount += Room.bytes(ofMember: user)
        let event = MemberEvent(kind: .joined, user: user.text, memberCount: count, at: at)
        entry.tell(.member(room: id, event))
    }

    private mutating func removeMember(
        _ user: TextKey, of id: UniqueID, reason: LeaveReason, at: WallTime,
        _ entry: inout Applied
    ) {
        let count = table.update(id) { room -> Int? in
            guard room.members.removeValue(forKey: user) != nil else { return nil }
            return room.memberCount
        }
        guard let count, let count else { return }
        byteCount -= Room.bytes(ofMember: user)
        let event = MemberEvent(
            kind: .left, user: user.text, memberCount: count, reason: reason, at: at)
        entry.tell(.member(room: id, event))
    }

    /// The local users in the mirrors of a host's rooms, ordered by room and user.
    func seated(inRoomsOf host: ClusterName) -> [(room: UniqueID, user: String)] {
        var found: [(room: UniqueID, user: String)] = []
        for (id, room) in table where room.host == host {
            for (user, seats) in room.members where seats > 0 { found.append((id, user.text)) }
        }
        return found
    }

    /// The room's memberships, for any user, on every connection through which `user` is in it.
    func memberships(with user: TextKey, in room: UniqueID) -> [Membership] {
        var found: [Membership] = []
        for seat in seats(in: room) where seats[seat]?.contains(user) == true {
            found += (seats[seat] ?? []).map {
                Membership(connection: seat.member, room: room, user: $0.text)
            }
        }
        return found
    }

    /// Any local user in a mirror.
    func seatedUser(in id: UniqueID) -> String? {
        table.read(id) { room in room.members.first { $0.value > 0 }?.key.text } ?? nil
    }
}
