// The snapshot format of chat: a header, each room followed by its owner and its
// `RoomSupplement`, then the memberships.

extension Chat {
    private enum Part: UInt8 {
        case header = 1
        case room
        case memberships
        /// The owner of the preceding room. Rooms have owners from cluster version 11 on.
        case owner
        /// Follows the header, unless it is 0. The numbers in between are `RoomSupplement`'s.
        case erasureCount = 10
        /// Follows the count, unless it is 0.
        case lastErasure
    }

    /// The parts that are not yet written.
    public struct Parts: SnapshotParts {
        fileprivate var header: Chat?
        fileprivate var rooms: OrderedMap<UniqueID, Room>.Iterator
        fileprivate var usersByKey: OrderedMap<Rooms.MembershipKey, [TextKey]>.Iterator
        fileprivate var room: RoomEncoder?
        fileprivate var pendingOwner: String?
        fileprivate var supplement: RoomSupplement?

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            func begin(_ part: Part) { writer.item { $0.write(byte: part.rawValue) } }
            if let chat = header {
                header = nil
                begin(.header)
                writer.item { $0.write(chat.rooms.historyCursor) }
                writer.item { chat.historyLimits.write(to: &$0) }
                chat.clusters.encode(into: &writer)
                guard chat.rooms.erasureCount > 0 else { return true }
                begin(.erasureCount)
                writer.item { $0.write(chat.rooms.erasureCount) }
                guard chat.rooms.lastErasure > .zero else { return true }
                writer.item { $0.write(kind: Part.lastErasure.rawValue, chat.rooms.lastErasure) }
            } else if room?.writeNext(to: &writer) == true {
                return true
            } else if let owner = pendingOwner {
                pendingOwner = nil
                begin(.owner)
                writer.item { $0.write(owner) }
            } else if supplement?.writeNext(to: &writer) == true {
                return true
            } else if let (_, room) = rooms.next() {
                begin(.room)
                self.room = RoomEncoder(beginning: room, in: &writer)
                pendingOwner = room.owner
                supplement = RoomSupplement(room)
            } else if let (key, users) = usersByKey.next() {
                begin(.memberships)
                key.encode(users, into: &writer)
            } else {
                return false
            }
            return true
        }
    }

    /// The parts share the history blocks with the live state.
    public func makeParts() -> Parts {
        Parts(
            header: self, rooms: rooms.table.makeIterator(),
            usersByKey: rooms.usersByKey.makeIterator())
    }

    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        switch Part(rawValue: kind) {
        case .header?:
            guard rooms.table.isEmpty else { throw .malformed }
            rooms.historyCursor = try reader.stream.read()
            historyLimits = try reader.stream.read()
            clusters = try ForeignClusters(reading: &reader)
        case .erasureCount?:
            let count = try reader.stream.number()
            guard count > 0, rooms.erasureCount == 0, rooms.table.isEmpty else { throw .malformed }
            rooms.erasureCount = count
        case .lastErasure?:
            guard rooms.erasureCount > 0, rooms.lastErasure == .zero, rooms.table.isEmpty else {
                throw .malformed
            }
            rooms.lastErasure = try reader.stream.read()
            guard rooms.lastErasure > .zero else { throw .malformed }
        case .room?: try rooms.readRoom(from: &reader, stamp: stamp)
        case .memberships?: try rooms.readMemberships(from: &reader)
        case .owner?:
            guard let (id, room) = rooms.table.last, room.owner == nil else { throw .malformed }
            rooms.setOwner(try reader.stream.string(), of: id)
        case nil:
            guard let part = RoomSupplement.Part(rawValue: kind) else { throw .malformed }
            try rooms.restore(part, from: &reader.stream)
        }
    }
}
