/// The parts of a room that an update replaces. Its name stays, because permissions depend on it.
public struct RoomEdit: Wire {
    /// Nil keeps the description.
    public var description: String?
    public var data: MessageEdit.DataEdit

    public init(description: String? = nil, data: MessageEdit.DataEdit = .keep) {
        self.description = description
        self.data = data
    }

    /// Such an edit is possible while the cluster is full.
    var onlyRemoves: Bool { description?.isEmpty != false && data.applied(to: nil) == nil }

    public func write(to writer: inout ByteWriter) {
        MessageEdit(content: description, data: data).write(to: &writer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let edit = try MessageEdit(from: &reader)
        self.init(description: edit.content, data: edit.data)
    }
}

/// A change to a room itself, as the clients that follow it are told.
public enum RoomNotice: Writable {
    /// The room's current values, after one of them has changed.
    case changed(description: String, data: [UInt8]?, isClosed: Bool, by: String?)
    /// A user has this role now, or is removed if it is nil. Without a user, the changes are unknown.
    case users(user: String?, role: UserRole?, by: String?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .changed(let description, let data, let isClosed, let initiator):
            writer.write(kind: 1, description, data, isClosed, initiator)
        case .users(let user, let role, let initiator): writer.write(kind: 2, user, role, initiator)
        }
    }
}

extension Room {
    /// The values that a moderator can change.
    package func notice(by initiator: String?) -> RoomNotice {
        .changed(description: description, data: data, isClosed: isClosed, by: initiator)
    }
}

extension Rooms {
    /// Changes what `Room.notice` has, and keeps the size up to date.
    mutating func describe(_ id: UniqueID, _ change: (inout Room) -> Void) {
        let growth = table.update(id) { room in
            let before = room.baseBytes
            change(&room)
            return room.baseBytes - before
        }
        byteCount += growth ?? 0
    }

    /// Like `describe`, and notifies clients and sources unless the room stays as it was.
    mutating func update(
        _ id: UniqueID, as kind: RoomChange.Kind, by initiator: String, _ entry: inout AppliedEntry,
        _ change: (inout Room) -> Void
    ) {
        let old = table.read(id) { $0.notice(by: initiator) }
        describe(id, change)
        // Unlike `==`, the encoding distinguishes descriptions that only look the same.
        guard let new = table.read(id, { $0.notice(by: initiator) }),
            new.encoded() != old?.encoded()
        else { return }
        entry.emit(.notice(room: id, new))
        report(kind, in: id, user: initiator, &entry)
    }

    /// Notifies clients and sources that a user has this role now, or is removed.
    func announce(
        _ role: UserRole?, of user: String, in id: UniqueID, by initiator: String,
        _ entry: inout AppliedEntry
    ) {
        entry.emit(.notice(room: id, .users(user: user, role: role, by: initiator)))
        let isNamed = !entry.replays(.anonymousChanges) && TextKey(initiator) != TextKey(user)
        report(.users, in: id, user: user, by: isNamed ? initiator : nil, &entry)
    }

    /// For a change that has no other event, or after which the room's list is gone.
    func notifyInboxes(of id: UniqueID, _ entry: inout AppliedEntry) {
        guard let users = table.read(id, { $0.inboxUsers }), !users.isEmpty || isPrivate(id) else {
            return
        }
        entry.emit(.inboxesChanged(room: id, users: users))
    }
}
