// Applies removals from private rooms, bans and mutes to open connections.
// Ends watches and memberships in `fanOut`.
extension ChatAgent {
    /// Ends the delivery to a removed user, before any later event of the same entry.
    mutating func onUserRemoved(
        _ event: MemberEvent, from room: UniqueID, _ connections: [MemberConnection],
        _ node: inout AgentContext
    ) {
        let watchers = fanOut.followers.watchers(as: event.user, of: room)
        endWatches(of: watchers, in: room, &node) { _ in true }
        for member in connections where member.session == node.session {
            // A connection that stays in the room is notified along with the other members.
            if endDelivery(to: event.user, via: member.connection, in: room, &node) {
                node.reply(member.connection, ChatReply(event, in: room, node))
            }
        }
    }

    /// Ends the delivery to the users whom an installed snapshot has removed. It must come before
    /// anything else of that snapshot reaches the clients.
    mutating func notifyRemovals(before old: ReplicatedState, _ node: inout AgentContext) {
        for id in fanOut.subscribedRooms {
            guard let room = node.state.room(id), room.isPrivate || !room.restrictions.isEmpty
            else { continue }
            endWatches(of: fanOut.followers.connections(in: id), in: id, &node) {
                room.excludes($0)
            }
            guard let session = node.session else { continue }
            for connection in fanOut.receivers(in: id) {
                let member = MemberConnection(session: session, connection: connection)
                for ended in old.rooms.memberships(of: member)
                where ended.room == id && room.excludes(ended.user)
                    && old.room(id)?.excludes(ended.user) == false
                    && !node.state.rooms.isMember(ended.user, of: id, via: member)
                {
                    guard endDelivery(to: ended.user, via: connection, in: id, &node) else {
                        continue
                    }
                    let reply = ChatReply.memberLeft(
                        room: id, user: ended.user, memberCount: room.memberCount,
                        reason: room.isPrivate ? .removed : .banned, at: node.wallTime)
                    node.reply(connection, reply)
                }
            }
        }
    }

    /// Ends the watches of removed users, unless they watch as moderators.
    private mutating func endWatches(
        of connections: [ConnectionID], in room: UniqueID, _ node: inout AgentContext,
        where isRemoved: (String?) -> Bool
    ) {
        for connection in connections {
            guard let watcher = fanOut.followers.watcher(connection, of: room),
                watcher.role != .moderator, isRemoved(watcher.user)
            else { continue }
            fanOut.endWatch(of: connection, in: room)
            let isBan = !node.state.rooms.isPrivate(room)
            node.reply(connection, isBan ? .watcherBanned(room: room) : .watchEnded(room: room))
        }
    }

    /// Returns true if this has unsubscribed the connection.
    private mutating func endDelivery(
        to user: String, via connection: ConnectionID, in room: UniqueID, _ node: inout AgentContext
    ) -> Bool {
        fanOut.followers.setUpdates(false, for: user, connection, in: room)
        guard fanOut.hasJoined(connection, room),
            !node.state.rooms.hasMembership(connection, of: node.session, in: room)
        else {
            return false
        }
        fanOut.endMembership(of: connection, in: room)
        return !fanOut.isWatching(connection, room)
    }

    // MARK: Mutes

    /// Tells the user's own followers. After a ban, only a moderator still has any.
    func deliver(
        _ restriction: Restriction?, of user: String, in room: UniqueID, _ node: inout AgentContext
    ) {
        ChatReply.restrictionChanged(room: room, user: user, restriction)
            .deliver(to: fanOut.followers.connections(as: user, in: room), &node)
    }

    /// Delivers the net changes within an installed snapshot.
    func notifyRestrictions(before old: ReplicatedState, _ node: inout AgentContext) {
        for id in fanOut.subscribedRooms {
            guard let before = old.room(id), let after = node.state.room(id),
                !before.restrictions.isEmpty || !after.restrictions.isEmpty
            else { continue }
            for connection in fanOut.followers.connections(in: id) {
                for user in fanOut.followers.users(of: connection, in: id).map(\.text)
                where before.restriction(of: user) != after.restriction(of: user)
                    || before.restrictionDetails(of: user) != after.restrictionDetails(of: user)
                {
                    ChatReply.restrictionChanged(room: id, user: user, after.restriction(of: user))
                        .deliver(to: [connection], &node)
                }
            }
        }
    }
}

extension Room {
    /// True if the user is not on the list of this private room, or is banned from this public one.
    func excludes(_ user: String?) -> Bool {
        isPrivate ? !lists(user) : restriction(of: user) == .banned
    }
}

extension ChatReply {
    /// The notification that a user joined or left, which names a ban as one.
    init(_ event: MemberEvent, in room: UniqueID, _ node: AgentContext) {
        var event = event
        if event.reason == .removed, !node.state.rooms.isPrivate(room) { event.reason = .banned }
        self.init(event, in: room)
    }
}
