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

    /// Adds the name and position of its room to a change that another service has reported.
    package func describeRoom(of change: inout RoomChange) {
        let found = table.read(change.room) {
            ($0.name, $0.history.lastSequence, $0.history.revision)
        }
        if let found { (change.roomName, change.sequence, change.revision) = found }
    }
}
