// Limits at or near their smallest useful values, and the limits of images and callers.
extension Options {
    /// Sets one or two limits to about their minimum in every fourth run.
    mutating func drawMinimalLimits(from prng: inout Prng) {
        guard mix != .clusters else { return }
        drawImageLimits(from: &prng)
        if prng.chance(1, in: 4) { logBatchBytes = 1 << prng.int(in: 0..<10) }
        guard prng.chance(1, in: 4) else { return }
        for _ in 0..<prng.int(in: 1..<3) { minimizeOneLimit(&prng) }
    }

    private mutating func minimizeOneLimit(_ prng: inout Prng) {
        let tiny = prng.int(in: 1..<4)
        switch prng.int(in: 0..<14) {
        case 0: raft.readLease = .microseconds(Int64(tiny))
        case 1: raft.readLease = .milliseconds(Int64(prng.int(in: 1..<90)))
        case 2: raft.inflightBytes = tiny
        case 3: raft.appendBytes = tiny
        case 4: raft.uncommittedBytes = 256 * tiny
        case 5:
            // Each batch has its own segment.
            segmentBytes = tiny
            limits.snapshotLogBytes = min(limits.snapshotLogBytes, 1_024 * tiny)
            raft.trailingBytes = min(raft.trailingBytes, prng.int(in: 0..<512))
        case 6:
            limits.snapshotLogBytes = tiny
            raft.trailingBytes = prng.int(in: 0..<512)
        case 7:
            limits.snapshotLogBytes = min(limits.snapshotLogBytes, 8_192)
            limits.snapshotPartBytes = tiny
        case 8:
            state.historyCount = tiny
            state.historyBlockBytes = prng.int(in: 1..<200)
        case 9: state.clientSessions = 1 + tiny
        case 10: limits.pendingRequests = tiny
        case 11: limits.clientBacklog = tiny
        case 12: limits.checkpointEntries = UInt64(1 + tiny)
        default: limits.applyBatch = tiny
        }
    }

    private mutating func drawImageLimits(from prng: inout Prng) {
        // Pieces have a 32nd of this size.
        if prng.chance(1, in: 6) { limits.imageBytes = prng.int(in: 32..<512) }
        if prng.chance(1, in: 3) { limits.imageQuota = UInt64(prng.int(in: 10..<30)) * 100 }
        if prng.chance(1, in: 3) {
            state.uploadExpiry = .milliseconds(Int64(prng.int(in: 2_000..<15_000)))
        }
        if prng.chance(1, in: 3) {
            // While a member is leaving, an upload may wait for a second and a tick before it counts
            // that member's copy. With a shorter timeout, every attempt would be aborted first.
            let shortest = load.changesMembers ? 1_500 : 500
            let drawn = prng.int(in: 500..<3_000)
            limits.imageStallTimeout = .milliseconds(Int64(max(shortest, drawn)))
        }
        if prng.chance(1, in: 2) { state.imagesPerPage = prng.int(in: 1..<4) }
        if prng.chance(1, in: 3) { limits.imageCopies = prng.int(in: 1..<4) }
        if prng.chance(1, in: 3) { limits.imageBatch = prng.int(in: 1..<4) }
    }

    /// Draws the limits per caller, which apply only with tokens.
    mutating func drawCallerLimits(from prng: inout Prng) {
        guard load.tokens, !load.hasGreedyCaller else { return }
        if prng.chance(1, in: 2) { limits.uploadsPerCaller = prng.int(in: 1..<3) }
        // A client that is throttled must not count as idle.
        guard limits.inactivityTimeout == .zero else { return }
        if prng.chance(1, in: 4) { limits.callerRate = prng.int(in: 3..<20) }
        limits.userRate = limits.callerRate / 2
        // Each client must be able to connect, and two of them may share a user.
        let sharesUsers = load.sharesUsers || load.focus.contains(.images)
        if prng.chance(1, in: 4) { limits.callerConnections = sharesUsers ? 2 : 1 }
    }
}
