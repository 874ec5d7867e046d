import LiveCodecs
import Protocols

/// Decodes an object in a node's message, for clients.
struct ReplyObject {
    /// A required member is missing or invalid.
    private struct Malformed: Error {}

    let reader: JSONReader
    /// Nil for the current element of an array.
    var key: StaticString? = "data"

    /// Nil if the member is absent, null or of another type.
    subscript<Value: MessageValue>(name: StaticString) -> Value? {
        let outer = key ?? name
        let inner = key == nil ? nil : name
        let value = reader.value(outer, inner)
        guard value.kind != .missing, value.kind != .null else { return nil }
        return Value.read(value) { reader.text(outer, inner) }
    }

    func required<Value: MessageValue>(_ name: StaticString) throws -> Value {
        try need(self[name])
    }
    func flag(_ name: StaticString) -> Bool { self[name] ?? false }
    func id(_ name: StaticString) throws -> UniqueID { try need(UniqueID(text(name))) }
    func time(_ name: StaticString) throws -> WallTime { try need(CivilTime.parse(text(name))) }

    /// Combines the number that clients see with the object's `epoch`.
    func sequence(_ name: StaticString = "sequence_number") throws -> UInt64 {
        History.sequence(of: try required(name), in: self["epoch"] ?? 0)
    }

    private func text(_ name: StaticString) -> String { self[name] ?? "" }

    private func names(_ name: StaticString) throws -> [String] {
        try need(reader.strings("data", name, limit: .max))
    }

    private func list<Item>(_ name: StaticString, _ read: (Self) throws -> Item) throws -> [Item] {
        try need(reader.map("data", name) { try? read(Self(reader: reader, key: nil)) })
    }

    private func need<Value>(_ value: Value?) throws -> Value {
        guard let value else { throw Malformed() }
        return value
    }

    // MARK: Replies. Each function returns nil for the types that it does not know.

    func serverMessage(_ type: String) throws -> ServerMessage? {
        if let reply = try reply(type) ?? requestedReply(type) { return .chat(reply) }
        if type == "error" { return .failed(ChatJSON.error(reader)) }
        guard type == "session_opened" else { return nil }
        return .sessionOpened(SessionID(try required("session_id")))
    }

    private var room: UniqueID { get throws { try id("room_id") } }
    private var user: String { get throws { try required("username") } }
    private var transaction: UniqueID? { try? id("transaction_id") }
    private var role: UserRole? { UserRole(name: text("role")) }
    private var isBanned: Bool { text("cause") == RefusalCause.banned.rawValue }
    private var restriction: Restriction? {
        Restriction.allCases.first { $0.name == text("restriction") }
    }
    var restrictionDetails: RestrictionDetails? {
        try? RestrictionDetails(
            at: time("restricted_at"), until: try? time("restricted_until"),
            reason: text("restriction_reason"))
    }
    private var unreadableCount: UInt64 {
        let unread: UInt64 = self["unread_count"] ?? 0
        let badge: UInt64 = self["badge_count"] ?? unread
        return unread - min(badge, unread)
    }

    private func reply(_ type: String) throws -> ChatReply? {
        switch type {
        case "new_message": return try .newMessage(room: room, message())
        case "message_sent":
            return try .messageSent(
                room: room, id: id("message_id"), sequence: sequence(), at: time("timestamp"),
                clientMessageID: self["client_message_id"])
        case "member_joined":
            return try .memberJoined(
                room: room, user: user, memberCount: required("member_count"), at: time("timestamp")
            )
        case "member_left":
            let isRemoved = text("reason") == LeaveReason.removed.wireText
            return try .memberLeft(
                room: room, user: user, memberCount: required("member_count"),
                reason: isBanned
                    ? .banned : isRemoved ? .removed : LeaveReason(text: text("reason")),
                at: time("timestamp"))
        case "rooms_list":
            let rooms = try list("rooms") { try $0.summary() }
            let next = self["next"] as String?
            return next.map { .roomsPage(rooms, next: $0) } ?? .roomsList(rooms)
        case "global_rooms_list":
            return .globalRoomsList(try list("rooms") { try $0.summary() }, reach)
        case "room_created" where self["success"] ?? true:
            // The reply omits the description, which the client already knows.
            let members = try names("members")
            return try .roomCreated(
                summary(memberCount: members.count), createdAt: time("created_at"), members: members
            )
        case "join_room_success": return .joined(try joinReply())
        case "watch_room_success": return .watching(try joinReply())
        case "leave_room_success": return try .left(room: room, user: user)
        case "delete_room_initiated":
            return try .deletionBegun(
                room: room, transaction: transaction, initiator: self["initiator"])
        case "delete_room_success":
            return try .deletionDone(room: room, transaction: need(transaction))
        case "room_deleted": return try .roomDeleted(room: room, name: text("room_name"))
        default: return nil
        }
    }

