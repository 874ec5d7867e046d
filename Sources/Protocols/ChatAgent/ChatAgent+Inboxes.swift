// Tells the connections that listen for an inbox what has changed in it.
//
// One message may concern thousands of listeners, so notices are paced: each is followed by a pause
// of about twenty times the node's work for it. Until a user's turn, further changes join its notice.
extension ChatAgent {
    private static let pausePerNotice = Interval.microseconds(500)
    private static let pausePerKilobyte = Interval.microseconds(25)
    private static let pausePerExaminedUser = Interval.microseconds(2)
    /// Unlike the messages of a busy room, notices do not share a write.
    private static let workPerWrite = 10
    /// Notices go out together until their pauses add up to this.
    private static let maxPause = Interval.milliseconds(10)

    /// The client's first notice tells it to read the inbox, which covers all earlier changes.
    mutating func listenForInbox(
        of user: String, _ connection: ConnectionID, _ node: inout NodeCore
    ) {
        inboxes.setListening(true, as: TextKey(user), connection)
        node.deliver(.inboxChanged(InboxNotice(user: user, needsReload: true)), to: [connection])
    }

    mutating func stopInboxes(of connection: ConnectionID) {
        guard !inboxes.isEmpty else { return }
        for user in fanOut.followers.listenedUsers(of: connection) {
            inboxes.setListening(false, as: user, connection)
        }
    }

    mutating func markInboxes(for event: RoomEvent, _ node: inout NodeCore) {
        switch event {
        case .message(let room, _), .messageChanged(let room, _), .notice(let room, .changed):
            guard let users = node.state.rooms.table.read(room, { $0.users }) ?? nil else { return }
            inboxes.mark(room, for: users)
        case .inboxesChanged(let room, let users): inboxes.mark(room, for: users)
        case .notice(let room, .users(let user?, _, _)): inboxes.mark(room, for: TextKey(user))
        case .markedRead(let room, let position):
            guard node.state.rooms.table.read(room, { $0.lists(position.user) }) == true else {
                return
            }
            inboxes.mark(room, for: TextKey(position.user))
        case .notice, .member, .deletionBegun, .roomDeleted, .deletionAborted, .foreignJoin,
            .guestLeft, .historyJumped, .userRemoved:
            break
        }
    }

    mutating func sendInboxNotices(_ node: inout NodeCore) {
        guard node.now >= inboxes.resumeAt else { return }
        let examined = inboxes.expand(limit: node.configuration.state.itemsPerSlice)
        var pause = Self.pausePerExaminedUser * Int64(examined)
        while pause < Self.maxPause, let (user, listener) = inboxes.takeNext() {
            guard !listener.connections.isEmpty else { continue }
            let (notice, bytes) = notice(to: user, listener, &node)
            node.deliver(.inboxChanged(notice), to: listener.connections)
            pause = pause + Self.pausePerNotice + Self.pausePerKilobyte * Int64(bytes >> 10)
            // A user with thousands of connections pays for them, instead of delaying all others.
            let copies = (listener.connections.count - 1) * (Self.workPerWrite + bytes >> 11)
            node.charge(copies, to: listener.connections[0])
            pause = pause + .microseconds(Int64(2 * copies))
        }
        inboxes.resumeAt = node.now + pause
    }

    /// The rooms that do not fit wait for the user's next turn.
    private mutating func notice(
        to user: TextKey, _ listener: InboxListeners.Listener, _ node: inout NodeCore
    ) -> (InboxNotice, bytes: Int) {
        let reload = (InboxNotice(user: user.text, needsReload: true), 0)
        guard !listener.needsReload else { return reload }
        let budget = min(node.configuration.limits.clientBacklog / 32, 128 << 10)
        let maxBytes = max(1, budget / listener.connections.count)
        var (notice, bytes) = (InboxNotice(user: user.text), 0)
        for id in listener.rooms {
            guard bytes < maxBytes else {
                inboxes.mark(id, for: user)
                continue
            }
            guard let room = node.state.room(id), room.lists(user.text) else {
                notice.removed.append(id)
                continue
            }
            // A query can wait for the disk, and its caller pays for that.
            guard !room.history.isEvicted(room.history.lastSequence) else { return reload }
            let entry = room.inboxEntry(of: user.text, admin: node.state.admin(of: room.admin))
            notice.rooms.append(entry)
            bytes += entry.byteCount
        }
        return (notice, bytes)
    }
}
