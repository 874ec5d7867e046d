extension Options {
    /// Shrinks the sizes of production's storage, so that a short run reaches them. One run in ten
    /// stands for a program that drives `Node` without packs.
    mutating func drawStorage(from prng: inout Prng) {
        let isMinimal = prng.chance(1, in: 10)
        limits.logTailBytes = prng.chance(1, in: 4) ? 1 : 1 << prng.int(in: 8..<16)
        // A node that reloads disturbs its clients, like one that crashes.
        if mix != .calm, prng.chance(1, in: 4) { limits.restoreBytes = 1 << prng.int(in: 12..<17) }
        if prng.chance(1, in: 2) {
            limits.erasureDelay = .milliseconds(Int64(prng.int(in: 500..<20_000))) * load.stretch
        }
        guard !isMinimal else { return drawMinimalDriver(from: &prng) }
        limits.blockCacheBytes = prng.chance(1, in: 4) ? 1 : 1 << prng.int(in: 8..<14)
        limits.blockIdleTime = .milliseconds(prng.chance(1, in: 4) ? 0 : 1 << prng.int(in: 4..<13))
        state.historyBlockBytes = min(state.historyBlockBytes, 1 << prng.int(in: 7..<14))
        state.jobBlockBytes = 1 << prng.int(in: 1..<8)
    }

    /// Makes slices short and work expensive.
    mutating func drawWork(from prng: inout Prng) {
        guard usesPacks, mix != .calm, mix != .clusters else { return }
        if prng.chance(1, in: 6) { state.itemsPerSlice = prng.int(in: 1..<4) }
        guard prng.chance(load.tokens ? 7 : 1, in: 8) else { return }
        limits.workUnit = .microseconds(1 << prng.int(in: 8..<10))
        // An application reads many blocks, and must still finish once the faults have stopped.
        if load.archiveBytes + load.streamBytes + load.backlogBytes > 0 { limits.callerWork = 100 }
        // An operator has set the limit.
        if prng.chance(1, in: 3) { limits.lendsSpareWork = false }
    }

    /// Leaves off what such a program need not support, or may not have turned on.
    private mutating func drawMinimalDriver(from prng: inout Prng) {
        (limits.blockCacheBytes, limits.callerWork, reportsPauses) = (0, 0, false)
        if prng.chance(1, in: 2) {
            (limits.logTailBytes, limits.restoreBytes, limits.erasureDelay) = (0, 0, .zero)
        }
        if prng.chance(1, in: 3) { limits.commandsPerEntry = 1 }
        if prng.chance(1, in: 4) { raft.readLease = .zero }
        raft.acknowledgesCommits = prng.chance(1, in: 2)
    }

    static let unreachedJobBlockBytes = 1 << 30

    var sealsJobs: Bool { state.jobBlockBytes < Self.unreachedJobBlockBytes }
    var usesPacks: Bool { limits.blockCacheBytes > 0 }
}
