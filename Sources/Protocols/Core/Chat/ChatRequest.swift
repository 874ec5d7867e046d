/// A client's request to the chat service, as drivers and recordings carry it.
///
/// Programs and recordings depend on these cases, so some requests have several forms. A node
/// converts a request to a `ChatAction` when it arrives, and works only with that.
public enum ChatRequest: Wire {
    /// The rooms that this node administers.
    case listRooms
    /// All rooms of the cluster.
    case discoverRooms
    case createRoom(name: String, creator: String, description: String)
    /// Joins a room. The history follows: all of it, or the messages after `since`, whose epoch may
    /// be `History.currentEpoch`. `limit` keeps only the newest of these.
    case joinRoom(room: UniqueID, user: String, since: UInt64?, limit: UInt64? = nil)
    case leaveRoom(room: UniqueID, user: String)
    /// Only the room's creator may delete it.
    case deleteRoom(room: UniqueID, user: String)
    case sendMessage(room: UniqueID, user: String, content: String, clientMessageID: String?)
    /// A call from another cluster.
    indirect case call(FederationCall, CallContext)
    /// A room by name, or a page of a list.
    indirect case findRooms(RoomQuery)

    // Where the user is optional, a closed node takes a missing one from the token. The epoch of a
    // sequence number may be `History.currentEpoch`.

    /// Like `sendMessage`, with a JSON value.
    indirect case sendMessageWithData(
        room: UniqueID, user: String, content: String, clientMessageID: String?, data: [UInt8])
    indirect case createPrivateRoom(
        name: String, creator: String, description: String, users: [String])
    /// Like `joinRoom`, but the client also receives edits, deletions and signals.
    indirect case joinWithUpdates(room: UniqueID, user: String, DeliveryStart)
    /// Receives what a member with updates receives, without becoming one.
    indirect case watchRoom(room: UniqueID, user: String?, DeliveryStart)
    case unwatchRoom(room: UniqueID)
    indirect case getHistory(room: UniqueID, user: String?, HistoryRange)
    indirect case editMessage(room: UniqueID, user: String?, sequence: UInt64, MessageEdit)
    case deleteMessage(room: UniqueID, user: String?, sequence: UInt64)
    case markRead(room: UniqueID, user: String?, sequence: UInt64)
    /// Answered only if it fails.
    indirect case signal(Signal)
    /// A signal over HTTP. It is answered like the service query `ServiceMessage(signal)`.
    indirect case postSignal(Signal)
    /// Receives the signals to a user.
    case listen(user: String)
    case unlisten(user: String)
    /// Like `sendMessageWithData`, and moves the sender's read position to the message.
    indirect case sendAndMarkRead(
        room: UniqueID, user: String, content: String, clientMessageID: String?, data: [UInt8]?)
    /// Like `listen`, but the client also receives the user's new read positions.
    case listenWithPositions(user: String)
    /// Like `createPrivateRoom`, with at least one role. Its user need not be among `users`.
    indirect case createRoomWithRoles(
        name: String, creator: String, description: String, users: [String], roles: [InitialRole])
    /// Like `listen`, but the client also receives `ChatReply.inboxChanged`.
    case listenWithInbox(user: String, withPositions: Bool)
    /// Sends a message with any fields. The other cases that send one are shorthands for it.
    indirect case send(MemberMessage)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .listRooms: writer.write(kind: 1)
        case .discoverRooms: writer.write(kind: 2)
        case .createRoom(let name, let creator, let description):
            writer.write(kind: 3, name, creator, description)
        case .joinRoom(let room, let user, let since, let limit):
            writer.write(kind: 4, room, user, since, limit)
        case .leaveRoom(let room, let user): writer.write(kind: 5, room, user)
        case .deleteRoom(let room, let user): writer.write(kind: 6, room, user)
        case .sendMessage(let room, let user, let content, let clientMessageID):
            writer.write(kind: 7, room, user, content, clientMessageID)
        case .call(let call, let context): writer.write(kind: 8, call, context)
        case .findRooms(let query): writer.write(kind: 9, query)
        case .sendMessageWithData(let room, let user, let content, let clientMessageID, let data):
            writer.write(kind: 10, room, user, content, clientMessageID, data)
        case .createPrivateRoom(let name, let creator, let description, let users):
            writer.write(kind: 11, name, creator, description, users)
        case .joinWithUpdates(let room, let user, let start):
            writer.write(kind: 12, room, user, start)
        case .watchRoom(let room, let user, let start): writer.write(kind: 13, room, user, start)
        case .unwatchRoom(let room): writer.write(kind: 14, room)
        case .getHistory(let room, let user, let range): writer.write(kind: 15, room, user, range)
        case .editMessage(let room, let user, let sequence, let edit):
            writer.write(kind: 16, room, user, sequence, edit)
        case .deleteMessage(let room, let user, let sequence):
            writer.write(kind: 17, room, user, sequence)
        case .markRead(let room, let user, let sequence):
            writer.write(kind: 18, room, user, sequence)
        case .signal(let signal): writer.write(kind: 19, signal)
        case .postSignal(let signal): writer.write(kind: 20, signal)
        case .listen(let user): writer.write(kind: 21, user)
        case .unlisten(let user): writer.write(kind: 22, user)
        case .sendAndMarkRead(let room, let user, let content, let clientMessageID, let data):
            writer.write(kind: 23, room, user, content, clientMessageID, data)
        case .listenWithPositions(let user): writer.write(kind: 24, user)
        case .createRoomWithRoles(let name, let creator, let description, let users, let roles):
            writer.write(kind: 25, name, creator, description, users, roles)
        case .listenWithInbox(let user, let withPositions):
            writer.write(kind: 26, user, withPositions)
        case .send(let message): writer.write(kind: 27, message.room, message.user, message.draft)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .listRooms
        case 2: self = .discoverRooms
        case 3: self = try reader.read(Self.createRoom)
        case 4: self = try reader.read(Self.joinRoom)
        case 5: self = try reader.read(Self.leaveRoom)
        case 6: self = try reader.read(Self.deleteRoom)
        case 7: self = try reader.read(Self.sendMessage)
        case 8: self = try reader.read(Self.call)
        case 9: self = try reader.read(Self.findRooms)
        case 10: self = try reader.read(Self.sendMessageWithData)
        case 11: self = try reader.read(Self.createPrivateRoom)
        case 12: self = try reader.read(Self.joinWithUpdates)
        case 13: self = try reader.read(Self.watchRoom)
        case 14: self = try reader.read(Self.unwatchRoom)
        case 15: self = try reader.read(Self.getHistory)
        case 16: self = try reader.read(Self.editMessage)
        case 17: self = try reader.read(Self.deleteMessage)
        case 18: self = try reader.read(Self.markRead)
        case 19: self = try reader.read(Self.signal)
        case 20: self = try reader.read(Self.postSignal)
        case 21: self = try reader.read(Self.listen)
        case 22: self = try reader.read(Self.unlisten)
        case 23: self = try reader.read(Self.sendAndMarkRead)
        case 24: self = try reader.read(Self.listenWithPositions)
        case 25: self = try reader.read(Self.createRoomWithRoles)
        case 26: self = try reader.read(Self.listenWithInbox)
        case 27: self = .send(try reader.read(MemberMessage.init))
        default: throw .malformed
        }
    }
}

