// Who acts in a room, and what they read there, as in docs/building/Chat.md and docs/building/Access.md.
extension ChatStep {
    /// On whose behalf a request acts that names this user, or none.
    func requester(
        _ user: String?, _ token: Access?, in room: RoomRecord.State?, isWrite: Bool = false
    ) -> RoomRequester {
        guard !isOpen else { return RoomRequester(user, role: user == nil ? .moderator : .user) }
        let isItself = user.map { token?.user?.hasSameBytes($0) == true } ?? true
        let moderation = Permission("moderate", room?.creation.name, isWrite: isWrite)
        let isModerator = isItself && token?.allows(moderation) == true
        return RoomRequester(user ?? token?.user, role: isModerator ? .moderator : .user)
    }

    /// Why a caller cannot use a room after this entry, if at all. `isWrite` is for a signal.
    func failure(
        in id: UniqueID?, as user: String?, _ token: Access?, isWrite: Bool = false,
        at index: LogIndex
    ) -> RoomFailure? {
        guard let room = id.flatMap({ model.room($0, at: index) }) else { return .roomNotFound }
        let requester = requester(user, token, in: room, isWrite: isWrite)
        return room.failure(for: requester)
            ?? (isWrite ? room.failure(of: requester.user, needing: .poster, .editor) : nil)
    }

    /// True if a hosted room is in the caller's lists.
    func isListed(_ room: RoomRecord.State, as user: String?, _ token: Access?) -> Bool {
        let requester = requester(user, token, in: room)
        if requester.role == .moderator { return true }
        if room.isPrivate { return room.lists(requester.user) }
        if room.bans(requester.user) { return false }
        return isOpen
            || token?.allows(Permission("room", room.creation.name, isWrite: false)) == true
    }

    /// True if the room is in the user's live inbox, as a caller with this token sees it.
    func isInInbox(_ room: RoomRecord.State, of user: String?, _ token: Access?) -> Bool {
        room.lists(user) || room.isSubscribed(user) && isListed(room, as: user, token)
    }

    /// A page of an existing room's history. No simulated page reaches 1 MB.
    func page(_ range: HistoryRange, of id: UniqueID) -> HistoryPage? {
        guard let number = model.number(of: id), let room = model.room(id, at: after) else {
            return nil
        }
        let lower = range.after?.inFirstEpoch
        let upper = range.before?.inFirstEpoch
        let stored = (room.history.first..<room.history.last + 1).filter {
            $0 > lower ?? 0 && $0 < upper ?? .max
        }
        let page = lower == nil ? stored.suffix(range.limit) : stored.prefix(range.limit)
        return HistoryPage(
            messages: page.compactMap { model.records[number].message($0, at: after) },
            hasMore: page.count < stored.count, firstSequence: room.history.first,
            lastSequence: room.history.last, revision: room.revision)
    }

    /// The answer to a query after the step's entries. Where several are correct, and for a cursor,
    /// it follows the `actual` one.
    func answer(
        to query: ChatQuery, of key: String, _ token: Access?, like actual: RoomAnswer,
        _ cursors: inout [String: PageEnd]
    ) -> RoomAnswer? {
        let user = query.requester.user
        func read(_ expected: (RoomRecord.State) -> RoomAnswer?) -> RoomAnswer? {
            let id = UniqueID(key)
            return failure(in: id, as: user, token, at: after).map { .failed($0) }
                ?? id.flatMap { model.room($0, at: after) }.flatMap(expected)
        }
        let isRevoked = { self.isRevoked($0, for: token) }
        switch query.subject {
        case .room: return read { .room(info($0, for: user ?? token?.user)) }
        case .history(let range):
            return read { room in page(range, of: room.creation.id).map { .history($0) } }
        case .members(let paging): return read { Self.page(paging, of: $0.members, isRevoked) }
        case .users(let paging):
            return read { room in
                let page =
                    room.users.map { Self.page(paging, of: $0, isRevoked) }
                    ?? .failed(.invalidState)
                guard !room.roles.isEmpty, case .names(let names, _, let next, let revoked) = page
                else {
                    return page
                }
                return .roles(names, names.map(room.role), next: next, revoked: revoked)
            }
        case .roster(let roster, let paging):
            return read { room in
                let isAllowed = requester(user, token, in: room).role == .moderator
                return isAllowed
                    ? Self.page(paging, of: roster, in: room, isRevoked) : .failed(.unauthorized)
            }
        case .message(let sequence):
            return read { room in
                message(sequence.inFirstEpoch, in: room).map { .message($0) }
                    ?? .failed(.messageNotFound)
            }
        case .changes(let revision, let limit):
            return read { .history(changes(after: revision.inFirstEpoch, limit, in: $0)) }
        case .inbox(let prefix, let paging, _):
            let all = inbox(prefix, of: user, token, isListedOnly: query.isListedOnly)
            return Self.page(paging, of: all, like: actual)
        case .badge(let prefix, _): return .badge(totals(prefix, of: user, token))
        case .signal(let signal):
            guard case .room(let id) = signal.target else { return .done }
            let answers: [RoomAnswer] = [before, after].map { index in
                failure(in: id, as: signal.user, token, isWrite: true, at: index)
                    .map { .failed($0) } ?? .done
            }
            return answers.contains(actual) ? actual : answers.last
        case .rooms(let name, let paging, _):
            let start = paging.after.flatMap { cursors[$0]?.created } ?? .zero
            let rooms = model.rooms(at: after).filter {
                $0.host == nil && $0.createdIndex > start && isListed($0, as: user, token)
                    && name?.hasSameBytes($0.creation.name) != false
            }
            let page = rooms.prefix(paging.limit)
            var cursor = Self.anyCursor
            if case .rooms(_, let next?) = actual {
                if let last = page.last { cursors[next] = .init(created: last.createdIndex) }
                cursor = next
            }
            return .rooms(
                page.map { info($0, for: user ?? token?.user) },
                next: page.count < rooms.count ? cursor : nil)
        }
    }

