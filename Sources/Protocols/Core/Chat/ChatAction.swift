/// What a `ChatRequest` asks for, with one case for each kind of request.
///
/// A new option of a request is a new field here, not another case. This type is neither stored nor
/// promised. Where the user is optional, a closed node takes a missing one from the token.
package indirect enum ChatAction: Equatable, Sendable {
    case listRooms(RoomQuery)
    case createRoom(NewRoom)
    /// With `wantsUpdates`, the client also receives edits, deletions and signals.
    case joinRoom(room: UniqueID, user: String, DeliveryStart, wantsUpdates: Bool)
    case leaveRoom(room: UniqueID, user: String)
    case deleteRoom(room: UniqueID, user: String)
    case send(MemberMessage)
    case watchRoom(room: UniqueID, user: String?, DeliveryStart)
    case unwatchRoom(room: UniqueID)
    case getHistory(room: UniqueID, user: String?, HistoryRange)
    case editMessage(room: UniqueID, user: String?, sequence: UInt64, MessageEdit)
    case deleteMessage(room: UniqueID, user: String?, sequence: UInt64)
    case markRead(room: UniqueID, user: String?, sequence: UInt64)
    /// Over HTTP, a signal is answered like a query. Otherwise only its failure is.
    case signal(Signal, overHTTP: Bool)
    /// Receives the signals to a user, and optionally their read positions and inbox.
    case listen(user: String, withPositions: Bool, withInbox: Bool)
    case unlisten(user: String)
    /// A call from another cluster.
    case call(FederationCall, CallContext)

    package struct NewRoom: Equatable, Sendable {
        package let name: String
        package let creator: String
        package let description: String
        /// Nil for a public room.
        package var users: [String]?
        package var roles: [InitialRole] = []
    }
}

// MARK: Conversion

extension ChatAction {
    package init(_ request: ChatRequest) {
        switch request {
        case .listRooms: self = .listRooms(RoomQuery(isGlobal: false))
        case .discoverRooms: self = .listRooms(RoomQuery())
        case .findRooms(let query): self = .listRooms(query)

        case .createRoom(let name, let creator, let text):
            self = .createRoom(NewRoom(name: name, creator: creator, description: text))
        case .createPrivateRoom(let name, let creator, let text, let users):
            self = .createRoom(
                NewRoom(name: name, creator: creator, description: text, users: users))
        case .createRoomWithRoles(let name, let creator, let text, let users, let roles):
            self = .createRoom(
                NewRoom(name: name, creator: creator, description: text, users: users, roles: roles)
            )

        case .joinRoom(let room, let user, let since, let limit):
            let start = DeliveryStart(since: since, limit: limit)
            self = .joinRoom(room: room, user: user, start, wantsUpdates: false)
        case .joinWithUpdates(let room, let user, let start):
            self = .joinRoom(room: room, user: user, start, wantsUpdates: true)

        case .send(let message): self = .send(message)
        case .sendMessage(let room, let user, let text, let id):
            let draft = MessageDraft(content: text, clientMessageID: id)
            self = .send(MemberMessage(room: room, user: user, draft: draft))
        case .sendMessageWithData(let room, let user, let text, let id, let data):
            let draft = MessageDraft(content: text, data: data, clientMessageID: id)
            self = .send(MemberMessage(room: room, user: user, draft: draft))
        case .sendAndMarkRead(let room, let user, let text, let id, let data):
            let draft = MessageDraft(
                content: text, data: data, clientMessageID: id, marksRead: true)
            self = .send(MemberMessage(room: room, user: user, draft: draft))

        case .listen(let user): self = .listen(user: user, withPositions: false, withInbox: false)
        case .listenWithPositions(let user):
            self = .listen(user: user, withPositions: true, withInbox: false)
        case .listenWithInbox(let user, let withPositions):
            self = .listen(user: user, withPositions: withPositions, withInbox: true)

        case .signal(let signal): self = .signal(signal, overHTTP: false)
        case .postSignal(let signal): self = .signal(signal, overHTTP: true)

        case .leaveRoom(let room, let user): self = .leaveRoom(room: room, user: user)
        case .deleteRoom(let room, let user): self = .deleteRoom(room: room, user: user)
        case .watchRoom(let room, let user, let start):
            self = .watchRoom(room: room, user: user, start)
        case .unwatchRoom(let room): self = .unwatchRoom(room: room)
        case .getHistory(let room, let user, let range):
            self = .getHistory(room: room, user: user, range)
        case .editMessage(let room, let user, let sequence, let edit):
            self = .editMessage(room: room, user: user, sequence: sequence, edit)
        case .deleteMessage(let room, let user, let sequence):
            self = .deleteMessage(room: room, user: user, sequence: sequence)
        case .markRead(let room, let user, let sequence):
            self = .markRead(room: room, user: user, sequence: sequence)
        case .unlisten(let user): self = .unlisten(user: user)
        case .call(let call, let context): self = .call(call, context)
        }
    }
}

