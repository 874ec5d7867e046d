// Performs the steps of the `Scrub` on the packs.
// Changes `scrub` and `damage`, and starts the verification of files.
extension NodeStorage {
    mutating func verifyBlocks() {
        guard configuration.blockCacheBytes > 0 else { return }
        verifyFiles()
        guard scrub.verifiedCount == nil else { return }
        scrub.verify()
        damage.repairs.retryAll()
        continueScan()
    }

    mutating func continueScan() {
        // Blocks that are still being written would seem damaged.
        guard writes.isEmpty else { return }
        switch scrub.nextStep(storedBytes: summary.blocks.stored, at: now) {
        case .rewind?: emit(.disk(.blocks(.scan(bytes: 0))))
        case .read(let bytes)?: emit(.disk(.blocks(.scan(bytes: bytes))))
        case nil: break
        }
    }

    /// A scan never reads more than it was asked for, so the next one need not wait.
    mutating func onScanned(damaged: [BlockName], isLast: Bool, _ state: some StoredState) {
        reportDamage(damaged, state)
        var batch = Scrub.Batch()
        batch.count = BlockRequest.maxScanCount
        batch.isLast = isLast
        batch.hasSkippedDamage = !damaged.allSatisfy(isDamaged)
        scrub.onRead(batch, at: now)
        if scrub.verifiedCount != nil { continueScan() }
    }
}
