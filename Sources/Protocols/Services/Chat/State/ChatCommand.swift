/// A command in the log that changes chat.
///
/// The node that received the request chooses ids and wall times, so a retried proposal carries the
/// same ones. Wall times are only for display. A connection belongs to the node that owns the
/// command's session.
public enum ChatCommand: Wire {
    case createRoom(RoomCreation)
    /// Adds a user to a room through a connection.
    case join(room: UniqueID, user: String, connection: ConnectionID, at: WallTime)
    /// Ends one membership.
    case leave(room: UniqueID, user: String, connection: ConnectionID, at: WallTime)
    /// Ends all memberships of a connection. If the answer is `left`, it has ended only
    /// `StateLimits.itemsPerSlice` of them, and must be repeated.
    case disconnect(connection: ConnectionID, reason: LeaveReason, at: WallTime)
    /// Appends a message to a room's history.
    case send(MessageSubmission)
    /// Begins to delete a room.
    case deleteRoom(RoomDeletion)
    /// Commits or aborts a deletion. The leader proposes it once it has the votes.
    case decideDeletion(room: UniqueID, transaction: UniqueID, DeletionVerdict)
    /// Sets the history limits to those in the leader's configuration.
    case setHistoryLimits(HistoryLimits)
    /// An operation on rooms shared between clusters.
    indirect case federation(FederationOperation)
    /// Like `join`, but the user need not be on the list of a private room.
    case joinAsModerator(room: UniqueID, user: String, connection: ConnectionID, at: WallTime)
    /// The only command that clients send themselves.
    indirect case room(RoomCommand)

    public var encodedSizeHint: Int {
        switch self {
        case .send(let new): 8 + new.maxEncodedSize + (new.draft.data?.count ?? 0)
        case .room(let command): 120 + (command.draft?.payloadBytes ?? 0)
        default: 56
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .createRoom(let creation): writer.write(kind: 1, creation)
        case .join(let room, let user, let connection, let at):
            writer.write(kind: 2, room, user, connection, at)
        case .leave(let room, let user, let connection, let at):
            writer.write(kind: 3, room, user, connection, at)
        case .disconnect(let connection, let reason, let at):
            writer.write(kind: 4, connection, reason, at)
        case .send(let submission):
            let data = submission.draft.data
            if submission.draft.marksRead { return writer.write(kind: 13, submission, data) }
            guard let data else { return writer.write(kind: 5, submission) }
            writer.write(kind: 10, submission, data)
        case .deleteRoom(let deletion):
            writer.write(kind: deletion.onlyIfPersonal ? 17 : 6, deletion)
        case .decideDeletion(let room, let transaction, let verdict):
            writer.write(kind: 7, room, transaction, verdict)
        case .setHistoryLimits(let limits): writer.write(kind: 8, limits)
        case .federation(let operation): writer.write(kind: 9, operation)
        case .joinAsModerator(let room, let user, let connection, let at):
            writer.write(kind: 11, room, user, connection, at)
        case .room(let command) where command.origin.onlyIfPersonal: writer.write(kind: 18, command)
        case .room(let command) where command.data != nil:
            writer.write(kind: 16, command, command.roles, command.data)
        case .room(let command) where !command.roles.isEmpty:
            writer.write(kind: 15, command, command.roles)
        case .room(let command):
            writer.write(kind: command.draft?.marksRead == true ? 14 : 12, command)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.createRoom)
        case 2: self = try reader.read(Self.join)
        case 3: self = try reader.read(Self.leave)
        case 4: self = try reader.read(Self.disconnect)
        case 6: self = try reader.read(Self.deleteRoom)
        case 7: self = try reader.read(Self.decideDeletion)
        case 8: self = try reader.read(Self.setHistoryLimits)
        case 9: self = try reader.read(Self.federation)
        case 11: self = try reader.read(Self.joinAsModerator)
        case 12: self = try reader.read(Self.room)
        case 14:
            var command = try RoomCommand(from: &reader)
            command.draft?.marksRead = true
            self = .room(command)
        case 15:
            var command = try RoomCommand(from: &reader)
            command.roles = try reader.read()
            guard case .create = command.action, !command.roles.isEmpty else { throw .malformed }
            self = .room(command)
        case 16:
            var command = try RoomCommand(from: &reader)
            command.roles = try reader.read()
            command.data = try reader.read()
            guard case .create = command.action, command.data != nil else { throw .malformed }
            self = .room(command)
        case 17:
            var deletion = try RoomDeletion(from: &reader)
            deletion.onlyIfPersonal = true
            self = .deleteRoom(deletion)
        case 18:
            var command = try RoomCommand(from: &reader)
            command.origin.onlyIfPersonal = true
            guard case .deleteRoom = command.action else { throw .malformed }
            self = .room(command)
        case let tag:
            guard let kind = SubmissionView.Kind(rawValue: tag) else { throw .malformed }
            self = .send(try SubmissionView(kind, from: &reader).decoded)
        }
    }
}

/// The parameters of a new room.
public struct RoomCreation: Wire {
    public var id: UniqueID
    /// Unique in the cluster.
    public var name: String
    /// The user who requested the room.
    public var creator: String
    /// May be empty.
    public var description: String
    /// The node that received the request; it administers the room.
    public var admin: NodeID
    /// When it was requested, for display.
    public var at: WallTime

    public init(
        id: UniqueID, name: String, creator: String, description: String, admin: NodeID,
        at: WallTime
    ) {
        self.id = id
        self.name = name
        self.creator = creator
        self.description = description
        self.admin = admin
        self.at = at
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, name, creator, description, admin, at)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// Why a member left a room.
public enum LeaveReason: UInt8, WireCase, CaseIterable {
    /// The member asked to leave.
    case requested = 0
    /// The connection was closed.
    case disconnected = 1
    /// The node that held the connection is unreachable.
    case nodeUnreachable = 2
    /// The member was idle for too long.
    case inactive = 3
    /// The user was removed from the list of a private room.
    case removed = 4
    /// How clients are told of `removed` in a public room. The state never has it.
    case banned = 5

    /// The reasons that clusters report to each other. They do not share private rooms.
    public static let federated: [LeaveReason] = [
        .requested, .disconnected, .nodeUnreachable, .inactive,
    ]
}
