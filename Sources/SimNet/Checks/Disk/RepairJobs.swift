/// Follows the new copies of damaged blocks through the background jobs of one process, which run in
/// order and count from 1.
struct RepairJobs: Sendable {
    private var finishedCount = 0
    /// The newest job that has saved the index of the packs.
    private var lastSave = 0
    private var writes: [(name: BlockName, job: Int)] = []

    /// The last of the pending jobs writes these blocks.
    mutating func add(_ names: [BlockName], pendingJobs: Int) {
        writes += names.map { ($0, finishedCount + pendingJobs) }
    }

    mutating func finish(_ job: StorageJob) {
        finishedCount += 1
        guard let last = writes.last, last.job >= lastSave else { return }
        let savesIndex = job.contains {
            if case .rename(_, PackIndex.fileName) = $0 { true } else { false }
        }
        if savesIndex { lastSave = finishedCount }
    }

    /// Forgets one copy of the block that the saved index lists; false if there is none.
    mutating func takeSaved(_ name: BlockName) -> Bool {
        guard let position = writes.firstIndex(where: { $0.name == name && $0.job < lastSave })
        else { return false }
        writes.remove(at: position)
        return true
    }
}
