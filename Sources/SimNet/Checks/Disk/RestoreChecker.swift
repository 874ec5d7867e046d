/// A state that is restored from a snapshot equals the original.
///
/// Other checkers compare the snapshots of replicas. They cannot see what a snapshot omits, or what
/// is recomputed on restore, such as deadlines, counts and indexes. This checker therefore saves
/// and restores a node's state from time to time, and compares all fields.
///
/// That takes reflection, which is slow. Much more often, it restores a twin and compares it with
/// `==`. The twin then applies the next entries, and must have the same effects as the nodes.
package struct RestoreChecker: Checker {
    package static let name = "restored"
    /// How many states were saved, restored and compared.
    package private(set) var exercised = 0

    /// The applied index at which the next check is due. The intervals grow, because a state
    /// changes less as it ages.
    private var nextCheck: UInt64 = 60

    /// The applied index at which the twin is restored next.
    private var nextTwin: UInt64 = 8

    /// A state with several waiting commands has been checked.
    private var hasSeenWaiters = false

    package init() {}

    package func isDue(_ applied: LogIndex) -> Bool { applied.rawValue >= nextCheck }

    /// True once per run, when several commands wait. Most states have none, and the indexes of waiters would
    /// otherwise rarely be compared.
    package mutating func isDueForWaiters(_ node: Node, _ applied: LogIndex) -> Bool {
        guard !hasSeenWaiters, applied.rawValue % 8 == 0 else { return false }
        hasSeenWaiters = node.state.sessions.tickets.waitingCount >= 2
        return hasSeenWaiters
    }

    package mutating func check(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        nextCheck = max(nextCheck, state.applied.index.rawValue * 4)
        exercised += 1
        try Self.compare(state, with: Self.restored(state, of: "\(id)"), of: "\(id)")
    }

    /// The twin is the replica that accompanies the reference model. Call it after the model has
    /// followed a step of the node.
    package mutating func checkTwin(
        of model: inout ModelChecker, _ id: NodeID, _ node: Node
    ) throws(Violation) {
        let applied = model.witness.state.applied.index
        guard node.state.applied.index == applied else { return }
        try Self.require(
            node.state.rollingDigest == model.witness.state.rollingDigest,
            "the first \(applied.rawValue) entries have other effects on \(id) than on a replica that "
                + "was restored from snapshots")
        guard applied.rawValue >= nextTwin else { return }
        let state = model.witness.state
        // The pause grows with the state, which bounds the cost per entry.
        nextTwin = applied.rawValue + UInt64(12 + state.residentByteCount / 512)
        exercised += 1
        let twin = try Self.restored(state, of: "a replica")
        if twin != state || twin.nextExpiry != state.nextExpiry {
            // This names the field, if it can.
            try Self.compare(state, with: twin, of: "a replica")
            throw Violation(
                Self.name, "the state after \(applied.rawValue) entries changes when it is restored"
            )
        }
        model.witness.state = twin
    }

    private static func restored(_ state: ReplicatedState, of owner: String) throws(Violation)
        -> ReplicatedState
    {
        do throws(DecodeError) {
            return try ReplicatedState(
                snapshotChunks: state.snapshotChunks(), limits: state.limits,
                checkpointEntries: state.checkpointEntries, newestVersion: state.newestVersion)
        } catch {
            throw Violation(
                name, "\(owner) cannot read its own snapshot of \(state.applied.index): \(error)")
        }
    }

    private static func compare(
        _ state: ReplicatedState, with restored: ReplicatedState, of owner: String
    ) throws(Violation) {
        // These cover `RoomActivity`, which the comparison skips.
        var invariants = Invariants()
        restored.rooms.checkInvariants(&invariants)
        let violated = invariants.failure.map { ".rooms, which violates \($0)" }
        guard let difference = StructuralDiff.difference(state, restored) ?? violated else {
            return
        }
        throw Violation(
            name,
            "the state of \(owner) after \(state.applied.index.rawValue) entries comes back from a "
                + "snapshot with a different state\(difference)")
    }
}
