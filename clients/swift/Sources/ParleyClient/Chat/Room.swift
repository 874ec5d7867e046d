import Foundation

extension Parley {
    /// A user's membership in a chat room. Iterate over it, in one task at a time, for messages.
    ///
    /// It joins on first use, and rejoins whenever the connection is lost. After the first join,
    /// iteration survives cluster outages. It ends after `close`, and throws if the room is deleted,
    /// the user is removed from it, or the token is refused. The user leaves when the last
    /// reference is released.
    public final class Room: AsyncSequence, Sendable {
        /// Yields the room's messages. A later iterator resumes where this one stopped.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let events: StreamEvents

            /// Returns nil after `close`.
            public func next() async throws -> Message? {
                while let event = try await events.next() {
                    if case .message(let message) = event { return message }
                }
                return nil
            }
        }

        let membership: Membership

        init(_ membership: Membership) { self.membership = membership }

        deinit { spawn { [membership] in membership.close() } }

        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(events: events)
        }

        /// Iterate over this instead of the room to get edits, deletions, signals and presence too.
        /// Edits and deletions that were missed during an outage follow after it.
        public var events: StreamEvents { events() }

        /// Like `events`, with further kinds.
        ///
        /// - Parameters:
        ///   - roomChanges: adds `roomChanged` and `usersChanged`, also for what an outage has hidden.
        ///   - interruptions: adds `interrupted` and `resumed`.
        public func events(roomChanges: Bool = false, interruptions: Bool = false) -> StreamEvents {
            StreamEvents(room: self, roomChanges: roomChanges, interruptions: interruptions)
        }

        /// The room's ID, for `Parley.chat`.
        public var id: String {
            get async throws {
                defer { withExtendedLifetime(self) {} }
                return try await membership.id()
            }
        }

        /// Store this after handling an event, and pass it to `room` to resume after that event.
        /// It is nil until a room without a position has been joined.
        public var position: String? {
            get async { await membership.position }
        }

        private var chat: Chat { Chat(cluster: membership.cluster) }

        /// Returns once the user has joined. With `history: 0`, only later messages are delivered.
        public func join() async throws { _ = try await members }

        /// `muted` while the user is. A ban ends the room with an error instead.
        public var restriction: Restriction? {
            get async { await membership.restriction.flatMap(Restriction.init) }
        }

        /// When it was imposed. After a change, the details are nil until they have been read.
        public var restrictedAt: Date? {
            get async { await membership.restrictionDetails.at }
        }

        /// When the restriction ends by itself.
        public var restrictedUntil: Date? {
            get async { await membership.restrictionDetails.until }
        }

        /// The moderator's reason for the restriction.
        public var restrictionReason: String? {
            get async { await membership.restrictionDetails.reason }
        }

        /// The names of the users who are in the room.
        public var members: [String] {
            get async throws {
                defer { withExtendedLifetime(self) {} }
                return try await membership.currentMembers()
            }
        }

        /// Sends a message exactly once, even if responses are lost, and returns its sequence
        /// number. `markRead` also moves the user's read position to it.
        @discardableResult
        public func send(_ text: String, data: JSON? = nil, markRead: Bool = false) async throws
            -> Int
        {
            defer { withExtendedLifetime(self) {} }
            return try await membership.send(text, data: data, markRead: markRead)
        }

        /// What is nil stays as it is. `data: .null` removes the data.
        @discardableResult
        public func edit(
            _ sequence: Int, text: String? = nil, data: JSON? = nil
        ) async throws -> MessageChange {
            try await chat.edit(id, sequence, text: text, data: data, user: membership.user)
        }

        @discardableResult
        public func delete(_ sequence: Int) async throws -> MessageChange {
            try await chat.delete(id, sequence, user: membership.user)
        }

        /// With `after`, the oldest messages after it. Otherwise the newest ones, before `before`.
        public func history(
            before: Int? = nil, after: Int? = nil, limit: Int? = nil
        ) async throws -> HistoryPage {
            try await chat.history(
                id, before: before, after: after, limit: limit, user: membership.user)
        }

        /// Advances the user's read position, and returns the number of unread messages.
        @discardableResult
        public func markRead(_ sequence: Int) async throws -> Int {
            try await chat.markRead(id, user: membership.user, sequence)
        }

        /// Sends a transient event to the others in the room. A refusal is only logged.
        public func signal(_ name: String, data: JSON? = nil) async throws {
            defer { withExtendedLifetime(self) {} }
            try await membership.signal(name, data: data)
        }

        /// Leaves the room immediately, and ends the iteration.
        public func close() async { await membership.close() }
    }

    /// Returns the room with this name. If the user may read no such room, using it fails with
    /// status 404.
    ///
    /// - Parameters:
    ///   - position: a stored `Room.position`. It overrides the next four parameters.
    ///   - since: start after the message with this sequence number.
    ///   - epoch: the epoch of that message.
    ///   - revision: also deliver the edits and deletions after this revision.
    ///   - history: how many earlier messages come first; by default, all that the room has. It is
    ///     ignored if `since` is given, so that no message is skipped.
    ///   - watch: receive everything without appearing in the room, which must exist.
    ///   - create: create a public room if the name is free. A room that is deleted while it is
    ///     open is never created again.
    public func room(
        _ name: String, user: String, position: String? = nil, since: Int? = nil, epoch: Int? = nil,
        revision: Int? = nil, history: Int? = nil,
        watch: Bool = false, create: Bool = false
    ) -> Room {
        if since != nil, history != nil {
            cluster.log("The room \(name) ignores history, because since is given.")
        }
        if since == nil, epoch != nil {
            cluster.log("The room \(name) ignores epoch, which has no effect without since.")
        }
        let text = position?.trimmingCharacters(in: .whitespacesAndNewlines) ?? ""
        let first = EventBuffer(
            since: since, epoch: epoch, revision: revision, history: since == nil ? history : nil)
        let buffer = text.isEmpty ? first : EventBuffer(position: text)
        let invalid = ParleyError("position must be a value of Room.position, not \(text).")
        return Room(
            Membership(
                cluster, watch ? .watcher : .member, name: name, user: user,
                buffer: buffer ?? first,
                mayCreate: create && !watch, failure: buffer == nil ? invalid : nil))
    }

    /// Lists the rooms of this cluster and of federated clusters.
    public func rooms() async throws -> [RoomSummary] {
        let (link, rooms) = try await ChatChannel.open(cluster) { try await $0.rooms(until: $1) }
        await link.release()
        return rooms
    }
}
