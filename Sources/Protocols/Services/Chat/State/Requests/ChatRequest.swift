/// A client's request to the chat service, with one case for each kind of request.
///
/// A new option of a request is a new field, not another case. Where the user is optional, a closed
/// node takes a missing one from the token. The epoch of a sequence number may be
/// `History.currentEpoch`.
public indirect enum ChatRequest: Equatable, Sendable {
    /// A room by name, or a page of a list.
    case findRooms(RoomQuery)
    case createRoom(NewRoom)
    /// The history follows. With `wantsUpdates`, the client also receives edits, deletions and signals.
    case joinRoom(room: UniqueID, user: String, DeliveryStart, wantsUpdates: Bool)
    case leaveRoom(room: UniqueID, user: String)
    /// Only the room's creator may delete it.
    case deleteRoom(room: UniqueID, user: String)
    case send(MemberMessage)
    /// Receives what a member with updates receives, without becoming one.
    case watchRoom(room: UniqueID, user: String?, DeliveryStart)
    case unwatchRoom(room: UniqueID)
    case getHistory(room: UniqueID, user: String?, HistoryRange)
    case editMessage(room: UniqueID, user: String?, sequence: UInt64, MessageEdit)
    case deleteMessage(room: UniqueID, user: String?, sequence: UInt64)
    case markRead(room: UniqueID, user: String?, sequence: UInt64)
    /// Over HTTP, a signal is answered like a query. Otherwise only its failure is.
    case signal(Signal, overHTTP: Bool = false)
    /// Receives the signals to a user, and optionally their read positions and inbox.
    case listen(user: String, withPositions: Bool = false, withInbox: Bool = false)
    case unlisten(user: String)
    /// A call from another cluster.
    case call(FederationCall, CallContext)

    /// The room that `createRoom` asks for.
    public struct NewRoom: Equatable, Sendable {
        public let name: String
        public let creator: String
        public let description: String
        /// Nil for a public room.
        public var users: [String]?
        public var roles: [InitialRole]
    }
}

/// Where the delivery of a room's messages and changes begins.
public struct DeliveryStart: Wire {
    /// The messages after this one are delivered; nil for the whole history.
    public var since: UInt64?
    /// Keeps only the newest of these.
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
    /// The maximum number of rooms that one connection may be in when it asks to watch another.
    package static let maxWatchedRooms = 1_000
    /// The maximum number of users as whom one connection may listen.
    package static let maxListenedUsers = 100
}

// MARK: Shorthands

extension ChatRequest {
    /// The rooms that this node administers.
    public static var listRooms: Self { .findRooms(RoomQuery(isGlobal: false)) }
    /// All rooms of the cluster.
    public static var discoverRooms: Self { .findRooms(RoomQuery()) }

    /// With `users`, the room is private. The user of a role need not be among them.
    public static func createRoom(
        name: String, creator: String, description: String, users: [String]? = nil,
        roles: [InitialRole] = []
    ) -> Self {
        .createRoom(
            NewRoom(
                name: name, creator: creator, description: description, users: users, roles: roles))
    }

    /// Joins without updates.
    public static func joinRoom(room: UniqueID, user: String, since: UInt64?, limit: UInt64? = nil)
        -> Self
    {
        let start = DeliveryStart(since: since, limit: limit)
        return .joinRoom(room: room, user: user, start, wantsUpdates: false)
    }

    public static func sendMessage(
        room: UniqueID, user: String, content: String, clientMessageID: String?,
        data: [UInt8]? = nil, marksRead: Bool = false
    ) -> Self {
        let draft = MessageDraft(
            content: content, data: data, clientMessageID: clientMessageID, marksRead: marksRead)
        return Self(sending: draft, to: room, as: user)
    }

    public init(sending draft: MessageDraft, to room: UniqueID, as user: String) {
        self = .send(MemberMessage(room: room, user: user, draft: draft))
    }
}

// MARK: Commands

extension ChatRequest {
    public var roomQuery: RoomQuery? {
        if case .findRooms(let query) = self { query } else { nil }
    }

