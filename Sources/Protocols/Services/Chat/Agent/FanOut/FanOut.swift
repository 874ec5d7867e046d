/// Tracks which of this node's open connections receive the events of each room.
///
/// A connection is *live* in a room when it gets each message as it is applied. It is *behind* while it gets
/// the history in batches. Connections are behind after a join, and after the node has installed a snapshot,
/// which may have skipped messages. A follower that is behind gets the changes that it missed after the
/// messages, and is live only when it has both.
struct FanOut: Equatable, Sendable {
    struct Room: Equatable, Sendable {
        /// The live connections, ascending.
        var live: [ConnectionID] = []
        /// The sequence number of the last message delivered to them.
        var delivered: UInt64 = 0
        /// The revision of the last change delivered to the followers among them.
        var revision: UInt64 = 0
    }

    /// A connection that is or may become a member.
    struct Member: Equatable, Sendable {
        /// Rooms in which the connection is live or behind, ascending.
        var rooms: [UniqueID] = []
        /// Those that it has joined, rather than only watches.
        var joinedRooms: [UniqueID] = []
        /// The connection asked to join a room, so the state may hold memberships of it.
        var mayHaveMemberships = false
        /// The memberships that the node is ending because the client is idle. Meanwhile, the
        /// client may not join, leave or send.
        var expiring: [Membership] = []
        /// The client's deletions whose result it has not been told.
        var deletions: [UniqueID] = []
    }

    /// The position of a connection that is behind in a room's history.
    struct HistoryCursor: Equatable, Sendable {
        var connection: ConnectionID
        var room: UniqueID
        var next: UInt64
        /// The earliest time for the next batch. By then, the driver has reported the client's
        /// backlog.
        var notBefore = Instant.zero
        /// A follower has received the changes up to this revision.
        var revision: UInt64 = 0

        var id: Pair<UniqueID, ConnectionID> { Pair(room, connection) }
    }

    private(set) var rooms: OrderedMap<UniqueID, Room> = OrderedMap()
    var members: OrderedMap<ConnectionID, Member> = OrderedMap()
    var followers = Followers()
    /// The `expiring` memberships of `members`, by room and user.
    var expiring = ConnectionSets<Pair<UniqueID, TextKey>>()
    /// By room and connection.
    private(set) var behind = OrderedMap<Pair<UniqueID, ConnectionID>, HistoryCursor>()
    /// The same connections by room, and by room and next message.
    private var behindByRoom = ConnectionSets<UniqueID>()
    private var behindByNext = ConnectionSets<Pair<UniqueID, UInt64>>()
    /// The cursors that may get a batch, ordered by `notBefore` so that they are served
    /// round-robin.
    private var due = TimerHeap<Instant, Pair<UniqueID, ConnectionID>>()
    /// How many more history messages may be sent before the next tick.
    var budget = 0

    /// The time between two batches.
    static let batchPause = Interval.milliseconds(1)

    /// Records that a connection has asked to join a room.
    mutating func expectMembership(of connection: ConnectionID) {
        members.update(connection, default: Member()) { $0.mayHaveMemberships = true }
    }

    /// Removes a connection. Returns true if the state may hold memberships for it.
    mutating func close(_ connection: ConnectionID) -> Bool {
        followers.stopListening(connection)
        guard let member = members.removeValue(forKey: connection) else { return false }
        for room in member.rooms { unsubscribe(connection, from: room) }
        setExpiring(false, member.expiring)
        return member.mayHaveMemberships
    }

    /// Records that a client waits for the result of its deletion.
    mutating func awaitEnd(of deletion: UniqueID, for connection: ConnectionID) {
        members.update(connection, default: Member()) { $0.deletions.append(deletion) }
    }

    /// Stops waiting for the result of this deletion. Returns true if the client was waiting.
    mutating func stopAwaitingEnd(of deletion: UniqueID, _ connection: ConnectionID) -> Bool {
        members.update(connection) { client in
            guard let index = client.deletions.firstIndex(of: deletion) else { return false }
            client.deletions.remove(at: index)
            return true
        } ?? false
    }

    /// Subscribes a connection that has joined or watches. It gets the history from `next` on, the
    /// changes after `revision` if it is a follower, and then live events.
    mutating func subscribe(
        _ connection: ConnectionID, to room: UniqueID, from next: UInt64, revision: UInt64 = 0,
        _ now: Instant
    ) {
        stopDelivery(to: connection, in: room)
        members.update(connection, default: Member()) { $0.rooms.insertSorted(room) }
        wait(
            HistoryCursor(
                connection: connection, room: room, next: next, notBefore: now, revision: revision))
    }

    mutating func recordJoin(of connection: ConnectionID, to room: UniqueID) {
        members.update(connection, default: Member()) { $0.joinedRooms.insertSorted(room) }
    }

    func hasJoined(_ connection: ConnectionID, _ room: UniqueID) -> Bool {
        members.read(connection) { $0.joinedRooms.containsSorted(room) } ?? false
    }

