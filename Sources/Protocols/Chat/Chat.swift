/// Chat: the rooms with their members and histories, and the clusters that this one is federated with.
///
/// `ChatAgent` turns client requests into commands and delivers room events to clients.
public struct Chat: Service {
    /// The rooms of this cluster, and the mirrors of other clusters' rooms.
    public package(set) var rooms = Rooms()
    /// The clusters that this one is federated with.
    public package(set) var clusters = ForeignClusters()
    /// Nil until a leader has set them.
    public package(set) var historyLimits: HistoryLimits?

    public static let number: UInt8 = 2
    public static let name = "chat"
    /// Clients cannot use chat through the generic service interface.
    public static let scope = Permission.everything
    public static let since: UInt32 = 1

    /// Always false: only the agent creates chat commands, never a client.
    public static func isValid(_ command: ChatCommand, for key: String) -> Bool { false }

    public init() {}

    public var count: Int { rooms.table.count }
    /// Estimated memory use.
    public var byteCount: Int { rooms.byteCount + clusters.byteCount }

    /// The limits that apply to an entry.
    func limits(of entry: AppliedEntry) -> StateLimits {
        var limits = entry.limits
        if let historyLimits { limits.history = historyLimits }
        if entry.version < 7 { limits.messageKeyCount = min(limits.messageKeyCount, 10_000) }
        return limits
    }

    /// Executes a command. The key is not used, because the commands name their rooms.
    public mutating func apply(
        _ command: ChatCommand, to key: String, _ entry: inout AppliedEntry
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
            clearJoinRequesters { $0 == room && TextKey($1) == TextKey(user) && $2 == member }
            return .done(try rooms.leave(room, user: user, via: member, at: at, &entry))
        case .disconnect(let connection, let reason, let at):
            let member = member(connection)
            clearJoinRequesters { $2 == member }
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
    public mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry
    ) {
        clearJoinRequesters { $2.session == session }
        rooms.end(
            rooms.memberships(of: session), reason: reason.isNode ? .nodeUnreachable : .inactive,
            at: reason.at, &entry)
    }

    /// Forwards the entry's events to other clusters, and sweeps some expired keys and messages.
    public mutating func finish(_ entry: inout AppliedEntry) {
        notifyClusters(from: entry.firstEffect, &entry)
        let limits = limits(of: entry)
        rooms.sweepKeys(at: entry.stamp, limits: limits)
        if rooms.sweepHistories(at: entry.stamp, limits: limits) {
            entry.marks.insert(.historyAged)
        }
    }
}

extension AppliedEntry {
    /// Emits an event to the chat agent of every node.
    mutating func emit(_ roomEvent: RoomEvent) { effects.append(.chat(roomEvent)) }
}

extension Outcome {
    public static func chat(_ answer: ChatAnswer) -> Outcome { .answered(answer.encoded()) }

    /// Decodes the outcome of a chat command.
    package var ofChat: Result<ChatAnswer, Refusal> {
        switch self {
        case .answered(let bytes):
            guard let answer = try? ChatAnswer(decoding: bytes) else {
                preconditionFailure("chat cannot decode its own answer")
            }
            return .success(answer)
        case .refused(let refusal): return .failure(refusal)
        case .done, .sessionOpened, .waiting: preconditionFailure("chat does not answer \(self)")
        }
    }
}

extension StateEffect {
    public static func chat(_ roomEvent: RoomEvent) -> StateEffect {
        .service(AnyServiceEvent(roomEvent))
    }

    /// Nil if the effect belongs to another service.
    public var roomEvent: RoomEvent? {
        guard case .service(let event) = self else { return nil }
        return event.cast(to: RoomEvent.self)
    }
}
