/// A start and a compaction remove the snapshots and segments that nothing needs. It follows one
/// process, and reports as `LeftoverChecker`.
package struct CompactionChecker: Sendable {
    /// The newest segment that the node has closed, and its highest index.
    package private(set) var closed: (segment: UInt64, highest: LogIndex)?
    /// Segments that were begun in this boot, each with a bound on the indexes in all earlier ones.
    private var segmentBounds: [(segment: UInt64, bound: LogIndex)] = []

    /// Remembers, when the log has begun a segment, which indexes the earlier ones can hold.
    package mutating func willWrite(to segment: UInt64?, after highestWritten: LogIndex) {
        if let segment, segment != segmentBounds.last?.segment {
            segmentBounds.append((segment, highestWritten))
        }
    }

    /// The log has closed a segment; nil if the process has died meanwhile.
    package mutating func segmentClosed(_ segment: UInt64?, highest: LogIndex) {
        closed = segment.map { ($0, highest) }
    }

    /// A recovery leaves no temporary file, and no segment before a gap.
    static func checkStart(_ directory: DirectoryView) -> [Violation] {
        var problems: [String] = []
        var segments: [UInt64] = []
        for name in directory.disk.listing {
            switch DataFile(name: name) {
            case .temporary: problems.append("starts and keeps \(name)")
            case .log(let number): segments.append(number)
            case .identity, .snapshot, .syncMark, .blocks, .other: break
            }
        }
        if let first = segments.min(), segments.max() != first + UInt64(segments.count - 1) {
            problems.append("starts and keeps segments before a gap: \(segments)")
        }
        return problems.map { Violation(LeftoverChecker.name, "\(directory.id) \($0)") }
    }

    /// A compaction must remove all snapshots but the newest and those that are `kept`, and the
    /// segments that `index` covers.
    package func checkCompaction(
        through index: LogIndex, keeping kept: [LogIndex], _ directory: DirectoryView, _ node: Node
    ) -> [Violation] {
        var problems: [String] = []
        var excused: [String] = []
        for job in directory.jobs where job.kind == .removal {
            for case .delete(let name) in job { excused.append(name) }
        }
        let names = directory.disk.listing.filter { !excused.contains($0) }
        let snapshots = names.filter { $0.hasPrefix("snapshot-") && !$0.hasSuffix(".tmp") }.sorted()
        if !snapshots.dropLast().allSatisfy(kept.map(DataFile.snapshotName).contains) {
            problems.append("compacts its log and keeps \(snapshots)")
        }
        // An installed snapshot is compacted before the write that starts the next segment.
        if let closed, closed.highest <= index,
            node.base.raft.log.start.index < node.base.state.applied.index,
            node.base.raft.snapshot?.point.index ?? .zero > closed.highest,
            case let name = DataFile.logName(closed.segment), names.contains(name)
        {
            problems.append("purges its log and keeps \(name)")
        }
        if let needed = segmentBounds.last(where: { $0.bound <= index }),
            case let covered = DataFile.logName(needed.segment - 1), names.contains(covered)
        {
            problems.append("compacts its log through \(index.rawValue) and keeps \(covered)")
        }
        return problems.map { Violation(LeftoverChecker.name, "\(directory.id) \($0)") }
    }
}
