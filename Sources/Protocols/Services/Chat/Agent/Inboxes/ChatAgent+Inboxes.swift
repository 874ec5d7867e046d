// Tells the connections that listen for an inbox what has changed in it.
//
// One message may concern thousands of listeners, so notices are paced: each is followed by a pause
// of about twenty times the node's work for it. Until a user's turn, further changes join its notice.
//
// An entry is sent after a message, an edit, a deletion or an expiry; when the room is updated,
// closed or reopened; and when the user is added, subscribes, gets another role or restriction, or
// marks it as read. A change of only `member_count` or `admin_node` causes no notice. A reload is
// sent first, when the node cannot name the changes, and when a subscriber's new token has more
// permissions.
extension ChatAgent {
    private static let pausePerNotice = Interval.milliseconds(1)
    private static let pausePerKilobyte = Interval.microseconds(10)
    private static let pausePerExaminedUser = Interval.microseconds(2)
    /// Unlike the messages of a busy room, notices do not share a write.
    private static let workPerWrite = 10
    /// Checking a connection's token for a room costs about as much as sending it this much.
    private static let bytesPerTokenCheck = 256
    /// Notices go out together until their pauses add up to this.
    private static let maxPause = Interval.milliseconds(25)

    /// Any step may send notices. A busy node has enough of them, so it is spared a tick for each.
    var inboxDeadline: Instant { inboxes.resumeAt + .milliseconds(5) }

    /// For the simulator: false if no notice about the room can follow without a further change.
    package func mayNotifyInbox(of user: TextKey, about room: UniqueID, _ node: AgentContext)
        -> Bool
    {
        inboxes.hasWork || node.isWaitingForBlocks(.inbox(room, user))
    }

    /// The client's first notice tells it to read the inbox, which covers all earlier changes.
    mutating func listenForInbox(
        of user: String, _ connection: ConnectionID, _ node: inout AgentContext
    ) {
        inboxes.setListening(true, as: TextKey(user), connection)
        let reply = ChatReply.inboxChanged(InboxNotice(user: user, needsReload: true))
        reply.deliver(to: [connection], &node)
    }

    mutating func stopInboxes(of connection: ConnectionID) {
        guard !inboxes.isEmpty else { return }
        for user in fanOut.followers.listenedUsers(of: connection) {
            inboxes.setListening(false, as: user, connection)
        }
    }

    /// The connection's new token may allow subscribed rooms that its inboxes lack.
    package mutating func reloadInboxes(of connection: ConnectionID, _ node: AgentContext) {
        for user in fanOut.followers.listenedUsers(of: connection)
        where node.state.rooms.hasSubscriptions(user.text) {
            inboxes.markAll(for: user)
        }
    }

    mutating func markInboxes(for event: RoomEvent, _ node: inout AgentContext) {
        switch event {
        case .message(let room, _), .messageChanged(let room, _), .notice(let room, .changed):
            guard let users = node.state.rooms.table.read(room, { $0.inboxUsers }) else { return }
            inboxes.mark(room, for: users)
        case .inboxesChanged(let room, let users): inboxes.mark(room, for: users)
        case .notice(let room, .users(let user?, _, _)): inboxes.mark(room, for: TextKey(user))
        case .markedRead(let room, let position):
            let user = TextKey(position.user)
            if node.state.rooms.table.read(room, { $0.inboxUsers.contains(user) }) == true {
                inboxes.mark(room, for: user)
            }
        case .notice, .member, .deletionBegun, .roomDeleted, .deletionAborted, .foreignJoin,
            .guestLeft, .historyJumped, .userRemoved, .restricted:
            break
        }
    }

    mutating func sendInboxNotices(_ node: inout AgentContext) {
        guard node.now >= inboxes.resumeAt else { return }
        let examined = inboxes.expand(limit: node.configuration.state.itemsPerSlice)
        var pause = Self.pausePerExaminedUser * Int64(examined)
        while pause < Self.maxPause, let (user, listener) = inboxes.takeNext() {
            pause = pause + notify(user, listener, &node)
        }
        inboxes.resumeAt = node.now + pause
    }

    /// Sends the entry whose last message was loaded, before that is evicted again.
    package mutating func resumeNotice(
        of room: UniqueID, to user: TextKey, isLoaded: Bool, _ node: inout AgentContext
    ) {
        let listener = InboxListeners.Listener(
            connections: inboxes.connections(of: user), rooms: [room], needsReload: !isLoaded)
        inboxes.resumeAt = max(inboxes.resumeAt, node.now) + notify(user, listener, &node)
    }

    /// Returns the pause that the notice deserves. Rooms that do not fit wait for the user's next turn.
    private mutating func notify(
        _ user: TextKey, _ listener: InboxListeners.Listener, _ node: inout AgentContext
    ) -> Interval {
        guard let first = listener.connections.first else { return .zero }
        let budget = min(node.configuration.limits.clientBacklog / 32, 128 << 10)
        // Connections whose tokens allow the same rooms share a notice.
        var notices = [
            (
                receivers: listener.connections,
                notice: InboxNotice(user: user.text, needsReload: listener.needsReload)
            )
        ]
        var bytes = 0
        for id in listener.rooms where !listener.needsReload {
            guard bytes * listener.connections.count <= budget else {
                inboxes.mark(id, for: user)
                continue
            }
            var receivers = listener.connections
            if let name = node.state.rooms.table.read(id, { $0.isPrivate ? nil : $0.name }) ?? nil {
                bytes += Self.bytesPerTokenCheck
                receivers.removeAll {
                    !RoomAuthorizer(of: $0, node).visibility(as: user.text).includes(name)
                }
            }
            guard !receivers.isEmpty else { continue }
            let index = notices.firstIndex { $0.receivers == receivers } ?? notices.count
            if index == notices.count { notices.append((receivers, InboxNotice(user: user.text))) }
            bytes += add(id, to: &notices[index].notice, chargedTo: receivers[0], &node)
        }
        for (receivers, notice) in notices
        where notice.needsReload || !notice.rooms.isEmpty || !notice.removed.isEmpty {
            ChatReply.inboxChanged(notice).deliver(to: receivers, &node)
        }
        // A user with thousands of connections pays for them, instead of delaying all others.
        let copies = (listener.connections.count - 1) * (Self.workPerWrite + bytes >> 11)
        node.charge(copies, to: first)
        return Self.pausePerNotice + Self.pausePerKilobyte * Int64(bytes >> 10)
            + .microseconds(Int64(2 * copies))
    }

    /// Adds the room's entry or its removal, unless that must wait for blocks. Returns the entry's size.
    private func add(
        _ id: UniqueID, to notice: inout InboxNotice, chargedTo connection: ConnectionID,
        _ node: inout AgentContext
    ) -> Int {
        let user = TextKey(notice.user)
        let admin = node.state.rooms.table.read(id) {
            $0.inboxUsers.contains(user) ? $0.admin : nil
        }
        guard let admin = (admin ?? nil).map({ node.state.admin(of: $0) }) else {
            notice.removed.append(id)
            return 0
        }
        let needed = node.state.rooms.blocks(readByInboxEntryOf: id)
        guard !node.awaits(needed, for: .inbox(id, user), caller: node.caller(of: connection)),
            let entry = node.state.rooms.table.read(
                id, { $0.inboxEntry(of: user.text, admin: admin) })
        else { return 0 }
        notice.rooms.append(entry)
        return entry.byteCount
    }
}
