// Turns client requests into commands and reads.
extension ChatAgent {
    /// Handles a request that has passed admission.
    package mutating func onRequest(
        _ action: ChatRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        let at = node.wallTime
        switch action {
        case .findRooms:
            node.adjustPendingLists(1, of: connection)
            readList(action, for: connection, &node)
        case .createRoom(let new) where new.users == nil:
            let creation = RoomCreation(
                id: UniqueID(drawing: &node.prng), name: new.name, creator: new.creator,
                description: new.description, admin: node.configuration.id, at: at)
            submit(.createRoom(creation), for: connection, &node)
        case .joinRoom(let room, let user, let start, let wantsUpdates):
            join(room, as: user, from: start, wantsUpdates: wantsUpdates, for: connection, &node)
        case .leaveRoom(let room, let user):
            submit(
                .leave(room: room, user: user, connection: connection, at: at), for: connection,
                &node)
        case .deleteRoom(let room, let user): delete(room, as: user, for: connection, &node)
        case .send(let message): submit(message, &info, for: connection, &node)
        case .createRoom, .editMessage, .deleteMessage, .markRead:
            submitRoomCommand(of: action, &info, for: connection, &node)
        case .watchRoom, .getHistory: catchUp(before: action, for: connection, &node)
        case .unwatchRoom(let room): unwatch(room, for: connection, &node)
        case .signal(let signal, _): onSignal(signal, of: action, from: connection, &node)
        case .listen(let user, let withPositions, let withInbox):
            fanOut.followers.setListening(
                true, as: TextKey(user), connection, withPositions: withPositions)
            node.reply(connection, .listening(user: user))
            if withInbox {
                listenForInbox(of: user, connection, &node)
            } else {
                inboxes.setListening(false, as: TextKey(user), connection)
            }
        case .unlisten(let user):
            inboxes.setListening(false, as: TextKey(user), connection)
            fanOut.followers.setListening(false, as: TextKey(user), connection)
            node.reply(connection, .stoppedListening(user: user))
        case .call: preconditionFailure("a call from another cluster is not a client request")
        }
    }

    /// Submits a member's message, which the node answers without the agent.
    private mutating func submit(
        _ message: MemberMessage, _ info: inout RequestInfo, for connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        if message.draft.isPlain, let host = federation.host(of: message.room, node) {
            return federation.forward(message, to: host, for: connection, &node)
        }
        let submission = MessageSubmission(
            room: message.room, user: message.user, connection: connection,
            id: UniqueID(drawing: &node.prng), draft: message.draft, at: node.wallTime)
        // Only messages share an entry: the other answers describe the state right after them.
        info.claims = EntryClaims()
        reserveWork(bytes: message.draft.payloadBytes, in: message.room, &info, &node)
        node.submit(
            .chat(.send(submission)), info, for: connection, replyForm: .message(message.reference))
    }

    /// Submits a `RoomCommand`, which the node then treats like one from HTTP.
    private mutating func submitRoomCommand(
        of action: ChatRequest, _ info: inout RequestInfo, for connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard let (key, command) = action.roomCommand else {
            preconditionFailure("\(action) is not a room command")
        }
        let message = ServiceMessage.room(key, command.resolved(for: key, from: connection, &node))
        if case .create = command.action { info.createsRoom = true }
        reserveWork(for: message, &info, &node)
        node.submit(.service(message), info, for: connection, replyForm: .chat(action))
    }

