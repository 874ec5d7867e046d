// The `Work` of queries. It is not part of any entry, so it may change without a cluster version.
extension Chat {
    /// About the most that a query can take, with messages of ordinary length.
    package func maxWork(of query: ChatQuery) -> Int {
        if case .badge(_, let visibility) = query.subject {
            let candidates = min(rooms.maxCandidates(visibility, of: query.requester.user), count)
            return Work.operation + Work.examining(rooms: Rooms.badgeCost * candidates)
        }
        let (examined, items) =
            switch query.subject {
            case .inbox(_, let paging, let visibility):
                (
                    rooms.maxCandidates(visibility, of: query.requester.user),
                    min(paging.limit, ChatQuery.maximumScatteredItems)
                )
            case .rooms(nil, let paging, _): (2 * Self.maxExaminedRooms, min(paging.limit, count))
            case .history(let range): (0, range.limit)
            case .roster(_, let paging): (0, paging.limit)
            case .changes, .members, .users: (0, ChatQuery.maximumScatteredItems)
            case .rooms, .room, .message, .signal, .badge: (0, 0)
            }
        return Work.page + Work.examining(rooms: min(examined, count)) + 8
            * min(max(items, 0), Paging.maximumLimit)
    }

    /// Finding the blocks of an inbox takes as long as answering it.
    package func work(toFindBlocksOf query: ChatQuery) -> Int {
        guard case .inbox(let prefix, _, let visibility) = query.subject else { return 0 }
        let found = rooms.candidates(
            .init(prefix, isPrefix: true), visibility, of: query.requester.user)
        return Work.examining(rooms: found?.count ?? Rooms.maxInboxRooms)
    }
}

extension RoomAnswer {
    /// Reading the items of a page, and writing them as JSON.
    package var itemWork: Int {
        switch self {
        case .history(let page): page.messages.count * Work.item
        case .rooms(let page, _): page.count * Work.item
        case .inbox(let page, _): page.count * 2 * Work.item
        case .roster(let page, _, _): page.count * Work.item
        case .names(let names, _, _, _), .roles(let names, _, _, _): names.count / 4
        default: 0
        }
    }
}
