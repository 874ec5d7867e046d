/// The sums over the rooms of a user's live inbox.
public struct InboxTotals: Wire {
    public var badgeCount: UInt64 = 0
    /// Includes deleted and dropped messages.
    public var unreadCount: UInt64 = 0
    /// The query's issuer has revoked the user.
    public var isRevoked = false

    public init() {}

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: badgeCount, unreadCount, isRevoked)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        badgeCount = try reader.read()
        unreadCount = try reader.read()
        isRevoked = try reader.read()
    }
}

// The totals are not stored, because every message would then pay for each subscriber.
extension Rooms {
    /// Counting a room's unread messages takes as long as sorting this many rooms.
    static let badgeCost = 2

    /// Reads no message, and takes time linear in the user's own rooms.
    func badge(
        _ prefix: String, _ visibility: RoomVisibility, of user: String?, examined: inout Int
    ) -> RoomAnswer {
        let prefix = RoomVisibility.Pattern(prefix, isPrefix: true)
        guard let user, visibility.isListedOnly,
            let candidates = candidates(prefix, visibility, of: user)
        else {
            examined += min(table.count, Self.maxInboxRooms)
            return .failed(.invalidRequest)
        }
        examined += Self.badgeCost * candidates.count
        var totals = InboxTotals()
        let reader = TextKey(user)
        for candidate in candidates {
            guard let position = table.read(candidate.room, { $0.readPosition(of: user) }),
                position.readSequence < position.lastSequence,
                isInInbox(candidate, prefix, visibility, of: reader)
            else { continue }
            let unread = position.lastSequence - position.readSequence
            totals.unreadCount += unread
            totals.badgeCount += unread - min(position.unreadableCount, unread)
        }
        return .badge(totals)
    }
}
