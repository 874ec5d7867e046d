/// One message of a room's history, in its current state.
public struct ChatMessage: Equatable, Sendable {
    public var id: UniqueID
    /// The position in the room's history, from 1 and without gaps.
    public var sequence: UInt64
    public var user: String
    public var content: String
    /// For display only.
    public var at: WallTime
    private var box: Box?

    /// The content of every deleted message.
    public static let deletedContent = "[deleted]"
    /// The user and the content of every lost message.
    public static let lostContent = "[lost]"
    /// The maximum size of `data`.
    public static let maximumDataBytes = 4_096

    /// The fields that most messages lack.
    fileprivate struct Details: Equatable, Sendable {
        var data: [UInt8]?
        var revision: UInt64 = 0
        var editedAt: WallTime?
        var isDeleted = false
        var changedBy: String?
    }

    /// Keeps a plain message small: it is copied many times on its way to the clients.
    private indirect enum Box: Equatable, Sendable {
        case details(Details)
    }

    public init(id: UniqueID, sequence: UInt64, user: String, content: String, at: WallTime) {
        self.id = id
        self.sequence = sequence
        self.user = user
        self.content = content
        self.at = at
    }

    fileprivate var details: Details {
        get { if case .details(let details)? = box { details } else { Details() } }
        set { box = newValue == Details() ? nil : .details(newValue) }
    }

    /// True if the message has no data, and was neither edited nor deleted.
    public var isPlain: Bool { if case .none = box { true } else { false } }

    /// A JSON value that the sender attached.
    public var data: [UInt8]? {
        get { details.data }
        set { details.data = newValue }
    }

    /// The room's revision after the last change of this message; 0 if it never changed.
    public var revision: UInt64 {
        get { details.revision }
        set { details.revision = newValue }
    }

    /// When it was last edited, for display; nil for a deleted message.
    public var editedAt: WallTime? {
        get { details.editedAt }
        set { details.editedAt = newValue }
    }

    public var isDeleted: Bool {
        get { details.isDeleted }
        set { details.isDeleted = newValue }
    }

    /// Who has edited or deleted it, if that was not its author. It stays until the author replaces
    /// both content and data, so that no part of another user's edit can pass for the author's.
    public var changedBy: String? {
        get { details.changedBy }
        set { details.changedBy = newValue }
    }

    /// True if an operator has given up its damaged block. It then also counts as deleted.
    public var isLost: Bool { isDeleted && revision == 0 }

    /// What readers get in place of a lost message.
    package static func lost(_ sequence: UInt64, in room: UniqueID) -> ChatMessage {
        var message = ChatMessage(
            id: UniqueID(high: room.high, low: room.low ^ History.numberInEpoch(of: sequence)),
            sequence: sequence, user: lostContent, content: lostContent,
            at: WallTime(milliseconds: 0))
        message.isDeleted = true
        return message
    }

    /// The message with only its current text, as other clusters receive it.
    public var plain: ChatMessage {
        ChatMessage(id: id, sequence: sequence, user: user, content: content, at: at)
    }

    /// The size of the content and the data.
    public var payloadBytes: Int { content.utf8.count + (isPlain ? 0 : data?.count ?? 0) }

    /// True for a JSON value within the size limit. Its depth is limited too, so that a client's
    /// parser accepts the messages that contain it.
    public static func isData(_ data: [UInt8]) -> Bool {
        guard data.count <= maximumDataBytes, JSONSyntax.isValue(data) else { return false }
        let padding = JSONSyntax.maximumDepth - maximumDataDepth
        return JSONSyntax.isValue(
            Array(repeating: UInt8(ascii: "["), count: padding) + data
                + Array(repeating: UInt8(ascii: "]"), count: padding))
    }

    private static let maximumDataDepth = 24
}

extension ChatMessage: Wire {
    public func write(to writer: inout ByteWriter) {
        guard !isPlain else { return writer.write(fields: id, sequence, user, content, at) }
        writer.write(fields: id, sequence)
        writer.writeExtensionMarker()
        writer.write(fields: user, content, at, data, revision, editedAt)
        // This byte was only `isDeleted` before messages had `changedBy`.
        writer.write(byte: (isDeleted ? 1 : 0) | (changedBy == nil ? 0 : 2))
        if let changedBy { writer.write(changedBy) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let (id, sequence) = (try reader.uniqueID(), try reader.number())
        let hasDetails = try reader.skipExtensionMarker()
        self.init(
            id: id, sequence: sequence, user: try reader.read(), content: try reader.read(),
            at: try reader.read())
        guard hasDetails else { return }
        details = Details(
            data: try reader.read(), revision: try reader.read(), editedAt: try reader.read())
        let flags = try reader.byte()
        isDeleted = flags & 1 != 0
        if flags & 2 != 0 { changedBy = try reader.string() }
        guard !isPlain, flags < 4 else { throw .malformed }
    }
}

// A plain message is encoded as in earlier versions. Any other has the bytes 01 FF before its
// user's name. They would be a string that is not UTF-8, so no earlier version wrote them there.

extension ByteWriter {
    mutating func writeExtensionMarker() { bytes.append(contentsOf: [0x01, 0xFF]) }
}

extension ByteReader {
    /// Returns true if the marker was there.
    mutating func skipExtensionMarker() throws(DecodeError) -> Bool {
        guard remaining >= 2, bytes[offset] == 0x01, bytes[offset + 1] == 0xFF else { return false }
        try skip(2)
        return true
    }
}
