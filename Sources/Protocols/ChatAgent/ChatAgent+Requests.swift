// Turns client requests into commands and reads.
extension ChatAgent {
    /// Handles a request that has passed admission.
    mutating func onRequest(
        _ request: ChatRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {
        let at = node.wallTime
        switch request {
        case .listRooms, .discoverRooms, .findRooms:
            node.clients.adjustPendingLists(1, of: connection)
            read(request.roomQuery ?? RoomQuery(), for: connection, &node)
        case .createRoom(let name, let creator, let description):
            let creation = RoomCreation(
                id: UniqueID(drawing: &node.prng), name: name, creator: creator,
                description: description, admin: node.configuration.id, at: at)
            submit(.createRoom(creation), for: connection, &node)
        case .joinRoom(let room, let user, let since, let limit):
            fanOut.expectMembership(of: connection)
            submit(
                .join(room: room, user: user, connection: connection, at: at), since: since,
                limit: limit, for: connection, &node)
        case .leaveRoom(let room, let user):
            submit(
                .leave(room: room, user: user, connection: connection, at: at), for: connection,
                &node)
        case .deleteRoom(let room, let user): delete(room, as: user, for: connection, &node)
        case .sendMessage(let room, let user, let content, let name):
            if let host = federation.host(of: room, node) {
                return federation.forward(
                    room, user, content, name, to: host, for: connection, &node)
            }
            let submission = MessageSubmission(
                room: room, user: user, connection: connection,
                id: UniqueID(drawing: &node.prng), content: content, clientMessageID: name, at: at)
            submit(.send(submission), for: connection, &node)
        case .call: preconditionFailure("a call from another cluster is not a client request")
        }
    }

    /// Why a valid request must be refused now, if at all.
    ///
    /// Room and member limits are checked here rather than when the entry is applied, because nodes
    /// may be configured with different limits but must apply the log identically.
    func refusal(
        of request: ChatRequest, from connection: ConnectionID, _ node: NodeCore
    ) -> RequestError? {
        let limits = node.configuration.limits
        switch request {
        case .createRoom(let name, _, _):
            guard limits.roomLimit > 0, node.state.rooms.table.count >= limits.roomLimit,
                node.state.rooms.room(named: name) == nil
            else { return nil }
            return .roomLimit
        case .joinRoom(let room, let user, _, _):
            if fanOut.isExpiring(connection) { return .unavailable }
            // Joining a room of another cluster copies its history into the state.
            let isNew = node.state.room(room) == nil
            if isNew, node.state.byteCount >= limits.stateBytes { return .stateFull }
            return node.isFull(room, for: user) ? .roomFull : nil
        case .leaveRoom, .sendMessage: return fanOut.isExpiring(connection) ? .unavailable : nil
        case .listRooms, .discoverRooms, .findRooms:
            return node.clients.pendingLists(of: connection) < ChatAgent.maxPendingLists
                ? nil : .overloaded
        case .deleteRoom, .call: return nil
        }
    }
}

extension NodeCore {
    /// True if the room has reached its member limit and the user is not a member.
    func isFull(_ room: UniqueID, for user: String) -> Bool {
        let limit = configuration.limits.memberLimit
        guard limit > 0, let room = state.room(room) else { return false }
        return room.memberCount >= limit && !room.members.contains(TextKey(user))
    }
}

extension ChatRequest {
    /// The error for a request that is invalid regardless of the state.
    var validationError: RequestError? {
        switch self {
        case .listRooms, .discoverRooms, .call: break
        case .findRooms(let query):
            guard query.invalidFields.isEmpty else { return .invalidRequest }
        case .createRoom(let name, let creator, let description):
            guard TextRules.isName(name), TextRules.isName(creator),
                TextRules.isDescription(description)
            else { return .invalidRequest }
        case .joinRoom(_, let user, _, _):
            guard TextRules.isName(user) else { return .invalidRequest }
        case .leaveRoom(_, let user), .deleteRoom(_, let user):
            guard TextRules.hasValidNameLength(user) else { return .invalidRequest }
        case .sendMessage(_, let user, let content, let name):
            guard TextRules.hasValidNameLength(user), name.map(TextRules.hasValidNameLength) ?? true
            else {
                return .invalidRequest
            }
            guard TextRules.fitsContentLimit(content), TextRules.isContent(content) else {
                return .invalidContent
            }
        }
        return nil
    }
}
