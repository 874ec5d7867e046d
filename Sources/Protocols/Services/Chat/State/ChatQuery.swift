/// A read of the rooms hosted here. Its key is the room's ID, or empty for a list.
public struct ChatQuery: Wire {
    /// What to read.
    public enum Subject: Equatable, Sendable {
        /// A page of rooms. The node fills in which of them the caller may see.
        case rooms(name: String?, Paging, RoomVisibility = RoomVisibility())
        case room
        case history(HistoryRange)
        /// The users who have joined.
        case members(Paging)
        /// The list of a private room.
        case users(Paging)
        /// Stands for a signal in an HTTP exchange. The agent sends it; the state refuses it.
        case signal(Signal)
        /// The epoch of the sequence number may be `History.currentEpoch`.
        case message(UInt64)
        /// The messages that have changed after a revision, which has an epoch like a sequence
        /// number.
        case changes(after: UInt64, limit: Int)
        /// Like `rooms`, but by latest activity, and with each room's last message.
        case inbox(prefix: String, Paging, RoomVisibility = RoomVisibility())
        case roster(Roster, Paging)
        /// The totals of the user's private and subscribed rooms.
        case badge(prefix: String, RoomVisibility = RoomVisibility())

        /// The answer lists users, or is about one.
        package var namesUsers: Bool {
            switch self {
            case .members, .users, .roster, .badge: true
            case .rooms, .room, .history, .signal, .message, .changes, .inbox: false
            }
        }
    }

    public var subject: Subject
    public var requester: RoomRequester
    /// For `inbox`: only the user's private and subscribed rooms.
    public var isListedOnly = false
    /// That of the caller's token. The answer marks the users whom it has revoked.
    public var issuer: String?
    /// That of `issuer`.
    public var userPrefix = UserPrefix.empty

    /// The longest page of changes, or of an inbox. Each item may be in another evicted block.
    public static let maximumScatteredItems = 100

    /// A query as a client sends it. The node fills in the role and the issuer.
    public init(_ subject: Subject, by user: String?) {
        self.subject = subject
        requester = RoomRequester(user)
    }

    public func write(to writer: inout ByteWriter) {
        switch subject {
        case .rooms(let name, let paging, let visibility):
            writer.write(kind: 1, name, paging, visibility)
        case .room: writer.write(kind: 2)
        case .history(let range): writer.write(kind: 3, range)
        case .members(let paging): writer.write(kind: 4, paging)
        case .users(let paging): writer.write(kind: 5, paging)
        case .signal(let signal): writer.write(kind: 6, signal)
        case .message(let sequence): writer.write(kind: 7, sequence)
        case .changes(let revision, let limit): writer.write(kind: 8, revision, limit)
        case .inbox(let prefix, let paging, let visibility):
            writer.write(kind: isListedOnly ? 10 : 9, prefix, paging, visibility)
        case .roster(let roster, let paging): writer.write(kind: 11, roster, paging)
        case .badge(let prefix, let visibility): writer.write(kind: 12, prefix, visibility)
        }
        requester.write(to: &writer)
        // Recordings have queries that end here.
        if let issuer { writer.write(issuer) }
        if userPrefix != .empty { writer.write(userPrefix.text) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: subject = try reader.read(Subject.rooms)
        case 2: subject = .room
        case 3: subject = try reader.read(Subject.history)
        case 4: subject = try reader.read(Subject.members)
        case 5: subject = try reader.read(Subject.users)
        case 6: subject = try reader.read(Subject.signal)
        case 7: subject = try reader.read(Subject.message)
        case 8: subject = try reader.read(Subject.changes)
        case 9: subject = try reader.read(Subject.inbox)
        case 10:
            subject = try reader.read(Subject.inbox)
            isListedOnly = true
        case 11: subject = try reader.read(Subject.roster)
        case 12: subject = try reader.read(Subject.badge)
        default: throw .malformed
        }
        requester = try reader.read()
        if !reader.isAtEnd { issuer = try reader.string() }
        guard !reader.isAtEnd else { return }
        userPrefix = UserPrefix(try reader.string())
        guard userPrefix != .empty else { throw .malformed }
    }
}

/// Selects a page of a list.
public struct Paging: Wire {
    /// The `next` of the previous page; nil for the first page.
    public var after: String?
    /// From 1 to `maximumLimit`.
    public var limit: Int

    public static let maximumLimit = 1_000

    public init(after: String? = nil, limit: Int = Paging.maximumLimit) {
        self.after = after
        self.limit = limit
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: after, limit) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
        guard (1...Self.maximumLimit).contains(limit) else { throw .malformed }
    }
}

/// Selects a page of a history. Both bounds are exclusive; their epoch may be
/// `History.currentEpoch`.
public struct HistoryRange: Wire {
    public var before: UInt64?
    /// With it, the page has the oldest messages in the range; without it, the newest.
    public var after: UInt64?
    /// From 1 to `maximumLimit`.
    public var limit: Int

    public static let defaultLimit = 50
    public static let maximumLimit = 200

    public init(before: UInt64? = nil, after: UInt64? = nil, limit: Int = HistoryRange.defaultLimit)
    {
        self.before = before
        self.after = after
        self.limit = limit
    }

    public var isValid: Bool { (1...Self.maximumLimit).contains(limit) }

    public func write(to writer: inout ByteWriter) { writer.write(fields: before, after, limit) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A transient event, such as "typing". It is never stored, and delivered at most once.
public struct Signal: Wire {
    /// Who receives a signal.
    public enum Target: Equatable, Sendable {
        case room(UniqueID)
        case user(String)
    }

    public var target: Target
    /// The sender. A request may leave it to the token.
    public var user: String?
    public var name: String
    /// A JSON value.
    public var data: [UInt8]?

    public static let maximumNameBytes = 64

    public init(to target: Target, from user: String?, name: String, data: [UInt8]? = nil) {
        self.target = target
        self.user = user
        self.name = name
        self.data = data
    }

    public func write(to writer: inout ByteWriter) {
        switch target {
        case .room(let room): writer.write(kind: 1, room)
        case .user(let receiver): writer.write(kind: 2, receiver)
        }
        writer.write(fields: user, name, data)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: target = .room(try reader.read())
        case 2: target = .user(try reader.read())
        default: throw .malformed
        }
        user = try reader.read()
        name = try reader.read()
        data = try reader.read()
    }
}

extension ServiceMessage {
    /// A query about a room, or about all rooms if `key` is empty.
    public static func room(_ key: String, query: ChatQuery) -> ServiceMessage {
        ServiceMessage(Chat.self, key, query: query)
    }

    /// The message that stands for a signal in an HTTP exchange.
    public init(_ signal: Signal) {
        self = .room("", query: ChatQuery(.signal(signal), by: nil))
    }

    /// Nil unless this is a query for chat.
    public var chatQuery: ChatQuery? {
        service == Chat.number && isQuery && !isAnswer ? try? ChatQuery(decoding: body) : nil
    }
}
