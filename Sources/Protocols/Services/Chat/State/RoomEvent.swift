/// The result of a chat command.
public enum ChatAnswer: Wire {
    case done
    /// The room exists.
    case roomCreated(UniqueID)
    /// The user is a member. `lastSequence` is the room's last sequence number at that moment.
    case joined(room: UniqueID, lastSequence: UInt64)
    /// The membership has ended.
    case left(room: UniqueID)
    /// The deletion has begun.
    case deletionBegun(transaction: UniqueID)
    /// The room's host decides. Its answer arrives as `RoomEvent.foreignJoin`.
    case joinPending
    /// The message is in the history.
    case sent(room: UniqueID, id: UniqueID, sequence: UInt64, at: WallTime)
    /// The answer to a client's command or query.
    indirect case room(RoomAnswer)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(kind: 0)
        case .roomCreated(let room): writer.write(kind: 1, room)
        case .joined(let room, let last): writer.write(kind: 2, room, last)
        case .left(let room): writer.write(kind: 3, room)
        case .deletionBegun(let transaction): writer.write(kind: 4, transaction)
        case .joinPending: writer.write(kind: 5)
        case .sent(let room, let id, let sequence, let at):
            writer.bytes.append(atMost: 41 + ByteCursor.varintLimit) {
                $0.put(byte: 6)
                $0.put(room)
                $0.put(id)
                $0.put(varint: sequence)
                $0.put(fixed: at.milliseconds)
            }
        case .room(let answer): writer.write(kind: 7, answer)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done
        case 1: self = try reader.read(Self.roomCreated)
        case 2: self = try reader.read(Self.joined)
        case 3: self = try reader.read(Self.left)
        case 4: self = try reader.read(Self.deletionBegun)
        case 5: self = .joinPending
        case 6: self = try reader.read(Self.sent)
        case 7: self = try reader.read(Self.room)
        default: throw .malformed
        }
    }
}

/// A change to a room, caused by a log entry. Each node notifies its own clients.
///
/// The cases that are larger than `message` are indirect.
public enum RoomEvent: Writable {
    /// A message was appended to a room's history.
    case message(room: UniqueID, ChatMessage)
    /// A user joined a room through the connection `by`, or left it.
    indirect case member(room: UniqueID, MemberEvent, by: MemberConnection = .nobody)
    /// A deletion has begun.
    indirect case deletionBegun(
        room: UniqueID, transaction: UniqueID, by: MemberConnection, user: String)
    /// A room was deleted. `requester` is nil for a mirror, which its host deletes.
    indirect case roomDeleted(
        room: UniqueID, name: String, transaction: UniqueID, requester: MemberConnection?,
        without: [ClusterName])
    /// A deletion was aborted because the cluster `by` voted against it.
    indirect case deletionAborted(
        room: UniqueID, transaction: UniqueID, requester: MemberConnection, by: ClusterName,
        reason: String)
    /// The host's answer to a join.
    indirect case foreignJoin(by: MemberConnection, room: UniqueID, user: String, refused: Refusal?)
    /// A local user left a mirror, and the host must be notified.
    indirect case guestLeft(room: UniqueID, host: ClusterName, user: String, reason: LeaveReason)
    /// A mirror's history skipped messages.
    case historyJumped(room: UniqueID)
    /// A message was edited or deleted.
    case messageChanged(room: UniqueID, ChatMessage)
    /// A user was removed from a private room, or banned from a public one. If the user had joined
    /// through `connections`, the event for the other members follows.
    indirect case userRemoved(room: UniqueID, MemberEvent, connections: [MemberConnection])
    /// A user's read position has moved.
    case markedRead(room: UniqueID, ReadPosition)
    /// A moderator has changed the room or its list.
    indirect case notice(room: UniqueID, RoomNotice)
    /// The room has changed in these users' inboxes: it was created, deleted, subscribed or
    /// unsubscribed, has muted the user, or has lost messages to age or damage.
    indirect case inboxesChanged(room: UniqueID, users: OrderedMap<TextKey, Nothing>)
    /// A user has this restriction now.
    indirect case restricted(room: UniqueID, user: String, Restriction?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .message(let room, let message): writer.write(kind: 1, room, message)
        case .member(let room, let event, let by):
            switch event.kind {
            case .joined:
                writer.write(kind: 2, room, event.user, by, event.memberCount, event.at)
            case .left:
                writer.write(
                    kind: 3, room, event.user, event.memberCount, event.reason, event.at)
            }
        case .deletionBegun(let room, let transaction, let by, let user):
            writer.write(kind: 4, room, transaction, by, user)
        case .roomDeleted(let room, let name, let transaction, let requester, let without):
            writer.write(kind: 5, room, name, transaction, requester, without)
        case .deletionAborted(let room, let transaction, let requester, let by, let reason):
            writer.write(kind: 6, room, transaction, requester, by, reason)
        case .foreignJoin(let by, let room, let user, let refused):
            writer.write(kind: 7, by, room, user, refused)
        case .guestLeft(let room, let host, let user, let reason):
            writer.write(kind: 8, room, host, user, reason)
        case .historyJumped(let room): writer.write(kind: 9, room)
        case .messageChanged(let room, let message): writer.write(kind: 10, room, message)
        case .userRemoved(let room, let event, let connections):
            writer.write(kind: 11, room, event, connections)
        case .markedRead(let room, let position): writer.write(kind: 12, room, position)
        case .notice(let room, let notice): writer.write(kind: 13, room, notice)
        case .inboxesChanged(let room, let users): writer.write(kind: 14, room, users.count)
        case .restricted(let room, let user, let new): writer.write(kind: 15, room, user, new)
        }
    }
}

/// Identifies a connection across the cluster, by its node's session and its id on that node.
public struct MemberConnection: Hashable, Comparable, Wire {
    /// The session of the node that holds the connection.
    public var session: SessionID
    /// The connection's id on that node.
    public var connection: ConnectionID

    public init(session: SessionID, connection: ConnectionID) {
        self.session = session
        self.connection = connection
    }

    /// A placeholder that matches no connection of this cluster.
    public static let nobody = MemberConnection(session: SessionID(0), connection: .guest)

    /// Orders by session, then by connection.
    public static func < (a: MemberConnection, b: MemberConnection) -> Bool {
        (a.session, a.connection) < (b.session, b.connection)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: session, connection)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A user joined a room or left it.
public struct MemberEvent: Wire {
    /// Joined or left.
    public enum Kind: UInt8, WireCase {
        /// `member_joined`.
        case joined = 0
        /// `member_left`.
        case left = 1
    }

    public var kind: Kind
    public var user: String
    /// The number of members after the event.
    public var memberCount: Int
    /// Why the user left; `requested` for a user who joined.
    public var reason = LeaveReason.requested
    /// For display only.
    public var at: WallTime

    package init(
        kind: Kind, user: String, memberCount: Int, reason: LeaveReason = LeaveReason.requested,
        at: WallTime
    ) {
        self.kind = kind
        self.user = user
        self.memberCount = memberCount
        self.reason = reason
        self.at = at
    }
}

extension MemberEvent {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: kind, user, memberCount, reason, at)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension ConnectionID {
    /// A placeholder for the connection of a guest.
    package static let guest = ConnectionID(slot: 0, generation: 0)
}
