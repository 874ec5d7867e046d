/// A request for one room by name, or for one page of a room list.
public struct RoomQuery: Wire {
    /// True for all rooms, including those of other clusters; false for those that the node administers.
    /// A lookup by name finds a room of this cluster in either case.
    public var isGlobal: Bool
    /// Only rooms with exactly this name.
    public var name: String?
    /// The `next` of the previous page; nil for the first page.
    public var after: String?
    /// The maximum number of rooms, at least 1. A page also ends when it fills a message.
    public var limit: UInt64?
    /// The acting user, whose private rooms and read positions the list includes.
    public var user: String?

    /// The defaults request the first page of all rooms.
    public init(
        isGlobal: Bool = true, name: String? = nil, after: String? = nil, limit: UInt64? = nil,
        user: String? = nil
    ) {
        self.isGlobal = isGlobal
        self.name = name
        self.after = after
        self.limit = limit
        self.user = user
    }

    public func write(to writer: inout ByteWriter) {
        // The first byte was a flag before queries had users.
        writer.write(kind: (isGlobal ? 1 : 0) | (user == nil ? 0 : 2), name, after, limit)
        if let user { writer.write(user) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let flags = try reader.byte()
        guard flags < 4 else { throw .malformed }
        self.init(
            isGlobal: flags & 1 != 0, name: try reader.read(), after: try reader.read(),
            limit: try reader.read(), user: flags & 2 == 0 ? nil : try reader.string())
    }

    /// The fields whose values are invalid, by their names in the protocol.
    public var invalidFields: [String] {
        var fields: [String] = []
        if let name, !TextRules.hasValidNameLength(name) { fields.append("name") }
        if let after, RoomCursor(after) == nil { fields.append("after") }
        if limit == 0 { fields.append("limit") }
        if let user, !TextRules.hasValidNameLength(user) { fields.append("username") }
        return fields
    }
}

/// The sort key of a hosted room in lists, which orders rooms by creation.
package typealias RoomPosition = Pair<LogIndex, UniqueID>

/// Where a page ended. A cursor is valid on every node, even after its rooms are deleted.
package struct RoomCursor: CustomStringConvertible {
    /// The last room of this cluster that was listed.
    package var hosted = RoomPosition(.zero, .minimum)
    /// The greatest id of a room of another cluster that was listed.
    package var foreign = UniqueID.minimum

    /// The cursor before the first page.
    package init() {}

    /// Parses `description`.
    package init?(_ text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 3, let index = UInt64(parts[0]), let room = UniqueID(parts[1]),
            let foreign = UniqueID(parts[2])
        else { return nil }
        hosted = RoomPosition(LogIndex(index), room)
        self.foreign = foreign
    }

    package var description: String { "\(hosted.first.rawValue).\(hosted.second).\(foreign)" }
}
