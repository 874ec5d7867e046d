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
    /// Only for invalid requests: the permissions of the others depend on their room.
    public static let scope = Permission.everything

    /// A failed command changes nothing.
    public static var rollsBackSingleCommand: Bool { false }

    /// Clients may send only `room`. The other commands are the agent's.
    public static func validate(_ command: ChatCommand, for key: String) throws(FieldError) {
        guard case .room(let command) = command else { throw .nodesOnly }
        try ensure(
            command.hasValidFields(for: key) && command.hasValidContent,
            command.fault(for: key) ?? "A field of the request is invalid")
    }

    public static func traits(of command: ChatCommand) -> CommandTraits {
        guard case .room(let command) = command else { return CommandTraits() }
        switch command.action {
        case .create, .publish, .edit, .markRead, .addUser, .setRole, .subscribe:
            return CommandTraits()
        case .update(let edit):
            return CommandTraits(growsState: !edit.onlyRemoves)
        // The agent bounds restrictions: see `Rooms.hasManyRestrictions`.
        case .deleteRoom, .deleteMessage, .removeUser, .setClosed, .unsubscribe, .restrict:
            return CommandTraits(growsState: false)
        }
    }

    public static func isSuccess(_ answer: ChatAnswer) -> Bool {
        if case .room(.failed) = answer { false } else { true }
    }

    public static func isList(_ query: ChatQuery) -> Bool {
        switch query.subject {
        case .rooms, .inbox, .badge: true
        case .room, .history, .members, .users, .signal, .message, .changes, .roster: false
        }
    }

    public static func identity(of message: ServiceMessage) -> ServiceMessage {
        guard var identity = message.roomCommand else { return message }
        identity.requester.role = .user
        identity.origin = RoomCommand.Origin()
        identity.draft?.marksRead = false
        return .room(message.key, identity)
    }

    public init() {}

    public var count: Int { rooms.table.count }
    /// Estimated memory use.
    public var byteCount: Int { nominalByteCount - rooms.blockSizes.evicted }
    public var nominalByteCount: Int { rooms.byteCount + clusters.byteCount }

    /// The limits that apply to an entry.
    func limits(of entry: AppliedEntry) -> StateLimits {
        var limits = entry.limits
        if let historyLimits { limits.history = historyLimits }
        if entry.replays(.fewMessageIDs) {
            limits.messageKeyCount = min(limits.messageKeyCount, 10_000)
        }
        return limits
    }

    /// Meters all of chat under one key. The agent's commands have no other, and a client's command
    /// may free what one of those has added.
    public mutating func apply(
        encoded command: EncodedCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ServiceReply {
        let before = entry.isMetered ? byteCount : 0
        guard case .done(let answer) = try execute(encoded: command, &entry) else {
            return .waiting
        }
        if entry.isMetered { entry.meter(byteCount - before, of: Chat.number, keys: [TextKey("")]) }
        return entry.reply(answer, isSuccess: Chat.isSuccess(answer))
    }

    /// A message goes from the command's bytes into its room, without becoming a `ChatCommand`.
    @inline(__always)
    private mutating func execute(
        encoded command: EncodedCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<ChatAnswer> {
        var reader = command.body
        guard let tag = try? reader.byte(), let kind = SubmissionView.Kind(rawValue: tag) else {
            return try apply(command.decoded(), to: command.key, &entry)
        }
        let new: SubmissionView
        do { new = try SubmissionView(kind, from: &reader) } catch { throw .malformed }
        guard reader.isAtEnd else { throw .malformed }
        return .done(try send(new, &entry))
    }

    @inline(__always)
    private mutating func send(
        _ new: borrowing SubmissionView, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        try rooms.send(new, via: entry.ticket.session, limits: limits(of: entry), &entry)
    }

    /// Executes a command. Only `room` uses the key; the other commands name their rooms.
    public mutating func apply(
        _ command: ChatCommand, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<ChatAnswer> {
        let session = entry.ticket.session
        func member(_ connection: ConnectionID) -> MemberConnection {
            MemberConnection(session: session, connection: connection)
        }
        switch command {
        case .createRoom(let creation):
            return .done(try rooms.create(creation, &entry))
        case .join(let room, let user, _, _)
        where rooms.table.read(room, { $0.isPrivate && !$0.lists(user) }) == true:
            throw .unauthorized
        case .join(let room, let user, let connection, let at),
            .joinAsModerator(let room, let user, let connection, let at):
            return .done(
                try join(room, host: nil, user: user, via: member(connection), at: at, &entry))
        case .leave(let room, let user, let connection, let at):
            let member = member(connection)
            clearJoinRequesters { $0 == room && TextKey($1) == TextKey(user) && $2 == member }
            return .done(try rooms.leave(room, user: user, via: member, at: at, &entry))
        case .disconnect(let connection, let reason, let at):
            let member = member(connection)
            clearJoinRequesters { $2 == member }
            let ended = rooms.memberships(
                of: session, via: connection, limit: entry.maxEndedMemberships)
            rooms.end(ended, reason: reason, at: at, &entry)
            if ended.count >= entry.maxEndedMemberships, let last = ended.last {
                return .done(.left(room: last.room))
            }
        case .send(let submission): return .done(try send(SubmissionView(submission), &entry))
        case .deleteRoom(let request):
            return .done(try rooms.beginDeletion(request, via: session, &entry))
        case .decideDeletion(let room, let transaction, let verdict):
            decideDeletion(of: room, transaction, rooms.finalVerdict(verdict, on: room), &entry)
        case .setHistoryLimits(let limits):
            historyLimits = limits
            entry.marks.insert(.historyLimitsChanged)
        case .federation(let operation): return .done(try execute(operation, &entry))
        case .room(let command): return .done(.room(execute(command, for: key, &entry)))
        }
        return .done(.done)
    }

    /// Names the node that created a room as its administrator. `ReplicatedState` knows better.
    public func answer(_ query: ChatQuery, of key: String, at time: ClusterTime) -> ChatAnswer {
        var examined = 0
        return .room(answer(query, of: key, examined: &examined) { $0 })
    }

    public func quotesErasedData(_ answer: ServiceMessage) -> Bool {
        switch answer.roomAnswer {
        case .room(let info)?:
            let isCurrent = rooms.table.read(info.creation.id) {
                $0.description == info.creation.description && $0.data == info.details.data
            }
            return isCurrent != true
        case .restricted?: return UniqueID(answer.key).map(rooms.table.contains) != true
        default: return false
        }
    }

    /// `restricted_until` is a date.
    public static var countsDowntime: Bool { true }

    public var nextExpiry: ClusterTime? { rooms.restrictionExpiry.next }

    public mutating func expire(_ entry: inout AppliedEntry) { rooms.expireRestrictions(&entry) }

    /// Ends a slice of the memberships of a session.
    public mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry
    ) {
        clearJoinRequesters { $2.session == session }
        rooms.end(
            rooms.memberships(of: session, limit: entry.maxEndedMemberships),
            reason: reason.isNode ? .nodeUnreachable : .inactive,
            at: reason.at, &entry)
    }

    /// Forwards the entry's events to other clusters, sweeps some expired keys and messages, and
    /// counts what any service has erased.
    public mutating func finish(_ entry: inout AppliedEntry) {
        notifyClusters(from: 0, &entry)
        rooms.sweepLists(limit: 32)
        let limits = limits(of: entry)
        rooms.sweepKeys(at: entry.stamp, limits: limits)
        if rooms.sweepHistories(limits: limits, &entry) {
            entry.marks.insert(.historyAged)
            entry.hasErased = true
        }
        if entry.hasErased, entry.version.supports(.widerErasures) { rooms.countErasure(entry) }
    }
}

extension AppliedEntry {
    fileprivate var maxEndedMemberships: Int {
        replays(.unslicedWork) ? .max : limits.itemsPerSlice
    }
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
