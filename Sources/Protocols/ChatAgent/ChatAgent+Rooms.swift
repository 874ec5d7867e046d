/// Requests that need no membership: history pages and watches.
extension ChatAgent {
    /// A request that waits for a linearizable read.
    struct RoomRequest: Equatable, Sendable {
        let connection: ConnectionID
        let request: ChatRequest
        /// For a watch: how many `unwatchRoom`s followed it. They are answered after it.
        var unwatchCount = 0
    }

    func fail(_ pending: RoomRequest, _ error: RequestError, _ node: inout AgentContext) {
        guard node.clients.isOpen(pending.connection) else { return }
        node.emit(.reply(pending.connection, pending.request.failure(error)))
    }

    // MARK: Reads

    /// Continues with the request once everything committed before it is applied.
    mutating func catchUp(
        before request: ChatRequest, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        // The query tells the node which blocks to load first.
        var query: ServiceMessage?
        if case .getHistory(let room, _, let range) = request {
            query = ServiceMessage(Chat.self, "\(room)", query: ChatQuery(.history(range), by: nil))
        }
        let number = node.submitRead(loading: query, by: node.caller(of: connection))
        reads[number] = RoomRequest(connection: connection, request: request)
    }

    /// Continues after `catchUp`, which failed unless `isCaughtUp`.
    mutating func onRoomRead(_ pending: RoomRequest, isCaughtUp: Bool, _ node: inout AgentContext) {
        let connection = pending.connection
        guard node.touch(connection) else { return }
        var error: RequestError?
        switch pending.request {
        case _ where !isCaughtUp: error = .unavailable
        case _ where node.hasLostAccess(connection): error = .unauthenticated
        case .getHistory(let room, let user, _), .watchRoom(let room, let user, _):
            let requester = RoomAuthorizer(of: connection, node)
                .decide(.read, of: room, as: user, in: node.state.rooms).requester
            if let failure = node.state.rooms.failure(for: requester, in: room) {
                error = RequestError(failure)
            } else if case .getHistory(_, _, let range) = pending.request {
                error = sendPage(range, of: room, to: connection, &node)
            } else if case .watchRoom(_, _, let start) = pending.request {
                error = watch(room, as: requester, from: start, for: connection, &node)
            }
        default: return send(pending, after: node.state.applied.index, &node)
        }
        if let error { fail(pending, error, &node) }
        guard case .watchRoom(let room, _, _) = pending.request else { return }
        for _ in 0..<pending.unwatchCount { confirmUnwatch(room, for: connection, &node) }
    }

    private func sendPage(
        _ range: HistoryRange, of room: UniqueID, to connection: ConnectionID,
        _ node: inout AgentContext
    ) -> RequestError? {
        guard let page = node.state.rooms.table.read(room, { $0.history.page(range) }) else {
            return .roomNotFound
        }
        let reply = ServerMessage.chat(.history(room: room, page))
        node.recordAnswer(bytes: reply.estimatedSize)
        node.charge(page.messages.reduce(0) { $0 + $1.decodingWork }, to: connection)
        node.emit(.reply(connection, reply))
        return nil
    }

    // MARK: Watches

    private mutating func watch(
        _ room: UniqueID, as requester: RoomRequester, from start: DeliveryStart,
        for connection: ConnectionID, _ node: inout AgentContext
    ) -> RequestError? {
        let rooms = fanOut.members.read(connection) { $0.rooms } ?? []
        guard rooms.count < ChatRequest.maxWatchedRooms || rooms.contains(room) else {
            return node.reject(.limit(.watchedRooms), connection)
        }
        fanOut.followers.setWatcher(requester, connection, of: room)
        beginDelivery(
            of: room, from: start, wantsUpdates: true, to: connection, ChatReply.watching, &node)
        return nil
    }

    mutating func unwatch(
        _ room: UniqueID, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        var lastWatch: UInt64?
        for (number, pending) in reads where pending.connection == connection {
            if case .watchRoom(room, _, _) = pending.request { lastWatch = number }
        }
        guard let lastWatch else { return confirmUnwatch(room, for: connection, &node) }
        let isQueued = reads.update(lastWatch) { pending -> Bool in
            guard pending.unwatchCount < ChatAgent.maxPendingLists else { return false }
            pending.unwatchCount += 1
            return true
        }
        if isQueued != true {
            node.refuse(
                .chat(.unwatchRoom(room: room)), .limit(.connectionRequests), to: connection)
        }
    }

    private mutating func confirmUnwatch(
        _ room: UniqueID, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        if fanOut.isWatching(connection, room) { fanOut.endWatch(of: connection, in: room) }
        node.reply(connection, .unwatched(room: room))
    }

    // MARK: Changes of the room itself

    func deliver(_ notice: RoomNotice, in room: UniqueID, _ node: inout AgentContext) {
        let reply = ChatReply.roomNotice(room: room, notice)
        let bytes = ServerMessage.chat(reply).estimatedSize
        reply.deliver(to: fanOut.followers.connections(in: room), chargedBytes: bytes, &node)
    }

