extension Options {
    /// In two runs of three, nodes keep old entries and snapshots only on disk, as `parley-node` does.
    /// In half of those, they keep cold blocks there too.
    mutating func drawStorage(from prng: inout Prng) {
        guard prng.chance(2, in: 3) else { return }
        limits.logTailBytes = prng.chance(1, in: 4) ? 1 : 1 << prng.int(in: 8..<16)
        // A node that reloads disturbs its clients, like one that crashes.
        if mix != .calm, prng.chance(1, in: 4) { limits.restoreBytes = 1 << prng.int(in: 12..<17) }
        if prng.chance(1, in: 2) {
            limits.erasureDelay = .milliseconds(Int64(prng.int(in: 500..<20_000))) * load.stretch
        }
        // The step models do not know that a step may have to wait for a block.
        guard mix != .calm, !usesStepModels, prng.chance(2, in: 3) else { return }
        limits.blockCacheBytes = prng.chance(1, in: 4) ? 1 : 1 << prng.int(in: 8..<14)
        limits.blockIdleTime = .milliseconds(prng.chance(1, in: 4) ? 0 : 1 << prng.int(in: 4..<13))
        state.historyBlockBytes = min(state.historyBlockBytes, 1 << prng.int(in: 7..<14))
        if prng.chance(1, in: 2) { state.jobBlockBytes = 1 << prng.int(in: 1..<8) }
    }

    static let unreachedJobBlockBytes = 1 << 30

    /// The reference model knows nothing of sealed jobs, so such a run is judged by the checkers of
    /// what clients observe.
    var sealsJobs: Bool { state.jobBlockBytes < Self.unreachedJobBlockBytes }
}
