// A request is refused on arrival if, and only if, a documented rule says so.
extension ChatViews {
    /// Judges a new request, and returns the position of the effect that refuses it, if any.
    mutating func onRequest(
        _ request: ChatRequest, _ position: Int, _ effects: [NodeEffect], _ wall: WallTime,
        _ cursors: [String: PageEnd], _ step: ChatStep
    ) throws(Violation) -> Int? {
        connections[position].noteIdleness(step)
        connections[position].activeAt = (step.now, step.now)
        let isThrottled = connections[position].exceedsRate(request, step)
        let invalid = ChatRules.error(in: request) { cursors[$0] != nil }
        let isOutdated = step.node.pointee.state.clusterVersion < request.minVersion
        let required =
            invalid ?? (isOutdated ? .unavailable : nil)
            ?? limitError(of: request, position, at: step.before, step)
        guard let (effect, error) = refusal(of: request, position, effects, step) else {
            try step.require(
                !isThrottled && required == nil,
                "accepts \(request), which it must refuse with \(required ?? .rateLimited)")
            if case .signal(let signal) = request {
                try onSignal(signal, from: position, effects, step)
            } else {
                add(request, position, wall, step)
            }
            return nil
        }
        // Only the check of the token precedes these two.
        let first = step.isOpen ? isThrottled ? .rateLimited : invalid : nil
        try step.require(
            first.map { $0 == error }
                ?? (error == required || mayRefuse(request, with: error, position, step)),
            "refuses \(request) with \(error); expected: \((first ?? required).map { "\($0)" } ?? "no error")"
        )
        return effect
    }

    /// A refusal is the first thing that the node tells any client in the step.
    private func refusal(
        of request: ChatRequest, _ position: Int, _ effects: [NodeEffect], _ step: ChatStep
    ) -> (effect: Int, error: RequestError)? {
        guard let first = effects.firstIndex(where: \.isForClients),
            case .reply(connections[position].id, let message) = effects[first],
            let error = message.failure, request.isAnswered(by: message)
        else { return nil }
        // The state may answer a read in the same step.
        if request.readsState, [.roomNotFound, .unauthorized, .invalidState].contains(error) {
            return nil
        }
        // An equal request that is already in flight may happen to fail in the same step.
        let hasTwin = connections[position].requests.contains { $0.request == request }
        let mayEnd = step.before != step.after || step.isFederated && error == .outcomeUnknown
        let isOutcome: Bool =
            switch error {
            case .roomNotFound, .notMember, .nameTaken, .alreadyAcknowledged, .outcomeUnknown,
                .messageNotFound, .unauthorized, .invalidState:
                true
            default: false
            }
        return hasTwin && mayEnd && isOutcome ? nil : (first, error)
    }

    private mutating func add(
        _ request: ChatRequest, _ position: Int, _ wall: WallTime, _ step: ChatStep
    ) {
        lastSerial += 1
        var new = Request(
            request: request, serial: lastSerial, arrivedAt: step.now, uptime: uptime,
            since: step.now, index: step.before, committed: step.model.index, walls: [wall])
        switch request.basic {
        case .listRooms, .discoverRooms, .findRooms:
            new.wasUnavailable = step.isUnavailable
            let leave = connections[position].requests.last {
                if case .leaveRoom = $0.request { true } else { false }
            }
            new.waitsForLeave = leave != nil
            if leave?.hasTwin == false, !new.wasUnavailable { new.follows = leave?.serial }
        case .joinRoom(_, let user, _, _) where !connections[position].users.contains(TextKey(user)):
            connections[position].users.append(TextKey(user))
        case .sendMessage(let room, _, _, _) where step.isFederated:
            guard let host = step.model.room(room, at: step.before)?.host else { break }
            new.isForwarded = true
            calls[0].forward(request, of: connections[position].id, to: host, step)
        default: break
        }
        for number in connections[position].requests.indices
        where connections[position].requests[number].request == request {
            let twin = connections[position].requests[number]
            (new.since, new.index) = (min(new.since, twin.since), min(new.index, twin.index))
            new.committed = min(new.committed, twin.committed)
            new.wasUnavailable = new.wasUnavailable || twin.wasUnavailable
            new.walls = twin.walls + [wall]
            new.hasTwin = true
            connections[position].requests[number].walls = new.walls
            connections[position].requests[number].wasUnavailable = new.wasUnavailable
            connections[position].requests[number].hasTwin = true
        }
        connections[position].requests.append(new)
    }

