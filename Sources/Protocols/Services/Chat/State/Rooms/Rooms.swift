/// A user's presence in a room through one connection.
public struct Membership: Equatable, Sendable {
    public let connection: MemberConnection
    public let room: UniqueID
    /// The user's name in that room.
    public let user: String
}

/// All rooms and all memberships.
///
/// Memberships are indexed by connection and by room, so the cost of ending a connection, session
/// or room is proportional to the memberships removed.
public struct Rooms: Equatable, Sendable {
    /// The rooms by id.
    public internal(set) var table = OrderedMap<UniqueID, Room>()
    /// Estimated memory use while nothing is evicted.
    public internal(set) var byteCount = 0
    package internal(set) var blockSizes = BlockSizes()
    /// The rooms of this cluster by name.
    package var names = OrderedMap<TextKey, UniqueID>()
    /// The rooms of this cluster in order of creation.
    package var positions = OrderedMap<RoomPosition, RoomActivity.Slot>()
    /// Those that are not private.
    var publicPositions = OrderedMap<RoomPosition, RoomActivity.Slot>()
    /// The private and the subscribed rooms of each user, and some that are deleted.
    var roomsByUser = OrderedMap<Pair<TextKey, RoomPosition>, RoomActivity.Slot>()
    var activity = RoomActivity()
    /// The users of deleted rooms that `roomsByUser` still has.
    var deletedLists: [(room: RoomPosition, users: OrderedMap<TextKey, Nothing>.Iterator)] = []
    /// The mutes and bans in all rooms.
    var restrictionCount = 0
    /// The part of `byteCount` that their records take.
    var restrictionRecordBytes = 0
    /// The rooms in which a restriction has an end, by the first one.
    var restrictionExpiry = TimerHeap<ClusterTime, UniqueID>()
    /// How often something was erased that the nodes must purge, since cluster version 13.
    package internal(set) var erasureCount: UInt64 = 0
    /// The entry of the last erasure; zero if that was before cluster version 15.
    package internal(set) var lastErasure = LogIndex.zero
    /// How many rooms each caller has created.
    package var countByOwner = OwnerTotals()
    /// Rooms with an undecided deletion, ascending.
    package var deleting: [UniqueID] = []
    /// The users, ascending, that each connection has in each room.
    private(set) var usersByKey = OrderedMap<MembershipKey, [TextKey]>()
    /// The connections in each room.
    private(set) var connections = OrderedMap<Pair<UniqueID, MemberConnection>, Nothing>()
    private(set) var membershipCount = 0
    /// The room at which the next sweep for old messages begins.
    var historyCursor = UniqueID.minimum
    /// Rooms with message keys, by the time of their next sweep.
    var keyExpiry = TimerHeap<ClusterTime, UniqueID>()

    package init() {}

    /// A connection in a room; ordered by session, connection, room.
    struct MembershipKey: Comparable, Sendable {
        let session: SessionID
        let connection: ConnectionID
        let room: UniqueID

        init(_ connection: MemberConnection, _ room: UniqueID) {
            session = connection.session
            self.connection = connection.connection
            self.room = room
        }

        var member: MemberConnection {
            MemberConnection(session: session, connection: connection)
        }

        @inline(__always)
        static func < (a: MembershipKey, b: MembershipKey) -> Bool {
            if a.session != b.session { return a.session < b.session }
            if a.connection != b.connection { return a.connection < b.connection }
            return a.room < b.room
        }
    }

    static let membershipBytes = 112

    // MARK: - Queries

    /// Named counts of the state kept for clients and deletions.
    package var holdings: [(name: StaticString, count: Int)] {
        [("memberships", usersByKey.count), ("undecided deletions", deleting.count)]
    }

    public func room(named name: String) -> UniqueID? { names[TextKey(name)] }

    /// The members of a room, ordered by name; empty if there is no such room.
    public func members(of room: UniqueID) -> [String] {
        table.read(room) { room in room.members.map(\.key.text) } ?? []
    }

