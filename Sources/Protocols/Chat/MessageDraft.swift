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

    /// What a cluster must support to understand all fields that are set.
    package var feature: ClusterFeature {
        marksRead ? .readEvents : data == nil ? .chat : .roomCommands
    }

    /// True if it has only the fields that can be sent to another cluster.
    package var isPlain: Bool { feature.version == ClusterFeature.chat.version }
    package var payloadBytes: Int { content.utf8.count + (data?.count ?? 0) }

    package var contentFault: String? { TextRules.fault(ofContent: content, data: data) }
    package var fieldFault: String? {
        TextRules.fault(ofReference: clientMessageID, in: "client_message_id")
    }

    /// True if it may be a retry of this message.
    func matches(_ message: ChatMessage) -> Bool {
        content == message.content && data == message.data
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

    /// What the history stores, still without a sequence number.
    @inline(__always) var message: ChatMessage {
        var message = ChatMessage(id: id, sequence: 0, user: user, content: draft.content, at: at)
        if let data = draft.data { message.data = data }
        return message
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: room, user, connection, id, draft.content, draft.clientMessageID, at)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        (room, user) = (try reader.read(), try reader.read())
        (connection, id) = (try reader.read(), try reader.read())
        draft = MessageDraft(content: try reader.read(), clientMessageID: try reader.read())
        at = try reader.read()
    }
}
