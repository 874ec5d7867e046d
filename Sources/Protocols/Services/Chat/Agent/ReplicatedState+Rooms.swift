// Read-only shorthands for the rooms and histories in a node's state.
//
// They name the stored properties, because `rooms` may not be inlined from its module.
extension ReplicatedState {
    // MARK: - Rooms

    /// A room with its members and its history.
    public func room(_ id: UniqueID) -> Room? { services.chat.rooms.table[id] }

    /// Nil for a private room, which does not exist for other clusters.
    public func sharedRoom(_ id: UniqueID) -> Room? {
        services.chat.rooms.isPrivate(id) ? nil : room(id)
    }

    /// With a user, the summary includes the user's read position.
    public func summary(of room: UniqueID, for user: String? = nil) -> RoomSummary? {
        services.chat.rooms.table[room].map { summary($0, for: user) }
    }

    /// The rooms hosted here, in order of creation.
    public var hostedRooms: [UniqueID] { services.chat.rooms.positions.map(\.key.second) }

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
        services.chat.rooms.members(of: room)
    }

    // MARK: - History

    /// Up to `limit` messages after a sequence number, oldest first. Messages before
    /// `firstSequence(in:)` are no longer available.
    public func messages(in room: UniqueID, after sequence: UInt64, limit: Int) -> [ChatMessage] {
        guard sequence < .max else { return [] }
        return services.chat.rooms.table.read(room) {
            $0.history.messages(from: sequence + 1, limit: limit)
        }
            ?? []
    }

    /// A room's newest messages, at most `limit`, oldest first.
    public func lastMessages(in room: UniqueID, limit: Int) -> [ChatMessage] {
        services.chat.rooms.table.read(room) { $0.history.last(limit) } ?? []
    }

    /// The sequence number of the oldest message in a room's history, or of the next one if it is
    /// empty.
    public func firstSequence(in room: UniqueID) -> UInt64? {
        services.chat.rooms.table.read(room) { $0.history.firstSequence }
    }

    /// The sequence number of a room's newest message; 0 before the first.
    public func lastSequence(in room: UniqueID) -> UInt64? {
        services.chat.rooms.table.read(room) { $0.history.lastSequence }
    }
}
