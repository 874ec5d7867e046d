import Foundation

extension Parley {
    /// A message of a room.
    public struct Message: Sendable, Equatable {
        /// The UUID of the message.
        public let id: String
        /// Its sender.
        public let username: String
        /// Its text.
        public let content: String
        /// Counts the messages of the room from 1. Give it to `room` as `since` to go on from here.
        public let sequence: Int
        /// Give it to `room` together with `since`. It is 0 unless the cluster was restored.
        public let epoch: Int
        /// When the cluster took the message.
        public let timestamp: Date
        /// True if messages before this one are missing, or if a restore has begun a new count.
        public let gap: Bool
    }

    /// A room in the list of all.
    public struct RoomSummary: Decodable, Sendable, Equatable {
        enum CodingKeys: String, CodingKey {
            case id = "roomId"
            case name = "roomName"
            case creator = "creatorId"
            case description, memberCount
        }

        /// The UUID of the room.
        public let id: String
        /// The name for `room`.
        public let name: String
        /// What its creator says about it.
        public let description: String?
        /// The user who created it.
        public let creator: String?
        /// How many users are in it.
        public let memberCount: Int
    }

    /// A user's place in a chat room. Iterate it for the messages, in one task at a time.
    ///
    /// It joins at its first use, and again whenever the connection is lost. From then on the
    /// iteration outlasts times without a cluster. It ends after `close`, and throws if the room
    /// is deleted or the token refused. The user leaves when the last reference is gone.
    public final class Room: AsyncSequence, Sendable {
        /// Takes the messages of a room. A later iterator goes on where this one stopped.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let room: Room

            /// The next message; nil after `close`.
            public func next() async throws -> Message? {
                defer { withExtendedLifetime(room) {} }
                return try await room.membership.next()
            }
        }

        private let membership: Membership

        init(_ membership: Membership) { self.membership = membership }

        deinit { spawn { [membership] in membership.close() } }

        /// Begins with the first message that no iterator has taken.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(room: self) }

        /// Returns when the user is in the room. With `history: 0`, messages count from then on.
        public func join() async throws { _ = try await members }

        /// The names of the users who are in the room.
        public var members: [String] {
            get async throws {
                defer { withExtendedLifetime(self) {} }
                return try await membership.currentMembers()
            }
        }

        /// Says something once, also if answers are lost, and returns its sequence number.
        @discardableResult
        public func send(_ text: String) async throws -> Int {
            defer { withExtendedLifetime(self) {} }
            return try await membership.send(text)
        }

        /// Leaves the room at once, and ends the iteration.
        public func close() async { await membership.close() }
    }

    /// The room with this name, which is created if there is none.
    ///
    /// - Parameters:
    ///   - since: begin after the message with this sequence number.
    ///   - epoch: the epoch of that message.
    ///   - history: the most earlier messages that come first; without it, all that the room has.
    ///     It is ignored if `since` is given, so that no message is skipped.
    public func room(
        _ name: String, user: String, since: Int? = nil, epoch: Int? = nil, history: Int? = nil
    ) -> Room {
        if since != nil, history != nil {
            cluster.log("The room \(name) ignores history, because since says where to begin.")
        }
        if since == nil, epoch != nil {
            cluster.log("The room \(name) ignores epoch, which has a meaning only with since.")
        }
        let inbox = Inbox(since: since, epoch: epoch, history: since == nil ? history : nil)
        return Room(Membership(cluster, name: name, user: user, inbox: inbox))
    }

    /// The rooms of this cluster and of those that it is federated with.
    public func rooms() async throws -> [RoomSummary] {
        let (link, rooms) = try await ChatLink.open(cluster) { try await $0.rooms(until: $1) }
        await link.close()
        return rooms
    }
}

extension ChatLink {
    func rooms(
        named name: String? = nil, until deadline: Double
    ) async throws -> [Parley.RoomSummary] {
        var rooms: [Parley.RoomSummary] = []
        var cursor = JSON.null
        repeat {
            let fields = ["name": name.map(JSON.string) ?? .null, "after": cursor]
            let page = try await request(
                "discover_rooms", fields, for: "global_rooms_list", until: deadline
            ).data
            guard page.outdated != true else { throw ConnectionError("the node has no leader") }
            rooms += page.rooms ?? []
            cursor = page.next ?? .null
        } while cursor != .null
        return rooms
    }
}
