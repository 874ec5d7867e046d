/// How far a host has changed a room's history. A mirror that is behind joins again.
public struct RoomProgress: Wire {
    public var room: UniqueID
    public var revision: UInt64
    /// The oldest message that the host keeps.
    public var firstSequence: UInt64

    package init(room: UniqueID, revision: UInt64, firstSequence: UInt64) {
        self.room = room
        self.revision = revision
        self.firstSequence = firstSequence
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: room, revision, firstSequence)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init(room:revision:firstSequence:))
    }
}

/// The edits and deletions in the answer to a join.
public struct RoomChanges: Wire {
    /// `messages` has all whose latest change is after this revision, and up to `through`.
    public var after: UInt64
    public var through: UInt64
    /// The room's revision, which is above `through` if more changes follow.
    public var revision: UInt64
    /// The oldest message that the host keeps.
    public var firstSequence: UInt64
    /// Ascending by revision.
    public var messages: [ChatMessage]

    /// The most messages in one answer.
    package static let maximumCount = ChatQuery.maximumScatteredItems

    package init(
        after: UInt64, through: UInt64, revision: UInt64, firstSequence: UInt64,
        messages: [ChatMessage]
    ) {
        self.after = after
        self.through = through
        self.revision = revision
        self.firstSequence = firstSequence
        self.messages = messages
    }

    /// False if a host has sent what a history cannot store, or too much for one entry.
    package var isValid: Bool {
        through < 1 << 40 && messages.count <= Self.maximumCount
            && messages.allSatisfy { message in
                message.revision <= through && TextRules.fitsContentLimit(message.content)
                    && [message.user, message.changedBy ?? message.user]
                        .allSatisfy(TextRules.hasValidNameLength)
            }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: after, through, revision, firstSequence, messages)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init(after:through:revision:firstSequence:messages:))
    }
}
