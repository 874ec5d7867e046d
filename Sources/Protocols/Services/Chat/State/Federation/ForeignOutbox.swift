/// A call queued for another cluster.
public enum OutboxItem: Equatable, Sendable {
    /// A local user joins a room of that cluster. `requester` is the client that waits for the
    /// answer.
    case join(room: UniqueID, user: String, requester: MemberConnection?)
    /// A local user left a room of that cluster.
    case leave(room: UniqueID, user: String, reason: LeaveReason)
    /// A message in the history of a room hosted here.
    case message(room: UniqueID, sequence: UInt64)
    /// A user joined a room hosted here, or left it.
    case memberEvent(room: UniqueID, MemberEvent)
    /// A room was deleted.
    case commitDeletion(room: UniqueID, transaction: UniqueID, name: String)
    /// A deletion was aborted.
    case rollbackDeletion(room: UniqueID, transaction: UniqueID)

    var isJoin: Bool { if case .join = self { true } else { false } }

    var byteCount: Int {
        switch self {
        case .join(_, let user, _), .leave(_, let user, _): 128 + user.utf8.count
        case .message: 64
        case .memberEvent(_, let event): 128 + event.user.utf8.count
        case .commitDeletion(_, _, let name): 112 + name.utf8.count
        case .rollbackDeletion: 96
        }
    }
}

/// The calls queued for another cluster, kept in order until it confirms them.
///
/// Numbers increase and are never reused, so the receiver can detect duplicates.
///
/// It is replicated, and only the leader sends it. If each node called for its own clients, a join
/// and a leave could be reordered, and the user would stay in the room forever.
///
/// A join is sent only from the head of the outbox. From then until its response, the room's events
/// are refused, because the response could be older than they are. Refusing them earlier could
/// deadlock two clusters. A cluster that rejoins a room must not get the events that were queued
/// during its previous membership.
///
/// Clients' messages bypass the outbox, because the host orders them and the client waits for the
/// response. So do edits and deletions, which an outage would drop from it: heartbeats report each
/// room's revision instead, and a mirror that is behind joins again.
public struct ForeignOutbox: Equatable, Sendable {
    /// The items by number.
    public private(set) var items = OrderedMap<UInt64, OutboxItem>()
    /// The number of the newest item, even if it has been removed.
    public private(set) var lastNumber: UInt64 = 0
    /// Estimated memory use.
    public private(set) var byteCount = 0
    /// The number of queued joins for each room and user.
    private var joins = OrderedMap<Pair<UniqueID, TextKey>, Int>()

    init() {}

    /// True while a join of the user to the room has no answer.
    func isJoining(_ user: String, _ room: UniqueID) -> Bool {
        joins.contains(Pair(room, TextKey(user)))
    }

    /// True if such a join is queued behind the first item.
    func hasUnsentJoin(_ user: String, _ room: UniqueID) -> Bool {
        let count = joins[Pair(room, TextKey(user))] ?? 0
        guard case .join(room, let first, _)? = items.first?.value, TextKey(first) == TextKey(user)
        else { return count > 0 }
        return count > 1
    }

    /// The number of the newest item, if it equals `item`.
    package func lastNumber(of item: OutboxItem) -> UInt64? {
        items[lastNumber] == item ? lastNumber : nil
    }

    mutating func push(_ item: OutboxItem) {
        lastNumber += 1
        insert(item, at: lastNumber)
    }

    private mutating func insert(_ item: OutboxItem, at number: UInt64) {
        items[number] = item
        byteCount += item.byteCount
        if case .join(let room, let user, _) = item {
            joins.update(Pair(room, TextKey(user)), default: 0) { $0 += 1 }
        }
    }

    @discardableResult
    mutating func remove(_ number: UInt64) -> OutboxItem? {
        guard let item = items.removeValue(forKey: number) else { return nil }
        byteCount -= item.byteCount
        if case .join(let room, let user, _) = item {
            let key = Pair(room, TextKey(user))
            joins[key] = joins[key].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
        return item
    }

    @discardableResult
    mutating func removeAll(where shouldRemove: (UInt64, OutboxItem) -> Bool) -> [OutboxItem] {
        items.filter { shouldRemove($0.key, $0.value) }.compactMap { remove($0.key) }
    }

    /// Detaches the waiting clients from the joins that satisfy `shouldForget`.
    mutating func clearRequesters(where shouldForget: (UniqueID, String, MemberConnection) -> Bool)
    {
        guard !joins.isEmpty else { return }
        for (number, item) in items {
            guard case .join(let room, let user, let requester?) = item,
                shouldForget(room, user, requester)
            else { continue }
            items[number] = .join(room: room, user: user, requester: nil)
        }
    }

    /// Shifts the sequence numbers of queued messages to match the renumbered histories.
    mutating func shiftSequences(by step: UInt64) {
        for (number, item) in items {
            guard case .message(let room, let sequence) = item else { continue }
            items[number] = .message(room: room, sequence: sequence + step)
        }
    }

    // MARK: Encoding

    func encode(into writer: inout ByteWriter) {
        writer.write(lastNumber)
        writer.write(count: items.count)
        for (number, item) in items { writer.write(fields: number, item) }
    }

    package init(reading reader: inout ByteReader) throws(DecodeError) {
        lastNumber = try reader.number()
        for _ in 0..<(try reader.count(limit: reader.remaining)) {
            let number = try reader.number()
            guard number > items.lastKey ?? 0, number <= lastNumber else { throw .malformed }
            insert(try OutboxItem(from: &reader), at: number)
        }
    }
}

extension OutboxItem: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .join(let room, let user, let requester): writer.write(kind: 1, room, user, requester)
        case .leave(let room, let user, let reason): writer.write(kind: 2, room, user, reason)
        case .message(let room, let sequence): writer.write(kind: 3, room, sequence)
        case .memberEvent(let room, let event): writer.write(kind: 4, room, event)
        case .commitDeletion(let room, let transaction, let name):
            writer.write(kind: 5, room, transaction, name)
        case .rollbackDeletion(let room, let transaction): writer.write(kind: 6, room, transaction)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.join)
        case 2: self = try reader.read(Self.leave)
        case 3: self = try reader.read(Self.message)
        case 4: self = try reader.read(Self.memberEvent)
        case 5: self = try reader.read(Self.commitDeletion)
        case 6: self = try reader.read(Self.rollbackDeletion)
        default: throw .malformed
        }
    }
}

extension ForeignOutbox {
    func checkInvariants(_ check: inout Invariants) {
        var expected = ForeignOutbox()
        for (number, item) in items {
            check("the numbers of an outbox are not reused", number <= lastNumber)
            expected.insert(item, at: number)
        }
        check("exactly the queued joins are counted", joins == expected.joins)
        check("the sizes of an outbox add up", byteCount == expected.byteCount)
    }
}