    /// Whether it may wait at a node that has not begun to replay its log. The predecessor's
    /// clients begin with these requests, and do not retry them.
    package var mayPrecedeReplay: Bool {
        switch self {
        case .findRooms, .createRoom, .joinRoom: true
        default: false
        }
    }

    /// The change that an HTTP client would request instead, with its key; nil if nothing changes,
    /// or only the connection's memberships do.
    package var change: (key: String, command: RoomCommand)? {
        switch self {
        case .createRoom(let new):
            (
                new.name,
                .creation(
                    description: new.description, users: new.users,
                    roles: new.roles.map { ($0.user, $0.role) }, by: new.creator)
            )
        case .deleteRoom(let room, let user): (room.description, RoomCommand(.deleteRoom, by: user))
        case .send(let message):
            (message.room.description, RoomCommand(.publish(message.draft), by: message.user))
        case .editMessage(let room, let user, let sequence, let edit):
            (room.description, RoomCommand(.edit(sequence: sequence, edit), by: user))
        case .deleteMessage(let room, let user, let sequence):
            (room.description, RoomCommand(.deleteMessage(sequence: sequence), by: user))
        case .markRead(let room, let user, let sequence):
            (room.description, RoomCommand(.markRead(sequence: sequence), by: user))
        case .findRooms, .joinRoom, .leaveRoom, .watchRoom, .unwatchRoom, .getHistory, .signal,
            .listen, .unlisten, .call:
            nil
        }
    }

    /// `change`, if it is logged in that form. The agent logs the others as a `ChatCommand`.
    public var roomCommand: (key: String, command: RoomCommand)? {
        switch self {
        case .createRoom(let new) where new.users == nil: nil
        case .deleteRoom, .send: nil
        default: change
        }
    }
}

// MARK: Replies

extension ChatRequest {
    /// The reply to a `roomCommand` that has this outcome, or the error to report.
    package func reply(to outcome: Outcome) -> Result<ChatReply, RequestError> {
        switch (self, outcome.ofChat) {
        case (_, .failure(let refusal)): return .failure(RequestError(refusal))
        case (_, .success(.room(.failed(.nameTaken(let room))))):
            return .success(.createFailed(.nameTaken, room: room))
        case (_, .success(.room(.failed(let reason)))): return .failure(RequestError(reason))
        case (_, .success(.room(.room(let room)))):
            return .success(
                .roomCreated(RoomSummary(room), createdAt: room.creation.at, members: []))
        case (.editMessage(let room, _, _, _), .success(.room(.changed(let receipt)))),
            (.deleteMessage(let room, _, _), .success(.room(.changed(let receipt)))):
            return .success(.changeDone(room: room, receipt))
        case (.markRead(let room, _, _), .success(.room(.readPosition(let position)))):
            return .success(.readPosition(room: room, position))
        case (_, .success): break
        }
        preconditionFailure("\(outcome) is not an answer to \(self)")
    }

    /// The reply that reports this error; nil if the request has no such reply of its own.
    package func reply(reporting error: RequestError) -> ChatReply? {
        switch self {
        case .createRoom: .createFailed(error)
        case .joinRoom(let room, _, _, _): .joinFailed(room: room, error)
        case .leaveRoom(let room, _): .leaveFailed(room: room, error)
        case .deleteRoom(let room, _):
            .deletionFailed(room: room, transaction: nil, error, reason: nil)
        case .send(let message): message.reference.failure(error)
        case .watchRoom(let room, _, _), .unwatchRoom(let room):
            .requestFailed(.watch(room: room), error)
        case .getHistory(let room, _, _): .requestFailed(.history(room: room), error)
        case .editMessage(let room, _, let sequence, _):
            .requestFailed(.edit(room: room, sequence: sequence), error)
        case .deleteMessage(let room, _, let sequence):
            .requestFailed(.delete(room: room, sequence: sequence), error)
        case .markRead(let room, _, _): .requestFailed(.markRead(room: room), error)
        case .signal(let signal, overHTTP: false): .requestFailed(.signal(signal.target), error)
        case .listen(let user, _, _), .unlisten(let user):
            .requestFailed(.listen(user: user), error)
        case .signal(_, overHTTP: true), .findRooms, .call: nil
        }
    }
}