/// Where the delivery of a room's messages and changes begins.
public struct DeliveryStart: Wire {
    /// As in `ChatRequest.joinRoom`.
    public var since: UInt64?
    /// As in `ChatRequest.joinRoom`.
    public var limit: UInt64?
    /// The client knows the changes up to this revision. It has an epoch like a sequence number.
    public var revision: UInt64?

    public init(since: UInt64? = nil, limit: UInt64? = nil, revision: UInt64? = nil) {
        self.since = since
        self.limit = limit
        self.revision = revision
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: since, limit, revision) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension ChatRequest {
    /// The name for rooms in tokens.
    package static let scope = "room"
    /// The name for the moderation of rooms in tokens.
    package static let moderationScope = "moderate"
    /// The maximum number of rooms that one connection may be in when it asks to watch another.
    package static let maxWatchedRooms = 1_000
    /// The maximum number of users as whom one connection may listen.
    package static let maxListenedUsers = 100
}

extension ChatRequest {
    /// Sends a member's message. A plain one becomes `sendMessage`, which needs no allocation.
    public init(sending draft: MessageDraft, to room: UniqueID, as user: String) {
        let id = draft.clientMessageID
        self =
            draft.isPlain
            ? .sendMessage(room: room, user: user, content: draft.content, clientMessageID: id)
            : .send(MemberMessage(room: room, user: user, draft: draft))
    }

    /// The message of `send` or one of its shorthands; nil for other requests.
    public var message: MemberMessage? {
        if case .send(let message) = ChatAction(self) { message } else { nil }
    }

    /// The query of a request for rooms; nil for other requests.
    public var roomQuery: RoomQuery? { ChatAction(self).roomQuery }

    /// The command that this request stands for, with its key; nil if only the agent has one.
    public var roomCommand: (key: String, command: RoomCommand)? { ChatAction(self).roomCommand }
}
