// What is true of a node's storage between two steps of the node. Only reads.

extension NodeStorage {
    /// The invariants of its tables, and of what it copies from the state. Takes linear time.
    package func checkTableInvariants(_ check: inout Invariants, state: some StoredState) {
        check("storage has the summary of the current state", summary == state.summary)
        check(
            "a stall ends when the next entry is applied",
            condition.stalledAt.map { $0 == summary.applied.index } ?? true)
        check(
            "a wait for space is timed while it lasts",
            (disk.blockedAt != nil) == (disk.usage?.isBlocked == true))
        damage.checkInvariants(&check)
        loads.checkInvariants(&check)
        fetching.checkInvariants(&check)
        snapshots.checkInvariants(&check)
    }
}