    /// True if the issuer of the caller's token can sign no valid token for this user.
    private func isRevoked(_ user: String, for token: Access?) -> Bool {
        let future = WallTime(milliseconds: .max)
        guard let issuer = token?.issuer, !isOpen else { return false }
        let access = Access(issuer: issuer, user: user, issued: future, expires: future)
        return node.withNode { $0.state.isRevoked(access) }
    }

    private func totals(_ prefix: String, of user: String?, _ token: Access?) -> InboxTotals {
        var totals = InboxTotals()
        for entry in inbox(prefix, of: user, token, isListedOnly: true) {
            let details = entry.room.details
            let unread = details.lastSequence - (details.readSequence ?? 0)
            totals.unreadCount += unread
            totals.badgeCount += unread - details.unreadableCount
        }
        totals.isRevoked = user.map { isRevoked($0, for: token) } ?? false
        return totals
    }

    /// Stands for the cursor that an answer lacks. The model does not know the form of cursors.
    private static let anyCursor = "a cursor"

    /// Nil if two entries have the same place in the order.
    private static func page(_ paging: Paging, of all: [InboxEntry], like actual: RoomAnswer)
        -> RoomAnswer?
    {
        guard zip(all, all.dropFirst()).allSatisfy({ $0.sortKey > $1.sortKey }) else { return nil }
        var rest = all[...]
        var count = paging.limit
        var cursor = anyCursor
        if case .inbox(let entries, let next) = actual {
            cursor = next ?? cursor
            // Where a later page begins depends on what has happened since the previous one.
            if paging.after != nil {
                rest = all.drop { $0 != entries.first }
                count = entries.count
            }
        }
        return .inbox(Array(rest.prefix(count)), next: count < rest.count ? cursor : nil)
    }

    private func message(_ sequence: UInt64, in room: RoomRecord.State, at index: LogIndex? = nil)
        -> ChatMessage?
    {
        model.number(of: room.creation.id).flatMap {
            model.records[$0].message(sequence, at: index ?? after)
        }
    }

    private func changes(after revision: UInt64, _ limit: Int, in room: RoomRecord.State)
        -> HistoryPage
    {
        let changed = (room.history.first..<room.history.last + 1)
            .compactMap { message($0, in: room) }.filter { $0.revision > revision }
            .sorted { $0.revision < $1.revision }
        return HistoryPage(
            messages: Array(changed.prefix(limit)), hasMore: changed.count > limit,
            firstSequence: room.history.first, lastSequence: room.history.last,
            revision: room.revision)
    }

