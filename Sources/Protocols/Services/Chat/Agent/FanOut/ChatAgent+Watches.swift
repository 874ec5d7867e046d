/// Requests that need no membership: history pages and watches.
/// Changes `reads`, and the watches and subscriptions in `fanOut`.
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
        node.explain(error, of: RoomUse(pending.request), to: pending.connection)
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
            of: room, as: requester.user, from: start, wantsUpdates: true, to: connection,
            ChatReply.watching, &node)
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
}

extension RoomAuthorizer {
    /// For a request that has been admitted. If that took catching up, the node has done so.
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
        resolved.origin.at = node.wallTime
        resolved.origin.node = node.configuration.id
        switch action {
        case .create, .publish: resolved.origin.id = UniqueID(drawing: &node.prng)
        case .deleteRoom:
            resolved.origin.id = UniqueID(drawing: &node.prng)
            resolved.origin.peers = node.configuration.federation.peers
            resolved.origin.onlyIfPersonal = authorizer.deletesOnlyPersonalRooms(
                resolved.requester, atVersion: node.state.effectiveVersion)
        case .edit, .deleteMessage, .markRead, .addUser, .removeUser, .setRole, .setClosed, .update,
            .subscribe, .unsubscribe, .restrict:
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
