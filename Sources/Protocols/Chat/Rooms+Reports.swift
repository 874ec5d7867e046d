// Reports changes to the other services.
extension Rooms {
    /// For a change that is not about one message.
    func report(
        _ kind: RoomChange.Kind, in id: UniqueID, user: String, _ entry: inout AppliedEntry
    ) {
        entry.report(kind) {
            table.read(id) { $0.change(kind, user: user, sequence: $0.history.lastSequence) }
        }
    }

    @inline(__always)
    func report(
        _ kind: RoomChange.Kind, of message: ChatMessage, in id: UniqueID,
        _ entry: inout AppliedEntry
    ) {
        entry.report(kind) {
            table.read(id) { $0.change(kind, user: message.user, sequence: message.sequence) }
        }
    }
}

extension Room {
    fileprivate func change(_ kind: RoomChange.Kind, user: String, sequence: UInt64) -> RoomChange {
        RoomChange(
            kind: kind, room: id, roomName: name, user: user, sequence: sequence,
            revision: history.revision)
    }
}
