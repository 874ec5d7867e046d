/// Chat: the rooms with their members and histories, and the clusters that this one is federated with.
///
/// `ChatAgent` makes the commands from the requests of clients, and tells the clients the news.
public struct Chat: Service {
    /// The rooms of this cluster, and the mirrors of other clusters' rooms.
    public package(set) var rooms = Rooms()
    /// The clusters that this one is federated with.
    public package(set) var clusters = ForeignClusters()
    /// The limits of histories; `nil` until a leader has set them.
    public package(set) var historyLimits: HistoryLimits?

    /// The number in logs and snapshots.
    public static let number: UInt8 = 2
    /// What people call it.
    public static let name = "chat"
    /// Clients do not reach it by this way.
    public static let scope = Need.everything
    /// All versions know it.
    public static let since: UInt32 = 1

    /// Clients ask the agent, which makes the commands.
    public static func isSound(_ command: ChatCommand, for key: String) -> Bool { false }

    /// Makes a state without rooms.
    public init() {}

    /// How many rooms there are.
    public var count: Int { rooms.table.count }
    /// An estimate of the memory in use.
    public var byteCount: Int { rooms.byteCount + clusters.byteCount }

    /// The bounds that hold for an entry.
    func limits(of entry: Applied) -> StateLimits {
        var limits = entry.limits
        if let historyLimits { limits.history = historyLimits }
        if entry.version < 7 { limits.messageKeyCount = min(limits.messageKeyCount, 10_000) }
        return limits
    }

    /// Executes a command. The key is not used, because the commands name their rooms.
    public mutating func apply(
        _ command: ChatCommand, to key: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<ChatAnswer> {
        let session = entry.ticket.session
        func member(_ connection: ConnectionID) -> MemberConnection {
            MemberConnection(session: session, connection: connection)
        }
        switch command {
        case .createRoom(let creation):
            return .done(try rooms.create(creation, at: entry.index, owner: entry.caller))
        case .join(let room, let user, let connection, let at):
            return .done(
                try join(room, host: nil, user: user, via: member(connection), at: at, &entry))
        case .leave(let room, let user, let connection, let at):
            let member = member(connection)
            forgetJoins { $0 == room && TextKey($1) == TextKey(user) && $2 == member }
            return .done(try rooms.leave(room, user: user, via: member, at: at, &entry))
        case .disconnect(let connection, let reason, let at):
            let member = member(connection)
            forgetJoins { $2 == member }
            rooms.end(rooms.memberships(of: member), reason: reason, at: at, &entry)
        case .send(let submission):
            return .done(
                try rooms.send(submission, via: session, limits: limits(of: entry), &entry))
        case .deleteRoom(let request):
            return .done(try rooms.beginDeletion(request, via: session, &entry))
        case .decideDeletion(let room, let transaction, let verdict):
            decideDeletion(of: room, transaction, verdict, &entry)
        case .setHistoryLimits(let limits):
            historyLimits = limits
            entry.marks.insert(.historyLimitsChanged)
        case .federation(let operation): return .done(try execute(operation, &entry))
        }
        return .done(.done)
    }

    /// There are no queries: the agents read the state.
    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> ChatAnswer {
        .done
    }

    /// Ends the memberships of a session.
    public mutating func end(_ session: SessionID, _ why: SessionEnd, _ entry: inout Applied) {
        forgetJoins { $2.session == session }
        rooms.end(
            rooms.memberships(of: session), reason: why.isNode ? .nodeUnreachable : .inactive,
            at: why.at, &entry)
    }

    /// Passes the entry's news to other clusters, and removes some old keys and messages.
    public mutating func finish(_ entry: inout Applied) {
        tellClusters(from: entry.firstEffect, &entry)
        let limits = limits(of: entry)
        rooms.sweepKeys(at: entry.stamp, limits: limits)
        if rooms.sweepHistories(at: entry.stamp, limits: limits) {
            entry.marks.insert(.historyAged)
        }
    }
}

extension Applied {
    /// Has every node's agent hear the news.
    mutating func tell(_ news: ChatNews) { effects.append(.chat(news)) }
}

extension Outcome {
    /// An answer of chat.
    public static func chat(_ answer: ChatAnswer) -> Outcome { .answered(answer.encoded()) }

    /// The outcome of a command to chat.
    package var ofChat: Result<ChatAnswer, Refusal> {
        switch self {
        case .answered(let bytes):
            guard let answer = try? ChatAnswer(decoding: bytes) else {
                preconditionFailure("chat cannot read its own answer")
            }
            return .success(answer)
        case .refused(let refusal): return .failure(refusal)
        case .done, .sessionOpened, .waiting: preconditionFailure("chat does not answer \(self)")
        }
    }
}

extension StateEffect {
    public static func chat(_ news: ChatNews) -> StateEffect { .service(AnyServiceEvent(news)) }

    /// Nil for an effect that is not chat's.
    public var chatNews: ChatNews? {
        guard case .service(let event) = self else { return nil }
        return event.base as? ChatNews
    }
}
