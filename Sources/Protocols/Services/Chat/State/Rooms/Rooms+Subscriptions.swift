// The subscribers of a public room are stored like the list of a private one, but have no rights.
//
// Their changes are not reported as `users` events, or every follower of a room would be told of
// every subscription.

extension Room {
    public func isSubscribed(_ user: String?) -> Bool {
        guard !isPrivate, let user else { return false }
        return inboxUsers.contains(TextKey(user))
    }
}

extension Rooms {
    /// A user with this many private and subscribed rooms cannot subscribe to more. It is far below
    /// `maxInboxRooms`, because requests that are admitted together may exceed it.
    package static let maxListedRooms = 5_000

    /// For admission only: the nodes differ in how many deleted rooms they still count.
    package func isInboxFull(of user: String, for room: UniqueID) -> Bool {
        listedRoomCount(of: user) >= Self.maxListedRooms
            && table.read(room) { $0.isSubscribed(user) } != true
    }

    package func hasSubscriptions(_ user: String) -> Bool {
        listedRooms(of: user).contains { publicPositions.contains($0) }
    }

    /// A new subscriber has nothing unread.
    mutating func subscribe(_ name: String, to id: UniqueID, _ entry: inout AppliedEntry) {
        guard table.read(id, { $0.isSubscribed(name) }) == false else { return }
        addUser(name, to: id)
        markRead(table.read(id) { $0.history.lastSequence } ?? 0, in: id, by: name, &entry)
        notifyInbox(ofSubscriber: name, about: id, &entry)
    }

    /// Also forgets the read position of a user who has not subscribed, which erasure relies on.
    mutating func unsubscribe(_ name: String, from id: UniqueID, _ entry: inout AppliedEntry) {
        let bytes = byteCount
        notifyInbox(ofSubscriber: name, about: id, &entry)
        forgetUser(name, in: id)
        if byteCount < bytes { entry.hasErased = true }
    }

    func notifyInbox(ofSubscriber name: String, about id: UniqueID, _ entry: inout AppliedEntry) {
        guard table.read(id, { $0.isSubscribed(name) }) == true else { return }
        var users = OrderedMap<TextKey, Nothing>()
        users[TextKey(name)] = Nothing()
        entry.emit(.inboxesChanged(room: id, users: users))
    }
}
