/// Cluster time, which drives the expiry of sessions and leases, never runs ahead of real time,
/// never decreases, and advances while there is a leader.
///
/// It starts at zero and advances with the leaders' monotonic clocks (in section 6.3 of Ongaro's
/// thesis, sessions expire by log time). A wall clock jump must not affect it. The upper bound is
/// virtual time on the fastest clock. Between two entries of one leader, the lower bound is virtual
/// time on the slowest clock; without a leader there is no lower bound.
package struct ClusterTimeChecker: Checker {
    package static let name = "cluster-time"
    /// How many stamps were compared with virtual time.
    package private(set) var exercised = 0

    /// The maximum clock drift, in parts per million.
    private let drift: Int64
    /// The newest entry that any node has applied, and its stamp.
    private var newest = (index: LogIndex.zero, stamp: ClusterTime.zero)
    /// The last leader's term, the stamp of its newest entry, and when it appended that entry.
    private var lastAppend: (term: Term, stamp: ClusterTime, at: Instant)?
    /// Allows for rounding to whole nanoseconds.
    private static let slack = Interval.milliseconds(1)

    package init(drift: Int64) { self.drift = drift }

    /// The stamps of applied entries must not decrease.
    package mutating func applied(_ id: NodeID, _ entry: Entry) throws(Violation) {
        guard entry.index > newest.index else { return }
        let before = newest
        newest = (entry.index, entry.stamp)
        try Self.require(
            entry.stamp >= before.stamp,
            "\(id) has applied entry \(entry.index.rawValue), stamped "
                + "\(entry.stamp), and entry \(before.index.rawValue) "
                + "before it is stamped \(before.stamp)")
    }

    /// A leader appended this entry. Since its previous one, cluster time must have kept up with
    /// its clock.
    package mutating func appended(_ id: NodeID, _ entry: Entry, at worldTime: Instant)
        throws(Violation)
    {
        defer { lastAppend = (entry.term, entry.stamp, worldTime) }
        guard let lastAppend, lastAppend.term == entry.term else { return }
        exercised += 1
        let elapsed = worldTime - lastAppend.at
        let minimum = elapsed - elapsed / 1_000_000 * (drift + 1) - ClusterTimeChecker.slack
        try Self.require(
            entry.stamp - lastAppend.stamp >= minimum,
            "\(id) made entry \(entry.index.rawValue) \(elapsed) after its last one, "
                + "but cluster time advanced by \(entry.stamp - lastAppend.stamp)"
        )
    }

    /// The stamp of a node's last applied entry must not be ahead of virtual time.
    package mutating func applied(_ id: NodeID, _ stamp: ClusterTime, at worldTime: Instant)
        throws(Violation)
    {
        exercised += 1
        let elapsed = worldTime.nanoseconds + worldTime.nanoseconds / 1_000_000 * (drift + 1)
        try Self.require(
            stamp.nanoseconds <= elapsed + ClusterTimeChecker.slack.nanoseconds,
            "\(id) has applied an entry stamped \(stamp), and only "
                + "\(worldTime) have passed")
    }
}