    func isWatching(_ connection: ConnectionID, _ room: UniqueID) -> Bool {
        followers.watcher(connection, of: room) != nil
    }

    /// Unsubscribes a connection whose last user has left the room, unless it also watches it.
    mutating func endMembership(of connection: ConnectionID, in room: UniqueID) {
        guard isWatching(connection, room) else { return unsubscribe(connection, from: room) }
        members.update(connection) { $0.joinedRooms.removeSorted(room) }
        followers.removeUsers(of: connection, in: room)
    }

    /// Unsubscribes a connection that no longer watches the room, unless it has also joined it.
    mutating func endWatch(of connection: ConnectionID, in room: UniqueID) {
        guard hasJoined(connection, room) else { return unsubscribe(connection, from: room) }
        followers.setWatcher(nil, connection, of: room)
    }

    private mutating func wait(_ cursor: HistoryCursor) {
        if let old = behind[cursor.id] {
            behindByNext.set(old.connection, in: Pair(old.room, old.next), isIncluded: false)
        }
        behind[cursor.id] = cursor
        behindByRoom.set(cursor.connection, in: cursor.room, isIncluded: true)
        behindByNext.set(cursor.connection, in: Pair(cursor.room, cursor.next), isIncluded: true)
        due.schedule(cursor.id, at: cursor.notBefore)
    }

    private mutating func removeCursor(_ id: Pair<UniqueID, ConnectionID>) {
        guard let cursor = behind.removeValue(forKey: id) else { return }
        behindByRoom.set(cursor.connection, in: cursor.room, isIncluded: false)
        behindByNext.set(cursor.connection, in: Pair(cursor.room, cursor.next), isIncluded: false)
        due.cancel(id)
    }

    mutating func unsubscribe(_ connection: ConnectionID, from room: UniqueID) {
        members.update(connection) { $0.joinedRooms.removeSorted(room) }
        followers.remove(connection, from: room)
        stopDelivery(to: connection, in: room)
    }

    private mutating func stopDelivery(to connection: ConnectionID, in room: UniqueID) {
        members.update(connection) { $0.rooms.removeSorted(room) }
        removeCursor(Pair(room, connection))
        let isEmpty = rooms.update(room) { local in
            local.live.removeSorted(connection)
            return local.live.isEmpty
        }
        if isEmpty == true { rooms[room] = nil }
    }

    /// Records the delivery of a newly applied message, and returns the live connections.
    mutating func receivers(of sequence: UInt64, in room: UniqueID) -> [ConnectionID] {
        rooms.update(room) { local in
            local.delivered = sequence
            return local.live
        } ?? []
    }

    /// Records the delivery of a newly applied change, and returns the live followers.
    mutating func receivers(ofRevision revision: UInt64, in room: UniqueID) -> [ConnectionID] {
        rooms.update(room) { $0.revision = revision }
        return followers.connections(in: room).subtractingSorted(behindByRoom[room])
    }

    /// True for the cursor of a follower that has not received the changes up to `revision`.
    func lacksChanges(_ cursor: HistoryCursor, upTo revision: UInt64) -> Bool {
        cursor.revision < revision && followers.follows(cursor.connection, cursor.room)
    }

    /// Makes the connections live that were waiting for this message. They cannot rely on the
    /// history, because a mirror may drop the message immediately.
    mutating func begin(
        with sequence: UInt64, in room: UniqueID, revision: UInt64 = 0, _ now: Instant
    ) {
        for connection in behindByNext[Pair(room, sequence)] {
            guard let cursor = behind[Pair(room, connection)], !lacksChanges(cursor, upTo: revision)
            else { continue }
            advance(cursor, to: sequence, last: sequence - 1, revision: revision, now)
        }
    }

    /// The connections that are behind in a room, ascending.
    func behind(in room: UniqueID) -> [HistoryCursor] {
        guard !behind.isEmpty else { return [] }
        let lowest = Pair(room, ConnectionID(slot: 0, generation: 0))
        return behind.elements(from: lowest).prefix { $0.key.first == room }.map(\.value)
    }

    /// All subscribed connections, live or behind. They get the events that have no sequence
    /// number. `excluded` must be ascending.
    func receivers(in room: UniqueID, except excluded: [ConnectionID] = []) -> [ConnectionID] {
        let live = (rooms[room]?.live ?? []).subtractingSorted(excluded)
        let waiting = behindByRoom[room].subtractingSorted(excluded)
        // When thousands leave at once, all their events usually share one array.
        return waiting.isEmpty ? live : live + waiting
    }

    /// The rooms in which a connection is live or behind, ascending.
    var subscribedRooms: [UniqueID] {
        var all: [UniqueID] = []
        for room in (rooms.map(\.key) + behind.map(\.key.first)).sorted() where all.last != room {
            all.append(room)
        }
        return all
    }

    /// Marks every live connection as behind, because a snapshot was installed.
    mutating func fallBehind() {
        for room in subscribedRooms { fallBehind(in: room) }
    }

