/// What the log says about other clusters.
package struct FederationModel: Sendable {
    struct Peer: Sendable {
        let name: ClusterName
        /// The session of the peer's users in rooms hosted here.
        var visit: SessionID
        /// The number that the peer has given to the visit of this cluster's users.
        var outgoingVisit: UInt64 = 0
        var isAway = false
        var hasGrant = false
        var outbox: [Queued] = []
        var lastNumber: UInt64 = 0
        /// The stream of the peer's calls, and the lowest number in it that is still executed.
        var stream: UInt64 = 0
        var floor: UInt64 = 0

        mutating func push(_ item: OutboxItem) {
            lastNumber += 1
            outbox.append(Queued(number: lastNumber, item: item))
        }

        mutating func remove(where matches: (OutboxItem) -> Bool) -> [OutboxItem] {
            defer { outbox.removeAll { matches($0.item) } }
            return outbox.map(\.item).filter(matches)
        }

        func item(_ number: UInt64) -> OutboxItem? { outbox.first { $0.number == number }?.item }

        /// False if a later call has overtaken this one. The latest call may be repeated.
        mutating func accept(_ call: CallPosition) -> Bool {
            guard call.number > 0 else { return true }
            guard call.stream != stream || call.number >= floor else { return false }
            stream = call.stream
            floor = call.number
            return true
        }
    }

    struct Queued: Sendable {
        let number: UInt64
        var item: OutboxItem
    }

    /// A call that an entry causes. It is queued at the end of the entry.
    enum Announcement: Sendable {
        /// To the clusters that then have users in the room at this position of `records`.
        case toGuests(Int, OutboxItem)
        case toHost(ClusterName, OutboxItem)
        case toFormerGuest(ClusterName, Int, MemberEvent)
    }

    /// Ascending by name.
    var peers: [Peer] = []
    var announcements: [Announcement] = []
    /// The wall time of the entry's first event.
    var eventTime: WallTime?
    /// A full outbox has dropped calls about these rooms, so the clusters may never agree on them.
    package var roomsWithDroppedCalls: [UniqueID] = []
    private var visits: UInt64 = 0

    mutating func newVisit() -> SessionID {
        visits += 1
        return SessionID(1 << 62 + visits)
    }

    /// The name that a guest with a qualified name has in its own cluster.
    func ownName(of user: String) -> String? {
        guard let sign = user.utf8.lastIndex(of: UInt8(ascii: "@")),
            known(ClusterName(String(decoding: user.utf8[sign...].dropFirst(), as: UTF8.self)))
                != nil
        else { return nil }
        return String(decoding: user.utf8[..<sign], as: UTF8.self)
    }

    func known(_ name: ClusterName) -> Peer? { peers.first { $0.name == name } }

    /// A peer, which is added when it is first used.
    subscript(name: ClusterName) -> Peer {
        mutating get { peers[register(name)] }
        set { peers[register(name)] = newValue }
    }

    @discardableResult
    mutating func register(_ name: ClusterName) -> Int {
        let position = peers.count { $0.name < name }
        if position == peers.count || peers[position].name != name {
            let visit = newVisit()
            peers.insert(Peer(name: name, visit: visit), at: position)
        }
        return position
    }
}

extension OutboxItem {
    /// The room and the user, if the item is a join.
    var join: (room: UniqueID, user: String)? {
        if case .join(let room, let user, _) = self { (room, user) } else { nil }
    }

    /// The room, if the item is a message or a member event.
    var eventRoom: UniqueID? {
        switch self {
        case .message(let room, _), .memberEvent(let room, _): room
        case .join, .leave, .commitDeletion, .rollbackDeletion: nil
        }
    }
}
