// Sends each event of an applied entry to the room's clients on this node, which `FanOut` tracks.
// Changes `fanOut`, `inboxes` and `federation`, and may drop clients.
extension ChatAgent {
    /// If this were inlined, its caller would copy the event.
    @inline(never)
    public mutating func onStateEvent(_ event: RoomEvent, _ node: inout AgentContext) {
        onRoomEvent(event, &node)
        if !inboxes.isEmpty { markInboxes(for: event, &node) }
    }

    /// Notifies the room's local members of an event.
    mutating func onRoomEvent(_ roomEvent: RoomEvent, _ node: inout AgentContext) {
        switch roomEvent {
        case .message(let room, let message):
            if !fanOut.behind.isEmpty {
                let revision = node.state.rooms.table.read(room) { $0.history.revision } ?? 0
                fanOut.begin(with: message.sequence, in: room, revision: revision, node.now)
            }
            ChatReply.newMessage(room: room, message).deliver(
                to: fanOut.receivers(of: message.sequence, in: room),
                chargedBytes: message.payloadBytes, &node)
        case .messageChanged(let room, let message):
            federation.onMessageChanged(in: room, node)
            ChatReply.messageChanged(room: room, message).deliver(
                to: fanOut.receivers(ofRevision: message.revision, in: room),
                chargedBytes: message.payloadBytes, &node)
        case .markedRead(let room, let position): deliver(position, in: room, &node)
        case .notice(let room, let notice): deliver(notice, in: room, &node)
        case .inboxesChanged: break
        case .restricted(let room, let user, let new): deliver(new, of: user, in: room, &node)
        case .userRemoved(let room, let event, let connections):
            onUserRemoved(event, from: room, connections, &node)
        case .member(let room, let event, let by):
            var receivers = others(in: room, than: event.user, node)
            if by.session == node.session { receivers.removeAll { $0 == by.connection } }
            ChatReply(event, in: room, node).deliver(to: receivers, &node)
        case .deletionBegun(let room, _, let by, let user):
            let requester = by.session == node.session ? by.connection : nil
            let reply = ChatReply.deletionBegun(room: room, transaction: nil, initiator: user)
            reply.deliver(to: fanOut.receivers(in: room).filter { $0 != requester }, &node)
        case .roomDeleted(let room, let name, let transaction, let requester, let without):
            if let requester {
                onDecided(room, transaction, requester, isCommitted: true, without: without, &node)
            }
            let reply = ChatReply.roomDeleted(room: room, name: name)
            reply.deliver(to: fanOut.receivers(in: room), &node)
            fanOut.remove(room)
        case .deletionAborted(let room, let transaction, let requester, let by, let reason):
            onDecided(
                room, transaction, requester, isCommitted: false,
                reason: "\(by) voted against it: \(reason)", &node)
        case .foreignJoin(let by, let room, let user, let refused):
            onForeignJoin(by, room, user, refused, &node)
        case .historyJumped(let room):
            node.mark(.mirrorJumped)
            fanOut.fallBehind(in: room)
            // A client that waits for a message beyond the host's last one joined before the host
            // was restored from a backup. Disconnect it, so that it rejoins and learns the new
            // position.
            let last = node.state.room(room).map {
                max($0.history.lastSequence, $0.hostLastSequence)
            }
            for cursor in fanOut.behind(in: room) where cursor.next > (last ?? 0) + 1 {
                drop(cursor.connection, &node)
            }
            node.scheduleResume(node.now)
        case .guestLeft(let room, _, _, _):
            // The mirror was removed along with its last local user. Drop its delivery state,
            // because a later mirror may start at another sequence number.
            guard node.state.room(room) == nil else { return }
            // An idle client that is still subscribed could no longer be told of its removal.
            for connection in fanOut.receivers(in: room) where fanOut.isExpiring(connection) {
                drop(connection, &node)
            }
            fanOut.remove(room)
        }
    }

    /// The connections to notify when a user joins or leaves. In a mirror this excludes the user,
    /// who may have rejoined before the host's event arrives.
    private func others(
        in room: UniqueID, than user: String, _ node: AgentContext
    ) -> [ConnectionID] {
        let isMirror = federation.host(of: room, node) != nil
        let own = isMirror ? node.state.room(room)?.connections(of: user) ?? [] : []
        return fanOut.receivers(
            in: room, excludingExpiring: user,
            and: own.filter { $0.session == node.session }.map(\.connection))
    }
}
