/// Nothing is posted or changed in a room that is closed, or by a user whose role, mute or ban
/// forbids it.
///
/// It knows only what clients observe. A restriction certainly applied to a request if it was
/// confirmed before that request was first sent, and every request that could lift it had ended
/// before the restriction was sent, and its duration has not passed since then. It reports under the name of `FanOutChecker`.
struct RoleChecker: Sendable {
    /// A command that may change what a user, or without one everybody, may do in a room.
    private struct Change: Sendable {
        let user: TextKey?
        /// Closing a room makes everybody a reader.
        let role: UserRole
        let sentAt: Int
        /// Nil while it may still take effect.
        var confirmedAt: Int?
        var hasFailed = false
        /// The earliest time at which it may end by itself.
        var end = Instant.distantFuture
    }

    /// One command of a request in flight.
    private struct Attempt: Sendable {
        let message: ServiceMessage
        let sentAt: Int
        /// Its position among the changes of its room.
        var change: Int?
    }

    /// Counts the observations, which arrive in order of time.
    private var now = 0
    private var time = Instant.zero
    /// By room.
    private var changes: [String: [Change]] = [:]
    /// When each message was first sent, by its name.
    private var sentAt: [String: Int] = [:]
    private var pending: [OperationID: (request: ServiceMessage, attempts: [Attempt])] = [:]

    /// Returns the number of comparisons.
    mutating func observed(_ client: ClientID, _ observation: Observation, at time: Instant)
        throws(Violation) -> Int
    {
        now += 1
        self.time = time
        switch observation {
        case .submitted(_, let name): if sentAt[name] == nil { sentAt[name] = now }
        case .received(let room, let message) where !changes.isEmpty && message.hasOriginalText:
            return try checkPost(message.content, by: message.user, in: room.description)
        case .invoked(let operation, let request) where !request.isQuery:
            let commands = request.operations.flatMap { $0.batch?.commands ?? [$0] }
            guard commands.contains(where: { $0.service == Chat.number }) else { break }
            let attempts = commands.map { begin($0) }
            pending[OperationID(client: client, operation: operation)] = (request, attempts)
        case .returned(let operation, let answer):
            let id = OperationID(client: client, operation: operation)
            guard let (request, attempts) = pending.removeValue(forKey: id) else { break }
            return try finish(request, attempts[...], answer)
        default: break
        }
        return 0
    }

    private mutating func begin(_ message: ServiceMessage) -> Attempt {
        var attempt = Attempt(message: message, sentAt: now)
        var change: Change?
        switch message.roomCommand?.action {
        case .setRole(let user, let role)?:
            change = Change(user: TextKey(user), role: role, sentAt: now)
        // The role is forgotten.
        case .removeUser(let user)?:
            change = Change(user: TextKey(user), role: .editor, sentAt: now)
        case .restrict(let user, let restriction, let terms)?:
            let role: UserRole = restriction == nil ? .editor : .reader
            change = Change(user: TextKey(user), role: role, sentAt: now)
            if let duration = terms.duration {
                // Clocks run less than 5% fast.
                change?.end = time + (duration - duration / 20)
            }
        case .setClosed(let isClosed)?:
            change = Change(user: nil, role: isClosed ? .reader : .editor, sentAt: now)
        case .publish(let draft)?:
            let name = FanOutChecker.clientMessageID(in: draft.content)
            if sentAt[name] == nil { sentAt[name] = now }
        default: break
        }
        if let change {
            attempt.change = changes[message.key]?.count ?? 0
            changes[message.key, default: []].append(change)
        }
        return attempt
    }

    private mutating func finish(
        _ request: ServiceMessage, _ attempts: ArraySlice<Attempt>, _ answer: ServiceMessage?
    ) throws(Violation) -> Int {
        var rest = attempts
        var count = 0
        for (index, part) in request.operations.enumerated() {
            let own = rest.prefix(part.batch?.commands.count ?? 1)
            rest = rest.dropFirst(own.count)
            // With a key, the answer may be an old one, and a delayed attempt may yet be executed.
            guard part.batch?.key == nil else { continue }
            let result = answer.flatMap { $0.bulkResults.map { $0[index].message } ?? $0 }
            var answers = result.map { [$0] } ?? []
            if part.batch != nil {
                if case .done(let all)? = result?.batchAnswer {
                    answers = all
                } else {
                    answers = []
                }
            }
            for (position, attempt) in own.enumerated() {
                count += try finish(attempt, answers.dropFirst(position).first?.roomAnswer)
            }
        }
        return count
    }

    private mutating func finish(_ attempt: Attempt, _ answer: RoomAnswer?) throws(Violation) -> Int
    {
        let room = attempt.message.key
        if let position = attempt.change {
            let now = now
            changes[room]?[position].confirmedAt = now
            switch answer {
            case .done?, .restricted?: break
            default: changes[room]?[position].hasFailed = true
            }
        }
        guard let command = attempt.message.roomCommand, let user = command.requester.user else {
            return 0
        }
        switch (command.action, answer) {
        case (.create, .room(let info)?):
            // These roles precede every request that finds the room.
            changes[info.creation.id.description, default: []] += command.roles.map {
                Change(user: TextKey($0.user), role: $0.role, sentAt: 0, confirmedAt: 0)
            }
            return 0
        case (.publish(let draft), .published?):
            return try checkPost(draft.content, by: user, in: room)
        case (.edit, .changed?), (.deleteMessage, .changed?):
            return try require(
                [.editor], of: user, in: room, since: attempt.sentAt, "changes a message")
        default: return 0
        }
    }

    private func checkPost(_ content: String, by user: String, in room: String) throws(Violation)
        -> Int
    {
        let name = FanOutChecker.clientMessageID(in: content)
        guard let start = sentAt[name] else { return 0 }
        return try require([.poster, .editor], of: user, in: room, since: start, "posts \(name)")
    }

    /// Throws unless the room may have been open, and the user may have had one of these roles, at
    /// some time after `start`.
    private func require(
        _ allowed: [UserRole], of user: String, in room: String, since start: Int,
        _ what: @autoclosure () -> String
    ) throws(Violation) -> Int {
        guard let all = changes[room] else { return 0 }
        for subject in [nil, TextKey(user)] {
            let relevant = all.filter { $0.user == subject && !$0.hasFailed }
            let restriction = relevant.filter {
                !allowed.contains($0.role) && $0.confirmedAt ?? .max < start && time < $0.end
            }.max { $0.sentAt < $1.sentAt }
            guard let restriction else { continue }
            try FanOutChecker.require(
                relevant.contains {
                    allowed.contains($0.role) && $0.confirmedAt ?? .max >= restriction.sentAt
                },
                "\(user) \(what()) in room \(room), "
                    + (subject == nil ? "which is closed" : "as a \(restriction.role)"))
        }
        return 1
    }
}
