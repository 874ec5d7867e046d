import LiveCodecs
import Protocols

// The chat requests over WebSocket: their fields, their replies' schemas, and how they are read.

private typealias Fields = RoomFields

// An error lists fields in the order in which they are read.
extension ChatEdge {
    public static let messageTypes = roomTypes + historyTypes + userTypes + [binaryMessageType]

    private static let member: [AnyField] = [Fields.roomID, Fields.sender]
    private static let start: [AnyField] = [
        Fields.since, Fields.epoch, Fields.historyLimit, Fields.revision,
    ]
    private static let oneMessage: [AnyField] = [Fields.actingUser, Fields.epoch, Fields.sequence]
    private static let search: [AnyField] = [
        Fields.wantedName, Fields.roomCursor, Fields.listLimit, Fields.actingUser,
    ]

    // A client may name a room or a message by sending its whole description back.
    private static let room = [
        RoomShapes.discovered.schema,
        roomReply(with: ["created_at": .any]),
        roomReply(with: ["history_from": .any, "history_complete": .any]),
    ]
    /// The reply to a creation or a join, which has only some of a room's members.
    private static func roomReply(with own: Schema.Properties) -> Schema {
        .object((RoomShapes.room.properties + ["members": .any]).optional + own)
    }
    private static let message = [RoomShapes.message.schema, RoomShapes.change.schema]

    private static let roomTypes = [
        MessageType(
            "create_room", Fields.creation, change: room, reply: "room_created",
            error: { ChatJSON.createFailed($1, $2, &$3) }, handler: { .chat($0.roomCreation()) }),
        MessageType("list_rooms", search, reply: "rooms_list") { .chat($0.rooms(isGlobal: false)) },
        MessageType("discover_rooms", search, reply: "global_rooms_list") {
            .chat($0.rooms(isGlobal: true))
        },
        MessageType("join_room", member + start + [Fields.updates], change: room) {
            ChatJSON.joinFailed($0.sentRoom, $1, $2, &$3)
        } handler: {
            let room = $0.room
            let user = $0.user
            var start = $0.deliveryStart
            let wantsUpdates = $0[Fields.updates]
            if !wantsUpdates { start.revision = nil }
            return .chat(.joinRoom(room: room, user: user, start, wantsUpdates: wantsUpdates))
        },
        MessageType("leave_room", member, change: room) { request, error, text, out in
            guard error == .roomNotFound else { return ChatJSON.failed(error, text, &out) }
            // Leaving a room that does not exist succeeds.
            ChatJSON.left(request.sentRoom, request.user, &out)
        } handler: {
            .chat(.leaveRoom(room: $0.room, user: $0.user))
        },
        MessageType(
            "delete_room", member, change: room,
            error: { ChatJSON.deletionFailed($0.sentRoom, nil, $1, $2, &$3) },
            handler: { .chat(.deleteRoom(room: $0.room, user: $0.user)) }),
        chat("watch_room", [Fields.actingUser] + start + [Fields.roomID]) {
            let user = $0[Fields.actingUser]
            let start = $0.deliveryStart
            return .watchRoom(room: $0.room, user: user, start)
        },
        chat("unwatch_room", [Fields.roomID], error: "watch_room") { .unwatchRoom(room: $0.room) },
    ]

    private static let historyTypes = [
        MessageType("send_message", member + Fields.draft, change: message, reply: "message_") {
            ChatJSON.messageFailed($0.sentRoom, $0[Fields.clientMessageID], $1, $2, &$3)
        } handler: {
            let room = $0.room
            let user = $0.user
            return .chat(ChatRequest(sending: $0.draft, to: room, as: user))
        },
        chat(
            "get_history",
            [
                Fields.actingUser, Fields.epoch, Fields.before, Fields.after, Fields.historyLimit,
                Fields.roomID,
            ], reply: "history", error: "history"
        ) {
            let user = $0[Fields.actingUser]
            // An invalid epoch is refused even if the range does not need one.
            _ = $0[Fields.epoch]
            let range = $0.historyRange
            if !range.isValid {
                $0.reject(Fields.historyLimit, mustBe: "from 1 to \(HistoryRange.maximumLimit)")
            }
            return .getHistory(room: $0.room, user: user, range)
        },
        chat(
            "edit_message", oneMessage + [Fields.newContent, Fields.newData, Fields.roomID],
            change: message
        ) {
            let user = $0[Fields.actingUser]
            let sequence = $0.sequence
            let edit = $0.edit
            if edit == MessageEdit() {
                $0.reject("content or data", because: "An edit needs content, data or both.")
            }
            return .editMessage(room: $0.room, user: user, sequence: sequence, edit)
        },
        chat("delete_message", oneMessage + [Fields.roomID], change: message) {
            let user = $0[Fields.actingUser]
            let sequence = $0.sequence
            return .deleteMessage(room: $0.room, user: user, sequence: sequence)
        },
        chat(
            "mark_read", oneMessage + [Fields.roomID],
            change: message + [RoomShapes.position.schema], reply: "read_position"
        ) {
            let user = $0[Fields.actingUser]
            let sequence = $0.sequence
            return .markRead(room: $0.room, user: user, sequence: sequence)
        },
    ]

