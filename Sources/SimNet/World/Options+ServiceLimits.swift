// Small limits for locks, queues, the cache, registers, idempotency keys and late answers.
extension Options {
    /// Makes some of these limits very small in every second run. They shorten answers and split
    /// work, but do not keep the cluster from serving.
    mutating func drawServiceLimits(from prng: inout Prng) {
        guard prng.chance(1, in: 2) else { return }
        func draws() -> Bool { prng.chance(1, in: 2) }
        if draws() { state.expiriesPerEntry = prng.int(in: 1..<4) }
        if draws() { state.lockOwnersPerAnswer = prng.int(in: 1..<4) }
        if draws() { state.lockOwnersPerQuery = prng.int(in: 1..<4) }
        if draws() { state.locksPerPage = prng.int(in: 1..<4) }
        if draws() { state.cacheKeysPerPage = prng.int(in: 1..<5) }
        if draws() { state.registerBlockBytes = prng.int(in: 0..<400) }
        if draws() {
            state.idempotencyKeyLife = .seconds(Int64(prng.int(in: 3..<30))) * load.stretch
        }
        if draws() { state.queueWorkPerEntry = prng.int(in: 1..<4) }
        if draws() { state.deduplicationWindow = .seconds(Int64(prng.int(in: 1..<20))) }
        if draws() { state.idleQueueLife = .milliseconds(Int64(prng.int(in: 1..<5_000))) }
        if draws() { state.scheduleGrace = .milliseconds(Int64(prng.int(in: 0..<3_000))) }
        if draws() { state.idempotencyKeyCount = prng.int(in: 1..<24) }
        if draws() { state.lateAnswerLife = .milliseconds(Int64(prng.int(in: 0..<5_000))) }
        if draws() { state.lateAnswerBytes = prng.int(in: 0..<24) }
        if draws() { state.lateAnswerTotalBytes = prng.int(in: 0..<600) }
        if mix != .clusters, mix != .calm, prng.chance(1, in: 6) {
            state.workPerEntry = prng.int(in: 1..<12)
        }
    }
}
