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
    }

    /// An entry in the list of rooms.
    public struct RoomSummary: Decodable, Sendable, Equatable {
        enum CodingKeys: String, CodingKey {
            case id = "roomId"
            case name = "roomName"
            case creator = "creatorId"
            case description, memberCount
        }

        /// A UUID.
        public let id: String
        public let name: String
        public let description: String?
        public let creator: String?
        public let memberCount: Int
    }

    /// A user's membership in a chat room. Iterate over it, in one task at a time, for messages.
    ///
    /// It joins on first use, and rejoins whenever the connection is lost. After the first join,
    /// iteration survives cluster outages. It ends after `close`, and throws if the room is deleted
    /// or the token is refused. The user leaves when the last reference is released.
    public final class Room: AsyncSequence, Sendable {
        /// Yields the room's messages. A later iterator resumes where this one stopped.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let room: Room

            /// Returns nil after `close`.
            public func next() async throws -> Message? {
                defer { withExtendedLifetime(room) {} }
                return try await room.membership.next()
            }
        }

        private let membership: Membership

        init(_ membership: Membership) { self.membership = membership }

        deinit { spawn { [membership] in membership.close() } }

        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(room: self) }

        /// Returns once the user has joined. With `history: 0`, only later messages are delivered.
        public func join() async throws { _ = try await members }

        /// The names of the users who are in the room.
        public var members: [String] {
            get async throws {
                defer { withExtendedLifetime(self) {} }
                return try await membership.currentMembers()
            }
        }

        /// Sends a message exactly once, even if responses are lost, and returns its sequence
        /// number.
        @discardableResult
        public func send(_ text: String) async throws -> Int {
            defer { withExtendedLifetime(self) {} }
            return try await membership.send(text)
        }

        /// Leaves the room immediately, and ends the iteration.
        public func close() async { await membership.close() }
    }

    /// Returns the room with this name, which is created if it does not exist.
    ///
    /// - Parameters:
    ///   - since: start after the message with this sequence number.
    ///   - epoch: the epoch of that message.
    ///   - history: how many earlier messages come first; by default, all that the room has. It is
    ///     ignored if `since` is given, so that no message is skipped.
    public func room(
        _ name: String, user: String, since: Int? = nil, epoch: Int? = nil, history: Int? = nil
    ) -> Room {
        if since != nil, history != nil {
            cluster.log("The room \(name) ignores history, because since is given.")
        }
        if since == nil, epoch != nil {
            cluster.log("The room \(name) ignores epoch, which has no effect without since.")
        }
        let inbox = Inbox(since: since, epoch: epoch, history: since == nil ? history : nil)
        return Room(Membership(cluster, name: name, user: user, inbox: inbox))
    }

    /// Lists the rooms of this cluster and of federated clusters.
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
