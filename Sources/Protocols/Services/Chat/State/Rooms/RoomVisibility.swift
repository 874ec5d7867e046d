/// The rooms that a caller's token lets it see in lists. The acting user also sees the private
/// rooms that list the user.
public struct RoomVisibility: Wire {
    /// A name, or all names with a prefix.
    public struct Pattern: Wire {
        let name: TextKey
        let isPrefix: Bool

        public static let all = Pattern("", isPrefix: true)

        public init(_ name: String, isPrefix: Bool) {
            self.name = TextKey(name)
            self.isPrefix = isPrefix
        }

        func matches(_ other: String) -> Bool {
            isPrefix
                ? other.utf8.starts(with: name.text.utf8) : other.utf8.elementsEqual(name.text.utf8)
        }

        /// The names that match and also begin with `prefix`; nil if there are none.
        func narrowed(to prefix: Pattern) -> Pattern? {
            prefix.matches(name.text) ? self : matches(prefix.name.text) ? prefix : nil
        }

        public func write(to writer: inout ByteWriter) { writer.write(fields: name.text, isPrefix) }
        public init(from reader: inout ByteReader) throws(DecodeError) {
            self.init(try reader.read(), isPrefix: try reader.read())
        }
    }

    /// The public rooms with these names.
    public var readable: [Pattern]
    /// The public and private rooms with these names.
    public var moderated: [Pattern]
    /// An inbox has only the rooms that list the user, and the visible ones that they subscribe to.
    public var isListedOnly = false

    /// By default, nothing is visible.
    public init(readable: [Pattern] = [], moderated: [Pattern] = []) {
        self.readable = readable
        self.moderated = moderated
    }

    public func includes(_ name: String, isPrivate: Bool = false) -> Bool {
        moderated.contains { $0.matches(name) }
            || !isPrivate && readable.contains { $0.matches(name) }
    }

    /// True if the room is in the lists of this acting user.
    package func includes(_ room: Room, for user: String?) -> Bool {
        includes(room.name, isPrivate: room.isPrivate) || room.lists(user)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: readable, moderated, isListedOnly)
    }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
        isListedOnly = try reader.flag()
    }
}

/// The hosted rooms that a caller may see, and those that a ban `hides`, in order of creation.
///
/// Rooms are looked up by name and by user, so the cost does not depend on the invisible ones.
package struct RoomSelection {
    /// One of the indexes of `Rooms`, if all of its rooms are visible.
    private var indexed = OrderedMap<RoomPosition, RoomActivity.Slot>()
    /// The visible rooms that `indexed` lacks.
    private var others = OrderedMap<RoomPosition, Nothing>()
    /// How many rooms were examined.
    package private(set) var cost = 0
    /// The patterns match more than `maxCost` rooms, so the selection lacks some.
    package private(set) var isTruncated = false
    private let maxCost: Int

    package var count: Int { indexed.count + others.count }

    /// With `page`, the selection may lack the rooms that are not among the first `count` after `start`.
    package init(
        _ rooms: Rooms, named name: String?, _ visibility: RoomVisibility, user: String?,
        maxCost: Int = .max, page: (start: RoomPosition, count: Int)? = nil
    ) {
        self.maxCost = maxCost
        if let name {
            guard let room = rooms.room(named: name).flatMap({ rooms.table[$0] }),
                visibility.includes(name, isPrivate: room.isPrivate) || room.lists(user)
            else { return }
            others[room.position] = Nothing()
            cost = 1
        } else if visibility.moderated.contains(.all) {
            indexed = rooms.positions
        } else {
            let readsAll = visibility.readable.contains(.all)
            if readsAll { indexed = rooms.publicPositions }
            for pattern in visibility.readable where !readsAll {
                add(matching: pattern, of: rooms) { isPrivate in !isPrivate }
            }
            for pattern in visibility.moderated {
                add(matching: pattern, of: rooms) { isPrivate in isPrivate || !readsAll }
            }
            guard let user else { return }
            var missing = page?.count ?? .max
            for position in rooms.listedRooms(of: user, from: page?.start) {
                guard missing > 0 else { break }
                cost += 1
                // A subscription makes no room visible.
                guard position != page?.start, !rooms.publicPositions.contains(position) else {
                    continue
                }
                others[position] = Nothing()
                missing -= 1
            }
        }
    }

    private mutating func add(
        matching pattern: RoomVisibility.Pattern, of rooms: Rooms, where isAdded: (Bool) -> Bool
    ) {
        for (name, id) in rooms.names.elements(from: pattern.name) {
            guard pattern.matches(name.text) else { return }
            guard cost < maxCost else {
                isTruncated = true
                return
            }
            cost += 1
            guard let (position, isPrivate) = rooms.table.read(id, { ($0.position, $0.isPrivate) }),
                isAdded(isPrivate)
            else { continue }
            others[position] = Nothing()
        }
    }

    /// Calls `body` for each room after `start`, until it returns false. Returns false if it did.
    package func forEach(after start: RoomPosition, _ body: (RoomPosition) -> Bool) -> Bool {
        var rest = others.elements(from: start)
        var other = rest.next()?.key
        for (position, _) in indexed.elements(from: start) {
            while let earlier = other, earlier < position {
                guard earlier == start || body(earlier) else { return false }
                other = rest.next()?.key
            }
            guard position == start || body(position) else { return false }
        }
        while let position = other {
            guard position == start || body(position) else { return false }
            other = rest.next()?.key
        }
        return true
    }
}
