/// A leader's log has every entry that was committed in an earlier term (Raft section 5.4).
///
/// That would fail if a leader committed an entry of an earlier term because a majority has it
/// (figure 8). So a leader's commit index must always move to an entry of its own term.
package struct LeaderCompleteness: Checker {
    package static let name = "leader-completeness"
    /// How many new leaders were compared with committed entries, and how many commits with the leader's term.
    package private(set) var exercised = 0

    package init() {}

    /// A leader's commit index moves only to an entry of its own term (section 5.4.2).
    public mutating func commits(
        _ id: NodeID, from before: Glance, to now: Glance, _ node: some Replica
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

    /// Checks only the entries that the new leader does not know as committed. The others were
    /// compared when its own commit index passed them.
    public mutating func becameLeader(
        _ id: NodeID, _ now: Glance, _ node: some Replica, _ committed: borrowing CommittedLog
    ) throws(Violation) {
        var index = committed.last
        // A candidate of an old term may win late. It need not have what later terms committed.
        while let item = committed[index], item.committedIn >= now.term { index = index.previous }
        guard index > .zero else { return }
        exercised += 1
        let floor = min(max(now.commit, now.start.index), index.previous)
        while index > floor, let item = committed[index] {
            defer { index = index.previous }
            if index < now.start.index { return }
            let own = node.term(at: index)
            guard own != item.term else { continue }
            throw Violation(
                Self.name,
                "\(id) leads term \(now.term.rawValue) without the committed entry "
                    + "\(index.rawValue) of term \(item.term.rawValue): "
                    + (own.map { "its own there is of term \($0.rawValue)" }
                        ?? "its log ends at \(now.last.index.rawValue)"))
        }
    }
}
