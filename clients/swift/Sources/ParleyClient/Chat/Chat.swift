import Foundation

extension Parley {
    /// Chat for backends, which needs no joined room.
    public var chat: Chat { Chat(cluster: cluster) }

    /// Manages rooms and their messages. Rooms are identified by their ID.
    ///
    /// `user` is the acting user. Without it, the request acts as the token's user, with a
    /// moderator's permissions if the token has them.
    public struct Chat: Sendable {
        let cluster: Cluster

        /// Throws `conflict` if the name is taken. Only a private room has `users`.
        ///
        /// They are editors. Those in `roles` have that role instead, and need not be in `users`.
        @discardableResult
        public func createRoom(
            _ name: String, creator: String? = nil, description: String? = nil,
            isPrivate: Bool = false, users: [String] = [], roles: [String: Role] = [:],
            data: JSON? = nil
        ) async throws -> RoomSummary {
            let fields: [String: JSON] = [
                "room_name": .string(name), "creator_id": JSON(creator),
                "description": JSON(description), "private": .bool(isPrivate),
                "users": users.isEmpty ? .null : .array(users.map(JSON.string)),
                "roles": roles.isEmpty ? .null : .object(roles.mapValues { .string($0.rawValue) }),
                "data": data ?? .null,
            ]
            return try await change("room.create", nil, body: fields).decodeChat(RoomSummary.self)
        }

        /// Returns nil if there is no such room, or if the user may not read it.
        public func findRoom(_ name: String, user: String? = nil) async throws -> RoomSummary? {
            try await roomPage(["name": name, "username": user]).elements.first
        }

        /// The rooms of this cluster that the user may read, with their unread counts.
        public func rooms(user: String? = nil) -> Listing<RoomSummary> {
            Listing { try await roomPage(["username": user, "after": $0]) }
        }

        /// A page of the user's rooms, each with its last message and unread count.
        ///
        /// `listed` selects only the user's private and subscribed rooms.
        public func inbox(
            user: String, prefix: String? = nil, limit: Int? = nil, after: String? = nil,
            listed: Bool = false
        ) async throws -> InboxPage {
            try await read(
                "user.inbox", user,
                ["prefix": prefix, "limit": limit, "after": after, "listed": listed ? true : nil]
            ).decodeChat(InboxPage.self)
        }

        /// Each user's total `badgeCount` over the rooms of their live inbox.
        public func badgeCounts(_ users: some Sequence<String>, prefix: String? = nil) async throws
            -> [String: Int]
        {
            let users = Array(users)
            let requests = try users.map { try Request("user.badge", $0, ["prefix": prefix]) }
            let counts: [Int] = try await cluster.read(all: requests) { answer in
                try answer.checked().required(answer.json["badge_count"].int)
            }
            return Dictionary(zip(users, counts)) { $1 }
        }

        public func getRoom(_ id: String, user: String? = nil) async throws -> RoomSummary {
            try await read("room.get", id, ["username": user]).decodeChat(RoomSummary.self)
        }

        /// What is nil stays as it is. `description: ""` and `data: .null` remove them.
        public func updateRoom(
            _ id: String, description: String? = nil, data: JSON? = nil, user: String? = nil
        ) async throws {
            var request = try Request("room.update", id)
            let fields = [
                "username": user.map(JSON.string), "description": description.map(JSON.string),
                "data": data,
            ]
            try request.setBody(fields.compactMapValues { $0 })
            try await cluster.perform(request).checked()
        }

        public func deleteRoom(_ id: String, user: String? = nil) async throws {
            try await change("room.delete", id, ["username": user])
        }

        /// Makes a room read-only. A moderator can still delete it and its messages.
        public func closeRoom(_ id: String) async throws { try await change("room.close", id) }

        public func reopenRoom(_ id: String) async throws { try await change("room.reopen", id) }

        /// Sends a message exactly once, and returns its sequence number.
        ///
        /// A call that repeats a `clientMessageID` within ten minutes returns the first one's number.
        @discardableResult
        public func publish(
            _ room: String, user: String, _ text: String, data: JSON? = nil, markRead: Bool = false,
            clientMessageID: String? = nil
        ) async throws -> Int {
            let answer = try await change(
                "room.publish", room,
                body: [
                    "username": .string(user), "content": .string(text), "data": data ?? .null,
                    "mark_read": markRead ? true : .null,
                    "client_message_id": JSON(clientMessageID),
                ])
            return try answer.required(answer.json["sequence_number"].int)
        }

