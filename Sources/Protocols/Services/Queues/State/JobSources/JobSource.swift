/// A queue's subscription to the events of rooms and uploads, as a client defines it.
public struct SourceDefinition: Wire {
    /// The prefix of the rooms' names; empty for all rooms.
    public var rooms: String
    /// The kinds of events that get a job, in ascending order.
    public var events = RoomChange.Kind.defaults
    public var priority = 0
    public var attempts = Queues.defaultAttempts
    /// Events are skipped while the queue holds this many messages.
    public var limit = Queues.maxLength
    /// Without a group: that of each job is its room.
    public var options = JobOptions()

    public init(rooms: String) { self.rooms = rooms }

    /// False if it follows nothing but images without a room.
    package var followsRooms: Bool { events != [.image] }
    package var followsImages: Bool { events.contains(.image) }

    func message(_ body: [UInt8], group: String) -> NewMessage {
        var message = NewMessage(body)
        message.priority = priority
        message.attempts = attempts
        message.limit = limit
        message.options = options
        message.options.group = group
        return message
    }

    func validate() throws(FieldError) {
        try ensure("rooms", bytes: rooms.utf8.count, atMost: TextRules.maximumName)
        try ensure(options.group.isEmpty, "group cannot be set for a source")
        try ensure(
            !events.isEmpty && events == RoomChange.Kind.allCases.filter(events.contains),
            "events must list at least one kind, in order and each once")
        try ensure(
            rooms.isEmpty || !followsImages,
            "rooms must be empty for the kind image, which has no room. The kind attachment has one"
        )
        try message([], group: "").validate()
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: rooms, events, priority, attempts, limit, options)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        rooms = try reader.read()
        events = try reader.values(limit: RoomChange.Kind.allCases.count)
        priority = try reader.read()
        attempts = try reader.read()
        limit = try reader.read()
        options = try reader.read()
    }
}

/// A source: its definition and its progress.
///
/// The entry that changes a room also sends the jobs, so each event gets exactly one. A cursor for
/// each room would not do: the history may be trimmed before the leader follows it, and the cost
/// would grow with the rooms. Sources react only after a whole batch, because a job could otherwise
/// fill the queue for a later send of that batch.
///
/// The author of a message is charged for its jobs, because the creator of a source cannot control
/// how much is posted.
public struct JobSource: Wire {
    /// Whether the source may send jobs, apart from the length of its queue.
    public enum Status: UInt8, WireCase {
        case active = 0
        /// The leader has found the state too full for its creator.
        case stateFull = 1
        /// Its creator is revoked.
        case suspended = 2
    }

    public var id: String
    public var definition: SourceDefinition
    /// Nil if it was defined without a token.
    public var creator: ScheduleCreator?
    public var status = Status.active
    /// How many jobs it has sent, including gaps.
    public var jobs = 0
    /// How many events got no job of their own.
    public var skipped = 0
    /// How many rooms it has to catch up with.
    public var gaps = 0
    /// The rooms take turns, so that none waits forever in a queue that is nearly always full.
    var lastGap = UniqueID(high: 0, low: 0)

    public init(id: String, definition: SourceDefinition) {
        self.id = id
        self.definition = definition
    }

    /// Among the prefixes that a token may moderate, this says that it may read all images. No real
    /// prefix has a control character.
    package static let allImages = "\0"

    /// Whether a token that may moderate these prefixes may replace or delete the source.
    func isCovered(by prefixes: [String]?) -> Bool {
        guard let prefixes else { return true }
        if definition.followsImages, !prefixes.contains(Self.allImages) { return false }
        return !definition.followsRooms
            || prefixes.contains { definition.rooms.utf8.starts(with: $0.utf8) }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, definition, creator, status, jobs, skipped, gaps, lastGap)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.read()
        definition = try reader.read()
        creator = try reader.read()
        status = try reader.read()
        jobs = try reader.read()
        skipped = try reader.read()
        gaps = try reader.read()
        lastGap = try reader.read()
    }
}

