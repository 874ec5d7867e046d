import Foundation

extension Parley {
    /// A chat message.
    public struct Message: Sendable, Equatable {
        /// A UUID.
        public let id: String
        public let username: String
        public let content: String
        /// Starts at 1 in each room. Pass it to `room` as `since` to resume after this message.
        public let sequence: Int
        /// Pass it to `room` together with `since`. It is 0 unless the cluster was restored.
        public let epoch: Int
        /// When the cluster accepted the message.
        public let timestamp: Date
        /// True if messages before this one are missing, or if a restore has started a new epoch.
        public let gap: Bool
        /// What the sender attached, or `null`. What `JSON` cannot represent, such as the number
        /// 1e999, also arrives as `null`.
        public let data: JSON
        /// 0 until the message is edited or deleted. Of two copies, the higher revision is newer.
        public let revision: Int
        public let editedAt: Date?
        public let deleted: Bool
        /// Who has edited or deleted the message, unless that was its author.
        public let changedBy: String?

        init(_ fields: ChatEvent.Fields, gap: Bool = false) {
            id = fields.messageId ?? ""
            username = fields.username ?? ""
            content = fields.content ?? ""
            data = fields.data?.json ?? .null
            sequence = fields.sequenceNumber ?? 0
            epoch = fields.epoch ?? 0
            timestamp = Date(rfc3339: fields.timestamp) ?? .distantPast
            revision = fields.revision ?? 0
            editedAt = Date(rfc3339: fields.editedAt)
            deleted = fields.deleted ?? false
            changedBy = fields.changedBy
            self.gap = gap
        }
    }

    /// A transient event, such as typing. It is delivered at most once, and never stored.
    public struct Signal: Sendable, Equatable {
        /// The sender.
        public let username: String
        public let name: String
        public let data: JSON
        /// Only with `readPositions`: the user's position has moved, and `name` is empty.
        public let position: ReadPosition?

        init(_ fields: ChatEvent.Fields) {
            position = fields.readSequenceNumber.map {
                ReadPosition(
                    roomID: fields.roomId ?? "", sequence: $0, unreadCount: fields.unreadCount ?? 0,
                    badgeCount: fields.badgeCount ?? 0)
            }
            username = fields.username ?? ""
            name = fields.name ?? ""
            data = fields.data?.json ?? .null
        }
    }

    /// How far a user has read a room.
    public struct ReadPosition: Sendable, Equatable {
        public let roomID: String
        public let sequence: Int
        public let unreadCount: Int
        /// The unread messages that can still be read.
        public let badgeCount: Int
    }

    /// A subscriber or a restricted user of a public room, and how far they have read it.
    public struct Subscriber: Sendable, Equatable {
        public let username: String
        public let readSequence: Int
        public let unreadCount: Int
        public let badgeCount: Int
        /// All of the user's tokens from the caller's issuer are revoked.
        public let revoked: Bool
        /// The mute that remains when the user's ban ends.
        public let followedBy: RestrictionInfo?
        private let inForce: RestrictionInfo?

        /// The restriction in force, as in `RestrictionInfo`.
        public var restriction: Restriction? { inForce?.restriction }
        public var restrictedBy: String? { inForce?.restrictedBy }
        public var restrictedAt: Date? { inForce?.restrictedAt }
        public var restrictedUntil: Date? { inForce?.restrictedUntil }
        public var restrictionReason: String? { inForce?.restrictionReason }

        init?(_ json: JSON) {
            guard let name = json["username"].string else { return nil }
            username = name
            readSequence = json["read_sequence_number"].int ?? 0
            unreadCount = json["unread_count"].int ?? 0
            badgeCount = json["badge_count"].int ?? 0
            revoked = json["revoked"] == true
            inForce = RestrictionInfo(json)
            followedBy = RestrictionInfo(json["followed_by"])
        }
    }

    /// A mute or a ban, as a moderator sees it.
    public struct RestrictionInfo: Sendable, Equatable {
        public let restriction: Restriction
        public let restrictedBy: String?
        public let restrictedAt: Date?
        /// Nil if it stays until it is lifted.
        public let restrictedUntil: Date?
        public let restrictionReason: String?

        init?(_ json: JSON) {
            guard let kind = json["restriction"].string.flatMap(Restriction.init) else {
                return nil
            }
            let details = RestrictionDetails(json)
            restriction = kind
            restrictedBy = json["restricted_by"].string
            restrictedAt = details.at
            restrictedUntil = details.until
            restrictionReason = details.reason
        }
    }

    /// A muted user of a public room can only read, and a banned one cannot use it at all.
    public enum Restriction: String, Sendable {
        case muted
        case banned
    }

