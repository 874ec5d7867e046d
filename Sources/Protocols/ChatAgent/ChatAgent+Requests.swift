// Turns client requests into commands and reads.
extension ChatAgent {
    /// Handles a request that has passed admission.
    mutating func onRequest(
        _ request: ChatRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) {
        let at = node.wallTime
        switch request {
        case .listRooms, .discoverRooms, .findRooms:
            node.adjustPendingLists(1, of: connection)
            read(request.roomQuery ?? RoomQuery(), for: connection, &node)
        case .createRoom(let name, let creator, let description):
            let creation = RoomCreation(
                id: UniqueID(drawing: &node.prng), name: name, creator: creator,
                description: description, admin: node.configuration.id, at: at)
            submit(.createRoom(creation), for: connection, &node)
        case .joinRoom(let room, let user, let since, let limit):
            let start = DeliveryStart(since: since, limit: limit)
            join(room, as: user, from: start, wantsUpdates: false, for: connection, &node)
        case .joinWithUpdates(let room, let user, let start):
            join(room, as: user, from: start, wantsUpdates: true, for: connection, &node)
        case .leaveRoom(let room, let user):
            submit(
                .leave(room: room, user: user, connection: connection, at: at), for: connection,
                &node)
        case .deleteRoom(let room, let user): delete(room, as: user, for: connection, &node)
        case .sendMessage, .sendMessageWithData, .sendAndMarkRead:
            if let message = request.send { send(message, for: connection, &node) }
        case .createPrivateRoom, .createRoomWithRoles, .editMessage, .deleteMessage, .markRead:
            submitRoomCommand(of: request, for: connection, &node)
        case .watchRoom, .getHistory: catchUp(before: request, for: connection, &node)
        case .unwatchRoom(let room): unwatch(room, for: connection, &node)
        case .signal(let signal), .postSignal(let signal):
            onSignal(signal, of: request, from: connection, &node)
        case .listen(let user), .listenWithPositions(let user):
            fanOut.followers.setListening(
                true, as: TextKey(user), connection, withPositions: request != .listen(user: user))
            inboxes.setListening(false, as: TextKey(user), connection)
            node.reply(connection, .listening(user: user))
        case .listenWithInbox(let user, let withPositions):
            fanOut.followers.setListening(
                true, as: TextKey(user), connection, withPositions: withPositions)
            node.reply(connection, .listening(user: user))
            listenForInbox(of: user, connection, &node)
        case .unlisten(let user):
            inboxes.setListening(false, as: TextKey(user), connection)
            fanOut.followers.setListening(false, as: TextKey(user), connection)
            node.reply(connection, .stoppedListening(user: user))
        case .call: preconditionFailure("a call from another cluster is not a client request")
        }
    }

    private mutating func send(
        _ message: MemberMessage, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        let (room, user, name) = (message.room, message.user, message.clientMessageID)
        if message.data == nil, !message.marksRead, let host = federation.host(of: room, node) {
            return federation.forward(
                room, user, message.content, name, to: host, for: connection, &node)
        }
        var submission = MessageSubmission(
            room: room, user: user, connection: connection, id: UniqueID(drawing: &node.prng),
            content: message.content, clientMessageID: name, at: node.wallTime)
        (submission.data, submission.marksRead) = (message.data, message.marksRead)
        submit(.send(submission), for: connection, &node)
    }

    private mutating func join(
        _ room: UniqueID, as user: String, from start: DeliveryStart, wantsUpdates: Bool,
        for connection: ConnectionID, _ node: inout AgentContext
    ) {
        fanOut.expectMembership(of: connection)
        let at = node.wallTime
        var pending = PendingCommand(
            connection: connection,
            command: .join(room: room, user: user, connection: connection, at: at), start: start,
            wantsUpdates: wantsUpdates)
        pending.isModerator =
            node.state.effectiveVersion.supports(.roomCommands)
            && node.state.rooms.table.read(room, { $0.isPrivate }) != false
            && node.requester(.read, of: room, as: user, connection).role == .moderator
        submit(
            pending.isModerator
                ? .joinAsModerator(room: room, user: user, connection: connection, at: at)
                : pending.command,
            for: pending, by: node.caller(of: connection), &node)
    }

