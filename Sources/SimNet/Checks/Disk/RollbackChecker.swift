/// After a member is upgraded, the log stays readable by its old program for the promised time.
package struct RollbackChecker: Checker {
    package static let name = "rollback"
    /// How many upgrades of members were compared with a rise of the cluster version.
    package private(set) var exercised = 0

    /// The newest version that each node's program supports.
    private var versions = PerNode<UInt32?>(nil)
    private var upgrades = PerNode<(from: UInt32, at: Instant)?>(nil)
    /// The maximum clock drift, in parts per million.
    private let drift: Int64

    package init(drift: Int64) { self.drift = drift }

    package mutating func started(_ id: NodeID, supporting version: UInt32, at now: Instant) {
        if let old = versions[id], old < version { upgrades[id] = (old, now) }
        versions[id] = version
    }

    /// A leader has appended an entry with this stamp, which raises the version from `current`.
    package mutating func raised(
        from current: UInt32, stamp: ClusterTime, members: [NodeID], delay: Interval,
        at now: Instant
    ) throws(Violation) {
        // A new cluster does not wait.
        guard stamp >= .zero + delay else { return }
        for member in members {
            guard let upgrade = upgrades[member], upgrade.from <= current else { continue }
            exercised += 1
            try Self.require(
                now - upgrade.at >= delay - delay / 1_000_000 * (drift + 1),
                "the cluster version rises \(now - upgrade.at) after the upgrade "
                    + "of \(member), which may be rolled back for \(delay)")
        }
    }
}