    /// The limit that certainly keeps the node from accepting a valid request.
    func limitError(
        of request: ChatRequest, _ position: Int, at index: LogIndex, _ step: ChatStep
    ) -> RequestError? {
        let isFull = step.usedBytes.map { $0 >= step.limits.stateBytes } ?? false
        switch request.basic {
        case .listRooms, .discoverRooms, .findRooms:
            let lists = connections[position].requests.count { $0.request.roomQuery != nil }
            // An unavailable node answers with an outdated list while fewer are pending.
            return lists >= 8 ? .overloaded : nil
        case .createRoom(let name, _, _):
            if isFull { return .stateFull }
            let limit = step.limits.roomLimit
            guard limit > 0, step.model.rooms(at: index).count >= limit else { return nil }
            return step.model.room(named: name, at: index) == nil ? .roomLimit : nil
        case .joinRoom(let room, let user, _, _):
            if isFull, step.isOpen, step.model.room(room, at: index) == nil { return .stateFull }
            return step.isFull(room, for: user, at: index) ? .roomFull : nil
        case .sendMessage(let room, let user, _, _):
            if isFull, step.isOpen, isRetry(request, step) == false { return .stateFull }
            guard step.isFederated, let mirror = step.model.room(room, at: index),
                let host = mirror.host
            else { return nil }
            // Data and read positions do not cross to another cluster.
            if request != request.basic { return .invalidState }
            let id = connections[position].id
            guard mirror.hasSeat(id, as: user) else { return .notMember }
            if step.model.federation.peer(host, at: index)?.isAway == true { return .unavailable }
            return calls[0].forwards.count { $0.connection == id } >= 64 ? .overloaded : nil
        case .editMessage: return isFull ? .stateFull : nil
        case .markRead(_, let user, _):
            if isFull { return .stateFull }
            return user ?? connections[position].access?.user == nil ? .invalidRequest : nil
        case .signal(let signal):
            return signal.user ?? connections[position].access?.user == nil ? .invalidRequest : nil
        default: return nil
        }
    }

    /// Whether the room remembers the message's ID; nil if the node lags, so that this is unknown.
    private func isRetry(_ request: ChatRequest, _ step: ChatStep) -> Bool? {
        guard case .sendMessage(let room, let user, _, let id?) = request.basic else {
            return false
        }
        guard step.before == step.model.index else { return nil }
        guard let number = step.model.find(room) else { return false }
        return step.model.records[number].messageIDs[MessageIDModel.key(user, id)] != nil
    }

    /// True if the node's condition allows this refusal.
    func mayRefuse(
        _ request: ChatRequest, with error: RequestError, _ position: Int, _ step: ChatStep
    ) -> Bool {
        switch error {
        // The `access` and `isolation` checkers judge tokens and the shares of callers.
        case .unauthenticated, .forbidden: return !step.isOpen
        case .rateLimited:
            return !step.isOpen
                && step.limits.throttlesClients
        case .overloaded: return !step.isOpen || step.isBusy
        case .unavailable:
            return step.isUnavailable
                || request.needsMembership && connections[position].mayBeExpiring
        case .roomLimit:
            guard !step.isOpen, case .createRoom(let name, _, _) = request.basic else {
                return false
            }
            let limit = step.limits.roomLimit
            return limit > 0 && step.model.rooms(at: step.before).count >= limit - limit / 10
                && step.model.room(named: name, at: step.before) == nil
        case .stateFull:
            let limit = step.limits.stateBytes
            // A caller may be refused if one such request on every node could reach into the last
            // tenth of the limit.
            let size = ClientRequest.chat(request).encoded().count + 4_096
            let reach = size * step.node.pointee.state.members.count + limit / 10
            guard let used = step.usedBytes else { return true }
            switch request.basic {
            case .createRoom, .joinRoom, .editMessage, .markRead:
                return !step.isOpen && used + reach >= limit
            case .sendMessage where step.isOpen:
                return used >= limit && isRetry(request, step) != true
            case .sendMessage: return used + reach >= limit
            default: return false
            }
        default: return false
        }
    }
}

extension ChatViews.Connection {
    /// Charges a request to the token bucket of `RATE_LIMIT`. Returns true if the bucket is empty.
    fileprivate mutating func exceedsRate(_ request: ChatRequest, _ step: ChatStep) -> Bool {
        guard step.limits.rateLimit > 0, step.isOpen else { return false }
        let token = Interval.seconds(1) / Int64(step.limits.rateLimit)
        let fullAt = max(bucketFullAt ?? step.now, step.now)
        guard fullAt - step.now + token <= token * Int64(max(step.limits.rateBurst, 1)) else {
            return true
        }
        // A list costs another token for each hundred rooms.
        var rooms = 0
        if let query = request.roomQuery, query.name == nil {
            rooms = min(step.model.rooms(at: step.before).count, Int(clamping: query.limit ?? .max))
        }
        bucketFullAt = fullAt + token * Int64(1 + rooms / 100)
        return false
    }
}
