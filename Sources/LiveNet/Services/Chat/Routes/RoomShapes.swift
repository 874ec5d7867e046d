import LiveCodecs
import Protocols

/// The objects of chat's responses and events. Those of a message are in `MessageFields.swift`.
enum RoomShapes {
    static let messageID: Schema = "The ID of the message."
    static let sequence: Schema = "Counts a room's messages from 1, without gaps."
    static let timestamp: Schema = "When the message was sent."
    static let editedAt: Schema = "When the message was last edited."
    private static let user: Schema = "The name of the user."
    private static let last: Schema = "The number of the room's latest message, or 0."
    private static let revision: Schema = "Counts the room's edits and deletions."

    // MARK: Rooms

    typealias ListedRoom = (info: RoomInfo, inbox: InboxEntry?)

    static let room = Shape<ListedRoom>(named: "Room") {
        $0.include(summary) { RoomSummary($0.info) }
        $0.include(details) { $0.info.details }
        $0.include(optional: inboxEntry) { $0.inbox }
    }
    static let rooms = room.page("rooms", "One page of rooms.")
    /// A room in a list over WebSocket, which another cluster may host.
    static let discovered = Shape<RoomSummary> {
        $0.include(summary) { $0 }
        $0.optional("node_address", "The address of the other cluster.") { $0.address }
        $0.include(optional: details) { $0.withoutUnrequestedDetails.details }
    }
    private static let summary = Shape<RoomSummary> {
        $0.room { $0.id }
        $0.member("room_name", "The name of the room.") { $0.name }
        $0.member("description", "What the room is for.") { $0.description.unlessEmpty }
        $0.member("creator_id", "The user who created it.") { $0.creator.unlessEmpty }
        $0.member("member_count", "The number of users who have joined it and are online.") {
            max(0, $0.memberCount)
        }
        $0.member("admin_node", "The node at which it was created.") { $0.admin.description }
    }
    static let details = Shape<RoomDetails> {
        $0.member("private", RoomFields.isPrivate.schema) { $0.isPrivate }
        $0.sequence("last_sequence_number", last) { $0.lastSequence }
        $0.member("revision", revision) { $0.revision }
        $0.include(optional: unread) { room in
            room.readSequence.map { ($0, room.lastSequence, room.unreadableCount) }
        }
        $0.include(settings) { $0 }
    }
    static let settings = Shape<RoomDetails> {
        $0.flag("closed", "Present while the room is closed.") { $0.isClosed }
        $0.include(userInRoom) { $0 }
        $0.data { $0.data }
    }
    static let userInRoom = Shape<RoomDetails> {
        $0.optional("role", "The role of the acting user, unless it is `editor`.") {
            $0.role == .editor ? nil : $0.role
        }
        $0.flag("subscribed", "Present if the acting user is a subscriber.") { $0.isSubscribed }
        $0.optional("restriction", "Present if the acting user is restricted.") { $0.restriction }
        $0.include(optional: restrictionDetails) { $0.restrictionDetails }
    }
    private static let inboxEntry = Shape<InboxEntry> {
        let order = "In an inbox: the rooms are in descending order of this ASCII string."
        $0.member("sort_key", .string(order)) { $0.sortKey }
        $0.custom("last_message", message.schema("In an inbox: the latest message.").nullable) {
            append($0.lastMessage, of: $0, to: &$1)
        }
        $0.when(\.lastReadableDiffers) {
            let text = "The latest message that is not deleted, if that is not `last_message`."
            $0.custom("last_readable_message", message.schema(text).nullable) {
                append($0.lastReadableMessage, of: $0, to: &$1)
            }
        }
    }

    private static func append(_ last: ChatMessage?, of entry: InboxEntry, to json: inout [UInt8]) {
        guard let last else { return json.text("null") }
        message.append((entry.room.creation.id, last), to: &json)
    }

    // MARK: History

