import Protocols

// The JSON of a chat message on both transports: first what a sender submits, then what readers get.

extension RoomFields {
    static let draft: [AnyField] = [content, data, clientMessageID, marksRead]

    static let content = Field(
        required: "content", contentType, "The text, which must not be all white space.")
    static let clientMessageID = Field(
        "client_message_id", .reference,
        "A repetition with the same ID within ten minutes adds no message.")
    static let marksRead = Field(
        "mark_read", .boolean, default: false, "Moves the sender's read position to this message.")
}

extension FieldSource {
    var draft: MessageDraft {
        MessageDraft(
            content: self[RoomFields.content], data: self[RoomFields.data],
            clientMessageID: self[RoomFields.clientMessageID], marksRead: self[RoomFields.marksRead]
        )
    }
}

extension RequestWriter {
    mutating func add(_ draft: MessageDraft) {
        add(RoomFields.content, draft.content)
        add(RoomFields.clientMessageID, draft.clientMessageID)
        add(data: draft.data)
        add(RoomFields.marksRead, if: draft.marksRead)
    }
}

extension RoomShapes {
    static let sent = Shape<
        (room: UniqueID, id: UniqueID, sequence: UInt64, at: WallTime, clientID: String?)
    > {
        $0.room { $0.room }
        $0.member("message_id", messageID) { $0.id }
        $0.sequence("sequence_number", sequence) { $0.sequence }
        $0.member("timestamp", timestamp) { $0.at }
        $0.optional("client_message_id", "The one that you sent.") { $0.clientID }
    }

    static let message = Shape<(room: UniqueID, message: ChatMessage)>(named: "Message") {
        $0.member("message_id", messageID) { $0.message.id }
        $0.room { $0.room }
        $0.member("username", "The sender.") { $0.message.userText }
        $0.member("content", "The text; `[deleted]` once it is deleted, or `[lost]`.") {
            $0.message.contentText
        }
        $0.sequence("sequence_number", sequence) { $0.message.sequence }
        $0.member("timestamp", timestamp) { $0.message.at }
        $0.include(optional: extras) { $0.message.isPlain ? nil : $0.message }
    }

    private static let extras = Shape<ChatMessage> {
        $0.data { $0.data }
        $0.optional("revision", "The room's revision at the message's last change.") {
            $0.revision > 0 ? $0.revision : nil
        }
        $0.optional("edited_at", editedAt) { $0.editedAt }
        $0.optional("changed_by", "Who edited or deleted it, if that was not its sender.") {
            $0.changedBy
        }
        $0.flag("deleted", "Present if the message is deleted.") { $0.isDeleted }
        $0.flag("lost", "Present, with `deleted`, if it was lost to disk damage.") { $0.isLost }
    }
}

extension TextSlice: SchemaValue {
    public static var schema: Schema { .string }
    public func appendJSON(to json: inout [UInt8]) {
        withSpan { $0.withUnsafeBytes { json.appendQuoted($0) } }
    }
}

extension ReplyObject {
    func message() throws -> ChatMessage {
        var message = try ChatMessage(
            id: id("message_id"), sequence: sequence(), user: required("username"),
            content: required("content"), at: time("timestamp"))
        if let data: [UInt8] = self["data"] { message.data = data }
        // A lost message is deleted, but has no revision.
        if flag("deleted") { message.isDeleted = true }
        guard let revision: UInt64 = self["revision"] else { return message }
        message.revision = revision
        message.editedAt = try? time("edited_at")
        message.changedBy = self["changed_by"]
        return message
    }
}
