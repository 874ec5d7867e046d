// Reports changes to the other services.
extension Rooms {
    /// `sequence` is that of the message that the change is about, if any. `initiator` made the change,
    /// and is not `user`.
    @inline(__always)
    func report(
        _ kind: RoomChange.Kind, in id: UniqueID, user: @autoclosure () -> String,
        sequence: UInt64? = nil,
        by initiator: String? = nil, _ entry: inout AppliedEntry
    ) {
        entry.report(kind) {
            table.read(id) { room in
                var change = RoomChange(
                    kind: kind, room: id, roomName: room.name, user: user(),
                    sequence: sequence ?? room.history.lastSequence, revision: room.history.revision
                )
                change.changedBy = initiator
                return change
            }
        }
    }

    /// `moderator` is nil for a restriction that has ended by itself.
    func report(
        _ kind: RoomChange.Kind, _ record: RestrictionRecord, of user: String, in id: UniqueID,
        by moderator: String?, at: WallTime, _ entry: inout AppliedEntry
    ) {
        let known = entry.roomChanges.count
        report(kind, in: id, user: user, by: moderator, &entry)
        guard entry.roomChanges.count > known else { return }
        entry.roomChanges[known].restriction = RestrictionChange(
            name: record.restriction.name, at: at, until: record.details?.until,
            reason: record.details?.reason ?? "")
    }

    /// Adds the name and position of its room to a change that another service has reported.
    package func describeRoom(of change: inout RoomChange) {
        let found = table.read(change.room) {
            ($0.name, $0.history.lastSequence, $0.history.revision)
        }
        if let found { (change.roomName, change.sequence, change.revision) = found }
    }
}
