// Mirrors: local copies of rooms that another cluster hosts.
//
// A mirror is in the replicated state for as long as it has local users. So fan-out, history and
// snapshots work as for any room, and nothing is lost when a node fails.
//
// `Room.members` holds the members that the host reported, each with its number of local
// connections. That is 0 for users of other clusters, and `Room.leaving` for a local user whose
// leave the host has not yet reported. A user with a local connection is a member, unless the
// host reports a ban.
//
// Adds mirrors to `table`, and changes their history and members, and `byteCount`.

extension Rooms {
    /// The valid sequence numbers of another cluster's messages.
    static let validSequences: ClosedRange<UInt64> = 1...1 << 62

    /// Creates or updates a mirror from the host's answer to a join. The joining user is among
    /// `members`.
    mutating func mirror(
        _ hosted: HostedRoom, of host: ClusterName, members: [String], messages: [ChatMessage],
        at: WallTime, limits: StateLimits, _ entry: inout AppliedEntry
    ) {
        let hostLastSequence = min(hosted.lastSequence ?? 0, Rooms.validSequences.upperBound - 1)
        if !table.contains(hosted.id) {
            var room = Room(
                RoomCreation(
                    id: hosted.id, name: hosted.name, creator: hosted.creator,
                    description: hosted.description, admin: NodeID(0), at: at),
                creationIndex: .zero, host: host)
            // A legacy host does not report its last sequence number, so start from the first
            // message.
            let first = messages.first.map(\.sequence) ?? hostLastSequence + 1
            if Rooms.validSequences.contains(first) { room.history = History(after: first - 1) }
            insert(room)
        }
        table.update(hosted.id) { $0.hostLastSequence = max($0.hostLastSequence, hostLastSequence) }
        for message in messages {
            receive(message, in: hosted.id, canSkip: true, limits: limits, &entry)
        }
        let reported = members.map { TextKey($0) }.sorted()
        let known = table.read(hosted.id) { room in room.members.map { ($0.key, $0.value) } } ?? []
        var next = 0
        for (user, connectionCount) in known where connectionCount <= 0 {
            // Both lists are sorted.
            while next < reported.count, reported[next] < user { next += 1 }
            guard next == reported.count || reported[next] != user else { continue }
            removeMember(user, of: hosted.id, reason: .requested, at: at, &entry)
        }
        for user in reported { addMember(user, to: hosted.id, at: at, &entry) }
    }

    /// Appends a message from the host. Returns false and does nothing if earlier messages are
    /// missing and `canSkip` is false.
    @discardableResult
    mutating func receive(
        _ message: ChatMessage, in id: UniqueID, canSkip: Bool, limits: StateLimits,
        _ entry: inout AppliedEntry
    ) -> Bool {
        if !entry.replays(.unrepairedMirrors), isDiverged(message, in: id) {
            discardHistory(of: id, &entry)
        }
        let last = table.read(id) { $0.history.lastSequence } ?? 0
        guard Rooms.validSequences.contains(message.sequence), message.sequence > last else {
            return true
        }
        // The revisions of a history belong to one epoch.
        let endsRevisions =
            History.epoch(of: message.sequence) != History.epoch(of: last)
            && table.read(id) { $0.history.revision } != 0
        let isGap = message.sequence > last + 1 || endsRevisions
        guard canSkip || !isGap else { return false }
        guard History.fits(message) else { return true }
        var limits = limits
        if !entry.replays(.unlimitedMirrors) {
            // A mirror stays in memory, so it keeps the default limits instead of none.
            let none = HistoryLimits.unlimited
            let defaults = StateLimits()
            if limits.historyCount == none { limits.historyCount = defaults.historyCount }
            if limits.historyBytes == none { limits.historyBytes = defaults.historyBytes }
        }
        change(id) { room in
            if isGap { room.history = History(after: message.sequence - 1) }
            _ = room.history.append(message.unchanged, stamp: entry.stamp, limits: limits)
        }
        if isGap { entry.emit(.historyJumped(room: id)) }
        entry.emit(.message(room: id, message))
        return true
    }

