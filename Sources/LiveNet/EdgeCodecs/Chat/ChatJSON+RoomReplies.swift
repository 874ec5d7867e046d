// Encodes and decodes the WebSocket messages that a client receives only if it has asked for them.
extension ChatJSON {
    /// Appends the error reply without its two closing braces.
    static func failed(
        _ request: FailedRequest, _ error: RequestError, _ cause: String?, _ out: inout [UInt8]
    ) {
        var (action, cause) = (RoomCommand.Action?.none, cause)
        switch request {
        case .watch(let room): out.text(#"{"type":"watch_room_error","data":{"room_id":"#, room)
        case .history(let room): out.text(#"{"type":"history_error","data":{"room_id":"#, room)
        case .edit(let room, let sequence):
            action = .edit(sequence: sequence, MessageEdit())
            out.text(#"{"type":"edit_message_error","data":{"room_id":"#, room)
            requested(#","sequence_number":"#, sequence, &out)
        case .delete(let room, let sequence):
            action = .deleteMessage(sequence: sequence)
            out.text(#"{"type":"delete_message_error","data":{"room_id":"#, room)
            requested(#","sequence_number":"#, sequence, &out)
        case .markRead(let room): out.text(#"{"type":"mark_read_error","data":{"room_id":"#, room)
        case .signal(let target):
            out.text(#"{"type":"signal_error","data":{"#)
            ChatFields.target(target, &out)
            cause = cause ?? error.explanationOfPost
        case .listen(let user): out.text(#"{"type":"listen_error","data":{"username":"#, user)
        }
        out.text(#","error":"#, cause ?? error.explanation(of: action))
        out.text(#","error_code":"#, error.code)
    }

    /// Appends a sequence number as a client sends it.
    static func requested(_ literal: StaticString, _ sequence: UInt64, _ out: inout [UInt8]) {
        out.text(literal, History.numberInEpoch(of: sequence))
        out.text(#","epoch":"#, ifAny: ChatFields.epoch(of: sequence))
    }

    // MARK: Decoding

    /// The types that `requestedReply` decodes.
    static let requestedTypes: Set = [
        "unwatch_room_success", "watch_ended", "history", "edit_message_success",
        "delete_message_success", "message_edited", "message_deleted", "read_position", "signal",
        "listen_success", "unlisten_success", "watch_room_error", "history_error",
        "edit_message_error", "delete_message_error", "mark_read_error", "signal_error",
        "listen_error", "marked_read", "room_changed", "users_changed", "inbox_changed",
    ]

    /// Nil if a field is missing or invalid.
    static func requestedReply(_ type: String, in room: UniqueID, _ reader: JSONReader)
        -> ChatReply?
    {
        let user = reader.string("data", "username")
        let target = reader.string("data", "to_user").map(Signal.Target.user) ?? .room(room)
        let asked = ChatFields.sequence(
            number(reader, "sequence_number") ?? 0, epoch: number(reader, "epoch"))
        func failed(_ request: FailedRequest) -> ChatReply {
            .requestFailed(request, error(reader))
        }
        switch type {
        case "unwatch_room_success": return .unwatched(room: room)
        case "watch_ended": return .watchEnded(room: room)
        case "history": return page(reader).map { .history(room: room, $0) }
        case "edit_message_success", "delete_message_success":
            return receipt(reader).map { .changeDone(room: room, $0) }
        case "message_edited", "message_deleted":
            return chatMessage(reader, in: "data").map { .messageChanged(room: room, $0) }
        case "read_position", "marked_read":
            guard let user, let read = sequence(reader, "read_sequence_number"),
                let last = sequence(reader, "last_sequence_number")
            else { return nil }
            let position = ReadPosition(user: user, readSequence: read, lastSequence: last)
            return type == "marked_read"
                ? .markedRead(room: room, position) : .readPosition(room: room, position)
        case "signal":
            guard let name = reader.string("data", "name") else { return nil }
            return .signal(
                Signal(to: target, from: user, name: name, data: reader.nonNullText("data", "data"))
            )
        case "room_changed", "users_changed": return .roomNotice(room: room, notice(type, reader))
        case "inbox_changed": return inboxNotice(reader).map { .inboxChanged($0) }
        case "listen_success": return user.map { .listening(user: $0) }
        case "unlisten_success": return user.map { .stoppedListening(user: $0) }
        case "watch_room_error": return failed(.watch(room: room))
        case "history_error": return failed(.history(room: room))
        case "edit_message_error": return failed(.edit(room: room, sequence: asked))
        case "delete_message_error": return failed(.delete(room: room, sequence: asked))
        case "mark_read_error": return failed(.markRead(room: room))
        case "signal_error": return failed(.signal(target))
        default: return failed(.listen(user: user ?? ""))
        }
    }

    private static func notice(_ type: String, _ reader: JSONReader) -> RoomNotice {
        let object = Object(reader: reader, key: "data")
        let initiator = object.string("changed_by")
        guard type == "room_changed" else {
            let role = object.string("role").flatMap { UserRole(name: $0) }
            return .users(user: object.string("username"), role: role, by: initiator)
        }
        return .changed(
            description: object.string("description") ?? "", data: object.text("data"),
            isClosed: object.bool("closed") ?? false, by: initiator)
    }

    /// The rooms lack the time of their creation.
    private static func inboxNotice(_ reader: JSONReader) -> InboxNotice? {
        let entries = reader.map("data", "rooms") { () -> InboxEntry? in
            guard let room = listedRoom(reader), case .node(let admin) = room.admin,
                let details = room.details, let sortKey = reader.string("sort_key")
            else { return nil }
            let creation = RoomCreation(
                id: room.id, name: room.name, creator: room.creator, description: room.description,
                admin: admin, at: WallTime(milliseconds: 0))
            return InboxEntry(
                room: RoomInfo(creation: creation, memberCount: room.memberCount, details: details),
                lastMessage: chatMessage(reader, in: "last_message"), sortKey: sortKey)
        }
        guard let entries, let user = reader.string("data", "username"),
            let removed = reader.strings("data", "removed", limit: .max)
        else { return nil }
        var notice = InboxNotice(user: user, needsReload: reader.bool("data", "reload") ?? false)
        (notice.rooms, notice.removed) = (entries, removed.compactMap { UniqueID($0) })
        return notice
    }

    private static func page(_ reader: JSONReader) -> HistoryPage? {
        guard
            let messages = reader.map("data", "messages", { chatMessage(reader, in: nil) }),
            let hasMore = reader.bool("data", "has_more"),
            let first = sequence(reader, "history_from"),
            let last = sequence(reader, "last_sequence_number"),
            let revision = number(reader, "revision")
        else { return nil }
        return HistoryPage(
            messages: messages, hasMore: hasMore, firstSequence: first, lastSequence: last,
            revision: revision)
    }

    private static func receipt(_ reader: JSONReader) -> ChangeReceipt? {
        guard let id = id(reader, "message_id"), let sequence = sequence(reader, "sequence_number"),
            let revision = number(reader, "revision")
        else { return nil }
        return ChangeReceipt(
            id: id, sequence: sequence, revision: revision, editedAt: time(reader, "edited_at"),
            hasRemoteCopies: reader.bool("data", "remote_copies") ?? false)
    }

    /// Decodes the message under a key, or else the current element of an array.
    static func chatMessage(_ reader: JSONReader, in key: StaticString?) -> ChatMessage? {
        let object = Object(reader: reader, key: key)
        guard let id = object.string("message_id").flatMap({ UniqueID($0) }),
            let user = object.string("username"), let content = object.string("content"),
            let sequence = object.sequence("sequence_number"), let at = object.time("timestamp")
        else { return nil }
        var message = ChatMessage(id: id, sequence: sequence, user: user, content: content, at: at)
        if let data = object.text("data") { message.data = data }
        // A lost message is deleted, but has no revision.
        if object.bool("deleted") == true { message.isDeleted = true }
        guard let revision = object.number("revision") else { return message }
        message.revision = revision
        message.editedAt = object.time("edited_at")
        message.changedBy = object.string("changed_by")
        return message
    }

    /// Decodes the details of the room in `data`, or else of the current element of an array.
    static func details(_ reader: JSONReader, isInData: Bool) -> RoomDetails? {
        let object = Object(reader: reader, key: isInData ? "data" : nil)
        guard let isPrivate = object.bool("private"),
            let last = object.sequence("last_sequence_number")
        else { return nil }
        var details = RoomDetails(
            isPrivate: isPrivate, lastSequence: last, revision: object.number("revision") ?? 0,
            readSequence: object.sequence("read_sequence_number"))
        details.data = object.text("data")
        details.isClosed = object.bool("closed") ?? false
        details.role = object.string("role").flatMap { UserRole(name: $0) } ?? .editor
        return details
    }

    /// An object that occurs both under a key and as an element of an array.
    private struct Object {
        let reader: JSONReader
        let key: StaticString?

        func string(_ name: StaticString) -> String? {
            reader.string(key ?? name, key == nil ? nil : name)
        }

        func bool(_ name: StaticString) -> Bool? {
            reader.bool(key ?? name, key == nil ? nil : name)
        }

        func text(_ name: StaticString) -> [UInt8]? {
            reader.nonNullText(key ?? name, key == nil ? nil : name)
        }

        func number(_ name: StaticString) -> UInt64? {
            reader.int64(key ?? name, key == nil ? nil : name).flatMap(
                UInt64.init(exactly:))
        }

        func sequence(_ name: StaticString) -> UInt64? {
            number(name).map { History.sequence(of: $0, in: number("epoch") ?? 0) }
        }

        func time(_ name: StaticString) -> WallTime? {
            string(name).flatMap { CivilTime.parse($0) }
        }
    }
}