    /// True when the user is a member of the room through this connection.
    public func isMember(_ user: String, of room: UniqueID, via connection: MemberConnection)
        -> Bool
    {
        usersByKey.read(MembershipKey(connection, room)) { $0.containsSorted(TextKey(user)) }
            ?? false
    }

    /// The memberships of one connection, ordered by room and user.
    public func memberships(of connection: MemberConnection) -> [Membership] {
        memberships(of: connection.session, via: connection.connection)
    }

    package func hasMemberships(of session: SessionID) -> Bool {
        !memberships(of: session, limit: 1).isEmpty
    }

    /// The first memberships of a session, or of one of its connections. The users of a connection in
    /// one room stay together, even beyond the limit.
    public func memberships(
        of session: SessionID, via connection: ConnectionID? = nil, limit: Int = .max
    ) -> [Membership] {
        let lowest = MemberConnection(
            session: session, connection: connection ?? ConnectionID(slot: 0, generation: 0))
        var found: [Membership] = []
        for (key, users) in usersByKey.elements(from: MembershipKey(lowest, .minimum)) {
            guard key.session == session, key.connection == connection ?? key.connection,
                found.count < limit
            else { break }
            for user in users {
                found.append(
                    Membership(connection: key.member, room: key.room, user: user.text))
            }
        }
        return found
    }

    /// True when any user is in the room through this connection of a node's session.
    package func hasMembership(
        _ connection: ConnectionID, of session: SessionID?, in room: UniqueID
    ) -> Bool {
        guard let session else { return false }
        let member = MemberConnection(session: session, connection: connection)
        return usersByKey.contains(MembershipKey(member, room))
    }

    /// True if the room has `limit` members, and the user is none of them. Zero means no limit.
    package func isFull(_ room: UniqueID, for user: String, limit: Int) -> Bool {
        guard limit > 0, let room = table[room] else { return false }
        // A stranger is refused for another reason, and a moderator is always let in.
        guard !room.isPrivate || room.lists(user) else { return false }
        return room.memberCount >= limit && !room.members.contains(TextKey(user))
    }

    /// The sequence number of the user's message with the draft's `clientMessageID`, if any.
    package func original(of draft: MessageDraft, by user: String, in room: UniqueID) -> UInt64? {
        guard let id = draft.clientMessageID else { return nil }
        return table.read(room) {
            $0.keys.find(user: TextSlice(user), clientMessageID: TextSlice(id)).message?.sequence
        } ?? nil
    }

    /// The keys of one room, ordered by session and connection.
    func keys(in room: UniqueID) -> [MembershipKey] {
        let lowest = MemberConnection(
            session: SessionID(0), connection: ConnectionID(slot: 0, generation: 0))
        return connections.secondKeys(of: room, from: lowest).map { MembershipKey($0, room) }
    }

    // MARK: - Operations

    /// Creates a room. Repeating the same creation succeeds and changes nothing.
    mutating func create(
        _ creation: RoomCreation, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        if let existing = names[TextKey(creation.name)] {
            guard existing == creation.id else { throw .nameTaken }
            return .roomCreated(existing)
        }
        guard !table.contains(creation.id) else { throw .malformed }
        var room = Room(creation, creationIndex: entry.index)
        room.isPersonal = entry.version.supports(.personalRooms)
        insert(room)
        if let owner = entry.caller { setOwner(owner, of: creation.id) }
        report(.roomCreated, in: creation.id, user: creation.creator, &entry)
        return .roomCreated(creation.id)
    }

    /// Charges a room that has no owner yet to a caller.
    mutating func setOwner(_ owner: String, of room: UniqueID) {
        table.update(room) { $0.owner = owner }
        byteCount += owner.utf8.count
        countByOwner.add(1, to: owner)
    }

