/// A request to delete a room.
///
/// A cluster that may not read the room does not vote. A closed host aborts the deletion if others
/// use the room during the vote, unless a moderator asked for it. Guests lose the messages that are
/// in transit. A cluster that did not answer keeps its mirror until it is notified or a join fails.
public struct RoomDeletion: Equatable, Sendable {
    public var room: UniqueID
    /// The requesting user, who must be the room's creator.
    public var user: String
    public var connection: ConnectionID
    /// Identifies this deletion.
    public var transaction: UniqueID
    /// The other clusters that vote on it, ascending.
    public var participants: [ClusterName]
    /// See `RoomCommand.Origin.onlyIfPersonal`. `ChatCommand` encodes it.
    package var onlyIfPersonal = false

    package init(
        room: UniqueID, user: String, connection: ConnectionID, transaction: UniqueID,
        participants: [ClusterName]
    ) {
        self.room = room
        self.user = user
        self.connection = connection
        self.transaction = transaction
        self.participants = participants
    }
}

/// The decision on a deletion.
public enum DeletionVerdict: Equatable, Sendable {
    /// The room is deleted. `without` lists the clusters that did not vote in time.
    case commit(without: [ClusterName])
    /// The room stays, because this cluster voted against the deletion.
    case abort(by: ClusterName, reason: String)
}

/// A deletion that is neither committed nor aborted yet.
public struct Deletion: Equatable, Sendable {
    /// Identifies this deletion.
    public let transaction: UniqueID
    /// The requesting user.
    public let user: String
    public let requester: MemberConnection
    /// When it began.
    public let since: ClusterTime
    /// The other clusters that vote on it, ascending.
    public let participants: [ClusterName]
}

// Two-phase commit (Gray: Notes on Data Base Operating Systems). The decision is an entry in the
// host's log, so it survives a crash.
extension Rooms {
    /// The undecided deletions, ascending by room.
    public var deletions: [(room: UniqueID, deletion: Deletion)] {
        deleting.compactMap { id in
            (table.read(id) { $0.deletion } ?? nil).map { (id, $0) }
        }
    }

    /// Begins to delete a room. Without other participants, the room is deleted immediately.
    mutating func beginDeletion(
        _ request: RoomDeletion, via session: SessionID,
        _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        let requester = MemberConnection(session: session, connection: request.connection)
        guard let room = table[request.room] else { throw .roomNotFound }
        guard room.host == nil, room.deletion == nil else { throw .invalidState }
        guard TextKey(room.creator) == TextKey(request.user),
            !room.isPrivate || room.lists(request.user)
        else { throw .unauthorized }
        if let failure = room.failure(ofChangeBy: request.user) { throw Refusal(failure) }
        guard room.isPersonal || !request.onlyIfPersonal else { throw .unauthorized }
        let participants = room.isPrivate ? [] : request.participants
        entry.emit(
            .deletionBegun(
                room: request.room, transaction: request.transaction, by: requester,
                user: request.user))
        let deletion = Deletion(
            transaction: request.transaction, user: request.user, requester: requester,
            since: entry.stamp,
            participants: participants)
        table.update(request.room) {
            $0.deletion = deletion
            $0.deletesOnlyIfPersonal = request.onlyIfPersonal
        }
        trackDeletion(of: request.room)
        if participants.isEmpty {
            decideDeletion(
                of: request.room, request.transaction, .commit(without: []), &entry)
        }
        return .deletionBegun(transaction: request.transaction)
    }

    /// Commits or aborts a deletion and returns it; nil if it was already decided.
    @discardableResult
    mutating func decideDeletion(
        of id: UniqueID, _ transaction: UniqueID, _ verdict: DeletionVerdict,
        _ entry: inout AppliedEntry
    ) -> Deletion? {
        guard let room = table[id], let deletion = room.deletion,
            deletion.transaction == transaction
        else { return nil }
        table.update(id) {
            $0.deletion = nil
            $0.deletesOnlyIfPersonal = false
        }
        deleting.removeAll { $0 == id }
        switch verdict {
        case .commit(let without):
            report(.roomDeleted, in: id, user: deletion.user, &entry)
            notifyInboxes(of: id, &entry)
            let memberships = membershipCount
            remove(id)
            entry.work += (memberships - membershipCount) * Work.item + room.contentBytes >> 12
            countErasure(entry)
            entry.emit(
                .roomDeleted(
                    room: id, name: room.name, transaction: transaction,
                    requester: deletion.requester,
                    without: without))
        case .abort(let by, let reason):
            entry.emit(
                .deletionAborted(
                    room: id, transaction: transaction, requester: deletion.requester, by: by,
                    reason: reason))
        }
        return deletion
    }

    /// Removes a room with its members and history, without emitting events.
    mutating func remove(_ id: UniqueID) {
        guard let room = table.removeValue(forKey: id) else { return }
        if room.host == nil { names[TextKey(room.name)] = nil }
        if let slot = positions.removeValue(forKey: room.position) { activity.remove(slot) }
        publicPositions[room.position] = nil
        if !room.inboxUsers.isEmpty {
            deletedLists.append((room.position, room.inboxUsers.makeIterator()))
        }
        restrictionCount -= room.restrictions.count
        restrictionRecordBytes -= room.restrictionRecords?.value.byteCount ?? 0
        restrictionExpiry.cancel(id)
        countByOwner.add(-1, to: room.owner)
        keyExpiry.cancel(id)
        byteCount -= room.baseBytes + room.contentBytes
        blockSizes.replace(room.blockSizes)
        for (user, _) in room.members { byteCount -= Room.bytes(ofMember: user) }
        removeMemberships(in: id)
    }

    mutating func trackDeletion(of id: UniqueID) {
        let index = deleting.firstIndex { !($0 < id) } ?? deleting.count
        if index == deleting.count || deleting[index] != id { deleting.insert(id, at: index) }
    }
}

// MARK: - Encoding

extension Deletion: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: transaction, user, requester, since, participants)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension RoomDeletion: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: room, user, connection, transaction, participants)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension DeletionVerdict: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .commit(let without): writer.write(kind: 0, without)
        case .abort(let by, let reason): writer.write(kind: 1, by, reason)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = try reader.read(Self.commit)
        case 1: self = try reader.read(Self.abort)
        default: throw .malformed
        }
    }
}
