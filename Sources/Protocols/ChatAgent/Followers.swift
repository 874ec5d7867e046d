/// The connections that have asked for more than messages: edits, deletions and signals.
///
/// A connection *follows* a room if it watches it, or has joined it with updates. Other
/// connections cost nothing here.
struct Followers: Equatable, Sendable {
    struct Follower: Equatable, Sendable {
        /// The users as whom the connection has joined with updates.
        var users: [TextKey] = []
        /// On whose behalf the connection watches; nil if it does not.
        var watcher: RoomRequester?
    }

    private var table = OrderedMap<Pair<UniqueID, ConnectionID>, Follower>()
    /// The users as whom each connection listens.
    private var listeners = OrderedMap<Pair<ConnectionID, TextKey>, Nothing>()
    /// For each user and connection, the number of reasons to deliver the user's signals there: one
    /// for listening, and one for each room.
    private var inboxes = OrderedMap<Pair<TextKey, ConnectionID>, Int>()

    private static let lowest = ConnectionID(slot: 0, generation: 0)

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
    func connections(in room: UniqueID) -> [ConnectionID] {
        table.secondKeys(of: room, from: Self.lowest)
    }

    /// Starts watching, or stops if `watcher` is nil.
    mutating func setWatcher(
        _ watcher: RoomRequester?, _ connection: ConnectionID, of room: UniqueID
    ) {
        update(connection, in: room) { $0.watcher = watcher }
    }

    /// Records whether a connection is in a room with updates as this user.
    mutating func setUpdates(
        _ isOn: Bool, for name: String, _ connection: ConnectionID, in room: UniqueID
    ) {
        guard isOn || follows(connection, room) else { return }
        let user = TextKey(name)
        update(connection, in: room) { follower in
            follower.users.removeAll { $0 == user }
            if isOn { follower.users.append(user) }
        }
    }

    /// Ends the updates of all memberships, but not a watch.
    mutating func removeUsers(of connection: ConnectionID, in room: UniqueID) {
        if follows(connection, room) { update(connection, in: room) { $0.users = [] } }
    }

    mutating func remove(_ connection: ConnectionID, from room: UniqueID) {
        if follows(connection, room) { update(connection, in: room) { $0 = Follower() } }
    }

    private mutating func update(
        _ connection: ConnectionID, in room: UniqueID, _ change: (inout Follower) -> Void
    ) {
        var follower = table[Pair(room, connection)] ?? Follower()
        for user in follower.users { adjustInbox(of: user, at: connection, by: -1) }
        change(&follower)
        for user in follower.users { adjustInbox(of: user, at: connection, by: 1) }
        table[Pair(room, connection)] = follower == Follower() ? nil : follower
    }

    // MARK: Users

    /// The connections that receive the signals to a user, ascending.
    func connections(of user: String) -> [ConnectionID] {
        inboxes.secondKeys(of: TextKey(user), from: Self.lowest)
    }

    /// The users as whom a connection listens.
    func listenedUsers(of connection: ConnectionID) -> [TextKey] {
        listeners.secondKeys(of: connection, from: TextKey(""))
    }

    mutating func setListening(_ isOn: Bool, as user: TextKey, _ connection: ConnectionID) {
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
    }
}