    private mutating func join(
        _ room: UniqueID, as user: String, from start: DeliveryStart, wantsUpdates: Bool,
        for connection: ConnectionID, _ node: inout AgentContext
    ) {
        fanOut.expectMembership(of: connection)
        let at = node.wallTime
        var pending = PendingChange(
            connection: connection,
            command: .join(room: room, user: user, connection: connection, at: at), start: start,
            wantsUpdates: wantsUpdates)
        pending.isModerator =
            node.state.rooms.table.read(room, { $0.isPrivate }) != false
            && RoomAuthorizer(of: connection, node)
                .decide(.read, of: room, as: user, in: node.state.rooms).requester.role
                == .moderator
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
    package func refusal(
        of action: ChatRequest, from connection: ConnectionID, _ node: AgentContext
    ) -> Rejection? {
        switch action {
        case .joinRoom(let room, let user, _, _):
            if fanOut.isExpiring(connection) { return .error(.unavailable) }
            if let rejection = refusal(ofGuestName: user, from: connection, node) {
                return rejection
            }
            // Joining a room of another cluster copies its history into the state.
            let isNew = node.state.room(room) == nil
            if isNew, node.state.byteCount >= node.stateLimit {
                return .limit(node.storageLimit)
            }
            let limit = node.configuration.limits.memberLimit
            return node.state.rooms.isFull(room, for: user, limit: limit)
                ? .limit(.roomMembers) : nil
        case .send(let message)
        where !message.draft.isPlain
            && node.state.rooms.table.read(message.room, { $0.host != nil }) == true:
            return .explained(.invalidState, FailureCause(.foreignRoom))
        case .send, .leaveRoom: return fanOut.isExpiring(connection) ? .error(.unavailable) : nil
        case .findRooms:
            return node.clients.pendingLists(of: connection) < ChatAgent.maxPendingLists
                ? nil : .limit(.connectionRequests)
        case .createRoom, .deleteRoom, .editMessage, .deleteMessage, .markRead:
            guard let (key, command) = action.change else { return nil }
            return refusal(of: command, for: key, among: 1, from: connection, node)
        case .signal(let signal, _):
            if node.mayHaveMissedClosing { return .error(.unavailable) }
            return RoomAuthorizer(of: connection, node).refusal(ofActingUser: signal.user)
                ?? refusal(ofGuestName: signal.user, from: connection, node)
        case .listen(let user, _, _):
            let users = fanOut.followers.listenedUsers(of: connection)
            return users.count < ChatRequest.maxListenedUsers || users.contains(TextKey(user))
                ? nil : .limit(.listenedUsers)
        case .call, .watchRoom, .unwatchRoom, .getHistory, .unlisten: return nil
        }
    }

    /// Why a client's command, one of `count` in its request, must be refused, if at all.
    func refusal(
        of command: RoomCommand, for key: String, among count: Int, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? {
        if command.needsUser,
            let rejection = RoomAuthorizer(of: connection, node)
                .refusal(ofActingUser: command.requester.user)
        {
            return rejection
        }
        if let rejection = refusal(ofGuestName: command.requester.user, from: connection, node) {
            return rejection
        }
        switch command.action {
        case .create where count > 1, .deleteRoom where count > 1: return .error(.invalidRequest)
        case .create: return refusal(ofRoom: key, by: node.caller(of: connection), node)
        case .subscribe(let user):
            let isFull = UniqueID(key).map { node.state.rooms.isInboxFull(of: user, for: $0) }
            return isFull == true ? .limit(.subscriptions) : nil
        default: return nil
        }
    }
}

extension ChatRequest {
    /// The error for a request that is invalid regardless of the state.
    var validationError: RequestError? {
        switch self {
        case .call, .unwatchRoom: break
        case .findRooms(let query):
            guard query.invalidFields.isEmpty else { return .invalidRequest }
        case .joinRoom(_, let user, _, _), .listen(let user, _, _):
            guard TextRules.isName(user) else { return .invalidRequest }
        case .leaveRoom(_, let user), .unlisten(let user):
            guard TextRules.hasValidNameLength(user) else { return .invalidRequest }
        case .send(let message):
            // A member's name was validated when it joined.
            guard TextRules.hasValidNameLength(message.user), message.draft.fieldFault == nil
            else { return .invalidRequest }
            guard message.draft.contentFault == nil else { return .invalidContent }
        case .watchRoom(_, let user, _):
            guard user.map(TextRules.hasValidNameLength) ?? true else { return .invalidRequest }
        case .getHistory(_, let user, let range):
            guard range.isValid, user.map(TextRules.hasValidNameLength) ?? true else {
                return .invalidRequest
            }
        case .createRoom, .deleteRoom, .editMessage, .deleteMessage, .markRead:
            guard let (key, command) = change, command.hasValidFields(for: key) else {
                return .invalidRequest
            }
            guard command.hasValidContent else { return .invalidContent }
        case .signal(let signal, _):
            if signal.fault != nil {
                return signal.hasValidFields ? .invalidContent : .invalidRequest
            }
        }
        return nil
    }
}
