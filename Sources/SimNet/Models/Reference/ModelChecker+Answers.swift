// Each request gets exactly one answer, of the right kind and with correct content.
extension ModelChecker {
    /// Checks a message that a node sends to one connection.
    mutating func answer(
        _ message: ServerMessage, to connection: inout Connection, _ step: inout Step,
        _ node: UnsafePointer<Node>
    ) throws(Violation) {
        exercised += 1
        switch message {
        case .chat(.newMessage(let room, let logged)):
            try compare(logged, in: room, step)
            try step.require(
                connection.views.contains(where: { $0.room == room }),
                "\(connection.id) gets history of a room that it is not in")
            return
        case .chat(.memberLeft(let room, let user, let count, .inactive, _)):
            return try checkIdleRemoval(user, from: room, count, &connection, step)
        // `ImageClient` verifies images itself.
        case .images: return
        default: break
        }
        guard
            let index = connection.pendingRequests.firstIndex(where: { $0.isAnswered(by: message) })
        else { throw step.violation("\(message) answers no pending request of \(connection.id)") }
        let pending = connection.pendingRequests[index]
        if case .chat(.deletionBegun(_, let transaction?, _)) = message {
            connection.pendingRequests[index].transaction = transaction
            connection.deletions.append(transaction)
        } else {
            connection.pendingRequests.remove(at: index)
        }
        try checkServiceReply(message, to: pending, step)
        let isCorrect: Bool
        switch message {
        case .chat(.joined(let reply)):
            isCorrect = isValid(reply, pending, connection.id, step, node)
            join(reply, pending, &connection)
            step.hasJoined = true
        case .chat(.left(let room, let user)):
            isCorrect = !isMember(connection.id, user, room, throughout: step)
            leave(room, user, &connection)
        default:
            if let error = message.failure {
                isCorrect = isValid(error, pending, connection.id, step, node)
            } else {
                isCorrect = isValid(message, pending, step)
            }
        }
        try step.require(isCorrect, "\(message) contradicts the model; request: \(pending.request)")
    }

    /// A node must answer each request in time, if only with an error.
    func checkTimeouts(
        _ clients: ClientViews, _ step: Step, _ timeout: Interval, _ now: Instant
    ) throws(Violation) {
        // The node's clock may run slow by a few percent.
        let limit = timeout + timeout / 16
        for connection in clients.connections {
            // A deletion in progress may take arbitrarily long.
            for pending in connection.pendingRequests
            where !pending.isSuperseded && pending.transaction == nil {
                // A blocking request is answered when its wait ends. Add two timeouts: the wait
                // starts with a log entry, and a late answer is confirmed again.
                let maxWait = pending.maxWait
                let waits = maxWait > .zero ? limit * 2 + maxWait + maxWait / 16 : .zero
                try step.require(
                    now - pending.startedAt <= limit + waits,
                    "\(connection.id) has no answer to \(pending.request) after "
                        + "\((now - pending.startedAt).milliseconds) ms")
            }
        }
    }

    // MARK: Members

    private func join(_ reply: JoinReply, _ pending: PendingRequest, _ connection: inout Connection)
    {
        guard case .chat(.joinRoom(let room, let user, _, _)) = pending.request else { return }
        var view = View(room: room, users: [], members: [])
        if let index = connection.views.firstIndex(where: { $0.room == room }) {
            view = connection.views.remove(at: index)
        }
        if !view.users.contains(user) { view.users.append(user) }
        view.members = reply.members
        connection.views.append(view)
    }

    private func leave(_ room: UniqueID, _ user: String, _ connection: inout Connection) {
        guard let index = connection.views.firstIndex(where: { $0.room == room }) else { return }
        connection.views[index].users.removeAll { $0 == user }
        if connection.views[index].users.isEmpty { connection.views.remove(at: index) }
    }

    /// Checks the notice that a client was removed from a room for inactivity.
    private func checkIdleRemoval(
        _ user: String, from room: UniqueID, _ count: Int, _ connection: inout Connection,
        _ step: Step
    ) throws(Violation) {
        let isKnown = connection.views.contains { $0.room == room && $0.users.contains(user) }
        let counts = model.room(room, in: step.entries).map { members(of: $0, step) } ?? [0]
        try step.require(
            isKnown && !isMember(connection.id, user, room, throughout: step)
                && counts.contains(count),
            "\(connection.id) is told that \(user) was idle in room \(room), which \(count) are"
                + " in, which contradicts the model")
        leave(room, user, &connection)
    }

    /// True if the connection's user is a member throughout the step.
    private func isMember(
        _ connection: ConnectionID, _ user: String, _ room: UniqueID, throughout step: Step
    ) -> Bool {
        guard let room = model.room(room, in: step.entries) else { return false }
        let membership = model.rooms[room].membership(
            of: connection, as: user, at: step.entries.lowerBound)
        return membership.map { $0.to > step.entries.upperBound } ?? false
    }

