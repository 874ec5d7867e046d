// The snapshot format of chat: a header, each room followed by its owner, then the memberships.

extension Chat {
    private enum Part: UInt8 {
        case head = 1
        case room, seat
        /// The owner of the preceding room. Rooms have owners from cluster version 11 on.
        case owner
    }

    /// The parts that are not yet written.
    public struct Parts: SnapshotParts {
        fileprivate var head: Chat?
        fileprivate var rooms: OrderedMap<UniqueID, Room>.Iterator
        fileprivate var seats: OrderedMap<Rooms.Seat, [TextKey]>.Iterator
        fileprivate var pendingOwner: String?

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            func begin(_ part: Part) { writer.item { $0.write(byte: part.rawValue) } }
            if let chat = head {
                head = nil
                begin(.head)
                writer.item { $0.write(chat.rooms.historyCursor) }
                writer.item { chat.historyLimits.write(to: &$0) }
                chat.clusters.encode(into: &writer)
            } else if let owner = pendingOwner {
                pendingOwner = nil
                begin(.owner)
                writer.item { $0.write(owner) }
            } else if let (_, room) = rooms.next() {
                begin(.room)
                room.encode(into: &writer)
                pendingOwner = room.owner
            } else if let (seat, users) = seats.next() {
                begin(.seat)
                seat.encode(users, into: &writer)
            } else {
                return false
            }
            return true
        }
    }

    /// The parts share the history blocks with the live state.
    public func makeParts() -> Parts {
        Parts(
            head: self, rooms: rooms.table.makeIterator(), seats: rooms.seats.makeIterator())
    }

    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        switch Part(rawValue: kind) {
        case .head?:
            guard rooms.table.isEmpty else { throw .malformed }
            rooms.historyCursor = try reader.stream.read()
            historyLimits = try reader.stream.read()
            clusters = try ForeignClusters(reading: &reader)
        case .room?: try rooms.readRoom(from: &reader, stamp: stamp)
        case .seat?: try rooms.readSeat(from: &reader)
        case .owner?:
            guard let (id, room) = rooms.table.last, room.owner == nil else { throw .malformed }
            rooms.setOwner(try reader.stream.string(), of: id)
        case nil: throw .malformed
        }
    }
}
