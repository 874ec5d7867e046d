/// Converts the fields of federation calls and answers to and from XML-RPC values.
///
/// Readers return `nil` if a required member is missing, and ignore unknown members.
extension RPCValue {
    package static func id(_ id: UniqueID) -> RPCValue { .string(id.description) }

    package static func time(_ time: WallTime) -> RPCValue { .string(CivilTime(time).text) }

    /// A struct of these members, omitting those that are nil.
    package static func record(_ members: KeyValuePairs<String, RPCValue?>) -> RPCValue {
        .structure(members.compactMap { name, value in value.map { RPCMember(name, $0) } })
    }

    package static func message(_ message: ChatMessage, in room: RPCValue) -> RPCValue {
        .record([
            "message_id": .id(message.id), "room_id": room,
            "username": .string(message.user), "content": .string(message.content),
            "sequence_number": .number(message.sequence), "timestamp": .time(message.at),
            "revision": message.revision > 0 ? .number(message.revision) : nil,
            "edited_at": message.editedAt.map { .time($0) },
            "changed_by": message.changedBy.map { .string($0) },
        ])
    }

    static func memberEvent(_ event: MemberEvent, in room: RPCValue) -> RPCValue {
        let includesReason = event.kind == .left && event.reason != .requested
        return .record([
            "room_id": room, "username": .string(event.user),
            "member_count": .int(Int64(event.memberCount)), "timestamp": .time(event.at),
            "reason": includesReason ? .string(event.reason.wireText) : nil,
        ])
    }

    static func context(_ context: CallContext) -> RPCValue {
        .record([
            "caller": context.caller.map { .string($0.text) },
            "stream": context.stream.map { .number($0) },
            "number": context.number.map { .number($0) },
            "since": context.since.map { .number($0) },
            "client_message_id": context.clientMessageID.map { .string($0) },
            "revision": context.revision.map { .number($0) },
            "rooms": context.rooms.map { rooms in .array(rooms.map { .progress($0) }) },
        ])
    }

    private static func progress(_ progress: RoomProgress) -> RPCValue {
        .record([
            "room_id": .id(progress.room), "revision": .number(progress.revision),
            "first_sequence": .number(progress.firstSequence),
        ])
    }

    private static func changes(_ changes: RoomChanges, in room: UniqueID) -> RPCValue {
        .record([
            "after": .number(changes.after), "through": .number(changes.through),
            "revision": .number(changes.revision), "first_sequence": .number(changes.firstSequence),
            "messages": .array(changes.messages.map { .message($0, in: .id(room)) }),
        ])
    }

    /// A room. The answer to `join_room` includes the names of its users.
    package static func room(_ room: HostedRoom, members: [String]? = nil) -> RPCValue {
        .record([
            "room_id": .id(room.id), "room_name": .string(room.name),
            "description": room.description.isEmpty ? .null : .string(room.description),
            "creator_id": room.creator.isEmpty ? .null : .string(room.creator),
            "member_count": .int(Int64(room.memberCount)), "admin_node": .string(room.host.text),
            "node_address": room.address.map { .string($0) },
            "last_sequence": room.lastSequence.map { .number($0) },
            "changes": room.changes.map { .changes($0, in: room.id) },
            "members": members.map { names in .array(names.map { .string($0) }) },
        ])
    }

    /// The time in a string or a `<dateTime.iso8601>`.
    package var time: WallTime? {
        switch self {
        case .string(let text): return CivilTime.parse(text)
        case .dateTime(let text):
            // XML-RPC's own format, 20260102T03:04:05, has no dashes.
            let bytes = Array(text.utf8)
            guard bytes.count >= 8, !bytes.contains(0x2D) else { return CivilTime.parse(text) }
            let dash = [UInt8(ascii: "-")]
            let full = bytes[..<4] + dash + bytes[4..<6] + dash + bytes[6...]
            return CivilTime.parse(String(decoding: full, as: UTF8.self))
        case .int, .bool, .double, .base64, .null, .array, .structure: return nil
        }
    }

    /// A missing or invalid member becomes the Unix epoch.
    var timestamp: WallTime { self["timestamp"]?.time ?? WallTime(milliseconds: 0) }
    package var id: UniqueID? { text.flatMap { UniqueID($0) } }
}

