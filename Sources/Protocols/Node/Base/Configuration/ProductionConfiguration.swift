// What `parley-node` runs unless a setting changes it. Seeds start from the same values, and shrink
// them. The plain initializers leave off whatever needs more from a driver.
extension NodeLimits {
    package static var production: NodeLimits {
        var limits = NodeLimits()
        limits.setStateLimit(limits.stateBytes)
        limits.setRateLimit(1_000)
        limits.logTailBytes = 8 << 20
        limits.erasureDelay = .seconds(3_600)
        // Keep this small: while the node catches up, every event applies this many entries, and a
        // request to /health takes about ten events.
        limits.applyBatch = 96
        limits.commandsPerEntry = 64
        limits.callerWork = 20
        limits.lendsSpareWork = true
        limits.memberLimit = 10_000
        return limits
    }

    /// Sets `stateBytes` and the limits that follow from it.
    package mutating func setStateLimit(_ bytes: Int) {
        stateBytes = bytes
        restoreBytes = max(bytes / 4, 64 << 20)
        blockCacheBytes = min(bytes / 2, 64 << 20)
    }

    /// Sets `rateLimit` and the limits that follow from it.
    package mutating func setRateLimit(_ rate: Int) {
        rateLimit = rate
        rateBurst = max(1, 2 * rate)
        callerRate = 10 * rate
    }
}

extension RaftConfiguration {
    package static var production: RaftConfiguration {
        var raft = RaftConfiguration()
        // Not a setting: it must be the same on all members.
        raft.readLease = .milliseconds(200)
        raft.acknowledgesCommits = false
        return raft
    }
}
