/// Each request to delete a room gets exactly one final answer, and that answer is correct.
///
/// Requests and answers are observed at the nodes. If the connection closes first, there is no
/// answer and the outcome is unknown.
package struct DeletionChecker: Checker {
    /// `ClusterCheckers` checks the same property across clusters, under the same name.
    package static let name = "deletion"
    /// How many final answers were compared with the state and with earlier answers.
    package private(set) var exercised = 0

    /// The room of each request without a final answer.
    private var pending = PerConnection<[UniqueID]>([])
    /// The number of such requests per room, including those whose connection has closed, and
    /// those that have succeeded.
    private var undecided: [UniqueID: Int] = [:]
    /// Rooms that must not be deleted, because every request to delete them has failed.
    private var mustRemain: Set<UniqueID> = []

    package init() {}

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent) {
        let room: UniqueID
        switch event {
        case .request(let connection, .chat(.deleteRoom(let named, _))):
            room = named
            pending.update(id, connection) { $0.append(room) }
        // `ModelChecker` judges the answer to this one, so here it stays undecided.
        case .request(_, .service(let message, _)):
            guard let named = (message.batch?.commands.first ?? message).deletedRoom else { return }
            room = named
        default: return
        }
        undecided[room, default: 0] += 1
        mustRemain.remove(room)
    }

    package mutating func crashed(_ id: NodeID) { pending.removeAll(of: id) }

    /// Checks an answer to a client. `hasRoom` tells whether the node's state hosts a room.
    package mutating func answered(
        _ id: NodeID, _ connection: ConnectionID, _ message: ServerMessage,
        _ hasRoom: (UniqueID) -> Bool
    ) throws(Violation) {
        switch message {
        case .chat(.deletionDone(let room, _)):
            try complete(id, connection, room, "success")
            // A node that lags may still refuse other requests.
            undecided[room, default: 0] += 1
            try Self.require(
                !hasRoom(room), "\(id) reports room \(room) as deleted but still has it")
        case .chat(.deletionFailed(let room, _, let error, _)):
            try complete(id, connection, room, "\(error)")
            try Self.require(
                error != .outcomeUnknown,
                "\(id) reports an unknown outcome of deleting \(room) as a failure")
            // A deletion by another client or cluster may be in progress.
            guard hasRoom(room), error != .invalidState, undecided[room] == 0 else {
                return
            }
            mustRemain.insert(room)
        default: break
        }
    }

    /// A node notifies the members that a room was deleted.
    package func deleted(_ id: NodeID, _ room: UniqueID) throws(Violation) {
        try Self.require(
            !mustRemain.contains(room),
            "\(id) deletes room \(room), whose deletion was answered with a failure")
    }

    private mutating func complete(
        _ id: NodeID, _ connection: ConnectionID, _ room: UniqueID, _ answer: String
    ) throws(Violation) {
        exercised += 1
        guard let index = pending[id, connection].firstIndex(of: room) else {
            throw Violation(
                Self.name,
                "\(id) answers a deletion of \(room) with \(answer), and has answered it before")
        }
        pending.update(id, connection) { $0.remove(at: index) }
        undecided[room, default: 1] -= 1
    }
}
