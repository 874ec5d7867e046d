// Encodes the chat requests of a client.
extension ChatJSON {
    /// Appends a request that has `data`, without its two closing braces.
    static func append(_ request: ChatRequest, to out: inout [UInt8]) {
        switch request {
        case .listRooms, .discoverRooms: preconditionFailure("\(request) has no data")
        case .call, .postSignal: preconditionFailure("\(request) travels over XML-RPC or HTTP")
        case .findRooms(let query): append(query, to: &out)
        case .createRoom(let name, let creator, let description):
            out.text(#"{"type":"create_room","data":{"room_name":"#, name)
            out.text(#","creator_id":"#, creator)
            out.text(#","description":"#, description)
        case .createPrivateRoom(let name, let creator, let description, let users):
            append(.createRoom(name: name, creator: creator, description: description), to: &out)
            out.text(#","private":true,"users":"#, users)
        case .createRoomWithRoles(let name, let creator, let description, let users, let roles):
            append(.createRoom(name: name, creator: creator, description: description), to: &out)
            out.text(#","private":true,"users":"#, users)
            ChatFields.roles(roles, &out)
        case .joinRoom(let room, let user, let since, let limit):
            begin("join_room", room, user, &out)
            append(DeliveryStart(since: since, limit: limit), to: &out)
        case .joinWithUpdates(let room, let user, let start):
            begin("join_room", room, user, &out)
            append(start, to: &out)
            out.text(#","updates":true"#)
        case .watchRoom(let room, let user, let start):
            begin("watch_room", room, user, &out)
            append(start, to: &out)
        case .leaveRoom(let room, let user): begin("leave_room", room, user, &out)
        case .unwatchRoom(let room): begin("unwatch_room", room, nil, &out)
        case .deleteRoom(let room, let user): begin("delete_room", room, user, &out)
        case .send, .sendMessage, .sendMessageWithData, .sendAndMarkRead:
            guard let message = request.message else { break }
            begin("send_message", message.room, message.user, &out)
            if message.draft.marksRead { out.text(#","mark_read":true"#) }
            out.text(#","content":"#, message.draft.content)
            out.text(#","client_message_id":"#, ifAny: message.draft.clientMessageID)
            ChatFields.data(message.draft.data, &out)
        case .getHistory(let room, let user, let range):
            begin("get_history", room, user, &out)
            out.text(#","before":"#, ifAny: range.before.map(History.numberInEpoch))
            out.text(#","after":"#, ifAny: range.after.map(History.numberInEpoch))
            out.text(#","epoch":"#, ifAny: ChatFields.epoch(of: range.before ?? range.after))
            out.text(#","limit":"#, range.limit)
        case .editMessage(let room, let user, let sequence, let edit):
            begin("edit_message", room, user, &out)
            requested(#","sequence_number":"#, sequence, &out)
            ChatFields.edit(edit, &out)
        case .deleteMessage(let room, let user, let sequence):
            begin("delete_message", room, user, &out)
            requested(#","sequence_number":"#, sequence, &out)
        case .markRead(let room, let user, let sequence):
            begin("mark_read", room, user, &out)
            requested(#","sequence_number":"#, sequence, &out)
        case .signal(let signal):
            out.text(#"{"type":"signal","data":{"#)
            ChatFields.signal(signal, &out)
        case .listen(let user): listen(user, positions: false, inbox: false, &out)
        case .listenWithPositions(let user): listen(user, positions: true, inbox: false, &out)
        case .listenWithInbox(let user, let flag): listen(user, positions: flag, inbox: true, &out)
        case .unlisten(let user): out.text(#"{"type":"unlisten","data":{"username":"#, user)
        }
    }

    private static func listen(_ user: String, positions: Bool, inbox: Bool, _ out: inout [UInt8]) {
        out.text(#"{"type":"listen","data":{"username":"#, user)
        if positions { out.text(#","read_positions":true"#) }
        if inbox { out.text(#","inbox":true"#) }
    }

    private static func begin(
        _ type: StaticString, _ room: UniqueID, _ user: String?, _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"#, type)
        out.text(#","data":{"room_id":"#, room)
        out.text(#","username":"#, ifAny: user)
    }

    private static func append(_ query: RoomQuery, to out: inout [UInt8]) {
        out.text(#"{"type":"#, query.isGlobal ? "discover_rooms" : "list_rooms" as String)
        out.text(#","data":{"name":"#, query.name)
        out.text(#","after":"#, ifAny: query.after)
        out.text(#","limit":"#, ifAny: query.limit)
        out.text(#","username":"#, ifAny: query.user)
    }

    private static func append(_ start: DeliveryStart, to out: inout [UInt8]) {
        out.text(#","since":"#, ifAny: start.since.map(History.numberInEpoch))
        out.text(#","epoch":"#, ifAny: ChatFields.epoch(of: start.since ?? start.revision))
        out.text(#","limit":"#, ifAny: start.limit)
        out.text(#","revision":"#, ifAny: start.revision.map(History.numberInEpoch))
    }
}
