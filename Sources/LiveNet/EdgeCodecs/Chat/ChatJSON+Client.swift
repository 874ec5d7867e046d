extension ChatJSON {
    /// Appends a client's chat request.
    public static func encode(_ request: ChatRequest, into out: inout [UInt8]) {
        encode(.chat(request), into: &out)
    }

    /// Appends a client's request.
    public static func encode(_ request: ClientRequest, into out: inout [UInt8]) {
        switch request {
        case .chat(.listRooms): return out.text(#"{"type":"list_rooms"}"#)
        case .chat(.discoverRooms): return out.text(#"{"type":"discover_rooms"}"#)
        case .openSession: return out.text(#"{"type":"open_session"}"#)
        case .chat(let request): append(request, to: &out)
        case .service(let message, let request):
            edge(of: message.service).encode(request: message, into: &out)
            if let request {
                out.text(#","session_id":"#, request.session.rawValue)
                out.text(#","request":"#, request.sequence)
                out.text(#","acknowledged_below":"#, request.acknowledgedBelow)
            }
        case .images: preconditionFailure("images travel over HTTP")
        case .watch(let message, _, _):
            // WebSocket has no watches: every query is answered immediately.
            edge(of: message.service).encode(request: message, into: &out)
        }
        out.text("}}")
    }

    // MARK: Reading

    /// Why a client cannot decode a server's message.
    public enum DecodeError: Error, Equatable, Sendable {
        /// The text is not a JSON object.
        case notJSON
        /// The type is unknown. It may come from a newer server, so clients should ignore it.
        case unknownType(String)
        /// A message of this type has a missing or invalid field.
        case malformed(String)
    }

    /// Decodes a server's message. Replaces the document in the reader.
    public static func message(
        parsing text: [UInt8], with reader: JSONReader
    ) throws(DecodeError) -> ServerMessage {
        do throws(JSONError) {
            try reader.parse(text)
        } catch {
            throw .notJSON
        }
        guard reader.root == .object else { throw .notJSON }
        let type = reader.string("type") ?? ""
        guard let message = try message(type, reader) else {
            throw .malformed(type)
        }
        return message
    }

    private static func message(
        _ type: String, _ reader: JSONReader
    ) throws(DecodeError) -> ServerMessage? {
        // If the request had no room, the reply has none either.
        let room = id(reader, "room_id")
        let roomOrPlaceholder = room ?? UniqueID(high: 0, low: 0)
        switch type {
        case "message_error":
            let name = reader.string("data", "client_message_id")
            return .chat(
                .messageFailed(room: roomOrPlaceholder, clientMessageID: name, error(reader)))
        case "join_room_error": return .chat(.joinFailed(room: roomOrPlaceholder, error(reader)))
        case "delete_room_failed":
            let hasCode = reader.string("data", "error_code") != nil
            return .chat(
                .deletionFailed(
                    room: roomOrPlaceholder, transaction: id(reader, "transaction_id"),
                    hasCode ? error(reader) : .deletionFailed,
                    reason: reader.string("data", "reason")))
        case "error":
            guard let room else { return .failed(error(reader)) }
            return .chat(.leaveFailed(room: room, error(reader)))
        case "rooms_list":
            guard let rooms = rooms(reader) else { return nil }
            let next = reader.string("data", "next")
            return .chat(next.map { .roomsPage(rooms, next: $0) } ?? .roomsList(rooms))
        case "global_rooms_list":
            return rooms(reader).map { .chat(.globalRoomsList($0, reach(reader))) }
        case "room_created" where reader.bool("data", "success") == false:
            return .chat(.createFailed(error(reader), room: room))
        case "session_opened":
            return number(reader, "session_id").map { .sessionOpened(SessionID($0)) }
        case "new_message", "message_sent", "member_joined", "member_left", "room_created",
            "join_room_success", "leave_room_success", "delete_room_initiated",
            "delete_room_success", "room_deleted", "watch_room_success":
            return room.flatMap { roomReply(type, of: $0, reader) }.map { .chat($0) }
        case _ where requestedTypes.contains(type):
            return requestedReply(type, in: roomOrPlaceholder, reader).map { .chat($0) }
        default:
            for edge in serviceEdges {
                if let message = try edge.message(type, reader) { return message }
            }
            throw .unknownType(String(type.prefix(maximumEcho)))
        }
    }

    /// Decodes a message about a room; `nil` if a field is missing or invalid.
    private static func roomReply(
        _ type: String, of room: UniqueID, _ reader: JSONReader
    ) -> ChatReply? {
        let user = reader.string("data", "username")
        switch type {
        case "new_message":
            return chatMessage(reader, in: "data").map { .newMessage(room: room, $0) }
        case "message_sent":
            guard let id = id(reader, "message_id"),
                let sequence = sequence(reader, "sequence_number"),
                let at = time(reader, "timestamp")
            else { return nil }
            return .messageSent(
                room: room, id: id, sequence: sequence, at: at,
                clientMessageID: reader.string("data", "client_message_id"))
        case "member_joined":
            guard let user, let count = count(reader), let at = time(reader, "timestamp")
            else { return nil }
            return .memberJoined(room: room, user: user, memberCount: count, at: at)
        case "member_left":
            guard let user, let count = count(reader), let at = time(reader, "timestamp")
            else { return nil }
            let reason = reader.string("data", "reason") ?? ""
            return .memberLeft(
                room: room, user: user, memberCount: count,
                reason: reason == LeaveReason.removed.wireText
                    ? .removed : LeaveReason(text: reason),
                at: at)
        case "room_created":
            // The reply omits the description, which the client already knows.
            guard let members = members(reader), let at = time(reader, "created_at") else {
                return nil
            }
            return summary(room, members.count, reader).map {
                .roomCreated($0, createdAt: at, members: members)
            }
        case "join_room_success", "watch_room_success":
            guard let members = members(reader), let count = count(reader),
                let summary = summary(room, count, reader)
            else { return nil }
            var reply = JoinReply(
                room: summary, members: members, historyFrom: sequence(reader, "history_from") ?? 1,
                historyComplete: reader.bool("data", "history_complete") ?? true)
            reply.revision = number(reader, "revision")
            return type == "join_room_success" ? .joined(reply) : .watching(reply)
        case "leave_room_success": return user.map { .left(room: room, user: $0) }
        case "delete_room_initiated":
            return .deletionBegun(
                room: room, transaction: id(reader, "transaction_id"),
                initiator: reader.string("data", "initiator"))
        case "delete_room_success":
            return id(reader, "transaction_id").map { .deletionDone(room: room, transaction: $0) }
        default: return .roomDeleted(room: room, name: reader.string("data", "room_name") ?? "")
        }
    }

    // MARK: Fields

    static func number(_ reader: JSONReader, _ name: StaticString) -> UInt64? {
        reader.int64("data", name).flatMap { UInt64(exactly: $0) }
    }

    /// Combines the number that clients see with the message's `epoch` into a sequence number.
    static func sequence(_ reader: JSONReader, _ name: StaticString) -> UInt64? {
        number(reader, name).map {
            History.sequence(of: $0, in: number(reader, "epoch") ?? 0)
        }
    }

    static func error(_ reader: JSONReader) -> RequestError {
        reader.string("data", "error_code").map { .named($0) } ?? .invalidRequest
    }

    static func id(_ reader: JSONReader, _ name: StaticString) -> UniqueID? {
        reader.string("data", name).flatMap { UniqueID($0) }
    }

    static func time(_ reader: JSONReader, _ name: StaticString) -> WallTime? {
        reader.string("data", name).flatMap { CivilTime.parse($0) }
    }

    private static func count(_ reader: JSONReader) -> Int? {
        number(reader, "member_count").flatMap { Int(exactly: $0) }
    }

    private static func members(_ reader: JSONReader) -> [String]? {
        reader.strings("data", "members", limit: .max)
    }

    /// The node or cluster that administers a room. A name such as `node2` is a node of the server's
    /// cluster; any other name is another cluster.
    private static func admin(_ name: String) -> RoomAdmin {
        NodeID(name: name).map { .node($0) } ?? .cluster(ClusterName(name))
    }

    /// The room that the message is about.
    private static func summary(
        _ room: UniqueID, _ members: Int, _ reader: JSONReader
    ) -> RoomSummary? {
        guard let name = reader.string("data", "room_name"),
            let admin = reader.string("data", "admin_node")
        else { return nil }
        var summary = RoomSummary(
            id: room, name: name, description: reader.string("data", "description") ?? "",
            memberCount: members, admin: self.admin(admin))
        summary.details = details(reader, isInData: true)
        return summary
    }

    private static func rooms(_ reader: JSONReader) -> [RoomSummary]? {
        reader.map("data", "rooms") { listedRoom(reader) }
    }

    /// Decodes the current element of an array.
    static func listedRoom(_ reader: JSONReader) -> RoomSummary? {
        guard let id = reader.string("room_id").flatMap({ UniqueID($0) }),
            let name = reader.string("room_name"),
            let count = reader.int64("member_count"),
            let admin = reader.string("admin_node")
        else { return nil }
        var summary = RoomSummary(
            id: id, name: name, description: reader.string("description") ?? "",
            creator: reader.string("creator_id") ?? "", memberCount: Int(count),
            admin: self.admin(admin), address: reader.string("node_address"))
        summary.details = details(reader, isInData: false)
        return summary
    }

    /// The nodes and clusters that were queried. Nodes of the server's own cluster are included.
    private static func reach(_ reader: JSONReader) -> Reach {
        func names(_ key: StaticString) -> [ClusterName] {
            (reader.strings("data", key, limit: .max) ?? []).map { ClusterName($0) }
        }
        var reach = Reach(
            available: names("nodes_available"), unavailable: names("nodes_unavailable"))
        reach.isOld = reader.bool("data", "outdated") ?? false
        reach.next = reader.string("data", "next")
        return reach
    }
}
