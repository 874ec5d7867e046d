/// A read returns a state with everything that was committed when the read began. ReadIndex
/// promises that for any key (section 6.4 of Ongaro's thesis).
///
/// A majority confirms the leader after the read began, so the leader has all entries that any node
/// knew as committed. If a connection has several open reads, the answer is compared with the
/// oldest one, because the checker does not know which one it answers.
package struct FreshReads: Checker {
    package static let name = "fresh-reads"
    /// How many answers were compared with what was committed before.
    package private(set) var exercised = 0

    /// For each open read, oldest first: the last index that any node knew as committed when it began.
    private var asked = PerConnection<[LogIndex]>([])

    package init() {}

    /// A node is about to handle an event.
    package mutating func told(_ id: NodeID, _ event: NodeEvent, committed: LogIndex) {
        switch event {
        case .request(let connection, let request) where request.isRead:
            asked.update(id, connection) { $0.append(committed) }
        case .disconnected(let connection): asked.remove(id, connection)
        case .request, .connected, .backlog, .tick, .peerUp, .peerDown, .peer, .persisted,
            .snapshotSaved, .wallClock, .drain, .transfer, .called, .imageFile, .found, .access:
            break
        }
    }

    /// A node answers a client from a state up to this index.
    package mutating func answers(
        _ id: NodeID, _ connection: ConnectionID, _ message: ServerMessage, from applied: LogIndex
    ) throws(Violation) {
        let isValue: Bool
        switch message {
        case .answered(let answer) where answer.isQuery: isValue = true
        // The answer itself says that it may be old.
        case .chat(.globalRoomsList(_, let reach)) where reach.isOld: isValue = false
        case _ where message.isRoomList: isValue = true
        case .failed: isValue = false
        default: return
        }
        guard let oldest = asked[id, connection].first else { return }
        asked.update(id, connection) { $0.removeLast() }
        guard isValue else { return }
        exercised += 1
        try Self.require(
            applied >= oldest,
            "\(id) answers a read from its state at \(applied.rawValue), and "
                + "\(oldest.rawValue) was committed when it was asked")
    }

    /// A node crashed and lost its open reads.
    package mutating func crashed(_ id: NodeID) { asked.removeAll(of: id) }
}

extension ServerMessage {
    /// True for a list of rooms, which a node may send to several clients at once.
    package var isRoomList: Bool {
        switch self {
        case .chat(.roomsList), .chat(.roomsPage), .chat(.globalRoomsList): true
        default: false
        }
    }
}

extension ClientRequest {
    /// True for requests that read the state and do not change it.
    fileprivate var isRead: Bool {
        switch self {
        case .chat(.listRooms), .chat(.discoverRooms), .chat(.findRooms), .watch: true
        case .service(let message, _): message.isQuery
        default: false
        }
    }
}
