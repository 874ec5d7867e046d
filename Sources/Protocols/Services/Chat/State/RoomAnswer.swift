/// The answer to a `RoomCommand` or a `ChatQuery`.
///
/// Sessions and idempotency keys store the answers to commands, so those never contain the text of
/// a message.
public enum RoomAnswer: Wire {
    /// Nothing was done.
    case failed(RoomFailure)
    /// To `create`, and to a query for one room.
    case room(RoomInfo)
    /// To `deleteRoom`, `update`, `setClosed`, a change of the list, and a signal.
    case done
    case published(id: UniqueID, sequence: UInt64, at: WallTime)
    /// To `edit` and `deleteMessage`.
    case changed(ChangeReceipt)
    case readPosition(ReadPosition)
    /// `next` is the `after` of the next page; nil at the end.
    case rooms([RoomInfo], next: String?)
    case history(HistoryPage)
    /// A page of members or users, and how many there are in all. `revoked` has those of the page
    /// whom the query's issuer has revoked.
    case names([String], total: Int, next: String?, revoked: [String] = [])
    /// A page of users of whom some are no `editor`, with the role of each.
    case roles([String], [UserRole], next: String?, revoked: [String] = [])
    case message(ChatMessage)
    case inbox([InboxEntry], next: String?)
    /// A page of a `Roster`, and how many users it has in all.
    case roster([RosterEntry], total: Int, next: String?)
    /// To a mute or a ban: the restriction in force, and the mute that follows it, if any.
    case restricted([RestrictionRecord])
    case badge(InboxTotals)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .failed(let failure): writer.write(kind: 0, failure)
        case .room(let room): writer.write(kind: 1, room)
        case .done: writer.write(kind: 2)
        case .published(let id, let sequence, let at): writer.write(kind: 3, id, sequence, at)
        case .changed(let receipt): writer.write(kind: 4, receipt)
        case .readPosition(let position): writer.write(kind: 5, position)
        case .rooms(let rooms, let next): writer.write(kind: 6, rooms, next)
        case .history(let page): writer.write(kind: 7, page)
        case .names(let names, let total, let next, let revoked):
            writer.write(kind: 8, names, total, next, revoked)
        case .roles(let names, let roles, let next, let revoked):
            writer.write(kind: 9, names, roles, next, revoked)
        case .message(let message): writer.write(kind: 10, message)
        case .inbox(let entries, let next): writer.write(kind: 11, entries, next)
        case .roster(let page, let total, let next): writer.write(kind: 12, page, total, next)
        case .restricted(let records): writer.write(kind: 13, records)
        case .badge(let totals): writer.write(kind: 14, totals)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = try reader.read(Self.failed)
        case 1: self = try reader.read(Self.room)
        case 2: self = .done
        case 3: self = try reader.read(Self.published)
        case 4: self = try reader.read(Self.changed)
        case 5: self = try reader.read(Self.readPosition)
        case 6: self = try reader.read(Self.rooms)
        case 7: self = try reader.read(Self.history)
        case 8: self = try reader.read(Self.names)
        case 9: self = try reader.read(Self.roles)
        case 10: self = try reader.read(Self.message)
        case 11: self = try reader.read(Self.inbox)
        case 12: self = try reader.read(Self.roster)
        case 13: self = try reader.read(Self.restricted)
        case 14: self = try reader.read(Self.badge)
        default: throw .malformed
        }
    }
}

/// Why the state refuses a `RoomCommand` or a `ChatQuery`.
public enum RoomFailure: Error, Wire {
    case invalidRequest
    case roomNotFound
    /// The message is not stored, or is deleted and cannot be edited.
    case messageNotFound
    /// `room` has the name; nil if the requester must not learn its ID.
    case nameTaken(room: UniqueID?)
    /// The user is not on the list of a private room, has too low a role, or is not the author or
    /// the creator.
    case unauthorized
    /// Another cluster hosts the room, it is closed or being deleted, or it is of the wrong kind:
    /// only a private room has a list, and only a public one has subscriptions and restrictions.
    case invalidState
    /// The client message ID belongs to a different message.
    case messageIDReused
    /// The user is muted in a public room.
    case muted
    /// The user is banned from a public room.
    case banned

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .invalidRequest: writer.write(kind: 0)
        case .roomNotFound: writer.write(kind: 1)
        case .messageNotFound: writer.write(kind: 2)
        case .nameTaken(let room): writer.write(kind: 3, room)
        case .unauthorized: writer.write(kind: 4)
        case .invalidState: writer.write(kind: 5)
        case .messageIDReused: writer.write(kind: 6)
        case .muted: writer.write(kind: 7)
        case .banned: writer.write(kind: 8)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .invalidRequest
        case 1: self = .roomNotFound
        case 2: self = .messageNotFound
        case 3: self = .nameTaken(room: try reader.read())
        case 4: self = .unauthorized
        case 5: self = .invalidState
        case 6: self = .messageIDReused
        case 7: self = .muted
        case 8: self = .banned
        default: throw .malformed
        }
    }
}

/// What a cluster knows about its own rooms, but not about those that other clusters list.
public struct RoomDetails: Wire {
    public var isPrivate: Bool
    /// The sequence number of the newest message.
    public var lastSequence: UInt64
    /// How many edits and deletions of messages there have been.
    public var revision: UInt64
    /// The sequence number of the last message that the acting user has read; nil without a user.
    public var readSequence: UInt64?
    /// How many messages after `readSequence` are deleted, lost or dropped. A badge omits them.
    public var unreadableCount: UInt64 = 0
    public var isClosed = false
    /// That of the acting user.
    public var role = UserRole.editor
    public var isSubscribed = false
    public var restriction: Restriction?
    public var restrictionDetails: RestrictionDetails?
    /// The application's JSON value.
    public var data: [UInt8]?

