// The snapshot format of rooms, their histories and their memberships, and the shift of sequence
// numbers after a restore. Reading throws `malformed` for items that are out of order or inconsistent.
// Reading inserts rooms and memberships. The shift changes histories, message keys and outboxes.
extension Rooms {
    /// Reads the next room.
    mutating func readRoom(
        from reader: inout SnapshotReader, stamp: ClusterTime
    ) throws(DecodeError) {
        let room = try Room(reading: &reader, stamp: stamp)
        if let last = table.last, last.key >= room.id { throw .malformed }
        guard room.host != nil || self.room(named: room.name) == nil else { throw .malformed }
        insert(room)
    }

    /// Reads the users of the next connection in a room. The room must already be restored.
    mutating func readMemberships(from reader: inout SnapshotReader) throws(DecodeError) {
        let key = MembershipKey(try reader.stream.read(), try reader.stream.read())
        if let last = usersByKey.last, !(last.key < key) { throw .malformed }
        guard table.contains(key.room) else { throw .malformed }
        let total = try reader.count()
        guard total > 0 else { throw .malformed }
        var last: TextKey?
        for _ in 0..<total {
            let user = TextKey(try reader.stream.string())
            if let last, !(last < user) { throw .malformed }
            self.addMembership(user, at: key)
            last = user
        }
    }
}

extension Chat {
    /// Adds `step` to the sequence numbers of all rooms hosted here.
    package mutating func shiftSequences(by step: UInt64) {
        for (id, room) in rooms.table where room.host == nil {
            rooms.table.update(id) { room in
                room.history.shiftSequences(by: step)
                room.keys.shiftSequences(by: step)
            }
        }
        for (cluster, _) in clusters.table {
            clusters.table.update(cluster) { $0.outbox.shiftSequences(by: step) }
        }
    }
}

extension Rooms.MembershipKey {
    func encode(_ users: [TextKey], into writer: inout SnapshotWriter) {
        writer.item { $0.write(fields: member, room, users.map(\.text)) }
    }
}

/// Writes a room in short steps, because its history and its message keys can take megabytes.
struct RoomEncoder: Sendable {
    private var historyBlocks: ArraySlice<HistoryBlock>
    /// Precedes the keys. Nil once it is written.
    private var keysHeader: (count: Int, sweepAt: ClusterTime?)?
    private let keys: MessageKeys
    private var keyBlocks: Range<Int>

    /// Writes the room's own fields.
    init(beginning room: Room, in writer: inout SnapshotWriter) {
        room.encodeHeader(into: &writer)
        historyBlocks = room.history.blocks[...]
        keysHeader = (room.keys.count, room.sweepAt)
        keys = room.keys
        keyBlocks = room.keys.blockIndices
    }

    /// Returns false if nothing is left.
    mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
        if let block = historyBlocks.popFirst() {
            block.encode(into: &writer)
        } else if let (count, sweepAt) = keysHeader.take() {
            writer.item { stream in
                stream.write(count: count)
                sweepAt.write(to: &stream)
            }
        } else if let block = keyBlocks.popFirst() {
            writer.item { stream in
                keys.forEach(inBlock: block) { message, user, id in
                    stream.write(
                        fields: user, id, message.id, message.sequence, message.at, message.stamp)
                }
            }
        } else {
            return false
        }
        return true
    }
}

extension Room {
    fileprivate func encodeHeader(into writer: inout SnapshotWriter) {
        writer.item { stream in
            stream.write(
                fields: id, name, creator, description, admin, createdAt, creationIndex.rawValue,
                host)
            stream.write(fields: deletion, prepared)
            encodeRemoteMembers(into: &stream)
            stream.write(count: history.blocks.count)
            stream.write(history.firstSequence)
        }
    }

    fileprivate init(reading reader: inout SnapshotReader, stamp: ClusterTime) throws(DecodeError) {
        let creation = RoomCreation(
            id: try reader.stream.uniqueID(), name: try reader.stream.string(),
            creator: try reader.stream.string(), description: try reader.stream.string(),
            admin: try reader.stream.read(), at: try reader.stream.read())
        self.init(
            creation, creationIndex: LogIndex(try reader.stream.number()),
            host: try reader.stream.read())
        deletion = try reader.stream.read()
        prepared = try reader.stream.read()
        try readRemoteMembers(from: &reader.stream)
        history = try History(reading: &reader, stamp: stamp)
        guard host == nil || history.blockSizes.stored == 0 else { throw .malformed }
        let total = try reader.count()
        sweepAt = try reader.stream.read()
        guard total == 0 || sweepAt != nil else { throw .malformed }
        var last = (sequence: 0 as UInt64, stamp: ClusterTime.zero)
        for _ in 0..<total {
            let user = try TextSlice(from: &reader.stream)
            let id = try TextSlice(from: &reader.stream)
            let lookup = keys.find(user: user, clientMessageID: id)
            let message = KeyedMessage(
                id: try reader.stream.uniqueID(), sequence: try reader.stream.number(),
                at: try reader.stream.read(), stamp: try reader.stream.read())
            guard message.sequence > last.sequence, message.sequence <= history.lastSequence,
                message.stamp >= last.stamp, message.stamp <= stamp, lookup.message == nil
            else { throw .malformed }
            keys.insert(message, user: user, clientMessageID: id, after: lookup, limit: .max)
            last = (message.sequence, message.stamp)
        }
        guard keys.count == total else { throw .malformed }
    }
}

extension Room {
    /// Writes a mirror's members that have no local connection. The others are restored from the
    /// memberships.
    private func encodeRemoteMembers(into writer: inout ByteWriter) {
        guard host != nil else { return }
        writer.write(hostLastSequence)
        let remote = members.filter { $0.value <= 0 }
        writer.write(count: remote.count)
        for (user, connectionCount) in remote {
            writer.write(user.text)
            writer.write(connectionCount == Room.leaving)
        }
    }

    private mutating func readRemoteMembers(
        from reader: inout ByteReader
    ) throws(DecodeError) {
        guard host != nil else { return }
        hostLastSequence = try reader.number()
        guard hostLastSequence <= Rooms.validSequences.upperBound else { throw .malformed }
        for _ in 0..<(try reader.count(limit: reader.remaining)) {
            let user = TextKey(try reader.string())
            if let last = members.last, !(last.key < user) { throw .malformed }
            members[user] = try reader.flag() ? Room.leaving : 0
        }
    }
}

extension History {
    fileprivate init(
        reading reader: inout SnapshotReader, stamp: ClusterTime
    ) throws(DecodeError) {
        let total = try reader.count()
        var next = try reader.stream.number()
        guard next > 0, next <= .max >> 1 else { throw .malformed }
        self.init(after: next - 1)
        var first = ClusterTime.zero
        var last = ClusterTime.zero
        for _ in 0..<total {
            let block = try HistoryBlock(firstSequence: next, reading: &reader)
            // The halves of a split block begin at the same time.
            guard last <= block.firstStamp || first == block.firstStamp, last <= block.lastStamp,
                block.lastStamp <= stamp
            else { throw .malformed }
            first = block.firstStamp
            last = block.lastStamp
            try append(block)
            next = block.endSequence
        }
    }
}
