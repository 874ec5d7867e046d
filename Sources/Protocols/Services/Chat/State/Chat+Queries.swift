// Answers queries about rooms.
extension Chat {
    /// `admin` returns the node that currently administers the rooms that a node has created.
    package func answer(
        _ query: ChatQuery, of key: String, examined: inout Int, admin: (NodeID) -> NodeID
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
            return page(
                named: name, visibility, paging, for: user, examined: &examined, admin: admin)
        case .room: return read { .room($0.info(for: user, admin: admin($0.admin))) }
        case .history(let range):
            return range.isValid
                ? read { .history($0.history.page(range)) } : .failed(.invalidRequest)
        case .members(let paging): return read { Self.page(of: $0.members, paging) }
        case .users(let paging): return read { Self.page(ofUsersIn: $0, paging) }
        case .roster(let roster, let paging):
            let isModerator = query.requester.role == .moderator
            return read {
                isModerator ? Self.page(of: roster, in: $0, paging) : .failed(.unauthorized)
            }
        case .signal: return .failed(.invalidRequest)
        case .message(let number):
            return read { room in
                let found = Array(room.history.lazyMessages([room.history.resolving(number)]))
                return found.first.map { .message($0) } ?? .failed(.messageNotFound)
            }
        case .changes(let revision, let limit):
            return read { .history($0.history.page(changedAfter: revision, limit: limit)) }
        case .inbox(let prefix, let paging, let visibility):
            return rooms.inbox(
                prefix, paging, visibility, of: user, examined: &examined, admin: admin)
        case .badge(let prefix, let visibility):
            return rooms.badge(prefix, visibility, of: user, examined: &examined)
        }
    }

    /// About how many rooms a page of a list may examine. Nothing paces these queries.
    static let maxExaminedRooms = 2_000

    private func page(
        named name: String?, _ visibility: RoomVisibility, _ paging: Paging, for user: String?,
        examined: inout Int, admin: (NodeID) -> NodeID
    ) -> RoomAnswer {
        guard var cursor = paging.after.map({ RoomCursor($0) }) ?? RoomCursor() else {
            return .failed(.invalidRequest)
        }
        var page: [RoomInfo] = []
        var bytes = 0
        func add(_ position: RoomPosition) -> Bool {
            guard !rooms.hides(position.second, from: user, visibility) else { return true }
            guard page.count < paging.limit, bytes < HistoryPage.maximumBytes else { return false }
            guard let room = rooms.table[position.second] else { return true }
            page.append(room.info(for: user, admin: admin(room.admin)))
            bytes += room.baseBytes
            cursor.hosted = position
            return true
        }
        let start = cursor.hosted
        // One room beyond the page shows that there is a next one.
        let selection = RoomSelection(
            rooms, named: name, visibility, user: user, maxCost: Self.maxExaminedRooms,
            page: (start, min(max(paging.limit, 0), rooms.table.count) + 1))
        examined += selection.cost
        guard selection.isTruncated else {
            let isComplete = selection.forEach(after: start, add)
            return .rooms(page, next: isComplete ? nil : cursor.description)
        }
        // So many rooms are visible that filtering all rooms in order is cheaper than sorting them.
        var scanned = 0
        var lastIndex = start.first
        defer { examined += scanned }
        for (position, _) in rooms.positions.elements(from: start) where position != start {
            if scanned >= Self.maxExaminedRooms, position.first > lastIndex {
                // The cursor must not reveal the ID of an invisible room.
                cursor.hosted = RoomPosition(position.first, .minimum)
                return .rooms(page, next: cursor.description)
            }
            scanned = scanned + 1
            lastIndex = position.first
            let isVisible = rooms.table.read(position.second) { visibility.includes($0, for: user) }
            if isVisible == true, !add(position) { return .rooms(page, next: cursor.description) }
        }
        return .rooms(page, next: nil)
    }

    private static func page(ofUsersIn room: Room, _ paging: Paging) -> RoomAnswer {
        guard let users = room.users else { return .failed(.invalidState) }
        let answer = page(of: users, paging)
        guard !room.roles.isEmpty, case .names(let names, _, let next, _) = answer else {
            return answer
        }
        return .roles(names, names.map(room.role), next: next)
    }

    private static func page(of roster: Roster, in room: Room, _ paging: Paging) -> RoomAnswer {
        let answer =
            switch roster {
            case .subscribers: page(of: room.inboxUsers, paging)
            case .restricted: page(of: room.restrictions, paging)
            case .readers: page(of: room.readPositions, paging)
            }
        guard case .names(let names, let total, let next, _) = answer else { return answer }
        let entries = names.map {
            RosterEntry(
                position: room.readPosition(of: $0), restrictions: room.records(of: TextKey($0)),
                isRevoked: false)
        }
        return .roster(entries, total: total, next: next)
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
    /// The room's counters, and the read position and role of `user`.
    public func details(for user: String?) -> RoomDetails {
        var details = RoomDetails(
            isPrivate: isPrivate, lastSequence: history.lastSequence, revision: history.revision,
            readSequence: user.map(readSequence))
        details.unreadableCount =
            details.readSequence.map { history.unreadableCount(after: $0) } ?? 0
        details.isClosed = isClosed
        details.role = role(of: user)
        details.data = data
        details.isSubscribed = isSubscribed(user)
        details.restriction = restriction(of: user)
        details.restrictionDetails = restrictionDetails(of: user)
        return details
    }

    func info(for user: String?, admin: NodeID) -> RoomInfo {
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
        let start = bounds.lowerBound
        let end = bounds.upperBound
        let count = UInt64(min(bounds.count, range.limit))
        let isForward = range.after != nil
        var result = page(
            of: (0..<count).map { isForward ? start + $0 : end - 1 - $0 }, among: bounds.count)
        if !isForward { result.messages.reverse() }
        return result
    }

    func page(changedAfter revision: UInt64, limit: Int) -> HistoryPage {
        let (sequences, hasMore) = changed(after: revision, limit: limit)
        return page(of: sequences, among: sequences.count + (hasMore ? 1 : 0))
    }

    /// The messages that a page of changes has at most. After a restore, the revisions of
    /// another epoch say nothing, so all changes follow them.
    package func changed(after revision: UInt64, limit: Int) -> (sequences: [UInt64], hasMore: Bool)
    {
        let origin = History.origin(of: lastSequence)
        let limit = min(max(limit, 1), ChatQuery.maximumScatteredItems)
        let known = resolving(revision)
        let predatesRestore = origin > 0 && History.origin(of: known) != origin
        let found = sequences(changedAfter: predatesRestore ? 0 : known - origin, limit: limit + 1)
        return (Array(found.prefix(limit)), found.count > limit)
    }

    private func page(of sequences: [UInt64], among total: Int) -> HistoryPage {
        var page: [ChatMessage] = []
        var bytes = 0
        for message in lazyMessages(sequences) {
            bytes += HistoryPage.size(of: message)
            guard bytes <= HistoryPage.maximumBytes else { break }
            page.append(message)
        }
        return HistoryPage(
            messages: page, hasMore: page.count < total, firstSequence: firstSequence,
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