    /// Adds a user to a room through a connection.
    mutating func join(
        _ room: UniqueID, user: String, via connection: MemberConnection, at: WallTime,
        _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        let user = TextKey(user)
        guard let lastSequence = table.read(room, { $0.history.lastSequence }) else {
            throw .roomNotFound
        }
        guard restriction(of: user.text, in: room) != .banned else { throw .banned }
        if addMembership(user, at: MembershipKey(connection, room)) {
            let memberCount = table.update(room) { $0.memberCount } ?? 0
            let event = MemberEvent(
                kind: .joined, user: user.text, memberCount: memberCount, at: at)
            entry.emit(.member(room: room, event, by: connection))
        }
        return .joined(room: room, lastSequence: lastSequence)
    }

    mutating func leave(
        _ room: UniqueID, user: String, via connection: MemberConnection,
        reason: LeaveReason = .requested, at: WallTime, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        guard table.contains(room) else { throw .roomNotFound }
        let user = TextKey(user)
        let key = MembershipKey(connection, room)
        let isLast = usersByKey.update(key) { users -> Bool? in
            guard let index = users.firstIndex(of: user) else { return nil }
            users.remove(at: index)
            return users.isEmpty
        }
        guard let isLast = isLast ?? nil else { throw .notMember }
        if isLast { removeKey(key) }
        didRemoveMembership(user, via: connection, from: room, reason: reason, at: at, &entry)
        return .left(room: room)
    }

    mutating func end(
        _ memberships: [Membership], reason: LeaveReason, at: WallTime, _ entry: inout AppliedEntry
    ) {
        // Sorting by room makes events for the same clients adjacent, so a node can send them
        // together.
        let memberships =
            entry.replays(.unsortedDepartures)
            ? memberships : memberships.sorted { $0.room < $1.room }
        for membership in memberships {
            removeKey(MembershipKey(membership.connection, membership.room))
            didRemoveMembership(
                TextKey(membership.user), via: membership.connection, from: membership.room,
                reason: reason, at: at, &entry)
        }
    }

    /// Appends a member's message to a room's history.
    mutating func send(
        _ submission: borrowing SubmissionView, via session: SessionID, limits: StateLimits,
        _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        let connection = MemberConnection(session: session, connection: submission.connection)
        let room = submission.room
        let isMember = usersByKey.read(MembershipKey(connection, room)) { submission.user.isIn($0) }
        guard isMember == true else {
            if restriction(of: submission.user.string, in: room) == .banned { throw .banned }
            throw table.contains(room) ? .notMember : .roomNotFound
        }
        do {
            let message = try append(submission, limits: limits, &entry)
            // A guest is another person, even with the creator's name.
            if submission.connection == .guest { markUsedByOthers(room) }
            return .sent(room: room, id: message.id, sequence: message.sequence, at: message.at)
        } catch {
            throw table[room]?.host == nil ? Refusal(error) : .hostUnavailable
        }
    }

    /// Appends a message to the history of an existing room. A retry returns the original.
    mutating func append(
        _ submission: borrowing SubmissionView, limits: StateLimits, _ entry: inout AppliedEntry
    ) throws(RoomFailure) -> Room.Sent {
        let room = submission.room
        var sweepAt: ClusterTime?
        let sending = change(room) { stored -> Result<Room.Sent, RoomFailure> in
            // Messages to a mirror go to the room's host.
            guard case .none = stored.host else { return .failure(.invalidState) }
            entry.work += stored.fanOutWork
            let sending = stored.send(submission, limits: limits, &entry)
            if stored.sweepAt == nil, let oldest = stored.keys.oldest {
                sweepAt = oldest + limits.messageKeyLife
                stored.sweepAt = sweepAt
            }
            return sending
        }
        guard let sending else { preconditionFailure("a message was sent to a missing room") }
        if let sweepAt { keyExpiry.schedule(room, at: sweepAt) }
        let sent = try sending.get()
        guard sent.isNew else { return sent }
        report(.message, in: room, user: submission.user.string, sequence: sent.sequence, &entry)
        if submission.marksRead {
            markRead(sent.sequence, in: room, by: submission.user.string, &entry)
        }
        return sent
    }

