// Each request gets exactly one answer, of the right kind and with correct content.
extension Told {
    /// Checks a message that a node sends to one connection.
    mutating func answer(
        _ message: ServerMessage, to connection: inout Connection, _ step: inout Step,
        _ node: UnsafePointer<Node>
    ) throws(Violation) {
        exercised += 1
        switch message {
        case .chat(.newMessage(let room, let said)):
            try compare(said, in: room, step)
            try step.require(
                connection.views.contains(where: { $0.room == room }),
                "\(connection.id) gets history of a room that it is not in")
            return
        case .chat(.memberLeft(let room, let user, let count, .inactive, _)):
            return try removed(user, from: room, count, &connection, step)
        // `ImageClient` verifies images itself.
        case .images: return
        default: break
        }
        guard let place = connection.questions.firstIndex(where: { $0.isAnswered(by: message) })
        else { throw step.violation("\(message) answers nothing that \(connection.id) asked") }
        let question = connection.questions[place]
        if case .chat(.deletionBegun(_, let transaction?, _)) = message {
            connection.questions[place].transaction = transaction
            connection.deletions.append(transaction)
        } else {
            connection.questions.remove(at: place)
        }
        let isTrue: Bool
        switch message {
        case .chat(.joined(let reply)):
            isTrue = holds(reply, question, connection.id, step, node)
            join(reply, question, &connection)
            step.hasJoined = true
        case .chat(.left(let room, let user)):
            isTrue = !isSeated(connection.id, user, room, throughout: step)
            leave(room, user, &connection)
        default:
            if let error = message.failure {
                isTrue = holds(error, question, connection.id, step, node)
            } else {
                isTrue = holds(message, question, step)
            }
        }
        try step.require(isTrue, "\(message) is not so; asked \(question.request)")
    }

    /// A node must answer each request in time, if only with an error.
    func lookForSilence(
        _ own: ClientViews, _ step: Step, _ timeout: Interval, _ now: Instant
    ) throws(Violation) {
        // The node's clock may run slow by a few percent.
        let limit = timeout + timeout / 16
        for connection in own.connections {
            // A deletion in progress may take arbitrarily long.
            for question in connection.questions
            where !question.isMoot && question.transaction == nil {
                // A blocking request is answered when its wait ends. Add two timeouts: the wait
                // starts with a log entry, and a late answer is confirmed again.
                let patience = question.request.patience
                let waits = patience > .zero ? limit * 2 + patience + patience / 16 : .zero
                try step.require(
                    now - question.at <= limit + waits,
                    "\(connection.id) has no answer to \(question.request) after "
                        + "\((now - question.at).milliseconds) ms")
            }
        }
    }

    // MARK: Members

    private func join(_ reply: JoinReply, _ question: Question, _ connection: inout Connection) {
        guard case .chat(.joinRoom(let room, let user, _, _)) = question.request else { return }
        var view = View(room: room, users: [], members: [])
        if let place = connection.views.firstIndex(where: { $0.room == room }) {
            view = connection.views.remove(at: place)
        }
        if !view.users.contains(user) { view.users.append(user) }
        view.members = reply.members
        connection.views.append(view)
    }

    private func leave(_ room: UniqueID, _ user: String, _ connection: inout Connection) {
        guard let place = connection.views.firstIndex(where: { $0.room == room }) else { return }
        connection.views[place].users.removeAll { $0 == user }
        if connection.views[place].users.isEmpty { connection.views.remove(at: place) }
    }

    /// Checks the notice that a client was removed from a room for inactivity.
    private func removed(
        _ user: String, from room: UniqueID, _ count: Int, _ connection: inout Connection,
        _ step: Step
    ) throws(Violation) {
        let isKnown = connection.views.contains { $0.room == room && $0.users.contains(user) }
        let counts = model.room(room, in: step.entries).map { members(of: $0, step) } ?? [0]
        try step.require(
            isKnown && !isSeated(connection.id, user, room, throughout: step)
                && counts.contains(count),
            "\(connection.id) is told that \(user) was idle in room \(room), which \(count) are"
                + " in, and it is not so")
        leave(room, user, &connection)
    }