    private static let userTypes = [
        chat("signal", Fields.signal + [Fields.receiver, Fields.roomID], change: []) {
            let user = $0[Fields.actingUser]
            let name = $0.nonEmpty(Fields.signalName)
            let receiver = $0[Fields.receiver].map(Signal.Target.user)
            if receiver != nil, $0[Fields.roomID] != nil {
                $0.reject("room_id or to_user", because: "Send room_id or to_user, not both.")
            }
            let target = receiver ?? .room($0.room)
            return .signal(Signal(to: target, from: user, name: name, data: $0[Fields.data]))
        },
        chat("listen", [Fields.sender, Fields.readPositions, Fields.inbox]) {
            let user = $0.user
            let positions = $0[Fields.readPositions]
            return .listen(user: user, withPositions: positions, withInbox: $0[Fields.inbox])
        },
        chat("unlisten", [Fields.sender], error: "listen") { .unlisten(user: $0.user) },
    ]

    /// A request with the regular error reply, which repeats the fields that identify it.
    private static func chat(
        _ name: String, _ fields: [AnyField], change: [Schema]? = nil, reply: String? = nil,
        error prefix: String? = nil,
        _ handler: @escaping @Sendable (MessageRequest) -> ChatRequest
    ) -> MessageType {
        MessageType(name, fields, change: change, reply: reply) { request, error, text, out in
            let target = request.echo(Fields.receiver) == nil ? Fields.roomID : Fields.receiver
            let subject = fields.last === Fields.roomID ? target : Fields.sender
            out.text(#"{"type":"#, (prefix ?? name) + "_error")
            out.text(#","data":{"error":"#, text)
            out.text(#","error_code":"#, error.code)
            out.text(",", subject.name)
            out.text(":", request.echo(subject, limit: TextRules.maximumName))
            out.text(#","sequence_number":"#, ifAny: request.ifSent(Fields.sequence))
        } handler: {
            .chat(handler($0))
        }
    }
}

extension MessageRequest {
    fileprivate var user: String { nonEmpty(Fields.sender) }
    fileprivate var sentRoom: String? { echo(Fields.roomID)?.unlessEmpty }

    fileprivate var room: UniqueID {
        if let id = value(of: Fields.roomID)?.uniqueID { return id }
        _ = nonEmpty(Fields.roomID)
        error = .roomNotFound
        return UniqueID(high: 0, low: 0)
    }

    fileprivate var deliveryStart: DeliveryStart {
        let since = self[Fields.since]
        let epoch = self[Fields.epoch] ?? History.currentEpoch
        return DeliveryStart(
            since: since.map { History.sequence(of: $0, in: epoch) },
            limit: ifSent(Fields.historyLimit).map { UInt64($0) },
            revision: ifSent(Fields.revision).map { inEpoch($0) })
    }

    fileprivate func rooms(isGlobal: Bool) -> ChatRequest {
        let query = RoomQuery(
            isGlobal: isGlobal, name: self[Fields.wantedName], after: self[Fields.roomCursor],
            limit: ifSent(Fields.listLimit).map { UInt64($0) }, user: self[Fields.actingUser])
        let rules = ["after": "the next of an earlier page", "limit": "at least 1"]
        for field in type.fields where query.invalidFields.contains(field.name) {
            reject(field, mustBe: rules[field.name] ?? "1 to \(TextRules.maximumName) bytes")
        }
        return .findRooms(query)
    }

    fileprivate func roomCreation() -> ChatRequest {
        let name = nonEmpty(Fields.roomName)
        let creator = nonEmpty(Fields.creator)
        let text = self[Fields.description]
        let users = users()
        let isPrivate = self[Fields.isPrivate]
        guard isPrivate else {
            if !users.isEmpty { rejectInPublicRoom(Fields.users) }
            if !roles().isEmpty { rejectInPublicRoom(Fields.roles) }
            return .createRoom(name: name, creator: creator, description: text)
        }
        return .createRoom(
            name: name, creator: creator, description: text, users: users, roles: roles())
    }

    private func rejectInPublicRoom(_ field: AnyField) {
        reject("\(field.name) without private", because: #"\#(field.name) needs "private": true."#)
    }

    private func users() -> [String] {
        guard has(Fields.users) else { return [] }
        let users = reader.strings("data", "users", limit: RoomCommand.maximumInitialUsers)
        if users == nil { reject(Fields.users, mustBe: "a list of at most 1,000 names") }
        return users ?? []
    }

    private func roles() -> [InitialRole] {
        let field = Fields.roles
        // PHP and Lua write an empty map as a list.
        guard has(field), let text = json(of: field), text != Array("[]".utf8) else { return [] }
        guard let members = RequestParameter.all(in: text),
            members.count <= RoomCommand.maximumInitialUsers
        else {
            reject(field, mustBe: #"an object such as {"ben": "reader"}, of at most 1,000 names"#)
            return []
        }
        if let member = members.first(where: { UserRole(name: $0.text) == nil }) {
            let user = ChatJSON.excerpt(Array(member.name.utf8))
            let fault = "roles has \(ChatJSON.excerpt(member.value)) for \(user)"
            reject(field.name, because: "\(fault), but a role is \(Fields.roleType.expectation).")
            return []
        }
        return members.map { InitialRole(user: $0.name, role: UserRole(name: $0.text) ?? .reader) }
    }
}