    /// Removes a few expired message keys from one room.
    ///
    /// Expired keys are ignored even before they are swept. An entry adds at most one key and
    /// sweeps several, so the sweep keeps up.
    mutating func sweepKeys(at stamp: ClusterTime, limits: StateLimits) {
        guard let (room, _) = keyExpiry.popFirst(through: stamp) else { return }
        let next = change(room) { stored -> ClusterTime? in
            stored.keys.expire(at: stamp, lifetime: limits.messageKeyLife, limit: 8)
            stored.sweepAt = stored.keys.oldest.map { $0 + limits.messageKeyLife }
            return stored.sweepAt
        }
        if let next, let next { keyExpiry.schedule(room, at: next) }
    }

    /// How many rooms each entry sweeps for old messages.
    static let roomsPerSweep = 4

    /// Drops old messages in the next few rooms. Returns true if there were any.
    mutating func sweepHistories(limits: StateLimits, _ entry: inout AppliedEntry) -> Bool {
        guard limits.historyAge > .zero, !table.isEmpty else { return false }
        var swept: [UniqueID] = []
        for (room, _) in table.elements(from: historyCursor) {
            swept.append(room)
            if swept.count > Rooms.roomsPerSweep { break }
        }
        // The extra room is not swept now; the next sweep begins there.
        historyCursor = swept.count > Rooms.roomsPerSweep ? swept.removeLast() : .minimum
        var didDrop = false
        for room in swept
        where change(room, { $0.history.expire(at: entry.stamp, age: limits.historyAge) }) == true {
            didDrop = true
            if !entry.replays(.untrackedDeletions) || table.read(room, { $0.history.count }) == 0 {
                notifyInboxes(of: room, &entry)
            }
        }
        return didDrop
    }

    /// Counts an erased text.
    mutating func countErasure(_ entry: borrowing AppliedEntry) {
        if !entry.replays(.uncountedErasures) { erasureCount &+= 1 }
        if !entry.replays(.noPacks) { lastErasure = entry.index }
    }

    /// Changes the history, message keys or users of a room, and updates the sizes and `activity`.
    @discardableResult
    mutating func change<Result>(_ id: UniqueID, _ body: (inout Room) -> Result) -> Result? {
        var change = 0
        var sizes = blockSizes
        var moved: (room: RoomPosition, time: ClusterTime?)?
        let result = table.update(id) { room -> Result in
            let before = room.contentBytes
            let sizesBefore = room.blockSizes
            let timeBefore = room.history.lastStamp
            let result = body(&room)
            if case let time = room.history.lastStamp, time != timeBefore {
                moved = (RoomPosition(room.creationIndex, id), time)
            }
            change = room.contentBytes - before
            sizes.replace(sizesBefore, with: room.blockSizes)
            return result
        }
        blockSizes = sizes
        byteCount += change
        if let moved, let slot = positions[moved.room] { activity[slot] = moved.time }
        return result
    }

    // MARK: - Memberships

    /// Adds a membership in an existing room. Returns true if the user was not a member before.
    @discardableResult
    mutating func addMembership(_ user: TextKey, at key: MembershipKey) -> Bool {
        let isNew = usersByKey.update(key, default: []) { users -> Bool in
            let index = users.sortedIndex(of: user)
            guard index == users.count || users[index] != user else { return false }
            users.insert(user, at: index)
            return true
        }
        guard isNew else { return false }
        connections[Pair(key.room, key.member)] = Nothing()
        membershipCount += 1
        byteCount += Rooms.membershipBytes + user.text.utf8.count
        let isFirst = table.update(key.room) { room -> Bool in
            room.userConnections[Pair(user, key.member)] = Nothing()
            // The host may have reported the user already.
            let isKnown = room.host != nil && room.members.contains(user)
            return room.members.update(user, default: 0) { connections -> Bool in
                connections = max(connections, 0) + 1
                return connections == 1 && !isKnown
            }
        }
        if isFirst == true { byteCount += Room.bytes(ofMember: user) }
        return isFirst == true
    }