        /// The message as it is now, or nil if it or its room no longer exists.
        public func message(_ room: String, _ sequence: Int, user: String? = nil) async throws
            -> Message?
        {
            let parameters: [String: Any?] = ["sequence_number": sequence, "username": user]
            let answer = try await cluster.perform(Request("room.message", room, parameters))
            guard !answer.isUnknown else { return nil }
            return Message(try answer.checked().decodeChat(ChatEvent.Fields.self))
        }

        /// With `after`, the oldest messages after it. Otherwise the newest ones, before `before`.
        public func history(
            _ room: String, before: Int? = nil, after: Int? = nil, limit: Int? = nil,
            user: String? = nil
        ) async throws -> HistoryPage {
            struct Page: Decodable {
                let messages: [ChatEvent.Fields]
                let hasMore: Bool
                let lastSequenceNumber: Int
            }
            let page = try await read(
                "room.history", room,
                ["before": before, "after": after, "limit": limit, "username": user]
            ).decodeChat(Page.self)
            return HistoryPage(
                messages: page.messages.map { Message($0) }, hasMore: page.hasMore,
                lastSequence: page.lastSequenceNumber)
        }

        /// What is nil stays as it is. `data: .null` removes the data.
        @discardableResult
        public func edit(
            _ room: String, _ sequence: Int, text: String? = nil, data: JSON? = nil,
            user: String? = nil
        ) async throws -> MessageChange {
            var request = try Request("room.edit", room, ["sequence_number": sequence])
            let fields = [
                "username": user.map(JSON.string), "content": text.map(JSON.string), "data": data,
            ]
            try request.setBody(fields.compactMapValues { $0 })
            return try await cluster.perform(request).checked().decodeChat(MessageChange.self)
        }

        @discardableResult
        public func delete(
            _ room: String, _ sequence: Int, user: String? = nil
        ) async throws -> MessageChange {
            try await change(
                "room.deleteMessage", room, ["sequence_number": sequence, "username": user]
            ).decodeChat(MessageChange.self)
        }

        /// The names of the users who are in the room now.
        public func members(_ room: String, user: String? = nil) -> Listing<String> {
            Listing {
                try await read("room.members", room, ["username": user, "after": $0])
                    .page("members", \.string)
            }
        }

        /// Advances the user's read position, and returns the number of unread messages.
        @discardableResult
        public func markRead(_ room: String, user: String, _ sequence: Int) async throws -> Int {
            let answer = try await change(
                "room.markRead", room,
                body: ["username": .string(user), "sequence_number": .int(sequence)])
            return try answer.required(answer.json["unread_count"].int)
        }

        /// The names on a private room's list.
        public func users(_ room: String, user: String? = nil) -> Listing<String> {
            Listing {
                try await read("room.users", room, ["username": user, "after": $0])
                    .page("users", \.string)
            }
        }

        /// The role of each user of a private room.
        public func roles(_ room: String, user: String? = nil) async throws -> [String: Role] {
            let users = Listing<(String, Role)> {
                let answer = try await read("room.users", room, ["username": user, "after": $0])
                let roles = answer.json["roles"]
                return try answer.page("users") { name in
                    name.string.map { ($0, roles[$0].string.flatMap(Role.init) ?? .editor) }
                }
            }
            return try await users.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }

        /// Without `role`, that of a listed user stays as it is, and a new user is an editor.
        public func addUser(_ room: String, _ user: String, role: Role? = nil) async throws {
            try await change("room.addUser", room, ["user": user, "role": role?.rawValue])
        }

        /// Also ends the delivery of the room's messages to this user.
        public func removeUser(_ room: String, _ user: String) async throws {
            try await change("room.removeUser", room, ["user": user])
        }

        /// Adds a public room to the user's live inbox. A new subscriber's badge starts at zero.
        public func subscribe(_ room: String, _ user: String) async throws {
            try await change("room.subscribe", room, ["user": user])
        }

        public func unsubscribe(_ room: String, _ user: String) async throws {
            try await change("room.unsubscribe", room, ["user": user])
        }

        /// For moderators.
        public func subscribers(_ room: String) -> Listing<Subscriber> {
            Listing {
                try await read("room.subscribers", room, ["after": $0])
                    .page("subscribers", Subscriber.init)
            }
        }

        /// Lets a user only read a public room. The user can see `reason`.
        ///
        /// It is added to the user's restrictions, and the strictest applies. With `duration`, it
        /// ends after that many seconds.
        public func mute(
            _ room: String, _ user: String, duration: Double? = nil, reason: String? = nil
        ) async throws {
            try await restrict(room, user, .muted, duration, reason)
        }

