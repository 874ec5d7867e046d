/// A leader changes one voter at a time, and only once the previous change and an entry of its own
/// term are committed (section 4.1 of Ongaro's thesis, and its correction of 2015). A new voter must
/// have caught up, and a removal needs a majority of the remaining voters to have responded.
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

    /// The entries that take a member's vote.
    private var demotions: [(point: SnapshotPoint, voter: NodeID)] = []
    /// The last committed entry when an operator first asked to remove each member.
    private var requestedAfter = SortedMap<NodeID, LogIndex>()

    package init() {}

    package mutating func removalRequested(of id: NodeID, after committed: LogIndex) {
        if requestedAfter[id] == nil { requestedAfter[id] = committed }
    }

    /// A voter that has its own demotion no longer campaigns, and refuses its vote to the others,
    /// who may lack that entry and still need the vote.
    package mutating func sent(
        _ id: NodeID, to receiver: NodeID, _ message: RaftMessage,
        _ committed: borrowing CommittedLog, _ now: ReplicaSummary
    ) throws(Violation) {
        switch message.body {
        case .append(let append):
            let known = max(committed.last, now.commit)
            for (point, voter) in demotions where voter == receiver && point.index > known {
                try Self.require(
                    !append.entries.contains { $0.index == point.index && $0.term == point.term },
                    "\(id) sends \(voter) entry \(point.index.rawValue), which takes its vote, "
                        + "before that is committed")
            }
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
            // The first change that the run sees has none to compare with.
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
            try checkResponses(change, at: point, from: previous, to: voters, leader: id)
        }
    }

    private mutating func checkResponses(
        _ change: String, at point: SnapshotPoint,
        from previous: (point: SnapshotPoint, voters: [NodeID]), to voters: [NodeID], leader: NodeID
    ) throws(Violation) {
        for voter in voters where !previous.voters.contains(voter) {
            try Self.require(
                acknowledged[voter] >= previous.point.index,
                "\(change) before \(voter) has acknowledged entry \(previous.point.index.rawValue)")
        }
        for leaver in previous.voters where !voters.contains(leaver) {
            demotions.append((point, leaver))
            guard let asked = requestedAfter[leaver] else { continue }
            let present = voters.count { $0 == leader || acknowledged[$0] > asked }
            try Self.require(
                present * 2 > voters.count,
                "\(change), of which only \(present) have responded since the removal was requested"
            )
        }
    }
}
