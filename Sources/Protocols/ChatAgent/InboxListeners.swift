/// The connections that listen for the changes of inboxes, and what they have not been told yet.
///
/// It only notes which rooms have changed. A notice is made from the state at the moment it is sent,
/// so any number of changes cost one entry, and a user who was removed meanwhile gets none.
///
/// ```
/// a message in room 7 ──► changedRooms ──► Listener.rooms of ann and ben ──► two notices
/// ```
struct InboxListeners: Equatable, Sendable {
    typealias Users = OrderedMap<TextKey, Nothing>

    struct Listener: Equatable, Sendable {
        /// Ascending. Empty only until its turn in `due`.
        var connections: [ConnectionID] = []
        /// The rooms that have changed, ascending.
        var rooms: [UniqueID] = []
        var needsReload = false

        var isDue: Bool { needsReload || !rooms.isEmpty }
    }

    /// A room whose users are being marked.
    private struct Expansion: Equatable, Sendable {
        let room: UniqueID
        let users: Users
        var next = TextKey("")
    }

    private var listeners = OrderedMap<TextKey, Listener>()
    /// The users whose listener is due, in the order in which that began.
    private var due = OrderedMap<UInt64, TextKey>()
    private var dueCount: UInt64 = 0
    /// With the users at the latest change, because a deleted room no longer has them.
    private var changedRooms = OrderedMap<UniqueID, Users>()
    private var expansion: Expansion?
    /// The rooms take turns, so that a busy one cannot starve the others.
    private var lastRoom = UniqueID.minimum
    /// The next notices are not sent earlier.
    var resumeAt = Instant.zero

    /// A user with more changed rooms is told to reload.
    private static let maxPendingRooms = 1_000

    var count: Int { listeners.count }
    var isEmpty: Bool { listeners.isEmpty }
    var hasWork: Bool { !due.isEmpty || !changedRooms.isEmpty || expansion != nil }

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
        if !listeners.isEmpty { changedRooms[room] = users }
    }

    mutating func mark(_ room: UniqueID, for user: TextKey) {
        update(user) { listener in
            if listener.rooms.count >= Self.maxPendingRooms { listener.needsReload = true }
            if !listener.needsReload { listener.rooms.insertSorted(room) }
        }
    }

    /// Anything may have changed.
    mutating func markAll() {
        for user in listeners.map(\.key) { update(user) { $0.needsReload = true } }
    }

    private mutating func update(_ user: TextKey, _ change: (inout Listener) -> Void) {
        let becameDue = listeners.update(user) { listener in
            let wasDue = listener.isDue
            change(&listener)
            return !wasDue && listener.isDue
        }
        guard becameDue == true else { return }
        dueCount += 1
        due[dueCount] = user
    }

    /// Marks the listeners of changed rooms. Returns how many users it has examined, up to `limit`.
    mutating func expand(limit: Int) -> Int {
        var count = 0
        while count < limit, var current = expansion.take() ?? nextExpansion() {
            // A room may have far more users than this node has listeners, or far fewer.
            let (start, length) = (current.next, limit - count + 1)
            var users =
                current.users.count <= listeners.count
                ? current.users.elements(from: start).prefix(length).map(\.key)
                : listeners.elements(from: start).prefix(length).map(\.key)
            if users.count == length {
                current.next = users.removeLast()
                expansion = current
            }
            for user in users where current.users.contains(user) { mark(current.room, for: user) }
            count += max(users.count, 1)
        }
        return count
    }

    private mutating func nextExpansion() -> Expansion? {
        let later = changedRooms.elements(from: lastRoom).first { $0.key != lastRoom }
        guard let (room, users) = later ?? changedRooms.first else { return nil }
        (changedRooms[room], lastRoom) = (nil, room)
        return Expansion(room: room, users: users)
    }

    // MARK: Notices

    /// Takes the changes of the user who has waited longest.
    mutating func takeNext() -> (user: TextKey, listener: Listener)? {
        guard let user = due.popFirst()?.value,
            let listener = listeners[user]
        else { return nil }
        listeners[user] =
            listener.connections.isEmpty ? nil : Listener(connections: listener.connections)
        return (user, listener)
    }
}