    /// True if the connection's user is a member throughout the step.
    private func isSeated(
        _ connection: ConnectionID, _ user: String, _ room: UniqueID, throughout step: Step
    ) -> Bool {
        guard let room = model.room(room, in: step.entries) else { return false }
        let seat = model.rooms[room].seat(of: connection, as: user, at: step.entries.lowerBound)
        return seat.map { $0.to > step.entries.upperBound } ?? false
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

    private func holds(
        _ reply: JoinReply, _ question: Question, _ connection: ConnectionID, _ step: Step,
        _ node: UnsafePointer<Node>
    ) -> Bool {
        guard case .chat(.joinRoom(let id, let user, let since, let limit)) = question.request,
            let room = model.room(id, in: step.entries), isSo(reply.room, step),
            reply.members.count == reply.room.memberCount, reply.members.contains(user),
            let seat = model.rooms[room].seat(
                of: connection, as: user, at: step.entries.upperBound),
            seat.to > step.entries.lowerBound
        else { return false }
        func wanted(_ last: UInt64) -> UInt64 {
            let first = min(since ?? 0, last) + 1
            guard let limit, limit < last else { return first }
            return max(first, last - limit + 1)
        }
        let least = wanted(model.rooms[room].lastSequence(at: step.entries.lowerBound))
        let most = wanted(model.rooms[room].lastSequence(at: step.entries.upperBound))
        let kept = node.pointee.state.firstSequence(in: id) ?? .max
        guard reply.historyFrom >= least, reply.historyFrom <= max(most, kept) else { return false }
        // Messages that were applied after the join in the same step do not count.
        return reply.historyComplete ? reply.historyFrom <= most : reply.historyFrom > least
    }

    /// True if the summary describes the room as the model does.
    private func isSo(_ summary: RoomSummary, _ step: Step) -> Bool {
        guard let number = model.room(summary.id, in: step.entries), summary.address == nil else {
            return false
        }
        let room = model.rooms[number]
        // The room may have changed more than once in this step.
        let moments =
            [step.entries.lowerBound]
            + model.present.map(\.from).filter { step.entries.contains($0) }
        let admins = moments.map { RoomAdmin.node(model.admin(of: room, at: $0)) }
        return summary.name == room.creation.name
            && summary.creator == room.creation.creator
            && summary.description == room.creation.description
            && members(of: number, step).contains(summary.memberCount)
            && (admins.contains(summary.admin) || step.isJump)
    }

    private mutating func holds(
        _ message: ServerMessage, _ question: Question, _ step: Step
    ) -> Bool {
        let end = step.entries.upperBound
        switch (message, question.request) {
        case (.chat(.roomsList(let list)), .chat(.findRooms(let query))):
            return isPage(list, next: nil, query, step)
        case (.chat(.roomsPage(let list, let next)), .chat(.findRooms(let query))):
            return isPage(list, next: next, query, step)
        case (.chat(.roomsList(let list)), _): return isList(list, of: step.id, step)
        case (.chat(.globalRoomsList(let list, let reach)), _):
            return reach.isOld || reach == Reach() && isList(list, of: nil, step)
        case (
            .chat(.roomCreated(let summary, let at, let members)),
            .chat(.createRoom(_, let by, let about))
        ):
            guard isSo(summary, step), let number = model.room(summary.id, in: step.entries) else {
                return false
            }
            let creation = model.rooms[number].creation
            return creation.creator == by && creation.description == about && at == creation.at
                && isNear(at, question.wall) && members.count == summary.memberCount
        case (
            .chat(.messageSent(let id, let message, let sequence, let at, let name)),
            .chat(.sendMessage(_, let user, let content, _))
        ):
            guard let room = model.room(id, in: step.entries), sequence > 0,
                sequence <= model.rooms[room].lastSequence(at: end)
            else { return false }
            let said = model.rooms[room].messages[Int(sequence) - 1]
            let times = name.flatMap { sendings[$0] } ?? [question.wall]
            return said.message.id == message && said.message.at == at && said.name == name
                && said.message.user == user && said.message.content == content
                && times.contains { isNear(at, $0) }
        case (.sessionOpened(let session), _):
            let isGiven = givenSessions.contains(session)
            givenSessions.append(session)
            return !isGiven && session.rawValue <= end.rawValue
                && session.rawValue > step.entries.lowerBound.rawValue
        case (.answered(let answer), _):
            return isRight(answer, question, step.hearing, step)
        case (.chat(.deletionBegun), _): return true
        case (.chat(.deletionDone(let room, let transaction)), _):
            return model.lacks(room, in: step.entries)
                && model.rooms.contains {
                    $0.creation.id == room && $0.deletion?.transaction == transaction
                }
        default: return false
        }
    }

    /// True if the list contains, in order, all rooms or all those that `admin` administers.
    private func isList(_ list: [RoomSummary], of admin: NodeID?, _ step: Step) -> Bool {
        let end = step.entries.upperBound
        let now = Step(id: step.id, entries: end...end, isJump: false)
        let rooms = model.rooms(at: end).filter {
            admin == nil || model.admin(of: $0, at: end) == admin
        }
        // In the order of creation.
        return list.map(\.id) == rooms.map(\.creation.id) && list.allSatisfy { isSo($0, now) }
    }

    /// True if the page continues where the previous one ended, and has a cursor exactly if more
    /// rooms follow.
    private mutating func isPage(
        _ list: [RoomSummary], next: String?, _ query: RoomQuery, _ step: Step
    ) -> Bool {
        let end = step.entries.upperBound
        let now = Step(id: step.id, entries: end...end, isJump: false)
        let start = query.after.flatMap { pageEnds[$0] } ?? .zero
        let rooms = model.rooms(at: end).filter { room in
            room.made > start
                && (query.name.map { $0 == room.creation.name }
                    ?? (model.admin(of: room, at: end) == step.id))
        }
        let page = rooms.prefix(Int(clamping: query.limit ?? .max))
        if let next { pageEnds[next] = page.last?.made }
        return list.map(\.id) == page.map(\.creation.id) && list.allSatisfy { isSo($0, now) }
            && (next != nil) == (page.count < rooms.count)
    }

    /// A node samples its wall clock only occasionally and extrapolates, so small differences are
    /// allowed.
    private func isNear(_ a: WallTime, _ b: WallTime) -> Bool {
        abs(a.milliseconds - b.milliseconds) <= 10
    }

    /// True if the error is justified.
    private func holds(
        _ error: RequestError, _ question: Question, _ connection: ConnectionID, _ step: Step,
        _ node: UnsafePointer<Node>
    ) -> Bool {
        let limits = node.pointee.configuration.limits
        switch (error, question.request) {
        case (.nameTaken, .chat(.createRoom(let name, _, _))):
            return model.rooms.contains {
                $0.creation.name == name && $0.made <= step.entries.upperBound
                    && $0.gone > step.entries.lowerBound
            }
        case (.notMember, .chat(.leaveRoom(let room, let user))),
            (.notMember, .chat(.sendMessage(let room, let user, _, _))):
            return model.room(room, in: step.entries) != nil
                && !isSeated(connection, user, room, throughout: step)
        case (.roomNotFound, .chat(.joinRoom(let room, _, _, _))),
            (.roomNotFound, .chat(.leaveRoom(let room, _))),
            (.roomNotFound, .chat(.sendMessage(let room, _, _, _))),
            (.roomNotFound, .chat(.deleteRoom(let room, _))):
            return model.lacks(room, in: step.entries)
        case (.unauthorized, .chat(.deleteRoom(let room, let user))):
            return model.room(room, in: step.entries).map {
                model.rooms[$0].creation.creator != user
            } ?? false
        // A token may expire just before its connection closes. No client exceeds its token's
        // permissions.
        case (.unauthenticated, _): return node.pointee.configuration.access == .closed
        case (.forbidden, _): return false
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
        case (.stateFull, _):
            // Later entries of the same step may have freed some space.
            let used = node.pointee.state.byteCount + 4_096
            guard node.pointee.configuration.access == .closed else {
                return used >= limits.stateBytes
            }
            // A caller may be refused if one such request on every node could reach into the last
            // tenth of the budget.
            let size = question.request.encoded().count + 4_096
            return used + size * node.pointee.state.members.count >= limits.stateBytes / 10 * 9
        case (.rateLimited, _): return limits.rateLimit > 0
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
            let underWay = node.pointee.pendingBytes + question.request.encoded().count + 4_096
            if node.pointee.configuration.access == .closed, node.pointee.pendingBytes > 0,
                node.pointee.state.byteCount + underWay * node.pointee.state.members.count
                    >= limits.stateBytes / 10 * 9
            {
                return true
            }
            // Entries of the same step may have freed some capacity.
            return node.look { $0.pendingCount } * 2 + 8 >= limits.pendingRequests
                || node.pointee.pendingBytes * 2 + 4_096 >= limits.pendingBytes
                || node.pointee.waitingBytes * 2 + 4_096 >= limits.pendingBytes
        case (.invalidRequest, .service(let message, _)): return message.service == Members.number
        case (.invalidRequest, _), (.unavailable, _), (.outcomeUnknown, _),
            (.overloaded, _), (.alreadyAcknowledged, _):
            return true
        }
    }
}

extension Told.Question {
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
            .chat(.messageSent(let answered, _, _, _, let given))
        ):
            answered == room && given == name
        case (
            .chat(.sendMessage(let room, _, _, let name)),
            .chat(.messageFailed(let answered, let given, _, _))
        ):
            answered == room && given == name
        case (.service(let asked, _), .answered(let answer)),
            (.watch(let asked, _, _), .answered(let answer)):
            answer.service == asked.service && answer.key == asked.key
                && answer.isQuery == asked.isQuery
        case (.service(let asked, _), .serviceFailed(let service, let key, _)),
            (.watch(let asked, _, _), .serviceFailed(let service, let key, _)):
            service == asked.service && key == asked.key
        default: false
        }
    }
}
