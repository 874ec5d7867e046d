/// A leader continues a snapshot with the chunk that its follower asks for (Raft section 7).
///
/// Otherwise the follower would wait until the leader takes another snapshot. In a busy cluster that
/// happens soon enough to hide the stall, so the exchange itself is judged.
package struct SnapshotTransferChecker: Checker {
    package static let name = "snapshot-transfer"
    /// How many chunks were compared with a request.
    package private(set) var exercised = 0

    private struct Request: Sendable {
        let term: Term
        let snapshot: LogIndex
        let number: Int
        /// How many other chunks were sent since the follower first asked for this one.
        var ignoredCount = 0
    }

    /// A node drops the messages of a link that it has not accepted yet.
    private static let maxIgnoredCount = 2

    /// By leader and follower.
    private var requests = PerNode(PerNode<Request?>(nil))

    package init() {}

    package mutating func received(_ message: RaftMessage, from follower: NodeID, at id: NodeID) {
        guard case .snapshotResponse(.wants(let number, let snapshot)) = message.body else {
            return
        }
        let last = requests[id][follower]
        guard last?.term != message.term || last?.snapshot != snapshot || last?.number != number
        else { return }
        let request = Request(term: message.term, snapshot: snapshot, number: number)
        requests.update(id) { $0[follower] = request }
    }

    package mutating func sent(
        _ id: NodeID, to follower: NodeID, _ message: RaftMessage
    ) throws(Violation) {
        // A transfer may begin again at any time.
        guard case .snapshotChunk(let chunk) = message.body, chunk.number > 0,
            var request = requests[id][follower], request.term == message.term,
            request.snapshot == chunk.point.index, request.number < chunk.count
        else { return }
        exercised += 1
        guard chunk.number != request.number else { return }
        request.ignoredCount += 1
        requests.update(id) { $0[follower] = request }
        try Self.require(
            request.ignoredCount <= Self.maxIgnoredCount,
            "\(id) keeps sending \(follower) chunk \(chunk.number) of the snapshot at "
                + "\(request.snapshot.rawValue), although it asks for chunk \(request.number)")
    }
}
