// Queries about rooms.

extension ReplicatedState {
    public internal(set) var rooms: Rooms {
        _read { yield services.chat.rooms }
        _modify { yield &services.chat.rooms }
    }

    /// The clusters that this one is federated with.
    public package(set) var clusters: ForeignClusters {
        _read { yield services.chat.clusters }
        _modify { yield &services.chat.clusters }
    }

    public var historyLimits: HistoryLimits { services.chat.historyLimits ?? limits.history }

    /// How often content was erased since cluster version 13: a message was edited or deleted,
    /// or a room was deleted.
    public var erasureCount: UInt64 { services.chat.rooms.erasureCount }

    /// Answers a client's query, whose requester has been resolved.
    public func answer(_ query: ChatQuery, of key: String) -> RoomAnswer {
        var work = 0
        return answer(query, of: key, work: &work)
    }

    func answer(_ query: ChatQuery, of key: String, work: inout Int) -> RoomAnswer {
        var examined = 0
        let answer = services.chat.answer(query, of: key, examined: &examined) { admin(of: $0) }
        work += Work.operation + Work.examining(rooms: examined) + answer.itemWork
        guard let issuer = query.issuer, case let revocations = revocations, revocations.count > 0
        else { return answer }
        return answer.marking(user: query.requester.user) {
            work += Work.item
            return revocations.isWhollyRevoked($0, of: issuer, prefix: query.userPrefix)
        }
    }

    // MARK: - Rooms

    /// A room with its members and its history.
    public func room(_ id: UniqueID) -> Room? { rooms.table[id] }

    /// Nil for a private room, which does not exist for other clusters.
    public func sharedRoom(_ id: UniqueID) -> Room? { rooms.isPrivate(id) ? nil : room(id) }

    /// With a user, the summary includes the user's read position.
    public func summary(of room: UniqueID, for user: String? = nil) -> RoomSummary? {
        rooms.table[room].map { summary($0, for: user) }
    }

    /// The rooms hosted here, in order of creation.
    public var hostedRooms: [UniqueID] { rooms.positions.map(\.key.second) }

    /// The node that now administers the rooms which a node has created.
    package func admin(of creator: NodeID) -> NodeID {
        sessions.session(of: creator) == nil ? fallbackAdmin ?? creator : creator
    }

    /// The node that administers the rooms of absent nodes: the lowest ID with a session.
    package var fallbackAdmin: NodeID? {
        for (node, record) in sessions.nodes where record.session != nil { return node }
        return nil
    }

    private func summary(_ room: Room, for user: String?) -> RoomSummary {
        var summary = RoomSummary(
            id: room.id, name: room.name, description: room.description, creator: room.creator,
            memberCount: room.memberCount,
            admin: room.host.map { .cluster($0) } ?? .node(admin(of: room.admin)))
        summary.details = room.details(for: user)
        return summary
    }

    /// The users in a room, sorted by name; empty if there is no such room.
    public func members(of room: UniqueID) -> [String] {
        rooms.members(of: room)
    }

    // MARK: - History

    /// Up to `limit` messages after a sequence number, oldest first. Messages before
    /// `firstSequence(in:)` are no longer available.
    public func messages(in room: UniqueID, after sequence: UInt64, limit: Int) -> [ChatMessage] {
        guard sequence < .max else { return [] }
        return rooms.table.read(room) { $0.history.messages(from: sequence + 1, limit: limit) }
            ?? []
    }

    /// A room's newest messages, at most `limit`, oldest first.
    public func lastMessages(in room: UniqueID, limit: Int) -> [ChatMessage] {
        rooms.table.read(room) { $0.history.last(limit) } ?? []
    }

    /// The sequence number of the oldest message in a room's history, or of the next one if it is
    /// empty.
    public func firstSequence(in room: UniqueID) -> UInt64? {
        rooms.table.read(room) { $0.history.firstSequence }
    }

    /// The sequence number of a room's newest message; 0 before the first.
    public func lastSequence(in room: UniqueID) -> UInt64? {
        rooms.table.read(room) { $0.history.lastSequence }
    }
}

extension RoomAnswer {
    /// Marks the revoked users in a list, or the acting `user` of a badge.
    fileprivate func marking(user: String?, where isRevoked: (String) -> Bool) -> RoomAnswer {
        switch self {
        case .names(let names, let total, let next, _):
            return .names(names, total: total, next: next, revoked: names.filter(isRevoked))
        case .roles(let names, let roles, let next, _):
            return .roles(names, roles, next: next, revoked: names.filter(isRevoked))
        case .roster(var entries, let total, let next):
            for index in entries.indices {
                entries[index].isRevoked = isRevoked(entries[index].position.user)
            }
            return .roster(entries, total: total, next: next)
        case .badge(var totals):
            totals.isRevoked = user.map(isRevoked) ?? false
            return .badge(totals)
        default: return self
        }
    }
}
