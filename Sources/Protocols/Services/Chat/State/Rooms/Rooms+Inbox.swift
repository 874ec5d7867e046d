/// A room in a user's inbox.
public struct InboxEntry: Wire {
    public var room: RoomInfo
    /// Nil if the history is empty.
    public var lastMessage: ChatMessage?
    /// The newest message that is neither deleted nor lost.
    public var lastReadableMessage: ChatMessage?
    /// An inbox is in descending order of these bytes.
    public var sortKey: String

    public init(room: RoomInfo, lastMessage: ChatMessage?, sortKey: String = "") {
        self.room = room
        self.lastMessage = lastMessage
        lastReadableMessage = lastMessage
        self.sortKey = sortKey
    }

    public var lastReadableDiffers: Bool { lastReadableMessage?.sequence != lastMessage?.sequence }

    /// An upper bound of its size in JSON.
    package var byteCount: Int {
        let readable = lastReadableDiffers ? lastReadableMessage.map(HistoryPage.size) : nil
        let messages = (lastMessage.map(HistoryPage.size) ?? 0) + (readable ?? 0)
        return 640 + 2 * (room.creation.name.utf8.count + room.creation.creator.utf8.count)
            + 2 * room.creation.description.utf8.count + (room.details.data?.count ?? 0)
            + messages
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: room, lastMessage, sortKey, lastReadableDiffers)
        if lastReadableDiffers { lastReadableMessage.write(to: &writer) }
    }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
        if try reader.flag() { lastReadableMessage = try reader.read() }
    }
}

/// The sort key of a room in an inbox, and the cursor of a page that ends with that room.
///
/// The room with the newest message is first. Rooms without messages are last, the newest first.
package struct InboxPosition: Comparable, CustomStringConvertible {
    /// The time of the last message; -1 without one.
    private let nanoseconds: Int64
    fileprivate let creationIndex: UInt64
    let room: UniqueID

    package init(_ room: UniqueID, _ creationIndex: LogIndex, lastMessageAt: ClusterTime?) {
        nanoseconds = lastMessageAt?.nanoseconds ?? -1
        self.creationIndex = creationIndex.rawValue
        self.room = room
    }

    /// Parses `description`.
    package init?(_ text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 3, let time = Int64(parts[0]), let index = UInt64(parts[1]),
            let id = UniqueID(parts[2])
        else { return nil }
        nanoseconds = time
        creationIndex = index
        room = id
    }

    package var description: String { "\(nanoseconds).\(creationIndex).\(room)" }

    /// Has a fixed length, so that clients can compare it as a string.
    package var sortKey: String {
        UniqueID(high: UInt64(nanoseconds + 1), low: creationIndex).description + room.description
    }

    package static func < (a: InboxPosition, b: InboxPosition) -> Bool {
        if a.nanoseconds != b.nanoseconds { return a.nanoseconds > b.nanoseconds }
        return (a.creationIndex, a.room) > (b.creationIndex, b.room)
    }
}

extension [InboxPosition] {
    /// The first `count` positions after `start`, in order. It sorts only those that may be among
    /// them: about 400 of 3,000 for the first 50.
    func first(_ count: Int, after start: InboxPosition?) -> [InboxPosition] {
        var kept: [InboxPosition] = []
        var bound: InboxPosition?
        // Newer rooms tend to have newer messages, so they narrow the bound sooner.
        for position in reversed() {
            if let bound, bound < position { continue }
            if let start, !(start < position) { continue }
            kept.append(position)
            guard kept.count == 2 * count else { continue }
            kept.sort()
            kept.removeLast(count)
            bound = kept.last
        }
        kept.sort()
        return Array(kept.prefix(count))
    }
}

extension Room {
    /// It lacks a message while that is evicted.
    package func inboxEntry(of user: String?, admin: NodeID) -> InboxEntry {
        var entry = InboxEntry(
            room: info(for: user, admin: admin),
            lastMessage: Array(history.lazyMessages([history.lastSequence])).first,
            sortKey: InboxPosition(id, creationIndex, lastMessageAt: history.lastStamp).sortKey)
        if case let readable = history.lastReadableSequence, readable != history.lastSequence {
            entry.lastReadableMessage = readable.flatMap { Array(history.lazyMessages([$0])).first }
        }
        return entry
    }
}

// Each request compares the times of its rooms. With a sorted index for each user, a message would
// have to update all users of its room.
extension Rooms {
    /// An inbox is refused if it would have to examine more rooms.
    package static let maxInboxRooms = 20_000

    func inbox(
        _ prefix: String, _ paging: Paging, _ visibility: RoomVisibility, of user: String?,
        examined: inout Int, admin: (NodeID) -> NodeID
    ) -> RoomAnswer {
        guard let page = inboxPage(prefix, paging, visibility, of: user) else {
            examined += min(table.count, Self.maxInboxRooms)
            return .failed(.invalidRequest)
        }
        examined += page.examined
        var entries = [InboxEntry]()
        var bytes = 0
        for position in page.positions {
            guard bytes < HistoryPage.maximumBytes, let room = table[position.room] else { break }
            let entry = room.inboxEntry(of: user, admin: admin(room.admin))
            entries.append(entry)
            bytes += entry.byteCount
        }
        let hasMore = page.hasMore || entries.count < page.positions.count
        return .inbox(entries, next: hasMore ? page.positions[entries.count - 1].description : nil)
    }

