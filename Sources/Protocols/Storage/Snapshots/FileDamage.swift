/// Damage to the files that a start reads, other than the packs. See `BlockRequest.scanFiles`.
///
/// ```
/// a pass finds damage ──► a new snapshot ──► compaction ──► a pass finds none: repaired
/// ```
///
/// The node has its state in memory, so it needs no other member for that.
struct FileDamage: Equatable, Sendable {
    /// It rests for a day between two passes.
    fileprivate var scrub = Scrub(idleTime: .seconds(60))
    /// When the first pass in the background begins.
    fileprivate var firstPassAt: Instant?
    /// What the last pass has found.
    fileprivate var files: [String] = []

    /// The start has just read these files, although perhaps from the cache.
    fileprivate static let firstPassDelay = Interval.seconds(3_600)
}

extension NodeStorage {
    /// The files that would keep this node from starting again.
    package var damagedFiles: [String] { fileDamage.files }

    /// How many steps a verification of those files has taken; nil unless one is in progress.
    package var verifiedFileCount: Int? { fileDamage.scrub.verifiedCount }

    mutating func verifyFiles() {
        fileDamage.scrub.verify()
        continueFileScan()
    }

    mutating func continueFileScan() {
        let firstPassAt = fileDamage.firstPassAt ?? now + FileDamage.firstPassDelay
        fileDamage.firstPassAt = firstPassAt
        guard firstPassAt <= now || verifiedFileCount != nil else { return }
        let size = snapshots.lastBytes + snapshots.logBytes
        switch fileDamage.scrub.nextStep(storedBytes: size, at: now) {
        case .rewind?: emit(.disk(.blocks(.scanFiles(bytes: 0))))
        case .read(let bytes)?: emit(.disk(.blocks(.scanFiles(bytes: bytes))))
        case nil: break
        }
    }

    mutating func onFilesScanned(damaged: [String], bytes: Int, isLast: Bool) {
        var batch = Scrub.Batch()
        batch.count = 1
        batch.bytes = min(max(bytes, 0), Int(Int32.max))
        batch.isLast = isLast
        fileDamage.scrub.onRead(batch, at: now)
        if isLast { recordDamagedFiles(damaged) }
        if verifiedFileCount != nil { continueFileScan() }
    }

    private mutating func recordDamagedFiles(_ damaged: [String]) {
        let known = exchange(&fileDamage.files, with: damaged)
        for file in damaged where !known.contains(file) { emit(.note(.fileDamaged(file))) }
        if !damaged.isEmpty {
            damage.requireSnapshot()
        } else if !known.isEmpty {
            mark(.filesRepaired)
            emit(.note(.filesRepaired))
        }
    }
}
