/// Recovery tells fill and torn writes from damage to the log's last batch. It follows one directory, and
/// reports as `DirectoryChecker`.
///
/// That batch is the only one that no later batch vouches for, and a real fault rarely hits it at the
/// right moment. So this checker tries faults on copies of the disk.
package struct LogTailChecker: Sendable {
    /// How many batches have overwritten fill.
    private var count = 0
    private var hasTriedSectors = false

    /// Call it when a batch that has overwritten fill is synced. True if `check` is due: for an early
    /// batch, and for the first one that spans sectors.
    package mutating func isDue(after batch: Range<Int>) -> Bool {
        count += 1
        guard !hasTriedSectors, !Self.split(batch).isEmpty else { return count == 2 }
        hasTriedSectors = true
        return true
    }

    /// `batch` is the place of that batch in `file`.
    package static func check(_ batch: Range<Int>, in file: String, _ directory: DirectoryView)
        -> Violation?
    {
        guard let fill = directory.writer?.fillPattern else { return nil }
        // The mark is not synced yet, so after a power failure it does not cover the batch.
        let restarted = directory.diskAfterPowerFailure(Prng(seed: 0))
        func recover(_ disk: Disk, _ range: Range<Int>, _ replacement: [UInt8]) -> RecoveryResult? {
            var damaged = disk.read(file)
            damaged?.replaceSubrange(range, with: replacement)
            return try? DataDirectory.recover(
                names: disk.listing, node: directory.id,
                machine: MachineBoot(directory.powerLosses + 1)
            ) { $0 == file ? damaged : disk.read($0) }
        }
        func violation(_ problem: String) -> Violation {
            Violation(DirectoryChecker.name, "\(directory.id) would \(problem)")
        }
        guard let intact = recover(restarted, 0..<0, []), !intact.tornTail else {
            return violation("find its log torn after a power failure now, although all is synced")
        }
        let zeros = [UInt8](repeating: 0, count: batch.count)
        for range in [batch, batch.dropFirst(batch.count / 2)]
        where recover(restarted, range, Array(zeros[..<range.count]))?.durable.mayLackTail == false
            && restarted.read(file)?[range].allSatisfy({ $0 == 0 }) == false
        {
            return violation("trust its log although the end of the last batch reads as zeros")
        }
        // A power failure before the sync could have kept any of the sectors.
        for range in split(batch) {
            let found = recover(restarted, range, fill.bytes(in: range))
            guard found?.tornTail == true, found?.durable.mayLackTail == intact.durable.mayLackTail
            else { return violation("not simply drop a last batch that lacks some of its sectors") }
        }
        // Nothing shows what else was lost, and it may have been a vote.
        guard recover(directory.disk, batch, fill.bytes(in: batch)) == nil else {
            return violation("start although its log ends before the sync mark")
        }
        return nil
    }

    /// The part of a batch in its first sector, and the rest; nothing if one of them is so short that it
    /// could equal the fill by chance.
    private static func split(_ batch: Range<Int>) -> [Range<Int>] {
        let end = (batch.lowerBound / Disk.sectorBytes + 1) * Disk.sectorBytes
        return min(end - batch.lowerBound, batch.upperBound - end) >= 16
            ? [batch.lowerBound..<end, end..<batch.upperBound] : []
    }
}
