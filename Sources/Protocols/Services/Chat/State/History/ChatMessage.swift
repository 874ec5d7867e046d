/// One message of a room's history, in its current state.
///
/// A node only stores a message and passes it on, so it stays encoded. Reading `user` or `content`
/// creates a string.
public struct ChatMessage: Equatable, Sendable {
    /// The position in the room's history, from 1 and without gaps.
    public var sequence: UInt64
    /// ID, time, user and content, as a `HistoryBlock` stores them for a plain message.
    @usableFromInline private(set) var record: [UInt8] = []
    @usableFromInline private(set) var userLength: UInt32 = 0
    @usableFromInline private(set) var contentLength: UInt32 = 0
    private var box: Box<Details>?

    /// The size of the ID and the time.
    @inlinable static var headerBytes: Int { 24 }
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

    public init(id: UniqueID, sequence: UInt64, user: String, content: String, at: WallTime) {
        self.sequence = sequence
        setRecord(id, at, user, content)
    }

    @inline(__always)
    init(id: UniqueID, sequence: UInt64, user: TextSlice, content: TextSlice, at: WallTime) {
        self.sequence = sequence
        user.withSpan { user in content.withSpan { setRecord(id, at, user, $0) } }
    }

    private mutating func setRecord(
        _ id: UniqueID, _ at: WallTime, _ user: String, _ content: String
    ) {
        user.withSpan { user in content.withSpan { setRecord(id, at, user, $0) } }
    }

    private mutating func setRecord(
        _ id: UniqueID, _ at: WallTime, _ user: Span<UInt8>, _ content: Span<UInt8>
    ) {
        userLength = UInt32(user.count)
        contentLength = UInt32(content.count)
        record = []
        record.append(atMost: Self.headerBytes + ByteCursor.varintLimit + textBytes) {
            $0.put(id)
            $0.put(fixed: at.milliseconds)
            $0.put(prefixed: user)
            $0.put(prefixed: content)
        }
    }

    public var id: UniqueID {
        get { UniqueID(high: record.load64(at: 0), low: record.load64(at: 8)) }
        set { setRecord(newValue, at, user, content) }
    }

    /// For display only.
    public var at: WallTime {
        get { WallTime(milliseconds: Int64(bitPattern: record.load64(at: 16))) }
        set { setRecord(id, newValue, user, content) }
    }

    public var user: String {
        get { userText.string }
        set { setRecord(id, at, newValue, content) }
    }

    public var content: String {
        get { contentText.string }
        set { setRecord(id, at, user, newValue) }
    }

    @inlinable package var userText: TextSlice {
        let start = Self.headerBytes + ByteWriter.length(of: UInt64(userLength))
        return TextSlice(record, in: start..<start + Int(userLength))
    }

    @inlinable package var contentText: TextSlice {
        TextSlice(record, in: record.count - Int(contentLength)..<record.count)
    }

    /// The size of the user's name and the content.
    @inlinable package var textBytes: Int { Int(userLength) + Int(contentLength) }

    fileprivate var details: Details {
        get { box?.value ?? Details() }
        set { box = newValue == Details() ? nil : Box(newValue) }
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
        ChatMessage(id: id, sequence: sequence, user: userText, content: contentText, at: at)
    }

    /// The message without its data, as other clusters receive a change.
    public var withoutData: ChatMessage {
        var message = self
        message.data = nil
        return message
    }

    /// The size of the content and the data.
    public var payloadBytes: Int { Int(contentLength) + (isPlain ? 0 : data?.count ?? 0) }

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

    /// Texts with different bytes can still be equal strings.
    public static func == (a: ChatMessage, b: ChatMessage) -> Bool {
        a.sequence == b.sequence && a.id == b.id && a.at == b.at && a.box == b.box
            && (a.userText == b.userText || a.user == b.user)
            && (a.contentText == b.contentText || a.content == b.content)
    }
}

extension ChatMessage: CustomReflectable {
    /// Traces and failed tests show the fields instead of the record.
    public var customMirror: Mirror {
        let fields: KeyValuePairs<String, Any> = [
            "id": id, "sequence": sequence, "user": user, "content": content, "at": at,
            "details": box?.value as Any,
        ]
        return Mirror(self, children: fields, displayStyle: .struct)
    }
}

extension ChatMessage: Wire {
    public func write(to writer: inout ByteWriter) {
        guard !isPlain else {
            return writer.bytes.append(atMost: record.count + ByteCursor.varintLimit) {
                $0.put(id)
                $0.put(varint: sequence)
                $0.put(record, in: Self.headerBytes..<record.count)
                $0.put(fixed: at.milliseconds)
            }
        }
        writer.write(fields: id, sequence)
        writer.writeExtensionMarker()
        writer.write(fields: userText, contentText, at, data, revision, editedAt)
        // This byte was only `isDeleted` before messages had `changedBy`.
        writer.write(byte: (isDeleted ? 1 : 0) | (changedBy == nil ? 0 : 2))
        if let changedBy { writer.write(changedBy) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let id = try reader.uniqueID()
        let sequence = try reader.number()
        let hasDetails = try reader.skipExtensionMarker()
        self.init(
            id: id, sequence: sequence, user: try TextSlice(from: &reader),
            content: try reader.read(),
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
