/// A node that holds a read lease misses no committed entry, even after a pause. It reports as
/// `FreshReadChecker`, which sees only the reads that clients happen to send.
package struct LeaseChecker: Sendable {
    package private(set) var hasTriedPause = false

    package init() {}

    /// A read that arrived at this reading of the node's clock must not miss a committed entry.
    package static func checkRead(
        at node: Node, _ id: NodeID, reading: Instant, committed: LogIndex
    ) -> Violation? {
        let applied = node.base.state.applied.index
        guard applied < committed, node.base.raft.canReadLocally(at: applied, reading) else {
            return nil
        }
        return Violation(
            FreshReadChecker.name,
            "\(id) would answer a read from its state at \(applied.rawValue), and "
                + "\(committed.rawValue) is committed")
    }

    /// Pauses a copy of a node that holds a lease, once. The lease must be over afterward.
    package mutating func tryPause(
        of node: Node, _ id: NodeID, at reading: Instant, lease pause: Interval
    ) -> Violation? {
        let applied = node.base.state.applied.index
        // The only voter needs nobody to renew its lease.
        guard !hasTriedPause, node.base.raft.canReadLocally(at: applied, reading),
            node.members.count > 1
        else { return nil }
        hasTriedPause = true
        var copy = node
        var out = Outbox<NodeEffect>()
        copy.step(.paused(pause), at: reading + pause, into: &out)
        guard copy.base.raft.canReadLocally(at: applied, reading + pause) else { return nil }
        return Violation(
            FreshReadChecker.name,
            "\(id) would still read under its lease after a pause of \(pause)")
    }
}
