/// The rooms that a client may see in lists.
struct RoomFilter: Equatable, Sendable {
    let visibility: RoomVisibility
    /// The acting user.
    let user: TextKey?

    init(_ query: RoomQuery, of connection: ConnectionID, _ node: AgentContext) {
        let authorizer = RoomAuthorizer(of: connection, node)
        visibility = authorizer.visibility(as: query.user)
        user = authorizer.actingUser(query.user).map { TextKey($0) }
    }
}

/// One page of a room list, filtered and then truncated to fit in one message.
///
/// A room that exists during a whole listing appears exactly once. The live node with the lowest
/// number stands in for an administrator that is dead.
struct RoomPage {
    /// The rooms of this cluster in order of creation, then those of other clusters.
    private(set) var rooms: [RoomSummary] = []
    /// The cursor of the next page; nil if no rooms follow.
    private(set) var next: String?
    /// The number of rooms that match the name and the filter, across all pages and administrators.
    private(set) var total = 0
    /// How many rooms were examined to build the page.
    private(set) var cost = 0
    /// The user is banned from the room with the requested name.
    private(set) var isBanned = false
    private(set) var ban: RestrictionDetails?

    /// Builds the page for a query. `foreign` holds the rooms of other clusters.
    init(
        _ query: RoomQuery, _ filter: RoomFilter, foreign: [[HostedRoom]], _ node: AgentContext
    ) {
        var cursor = query.after.flatMap { RoomCursor($0) } ?? RoomCursor()
        let limit = Int(min(query.limit ?? .max, UInt64(ChatAgent.maximumList)))
        var others: [HostedRoom] = []
        for room in foreign.joined() where query.isGlobal {
            cost += 1
            let isNamed = query.name.map { $0.utf8.elementsEqual(room.name.utf8) } ?? true
            guard isNamed, filter.visibility.includes(room.name) else { continue }
            total += 1
            if room.id > cursor.foreign { others.append(room) }
        }
        // If other clusters have rooms to list, local rooms get only half of the space.
        let bytes = others.isEmpty ? ChatAgent.maximumListBytes : ChatAgent.maximumListBytes / 2
        let hasAllHosted = addHosted(query, filter, limit: limit, bytes: bytes, &cursor, node)
        let hasAllForeign = addForeign(others, limit: limit, bytes: bytes, &cursor)
        if !hasAllHosted || !hasAllForeign { next = cursor.description }
    }

    /// Adds rooms of this cluster; false if some did not fit.
    private mutating func addHosted(
        _ query: RoomQuery, _ filter: RoomFilter, limit: Int, bytes: Int,
        _ cursor: inout RoomCursor, _ node: AgentContext
    ) -> Bool {
        let user = filter.user?.text
        let matches = RoomSelection(
            node.state.rooms, named: query.name, filter.visibility, user: user)
        total += matches.count
        cost += matches.cost
        let isOfAnyAdmin = query.isGlobal || query.name != nil
        var free = bytes
        return matches.forEach(after: cursor.hosted) { position in
            cost += 1
            if node.state.rooms.hides(position.second, from: user, filter.visibility) {
                total = total - 1
                isBanned = query.name != nil
                if isBanned {
                    ban = node.state.rooms.restrictionDetails(of: user, in: position.second)
                }
                return true
            }
            guard let room = node.state.summary(of: position.second, for: user),
                isOfAnyAdmin || room.admin == .node(node.configuration.id)
            else { return true }
            free -= room.listedBytes
            guard rooms.count < limit, free >= 0 else { return false }
            rooms.append(room)
            cursor.hosted = position
            return true
        }
    }

    /// Adds rooms of other clusters; false if some did not fit.
    ///
    /// They are selected by id, the only order that is stable between calls, and listed in the
    /// order given by their hosts.
    private mutating func addForeign(
        _ others: [HostedRoom], limit: Int, bytes: Int, _ cursor: inout RoomCursor
    ) -> Bool {
        let byID = others.indices.sorted { others[$0].id < others[$1].id }
        let candidates = byID.prefix(limit - rooms.count).map { RoomSummary(others[$0]) }
        let fitting = ChatAgent.truncated(candidates, within: bytes)
        rooms += byID.prefix(fitting.count).sorted().map { RoomSummary(others[$0]) }
        guard let last = fitting.last else {
            // Skip a room that exceeds a message by itself, or paging would never end.
            guard let oversized = candidates.first else { return others.isEmpty }
            cursor.foreign = oversized.id
            return others.count == 1
        }
        cursor.foreign = last.id
        return fitting.count == others.count
    }
}

extension RoomSummary {
    /// An upper bound of the room's size in a list, in bytes of JSON.
    var listedBytes: Int {
        // JSON escapes a control character as \u0001. Descriptions stored by earlier versions may
        // contain some.
        let fixed =
            details.map {
                ($0.readSequence == nil ? 280 : 420) + ($0.data.map { 8 + $0.count } ?? 0)
            } ?? 200
        return [name, description, creator, admin.description, address ?? ""].reduce(fixed) {
            $1.utf8.reduce($0) { bytes, byte in bytes + (byte < 0x20 ? 6 : 2) }
        }
    }
}
