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
        /// What the sender attached, or `null`.
        public let data: JSON
        /// 0 until the message is edited or deleted. Of two copies, the higher revision is newer.
        public let revision: Int
        public let editedAt: Date?
        public let deleted: Bool
        /// Who has edited or deleted the message, unless that was its author.
        public let changedBy: String?

        init(_ fields: ChatEvent.Fields, gap: Bool = false) {
            (id, username) = (fields.messageId ?? "", fields.username ?? "")
            (content, data) = (fields.content ?? "", fields.data?.json ?? .null)
            (sequence, epoch) = (fields.sequenceNumber ?? 0, fields.epoch ?? 0)
            timestamp = Date(rfc3339: fields.timestamp) ?? .distantPast
            (revision, editedAt) = (fields.revision ?? 0, Date(rfc3339: fields.editedAt))
            (deleted, changedBy) = (fields.deleted ?? false, fields.changedBy)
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
                    roomID: fields.roomId ?? "", sequence: $0, unreadCount: fields.unreadCount ?? 0)
            }
            (username, name, data) = (
                fields.username ?? "", fields.name ?? "", fields.data?.json ?? .null
            )
        }
    }

    /// How far a user has read a room.
    public struct ReadPosition: Sendable, Equatable {
        public let roomID: String
        public let sequence: Int
        public let unreadCount: Int
    }

    /// What a user of a private room may do. A reader cannot send, and a poster cannot edit or delete.
    public enum Role: String, Sendable {
        case reader, poster, editor
    }

    /// Something that happened in a room. It never gains cases; `StreamEvent` has the newer ones.
    public enum RoomEvent: Sendable, Equatable {
        case message(Message)
        /// The message in its new state. It may be older than the first one that you received.
        case edited(Message)
        case deleted(Message)
        case signal(Signal)
        case joined(username: String)
        case left(username: String)
    }

    /// An entry in the list of rooms. Older nodes send only the first five fields.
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
            case payload = "data"
            case description, memberCount, unreadCount, sortKey
        }

        private struct LastMessage: Decodable, Equatable {
            let message: Message

            init(from decoder: any Decoder) throws {
                message = Message(try ChatEvent.Fields(from: decoder))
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
        private let isClosed: Bool?
        private let roleName: String?
        private let last: LastMessage?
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