    /// True if the mirror has a different message with this sequence number. That happens when the
    /// host was restored from a backup and reuses its numbers.
    private func isDiverged(_ message: ChatMessage, in id: UniqueID) -> Bool {
        let stored = table.read(id) { $0.history[message.sequence] } ?? nil
        return stored.map { $0.id != message.id } ?? false
    }

    /// Discards a history that has diverged from the host's. The answer to the next join restores
    /// it.
    mutating func discardHistory(of id: UniqueID, _ entry: inout AppliedEntry) {
        change(id) { room in
            room.history = History()
            room.hostLastSequence = 0
        }
        entry.emit(.historyJumped(room: id))
    }

    /// Applies a member event from the host.
    mutating func receive(_ event: MemberEvent, in id: UniqueID, _ entry: inout AppliedEntry) {
        let user = TextKey(event.user)
        switch event.kind {
        case .joined: addMember(user, to: id, at: event.at, &entry)
        case .left:
            if event.reason == .removed, !entry.replays(.mirrorsIgnoreBans) {
                expel(event.user, from: id, at: event.at, &entry)
            }
            guard let connectionCount = table.read(id, { $0.members[user] }) ?? nil,
                connectionCount <= 0
            else { return }
            removeMember(user, of: id, reason: event.reason, at: event.at, &entry)
        }
    }

    /// Emits the pending leave of a user who rejoins before the host has reported it. The host's
    /// report then has no effect.
    mutating func completeLeave(
        _ user: TextKey, of id: UniqueID, at: WallTime, _ entry: inout AppliedEntry
    ) {
        guard table.read(id, { $0.members[user] }) == .some(.some(Room.leaving)) else { return }
        removeMember(user, of: id, reason: .requested, at: at, &entry)
        addMember(user, to: id, at: at, &entry)
    }

    private mutating func addMember(
        _ user: TextKey, to id: UniqueID, at: WallTime, _ entry: inout AppliedEntry
    ) {
        let count = table.update(id) { room -> Int? in
            guard room.members[user] == nil else { return nil }
            room.members[user] = 0
            return room.memberCount
        }
        guard let count, let count else { return }
        byteCount += Room.bytes(ofMember: user)
        let event = MemberEvent(kind: .joined, user: user.text, memberCount: count, at: at)
        entry.emit(.member(room: id, event))
    }

    private mutating func removeMember(
        _ user: TextKey, of id: UniqueID, reason: LeaveReason, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        let count = table.update(id) { room -> Int? in
            guard room.members.removeValue(forKey: user) != nil else { return nil }
            return room.memberCount
        }
        guard let count, let count else { return }
        byteCount -= Room.bytes(ofMember: user)
        let event = MemberEvent(
            kind: .left, user: user.text, memberCount: count, reason: reason, at: at)
        entry.emit(.member(room: id, event))
    }

    /// The local users in the mirrors of a host's rooms, ordered by room and user.
    func localUsers(inRoomsOf host: ClusterName) -> [(room: UniqueID, user: String)] {
        var found: [(room: UniqueID, user: String)] = []
        for (id, room) in table where room.host == host {
            for (user, connectionCount) in room.members where connectionCount > 0 {
                found.append((id, user.text))
            }
        }
        return found
    }

    /// The room's memberships, for any user, on every connection through which `user` is in it.
    func memberships(with user: TextKey, in room: UniqueID) -> [Membership] {
        var found: [Membership] = []
        for key in keys(in: room) where usersByKey[key]?.contains(user) == true {
            found += (usersByKey[key] ?? []).map {
                Membership(connection: key.member, room: room, user: $0.text)
            }
        }
        return found
    }

    /// Any local user in a mirror.
    func anyLocalUser(in id: UniqueID) -> String? {
        table.read(id) { $0.userConnections.first?.key.first.text } ?? nil
    }
}
