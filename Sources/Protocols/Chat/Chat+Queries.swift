// Answers queries about rooms.
extension Chat {
    /// `admin` returns the node that currently administers the rooms that a node has created.
    package func answer(
        _ query: ChatQuery, of key: String, admin: (NodeID) -> NodeID
    ) -> RoomAnswer {
        let user = query.requester.user
        func read(_ answer: (borrowing Room) -> RoomAnswer) -> RoomAnswer {
            let found = UniqueID(key).flatMap { id in
                rooms.table.read(id) { room -> RoomAnswer in
                    guard let failure = room.failure(for: query.requester) else {
                        return answer(room)
                    }
                    return .failed(failure)
                }
            }
            return found ?? .failed(.roomNotFound)
        }
        switch query.subject {
        case .rooms(let name, let paging, let visibility):
            return page(named: name, visibility, paging, for: user, admin: admin)
        case .room: return read { .room($0.info(for: user, admin: admin($0.admin))) }
        case .history(let range):
            return range.isValid
                ? read { .history($0.history.page(range)) } : .failed(.invalidRequest)
        case .members(let paging): return read { Self.page(of: $0.members, paging) }
        case .users(let paging):
            return read { $0.users.map { Self.page(of: $0, paging) } ?? .failed(.invalidState) }
        case .signal: return .failed(.invalidRequest)
        }
    }

    /// About how many rooms a page of a list may examine. Nothing paces these queries.
    private static let maxExaminedRooms = 2_000

    private func page(
        named name: String?, _ visibility: RoomVisibility, _ paging: Paging, for user: String?,
        admin: (NodeID) -> NodeID
    ) -> RoomAnswer {
        guard var cursor = paging.after.map({ RoomCursor($0) }) ?? RoomCursor() else {
            return .failed(.invalidRequest)
        }
        var page: [RoomInfo] = []
        var bytes = 0
        func add(_ position: RoomPosition) -> Bool {
            guard page.count < paging.limit, bytes < HistoryPage.maximumBytes else { return false }
            guard let room = rooms.table[position.second] else { return true }
            page.append(room.info(for: user, admin: admin(room.admin)))
            bytes += room.baseBytes
            cursor.hosted = position
            return true
        }
        let start = cursor.hosted
        let selection = RoomSelection(
            rooms, named: name, visibility, user: user, maxCost: Self.maxExaminedRooms)
        guard selection.isTruncated else {
            let isComplete = selection.forEach(after: start, add)
            return .rooms(page, next: isComplete ? nil : cursor.description)
        }
        // So many rooms are visible that filtering all rooms in order is cheaper than sorting them.
        var (examined, lastIndex) = (0, start.first)
        for (position, _) in rooms.positions.elements(from: start) where position != start {
            if examined >= Self.maxExaminedRooms, position.first > lastIndex {
                // The cursor must not reveal the ID of an invisible room.
                cursor.hosted = RoomPosition(position.first, .minimum)
                return .rooms(page, next: cursor.description)
            }
            (examined, lastIndex) = (examined + 1, position.first)
            let isVisible = rooms.table.read(position.second) {
                visibility.includes($0.name, isPrivate: $0.isPrivate) || $0.lists(user)
            }
            if isVisible == true, !add(position) { return .rooms(page, next: cursor.description) }
        }
        return .rooms(page, next: nil)
    }

    private static func page<Value>(
        of names: OrderedMap<TextKey, Value>, _ paging: Paging
    ) -> RoomAnswer {
        let after = paging.after.map { TextKey($0) }
        var page: [String] = []
        for (name, _) in names.elements(from: after ?? TextKey("")) where name != after {
            guard page.count < paging.limit else {
                return .names(page, total: names.count, next: page.last)
            }
            page.append(name.text)
        }
        return .names(page, total: names.count, next: nil)
    }
}

extension Room {
    /// The room's counters, and the read position of `user`.
    public func details(for user: String?) -> RoomDetails {
        RoomDetails(
            isPrivate: isPrivate, lastSequence: history.lastSequence, revision: history.revision,
            readSequence: user.map(readSequence))
    }

    fileprivate func info(for user: String?, admin: NodeID) -> RoomInfo {
        RoomInfo(
            creation: RoomCreation(
                id: id, name: name, creator: creator, description: description, admin: admin,
                at: createdAt),
            memberCount: memberCount, details: details(for: user))
    }
}

extension History {
    /// The messages of a valid range. The cost depends on the size of the page, and only
    /// logarithmically on that of the history.
    public func page(_ range: HistoryRange) -> HistoryPage {
        let bounds = bounds(of: range)
        let (start, end, stored) = (bounds.lowerBound, bounds.upperBound, UInt64(bounds.count))
        let count = min(stored, UInt64(range.limit))
        let isForward = range.after != nil
        var page: [ChatMessage] = []
        var bytes = 0
        for message in lazyMessages((0..<count).map { isForward ? start + $0 : end - 1 - $0 }) {
            bytes += HistoryPage.size(of: message)
            guard bytes <= HistoryPage.maximumBytes else { break }
            page.append(message)
        }
        if !isForward { page.reverse() }
        return HistoryPage(
            messages: page, hasMore: UInt64(page.count) < stored, firstSequence: firstSequence,
            lastSequence: lastSequence, revision: revision)
    }

    /// The messages that the page of a valid range has at most.
    func sequences(of range: HistoryRange) -> Range<UInt64> {
        let bounds = bounds(of: range)
        return range.after != nil ? bounds.prefix(range.limit) : bounds.suffix(range.limit)
    }

    private func bounds(of range: HistoryRange) -> Range<UInt64> {
        let end = min(range.before.map(resolving) ?? .max, lastSequence + 1)
        let start = max(
            range.after.map { min(resolving($0), lastSequence) + 1 } ?? 0, firstSequence)
        return start..<max(start, end)
    }
}