        /// Excludes a user from a public room at once, and ends their subscription. See `mute`.
        public func ban(
            _ room: String, _ user: String, duration: Double? = nil, reason: String? = nil
        ) async throws {
            try await restrict(room, user, .banned, duration, reason)
        }

        /// Lifts all mutes and bans of a user.
        public func unrestrict(_ room: String, _ user: String) async throws {
            try await change("room.unrestrict", room, ["user": user])
        }

        /// The muted and banned users of a public room.
        public func restrictions(_ room: String) async throws -> [String: Restriction] {
            let entries = Listing<JSON> {
                try await read("room.restrictions", room, ["after": $0]).page("restrictions") { $0 }
            }
            return try await entries.reduce(into: [:]) {
                $0[$1["username"].string ?? ""] = $1["restriction"].string.flatMap(Restriction.init)
            }
        }

        /// The same with the details, for moderators.
        public func restrictedUsers(_ room: String) -> Listing<Subscriber> {
            Listing {
                try await read("room.restrictions", room, ["after": $0])
                    .page("restrictions", Subscriber.init)
            }
        }

        /// Sends a signal to everybody in a room, at most once.
        public func signal(
            _ room: String, user: String, _ name: String, data: JSON? = nil
        ) async throws {
            try await signal("room.signal", room, user, name, data)
        }

        /// Sends a signal to all connections of one user, at most once.
        public func signalUser(
            _ recipient: String, user: String, _ name: String, data: JSON? = nil
        ) async throws {
            try await signal("user.signal", recipient, user, name, data)
        }

        /// The signals that are sent to this user, and optionally their new read positions.
        public func signals(user: String, readPositions: Bool = false) -> Signals {
            let membership = Membership(
                cluster, .listener, name: user, user: user, buffer: EventBuffer(),
                wantsPositions: readPositions)
            return Signals(Room(membership))
        }

        private func signal(
            _ id: String, _ target: String, _ user: String, _ name: String, _ data: JSON?
        ) async throws {
            var request = try Request(id, target)
            let fields = ["username": .string(user), "name": .string(name), "data": data]
            try request.setBody(fields.compactMapValues { $0 })
            try await cluster.perform(request).checked()
        }

        private func restrict(
            _ room: String, _ user: String, _ restriction: Restriction, _ duration: Double?,
            _ reason: String?
        ) async throws {
            try await change(
                "room.restrict", room,
                ["user": user, "restriction": restriction.rawValue, "duration": duration],
                body: reason.map { ["reason": .string($0)] })
        }

        private func roomPage(_ parameters: [String: Any?]) async throws
            -> Listing<RoomSummary>.Page
        {
            let page = try await read("room.list", nil, parameters).decodeChat(InboxPage.self)
            return (page.rooms, page.next)
        }

        private func read(
            _ id: String, _ room: String?, _ parameters: [String: Any?]
        ) async throws -> Answer {
            try await cluster.perform(Request(id, room, parameters)).checked()
        }

        @discardableResult
        private func change(
            _ id: String, _ room: String?, _ parameters: [String: Any?] = [:],
            body: [String: JSON]? = nil
        ) async throws -> Answer {
            var request = try Request(id, room, parameters)
            if let body { try request.setBody(body.filter { $0.value != .null }) }
            return try await cluster.perform(request).checked()
        }
    }

    /// The signals for one user. It connects on first use, and reconnects as a `Room` does.
    public struct Signals: AsyncSequence, Sendable {
        public struct AsyncIterator: AsyncIteratorProtocol {
            let events: StreamEvents

            /// Returns nil after `close`.
            public func next() async throws -> Signal? {
                while let event = try await events.next() {
                    if case .signal(let signal) = event { return signal }
                }
                return nil
            }
        }

        private let room: Room

        init(_ room: Room) { self.room = room }

        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(events: room.events)
        }

        /// The signals as `signal` events. `interruptions` adds `interrupted` and `resumed`.
        public func events(interruptions: Bool) -> StreamEvents {
            room.events(interruptions: interruptions)
        }

        /// Returns once signals are being received.
        public func listen() async throws { try await room.join() }

        public func close() async { await room.close() }
    }
}

extension Parley.Answer {
    fileprivate func decodeChat<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try required(try? ChatEvent.decoder.decode(type, from: bytes))
    }
}
