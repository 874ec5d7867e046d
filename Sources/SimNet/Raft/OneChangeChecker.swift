/// A leader changes one voter at a time, and only once the previous change and an entry of its own
/// term are committed (section 4.1 of Ongaro's thesis, and its correction of 2015). A new voter must
/// have caught up.
///
/// Otherwise two majorities need not overlap. That does harm only if further changes and elections
/// follow in a rare order, so each change is judged when it is written.
package struct OneChangeChecker: Checker {
    package static let name = "one-change"
    /// How many changes were compared with the membership before them.
    package private(set) var exercised = 0

    /// The memberships that any node has written, also those that were replaced later.
    private var written: [(point: SnapshotPoint, voters: [NodeID])] = []
    /// The highest entry that each node has ever acknowledged.
    private var acknowledged = PerNode(LogIndex.zero)

    package init() {}

    package mutating func sent(_ id: NodeID, _ message: RaftMessage) {
        switch message.body {
        case .appendResponse(.matched(let index)), .snapshotResponse(.installed(let index)):
            acknowledged[id] = max(acknowledged[id], index)
        default: break
        }
    }

    public mutating func willWrite(
        _ id: NodeID, _ entries: [Entry], _ now: ReplicaSummary, _ node: some Replica,
        _ committed: borrowing CommittedLog
    ) throws(Violation) {
        for entry in entries where entry.kind == .membership {
            let point = SnapshotPoint(index: entry.index, term: entry.term)
            guard !written.contains(where: { $0.point == point }),
                let voters = try? MembershipPayload(decoding: entry.payload).members.map(\.id)
            else { continue }
            defer { written.append((point, voters)) }
            guard now.role == .leader, entry.term == now.term else { continue }
            var previous: (point: SnapshotPoint, voters: [NodeID])?
            for other in written where other.point.index < point.index {
                let index = other.point.index
                let term = node.term(at: index) ?? committed[index]?.term
                if term == other.point.term, index > previous?.point.index ?? .zero {
                    previous = other
                }
            }
            // A run that continues a recording does not know the earlier ones.
            guard let previous else { continue }
            exercised += 1
            let change = "\(id) changes the voters from \(previous.voters) to \(voters)"
            try Self.require(
                committed[previous.point.index]?.term == previous.point.term,
                "\(change) before entry \(previous.point.index.rawValue), which has the former, is "
                    + "committed")
            try Self.require(
                committed[committed.last]?.term ?? .zero >= now.term,
                "\(change) before an entry of its term \(now.term.rawValue) is committed")
            let changed =
                voters.count { !previous.voters.contains($0) }
                + previous.voters.count { !voters.contains($0) }
            try Self.require(changed <= 1 && voters.contains(id), "\(change) in one step")
            for voter in voters where !previous.voters.contains(voter) {
                try Self.require(
                    acknowledged[voter] >= previous.point.index,
                    "\(change) before \(voter) has acknowledged entry "
                        + "\(previous.point.index.rawValue)")
            }
        }
    }
}