    /// Decodes an error, or a message that a client receives only if it has asked for it.
    private func requestedReply(_ type: String) throws -> ChatReply? {
        // If the request had no room, the reply has none either.
        let room = (try? self.room) ?? UniqueID(high: 0, low: 0)
        let target = (self["to_user"] as String?).map(Signal.Target.user) ?? .room(room)
        switch type {
        case "unwatch_room_success": return .unwatched(room: room)
        case "watch_ended": return isBanned ? .watcherBanned(room: room) : .watchEnded(room: room)
        case "restriction_changed":
            return .restrictionChanged(room: room, user: try user, restriction)
        case "history":
            let page = try HistoryPage(
                messages: list("messages") { try $0.message() }, hasMore: required("has_more"),
                firstSequence: sequence("history_from"),
                lastSequence: sequence("last_sequence_number"), revision: required("revision"))
            return .history(room: room, page)
        case "edit_message_success", "delete_message_success":
            let receipt = try ChangeReceipt(
                id: id("message_id"), sequence: sequence(), revision: required("revision"),
                editedAt: try? time("edited_at"), hasRemoteCopies: flag("remote_copies"))
            return .changeDone(room: room, receipt)
        case "message_edited", "message_deleted": return .messageChanged(room: room, try message())
        case "read_position": return .readPosition(room: room, try position())
        case "marked_read": return .markedRead(room: room, try position())
        case "signal":
            let name: String = try required("name")
            return .signal(
                Signal(to: target, from: self["username"], name: name, data: self["data"]))
        case "room_changed":
            let notice = RoomNotice.changed(
                description: text("description"), data: self["data"], isClosed: flag("closed"),
                by: self["changed_by"])
            return .roomNotice(room: room, notice)
        case "users_changed":
            return .roomNotice(
                room: room, .users(user: try? user, role: role, by: self["changed_by"]))
        case "inbox_changed":
            var notice = InboxNotice(user: try user, needsReload: flag("reload"))
            notice.rooms = try list("rooms") { try $0.inboxEntry() }
            notice.removed = try names("removed").compactMap { UniqueID($0) }
            return .inboxChanged(notice)
        case "listen_success": return .listening(user: try user)
        case "unlisten_success": return .stoppedListening(user: try user)
        default: return failure(type, room, target)
        }
    }

    private func failure(_ type: String, _ room: UniqueID, _ target: Signal.Target) -> ChatReply? {
        let error = ChatJSON.error(reader)
        let asked = History.sequence(sent: self["sequence_number"] ?? 0, epoch: self["epoch"])
        return switch type {
        case "message_error":
            .messageFailed(room: room, clientMessageID: self["client_message_id"], error)
        case "join_room_error": .joinFailed(room: room, error)
        case "error": (try? self.room).map { .leaveFailed(room: $0, error) }
        case "room_created": .createFailed(error, room: try? self.room)
        case "delete_room_failed":
            .deletionFailed(
                room: room, transaction: transaction,
                text("error_code").isEmpty ? .deletionFailed : error, reason: self["reason"])
        case "watch_room_error": .requestFailed(.watch(room: room), error)
        case "history_error": .requestFailed(.history(room: room), error)
        case "edit_message_error": .requestFailed(.edit(room: room, sequence: asked), error)
        case "delete_message_error": .requestFailed(.delete(room: room, sequence: asked), error)
        case "mark_read_error": .requestFailed(.markRead(room: room), error)
        case "signal_error": .requestFailed(.signal(target), error)
        case "listen_error": .requestFailed(.listen(user: text("username")), error)
        default: nil
        }
    }

    // MARK: Objects

    private func summary(memberCount: Int? = nil) throws -> RoomSummary {
        // A name such as `node2` is a node of the server's cluster; any other is another cluster.
        let admin: String = try required("admin_node")
        var summary = try RoomSummary(
            id: room, name: required("room_name"), description: text("description"),
            creator: text("creator_id"), memberCount: memberCount ?? required("member_count"),
            admin: NodeID(name: admin).map { .node($0) } ?? .cluster(ClusterName(admin)),
            address: self["node_address"])
        summary.details = try? RoomDetails(
            isPrivate: required("private"), lastSequence: sequence("last_sequence_number"),
            revision: self["revision"] ?? 0, readSequence: try? sequence("read_sequence_number"))
        summary.details?.data = self["data"]
        summary.details?.isClosed = flag("closed")
        summary.details?.role = role ?? .editor
        summary.details?.isSubscribed = flag("subscribed")
        summary.details?.restriction = restriction
        summary.details?.restrictionDetails = restrictionDetails
        summary.details?.unreadableCount = unreadableCount
        return summary
    }

    private func joinReply() throws -> JoinReply {
        var reply = try JoinReply(
            room: summary(), members: names("members"),
            historyFrom: (try? sequence("history_from")) ?? 1,
            historyComplete: self["history_complete"] ?? true)
        reply.revision = self["revision"]
        return reply
    }

    private func position() throws -> ReadPosition {
        var position = try ReadPosition(
            user: user, readSequence: sequence("read_sequence_number"),
            lastSequence: sequence("last_sequence_number"))
        position.unreadableCount = unreadableCount
        return position
    }

    /// The room lacks the time of its creation.
    private func inboxEntry() throws -> InboxEntry {
        let room = try summary()
        guard case .node(let admin) = room.admin, let details = room.details else {
            throw Malformed()
        }
        let creation = RoomCreation(
            id: room.id, name: room.name, creator: room.creator, description: room.description,
            admin: admin, at: WallTime(milliseconds: 0))
        var entry = InboxEntry(
            room: RoomInfo(creation: creation, memberCount: room.memberCount, details: details),
            lastMessage: try? Self(reader: reader, key: "last_message").message(),
            sortKey: try required("sort_key"))
        if reader.value("last_readable_message", nil).kind != .missing {
            let last = Self(reader: reader, key: "last_readable_message")
            entry.lastReadableMessage = try? last.message()
        }
        return entry
    }

    /// The nodes and clusters that were queried. Nodes of the server's own cluster are included.
    private var reach: Reach {
        var reach = Reach(
            available: (try? names("nodes_available"))?.map { ClusterName($0) } ?? [],
            unavailable: (try? names("nodes_unavailable"))?.map { ClusterName($0) } ?? [])
        reach.isOld = flag("outdated")
        reach.next = self["next"]
        reach.isBanned = isBanned
        reach.ban = restrictionDetails
        return reach
    }
}