extension UniqueID {
    /// Parses a UUID. Any other string is hashed to a stable ID that matches nothing in this
    /// cluster.
    init(naming text: String) {
        guard let id = UniqueID(text) else {
            var high = Digest(1)
            var low = Digest(2)
            high.combine(text)
            low.combine(text)
            self.init(high: high.value, low: low.value)
            return
        }
        self = id
    }
}

extension LeaveReason {
    /// The reason as sent between clusters; empty if the user left voluntarily.
    public var wireText: String {
        switch self {
        case .requested: ""
        case .disconnected: "User disconnected"
        case .nodeUnreachable: "Node unreachable"
        case .inactive: "Inactivity"
        // Clients that do not know bans must not rejoin either.
        case .removed, .banned: "Removed"
        }
    }

    /// Unknown strings become `disconnected`.
    public init(text: String) {
        self = Self.federated.first { $0.wireText == text } ?? .disconnected
    }
}

extension CallContext {
    /// Ignores members that are unknown or have the wrong type.
    init(_ value: RPCValue) {
        self.init(
            caller: value["caller"]?.text.map { ClusterName($0) }, stream: value["stream"]?.number,
            number: value["number"]?.number, since: value["since"]?.number,
            clientMessageID: value["client_message_id"]?.text)
        revision = value["revision"]?.number
        rooms = value["rooms"]?.elements?.compactMap { RoomProgress($0) }
    }
}

extension RoomProgress {
    fileprivate init?(_ value: RPCValue) {
        guard let room = value["room_id"]?.id, let revision = value["revision"]?.number,
            let first = value["first_sequence"]?.number
        else { return nil }
        self.init(room: room, revision: revision, firstSequence: first)
    }
}

extension RoomChanges {
    /// Nil also if a message cannot be decoded, because a mirror must not skip its change.
    fileprivate init?(_ value: RPCValue) {
        guard let after = value["after"]?.number, let through = value["through"]?.number,
            let revision = value["revision"]?.number, let first = value["first_sequence"]?.number,
            let elements = value["messages"]?.elements
        else { return nil }
        let messages = elements.compactMap { ChatMessage(changed: $0) }
        guard messages.count == elements.count else { return nil }
        self.init(
            after: after, through: through, revision: revision, firstSequence: first,
            messages: messages)
    }
}

extension ChatMessage {
    package init?(_ value: RPCValue) {
        guard let id = value["message_id"]?.text, let user = value["username"]?.text,
            let content = value["content"]?.text,
            let sequence = value["sequence_number"]?.number, sequence > 0
        else { return nil }
        self.init(
            id: UniqueID(naming: id), sequence: sequence, user: user, content: content,
            at: value.timestamp)
    }

    /// A changed message without the time of an edit is deleted.
    fileprivate init?(changed value: RPCValue) {
        guard let revision = value["revision"]?.number else { return nil }
        self.init(value)
        self.revision = revision
        editedAt = value["edited_at"]?.time
        isDeleted = editedAt == nil
        changedBy = value["changed_by"]?.text
    }
}

extension MemberEvent {
    init?(_ kind: Kind, _ value: RPCValue) {
        guard let user = value["username"]?.text, let count = value["member_count"]?.number,
            let count = Int(exactly: count)
        else { return nil }
        let reason = kind == .left ? value["reason"]?.text : nil
        // Only a room's host can report a ban.
        let isBan = reason == LeaveReason.removed.wireText
        self.init(
            kind: kind, user: user, memberCount: count,
            reason: isBan ? .removed : reason.map { LeaveReason(text: $0) } ?? .requested,
            at: value.timestamp)
    }
}

extension HostedRoom {
    /// A room that does not name its host belongs to the answering cluster.
    package init?(_ value: RPCValue, of answering: ClusterName?) {
        guard let id = value["room_id"]?.id, let name = value["room_name"]?.text,
            let host = value["admin_node"]?.text.map({ ClusterName($0) }) ?? answering
        else { return nil }
        let count = value["member_count"]?.number.flatMap { Int(exactly: $0) }
        self.init(
            id: id, name: name, description: value["description"]?.text ?? "",
            creator: value["creator_id"]?.text ?? "",
            memberCount: count ?? value["members"]?.elements?.count ?? 0, host: host,
            address: value["node_address"]?.text, lastSequence: value["last_sequence"]?.number)
        changes = value["changes"].flatMap { RoomChanges($0) }
    }
}