    /// Why a valid request must be refused now, if at all.
    ///
    /// Room and member limits are checked here rather than when the entry is applied, because nodes
    /// may be configured with different limits but must apply the log identically.
    func refusal(
        of request: ChatRequest, from connection: ConnectionID, _ node: AgentContext
    ) -> Rejection? {
        switch request {
        case .createRoom(let name, _, _), .createPrivateRoom(let name, _, _, _),
            .createRoomWithRoles(let name, _, _, _, _):
            return refusal(ofRoom: name, by: node.caller(of: connection), node).map(Rejection.limit)
        case .joinRoom(let room, let user, _, _), .joinWithUpdates(let room, let user, _):
            if fanOut.isExpiring(connection) { return .error(.unavailable) }
            // Joining a room of another cluster copies its history into the state.
            let isNew = node.state.room(room) == nil
            if isNew, node.state.byteCount >= node.stateLimit {
                return .limit(node.storageLimit)
            }
            return node.isFull(room, for: user) ? .limit(.roomMembers) : nil
        case .sendMessageWithData(let room, _, _, _, _), .sendAndMarkRead(let room, _, _, _, _):
            if node.state.rooms.table.read(room, { $0.host != nil }) == true {
                return .error(.invalidState)
            }
            fallthrough
        case .leaveRoom, .sendMessage:
            return fanOut.isExpiring(connection) ? .error(.unavailable) : nil
        case .listRooms, .discoverRooms, .findRooms:
            return node.clients.pendingLists(of: connection) < ChatAgent.maxPendingLists
                ? nil : .limit(.connectionRequests)
        case .editMessage, .deleteMessage, .markRead:
            guard let (key, command) = request.roomCommand else { return nil }
            return refusal(of: command, for: key, among: 1, from: connection, node)
        case .signal(let signal), .postSignal(let signal):
            return node.hasValidActingUser(signal.user, connection) ? nil : .error(.invalidRequest)
        case .listen(let user), .listenWithPositions(let user), .listenWithInbox(let user, _):
            let users = fanOut.followers.listenedUsers(of: connection)
            return users.count < ChatAgent.maxListenedUsers || users.contains(TextKey(user))
                ? nil : .limit(.listenedUsers)
        case .deleteRoom, .call, .watchRoom, .unwatchRoom, .getHistory, .unlisten: return nil
        }
    }

    /// Why a client's command, one of `count` in its request, must be refused, if at all.
    func refusal(
        of command: RoomCommand, for key: String, among count: Int, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? {
        guard !command.needsUser || node.hasValidActingUser(command.requester.user, connection)
        else { return .error(.invalidRequest) }
        switch command.action {
        case .create:
            return count > 1
                ? .error(.invalidRequest)
                : refusal(ofRoom: key, by: node.caller(of: connection), isKeyed: true, node).map(
                    Rejection.limit)
        case .deleteRoom: return count > 1 ? .error(.invalidRequest) : nil
        case .publish, .edit, .deleteMessage, .markRead, .addUser, .removeUser, .setRole,
            .setClosed, .update:
            return nil
        }
    }
}

extension AgentContext {
    /// True if the request or its token names a user that can appear in chat. A token's `sub` may
    /// be any string.
    @inline(__always)  // A call would copy the node.
    fileprivate func hasValidActingUser(_ named: String?, _ connection: ConnectionID) -> Bool {
        authorizer(of: connection).actingUser(named).map(TextRules.isName) ?? false
    }

    /// True if the room has reached its member limit and the user is not a member.
    func isFull(_ room: UniqueID, for user: String) -> Bool {
        let limit = configuration.limits.memberLimit
        guard limit > 0, let room = state.room(room) else { return false }
        // A stranger is refused for another reason, and a moderator is always let in.
        guard !room.isPrivate || room.lists(user) else { return false }
        return room.memberCount >= limit && !room.members.contains(TextKey(user))
    }
}

extension ChatRequest {
    /// The error for a request that is invalid regardless of the state.
    var validationError: RequestError? {
        switch self {
        case .listRooms, .discoverRooms, .call, .unwatchRoom: break
        case .findRooms(let query):
            guard query.invalidFields.isEmpty else { return .invalidRequest }
        case .joinRoom(_, let user, _, _), .joinWithUpdates(_, let user, _), .listen(let user),
            .listenWithPositions(let user), .listenWithInbox(let user, _):
            guard TextRules.isName(user) else { return .invalidRequest }
        case .leaveRoom(_, let user), .unlisten(let user):
            guard TextRules.hasValidNameLength(user) else { return .invalidRequest }
        case .sendMessage, .sendMessageWithData, .sendAndMarkRead:
            // A member's name was validated when it joined.
            guard let send, TextRules.hasValidNameLength(send.user), case let action = send.action,
                action.fieldFault(for: "") == nil
            else { return .invalidRequest }
            guard action.contentFault == nil else { return .invalidContent }
        case .watchRoom(_, let user, _):
            guard user.map(TextRules.hasValidNameLength) ?? true else { return .invalidRequest }
        case .getHistory(_, let user, let range):
            guard range.isValid, user.map(TextRules.hasValidNameLength) ?? true else {
                return .invalidRequest
            }
        case .createRoom, .createPrivateRoom, .createRoomWithRoles, .deleteRoom, .editMessage,
            .deleteMessage, .markRead:
            guard let (key, command) = change, command.hasValidFields(for: key) else {
                return .invalidRequest
            }
            guard command.hasValidContent else { return .invalidContent }
        case .signal(let signal), .postSignal(let signal):
            if signal.fault != nil {
                return signal.hasValidFields ? .invalidContent : .invalidRequest
            }
        }
        return nil
    }
}
