/// A logged operation on rooms that are shared between clusters.
///
/// A room belongs to one cluster, its *host*. Users of another cluster are *guests* there. Their own cluster keeps a
/// *mirror* of the room, with the host's sequence numbers, while it has users in it.
public enum FederationOperation: Equatable, Sendable {
    // At the host, caused by a call from another cluster.

    /// A guest joins.
    case join(CallPosition, room: UniqueID, user: String, at: WallTime)
    /// A guest leaves.
    case leave(CallPosition, room: UniqueID, user: String, reason: LeaveReason, at: WallTime)
    /// A guest sends a message. The submission's connection is ignored.
    case send(from: ClusterName, MessageSubmission)
    /// The cluster has shown another token. Nil if it needs none, or may not read its guests' rooms.
    case grant(ClusterName, PeerGrant?, at: WallTime)

    // At a cluster with a mirror, caused by a call from the host.

    /// The room has a new message.
    case message(CallPosition?, room: UniqueID, ChatMessage)
    /// A member joined or left.
    case memberEvent(CallPosition?, room: UniqueID, MemberEvent)
    /// The host requests a vote on the room's deletion. The answer `done` means READY.
    case prepareDeletion(room: UniqueID, transaction: UniqueID, coordinator: ClusterName)
    /// The deletion was committed or rolled back. `from` is the caller, if the call identifies it.
    case finishDeletion(
        room: UniqueID, transaction: UniqueID, isCommitted: Bool, from: ClusterName?)

    // Submitted by a cluster with a mirror.

    /// A local user joins a room of another cluster.
    case joinForeign(
        room: UniqueID, host: ClusterName, user: String, connection: ConnectionID, at: WallTime)
    /// The host does not know one of the members, so all local users rejoin the room.
    case rejoin(room: UniqueID)
    /// These mirrors lack changes of their host.
    case refresh([UniqueID])

    // Submitted by the leader, about another cluster.

    /// The cluster has received the outbox items up to this number.
    case delivered(ClusterName, through: UInt64)
    /// The answer to the join with this outbox number, which requested the messages after `since`.
    case joinAnswered(ClusterName, number: UInt64, FederationAnswer, since: UInt64?, at: WallTime)
    /// The cluster is away (unreachable) or back.
    case setAway(ClusterName, Bool, at: WallTime)
    /// The visit number that the other cluster currently assigns to this cluster's users.
    case visit(ClusterName, UInt64)
}

/// The calling cluster, and the call's position in its outbox.
public struct CallPosition: Equatable, Sendable {
    public var caller: ClusterName
    /// Identifies the incarnation of the caller's outbox; 0 if not given.
    public var stream: UInt64 = 0
    /// The position in that stream, from 1; 0 if not given.
    public var number: UInt64 = 0

    package init(caller: ClusterName, stream: UInt64 = 0, number: UInt64 = 0) {
        self.caller = caller
        self.stream = stream
        self.number = number
    }
}

// MARK: - Encoding

extension FederationOperation: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .join(let position, let room, let user, let at):
            writer.write(kind: 1, position, room, user, at)
        case .leave(let position, let room, let user, let reason, let at):
            writer.write(kind: 2, position, room, user, reason, at)
        case .send(let from, let submission): writer.write(kind: 3, from, submission)
        case .message(let position, let room, let message):
            writer.write(kind: 4, position, room, message)
        case .memberEvent(let position, let room, let event):
            writer.write(kind: 5, position, room, event)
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
        case .grant(let cluster, let grant, let at): writer.write(kind: 14, cluster, grant, at)
        case .refresh(let rooms): writer.write(kind: 15, rooms)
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
        case 14: self = try reader.read(Self.grant)
        case 15: self = try reader.read(Self.refresh)
        default: throw .malformed
        }
    }
}

extension CallPosition: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: caller, stream, number)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
