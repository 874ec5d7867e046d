import Foundation

/// One room's use of a `ChatLink`, which it shares with the other rooms of its client.
@Loop
final class ChatChannel {
    /// What a channel receives. A node sends a topic only once per connection, so a link has at
    /// most one channel for each.
    enum Topic: Hashable {
        /// Names are bytes, because `String` would treat two encodings of é as equal.
        case room(name: Data)
        case user(Data)

        var isRoom: Bool { if case .room = self { true } else { false } }
        /// How many topics of this kind a node allows on one connection.
        var limit: Int { isRoom ? 1_000 : 100 }
    }

    let topic: Topic?
    /// Set before joining, so that the room's events find the channel.
    var roomID: String?
    /// The request that ends the subscription at the node.
    var farewell: (type: String, fields: [String: JSON])?
    var events: ArraySlice<ChatEvent> = []
    private let link: ChatLink
    private var isReleased = false

    var node: Node { link.node }
    var isOpen: Bool { link.isOpen && !isReleased }
    /// No other room waits if this one reads slowly.
    var isAlone: Bool { link.channels.count == 1 }
    var isBacklogged: Bool { events.count >= 256 && !isReleased }

    init(_ link: ChatLink, topic: Topic?) {
        self.link = link
        self.topic = topic
        link.channels.append(self)
    }

    /// Tries the nodes until `prepare` succeeds on one. The caller releases the channel.
    static func open<Value>(
        _ cluster: Cluster, topic: Topic? = nil,
        _ prepare: @Loop (ChatChannel, _ deadline: Double) async throws -> Value
    ) async throws -> (ChatChannel, Value) {
        var retry = RetryState(cluster, until: now() + cluster.timeout)
        var mayRenewToken = cluster.token.isRenewable
        while true {
            // Rooms that start together must not each open a link.
            guard try await cluster.connecting.acquire(until: retry.deadline) else {
                throw retry.failure
            }
            var node: Node?
            var channel: ChatChannel?
            do {
                do {
                    defer { cluster.connecting.release() }
                    let shared = cluster.links.first { $0.accepts(topic) }
                    let target = if let shared { shared.node } else { try await retry.node() }
                    node = target
                    let link =
                        if let shared { shared } else {
                            try await ChatLink(cluster, target, retry)
                        }
                    channel = ChatChannel(link, topic: topic)
                }
                guard let channel else { throw retry.failure }
                let value = try await prepare(channel, retry.deadline)
                channel.node.lastFailure = nil
                return (channel, value)
            } catch {
                retry.status =
                    (error as? ParleyError)?.status ?? (error as? ConnectionError)?.status
                var cause = temporaryCause(of: error)
                if let node, let refusal = error as? ParleyError,
                    cluster.hasWrongClock(node, refusal.tokenTime)
                {
                    cause = refusal.detail
                }
                let keepsLink = retry.status == 429 || channel?.keepsLink(after: error) == true
                if retry.status == 401 || cause != nil && !keepsLink { channel?.closeLink() }
                channel?.release()
                if retry.status == 401, mayRenewToken {
                    mayRenewToken = false
                    continue
                }
                // A failure of the token function has no status, and is not the node's.
                guard let cause, let node, retry.status != nil || error is ConnectionError else {
                    throw error
                }
                node.lastFailure = cause
                try await retry.recordFailure(at: node, retryAfter: retry.status == 429 ? 1 : 0)
            }
        }
    }

    /// Nil if a retry cannot help.
    static func temporaryCause(of error: any Error) -> String? {
        if let error = error as? ParleyError, error.isTemporary { return error.detail }
        return (error as? ConnectionError)?.cause
    }

    func post(_ type: String, _ fields: [String: JSON]) throws { try link.post(type, fields) }

    func request(
        _ type: String, _ fields: [String: JSON], for answer: String, until deadline: Double
    ) async throws -> ChatEvent {
        try await link.request(type, fields, for: answer, until: deadline)
    }

    func next() async throws -> ChatEvent {
        try await link.changed.wait { !events.isEmpty || !isOpen }
        if isBacklogged { link.changed.notify() }
        guard !isReleased, let event = events.popFirst() else { throw link.failure }
        return event
    }

    /// An outage of the cluster that hosts this room must not disconnect the other rooms.
    func keepsLink(after error: (any Error)?) -> Bool {
        !isAlone && (error as? ParleyError)?.concernsOneRoom == true
    }

    /// Disconnects all rooms of the link. A `cause` also makes the client fail over.
    func closeLink(because cause: String? = nil) {
        if !isReleased { link.close(because: cause) }
    }

    /// Leaves the room. The topic stays taken until the node has confirmed that.
    func release() {
        guard !exchange(&isReleased, with: true) else { return }
        link.changed.notify()
        guard let (type, fields) = farewell, link.isOpen, !isAlone else { return link.remove(self) }
        spawn { [self] in
            let answer = try? await request(type, fields, for: "\(type)_success", until: .infinity)
            // Disconnecting is the only other way to leave.
            if answer == nil { link.close() }
            link.remove(self)
        }
    }

    func receive(_ event: ChatEvent) {
        let isAboutUser = event.type == "marked_read" || event.type == "inbox_changed"
        let user = isAboutUser ? event.data.username : event.data.toUser
        let isForChannel =
            if let user {
                topic == .user(Data(user.utf8))
            } else {
                roomID != nil && roomID == event.data.roomId
            }
        if isForChannel, !isReleased { events.append(event) }
    }
}

extension ChatChannel {
    func rooms(
        named name: String? = nil, user: String? = nil, until deadline: Double
    ) async throws -> [Parley.RoomSummary] {
        var rooms: [Parley.RoomSummary] = []
        var cursor = JSON.null
        repeat {
            let fields = ["name": JSON(name), "username": JSON(user), "after": cursor]
            let page = try await request(
                "discover_rooms", fields, for: "global_rooms_list", until: deadline
            ).data
            guard page.outdated != true else { throw ConnectionError("the node has no leader") }
            if let name, let user, page.cause != nil {
                throw page.removal(of: user, from: name, at: node.address.url)
            }
            rooms += page.rooms ?? []
            cursor = page.next ?? .null
        } while cursor != .null
        return rooms
    }
}