    /// What a user of a private room may do. A reader cannot send, and a poster cannot edit or delete.
    public enum Role: String, Sendable {
        case reader
        case poster
        case editor
    }

    /// An entry in the list of rooms. Another cluster's room has only the first five fields.
    public struct RoomSummary: Decodable, Sendable, Equatable {
        enum CodingKeys: String, CodingKey {
            case id = "roomId"
            case name = "roomName"
            case creator = "creatorId"
            case isPrivate = "private"
            case lastSequence = "lastSequenceNumber"
            case readSequence = "readSequenceNumber"
            case isClosed = "closed"
            case roleName = "role"
            case last = "lastMessage"
            case lastReadable = "lastReadableMessage"
            case isSubscribed = "subscribed"
            case restrictionName = "restriction"
            case restrictionStart = "restrictedAt"
            case restrictionEnd = "restrictedUntil"
            case payload = "data"
            case description
            case memberCount
            case unreadCount
            case badgeCount
            case sortKey
            case restrictionReason
        }

        fileprivate struct LastMessage: Decodable, Equatable {
            let message: Message?

            init(from decoder: any Decoder) throws {
                message = try ChatEvent.Fields?(from: decoder).map { Message($0) }
            }
        }

        /// A UUID.
        public let id: String
        public let name: String
        public let description: String?
        public let creator: String?
        public let memberCount: Int
        public let isPrivate: Bool?
        public let lastSequence: Int?
        /// The read position of the acting user, if there is one.
        public let readSequence: Int?
        public let unreadCount: Int?
        /// The unread messages that can still be read.
        public let badgeCount: Int?
        /// The moderator's reason for `restriction`.
        public let restrictionReason: String?
        private let isClosed: Bool?
        private let roleName: String?
        private let last: LastMessage?
        private let lastReadable: LastMessage?
        private let isSubscribed: Bool?
        private let restrictionName: String?
        private let restrictionStart: String?
        private let restrictionEnd: String?
        private let payload: ChatEvent.Payload?
        /// An inbox is in descending order of it.
        let sortKey: String?

        /// What the application has attached to the room, or `null`.
        public var data: JSON { payload?.json ?? .null }
        /// The room is read-only.
        public var closed: Bool { isClosed == true }
        /// That of the acting user.
        public var role: Role { roleName.flatMap(Role.init) ?? .editor }
        /// Only in an inbox.
        public var lastMessage: Message? { last?.message }
        /// Only in an inbox: the newest message that is not deleted.
        public var lastReadableMessage: Message? { (lastReadable ?? last)?.message }
        /// The acting user subscribes to this public room.
        public var subscribed: Bool { isSubscribed == true }
        /// That of the acting user.
        public var restriction: Restriction? { restrictionName.flatMap(Restriction.init) }
        /// When it was imposed, and when it ends by itself.
        public var restrictedAt: Date? { Date(rfc3339: restrictionStart) }
        public var restrictedUntil: Date? { Date(rfc3339: restrictionEnd) }
    }

    /// A page of a user's rooms. The one with the newest message comes first.
    public struct InboxPage: Decodable, Sendable, Equatable {
        public let rooms: [RoomSummary]
        /// The value of `after` for the next page, if there is one.
        public let next: String?
    }

    /// Consecutive messages of a room, oldest first.
    public struct HistoryPage: Sendable, Equatable {
        public let messages: [Message]
        /// More messages are stored in the direction of the request.
        public let hasMore: Bool
        /// The sequence number of the room's newest message.
        public let lastSequence: Int
    }

    /// The result of editing or deleting a message.
    public struct MessageChange: Decodable, Sendable, Equatable {
        public let revision: Int
        /// Other clusters may have a copy of the message, which has not changed.
        public let remoteCopies: Bool
    }
}

/// What a restricted user may know about a mute or a ban.
struct RestrictionDetails: Sendable {
    var at: Date?
    var until: Date?
    var reason: String?
}

extension RestrictionDetails {
    init(_ json: JSON) {
        self.init(
            at: Date(rfc3339: json["restricted_at"].string),
            until: Date(rfc3339: json["restricted_until"].string),
            reason: json["restriction_reason"].string)
    }
}

extension KeyedDecodingContainer {
    /// Keeps `null` (no message is readable) apart from a missing field (the last one is).
    fileprivate func decodeIfPresent(_ type: Parley.RoomSummary.LastMessage.Type, forKey key: Key)
        throws -> Parley.RoomSummary.LastMessage?
    {
        contains(key) ? try decode(type, forKey: key) : nil
    }
}