    /// Marks the live connections of a room as behind, because its history has skipped messages.
    mutating func fallBehind(in room: UniqueID) {
        // Messages that other connections were waiting for may be available now.
        for cursor in behind(in: room) { due.schedule(cursor.id, at: cursor.notBefore) }
        guard let local = rooms.removeValue(forKey: room) else { return }
        for connection in local.live {
            wait(
                HistoryCursor(
                    connection: connection, room: room, next: local.delivered + 1,
                    revision: local.revision))
        }
    }

    /// Forgets a deleted room.
    mutating func remove(_ room: UniqueID) {
        for connection in receivers(in: room).reversed() { unsubscribe(connection, from: room) }
    }

    /// When the next batch may be sent.
    var nextBatchAt: Instant? { due.next }

    /// Dequeues the cursor that has waited longest for a batch. `advance`, `wake` and `fallBehind`
    /// queue it again.
    mutating func nextReader(_ now: Instant) -> HistoryCursor? {
        due.popFirst(through: now).flatMap { behind[$0.id] }
    }

    /// Queues the cursors of a client that has read everything sent to it.
    mutating func wake(_ connection: ConnectionID) {
        for room in members.read(connection, { $0.rooms }) ?? [] {
            guard let cursor = behind[Pair(room, connection)] else { continue }
            due.schedule(cursor.id, at: cursor.notBefore)
        }
    }

    /// Moves the cursor to `next` after a batch. The connection becomes live at the end of the
    /// history, whose last message and revision are given.
    mutating func advance(
        _ cursor: HistoryCursor, to next: UInt64, last: UInt64, revision: UInt64 = 0, _ now: Instant
    ) {
        guard behind.contains(cursor.id) else { return }
        guard next > last, !lacksChanges(cursor, upTo: revision) else {
            var cursor = cursor
            cursor.next = next
            cursor.notBefore = now + FanOut.batchPause
            return wait(cursor)
        }
        removeCursor(cursor.id)
        if rooms[cursor.room] == nil { rooms[cursor.room] = Room() }
        rooms.update(cursor.room) { local in
            local.delivered = last
            local.revision = revision
            local.live.insertSorted(cursor.connection)
        }
    }

    func digest(into digest: inout Digest) {
        for (room, local) in rooms {
            digest.combine(room.low)
            digest.combine(local.delivered)
            for connection in local.live { digest.combine(UInt64(connection.slot)) }
        }
        digest.combine(members.count)
        for (_, cursor) in behind {
            digest.combine(UInt64(cursor.connection.slot))
            digest.combine(cursor.next)
            if cursor.revision > 0 { digest.combine(cursor.revision) }
        }
        if followers.count > 0 { digest.combine(followers.count) }
        for (_, member) in members { digest.combine(member.expiring.count) }
    }
}

extension FanOut {
    func checkInvariants(_ check: inout Invariants, clients: Clients) {
        var subscriptions = 0
        var idle = ConnectionSets<Pair<UniqueID, TextKey>>()
        for (connection, member) in members {
            check("a member's state ends with its connection", clients.isOpen(connection))
            for room in member.rooms {
                let isLive = rooms.read(room) { $0.live.containsSorted(connection) } == true
                check(
                    "a subscriber is either live or behind",
                    isLive != behind.contains(Pair(room, connection)))
                check(
                    "a subscriber has joined or watches",
                    member.joinedRooms.containsSorted(room) || isWatching(connection, room))
            }
            check(
                "a joined room is delivered",
                member.joinedRooms.allSatisfy(member.rooms.containsSorted))
            for item in member.expiring {
                idle.set(connection, in: Pair(item.room, TextKey(item.user)), isIncluded: true)
            }
            subscriptions += member.rooms.count
        }
        var live = 0
        for (_, room) in rooms {
            check("a room without live connections is forgotten", !room.live.isEmpty)
            live += room.live.count
        }
        check("an ended subscription is in no room", live + behind.count == subscriptions)
        check("exactly the expiring memberships are indexed", expiring == idle)
        checkCursors(&check)
        followers.checkInvariants(&check, members: members, clients: clients)
    }

    /// A cursor that waits for its client, for blocks or for a message is not in `due`.
    private func checkCursors(_ check: inout Invariants) {
        var byRoom = ConnectionSets<UniqueID>()
        var byNext = ConnectionSets<Pair<UniqueID, UInt64>>()
        for (id, cursor) in behind {
            check("a cursor is found by its room and connection", cursor.id == id)
            byRoom.set(cursor.connection, in: cursor.room, isIncluded: true)
            byNext.set(cursor.connection, in: Pair(cursor.room, cursor.next), isIncluded: true)
        }
        check("exactly the cursors are indexed", behindByRoom == byRoom && behindByNext == byNext)
        for id in due.ids {
            check("a batch is due when its cursor says", due.time(of: id) == behind[id]?.notBefore)
        }
    }
}