/// The events of one room, or of `RoomChange.noRoom`, that a source has skipped.
struct RoomGap: Wire {
    let roomName: String
    /// The earliest message that they affect, or else the one after the room's last.
    var sequence: UInt64
    /// The room's revision before them.
    let revision: UInt64
    /// Zero if the gap only remembers `isRoomNew`.
    var skipped = 0
    /// The room was created during the gap, so no job has mentioned it.
    let isRoomNew: Bool
    var isRoomDeleted = false

    var byteCount: Int { 120 + roomName.utf8.count }

    init(before event: RoomChange) {
        roomName = event.roomName
        sequence = .max
        let isRevised = event.kind == .edited || event.kind == .deleted
        revision = isRevised ? max(event.revision, 1) - 1 : event.revision
        isRoomNew = event.kind == .roomCreated
    }

    mutating func add(_ event: RoomChange) {
        skipped &+= 1
        switch event.kind {
        case .message, .edited, .deleted: sequence = min(sequence, event.sequence)
        case .users, .roomCreated, .roomDeleted, .roomUpdated, .roomClosed, .roomReopened,
            .attachment, .image, .restricted, .unrestricted:
            sequence = min(sequence, event.sequence &+ 1)
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: roomName, sequence, revision, skipped, isRoomNew, isRoomDeleted)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        roomName = try reader.read()
        sequence = try reader.read()
        revision = try reader.read()
        skipped = try reader.read()
        isRoomNew = try reader.read()
        isRoomDeleted = try reader.read()
    }
}

// MARK: - The data of jobs

extension RoomChange.Kind {
    /// The name in a job, and in the definition of a source.
    public var name: String {
        switch self {
        case .message: "message"
        case .edited: "edited"
        case .deleted: "deleted"
        case .users: "users"
        case .roomCreated: "room_created"
        case .roomDeleted: "room_deleted"
        case .roomUpdated: "room_updated"
        case .roomClosed: "room_closed"
        case .roomReopened: "room_reopened"
        case .attachment: "attachment"
        case .image: "image"
        case .restricted: "restricted"
        case .unrestricted: "unrestricted"
        }
    }
}

/// These bytes are part of the state, so they may change only with the cluster version.
extension JobSource {
    func data(of event: RoomChange) -> [UInt8] {
        data(event.kind.name, event.room, event.sequence, event.revision) {
            $0.field("room_name", event.room == RoomChange.noRoom ? nil : event.roomName)
            $0.field("username", event.upload == nil ? event.user : nil)
            if let initiator = event.changedBy { $0.field("changed_by", initiator) }
            if let restriction = event.restriction {
                $0.field("restriction", restriction.name)
                $0.field("at", restriction.at)
                $0.field("until", restriction.until)
                $0.field("reason", restriction.reason.isEmpty ? nil : restriction.reason)
            }
            guard let upload = event.upload else { return }
            $0.field("image_id", upload.id)
            $0.field("length", upload.length)
            $0.field("name", upload.name)
            $0.field("owner", upload.owner)
        }
    }

    func data(of gap: RoomGap, in room: UniqueID) -> [UInt8] {
        data("gap", room, gap.sequence, gap.revision) {
            $0.field("skipped", gap.skipped)
            $0.field("room_deleted", gap.isRoomDeleted)
            $0.field("room_name", room == RoomChange.noRoom ? nil : gap.roomName)
            $0.field("username", String?.none)
        }
    }

    private func data(
        _ kind: String, _ room: UniqueID, _ sequence: UInt64, _ revision: UInt64,
        _ rest: (inout JSONWriter) -> Void
    ) -> [UInt8] {
        // See `AppliedEntry.nextNumber`.
        let (epoch, number) = sequence.quotientAndRemainder(dividingBy: 1 << 40)
        return JSONWriter.object {
            $0.field("kind", kind)
            $0.field("source", id)
            $0.field("room_id", room == RoomChange.noRoom ? nil : room.description)
            $0.field("sequence_number", number)
            if epoch > 0 { $0.field("epoch", epoch) }
            $0.field("revision", revision)
            rest(&$0)
        }
    }
}
