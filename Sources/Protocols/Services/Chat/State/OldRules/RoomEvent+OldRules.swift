// Says which old rule suppresses which kind of event.

extension RoomEvent {
    /// While it holds, this event is not emitted: replicas compare a digest of their events. Nil for
    /// the events that are as old as their commands.
    var silencingRule: OldRule? {
        switch self {
        case .markedRead: .silentReadPositions
        case .notice: .silentRoomUpdates
        case .inboxesChanged: .silentInboxes
        case .message, .member, .deletionBegun, .roomDeleted, .deletionAborted, .foreignJoin,
            .guestLeft, .historyJumped, .messageChanged, .userRemoved, .restricted:
            nil
        }
    }
}
