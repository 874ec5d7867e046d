/// A list of a room's users that only moderators may read.
public enum Roster: UInt8, WireCase, CaseIterable {
    /// In a private room, these are the listed users.
    case subscribers
    /// The muted and the banned users.
    case restricted
    /// The users who have a read position.
    case readers
}

/// A user on a `Roster`.
public struct RosterEntry: Wire {
    public var position: ReadPosition
    public var restriction: Restriction?

    public init(position: ReadPosition, restriction: Restriction?) {
        self.position = position
        self.restriction = restriction
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: position, restriction) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
