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
        "listen_error", "marked_read",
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
            return chatMessage(reader, isInData: true).map { .messageChanged(room: room, $0) }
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

    private static func page(_ reader: JSONReader) -> HistoryPage? {
        guard
            let messages = reader.map("data", "messages", { chatMessage(reader, isInData: false) }),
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

    /// Decodes the message in `data`, or else the current element of an array.
    static func chatMessage(_ reader: JSONReader, isInData: Bool) -> ChatMessage? {
        let object = Object(reader: reader, isInData: isInData)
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
        return message
    }

    /// Decodes the details of the room in `data`, or else of the current element of an array.
    static func details(_ reader: JSONReader, isInData: Bool) -> RoomDetails? {
        let object = Object(reader: reader, isInData: isInData)
        guard let isPrivate = object.bool("private"),
            let last = object.sequence("last_sequence_number")
        else { return nil }
        var details = RoomDetails(
            isPrivate: isPrivate, lastSequence: last, revision: object.number("revision") ?? 0,
            readSequence: object.sequence("read_sequence_number"))
        details.isClosed = object.bool("closed") ?? false
        details.role = object.string("role").flatMap { UserRole(name: $0) } ?? .editor
        return details
    }

    /// An object that occurs both as `data` and as an element of an array.
    private struct Object {
        let reader: JSONReader
        let isInData: Bool

        func string(_ name: StaticString) -> String? {
            isInData ? reader.string("data", name) : reader.string(name)
        }

        func bool(_ name: StaticString) -> Bool? {
            isInData ? reader.bool("data", name) : reader.bool(name)
        }

        func text(_ name: StaticString) -> [UInt8]? {
            isInData ? reader.nonNullText("data", name) : reader.nonNullText(name)
        }

        func number(_ name: StaticString) -> UInt64? {
            (isInData ? reader.int64("data", name) : reader.int64(name)).flatMap(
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
