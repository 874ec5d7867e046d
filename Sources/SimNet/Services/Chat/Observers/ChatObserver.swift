/// What chat clients are told is true of the log. A private room reaches only its users, and a
/// public one no user who is banned from it.
///
/// It does not predict what a node sends or when.
package struct ChatObserver: Sendable {
    /// A request to join or watch a room.
    struct Subscription: Equatable, Sendable {
        let room: UniqueID
        /// Names differ by their bytes, even if they look the same.
        let user: TextKey?
        let token: Access?
    }

    private struct Client: Sendable {
        var token: Access?
        /// All that it has asked for, whether granted or not.
        var subscriptions: [Subscription] = []
        /// Its pending query about rooms, or bulk of such queries, in the service interface.
        var read: ServiceMessage?
        /// Its commands for rooms.
        var commands: [ChatRequest] = []
    }

    private var clients = PerConnection(Client())
    private var positions = PositionObserver()
    package private(set) var inboxes = InboxObserver()
    package private(set) var answers = AnswerObserver()
    private var replies = ReplyObserver()
    private var notices = NoticeObserver()
    private var requested = RequestedCommands()
    /// The last entry that any node had applied when each signal was first sent.
    private var signals: [[UInt8]: LogIndex] = [:]

    package init() {}

    package mutating func restarted(_ id: NodeID) {
        clients.removeAll(of: id)
        positions.restarted(id)
        inboxes.restarted(id)
        answers.restarted(id)
        replies.restarted(id)
        notices.restarted(id)
    }

    /// Checks a step, and returns the number of messages that it has judged.
    package mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) -> Int {
        switch event {
        case .access(let id, let token, _): onToken(token, of: id, step)
        case .disconnected(let id): clients.remove(step.id, id)
        case .request(let id, let request):
            record(request, from: id, step)
            if case .chat(let message) = request, message.roomCommand != nil {
                clients.update(step.id, id) { $0.commands.append(message) }
            }
            guard !step.delaysRequest, !answers.isClosed(id, step) else { break }
            try checkMemberLimit(request, from: id, effects, step)
        default: break
        }
        if step.before != step.after, step.after == step.model.index { try requested.check(step) }
        var count = try positions.check(step, event, effects) { [clients] in
            clients[step.id, $0].token
        }
        count += try inboxes.check(step, event, effects) { [clients] in clients[step.id, $0].token }
        count += try notices.check(step, event, effects) { [clients] in clients[step.id, $0].token }
        try answers.check(step, event, effects)
        try replies.check(step, event, effects) { [clients] in clients[step.id, $0].token }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let id, .chat(let reply)):
                try checkRooms(in: reply, step)
                try checkPrivacy(of: reply, to: [id], step)
            case .deliver(let ids, .chat(let reply)):
                try checkRooms(in: reply, step)
                try checkPrivacy(of: reply, to: ids, step)
                try checkEvent(reply, to: ids, step)
            case .reply(let id, .answered(let answer)) where answer.isQuery:
                try checkRead(answer, of: id, step)
            default: continue
            }
            count += 1
        }
        return count
    }

    /// A message that has to wait acts with the token that its connection has when it goes on.
    private mutating func onToken(_ token: Access?, of id: ConnectionID, _ step: ChatStep) {
        for command in clients[step.id, id].commands {
            requested.record(.chat(command), token: token)
        }
        clients.update(step.id, id) { client in
            client.token = token
            for old in client.subscriptions {
                let new = Subscription(room: old.room, user: old.user, token: token)
                if !client.subscriptions.contains(new) { client.subscriptions.append(new) }
            }
        }
    }

    private mutating func record(_ request: ClientRequest, from id: ConnectionID, _ step: ChatStep)
    {
        let token = clients[step.id, id].token
        requested.record(request, token: token)
        func subscribe(to room: UniqueID, as user: String?) {
            let new = Subscription(room: room, user: user.map { TextKey($0) }, token: token)
            clients.update(step.id, id) {
                if !$0.subscriptions.contains(new) { $0.subscriptions.append(new) }
            }
        }
        switch request {
        case .chat(.joinRoom(let room, let user, _, _)):
            subscribe(to: room, as: user)
        case .chat(.watchRoom(let room, let user, _)): subscribe(to: room, as: user)
        case .chat(.signal(let signal, _)):
            if signals[signal.identity] == nil { signals[signal.identity] = step.model.index }
            clients.update(step.id, id) { $0.read = nil }
        case .service(let message, _):
            let isRead = message.isQuery && message.operations.contains { $0.chatQuery != nil }
            clients.update(step.id, id) { $0.read = isRead ? message : nil }
        case .watch: clients.update(step.id, id) { $0.read = nil }
        default: break
        }
    }

    /// A node that knows a room to be full refuses further users.
    private func checkMemberLimit(
        _ request: ClientRequest, from id: ConnectionID, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        guard case .chat(.joinRoom(let room, let user, _, _)) = request,
            step.isFull(room, for: user, at: step.before)
        else { return }
        for case .reply(id, let message) in effects where message.failure != nil { return }
        throw step.violation("admits \(user) to the full room \(room)")
    }

    /// An announced event has happened, and the client that caused it gets only its answer.
    private func checkEvent(
        _ reply: ChatReply, to ids: [ConnectionID], _ step: ChatStep
    ) throws(Violation) {
        // After a snapshot, clients get the net changes instead.
        guard step.snapshot == nil else { return }
        switch reply {
        case .memberJoined(let room, _, _, _), .memberLeft(let room, _, _, _, _),
            .deletionBegun(let room, _, _), .roomDeleted(let room, _), .roomNotice(let room, _),
            .restrictionChanged(let room, _, _):
            let all = step.model.number(of: room).map {
                step.model.records[$0].events(in: step.entries)
            }
            let events = all?.filter { $0.notification == reply } ?? []
            for id in ids where !events.contains(where: { $0.cause != id }) {
                throw step.violation("tells \(id) \(reply), which no other client has caused")
            }
        default: break
        }
    }

    private func checkRooms(in reply: ChatReply, _ step: ChatStep) throws(Violation) {
        switch reply {
        case .roomCreated(let summary, let time, _):
            guard let room = step.model.room(summary.id, at: step.after) else { return }
            try step.require(time == room.creation.at, "\(reply) has the wrong time")
        case .globalRoomsList(let rooms, _) where step.before == step.after:
            let live = step.nodes(at: step.after)
            for case .node(let admin) in rooms.lazy.map(\.admin) where !live.isEmpty {
                try step.require(live.contains(admin), "lists a room of \(admin), which is gone")
            }
        case .answer(.hostedRooms(let rooms)):
            for room in rooms where step.model.room(room.id, at: step.after)?.isPrivate == true {
                throw step.violation("tells another cluster of the private room \(room.id)")
            }
        default: break
        }
    }

    private func checkPrivacy(
        of reply: ChatReply, to ids: [ConnectionID], _ step: ChatStep
    ) throws(Violation) {
        guard let room = reply.disclosedRoom, let number = step.model.number(of: room) else {
            return
        }
        let record = step.model.records[number]
        let isPrivate = record.states[0].isPrivate
        guard isPrivate || record.state(at: step.before)?.restrictions.isEmpty == false else {
            return
        }
        if isPrivate, case .signal(let signal) = reply, let sent = signals[signal.identity] {
            try step.require(
                step.after >= sent,
                "delivers \(signal) without knowing who was removed up to entry \(sent.rawValue)")
        }
        let indexes = record.changes(in: step.entries)
        if case .signal(let signal) = reply {
            try step.require(
                indexes.contains { record.state(at: $0)?.restriction(of: signal.user) == nil },
                "delivers \(signal) of a muted or banned user")
        }
        for id in ids {
            let isAllowed = clients[step.id, id].subscriptions.contains { asked in
                asked.room == room
                    && indexes.contains {
                        step.failure(in: room, as: asked.user?.text, asked.token, at: $0) == nil
                    }
            }
            try step.require(isAllowed, "\(id) is unlisted or banned, but gets \(reply)")
        }
    }

    /// A query about rooms gets what the log holds, if its caller may see that.
    private mutating func checkRead(
        _ answer: ServiceMessage, of id: ConnectionID, _ step: ChatStep
    ) throws(Violation) {
        let client = clients[step.id, id]
        guard let read = client.read, !answer.refusesWholeBulk else { return }
        let pairs = zip(
            read.bulk?.items ?? [.message(read)], answer.bulkResults ?? [.message(answer)])
        for case (.message(let request), .message(let result)) in pairs {
            guard let query = request.chatQuery, let actual = result.roomAnswer else { continue }
            let expected = step.answer(
                to: query, of: request.key, client.token, like: actual, &replies.cursors)
            try step.require(
                actual == expected,
                "the answer to \(request) contradicts the reference model: "
                    + "\(actual) should be \(expected as Any)")
        }
    }
}

extension ChatReply {
    /// The room whose content this reply carries.
    fileprivate var disclosedRoom: UniqueID? {
        switch self {
        case .newMessage(let room, _), .messageChanged(let room, _),
            .memberJoined(let room, _, _, _), .roomNotice(let room, _):
            room
        case .joined(let reply), .watching(let reply): reply.room.id
        case .signal(let signal): if case .room(let room) = signal.target { room } else { nil }
        default: nil
        }
    }
}

extension Signal {
    /// Equal for the sender and the receivers, to whom a node may name the token's user.
    fileprivate var identity: [UInt8] {
        var anonymous = self
        anonymous.user = nil
        return anonymous.encoded()
    }
}
