/// A call from one cluster to another: a method of the federation's XML-RPC interface, with its
/// parameters.
///
/// `from` and `coordinator` name the calling cluster. The receiver must tolerate duplicate calls,
/// because an answer may be lost.
public enum FederationCall: Equatable, Sendable {
    case heartbeat
    /// Lists the rooms that the receiver hosts.
    case hostedRooms
    /// A user of the calling cluster joins a room.
    case joinRoom(room: UniqueID, user: String, from: ClusterName)
    /// A user of the calling cluster leaves a room.
    case leaveRoom(room: UniqueID, user: String, from: ClusterName)
    /// A user of the calling cluster sends a message.
    case forwardMessage(room: UniqueID, user: String, content: String, from: ClusterName)
    /// The host of a room relays a message.
    case messageBroadcast(room: UniqueID, ChatMessage)
    /// The host of a room reports that a member joined or left.
    case memberEventBroadcast(room: UniqueID, MemberEvent)
    /// A user of the calling cluster has disconnected.
    case memberDisconnected(room: UniqueID, user: String, from: ClusterName, reason: LeaveReason)
    /// Requests a vote on deleting the room.
    case prepareDeletion(room: UniqueID, transaction: UniqueID, coordinator: ClusterName)
    case commitDeletion(room: UniqueID, transaction: UniqueID, name: String?)
    case rollbackDeletion(room: UniqueID, transaction: UniqueID)
}

extension FederationCall: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .heartbeat: writer.write(kind: 1)
        case .hostedRooms: writer.write(kind: 2)
        case .joinRoom(let room, let user, let from): writer.write(kind: 3, room, user, from)
        case .leaveRoom(let room, let user, let from): writer.write(kind: 4, room, user, from)
        case .forwardMessage(let room, let user, let content, let from):
            writer.write(kind: 5, room, user, content, from)
        case .messageBroadcast(let room, let message): writer.write(kind: 6, room, message)
        case .memberEventBroadcast(let room, let event): writer.write(kind: 7, room, event)
        case .memberDisconnected(let room, let user, let from, let reason):
            writer.write(kind: 8, room, user, from, reason)
        case .prepareDeletion(let room, let transaction, let coordinator):
            writer.write(kind: 9, room, transaction, coordinator)
        case .commitDeletion(let room, let transaction, let name):
            writer.write(kind: 10, room, transaction, name)
        case .rollbackDeletion(let room, let transaction): writer.write(kind: 11, room, transaction)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .heartbeat
        case 2: self = .hostedRooms
        case 3: self = try reader.read(Self.joinRoom)
        case 4: self = try reader.read(Self.leaveRoom)
        case 5: self = try reader.read(Self.forwardMessage)
        case 6: self = try reader.read(Self.messageBroadcast)
        case 7: self = try reader.read(Self.memberEventBroadcast)
        case 8: self = try reader.read(Self.memberDisconnected)
        case 9: self = try reader.read(Self.prepareDeletion)
        case 10: self = try reader.read(Self.commitDeletion)
        case 11: self = try reader.read(Self.rollbackDeletion)
        default: throw .malformed
        }
    }
}

/// Parley's extension to a call: one struct after the documented parameters.
///
/// It is only sent to a peer whose heartbeat advertises support for it. All fields are optional.
public struct CallContext: Wire {
    /// The calling cluster.
    public var caller: ClusterName?
    /// Identifies the caller's outbox stream. A cluster that has lost its data starts a new stream.
    public var stream: UInt64?
    /// The call's sequence number in that stream, from 1. A number below the last accepted one is a
    /// duplicate and changes nothing. The last one may be repeated and is then executed again.
    public var number: UInt64?
    /// For a join: the last message of the room that the caller has.
    public var since: UInt64?
    /// For a forwarded message: its client's ID for it, which makes retries idempotent.
    public var clientMessageID: String?
    /// For a join: the caller has the room's changes up to this one.
    public var revision: UInt64?
    /// For a heartbeat: some of the caller's rooms in which the receiver has guests.
    public var rooms: [RoomProgress]?

    package init(
        caller: ClusterName? = nil, stream: UInt64? = nil, number: UInt64? = nil,
        since: UInt64? = nil, clientMessageID: String? = nil
    ) {
        self.caller = caller
        self.stream = stream
        self.number = number
        self.since = since
        self.clientMessageID = clientMessageID
    }

    public var isEmpty: Bool { self == CallContext() }

    public func write(to writer: inout ByteWriter) {
        writer.write(addedFederationField: revision)
        writer.write(fields: caller)
        writer.write(addedFederationField: rooms)
        writer.write(fields: stream, number, since, clientMessageID)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        revision = try reader.addedFederationField()
        caller = try reader.read()
        rooms = try reader.addedFederationField()
        stream = try reader.read()
        number = try reader.read()
        since = try reader.read()
        clientMessageID = try reader.read()
    }
}
