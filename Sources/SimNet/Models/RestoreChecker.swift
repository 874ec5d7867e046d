/// A state that is restored from a snapshot equals the original.
///
/// Other checkers compare the snapshots of replicas. They cannot see what a snapshot omits, or what
/// is recomputed on restore, such as deadlines, counts and indexes. This checker therefore saves
/// and restores a node's state from time to time, and compares all fields.
package struct RestoreChecker: Checker {
    package static let name = "restored"
    /// How many states were saved, restored and compared.
    package private(set) var exercised = 0

    /// The applied index at which the next check is due. The intervals grow, because a state
    /// changes less as it ages.
    private var nextCheck: UInt64 = 60

    /// A state with several waiting commands has been checked.
    private var hasSeenWaiters = false

    package init() {}

    @inline(__always)
    package func isDue(_ applied: LogIndex) -> Bool { applied.rawValue >= nextCheck }

    /// True once per run, when several commands wait. Most states have none, and the indexes of waiters would
    /// otherwise rarely be compared.
    @inline(__always)
    package mutating func isDueForWaiters(_ node: UnsafePointer<Node>, _ applied: LogIndex) -> Bool
    {
        guard !hasSeenWaiters, applied.rawValue % 8 == 0 else { return false }
        hasSeenWaiters = node.withNode { $0.state.sessions.tickets.waitingCount } >= 2
        return hasSeenWaiters
    }

    package mutating func check(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        nextCheck = max(nextCheck, state.applied.index.rawValue * 4)
        exercised += 1
        let restored: ReplicatedState
        do throws(DecodeError) {
            restored = try ReplicatedState(
                snapshotChunks: state.snapshotChunks(), limits: state.limits,
                checkpointEntries: state.checkpointEntries, newestVersion: state.newestVersion)
        } catch {
            throw Violation(
                Self.name, "\(id) cannot read its own snapshot of \(state.applied.index): \(error)")
        }
        if let difference = StructuralDiff.difference(state, restored) {
            throw Violation(
                Self.name,
                "the state of \(id) after \(state.applied.index.rawValue) entries comes back from a "
                    + "snapshot with a different state\(difference)")
        }
    }
}
