/// Everything that the log has done to one room. It can tell the room's state after any entry.
package struct RoomRecord: Sendable {
    /// A user's membership through one connection.
    struct Seat: Sendable {
        let connection: MemberConnection
        /// The world's ID of that connection, which is unique across nodes.
        let client: ConnectionID
        let user: TextKey
    }

    /// The state of the room from the entry `index` on.
    package struct State: Sendable {
        var index: LogIndex
        var exists = true
        /// With the current description.
        var creation: RoomCreation
        var data: [UInt8]?
        let createdIndex: LogIndex
        /// The caller that has created it.
        var owner: TextKey?
        /// The cluster that hosts the room, if it is a mirror.
        package var host: ClusterName?
        var seats: [Seat] = []
        /// Ascending. A mirror also lists users without a seat, as its host has reported them.
        var members: [TextKey] = []
        /// The local users of a mirror whose leave the host has not yet reported.
        var leaving: [TextKey] = []
        package var history = HistoryModel()
        /// The position after the newest message in `RoomRecord.messages`.
        var messageCount = 0
        /// The newest sequence number that the host of a mirror has reported.
        var hostLast: UInt64 = 0
        var deletion: RoomDeletion?
        /// The deletion for which a mirror's cluster has voted.
        var prepared: UniqueID?
        /// The list of a private room, ascending.
        var users: [TextKey]?
        /// The listed users who are no `editor`.
        var roles = SortedMap<TextKey, UserRole>()
        /// Those of a public room, ascending.
        var subscribers: [TextKey] = []
        /// All that were imposed, and have been neither replaced nor ended, oldest first.
        var restrictions = SortedMap<TextKey, [RestrictionRecord]>()
        package var isClosed = false
        /// Nobody but its creator has sent, attached or been restricted there.
        var isPersonal = false
        var readPositions = SortedMap<TextKey, UInt64>()
        /// The number of edits and deletions.
        var revision: UInt64 = 0
        /// Their positions in `RoomRecord.revisions`. A mirror skips some, and may start afresh.
        var changes = 0..<0
        /// The messages that an operator has given up.
        package var lost: [Range<UInt64>] = []
        /// The messages that were deleted or given up since the cluster has badges, ascending.
        var unreadable: [UInt64] = []

        var isPrivate: Bool { users != nil }

        func lists(_ user: String?) -> Bool {
            user.map { users?.contains(TextKey($0)) == true } ?? false
        }

        func isSubscribed(_ user: String?) -> Bool {
            user.map { subscribers.contains(TextKey($0)) } ?? false
        }

        func restriction(of user: String?) -> Restriction? { records(of: user).first?.restriction }

        /// What applies to the user now and later: at any time, the strictest that has not ended.
        func records(of user: String?) -> [RestrictionRecord] {
            guard let user, var rest = restrictions[TextKey(user)] else { return [] }
            var shown: [RestrictionRecord] = []
            while let strictest = rest.max(by: { $0.rank < $1.rank }) {
                shown.append(strictest)
                rest.removeAll { $0.rank.end <= strictest.rank.end }
            }
            return shown
        }

        func bans(_ user: String?) -> Bool { restriction(of: user) == .banned }

        mutating func list(_ user: TextKey) {
            guard let listed = users, !listed.contains(user) else { return }
            users?.insert(user, at: listed.count { $0 < user })
        }

        /// Why the requester cannot use the room without joining it, if at all.
        func failure(for requester: RoomRequester) -> RoomFailure? {
            if host != nil { return .invalidState }
            if requester.role == .moderator { return nil }
            if bans(requester.user) { return .banned }
            return isPrivate && !lists(requester.user) ? .unauthorized : nil
        }

        func role(of user: String?) -> UserRole { user.flatMap { roles[TextKey($0)] } ?? .editor }

        /// Why the user cannot do what takes one of these roles, if at all.
        func failure(of user: String?, needing allowed: UserRole...) -> RoomFailure? {
            if isClosed { return .invalidState }
            if restriction(of: user) != nil { return bans(user) ? .banned : .muted }
            return allowed.contains(role(of: user)) ? nil : .unauthorized
        }

        /// The numbers of the messages after `sequence` that a user can still read.
        func readable(after sequence: UInt64) -> [UInt64] {
            (history.first..<history.last + 1).filter {
                $0 > sequence && !unreadable.containsSorted($0)
            }
        }

        func position(of user: String) -> ReadPosition {
            let read = readPositions[TextKey(user)] ?? 0
            var position = ReadPosition(user: user, readSequence: read, lastSequence: history.last)
            position.unreadableCount = history.last - read - UInt64(readable(after: read).count)
            return position
        }

        func details(for user: String?) -> RoomDetails {
            var details = RoomDetails(
                isPrivate: isPrivate, lastSequence: history.last, revision: revision,
                readSequence: user.map { readPositions[TextKey($0)] ?? 0 })
            details.isClosed = isClosed
            details.role = role(of: user)
            details.data = data
            details.isSubscribed = isSubscribed(user)
            details.restriction = restriction(of: user)
            details.restrictionDetails = records(of: user).first?.details
            details.unreadableCount = user.map { position(of: $0).unreadableCount } ?? 0
            return details
        }

        func hasSeat(_ user: TextKey) -> Bool { seats.contains { $0.user == user } }

        func hasSeat(_ client: ConnectionID, as user: String? = nil) -> Bool {
            seats.contains { $0.client == client && (user.map($0.user.text.hasSameBytes) ?? true) }
        }
    }

    /// A notification for the room's clients.
    struct Event: Sendable {
        let index: LogIndex
        let notification: ChatReply
        /// The client that caused it, which gets an answer instead.
        var cause: ConnectionID?
    }

    let id: UniqueID
    /// Ascending by index. A mirror may be removed and created again.
    var states: [State]
    /// As they were sent.
    var messages: [ChatMessage] = []
    /// The changed message after each edit or deletion.
    var revisions: [ChatMessage] = []
    var events: [Event] = []
    /// As of the newest entry.
    var messageIDs = MessageIDModel()

    /// The position in `states` of the room after an entry; nil if it did not exist then.
    func position(at index: LogIndex) -> Int? {
        let position = states.partitionPoint { $0.index > index } - 1
        return position >= 0 && states[position].exists ? position : nil
    }

    func state(at index: LogIndex) -> State? { position(at: index).map { states[$0] } }

    func hasSeat(_ client: ConnectionID, as user: String? = nil, at index: LogIndex) -> Bool {
        position(at: index).map { states[$0].hasSeat(client, as: user) } ?? false
    }

    /// The message with this number as it was after that entry, if the room kept it.
    func message(_ sequence: UInt64, at index: LogIndex) -> ChatMessage? {
        guard let position = position(at: index), sequence >= states[position].history.first,
            sequence <= states[position].history.last
        else { return nil }
        if states[position].lost.contains(where: { $0.contains(sequence) }) {
            return .lost(sequence, in: id)
        }
        let age = Int(states[position].history.last - sequence)
        return revisions[states[position].changes].last { $0.sequence == sequence }
            ?? messages[states[position].messageCount - 1 - age]
    }

    /// The events that these entries have caused, without the first entry.
    func events(in entries: ClosedRange<LogIndex>) -> ArraySlice<Event> {
        events[events.partitionPoint { $0.index > entries.lowerBound }...]
            .prefix { $0.index <= entries.upperBound }
    }

    /// The first of these entries, and those after it that changed the room.
    func changes(in entries: ClosedRange<LogIndex>) -> [LogIndex] {
        let later = states[states.partitionPoint { $0.index > entries.lowerBound }...]
        return [entries.lowerBound] + later.prefix { $0.index <= entries.upperBound }.map(\.index)
    }
}

extension RestrictionRecord {
    var rank: (strictness: UInt8, end: Int64) { (restriction.rawValue, end?.nanoseconds ?? .max) }
}

extension Array {
    /// The first position from which on `isReached` holds. Nodes rarely lag, so the end is tried
    /// first.
    func partitionPoint(_ isReached: (Element) -> Bool) -> Int {
        guard !isEmpty, isReached(self[count - 1]) else { return count }
        var low = 0
        var high = count - 1
        while low < high {
            let middle = (low + high) / 2
            if isReached(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