    /// The member count after each entry that the answer may be based on.
    private func members(of room: Int, _ step: Step) -> [Int] {
        var counts = [model.rooms[room].members(at: step.entries.lowerBound).count]
        for change in model.rooms[room].changes where step.entries.contains(change.index) {
            counts.append(change.members.count)
        }
        return counts
    }

    // MARK: Content of answers

    private func isValid(
        _ reply: JoinReply, _ pending: PendingRequest, _ connection: ConnectionID, _ step: Step,
        _ node: UnsafePointer<Node>
    ) -> Bool {
        guard case .chat(.joinRoom(let id, let user, let since, let limit)) = pending.request,
            let room = model.room(id, in: step.entries), matchesModel(reply.room, step),
            reply.members.count == reply.room.memberCount, reply.members.contains(user),
            let membership = model.rooms[room].membership(
                of: connection, as: user, at: step.entries.upperBound),
            membership.to > step.entries.lowerBound
        else { return false }
        func firstWanted(_ last: UInt64) -> UInt64 {
            let first = min(since ?? 0, last) + 1
            guard let limit, limit < last else { return first }
            return max(first, last - limit + 1)
        }
        let earliest = firstWanted(model.rooms[room].lastSequence(at: step.entries.lowerBound))
        let latest = firstWanted(model.rooms[room].lastSequence(at: step.entries.upperBound))
        let firstRetained = node.pointee.state.firstSequence(in: id) ?? .max
        guard reply.historyFrom >= earliest, reply.historyFrom <= max(latest, firstRetained) else {
            return false
        }
        // Messages that were applied after the join in the same step do not count.
        return reply.historyComplete ? reply.historyFrom <= latest : reply.historyFrom > earliest
    }

    /// True if the summary describes the room as the model does.
    private func matchesModel(_ summary: RoomSummary, _ step: Step) -> Bool {
        guard let number = model.room(summary.id, in: step.entries), summary.address == nil else {
            return false
        }
        let room = model.rooms[number]
        // The room may have changed more than once in this step.
        let indexes =
            [step.entries.lowerBound]
            + model.liveNodes.map(\.from).filter { step.entries.contains($0) }
        let admins = indexes.map { RoomAdmin.node(model.admin(of: room, at: $0)) }
        return summary.name == room.creation.name
            && summary.creator == room.creation.creator
            && summary.description == room.creation.description
            && members(of: number, step).contains(summary.memberCount)
            && (admins.contains(summary.admin) || step.didInstallSnapshot)
    }

    private mutating func isValid(
        _ message: ServerMessage, _ pending: PendingRequest, _ step: Step
    ) -> Bool {
        let end = step.entries.upperBound
        switch (message, pending.request) {
        case (.chat(.roomsList(let list)), .chat(.findRooms(let query))):
            return isPage(list, next: nil, query, step)
        case (.chat(.roomsPage(let list, let next)), .chat(.findRooms(let query))):
            return isPage(list, next: next, query, step)
        case (.chat(.roomsList(let list)), _): return isList(list, of: step.id, step)
        case (.chat(.globalRoomsList(let list, let reach)), _):
            return reach.isOld || reach == Reach() && isList(list, of: nil, step)
        case (
            .chat(.roomCreated(let summary, let at, let members)),
            .chat(.createRoom(_, let by, let description))
        ):
            guard matchesModel(summary, step), let number = model.room(summary.id, in: step.entries)
            else {
                return false
            }
            let creation = model.rooms[number].creation
            return creation.creator == by && creation.description == description
                && at == creation.at
                && isNear(at, pending.wall) && members.count == summary.memberCount
        case (
            .chat(.messageSent(let id, let message, let sequence, let at, let name)),
            .chat(.sendMessage(_, let user, let content, _))
        ):
            guard let room = model.room(id, in: step.entries), sequence > 0,
                sequence <= model.rooms[room].lastSequence(at: end)
            else { return false }
            let logged = model.rooms[room].messages[Int(sequence) - 1]
            let times = name.flatMap { sendTimes[$0] } ?? [pending.wall]
            return logged.message.id == message && logged.message.at == at && logged.name == name
                && logged.message.user == user && logged.message.content == content
                && times.contains { isNear(at, $0) }
        case (.sessionOpened(let session), _):
            let wasIssued = issuedSessions.contains(session)
            issuedSessions.append(session)
            return !wasIssued && session.rawValue <= end.rawValue
                && session.rawValue > step.entries.lowerBound.rawValue
        case (.answered(let answer), _):
            return isValidServiceAnswer(answer, pending, step.timing, step)
        case (.chat(.deletionBegun), _): return true
        case (.chat(.deletionDone(let room, let transaction)), _):
            return model.isMissing(room, in: step.entries)
                && model.rooms.contains {
                    $0.creation.id == room && $0.deletion?.transaction == transaction
                }
        default: return false
        }
    }

