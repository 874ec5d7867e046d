/// Verifies all blocks in the packs: slowly in the background, or at full speed for an operator.
struct BlockScan: Equatable, Sendable {
    fileprivate enum Mode: Equatable, Sendable {
        case background
        /// An operator has asked, so the scan must return to the first block.
        case requested
        case rewinding
        case verifying(count: Int)
    }

    fileprivate var mode = Mode.background
    /// When the background scan continues; nil while the driver is reading.
    fileprivate var resumeAt: Instant? = .zero
    fileprivate var hasOverflowed = false

    /// In the background, it verifies 1 MiB a second, and rests for this many `blockIdleTime`s
    /// between passes.
    fileprivate static let bytesPerPeriod = 256 << 10
    fileprivate static let pause: Int64 = 1_440
}

extension NodeStorage {
    /// About how many blocks an operator's verification has read; nil unless one is in progress.
    package var verifiedBlockCount: Int? {
        switch scan.mode {
        case .background: nil
        case .requested, .rewinding: 0
        case .verifying(let count): count
        }
    }

    /// Does nothing while an earlier verification is in progress.
    mutating func verifyBlocks() {
        guard configuration.blockCacheBytes > 0, scan.mode == .background else {
            return
        }
        scan.mode = .requested
        damage.lapAt = .zero
        continueScan()
    }

    /// Called once per maintenance period, and whenever a verification can continue.
    mutating func continueScan() {
        // Blocks that are still being written would seem damaged.
        guard let time = scan.resumeAt, writes.isEmpty else { return }
        let bytes: Int
        switch scan.mode {
        case .background:
            guard time <= now, summary.blocks.stored > 0 else { return }
            bytes = BlockScan.bytesPerPeriod
        case .requested, .rewinding: (scan.mode, bytes) = (.rewinding, 0)
        case .verifying: bytes = BlockRequest.maxScanCount * maximumSnapshotChunk
        }
        scan.resumeAt = nil
        emit(.disk(.blocks(.scan(bytes: bytes))))
    }

    mutating func onScanned(damaged: [BlockName], isLast: Bool, _ state: some StoredState) {
        reportDamage(damaged, state)
        // A pass is soon repeated if some of the damage could not be recorded.
        let hasOverflowed = scan.hasOverflowed || !damaged.allSatisfy(isDamaged)
        let idleTimes = !isLast ? 0 : hasOverflowed ? 1 : BlockScan.pause
        scan.resumeAt = now + configuration.blockIdleTime * idleTimes
        scan.hasOverflowed = hasOverflowed && !isLast
        switch scan.mode {
        case .background, .requested: break
        case .rewinding: scan.mode = .verifying(count: 0)
        case .verifying(let count):
            scan.mode =
                isLast ? .background : .verifying(count: count + BlockRequest.maxScanCount)
        }
        if verifiedBlockCount != nil { continueScan() }
    }
}
