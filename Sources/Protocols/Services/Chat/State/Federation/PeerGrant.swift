/// What the token in another cluster's latest call lets it read.
///
/// Any node may receive that call, and the leader sends the room events, so the log carries it.
///
/// Before an event that the token does not cover, the host removes that cluster's guests, who then
/// rejoin the rooms that they still may read.
public struct PeerGrant: Wire {
    public var issuer: String
    public var user: String?
    public var issued: WallTime?
    public var expires: WallTime
    public var rooms: RoomVisibility

    package init(
        issuer: String, user: String?, issued: WallTime?, expires: WallTime, rooms: RoomVisibility
    ) {
        self.issuer = issuer
        self.user = user
        self.issued = issued
        self.expires = expires
        self.rooms = rooms
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: issuer, user, issued, expires, rooms)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init(issuer:user:issued:expires:rooms:))
    }
}