    /// True if the list contains, in order, all rooms or all those that `admin` administers.
    private func isList(_ list: [RoomSummary], of admin: NodeID?, _ step: Step) -> Bool {
        let end = step.entries.upperBound
        let now = Step(id: step.id, entries: end...end, didInstallSnapshot: false)
        let rooms = model.rooms(at: end).filter {
            admin == nil || model.admin(of: $0, at: end) == admin
        }
        // In the order of creation.
        return list.map(\.id) == rooms.map(\.creation.id)
            && list.allSatisfy { matchesModel($0, now) }
    }

    /// True if the page continues where the previous one ended, and has a cursor exactly if more
    /// rooms follow.
    private mutating func isPage(
        _ list: [RoomSummary], next: String?, _ query: RoomQuery, _ step: Step
    ) -> Bool {
        let end = step.entries.upperBound
        let now = Step(id: step.id, entries: end...end, didInstallSnapshot: false)
        let start = query.after.flatMap { pageEnds[$0] } ?? .zero
        let rooms = model.rooms(at: end).filter { room in
            room.createdIndex > start
                && (query.name.map { $0 == room.creation.name }
                    ?? (model.admin(of: room, at: end) == step.id))
        }
        let page = rooms.prefix(Int(clamping: query.limit ?? .max))
        if let next { pageEnds[next] = page.last?.createdIndex }
        return list.map(\.id) == page.map(\.creation.id)
            && list.allSatisfy { matchesModel($0, now) }
            && (next != nil) == (page.count < rooms.count)
    }

    /// A node samples its wall clock only occasionally and extrapolates, so small differences are
    /// allowed.
    private func isNear(_ a: WallTime, _ b: WallTime) -> Bool {
        abs(a.milliseconds - b.milliseconds) <= 10
    }

    /// True if the error is justified.
    private func isValid(
        _ error: RequestError, _ pending: PendingRequest, _ connection: ConnectionID, _ step: Step,
        _ node: UnsafePointer<Node>
    ) -> Bool {
        let limits = node.pointee.configuration.limits
        switch (error, pending.request) {
        case (.nameTaken, .chat(.createRoom(let name, _, _))):
            return model.rooms.contains {
                $0.creation.name == name && $0.createdIndex <= step.entries.upperBound
                    && $0.deletedIndex > step.entries.lowerBound
            }
        case (.notMember, .chat(.leaveRoom(let room, let user))),
            (.notMember, .chat(.sendMessage(let room, let user, _, _))):
            return model.room(room, in: step.entries) != nil
                && !isMember(connection, user, room, throughout: step)
        case (.roomNotFound, .chat(.joinRoom(let room, _, _, _))),
            (.roomNotFound, .chat(.leaveRoom(let room, _))),
            (.roomNotFound, .chat(.sendMessage(let room, _, _, _))),
            (.roomNotFound, .chat(.deleteRoom(let room, _))):
            return model.isMissing(room, in: step.entries)
        case (.unauthorized, .chat(.deleteRoom(let room, let user))):
            return model.room(room, in: step.entries).map {
                model.rooms[$0].creation.creator != user
            } ?? false
        // A token may expire just before its connection closes. No client exceeds its token's
        // permissions.
        // `AccessChecker` judges these.
        case (.unauthenticated, _), (.forbidden, _):
            return node.pointee.configuration.access == .closed
        case (.majorityAtRisk, .service(let message, _)): return message.service == Members.number
        case (.nameTaken, _), (.notMember, _), (.roomNotFound, _), (.unauthorized, _),
            (.invalidState, _), (.deletionFailed, _), (.majorityAtRisk, _):
            return false
        case (.sessionExpired, .service(_, let numbering?)):
            return numbering.session.rawValue <= model.index.rawValue
                && !model.sessions.contains { $0.id == numbering.session }
        case (.sessionExpired, _): return true
        case (.invalidContent, .chat(.sendMessage(_, _, let content, _))):
            return content.unicodeScalars.count > TextRules.maximumContent
                || content.allSatisfy { $0.isWhitespace || $0.isASCII && $0 < " " }
        case (.invalidContent, _): return false
        // The `images` checker judges the quota.
        case (.stateFull, .service(let message, _))
        where limits.imageQuota > 0 && message.command(to: Images.self)?.newImage != nil:
            return true
        case (.stateFull, _):
            // Later entries of the same step may have freed some space.
            let used = node.pointee.state.byteCount + 4_096
            guard node.pointee.configuration.access == .closed else {
                return used >= limits.stateBytes
            }
            // A caller may be refused if one such request on every node could reach into the last
            // tenth of the budget.
            let size = pending.request.encoded().count + 4_096
            return used + size * node.pointee.state.members.count >= limits.stateBytes / 10 * 9
        case (.rateLimited, _):
            return limits.rateLimit | limits.callerRate | limits.callerConnections > 0
        case (.roomLimit, .chat(.createRoom)):
            let isClosed = node.pointee.configuration.access == .closed
            let limit = isClosed ? Reserve.start(limit: limits.roomLimit) : limits.roomLimit
            return limit > 0 && model.rooms(at: step.entries.lowerBound).count >= limit
        case (.roomFull, .chat(.joinRoom(let room, _, _, _))):
            return limits.memberLimit > 0
                && model.room(room, in: step.entries).map {
                    (members(of: $0, step).max() ?? 0) >= limits.memberLimit
                } ?? false
        case (.roomLimit, _), (.roomFull, _): return false
        case (.overloaded, .service):
            // The requests in flight on all nodes together might reach into the state's reserve.
            let inFlight = node.pointee.pendingBytes + pending.request.encoded().count + 4_096
            if node.pointee.configuration.access == .closed, node.pointee.pendingBytes > 0,
                node.pointee.state.byteCount + inFlight * node.pointee.state.members.count
                    >= limits.stateBytes / 10 * 9
            {
                return true
            }
            // Entries of the same step may have freed some capacity.
            return node.withNode { $0.pendingCount } * 2 + 8 >= limits.pendingRequests
                || node.pointee.pendingBytes * 2 + 4_096 >= limits.pendingBytes
                || node.pointee.waitingBytes * 2 + 4_096 >= limits.pendingBytes
        case (.invalidRequest, .service(let message, _)):
            return message.service == Members.number
                || RequestRules.isValid(pending.request) == false
        case (.invalidRequest, _), (.unavailable, _), (.outcomeUnknown, _),
            (.overloaded, _), (.alreadyAcknowledged, _):
            return true
        }
    }
}

