// Chat's part in the admission of a request, in the order in which `Node` asks for it.
// The checks change the request and its `RequestInfo`, and draw ids. The handlers pass a call to
// `federation` or queue a listing.
extension ChatAgent {
    /// Fills in the validity, the cost and the size of a chat request.
    public func describe(_ action: ChatRequest, in info: inout RequestInfo, _ node: AgentContext) {
        info.validationError = action.validationError
        switch action {
        // The cost of a list grows with the number of rooms.
        case .findRooms(let query):
            let limit = query.name == nil ? Int(clamping: query.limit ?? .max) : 1
            info.cost += min(node.state.rooms.table.count, limit, ChatAgent.maximumList) / 100
        case .createRoom(let new):
            info.growth = .full
            guard let users = new.users else { break }
            info.size += (users + new.roles.map(\.user)).reduce(0) { $0 + 100 + $1.utf8.count }
        case .send(let message):
            info.growth = growth(of: message.draft, by: message.user, in: message.room, node)
            info.size += message.draft.payloadBytes
        case .joinRoom: info.growth = .small
        case .editMessage, .markRead: info.growth = .full
        case .deleteMessage, .signal, .leaveRoom, .deleteRoom, .call, .watchRoom, .unwatchRoom,
            .getHistory, .listen, .unlisten:
            break
        }
    }

    /// A retry needs no space. Looking for its original pays only if the state is nearly full.
    private func growth(
        of draft: MessageDraft, by user: String, in room: @autoclosure () -> UniqueID?,
        _ node: AgentContext
    ) -> RequestInfo.Growth {
        guard node.state.byteCount >= Reserve.meteringStart(limit: node.stateLimit),
            let room = room()
        else { return .full }
        return node.state.rooms.original(of: draft, by: user, in: room) == nil ? .full : .none
    }

    /// Completes the room commands and queries of an authorized request with what depends on this node
    /// or on the caller's token, so that applying its entry does not. Keeps `info` in agreement.
    public mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard info.messages.contains(where: { $0.service == Chat.number }),
            info.validationError == nil, case .service(let message, let numbering) = request
        else { return }
        let batch = message.batch
        for (index, original) in info.messages.enumerated() {
            let key = original.key
            if let command = original.roomCommand?.resolved(for: key, from: connection, &node) {
                info.messages[index] = .room(key, command)
                if case .create = command.action { info.createsRoom = true }
                // Moderators can stop a user who has filled the cluster, but not without bounds.
                if case .restrict(_, _?, _) = command.action, info.growth != .full,
                    node.state.rooms.hasManyRestrictions
                {
                    info.growth = .small
                }
                reserveWork(for: info.messages[index], &info, &node)
                if batch == nil, let draft = command.draft, let user = command.requester.user {
                    info.growth = growth(of: draft, by: user, in: UniqueID(key), node)
                }
            } else if var query = original.chatQuery {
                RoomAuthorizer(of: connection, node).resolve(&query, for: key, in: node.state.rooms)
                info.messages[index] = .room(key, query: query)
            }
        }
        let resolved = batch.map { ServiceMessage(Batch(info.messages, key: $0.key)) }
        request = .service(resolved ?? info.messages[0], request: numbering)
    }

    /// Takes a call from another cluster, which has limits of its own. False for other requests.
    public mutating func handleIfExempt(
        _ request: ChatRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        guard case .call(let call, let context) = request else { return false }
        federation.onCall(call, context, from: connection, node.pendingCount + waitingCount, &node)
        return true
    }

    /// Why one of the room commands of a valid request is refused now.
    public func refusal(
        ofCommandsIn info: RequestInfo, from connection: ConnectionID, _ node: AgentContext
    ) -> Rejection? {
        for message in info.messages where message.service == Chat.number {
            guard let command = message.roomCommand,
                let error = refusal(
                    of: command, for: message.key, among: info.messages.count, from: connection,
                    node)
            else { continue }
            return error
        }
        return nil
    }

    /// Lists the rooms that this node knows when there is no leader to confirm that the list is
    /// current.
    public mutating func handleRefused(
        _ info: RequestInfo, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout AgentContext
    ) -> Bool {
        guard refusal == .unavailable, let query = info.chat?.roomQuery, query.isGlobal,
            !node.mayHaveMissedClosing,
            node.clients.pendingLists(of: connection) < ChatAgent.maxPendingLists
        else { return false }
        node.adjustPendingLists(1, of: connection)
        enqueue(RoomLists.Request(connection: connection, query: query, isOutdated: true), &node)
        return true
    }
}

extension AgentContext {
    /// The node is open only because its snapshot says so, and the log may say otherwise. It must
    /// not do anything for a client that would not wait for the log.
    var mayHaveMissedClosing: Bool {
        configuration.followsAccessRecord && configuration.access == .open && session == nil
    }
}
