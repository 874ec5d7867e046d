extension Parley {
    /// A user's private and subscribed rooms, kept current without watching each of them.
    ///
    /// It fails over as a `Room` does, and reloads after each reconnection. Iteration yields the
    /// newest state after each change, and skips those that you were too slow for. It ends after
    /// `close`, and throws if the token is refused. Releasing the last reference closes it.
    public final class LiveInbox: AsyncSequence, Sendable {
        /// The inbox at one moment.
        public struct State: Sendable, Equatable {
            /// The one with the newest message comes first.
            public let rooms: [RoomSummary]
            /// False until the inbox is loaded, and from an interruption until it is reloaded.
            public let isCurrent: Bool

            /// The total of all rooms.
            public var unreadCount: Int { rooms.reduce(0) { $0 + ($1.unreadCount ?? 0) } }
            /// The same without the messages that can no longer be read.
            public var badgeCount: Int { rooms.reduce(0) { $0 + ($1.badgeCount ?? 0) } }
        }

        /// Starts with the present state, once there is one. Iterators are independent.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let inbox: LiveInbox
            var version = 0

            /// Returns nil after `close`.
            public mutating func next() async throws -> State? {
                defer { withExtendedLifetime(inbox) {} }
                guard let next = try await inbox.replica.next(after: version) else { return nil }
                version = next.version
                return next.state
            }
        }

        private let replica: InboxReplica

        fileprivate init(_ replica: InboxReplica) {
            self.replica = replica
            spawn { replica.start() }
        }

        deinit { spawn { [replica] in replica.close() } }

        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(inbox: self) }

        public var rooms: [RoomSummary] { get async { await replica.state.rooms } }
        public var unreadCount: Int { get async { await replica.state.unreadCount } }
        public var badgeCount: Int { get async { await replica.state.badgeCount } }
        public var isCurrent: Bool { get async { await replica.isCurrent } }

        /// Returns once the inbox is current. Throws `unavailable` after the client's `timeout`.
        public func ready() async throws {
            defer { withExtendedLifetime(self) {} }
            try await replica.ready()
        }

        /// Ends the subscription and the iteration.
        public func close() async { await replica.close() }
    }
}

extension Parley.Chat {
    /// Starts to follow the user's private and subscribed rooms whose names begin with `prefix`.
    public func liveInbox(user: String, prefix: String = "") -> Parley.LiveInbox {
        Parley.LiveInbox(InboxReplica(cluster, user: user, prefix: prefix))
    }
}