    static let page = Shape<(room: UniqueID, page: HistoryPage)> {
        $0.room { $0.room }
        $0.list("messages", of: message, "The messages, up to about 1 MB.") { value in
            value.page.messages.lazy.map { (room: value.room, message: $0) }
        }
        $0.member("has_more", "Further messages match.") { $0.page.hasMore }
        $0.member("history_from", "The number of the oldest message that the room still has.") {
            History.numberInEpoch(of: $0.page.firstSequence)
        }
        $0.sequence("last_sequence_number", last) { $0.page.lastSequence }
        $0.member("revision", revision) { $0.page.revision }
    }
    static let change = Shape<(room: UniqueID, receipt: ChangeReceipt)> {
        $0.room { $0.room }
        $0.member("message_id", messageID) { $0.receipt.id }
        $0.sequence("sequence_number", sequence) { $0.receipt.sequence }
        $0.member("revision", revision) { $0.receipt.revision }
        $0.optional("edited_at", editedAt) { $0.receipt.editedAt }
        $0.member("remote_copies", "Another cluster may still have the old text.") {
            $0.receipt.hasRemoteCopies
        }
    }
    static let position = Shape<(room: UniqueID, position: ReadPosition)> {
        $0.room { $0.room }
        $0.include(reader) { $0.position }
    }
    private static let reader = Shape<ReadPosition> {
        $0.member("username", user) { $0.user }
        $0.sequence("last_sequence_number", last) { $0.lastSequence }
        $0.include(unread) { ($0.readSequence, $0.lastSequence, $0.unreadableCount) }
    }
    static let unread = Shape<(read: UInt64, last: UInt64, unreadable: UInt64)> {
        $0.member("read_sequence_number", "The last message that the user has read.") {
            History.numberInEpoch(of: $0.read)
        }
        $0.member("unread_count", "The number of messages after that one.") {
            $0.last - min($0.read, $0.last)
        }
        $0.member("badge_count", "How many of those are still in the history and not deleted.") {
            $0.last - min($0.read + $0.unreadable, $0.last)
        }
    }

    // MARK: Users

    private static let isRevoked: Schema =
        "Present if the user's tokens from your token's issuer are all revoked."
    private static let revokedNames: Schema =
        "Those of them whose tokens from your token's issuer are all revoked, if any."

    static let badge = Shape<(user: String, totals: InboxTotals)> {
        $0.member("username", user) { $0.user }
        $0.member("badge_count", "The sum of the rooms' `badge_count`.") { $0.totals.badgeCount }
        $0.member("unread_count", "The sum of their `unread_count`.") { $0.totals.unreadCount }
        $0.flag("revoked", isRevoked) { $0.totals.isRevoked }
    }
    static let members = Shape<
        (room: UniqueID, names: [String], total: Int, next: String?, revoked: [String])
    > {
        $0.room { $0.room }
        $0.member("members", "Their names.") { $0.names }
        $0.optional("revoked", revokedNames) { $0.revoked.isEmpty ? nil : $0.revoked }
        $0.member("member_count", "Their number, on all pages.") { $0.total }
        $0.member("next", .next) { $0.next }
    }
    static let users = Shape<
        (room: UniqueID, names: [String], roles: [UserRole], next: String?, revoked: [String])
    > {
        $0.room { $0.room }
        $0.member("users", "Their names.") { $0.names }
        $0.optional("roles", "The role of each of them who is not an editor.") {
            RoleMap(zip($0.names, $0.roles).filter { $1 != .editor }.map(InitialRole.init))
        }
        $0.optional("revoked", revokedNames) { $0.revoked.isEmpty ? nil : $0.revoked }
        $0.member("next", .next) { $0.next }
    }
    static let subscribers = Shape<(room: UniqueID, [RosterEntry], total: Int, next: String?)> {
        $0.room { $0.room }
        $0.list("subscribers", of: rosterEntry, "Ordered by name.") { $0.1 }
        $0.member("subscriber_count", "Their number, on all pages.") { $0.total }
        $0.member("next", .next) { $0.next }
    }
    static let restrictions = Shape<(room: UniqueID, [RosterEntry], next: String?)> {
        $0.room { $0.room }
        $0.list("restrictions", of: rosterEntry, "Ordered by name.") { $0.1 }
        $0.member("next", .next) { $0.next }
    }
    private static let rosterEntry = Shape<RosterEntry>(named: "RoomUser") {
        $0.include(reader) { $0.position }
        $0.flag("revoked", isRevoked) { $0.isRevoked }
        $0.when({ !$0.restrictions.isEmpty }) { $0.include(records) { $0.restrictions } }
    }