    private func inbox(_ prefix: String, of user: String?, _ token: Access?, isListedOnly: Bool)
        -> [InboxEntry]
    {
        func activity(_ room: RoomRecord.State) -> (Int64, LogIndex, UniqueID) {
            (room.history.lastStamp?.nanoseconds ?? -1, room.createdIndex, room.creation.id)
        }
        let rooms = model.rooms(at: after).filter {
            $0.host == nil && $0.creation.name.utf8.starts(with: prefix.utf8)
                && (isListedOnly ? isInInbox($0, of: user, token) : isListed($0, as: user, token))
        }
        return rooms.sorted { activity($0) > activity($1) }.map {
            inboxEntry($0, for: user ?? token?.user)
        }
    }

    func inboxEntry(_ room: RoomRecord.State, for user: String?, at index: LogIndex? = nil)
        -> InboxEntry
    {
        let position = InboxPosition(
            room.creation.id, room.createdIndex, lastMessageAt: room.history.lastStamp)
        var entry = InboxEntry(
            room: info(room, for: user),
            lastMessage: message(room.history.last, in: room, at: index),
            sortKey: position.sortKey)
        entry.lastReadableMessage = room.readable(after: 0).last.flatMap {
            message($0, in: room, at: index)
        }
        return entry
    }

    private func info(_ room: RoomRecord.State, for user: String?) -> RoomInfo {
        var creation = room.creation
        if case .node(let admin) = summary(room, at: after).admin { creation.admin = admin }
        return RoomInfo(
            creation: creation, memberCount: room.members.count, details: room.details(for: user))
    }

    private static func page(
        _ paging: Paging, of roster: Roster, in room: RoomRecord.State,
        _ isRevoked: (String) -> Bool
    )
        -> RoomAnswer?
    {
        let all: [TextKey] =
            switch roster {
            case .subscribers: room.users ?? room.subscribers
            case .restricted: room.restrictions.keys
            case .readers: room.readPositions.keys
            }
        guard case .names(let names, _, let next, _) = page(paging, of: all, isRevoked) else {
            return nil
        }
        let entries = names.map {
            RosterEntry(
                position: room.position(of: $0), restrictions: room.records(of: $0),
                isRevoked: isRevoked($0))
        }
        return .roster(entries, total: all.count, next: next)
    }

    private static func page(_ paging: Paging, of names: [TextKey], _ isRevoked: (String) -> Bool)
        -> RoomAnswer
    {
        let rest = names.filter { name in paging.after.map { name > TextKey($0) } ?? true }
        let page = rest.prefix(paging.limit).map(\.text)
        return .names(
            page, total: names.count, next: page.count < rest.count ? page.last : nil,
            revoked: page.filter(isRevoked))
    }
}

/// The room commands that clients have sent to any node. The log may have no others, and each must
/// act as its token allows.
struct RequestedCommands: Sendable {
    /// By the key and the action.
    private var callers: [[UInt8]: [(user: String?, token: Access?)]] = [:]
    private var checkedExecutions = 0

    mutating func record(_ request: ClientRequest, token: @autoclosure () -> Access?) {
        func record(_ command: RoomCommand, for key: String) {
            let identity = key.encoded() + command.action.encoded()
            callers[identity, default: []].append((command.requester.user, token()))
        }
        switch request {
        case .chat(let request):
            if let (key, command) = request.roomCommand { record(command, for: key) }
        case .service(let message, _):
            for part in message.operations.flatMap({ $0.batch?.commands ?? [$0] }) {
                if let command = part.roomCommand { record(command, for: part.key) }
            }
        case .openSession, .watch, .images: break
        }
    }

    /// Checks the commands that the model has executed since the last call.
    mutating func check(_ step: ChatStep) throws(Violation) {
        defer { checkedExecutions = step.model.executions.count }
        for number in checkedExecutions..<step.model.executions.count {
            let execution = step.model.executions[number]
            guard let key = execution.key, case .room(let command) = execution.command else {
                continue
            }
            // The role matters only in an existing room.
            let room = UniqueID(key).flatMap { step.model.room($0, at: execution.index.previous) }
            let isWrite = if case .markRead = command.action { false } else { true }
            let isRequested = callers[key.encoded() + command.action.encoded()]?.contains {
                var expected = step.requester($0.user, $0.token, in: room, isWrite: isWrite)
                switch (command.action, expected.role) {
                case (.subscribe(let user), .user), (.unsubscribe(let user), .user):
                    expected.user = user
                default: break
                }
                return expected.user == command.requester.user
                    && (room == nil || expected.role == command.requester.role)
            }
            try step.require(
                isRequested == true && command.origin.node != NodeID(0),
                "logs \(command) for \(key), which no caller with these rights has asked for")
        }
    }
}