    /// Nil if the cursor is invalid, or there are too many rooms.
    func inboxPage(
        _ prefix: String, _ paging: Paging, _ visibility: RoomVisibility, of user: String?
    ) -> (positions: [InboxPosition], hasMore: Bool, examined: Int)? {
        let prefix = RoomVisibility.Pattern(prefix, isPrefix: true)
        var start = paging.after.flatMap { InboxPosition($0) }
        guard start != nil || paging.after == nil,
            let candidates = candidates(prefix, visibility, of: user)
        else { return nil }
        let reader = user.map { TextKey($0) }
        let limit = min(max(paging.limit, 0), ChatQuery.maximumScatteredItems)
        var page: [InboxPosition] = []
        func isIncluded(_ position: InboxPosition) -> Bool {
            isInInbox(position, prefix, visibility, of: reader)
        }
        // The first round fills the page, unless it has candidates that are not included.
        var count = limit + 1
        while true {
            let round = candidates.first(count, after: start)
            for position in round where position != page.last && isIncluded(position) {
                guard page.count < limit else { return (page, true, candidates.count) }
                page.append(position)
            }
            guard round.count == count else { return (page, false, candidates.count) }
            start = round.last
            count *= 8
        }
    }

    @inline(__always)  // A badge calls it for each room.
    func isInInbox(
        _ candidate: InboxPosition, _ prefix: RoomVisibility.Pattern, _ visibility: RoomVisibility,
        of user: TextKey?
    ) -> Bool {
        // Passing a room to a function would copy it, so this reads single fields.
        let fields = table.read(candidate.room) {
            (name: $0.name, index: $0.creationIndex, isPrivate: $0.isPrivate, users: $0.inboxUsers)
        }
        // The candidate may be a deleted room whose ID a repeated creation has used again.
        guard let room = fields, room.index.rawValue == candidate.creationIndex,
            prefix.matches(room.name)
        else { return false }
        let isListed = user.map { room.users.contains($0) } == true
        guard isListed || !visibility.isListedOnly else { return false }
        if room.isPrivate { return isListed || visibility.includes(room.name, isPrivate: true) }
        return visibility.includes(room.name)
            && !hides(candidate.room, from: user?.text, visibility)
    }

    /// An upper bound for the number of `candidates`, without looking at them.
    func maxCandidates(_ visibility: RoomVisibility, of user: String?) -> Int {
        let listed = user.map { listedRoomCount(of: $0) } ?? Self.maxInboxRooms
        if visibility.isListedOnly { return min(listed, Self.maxInboxRooms) }
        guard visibility.moderated.isEmpty,
            visibility.readable.isEmpty || visibility.readable.contains(.all)
        else { return Self.maxInboxRooms }
        return min(
            listed + (visibility.readable.isEmpty ? 0 : publicPositions.count), Self.maxInboxRooms)
    }

    /// Includes all rooms of the inbox, some perhaps twice. They are looked up by user and by
    /// permission, or if that finds too many, by prefix alone.
    func candidates(
        _ prefix: RoomVisibility.Pattern, _ visibility: RoomVisibility, of user: String?
    ) -> [InboxPosition]? {
        var found: [InboxPosition] = []
        var hasRoom: Bool { found.count <= Self.maxInboxRooms }
        @inline(__always)
        func add(_ room: RoomPosition, _ slot: RoomActivity.Slot) {
            found.append(InboxPosition(room.second, room.first, lastMessageAt: activity[slot]))
        }
        func add(matching pattern: RoomVisibility.Pattern) {
            for (name, id) in names.elements(from: pattern.name) {
                guard hasRoom, pattern.matches(name.text) else { return }
                let position = table.read(id) {
                    InboxPosition(id, $0.creationIndex, lastMessageAt: $0.history.lastStamp)
                }
                if let position { found.append(position) }
            }
        }
        let readable = visibility.isListedOnly ? [] : visibility.readable
        var patterns = visibility.isListedOnly ? [] : visibility.moderated
        if !patterns.contains(where: { $0.narrowed(to: prefix) == prefix }) {
            if let user {
                // Counting the user's rooms is faster than comparing the name in each key.
                let count = listedRoomCount(of: user)
                let lowest = Pair(TextKey(user), RoomPosition(.zero, .minimum))
                found.reserveCapacity(min(count, Self.maxInboxRooms + 1))
                for (key, slot) in roomsByUser.elements(from: lowest).prefix(count) {
                    guard hasRoom else { break }
                    // The patterns find the subscribed rooms, which must not count twice.
                    if !readable.isEmpty, publicPositions.contains(key.second) { continue }
                    add(key.second, slot)
                }
            }
            if readable.contains(.all) {
                for (position, slot) in publicPositions {
                    guard hasRoom else { break }
                    add(position, slot)
                }
            } else {
                patterns += readable
            }
            for case let pattern? in patterns.map({ $0.narrowed(to: prefix) }) {
                add(matching: pattern)
            }
            if hasRoom { return found }
        }
        found = []
        add(matching: prefix)
        return hasRoom ? found : nil
    }
}