    /// Delivers the net changes within an installed snapshot.
    func notifyRoomChanges(before old: ReplicatedState, _ node: inout AgentContext) {
        guard node.state.clusterVersion.supports(.roomUpdates) else { return }
        for id in fanOut.subscribedRooms {
            guard let before = old.room(id), let room = node.state.room(id), room.host == nil,
                !fanOut.followers.connections(in: id).isEmpty
            else { continue }
            var notices: [RoomNotice] = []
            if before.notice(by: nil).encoded() != room.notice(by: nil).encoded() {
                notices = [room.notice(by: nil)]
            }
            if !room.hasSameUsers(as: before) {
                notices.append(.users(user: nil, role: nil, by: nil))
            }
            for notice in notices {
                let reply = ChatReply.roomNotice(room: id, notice)
                reply.deliver(to: fanOut.followers.connections(in: id), &node)
            }
        }
    }

    // MARK: Removal from a private room

    /// Ends the delivery to a removed user, before any later event of the same entry.
    mutating func onUserRemoved(
        _ event: MemberEvent, from room: UniqueID, _ connections: [MemberConnection],
        _ node: inout AgentContext
    ) {
        let watchers = fanOut.followers.watchers(as: event.user, of: room)
        endWatches(of: watchers, in: room, &node) { $0.utf8.elementsEqual(event.user.utf8) }
        for member in connections where member.session == node.session {
            // A connection that stays in the room is notified along with the other members.
            if endDelivery(to: event.user, via: member.connection, in: room, &node) {
                node.reply(member.connection, ChatReply(event, in: room))
            }
        }
    }

    /// Ends the delivery to the users whom an installed snapshot has removed. It must come before
    /// anything else of that snapshot reaches the clients.
    mutating func notifyRemovals(before old: ReplicatedState, _ node: inout AgentContext) {
        for id in fanOut.subscribedRooms {
            guard let room = node.state.room(id), room.isPrivate else { continue }
            endWatches(of: fanOut.followers.connections(in: id), in: id, &node) { !room.lists($0) }
            guard let session = node.session else { continue }
            for connection in fanOut.receivers(in: id) {
                let member = MemberConnection(session: session, connection: connection)
                for ended in old.rooms.memberships(of: member)
                where ended.room == id && !room.lists(ended.user)
                    && old.room(id)?.lists(ended.user) == true
                    && !node.state.rooms.isMember(ended.user, of: id, via: member)
                {
                    guard endDelivery(to: ended.user, via: connection, in: id, &node) else {
                        continue
                    }
                    let reply = ChatReply.memberLeft(
                        room: id, user: ended.user, memberCount: room.memberCount, reason: .removed,
                        at: node.wallTime)
                    node.reply(connection, reply)
                }
            }
        }
    }

    /// Ends the watches that depend on the list entry of a removed user.
    private mutating func endWatches(
        of connections: [ConnectionID], in room: UniqueID, _ node: inout AgentContext,
        where isRemoved: (String) -> Bool
    ) {
        for connection in connections {
            guard let watcher = fanOut.followers.watcher(connection, of: room),
                watcher.role != .moderator, watcher.user.map(isRemoved) ?? true
            else { continue }
            fanOut.endWatch(of: connection, in: room)
            node.reply(connection, .watchEnded(room: room))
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
}

extension RoomAuthorizer {
    /// For a request that has been admitted. If that took catching up, the node has done so.
    @inline(__always)  // A call would copy the node.
    init(of connection: ConnectionID, _ node: AgentContext) {
        let access = node.clients.access(of: connection)
        self.init(access, mode: node.configuration.access, isCaughtUp: true)
    }
}

extension RoomCommand {
    /// A client's command with everything that depends on this node or on the caller's token.
    /// Whatever the client has put in those fields is replaced.
    func resolved(for key: String, from connection: ConnectionID, _ node: inout AgentContext)
        -> Self
    {
        let authorizer = RoomAuthorizer(of: connection, node)
        var resolved = self
        resolved.requester = authorizer.decide(self, for: key, in: node.state.rooms).requester
        resolved.origin = Origin()
        (resolved.origin.at, resolved.origin.node) = (node.wallTime, node.configuration.id)
        switch action {
        case .create, .publish: resolved.origin.id = UniqueID(drawing: &node.prng)
        case .deleteRoom:
            resolved.origin.id = UniqueID(drawing: &node.prng)
            resolved.origin.peers = node.configuration.federation.peers
        case .edit, .deleteMessage, .markRead, .addUser, .removeUser, .setRole, .setClosed, .update:
            break
        }
        return resolved
    }
}

extension Room {
    /// Avoids the maps' `==`, which is not specialized: a room can have very many users.
    fileprivate func hasSameUsers(as other: Room) -> Bool {
        users?.map(\.key) == other.users?.map(\.key)
            && roles.elementsEqual(other.roles) { $0.key == $1.key && $0.value == $1.value }
    }
}