extension ModelChecker.PendingRequest {
    /// True if the message answers this request, with the same room, user or key.
    func isAnswered(by message: ServerMessage) -> Bool {
        switch (request, message) {
        case (.chat(.listRooms), .chat(.roomsList)),
            (.chat(.discoverRooms), .chat(.globalRoomsList)),
            (.openSession, .sessionOpened), (.chat(.listRooms), .failed),
            (.chat(.discoverRooms), .failed), (.chat(.findRooms), .failed),
            (.chat(.findRooms), .chat(.roomsList)), (.chat(.findRooms), .chat(.roomsPage)),
            (.openSession, .failed), (.chat(.createRoom), .chat(.createFailed)):
            true
        case (.chat(.createRoom(let name, _, _)), .chat(.roomCreated(let room, _, _))):
            room.name == name
        case (.chat(.joinRoom(let room, _, _, _)), .chat(.joined(let reply))): reply.room.id == room
        case (.chat(.joinRoom(let room, _, _, _)), .chat(.joinFailed(let answered, _, _))),
            (.chat(.leaveRoom(let room, _)), .chat(.leaveFailed(let answered, _))):
            answered == room
        case (.chat(.leaveRoom(let room, let user)), .chat(.left(let answered, let name))):
            answered == room && name == user
        case (
            .chat(.deleteRoom(let room, _)),
            .chat(.deletionBegun(let answered, let transaction, let by))
        ):
            answered == room && transaction != nil && by == nil
                && (self.transaction ?? transaction) == transaction
        case (.chat(.deleteRoom(let room, _)), .chat(.deletionDone(let answered, let transaction))):
            answered == room && transaction == self.transaction
        case (
            .chat(.deleteRoom(let room, _)),
            .chat(.deletionFailed(let answered, let transaction, _, _))
        ):
            answered == room && (transaction ?? self.transaction) == self.transaction
        case (
            .chat(.sendMessage(let room, _, _, let name)),
            .chat(.messageSent(let answered, _, _, _, let echoed))
        ):
            answered == room && echoed == name
        case (
            .chat(.sendMessage(let room, _, _, let name)),
            .chat(.messageFailed(let answered, let echoed, _, _))
        ):
            answered == room && echoed == name
        case (.service(let sent, _), .answered(let answer)),
            (.watch(let sent, _, _), .answered(let answer)):
            answer.service == sent.service && answer.key == sent.key
                && answer.isQuery == sent.isQuery
        case (.service(let sent, _), .serviceFailed(let service, let key, _)),
            (.watch(let sent, _, _), .serviceFailed(let service, let key, _)):
            service == sent.service && key == sent.key
        default: false
        }
    }
}
