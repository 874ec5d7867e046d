// What is true of a node's storage between two steps of the node.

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
        for (name, record) in damage.records {
            check("a damaged block is found by its name", record.reference.name == name)
            check("a located block is not counted twice", !damage.locator.contains(name))
        }
        loads.checkInvariants(&check)
        fetching.checkInvariants(&check)
        snapshots.checkInvariants(&check)
    }
}
