// The replies to joins and lists, as in docs/reference/WebSocket.md. It changes nothing.
extension ChatStep {
    struct RoomPage {
        var rooms: [RoomSummary]
        /// Nil if no rooms follow.
        var end: PageEnd?
    }

    /// The answer to a join or a watch, as in "Rejoin without gaps" of docs/reference/WebSocket.md.
    func joinReply(to request: ChatRequest, _ token: Access?, at index: LogIndex) -> JoinReply? {
        guard let room = request.room.flatMap({ model.room($0, at: index) }) else {
            return nil
        }
        var start = DeliveryStart()
        var revision = UInt64?.none
        var user: String?
        if case .joinRoom(_, let name, _, wantsUpdates: true) = request { user = name }
        if case .watchRoom(_, let name, _) = request { user = name ?? token?.user }
        switch request {
        case .joinRoom(_, _, let requested, wantsUpdates: false): start = requested
        case .joinRoom(_, _, let requested, wantsUpdates: true), .watchRoom(_, _, let requested):
            start = requested
            // A revision of another epoch is beyond all of this one.
            revision = min(requested.revision?.inFirstEpoch ?? .max, room.revision)
        default: return nil
        }
        let since = start.since?.inFirstEpoch
        let limit = start.limit
        let last = max(room.history.last, room.hostLast)
        // The host of a mirror may have been restored since the client got its number.
        let isOfOtherEpoch = room.host != nil && (since ?? 0) >> 40 > last >> 40
        let firstMissed = isOfOtherEpoch ? 1 : min(since ?? 0, last) + 1
        let firstWanted = max(firstMissed, last + 1 - min(limit ?? last, last))
        let from = max(firstWanted, room.history.first)
        var reply = JoinReply(
            room: summary(room, at: index), members: room.members.map(\.text),
            historyFrom: from, historyComplete: from == (since == nil ? firstWanted : firstMissed))
        reply.revision = revision
        reply.room.details?.role = room.role(of: user)
        reply.room.details?.isSubscribed = room.isSubscribed(user)
        reply.room.details?.restriction = room.restriction(of: user)
        reply.room.details?.restrictionDetails = room.records(of: user).first?.details
        return reply
    }

    func list(
        _ query: RoomQuery, after start: PageEnd, _ token: Access?, at index: LogIndex
    ) -> RoomPage {
        let hosted = model.rooms(at: index).filter {
            $0.host == nil && query.name?.hasSameBytes($0.creation.name) != false
                && isListed($0, as: query.user, token)
        }
        var rest: [(summary: RoomSummary, created: LogIndex)] = []
        for room in hosted where room.createdIndex > start.created {
            let summary = summary(room, for: query.user ?? token?.user, at: index)
            guard query.isGlobal || query.name != nil || summary.admin == .node(id) else {
                continue
            }
            rest.append((summary, room.createdIndex))
        }
        let listed = rest.prefix(Int(clamping: query.limit ?? .max))
        let end = PageEnd(created: listed.last?.created ?? start.created)
        return RoomPage(rooms: listed.map(\.summary), end: listed.count < rest.count ? end : nil)
    }
}

/// Where a page of a list of rooms ended.
struct PageEnd: Equatable, Sendable {
    /// The entry that created its last room of this cluster.
    var created = LogIndex.zero
}
