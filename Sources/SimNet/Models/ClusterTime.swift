/// Cluster time, by which sessions and leases expire, never runs ahead of real time, never goes
/// back, and advances while there is a leader.
///
/// It starts at zero and advances with the monotonic clocks of the leaders (in section 6.3 of
/// Ongaro's thesis, sessions expire by the log's time). A jump of a wall clock must not move it.
/// The upper bound is virtual time on the fastest clock. Between two entries of one leader, the
/// lower bound is virtual time on the slowest clock; without a leader there is none.
package struct ClusterTimeBound: Checker {
    package static let name = "cluster-time"
    /// How many stamps were compared with virtual time.
    package private(set) var exercised = 0

    /// The most by which a clock runs fast, in parts per million.
    private let drift: Int64
    /// The last entry that a node has applied, and its stamp.
    private var newest = (index: LogIndex.zero, stamp: ClusterTime.zero)
    /// The most cluster time that may have passed before the world began.
    private var before = Interval.zero
    /// The last leader's term, with the stamp of its newest entry and the time at which it made that.
    private var led: (term: Term, stamp: ClusterTime, at: Instant)?
    /// Allows for rounding to whole nanoseconds.
    private static let slack = Interval.milliseconds(1)

    /// Makes a checker for clocks that run fast by at most `drift` parts per million.
    package init(drift: Int64) { self.drift = drift }

    /// At most this much cluster time had passed when the world began.
    package mutating func adopt(_ passed: Interval) { before = passed }

    /// A node has applied this entry.
    package mutating func applied(_ id: NodeID, _ entry: Entry) throws(Violation) {
        guard entry.index > newest.index else { return }
        let before = newest
        newest = (entry.index, entry.stamp)
        try Self.require(
            entry.stamp >= before.stamp,
            "\(id) has applied entry \(entry.index.rawValue), stamped "
                + "\(entry.stamp.nanoseconds / 1_000_000) ms, and entry \(before.index.rawValue) "
                + "before it is stamped \(before.stamp.nanoseconds / 1_000_000) ms")
    }

    /// A leader has made this entry. Cluster time must have advanced with its clock since the previous one.
    package mutating func made(_ id: NodeID, _ entry: Entry, at world: Instant) throws(Violation) {
        defer { led = (entry.term, entry.stamp, world) }
        guard let led, led.term == entry.term else { return }
        exercised += 1
        let passed = world - led.at
        let least = passed - passed / 1_000_000 * (drift + 1) - ClusterTimeBound.slack
        try Self.require(
            entry.stamp - led.stamp >= least,
            "\(id) made entry \(entry.index.rawValue) \(passed.milliseconds) ms after its last one, "
                + "and cluster time went on by \((entry.stamp - led.stamp).milliseconds) ms")
    }

    /// A node has applied entries up to this stamp.
    package mutating func applied(_ id: NodeID, _ stamp: ClusterTime, at world: Instant)
        throws(Violation)
    {
        exercised += 1
        let passed =
            before.nanoseconds + world.nanoseconds
            + world.nanoseconds / 1_000_000 * (drift + 1)
        try Self.require(
            stamp.nanoseconds <= passed + ClusterTimeBound.slack.nanoseconds,
            "\(id) has applied an entry stamped \(stamp.nanoseconds / 1_000_000) ms, and only "
                + "\(world.nanoseconds / 1_000_000) ms have passed")
    }
}
