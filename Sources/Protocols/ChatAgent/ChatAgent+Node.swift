// The `ServiceAgent` requirements that the other files do not implement.
extension ChatAgent: ServiceAgent {
    @inline(__always)
    public func deadline(_ node: NodeCore) -> Instant? { federation.wakeAt }

    // MARK: Requests

    /// Calls from other clusters have their own limits.
    public mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool {
        guard case .chat(.call(let call, let context)) = request else { return false }
        federation.onCall(call, context, from: connection, pendingCount, &node)
        return true
    }

    public func requestInfo(of request: ClientRequest, _ node: inout NodeCore) -> RequestInfo? {
        guard case .chat(let request) = request else { return nil }
        var facts = RequestInfo(validationError: request.validationError)
        switch request {
        // The cost of a list grows with the number of rooms.
        case .listRooms, .discoverRooms, .findRooms:
            let query = request.roomQuery
            let limit = query?.name == nil ? Int(clamping: query?.limit ?? .max) : 1
            facts.cost += min(node.state.rooms.table.count, limit, ChatAgent.maximumList) / 100
        case .createRoom: facts.growth = .full
        case .sendMessage: facts.growth = isDuplicateSend(request, node) ? .none : .full
        case .joinRoom: facts.growth = .small
        case .leaveRoom, .deleteRoom, .call: break
        }
        return facts
    }

    /// True if the state is nearly full and already has this message, so the retry needs no space.
    private func isDuplicateSend(_ request: ChatRequest, _ node: NodeCore) -> Bool {
        guard
            node.state.byteCount >= StateLedger.start(limit: node.configuration.limits.stateBytes),
            case .sendMessage(let room, let user, _, let clientMessageID?) = request
        else { return false }
        let keys = node.state.room(room)?.keys
        return keys?.find(user: TextKey(user), clientMessageID: TextKey(clientMessageID)).message
            != nil
    }

    public func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> RequestError? {
        guard case .chat(let request) = request else { return nil }
        if let error = refusal(of: request, from: connection, node) { return error }
        guard case .createRoom(let name, _, _) = request else { return nil }
        return reserveRefusal(ofRoom: name, node)
    }

    /// Lists the rooms that this node knows when there is no leader to confirm that the list is
    /// current.
    public mutating func handleRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool {
        guard refusal == .unavailable, case .chat(let request) = request,
            let query = request.roomQuery, query.isGlobal,
            node.clients.pendingLists(of: connection) < ChatAgent.maxPendingLists
        else { return false }
        node.clients.adjustPendingLists(1, of: connection)
        listKnownRooms(query, for: connection, &node)
        return true
    }

    public mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {
        if case .chat(let request) = request { onRequest(request, from: connection, &node) }
    }

    public var waitingCount: Int { federation.waitingCount + lists.count }

    // MARK: Events

    public mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {
        if case .called(let id, let result) = event { onCalled(id, result, &node) }
    }

    public mutating func onStateEvent(_ event: StateEffect, _ node: inout NodeCore) {
        if let event = event.roomEvent { onRoomEvent(event, &node) }
    }

    // MARK: Inspection

    public func resourceCounts(_ node: NodeCore) -> [(name: StaticString, count: Int)] {
        [
            ("members", fanOut.members.count),
            ("subscriptions", fanOut.subscribedRooms.count),
            ("commands", commandCount),
            ("calls", federation.calls.count),
        ] + node.state.rooms.holdings
    }

    public func digest(into digest: inout Digest) {
        fanOut.digest(into: &digest)
        federation.digest(into: &digest)
        digest.combine(commandCount)
        if lists.count > 0 { digest.combine(lists.count) }
    }

    public func abstractDigest(into digest: inout Digest) {
        for (number, pending) in pendingCommands {
            digest.combine(number)
            digest.combine(pending.since ?? .max)
            pending.connection.digest(into: &digest)
        }
        for (number, _) in federation.pendingCommands { digest.combine(number) }
    }
}
