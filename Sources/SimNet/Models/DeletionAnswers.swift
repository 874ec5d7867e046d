/// Each request to delete a room gets one final answer, and that answer is true.
///
/// Compares the requests and answers at the nodes. A request whose connection ends first has no
/// answer, and its outcome is open.
package struct DeletionAnswers: Checker {
    /// The name in reports. `ClusterCheckers` checks the same between clusters.
    package static let name = "deletion"
    /// How many final answers were compared with the state and with earlier answers.
    package private(set) var exercised = 0

    /// The room of each request without a final answer.
    private var open = PerConnection<[UniqueID]>([])
    /// Their number by room. A request whose connection ended stays counted.
    private var undecided: [UniqueID: Int] = [:]
    /// Rooms that must stay, because every request to delete them was answered with a failure.
    private var staying: Set<UniqueID> = []

    package init() {}

    /// A node is about to handle an event.
    package mutating func told(_ id: NodeID, _ event: NodeEvent) {
        guard case .request(let connection, .chat(.deleteRoom(let room, _))) = event else { return }
        open.update(id, connection) { $0.append(room) }
        undecided[room, default: 0] += 1
        staying.remove(room)
    }

    /// A node crashed and lost its clients.
    package mutating func crashed(_ id: NodeID) { open.removeAll(of: id) }

    /// A node answers a client. `hasRoom` says whether a room is in its state.
    package mutating func answers(
        _ id: NodeID, _ connection: ConnectionID, _ message: ServerMessage,
        _ hasRoom: (UniqueID) -> Bool
    ) throws(Violation) {
        switch message {
        case .chat(.deletionDone(let room, _)):
            try end(id, connection, room, "success")
            try Self.require(!hasRoom(room), "\(id) says that room \(room) is deleted, and has it")
        case .chat(.deletionFailed(let room, _, let error, _)):
            try end(id, connection, room, "\(error)")
            try Self.require(
                error != .outcomeUnknown,
                "\(id) calls a deletion of \(room) failed and does not know it")
            // The deletion of another client or cluster may be under way.
            guard error != .roomNotFound, error != .invalidState, undecided[room] == 0 else {
                return
            }
            staying.insert(room)
        default: break
        }
    }

    /// A node tells the members that a room is gone.
    package func deleted(_ id: NodeID, _ room: UniqueID) throws(Violation) {
        try Self.require(
            !staying.contains(room),
            "\(id) deletes room \(room), whose deletion was answered with a failure")
    }

    private mutating func end(
        _ id: NodeID, _ connection: ConnectionID, _ room: UniqueID, _ answer: String
    ) throws(Violation) {
        exercised += 1
        guard let index = open[id, connection].firstIndex(of: room) else {
            throw Violation(
                Self.name,
                "\(id) answers a deletion of \(room) with \(answer), and has answered it before")
        }
        open.update(id, connection) { $0.remove(at: index) }
        undecided[room, default: 1] -= 1
    }
}