    // MARK: Restrictions

    static let restrictionDetails = Shape<RestrictionDetails> {
        $0.member("restricted_at", "When the mute or ban was imposed.") { $0.at }
        $0.optional("restricted_until", "When it ends by itself.") { $0.until }
        $0.optional("restriction_reason", "The moderator's reason.") { $0.reason.unlessEmpty }
    }
    private static let record = Shape<RestrictionRecord>(named: "Restriction") {
        $0.member("restriction", "The user's restriction.") { $0.restriction }
        $0.optional("restricted_by", "The moderator who imposed it.") { $0.imposedBy }
        $0.include(optional: restrictionDetails) { $0.details }
    }
    static let records = Shape<[RestrictionRecord]> {
        $0.include(record) { $0[0] }
        $0.when({ $0.count > 1 }) {
            $0.custom("followed_by", record.schema("The mute that remains when this ban ends.")) {
                record.append($0[1], to: &$1)
            }
        }
    }

    // MARK: Outcomes

    static let signalSent = Shape.status("signal sent")
    static let updated = done("room updated")
    static let deleted = done("room deleted")
    static let closed = done("room closed")
    static let reopened = done("room reopened")
    static let userAdded = Shape<(room: UniqueID, user: String, role: UserRole?)> {
        $0.include(doneForUser("user added")) { ($0.room, $0.user) }
        $0.optional("role", "The role that you sent.") { $0.role }
    }
    static let userRemoved = doneForUser("user removed")
    static let subscribed = doneForUser("user subscribed")
    static let unsubscribed = doneForUser("user unsubscribed")
    static let restricted = Shape<(room: UniqueID, user: String, records: [RestrictionRecord])> {
        $0.include(doneForUser("user restricted")) { ($0.room, $0.user) }
        $0.include(records) { $0.records }
    }
    static let unrestricted = doneForUser("restriction lifted")

    private static func doneForUser(_ status: String) -> Shape<(room: UniqueID, user: String)> {
        Shape {
            $0.include(done(status)) { $0.room }
            $0.member("user", user) { $0.user }
        }
    }

    private static func done(_ status: String) -> Shape<UniqueID> {
        Shape {
            $0.room { $0 }
            $0.status(status)
        }
    }
}

extension Shape.Members {
    @inline(__always)
    func room(_ get: (Value) -> UniqueID) { member("room_id", "The ID of the room.", get) }

    func data(_ get: (Value) -> [UInt8]?) {
        optional("data", "The application's data.") { get($0).map { RawJSON($0) } }
    }

    /// Clients see a room's messages numbered from 1, also after a restore; `epoch` distinguishes
    /// the sequences.
    @inline(__always)
    func sequence(
        _ name: StaticString, _ schema: @autoclosure () -> Schema, _ get: (Value) -> UInt64
    ) {
        member(name, schema()) { History.numberInEpoch(of: get($0)) }
        optional("epoch", "Present after a restore, which may reuse sequence numbers.") {
            History.epoch(of: get($0)) > 0 ? History.epoch(of: get($0)) : nil
        }
    }
}

extension UserRole: SchemaValue {
    public static var schema: Schema { RoomFields.roleType.schema }
    public func appendJSON(to json: inout [UInt8]) { name.appendJSON(to: &json) }

    package var name: String {
        switch self {
        case .editor: "editor"
        case .poster: "poster"
        case .reader: "reader"
        }
    }

    init?(name: String) {
        guard let role = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = role
    }
}

extension Restriction: SchemaValue {
    public static var schema: Schema { .choice(allCases.map(\.name)) }
    public func appendJSON(to json: inout [UInt8]) { name.appendJSON(to: &json) }
}

/// An object with the role of at least one user.
struct RoleMap: SchemaValue {
    static var schema: Schema { .map(of: UserRole.schema) }
    private let roles: [InitialRole]

    init?(_ roles: [InitialRole]) {
        guard !roles.isEmpty else { return nil }
        self.roles = roles
    }

    func appendJSON(to json: inout [UInt8]) {
        for (index, entry) in roles.enumerated() {
            json.text(index == 0 ? "{" : ",", entry.user)
            json.text(":", entry.role)
        }
        json.text("}")
    }
}
