/// A leader's log contains every entry that was committed in an earlier term (Raft section 5.4).
///
/// This would break if a leader committed an entry of an earlier term just because a majority has
/// it (figure 8). A leader's commit index must therefore always advance to an entry of its own
/// term.
package struct LeaderCompletenessChecker: Checker {
    package static let name = "leader-completeness"
    /// How many votes, new leaders and advances of a leader's commit index were checked.
    package private(set) var exercised = 0

    package init() {}

    /// A leader's commit index advances only to an entry of its own term (section 5.4.2).
    public mutating func checkCommit(
        _ id: NodeID, from before: ReplicaSummary, to now: ReplicaSummary, _ node: some Replica
    ) throws(Violation) {
        guard before.role == .leader, now.role == .leader, before.term == now.term,
            now.commit > before.commit, let term = node.term(at: now.commit)
        else { return }
        exercised += 1
        try Self.require(
            term == now.term,
            "\(id) leads term \(now.term.rawValue) and committed \(now.commit.rawValue), an "
                + "entry of term \(term.rawValue)")
    }

    /// A node has just given its vote. The candidate's log must be at least as up to date as its own
    /// (section 5.4.1), whether or not the difference is committed.
    package mutating func voted(
        _ id: NodeID, for candidate: NodeID, _ request: VoteRequest, _ now: ReplicaSummary
    ) throws(Violation) {
        exercised += 1
        let own = now.last
        let other = request.last
        try Self.require(
            (other.term, other.index) >= (own.term, own.index),
            "\(id) votes for \(candidate), whose log ends with entry \(other.index.rawValue) of term "
                + "\(other.term.rawValue), although its own ends with entry \(own.index.rawValue) of "
                + "term \(own.term.rawValue)")
    }

    /// Checks only the entries that the new leader does not know to be committed. The others were
    /// checked when its commit index passed them.
    public mutating func becameLeader(
        _ id: NodeID, _ now: ReplicaSummary, _ node: some Replica,
        _ committed: borrowing CommittedLog
    ) throws(Violation) {
        var index = committed.last
        // A candidate may win an old term late, and need not have entries committed in later terms.
        while let item = committed[index], item.committedIn >= now.term { index = index.previous }
        guard index > .zero else { return }
        exercised += 1
        let floor = min(max(now.commit, now.start.index), index.previous)
        while index > floor, let item = committed[index] {
            defer { index = index.previous }
            if index < now.start.index { return }
            let local = node.term(at: index)
            guard local != item.term else { continue }
            throw Violation(
                Self.name,
                "\(id) leads term \(now.term.rawValue) without the committed entry "
                    + "\(index.rawValue) of term \(item.term.rawValue): "
                    + (local.map { "its entry there has term \($0.rawValue)" }
                        ?? "its log ends at \(now.last.index.rawValue)"))
        }
    }
}
