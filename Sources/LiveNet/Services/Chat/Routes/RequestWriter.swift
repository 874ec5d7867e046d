import LiveCodecs
import Protocols

// The client's side of the chat routes: encodes requests as JSON.

private typealias Fields = RoomFields

/// Appends the fields of a client's chat request to an open object, for either transport.
struct RequestWriter {
    var json: [UInt8]

    /// Nil is left out.
    mutating func add(_ field: AnyField, _ value: (some JSONValue)?) {
        guard let value else { return }
        json.text(json.last == UInt8(ascii: "{") ? "" : ",", field.name)
        json.text(":", value)
    }

    mutating func add(_ flag: Field<Bool>, if isSet: Bool) { add(flag, isSet ? true : nil) }
    mutating func add(data: [UInt8]?) { add(Fields.data, data.map { RawJSON($0) }) }

    mutating func add(_ edit: MessageEdit) {
        add(Fields.newContent, edit.content)
        if case .set(let new) = edit.data { add(data: new ?? Array("null".utf8)) }
    }

    /// Adds sequence numbers or revisions, and the epoch of the first.
    mutating func add(positions: (field: AnyField, sequence: UInt64?)...) {
        for (field, sequence) in positions { add(field, sequence.map(History.numberInEpoch)) }
        add(Fields.epoch, Self.epoch(of: positions.compactMap(\.sequence).first))
    }

    /// The `epoch` with which a client sends a sequence number; nil for the current one.
    static func epoch(of sequence: UInt64?) -> UInt64? {
        sequence.map(History.epoch).flatMap { $0 == History.currentEpoch ? nil : $0 }
    }

    mutating func addRoom(
        _ name: String, _ creator: String?, _ description: String, _ users: [String]? = nil,
        _ roles: [InitialRole] = []
    ) {
        add(Fields.roomName, name)
        add(Fields.creator, creator)
        add(Fields.description, description)
        add(Fields.isPrivate, if: users != nil)
        add(Fields.users, users)
        add(Fields.roles, RoleMap(roles))
    }

    // MARK: WebSocket

    /// Appends a request that has `data`, without its two closing braces.
    mutating func append(_ request: ChatRequest) {
        switch request {
        case .call, .signal(_, overHTTP: true):
            preconditionFailure("\(request) travels over XML-RPC or HTTP")
        case .findRooms(let query):
            begin(query.isGlobal ? "discover_rooms" : "list_rooms", nil, query.user)
            add(Fields.wantedName, query.name)
            add(Fields.roomCursor, query.after)
            add(Fields.listLimit, query.limit)
        case .createRoom(let new):
            begin("create_room")
            addRoom(new.name, new.creator, new.description, new.users, new.roles)
        case .joinRoom(let room, let user, let start, let wantsUpdates):
            begin("join_room", room, user, start)
            add(Fields.updates, if: wantsUpdates)
        case .watchRoom(let room, let user, let start): begin("watch_room", room, user, start)
        case .leaveRoom(let room, let user): begin("leave_room", room, user)
        case .unwatchRoom(let room): begin("unwatch_room", room)
        case .deleteRoom(let room, let user): begin("delete_room", room, user)
        case .send(let message):
            begin("send_message", message.room, message.user)
            add(message.draft)
        case .getHistory(let room, let user, let range):
            begin("get_history", room, user)
            add(positions: (Fields.before, range.before), (Fields.after, range.after))
            add(Fields.historyLimit, range.limit)
        case .editMessage(let room, let user, let sequence, let edit):
            begin("edit_message", room, user)
            add(positions: (Fields.sequence, sequence))
            add(edit)
        case .deleteMessage(let room, let user, let sequence):
            begin("delete_message", room, user)
            add(positions: (Fields.sequence, sequence))
        case .markRead(let room, let user, let sequence):
            begin("mark_read", room, user)
            add(positions: (Fields.sequence, sequence))
        case .signal(let signal, overHTTP: false): ChatJSON.append(signal, &json)
        case .listen(let user, let withPositions, let withInbox):
            begin("listen", nil, user)
            add(Fields.readPositions, if: withPositions)
            add(Fields.inbox, if: withInbox)
        case .unlisten(let user): begin("unlisten", nil, user)
        }
    }

    private mutating func begin(
        _ type: StaticString, _ room: UniqueID? = nil, _ user: String? = nil,
        _ start: DeliveryStart? = nil
    ) {
        ChatJSON.begin(type, &json)
        add(Fields.roomID, room)
        add(Fields.actingUser, user)
        guard let start else { return }
        add(positions: (Fields.since, start.since), (Fields.revision, start.revision))
        add(Fields.historyLimit, start.limit)
    }
}
