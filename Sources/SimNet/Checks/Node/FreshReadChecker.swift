/// A read reflects every entry that was committed when the read began. ReadIndex and read leases
/// guarantee this for any key (section 6.4 of Ongaro's thesis).
///
/// A majority confirms the leader after the read began, so the leader has every entry that any node
/// knew to be committed. If a connection has several pending reads, an answer is compared with the
/// oldest, because the checker cannot tell which read it belongs to.
package struct FreshReadChecker: Checker {
    package static let name = "fresh-reads"
    /// How many answers were compared with an earlier commit index.
    package private(set) var exercised = 0

    /// For each pending read, oldest first: the highest commit index on any node when it began.
    private var pendingReads = PerConnection<[LogIndex]>([])
    /// The same for the pages of a room's history.
    private var pendingPages = PerConnection<[LogIndex]>([])

    private var rounds = ReadRounds()

    package init() {}

    package mutating func received(_ message: RaftMessage, from peer: NodeID, at id: NodeID) {
        rounds.received(message, from: peer, at: id)
    }

    package mutating func sent(
        _ message: RaftMessage, to peer: NodeID, by id: NodeID, voters: @autoclosure () -> [NodeID]
    ) throws(Violation) {
        try Self.require(
            rounds.sent(message, to: peer, by: id, voters: voters()),
            "\(id) answers a read of \(peer) before a majority has confirmed it as the leader again"
        )
    }

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent, committed: LogIndex) {
        switch event {
        case .request(let connection, let request) where request.isRead:
            pendingReads.update(id, connection) { $0.append(committed) }
        case .request(let connection, .chat(.getHistory)):
            pendingPages.update(id, connection) { $0.append(committed) }
        case .disconnected(let connection):
            pendingReads.remove(id, connection)
            pendingPages.remove(id, connection)
        case .request, .connected, .backlog, .tick, .peerUp, .peerDown, .peer, .persisted,
            .snapshotSaved, .wallClock, .drain, .transfer, .called, .imageFile, .found,
            .verifyBlocks, .giveUpBlocks, .verifyImages, .giveUpImages, .adoptImageDirectory,
            .access, .job,
            .diskUsage, .paused,
            .timeZone, .storage:
            break
        }
    }

    /// Checks an answer from a node that has applied entries up to `applied`.
    package mutating func answered(
        _ id: NodeID, _ connection: ConnectionID, _ message: ServerMessage, from applied: LogIndex
    ) throws(Violation) {
        let isValue: Bool
        var pending = \Self.pendingReads
        switch message {
        case .chat(.history): (isValue, pending) = (true, \.pendingPages)
        case .chat(.requestFailed(.history, _)): (isValue, pending) = (false, \.pendingPages)
        case .answered(let answer) where answer.isQuery: isValue = !answer.refusesWholeBulk
        // The answer is marked as possibly stale.
        case .chat(.globalRoomsList(_, let reach)) where reach.isOld: isValue = false
        case _ where message.isRoomList: isValue = true
        case .failed, .serviceFailed: isValue = false
        default: return
        }
        guard let oldest = self[keyPath: pending][id, connection].first else { return }
        self[keyPath: pending].update(id, connection) { $0.removeLast() }
        guard isValue else { return }
        exercised += 1
        try Self.require(
            applied >= oldest,
            "\(id) answers a read of \(connection) from its state at \(applied.rawValue), and "
                + "entry \(oldest.rawValue) was committed when the read began: \(message)")
    }

    package mutating func crashed(_ id: NodeID) {
        pendingReads.removeAll(of: id)
        pendingPages.removeAll(of: id)
        rounds.crashed(id)
    }
}

extension ClientRequest {
    fileprivate var isRead: Bool {
        switch self {
        case .chat(.findRooms), .watch: true
        case .service(let message, _): message.isQuery
        default: false
        }
    }
}