    private mutating func removeKey(_ key: MembershipKey) {
        usersByKey.removeValue(forKey: key)
        connections.removeValue(forKey: Pair(key.room, key.member))
    }

    /// Ends all memberships in a deleted room.
    mutating func removeMemberships(in room: UniqueID) {
        for key in keys(in: room) {
            for user in usersByKey[key] ?? [] {
                membershipCount -= 1
                byteCount -= Rooms.membershipBytes + user.text.utf8.count
            }
            removeKey(key)
        }
    }

    /// Updates the counts after a membership was removed, and emits an event if it was the user's
    /// last one in the room.
    private mutating func didRemoveMembership(
        _ user: TextKey, via connection: MemberConnection, from room: UniqueID, reason: LeaveReason,
        at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        membershipCount -= 1
        byteCount -= Rooms.membershipBytes + user.text.utf8.count
        let host = table.read(room) { $0.host } ?? nil
        entry.work += Work.item
        let remaining = table.update(room) { stored -> Int? in
            stored.userConnections[Pair(user, connection)] = nil
            let connections = stored.members.update(user) { connections -> Int in
                connections -= 1
                return connections
            }
            precondition(
                connections != nil, "a membership's user is missing from the room's members")
            guard connections == 0 else { return nil }
            guard host == nil else {
                stored.members[user] = Room.leaving
                return 0
            }
            stored.members.removeValue(forKey: user)
            return stored.memberCount
        }
        guard let remaining, let remaining else { return }
        if let host {
            entry.emit(.guestLeft(room: room, host: host, user: user.text, reason: reason))
            // The host stops sending events to a cluster without users in the room, so the mirror
            // would go stale.
            if anyLocalUser(in: room) == nil { remove(room) }
            return
        }
        byteCount -= Room.bytes(ofMember: user)
        let event = MemberEvent(
            kind: .left, user: user.text, memberCount: remaining, reason: reason, at: at)
        entry.emit(.member(room: room, event))
    }

    // MARK: - Simulation

    package mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
        names.shrinkBlocks(to: length)
        positions.shrinkBlocks(to: length)
        publicPositions.shrinkBlocks(to: length)
        roomsByUser.shrinkBlocks(to: length)
        usersByKey.shrinkBlocks(to: length)
        connections.shrinkBlocks(to: length)
        keyExpiry.shrinkBlocks(to: length)
        restrictionExpiry.shrinkBlocks(to: length)
        table.updateAll { $0.shrinkBlocks(to: length) }
    }

    // MARK: - Snapshots

    /// Adds a public room whose id and name are unused.
    package mutating func insert(_ room: Room) {
        if room.host == nil {
            let slot = activity.add(room.history.lastStamp)
            names[TextKey(room.name)] = room.id
            positions[room.position] = slot
            publicPositions[room.position] = slot
        }
        countByOwner.add(1, to: room.owner)
        if room.deletion != nil { trackDeletion(of: room.id) }
        byteCount += room.baseBytes + room.contentBytes
        blockSizes.replace(with: room.blockSizes)
        for (user, _) in room.members { byteCount += Room.bytes(ofMember: user) }
        if let sweepAt = room.sweepAt { keyExpiry.schedule(room.id, at: sweepAt) }
        table[room.id] = room
    }

    /// Compares the rooms, memberships and counters. Everything else is derived from them.
    public static func == (a: Rooms, b: Rooms) -> Bool {
        a.table == b.table && a.usersByKey == b.usersByKey && a.historyCursor == b.historyCursor
            && a.erasureCount == b.erasureCount && a.lastErasure == b.lastErasure
    }
}

extension UniqueID {
    package static let minimum = UniqueID(high: 0, low: 0)
}
