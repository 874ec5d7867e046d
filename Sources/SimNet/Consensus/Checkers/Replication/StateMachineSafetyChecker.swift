/// No two nodes apply different entries at the same index (Raft section 5.4.3). Between restarts, a
/// node's commit index and applied index never decrease.
package struct StateMachineSafetyChecker: Checker {
    package static let name = "state-machine-safety"
    /// How many entries were compared with the one committed by another node, or by the same node
    /// before a restart.
    package private(set) var exercised = 0

    package init() {}

    /// Checks a node's newly committed entries against `committed`, and appends those that are new.
    public mutating func changed(
        _ id: NodeID, from before: ReplicaSummary?, to now: ReplicaSummary, _ node: some Replica,
        _ committed: inout CommittedLog
    ) throws(Violation) {
        if let before {
            try Self.require(
                now.commit >= before.commit && now.applied >= before.applied,
                "\(id) went back from commit \(before.commit.rawValue), applied "
                    + "\(before.applied.rawValue) to commit \(now.commit.rawValue), applied "
                    + "\(now.applied.rawValue)")
        }
        try Self.require(
            now.applied <= now.commit,
            "\(id) applied \(now.applied.rawValue) past its commit \(now.commit.rawValue)")
        try Self.require(
            now.commit <= now.last.index,
            "\(id) has commit \(now.commit.rawValue) past its log's end "
                + "\(now.last.index.rawValue)")
        if now.start != before?.start ?? .zero { try compareSnapshot(id, now, committed) }
        var index = max(before?.commit ?? .zero, now.start.index, committed.base.index)
        while index < now.commit {
            index = index.next
            try compare(id, index, now, node, &committed)
        }
    }

    private mutating func compareSnapshot(
        _ id: NodeID, _ now: ReplicaSummary, _ committed: borrowing CommittedLog
    ) throws(Violation) {
        guard now.start.index >= committed.base.index else { return }
        exercised += 1
        let isBase = now.start.index == committed.base.index
        let known = isBase ? committed.base.term : committed[now.start.index]?.term
        try Self.require(
            known == now.start.term,
            "\(id) has a log that starts after \(now.start.index.rawValue) of term "
                + "\(now.start.term.rawValue), "
                + (known.map { "which was committed with term \($0.rawValue)" }
                    ?? "which nobody committed"))
    }

    private mutating func compare(
        _ id: NodeID, _ index: LogIndex, _ now: ReplicaSummary, _ node: some Replica,
        _ committed: inout CommittedLog
    ) throws(Violation) {
        guard let entry = node.entry(at: index) else {
            throw Violation(
                Self.name, "\(id) committed \(index.rawValue), which its log does not hold")
        }
        let digest = entry.contentDigest
        guard let known = committed[index] else {
            try Self.require(
                index == committed.last.next,
                "\(id) committed \(index.rawValue) before anyone committed "
                    + "\(committed.last.next.rawValue)")
            committed.append(.init(term: entry.term, digest: digest, committedIn: now.term))
            return
        }
        exercised += 1
        try Self.require(
            known.term == entry.term && known.digest == digest,
            "\(id) committed at \(index.rawValue) an entry of term \(entry.term.rawValue) "
                + "(\(hex(digest))), another node one of term \(known.term.rawValue) "
                + "(\(hex(known.digest)))")
    }
}
