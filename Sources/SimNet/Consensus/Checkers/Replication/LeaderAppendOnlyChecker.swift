/// A leader never changes or removes entries of its log (Raft section 5.3).
///
/// The commit index in its heartbeats to a follower never decreases either, unless the follower has
/// rejected an append.
package struct LeaderAppendOnlyChecker: Checker {
    package static let name = "leader-append-only"
    /// How often a leader was compared with its previous step.
    package private(set) var exercised = 0

    /// A leader's last heartbeat to a follower.
    private struct Heartbeat: Sendable {
        var boot = Boot(0)
        var term = Term.zero
        var commit = LogIndex.zero
    }

    private var lastHeartbeats = PerNode(PerNode(Heartbeat()))

    package init() {}

    /// Checks a heartbeat. Its commit index is capped at the follower's match index.
    package mutating func sent(
        _ id: NodeID, to receiver: NodeID, _ message: RaftMessage, _ now: ReplicaSummary
    ) throws(Violation) {
        guard case .heartbeat(let commit, _) = message.body else { return }
        var before = Heartbeat()
        lastHeartbeats.update(id) { followers in
            followers.update(receiver) {
                before = $0
                $0 = Heartbeat(boot: now.boot, term: message.term, commit: commit)
            }
        }
        guard before.boot == now.boot, before.term == message.term else { return }
        exercised += 1
        try Self.require(
            commit >= before.commit,
            "\(id) leads term \(message.term.rawValue), told \(receiver) that it has "
                + "\(before.commit.rawValue) committed, and then \(commit.rawValue)")
    }

    /// A follower rejected an append, so the leader may now send it a lower commit index.
    package mutating func rejected(_ id: NodeID, by follower: NodeID) {
        lastHeartbeats.update(id) { $0[follower].commit = .zero }
    }

    public mutating func changed(
        _ id: NodeID, from before: ReplicaSummary, to now: ReplicaSummary, _ node: some Replica
    ) throws(Violation) {
        guard before.role == .leader, now.role == .leader, before.term == now.term else { return }
        exercised += 1
        try Self.require(
            now.last.index >= before.last.index,
            "\(id) leads term \(now.term.rawValue) and truncated its log from "
                + "\(before.last.index.rawValue) to \(now.last.index.rawValue)")
        guard before.last.index >= now.start.index,
            node.term(at: before.last.index) != before.last.term
        else { return }
        throw Violation(
            Self.name,
            "\(id) leads term \(now.term.rawValue) and replaced its entry "
                + "\(before.last.index.rawValue) of term \(before.last.term.rawValue)")
    }
}
