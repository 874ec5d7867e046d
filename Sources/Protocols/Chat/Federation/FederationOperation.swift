/// What entries of the log say about rooms between clusters.
///
/// A room belongs to one cluster, its *host*. Users of another cluster are *guests* there. Their own cluster keeps a
/// *mirror* of the room, with the host's sequence numbers, while it has users in it.
public enum FederationOperation: Equatable, Sendable {
    // To the host, by a call of another cluster.

    /// A guest joins.
    case join(CallPlace, room: UniqueID, user: String, at: WallTime)
    /// A guest leaves.
    case leave(CallPlace, room: UniqueID, user: String, reason: LeaveReason, at: WallTime)
    /// A guest sends a message. The submission's connection has no meaning.
    case send(from: ClusterName, MessageSubmission)

    // To a cluster with a mirror, by a call of the host.

    /// The room has a new message.
    case message(CallPlace?, room: UniqueID, ChatMessage)
    /// A member joined or left.
    case memberEvent(CallPlace?, room: UniqueID, MemberEvent)
    /// The host asks for a vote on the room's deletion. The answer `done` is READY.
    case prepareDeletion(room: UniqueID, transaction: UniqueID, coordinator: ClusterName)
    /// The deletion is decided. `from` is the caller, if the call names it.
    case finishDeletion(
        room: UniqueID, transaction: UniqueID, isCommitted: Bool, from: ClusterName?)

    // Of a cluster with a mirror.

    /// A user of this cluster joins a room of another one.
    case joinForeign(
        room: UniqueID, host: ClusterName, user: String, connection: ConnectionID, at: WallTime)
    /// The host does not know a member: all users of this cluster join the room again.
    case rejoin(room: UniqueID)

    // Of the leader, about another cluster.

    /// The cluster has taken the outbox up to this number.
    case delivered(ClusterName, through: UInt64)
    /// The answer to the join of this number in the outbox, which asked for the messages after `since`.
    case joinAnswered(
        ClusterName, number: UInt64, FederationAnswer, since: UInt64?, at: WallTime)
    /// The cluster is away, or back.
    case setAway(ClusterName, Bool, at: WallTime)
    /// The cluster's number for the present visit of this cluster's users.
    case visit(ClusterName, UInt64)
}

/// The caller, and the call's place in its outbox.
public struct CallPlace: Equatable, Sendable {
    /// The calling cluster.
    public var caller: ClusterName
    /// The run of its outbox; 0 if it does not say.
    public var stream: UInt64 = 0
    /// The place in that run, from 1; 0 if it does not say.
    public var number: UInt64 = 0

    package init(caller: ClusterName, stream: UInt64 = 0, number: UInt64 = 0) {
        self.caller = caller
        self.stream = stream
        self.number = number
    }
}

// MARK: - Binary form

extension FederationOperation: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .join(let place, let room, let user, let at):
            writer.write(kind: 1, place, room, user, at)
        case .leave(let place, let room, let user, let reason, let at):
            writer.write(kind: 2, place, room, user, reason, at)
        case .send(let from, let submission): writer.write(kind: 3, from, submission)
        case .message(let place, let room, let message):
            writer.write(kind: 4, place, room, message)
        case .memberEvent(let place, let room, let event):
            writer.write(kind: 5, place, room, event)
        case .prepareDeletion(let room, let transaction, let coordinator):
            writer.write(kind: 6, room, transaction, coordinator)
        case .finishDeletion(let room, let transaction, let isCommitted, let from):
            writer.write(kind: 7, room, transaction, isCommitted, from)
        case .joinForeign(let room, let host, let user, let connection, let at):
            writer.write(kind: 8, room, host, user, connection, at)
        case .rejoin(let room): writer.write(kind: 9, room)
        case .delivered(let cluster, let through): writer.write(kind: 10, cluster, through)
        case .joinAnswered(let cluster, let number, let answer, let since, let at):
            writer.write(kind: 11, cluster, number, answer, since, at)
        case .setAway(let cluster, let isAway, let at): writer.write(kind: 12, cluster, isAway, at)
        case .visit(let cluster, let visit): writer.write(kind: 13, cluster, visit)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.join)
        case 2: self = try reader.read(Self.leave)
        case 3: self = try reader.read(Self.send)
        case 4: self = try reader.read(Self.message)
        case 5: self = try reader.read(Self.memberEvent)
        case 6: self = try reader.read(Self.prepareDeletion)
        case 7: self = try reader.read(Self.finishDeletion)
        case 8: self = try reader.read(Self.joinForeign)
        case 9: self = try reader.read(Self.rejoin)
        case 10: self = try reader.read(Self.delivered)
        case 11: self = try reader.read(Self.joinAnswered)
        case 12: self = try reader.read(Self.setAway)
        case 13: self = try reader.read(Self.visit)
        default: throw .malformed
        }
    }
}

extension CallPlace: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: caller, stream, number)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
