extension Parley {
    /// Something that happened in a room, or to a stream of signals.
    ///
    /// It may gain cases, so end a `switch` over it with `default`.
    public enum StreamEvent: Sendable, Equatable {
        case message(Message)
        /// The message in its new state. It may be older than the first one that you received.
        case edited(Message)
        case deleted(Message)
        case signal(Signal)
        case joined(username: String)
        case left(username: String)
        case roomChanged(RoomUpdate)
        case usersChanged(UserUpdate)
        /// Signals, read positions and presence may be lost from here on, because the connection
        /// has failed or 1,000 events are unread.
        case interrupted
        /// Nothing is lost from here on. Read again whatever you derive from such events.
        case resumed
    }

    public typealias RoomEvent = StreamEvent

    /// The values of a room after it was updated, closed or reopened.
    public struct RoomUpdate: Sendable, Equatable {
        public let description: String?
        public let data: JSON
        public let closed: Bool
        /// Nil if the change was only noticed after a reconnection.
        public let changedBy: String?

        init(_ fields: ChatEvent.Fields) {
            description = fields.description
            data = fields.data?.json ?? .null
            closed = fields.closed ?? false
            changedBy = fields.changedBy
        }

        func hasValues(of other: Self) -> Bool {
            (description, data, closed) == (other.description, other.data, other.closed)
        }
    }

    /// A change of a private room's list of users.
    public struct UserUpdate: Sendable, Equatable {
        /// Nil if changes may have been missed: read the list again.
        public let username: String?
        /// Nil if the user was removed.
        public let role: Role?
        public let changedBy: String?

        init(_ fields: ChatEvent.Fields = .init()) {
            username = fields.username
            changedBy = fields.changedBy
            role = fields.role.map { Role(rawValue: $0) ?? .editor }
        }
    }

    /// The events of a room, or of a user's signals. A later iterator resumes where one stopped.
    public struct StreamEvents: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let room: Room
        let roomChanges: Bool
        let interruptions: Bool

        public func makeAsyncIterator() -> Self { self }

        /// Returns nil after `close`.
        public func next() async throws -> StreamEvent? {
            defer { withExtendedLifetime(room) {} }
            while let event = try await room.membership.next() {
                switch event {
                case .roomChanged, .usersChanged: if roomChanges { return event }
                case .interrupted, .resumed: if interruptions { return event }
                default: return event
                }
            }
            return nil
        }
    }
}
