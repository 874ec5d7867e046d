/// The fields of a message that its sender chooses, on any transport.
///
/// Requests and commands pass it on whole. Its rules are here, and `ChatCommand` has its forms in
/// the log.
public struct MessageDraft: Wire {
    /// 1 to 5,000 characters.
    public var content: String
    /// A JSON value.
    public var data: [UInt8]?
    /// The client's own id for the message, which makes retries idempotent.
    public var clientMessageID: String?
    /// The sender's read position moves to the message.
    public var marksRead: Bool

    public init(
        content: String, data: [UInt8]? = nil, clientMessageID: String? = nil,
        marksRead: Bool = false
    ) {
        self.content = content
        self.data = data
        self.clientMessageID = clientMessageID
        self.marksRead = marksRead
    }

    /// True if it has only the fields that can be sent to another cluster.
    package var isPlain: Bool { data == nil && !marksRead }
    package var payloadBytes: Int { content.utf8.count + (data?.count ?? 0) }

    package var contentFault: String? { TextRules.fault(ofContent: content, data: data) }
    package var fieldFault: String? {
        TextRules.fault(ofReference: clientMessageID, in: "client_message_id")
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: content, data, clientMessageID, marksRead)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A draft with its sender, and with what the node that received it has added.
public struct MessageSubmission: Wire {
    public var room: UniqueID
    public var user: String
    /// The connection through which the user joined.
    public var connection: ConnectionID
    public var id: UniqueID
    /// Only the fields of a plain draft are encoded here. `ChatCommand` adds the others.
    public var draft: MessageDraft
    /// When it was sent, for display.
    public var at: WallTime

    public init(
        room: UniqueID, user: String, connection: ConnectionID, id: UniqueID, draft: MessageDraft,
        at: WallTime
    ) {
        self.room = room
        self.user = user
        self.connection = connection
        self.id = id
        self.draft = draft
        self.at = at
    }

    /// The most bytes that `write` adds.
    var maxEncodedSize: Int {
        64 + user.utf8.count + draft.content.utf8.count + (draft.clientMessageID?.utf8.count ?? 0)
    }

    public func write(to writer: inout ByteWriter) {
        writer.bytes.append(atMost: maxEncodedSize) {
            $0.put(room)
            $0.put(prefixed: user)
            $0.put(fixed: connection.slot)
            $0.put(fixed: connection.generation)
            $0.put(id)
            $0.put(prefixed: draft.content)
            $0.put(byte: draft.clientMessageID == nil ? 0 : 1)
            if let id = draft.clientMessageID { $0.put(prefixed: id) }
            $0.put(fixed: at.milliseconds)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try SubmissionView(.plain, from: &reader).decoded
    }
}

/// A submission whose texts are still in the bytes that it was read from. Rooms take it in this form.
struct SubmissionView: ~Copyable {
    /// The tags of `ChatCommand.send`.
    enum Kind: UInt8 {
        case plain = 5
        case withData = 10
        case marksRead = 13
    }

    let room: UniqueID
    let user: TextSlice
    let connection: ConnectionID
    let id: UniqueID
    let content: TextSlice
    let clientMessageID: TextSlice?
    let at: WallTime
    let data: [UInt8]?
    let marksRead: Bool

    var decoded: MessageSubmission {
        let draft = MessageDraft(
            content: content.string, data: data, clientMessageID: clientMessageID?.string,
            marksRead: marksRead)
        return MessageSubmission(
            room: room, user: user.string, connection: connection, id: id, draft: draft, at: at)
    }

    @inline(__always)
    func message(sequence: UInt64) -> ChatMessage {
        var message = ChatMessage(id: id, sequence: sequence, user: user, content: content, at: at)
        if let data { message.data = data }
        return message
    }

    /// True if it may be a retry of this message.
    func matches(_ message: ChatMessage) -> Bool {
        content.string == message.content && data == message.data
    }
}

extension SubmissionView {
    @inline(__always)
    init(_ kind: Kind, from reader: inout ByteReader) throws(DecodeError) {
        try self.init(
            room: reader.read(), user: reader.read(), connection: reader.read(), id: reader.read(),
            content: reader.read(), clientMessageID: TextSlice?(from: &reader), at: reader.read(),
            data: (kind == .marksRead ? reader.flag() : kind == .withData)
                ? reader.byteString() : nil,
            marksRead: kind == .marksRead)
    }

    init(_ new: MessageSubmission) {
        self.init(
            room: new.room, user: TextSlice(new.user), connection: new.connection, id: new.id,
            content: TextSlice(new.draft.content),
            clientMessageID: new.draft.clientMessageID.map { TextSlice($0) }, at: new.at,
            data: new.draft.data, marksRead: new.draft.marksRead)
    }
}
