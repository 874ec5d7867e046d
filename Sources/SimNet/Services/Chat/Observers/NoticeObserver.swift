/// A client that follows a room learns of each change of the room itself in the step that applies
/// it. If a snapshot has skipped the entries, it learns of their net effect.
struct NoticeObserver: Sendable {
    private struct Followed: Sendable {
        let room: UniqueID
        /// It follows as a member, and so only while it has a seat.
        let isMember: Bool
    }

    private struct Client: Sendable {
        var followed: [Followed] = []
        /// The rooms for which it has ever asked to end its updates.
        var left: [UniqueID] = []
        /// The users as whom it has asked for updates; nil stands for that of its token.
        var users: [String?] = []
    }

    private var clients = PerConnection(Client())
    /// The connections of each node that follow a room, or once did.
    private var followers = PerNode<[ConnectionID]>([])

    mutating func restarted(_ id: NodeID) {
        clients.removeAll(of: id)
        followers[id] = []
    }

    /// Checks a step, and returns the number of notices that it has required.
    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect],
        token: (ConnectionID) -> Access?
    ) throws(Violation) -> Int {
        if case .disconnected(let id) = event { remove(id, step) }
        if case .request(let id, .chat(let request)) = event { record(request, from: id, step) }
        var replies: [(to: ConnectionID, reply: ChatReply)] = []
        for position in effects.indices {
            switch effects[position] {
            case .reply(let id, .chat(let reply)) where reply.concernsFollowers:
                replies.append((id, reply))
            case .deliver(let ids, .chat(let reply)) where reply.concernsFollowers:
                replies += ids.map { ($0, reply) }
            case .close(let id, _): remove(id, step)
            default: break
            }
        }
        for (id, reply) in replies { recordEnd(reply, for: id, step) }
        defer { for (id, reply) in replies { recordStart(reply, for: id, step) } }
        guard step.before != step.after, step.node.halted == nil else { return 0 }
        var count = 0
        for id in followers[step.id] {
            for followed in clients[step.id, id].followed {
                let told = replies.filter { $0.to == id }.map(\.reply)
                if !followed.isMember {
                    try requireRight(toWatch: followed.room, id, token(id), step)
                }
                count += try requireNotices(to: id, of: followed, among: told, step)
            }
        }
        return count
    }

    // MARK: Who follows

    private mutating func remove(_ id: ConnectionID, _ step: ChatStep) {
        clients.remove(step.id, id)
        followers.update(step.id) { $0.removeAll { $0 == id } }
    }

    private mutating func record(_ request: ChatRequest, from id: ConnectionID, _ step: ChatStep) {
        switch request {
        case .joinRoom(let room, _, _, wantsUpdates: false), .leaveRoom(let room, _),
            .unwatchRoom(let room):
            clients.update(step.id, id) {
                $0.followed.removeAll { $0.room == room }
                if !$0.left.contains(room) { $0.left.append(room) }
            }
        case .joinRoom(_, let user, _, wantsUpdates: true): record(user, of: id, step)
        case .watchRoom(_, let user, _): record(user, of: id, step)
        default: break
        }
    }

    private mutating func record(_ user: String?, of id: ConnectionID, _ step: ChatStep) {
        clients.update(step.id, id) { if !$0.users.contains(user) { $0.users.append(user) } }
    }

    private mutating func recordEnd(_ reply: ChatReply, for id: ConnectionID, _ step: ChatStep) {
        let ended: UniqueID
        switch reply {
        case .watchEnded(let room), .watcherBanned(let room), .roomDeleted(let room, _):
            ended = room
        case .memberLeft(let room, let user, _, _, _)
        where clients[step.id, id].users.contains(user):
            ended = room
        default: return
        }
        clients.update(step.id, id) { $0.followed.removeAll { $0.room == ended } }
    }

    private mutating func recordStart(_ reply: ChatReply, for id: ConnectionID, _ step: ChatStep) {
        let followed: Followed
        switch reply {
        case .joined(let join) where join.revision != nil:
            followed = Followed(room: join.room.id, isMember: true)
        case .watching(let join): followed = Followed(room: join.room.id, isMember: false)
        // The step may also have ended what it has begun.
        default: return recordEnd(reply, for: id, step)
        }
        // Only a connection with one user has one view of a room.
        let client = clients[step.id, id]
        guard client.users.count == 1, !client.left.contains(followed.room) else { return }
        clients.update(step.id, id) {
            $0.followed.removeAll { $0.room == followed.room }
            $0.followed.append(followed)
        }
        followers.update(step.id) { if !$0.contains(id) { $0.append(id) } }
    }

    // MARK: What they must learn

    /// A watch ends as soon as its user is unlisted or banned.
    private func requireRight(
        toWatch room: UniqueID, _ id: ConnectionID, _ token: Access?, _ step: ChatStep
    ) throws(Violation) {
        guard case let users = clients[step.id, id].users, users.count == 1,
            step.failure(in: room, as: users[0], token, at: step.before) == nil,
            let failure = step.failure(in: room, as: users[0], token, at: step.after)
        else { return }
        try step.require(
            failure != .unauthorized && failure != .banned,
            "lets \(id) go on watching room \(room), although its user is unlisted or banned")
    }

    private func requireNotices(
        to id: ConnectionID, of followed: Followed, among told: [ChatReply], _ step: ChatStep
    ) throws(Violation) -> Int {
        let room = followed.room
        let users = clients[step.id, id].users
        guard users.count == 1,
            let record = step.model.number(of: room).map({ step.model.records[$0] }),
            record.events.last?.index ?? .zero > step.before,
            let old = record.state(at: step.before), let new = record.state(at: step.after),
            new.exists, new.host == nil,
            !followed.isMember
                || record.changes(in: step.entries).allSatisfy({ record.hasSeat(id, at: $0) })
        else { return 0 }
        let announced = record.events(in: step.entries).map(\.notification)
        var count = 0
        func require(_ what: String, _ isMatch: (ChatReply) -> Bool) throws(Violation) {
            // An old cluster version announces nothing.
            guard announced.contains(where: isMatch) else { return }
            count += 1
            try step.require(
                told.contains(where: isMatch),
                "does not tell \(id) of the new \(what) of room \(room)")
        }
        let values = (new.creation.description, new.data, new.isClosed)
        if (old.creation.description, old.data, old.isClosed) != values {
            try require("description, data or state") {
                guard case .roomNotice(room, .changed(let text, let data, let isClosed, _)) = $0
                else { return false }
                return (text, data, isClosed) == values
            }
        }
        if old.users != new.users || old.roles != new.roles {
            try require("users") { if case .roomNotice(room, .users) = $0 { true } else { false } }
        }
        if let user = users[0], case let restriction = new.restriction(of: user),
            restriction != old.restriction(of: user)
                || new.records(of: user).first?.details != old.records(of: user).first?.details
        {
            try require("restriction") {
                $0 == .restrictionChanged(room: room, user: user, restriction)
            }
        }
        return count
    }
}

extension ChatReply {
    fileprivate var concernsFollowers: Bool {
        switch self {
        case .joined, .watching, .watchEnded, .watcherBanned, .roomDeleted, .memberLeft,
            .roomNotice,
            .restrictionChanged:
            true
        default: false
        }
    }
}
