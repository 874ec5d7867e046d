/// The connections that listen for the changes of inboxes, and what they have not been told yet.
///
/// It only notes which rooms have changed. A notice is made from the state at the moment it is sent,
/// so any number of changes cost one entry, and a user who was removed meanwhile gets none.
///
/// ```
/// a message for two users ───────────────────► Listener.rooms ──► due ──► a notice for each user
/// a message for thousands ──► largeRooms ──┘
/// ```
///
/// A notice has the room's whole entry, so clients need no sequence numbers. With only the room's
/// ID, each notice would cause a linearizable read. There is no index from rooms to listeners,
/// because every `listen` would have to walk the user's rooms, and a client can repeat it. A public
/// room concerns only its subscribers, and not everybody whose token covers it.
struct InboxListeners: Equatable, Sendable {
    typealias Users = OrderedMap<TextKey, Nothing>

    /// The lanes alternate, so that a message for thousands does not delay the rooms of two.
    enum Lane: Comparable {
        case smallRooms
        case largeRooms
    }

    struct Listener: Equatable, Sendable {
        /// Ascending. Empty only until its turn in `due`.
        var connections: [ConnectionID] = []
        /// The rooms that have changed, the earliest first.
        var rooms: [UniqueID] = []
        var needsReload = false
        /// Its place in `due`, if it has anything to be told.
        var turn: Pair<Lane, UInt64>?
    }

    /// A large room whose users are being marked.
    private struct Expansion: Equatable, Sendable {
        let room: UniqueID
        let users: Users
        var next = TextKey("")
    }

    private var listeners = OrderedMap<TextKey, Listener>()
    /// The users who have something to be told. In each lane, the first has waited longest.
    private var due = OrderedMap<Pair<Lane, UInt64>, TextKey>()
    private var turnCount: UInt64 = 0
    private var nextLane = Lane.smallRooms
    /// Those that have changed, with the users at the latest change, because a deleted room no longer has them.
    private var largeRooms = OrderedMap<UniqueID, Users>()
    private var expansion: Expansion?
    /// The rooms take turns, so that a busy one cannot starve the others.
    private var lastRoom = UniqueID.minimum
    /// The next notices are not sent earlier.
    var resumeAt = Instant.zero

    /// A user with more changed rooms is told to reload.
    private static let maxPendingRooms = 1_000
    private static let maxSmallRoomUsers = 20

    var count: Int { listeners.count }
    var isEmpty: Bool { listeners.isEmpty }
    var hasWork: Bool { !due.isEmpty || !largeRooms.isEmpty || expansion.isSome }

    func connections(of user: TextKey) -> [ConnectionID] { listeners[user]?.connections ?? [] }

    mutating func setListening(_ isOn: Bool, as user: TextKey, _ connection: ConnectionID) {
        guard isOn || listeners.contains(user) else { return }
        let isUnused = listeners.update(user, default: Listener()) {
            if isOn {
                $0.connections.insertSorted(connection)
            } else {
                $0.connections.removeSorted(connection)
            }
            return $0 == Listener()
        }
        if isUnused { listeners[user] = nil }
    }

    // MARK: Changes

    /// The room has changed for all its users.
    mutating func mark(_ room: UniqueID, for users: Users) {
        guard users.count <= Self.maxSmallRoomUsers else { return largeRooms[room] = users }
        for (user, _) in users { mark(room, for: user) }
    }

    mutating func mark(_ room: UniqueID, for user: TextKey, in lane: Lane = .smallRooms) {
        update(user, in: lane) { listener in
            if listener.rooms.count >= Self.maxPendingRooms { listener.needsReload = true }
            if !listener.needsReload, !listener.rooms.contains(room) { listener.rooms.append(room) }
        }
    }

    /// Anything may have changed.
    mutating func markAll() {
        for user in listeners.map(\.key) { markAll(for: user) }
    }

    mutating func markAll(for user: TextKey) {
        update(user, in: .largeRooms) { $0.needsReload = true }
    }

    private mutating func update(_ user: TextKey, in lane: Lane, _ change: (inout Listener) -> Void)
    {
        let turn = Pair(lane, turnCount)
        let replaced = listeners.update(user) { listener -> Pair<Lane, UInt64>? in
            change(&listener)
            guard listener.turn.map({ lane < $0.first }) ?? true else { return nil }
            return exchange(&listener.turn, with: turn) ?? turn
        }
        guard let replaced = replaced ?? nil else { return }
        due[replaced] = nil
        due[turn] = user
        turnCount += 1
    }

    /// Marks the listeners of large rooms. Returns how many users it has examined, up to `limit`.
    mutating func expand(limit: Int) -> Int {
        var count = 0
        while count < limit, var current = expansion.take() ?? nextExpansion() {
            // A room may have far more users than this node has listeners, or far fewer.
            let start = current.next
            let length = limit - count + 1
            var users =
                current.users.count <= listeners.count
                ? current.users.elements(from: start).prefix(length).map(\.key)
                : listeners.elements(from: start).prefix(length).map(\.key)
            if users.count == length {
                current.next = users.removeLast()
                expansion = current
            }
            for user in users where current.users.contains(user) {
                mark(current.room, for: user, in: .largeRooms)
            }
            count += max(users.count, 1)
        }
        return count
    }

    private mutating func nextExpansion() -> Expansion? {
        let later = largeRooms.elements(from: lastRoom).first { $0.key != lastRoom }
        guard let (room, users) = later ?? largeRooms.first else { return nil }
        largeRooms[room] = nil
        lastRoom = room
        return Expansion(room: room, users: users)
    }

    // MARK: Notices

    /// Takes the changes of the user whose turn it is.
    mutating func takeNext() -> (user: TextKey, listener: Listener)? {
        let first = due.elements(from: Pair(nextLane, 0)).first { _ in true }
        guard let (turn, user) = first ?? due.first else { return nil }
        due[turn] = nil
        nextLane = turn.first == .smallRooms ? .largeRooms : .smallRooms
        let taken = listeners.update(user) {
            let empty = Listener(connections: $0.connections)
            return exchange(&$0, with: empty)
        }
        guard let listener = taken else {
            preconditionFailure("\(user) is due, but does not listen")
        }
        if listener.connections.isEmpty { listeners[user] = nil }
        return (user, listener)
    }
}

extension InboxListeners {
    func checkInvariants(_ check: inout Invariants, followers: Followers) {
        var turns = 0
        for (user, listener) in listeners {
            check("an unused listener is removed", listener != Listener())
            check(
                "exactly the listeners with changes have a turn",
                (listener.turn != nil) == (listener.needsReload || !listener.rooms.isEmpty))
            for connection in listener.connections {
                check(
                    "notices end when the connection stops listening",
                    followers.listenedUsers(of: connection).containsSorted(user))
            }
            guard let turn = listener.turn else { continue }
            check("a listener's turn is queued", due[turn] == user)
            turns += 1
        }
        check("a turn that is taken or replaced is not queued", due.count == turns)
    }
}
