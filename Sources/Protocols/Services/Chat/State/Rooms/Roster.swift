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
    /// The restriction in force, and the mute that follows it, if any.
    public var restrictions: [RestrictionRecord]
    /// The query's issuer has revoked the user.
    public var isRevoked: Bool

    public init(position: ReadPosition, restrictions: [RestrictionRecord], isRevoked: Bool) {
        self.position = position
        self.restrictions = restrictions
        self.isRevoked = isRevoked
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: position, restrictions, isRevoked)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
