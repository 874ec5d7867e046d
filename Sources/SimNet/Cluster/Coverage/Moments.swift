/// Counts the rare moments that a node cannot detect by itself; see `BranchPoint`.
package struct Moments: Equatable, Sendable {
    package var leaderChanges: UInt64 = 0
    package var concurrentLeaders: UInt64 = 0
    package var suffixesLeft: UInt64 = 0
    package var snapshotsOverSuffix: UInt64 = 0
    package var crashesBeforeSync: UInt64 = 0
    package var crashesOverSnapshot: UInt64 = 0
    /// The host of the last of these moments, or of the last step with a mark.
    package var host = 0
}

extension World {
    /// Counts the moments of a step that took a marked path.
    mutating func countMoments(_ host: Int, _ marks: MarkSet) {
        moments.host = host
        let raft = nodes[host].base.raft
        if marks.contains(.electedLeader) {
            // Not counting the leader's own first entry.
            if raft.term > Term(1), raft.log.lastIndex > raft.commitIndex.next {
                moments.leaderChanges += 1
            }
            let hasOtherLeader = simNodes.indices.contains {
                $0 != host && environment.hosts[$0].status == .up
                    && nodes[$0].base.raft.role == .leader
            }
            if hasOtherLeader { moments.concurrentLeaders += 1 }
        }
        if marks.contains(.steppedDownOnHigherTerm) || marks.contains(.steppedDownWithoutQuorum)
            || marks.contains(.steppedDownOnStalledDisk)
        {
            if raft.log.lastIndex > raft.commitIndex { moments.suffixesLeft += 1 }
        }
    }
}
