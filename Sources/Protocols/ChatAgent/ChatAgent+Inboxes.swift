// Tells the connections that listen for an inbox what has changed in it.
//
// One message may concern thousands of listeners, so notices are paced: each is followed by a pause
// of about twenty times the node's work for it. Until a user's turn, further changes join its notice.
extension ChatAgent {
    private static let pausePerNotice = Interval.milliseconds(1)
    private static let pausePerKilobyte = Interval.microseconds(10)
    private static let pausePerExaminedUser = Interval.microseconds(2)
    /// Unlike the messages of a busy room, notices do not share a write.
    private static let workPerWrite = 10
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
        node.deliver(.inboxChanged(InboxNotice(user: user, needsReload: true)), to: [connection])
    }

    mutating func stopInboxes(of connection: ConnectionID) {
        guard !inboxes.isEmpty else { return }
        for user in fanOut.followers.listenedUsers(of: connection) {
            inboxes.setListening(false, as: user, connection)
        }
    }

    mutating func markInboxes(for event: RoomEvent, _ node: inout AgentContext) {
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
        var (notice, bytes) = (InboxNotice(user: user.text, needsReload: listener.needsReload), 0)
        for id in listener.rooms where !listener.needsReload {
            guard bytes * listener.connections.count <= budget else {
                inboxes.mark(id, for: user)
                continue
            }
            let admin = node.state.rooms.table.read(id) { $0.lists(user.text) ? $0.admin : nil }
            guard let admin = (admin ?? nil).map({ node.state.admin(of: $0) }),
                let entry = node.state.rooms.table.read(
                    id, { $0.inboxEntry(of: user.text, admin: admin) })
            else {
                notice.removed.append(id)
                continue
            }
            if entry.lastMessage == nil {
                let needed = node.state.rooms.blocks(
                    of: id, holding: [entry.room.details.lastSequence])
                if node.awaits(needed, for: .inbox(id, user), caller: node.caller(of: first)) {
                    continue
                }
            }
            notice.rooms.append(entry)
            bytes += entry.byteCount
        }
        if notice.needsReload || !notice.rooms.isEmpty || !notice.removed.isEmpty {
            node.deliver(.inboxChanged(notice), to: listener.connections)
        }
        // A user with thousands of connections pays for them, instead of delaying all others.
        let copies = (listener.connections.count - 1) * (Self.workPerWrite + bytes >> 11)
        node.charge(copies, to: first)
        return Self.pausePerNotice + Self.pausePerKilobyte * Int64(bytes >> 10)
            + .microseconds(Int64(2 * copies))
    }
}