    public init(
        isPrivate: Bool = false, lastSequence: UInt64 = 0, revision: UInt64 = 0,
        readSequence: UInt64? = nil
    ) {
        self.isPrivate = isPrivate
        self.lastSequence = lastSequence
        self.revision = revision
        self.readSequence = readSequence
    }

    public func write(to writer: inout ByteWriter) {
        // Sessions have stored answers in which the first byte is only `isPrivate`.
        var flags: UInt8 = (isPrivate ? 1 : 0) | (isClosed ? 2 : 0) | (data == nil ? 0 : 16)
        if unreadableCount > 0 || isSubscribed || restriction != nil { flags |= 32 }
        if restrictionDetails != nil { flags |= 64 }
        writer.write(kind: flags | role.rawValue << 2, lastSequence, revision, readSequence)
        data?.write(to: &writer)
        restrictionDetails?.write(to: &writer)
        if flags & 32 != 0 { writer.write(fields: unreadableCount, isSubscribed, restriction) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let flags = try reader.byte()
        guard flags < 128, let role = UserRole(rawValue: flags >> 2 & 3) else { throw .malformed }
        self.init(
            isPrivate: flags & 1 != 0, lastSequence: try reader.read(), revision: try reader.read(),
            readSequence: try reader.read())
        isClosed = flags & 2 != 0
        self.role = role
        if flags & 16 != 0 { data = try reader.byteString() }
        if flags & 64 != 0 { restrictionDetails = try RestrictionDetails(from: &reader) }
        guard flags & 32 != 0 else { return }
        unreadableCount = try reader.number()
        isSubscribed = try reader.flag()
        restriction = try reader.read()
    }
}

/// A room of this cluster, as an answer describes it.
public struct RoomInfo: Wire {
    /// Its `admin` is the node that administers the room now.
    public var creation: RoomCreation
    public var memberCount: Int
    public var details: RoomDetails

    public init(creation: RoomCreation, memberCount: Int, details: RoomDetails) {
        self.creation = creation
        self.memberCount = memberCount
        self.details = details
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: creation, memberCount, details)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// Confirms the edit or deletion of a message.
public struct ChangeReceipt: Wire {
    public var id: UniqueID
    public var sequence: UInt64
    public var revision: UInt64
    /// Nil for a deletion.
    public var editedAt: WallTime?
    /// Other clusters may have received the message. The change does not reach them.
    public var hasRemoteCopies: Bool

    public init(
        id: UniqueID, sequence: UInt64, revision: UInt64, editedAt: WallTime?, hasRemoteCopies: Bool
    ) {
        self.id = id
        self.sequence = sequence
        self.revision = revision
        self.editedAt = editedAt
        self.hasRemoteCopies = hasRemoteCopies
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, sequence, revision, editedAt, hasRemoteCopies)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// How far a user has read in a room.
public struct ReadPosition: Wire {
    public var user: String
    public var readSequence: UInt64
    public var lastSequence: UInt64
    /// How many messages after `readSequence` are deleted, lost or dropped. A badge omits them.
    public var unreadableCount: UInt64 = 0

    public init(user: String, readSequence: UInt64, lastSequence: UInt64) {
        self.user = user
        self.readSequence = readSequence
        self.lastSequence = lastSequence
    }

    public func write(to writer: inout ByteWriter) {
        if unreadableCount > 0 { writer.writeExtensionMarker() }
        writer.write(fields: user, readSequence, lastSequence)
        if unreadableCount > 0 { writer.write(unreadableCount) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let hasUnreadable = try reader.skipExtensionMarker()
        self = try reader.read(Self.init)
        if hasUnreadable { unreadableCount = try reader.number() }
    }
}

/// Consecutive messages of a history, or its changed messages in the order of their revisions.
public struct HistoryPage: Wire {
    /// Oldest first.
    public var messages: [ChatMessage]
    /// More messages of the range are stored, in the direction of reading.
    public var hasMore: Bool
    /// The sequence number of the oldest stored message, or of the next one if there is none.
    public var firstSequence: UInt64
    public var lastSequence: UInt64
    public var revision: UInt64

    /// A page ends at about this many bytes of JSON.
    public static let maximumBytes = 1_000_000

    public init(
        messages: [ChatMessage], hasMore: Bool, firstSequence: UInt64, lastSequence: UInt64,
        revision: UInt64
    ) {
        self.messages = messages
        self.hasMore = hasMore
        self.firstSequence = firstSequence
        self.lastSequence = lastSequence
        self.revision = revision
    }

    /// An upper bound of a message's size in a page. JSON may escape every byte of a string.
    public static func size(of message: ChatMessage) -> Int {
        320 + 2 * message.userText.count + (message.changedBy.map { 16 + 6 * $0.utf8.count } ?? 0)
            + message.contentText.count + message.payloadBytes
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: messages, hasMore, firstSequence, lastSequence, revision)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension RoomAnswer {
    /// Marks the revoked users in a list, or the acting `user` of a badge.
    package func marking(user: String?, where isRevoked: (String) -> Bool) -> RoomAnswer {
        switch self {
        case .names(let names, let total, let next, _):
            return .names(names, total: total, next: next, revoked: names.filter(isRevoked))
        case .roles(let names, let roles, let next, _):
            return .roles(names, roles, next: next, revoked: names.filter(isRevoked))
        case .roster(var entries, let total, let next):
            for index in entries.indices {
                entries[index].isRevoked = isRevoked(entries[index].position.user)
            }
            return .roster(entries, total: total, next: next)
        case .badge(var totals):
            totals.isRevoked = user.map(isRevoked) ?? false
            return .badge(totals)
        default: return self
        }
    }
}
