// A node that starts has no budget of the members that are down or still catching up. So the leader
// records in the log those disks that are smaller than another, for as long as they limit the cluster.
// It also records a disk that is small enough to limit the table of calls. Only reads.
extension NodeStorage {
    /// The next change that the log's records need. A budget of nil removes one.
    package func nextDiskRecord(_ state: some StoredState, at now: Instant) -> (
        member: NodeID, budget: DiskBudget?
    )? {
        guard let since = disk.measuredSince else { return nil }
        let largest = disk.reports.values.map(\.budget.bytes).max() ?? 0
        for member in peers.voters.map(\.id) {
            let reported = disk.reports[member]?.budget
            let recorded = state.recordedDisk(of: member)
            if let reported, !reported.isOverrun {
                // Other programs change the budget all the time. That matters only when it is tight.
                let tolerance = max(reported.margin / 4, reported.logRoom / 8)
                let assumed = recorded?.bytes ?? largest
                if abs(assumed - reported.bytes) > tolerance { return (member, reported) }
                let limitsCalls = summary.callBytes > reported.callBytes / 2
                if limitsCalls, recorded?.capacity != reported.capacity {
                    return (member, reported)
                }
            } else if recorded != nil, reported != nil || now - since > DiskSpace.budgetLife {
                return (member, nil)
            }
        }
        return nil
    }
}
