/// The connections that have asked for more than messages: edits, deletions and signals.
///
/// A connection *follows* a room if it watches it, or has joined it with updates. Other
/// connections cost nothing here.
struct Followers: Equatable, Sendable {
    struct Follower: Equatable, Sendable {
        /// The users as whom the connection has joined with updates, ascending.
        var users: [TextKey] = []
        /// On whose behalf the connection watches; nil if it does not.
        var watcher: RoomRequester?
    }

    private var table = OrderedMap<Pair<UniqueID, ConnectionID>, Follower>()
    private var byRoom = ConnectionSets<UniqueID>()
    /// The watchers that act as a user, by room and user.
    private var byWatcher = ConnectionSets<Pair<UniqueID, TextKey>>()
    /// The users as whom each connection listens.
    private var listeners = OrderedMap<Pair<ConnectionID, TextKey>, Nothing>()
    /// For each user and connection, the number of reasons to deliver the user's signals there: one
    /// for listening, and one for each room.
    private var inboxes = OrderedMap<Pair<TextKey, ConnectionID>, Int>()
    private var byInbox = ConnectionSets<TextKey>()
    /// The listeners that also receive each user's read positions.
    private(set) var positionListeners = ConnectionSets<TextKey>()

    var count: Int { table.count + inboxes.count }

    // MARK: Rooms

    func follows(_ connection: ConnectionID, _ room: UniqueID) -> Bool {
        table.contains(Pair(room, connection))
    }

    /// On whose behalf a connection watches a room; nil if it does not.
    func watcher(_ connection: ConnectionID, of room: UniqueID) -> RoomRequester? {
        table.read(Pair(room, connection)) { $0.watcher } ?? nil
    }

    /// The followers of a room, ascending.
    func connections(in room: UniqueID) -> [ConnectionID] { byRoom[room] }

    /// The connections that watch a room as this user, ascending.
    func watchers(as user: String, of room: UniqueID) -> [ConnectionID] {
        byWatcher[Pair(room, TextKey(user))]
    }

    /// The users as whom a connection follows a room, ascending.
    func users(of connection: ConnectionID, in room: UniqueID) -> [TextKey] {
        var users = table[Pair(room, connection)]?.users ?? []
        if let user = watcher(connection, of: room)?.user { users.insertSorted(TextKey(user)) }
        return users
    }

    /// The connections that follow a room as this user.
    func connections(as user: String, in room: UniqueID) -> [ConnectionID] {
        let watching = watchers(as: user, of: room)
        let others = connections(of: user).subtractingSorted(watching)
        return watching + others.filter { users(of: $0, in: room).containsSorted(TextKey(user)) }
    }

    /// Starts watching, or stops if `watcher` is nil.
    mutating func setWatcher(
        _ watcher: RoomRequester?, _ connection: ConnectionID, of room: UniqueID
    ) {
        let old = update(connection, in: room) { exchange(&$0.watcher, with: watcher) }
        if let user = old?.user {
            byWatcher.set(connection, in: Pair(room, TextKey(user)), isIncluded: false)
        }
        if let user = watcher?.user {
            byWatcher.set(connection, in: Pair(room, TextKey(user)), isIncluded: true)
        }
    }

    /// Records whether a connection is in a room with updates as this user.
    mutating func setUpdates(
        _ isOn: Bool, for name: String, _ connection: ConnectionID, in room: UniqueID
    ) {
        guard isOn || follows(connection, room) else { return }
        let user = TextKey(name)
        let growth = update(connection, in: room) { follower in
            let count = follower.users.count
            if isOn { follower.users.insertSorted(user) } else { follower.users.removeSorted(user) }
            return follower.users.count - count
        }
        adjustInbox(of: user, at: connection, by: growth)
    }

    /// Ends the updates of all memberships, but not a watch.
    mutating func removeUsers(of connection: ConnectionID, in room: UniqueID) {
        guard follows(connection, room) else { return }
        for user in update(connection, in: room, { exchange(&$0.users, with: []) }) {
            adjustInbox(of: user, at: connection, by: -1)
        }
    }

    mutating func remove(_ connection: ConnectionID, from room: UniqueID) {
        removeUsers(of: connection, in: room)
        if follows(connection, room) { setWatcher(nil, connection, of: room) }
    }

    private mutating func update<Result>(
        _ connection: ConnectionID, in room: UniqueID, _ change: (inout Follower) -> Result
    ) -> Result {
        let (result, isEmpty) = table.update(Pair(room, connection), default: Follower()) {
            (change(&$0), $0 == Follower())
        }
        if isEmpty { table[Pair(room, connection)] = nil }
        byRoom.set(connection, in: room, isIncluded: !isEmpty)
        return result
    }

    // MARK: Users

    /// The connections that receive the signals to a user, ascending.
    func connections(of user: String) -> [ConnectionID] { byInbox[TextKey(user)] }

    /// The users as whom a connection listens.
    func listenedUsers(of connection: ConnectionID) -> [TextKey] {
        listeners.secondKeys(of: connection, from: TextKey(""))
    }

    mutating func setListening(
        _ isOn: Bool, as user: TextKey, _ connection: ConnectionID, withPositions: Bool = false
    ) {
        positionListeners.set(connection, in: user, isIncluded: withPositions)
        guard listeners.contains(Pair(connection, user)) != isOn else { return }
        listeners[Pair(connection, user)] = isOn ? Nothing() : nil
        adjustInbox(of: user, at: connection, by: isOn ? 1 : -1)
    }

    mutating func stopListening(_ connection: ConnectionID) {
        guard !listeners.isEmpty else { return }
        for user in listenedUsers(of: connection) { setListening(false, as: user, connection) }
    }

    private mutating func adjustInbox(of user: TextKey, at connection: ConnectionID, by step: Int) {
        let count = (inboxes[Pair(user, connection)] ?? 0) + step
        inboxes[Pair(user, connection)] = count > 0 ? count : nil
        if count <= 1 { byInbox.set(connection, in: user, isIncluded: count == 1) }
    }
}

extension Followers {
    func checkInvariants(
        _ check: inout Invariants, members: OrderedMap<ConnectionID, FanOut.Member>,
        clients: Clients
    ) {
        var expected = Followers()
        for (key, follower) in table {
            let room = key.first
            let connection = key.second
            let member = members[connection] ?? FanOut.Member()
            check("a follower has joined with updates or watches", follower != Follower())
            check("a follower is subscribed", member.rooms.containsSorted(room))
            check(
                "updates end with the membership",
                follower.users.isEmpty || member.joinedRooms.containsSorted(room))
            expected.byRoom.set(connection, in: room, isIncluded: true)
            if let user = follower.watcher?.user {
                expected.byWatcher.set(connection, in: Pair(room, TextKey(user)), isIncluded: true)
            }
            for user in follower.users { expected.adjustInbox(of: user, at: connection, by: 1) }
        }
        for (key, _) in listeners {
            let connection = key.first
            let user = key.second
            check("listening ends with its connection", clients.isOpen(connection))
            expected.setListening(
                true, as: user, connection,
                withPositions: positionListeners[user].containsSorted(connection))
        }
        check(
            "exactly the followers are indexed",
            byRoom == expected.byRoom && byWatcher == expected.byWatcher)
        check(
            "a user's signals reach exactly its listeners and followers",
            inboxes == expected.inboxes && byInbox == expected.byInbox)
        check(
            "only listeners receive read positions",
            positionListeners == expected.positionListeners)
    }
}