// MARK: Commands

extension ChatAction {
    package var roomQuery: RoomQuery? {
        if case .listRooms(let query) = self { query } else { nil }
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
        case .listRooms, .joinRoom, .leaveRoom, .watchRoom, .unwatchRoom, .getHistory, .signal,
            .listen, .unlisten, .call:
            nil
        }
    }

    /// `change`, if it is logged in that form. The agent logs the others as a `ChatCommand`.
    package var roomCommand: (key: String, command: RoomCommand)? {
        switch self {
        case .createRoom(let new) where new.users == nil: nil
        case .deleteRoom, .send: nil
        default: change
        }
    }
}

// MARK: Replies

extension ChatAction {
    /// The reply to a `roomCommand` that has this outcome.
    func reply(to outcome: Outcome) -> ServerMessage {
        switch (self, outcome.ofChat) {
        case (_, .failure(let refusal)): return failure(RequestError(refusal))
        case (_, .success(.room(.failed(.nameTaken(let room))))):
            return .chat(.createFailed(.nameTaken, room: room))
        case (_, .success(.room(.failed(let reason)))): return failure(RequestError(reason))
        case (_, .success(.room(.room(let room)))):
            return .chat(.roomCreated(RoomSummary(room), createdAt: room.creation.at, members: []))
        case (.editMessage(let room, _, _, _), .success(.room(.changed(let receipt)))),
            (.deleteMessage(let room, _, _), .success(.room(.changed(let receipt)))):
            return .chat(.changeDone(room: room, receipt))
        case (.markRead(let room, _, _), .success(.room(.readPosition(let position)))):
            return .chat(.readPosition(room: room, position))
        case (_, .success): break
        }
        preconditionFailure("\(outcome) is not an answer to \(self)")
    }

    /// The reply that reports this error.
    package func failure(_ error: RequestError) -> ServerMessage {
        switch self {
        case .createRoom: .chat(.createFailed(error))
        case .joinRoom(let room, _, _, _): .chat(.joinFailed(room: room, error))
        case .leaveRoom(let room, _): .chat(.leaveFailed(room: room, error))
        case .deleteRoom(let room, _):
            .chat(.deletionFailed(room: room, transaction: nil, error, reason: nil))
        case .send(let message): .chat(message.reference.failure(error))
        case .watchRoom(let room, _, _), .unwatchRoom(let room):
            .chat(.requestFailed(.watch(room: room), error))
        case .getHistory(let room, _, _): .chat(.requestFailed(.history(room: room), error))
        case .editMessage(let room, _, let sequence, _):
            .chat(.requestFailed(.edit(room: room, sequence: sequence), error))
        case .deleteMessage(let room, _, let sequence):
            .chat(.requestFailed(.delete(room: room, sequence: sequence), error))
        case .markRead(let room, _, _): .chat(.requestFailed(.markRead(room: room), error))
        case .signal(let signal, overHTTP: false):
            .chat(.requestFailed(.signal(signal.target), error))
        case .signal(_, overHTTP: true): .serviceFailed(service: Chat.number, key: "", error)
        case .listen(let user, _, _), .unlisten(let user):
            .chat(.requestFailed(.listen(user: user), error))
        case .listRooms, .call: .failed(error)
        }
    }
}
