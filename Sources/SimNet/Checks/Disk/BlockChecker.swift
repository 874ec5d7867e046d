/// The packs have every block that a node needs, and keep no dead or damaged one.
package struct BlockChecker: Sendable {
    package static let name = "blocks"

    /// Blocks may have been freed since the packs were last checked.
    private var needsPackCheck = false
    /// The oldest snapshot that the node kept at its last compaction.
    private var oldestKeptSnapshot = LogIndex.zero
    private var repairs = RepairJobs()
    /// The node's term when it said that it lacks blocks, and whether it had already voted in it.
    private var lastBallot = (term: Term.zero, hasVoted: false)

    mutating func forgetProcess() {
        needsPackCheck = false
        oldestKeptSnapshot = .zero
        repairs = RepairJobs()
    }

    // MARK: Compaction

    package mutating func compacted(keepingFrom snapshot: LogIndex) {
        needsPackCheck = true
        oldestKeptSnapshot = snapshot
    }

    /// A backup has released the blocks that it had pinned.
    package mutating func backupEnded() { needsPackCheck = true }

    /// True once after blocks may have been freed. `checkFreed` is then due.
    package mutating func isPackCheckDue() -> Bool { exchange(&needsPackCheck, with: false) }

    /// Checks the packs once a compaction has freed what it can. Of the blocks that were written
    /// before the oldest snapshot was begun, only those that a snapshot or a backup names may be
    /// left. That is what removes erased text from the packs.
    package func checkFreed(
        _ directory: DirectoryView, pinned: [ClosedRange<LogIndex>], _ library: BlockLibrary
    ) -> [Violation] {
        guard let writer = directory.writer else { return [] }
        let disk = directory.disk
        let snapshots = disk.listing.compactMap { name -> LogIndex? in
            if case .snapshot(let index) = DataFile(name: name) { index } else { nil }
        }
        guard let newest = snapshots.max() else { return [] }
        let file = DataFile.snapshotName(newest)
        let snapshot = try? Snapshot(
            decoding: disk.read(file) ?? [], file: file, incarnation: writer.incarnation)
        var found = Self.checkPacks(directory, of: writer, snapshot: snapshot)
        for name in writer.files.packs.copies.map(\.name) {
            guard let uses = library.uses(of: name, by: directory.id),
                uses.upperBound < oldestKeptSnapshot, !pinned.contains(where: uses.overlaps)
            else { continue }
            found.append(
                Violation(Self.name, "\(directory.id) keeps the block \(name), which nothing uses"))
        }
        return found
    }

    /// The packs have every block that the snapshot names, and nothing but the blocks of their
    /// index. Call it only while no write is pending.
    static func checkPacks(_ directory: DirectoryView, of writer: LogWriter, snapshot: Snapshot?)
        -> [Violation]
    {
        var found: [Violation] = []
        func fail(_ problem: String) { found.append(Violation(name, "\(directory.id) \(problem)")) }
        let disk = directory.disk
        let packs = writer.files.packs
        let readable = packs.read(packs.names).perform(on: DiskFiles(disk: disk)).blocks
        let present = Set(readable.map(\.name))
        let chunks = directory.packs.isIncomplete ? [] : snapshot?.chunks ?? []
        for name in BlockManifest.names(inChunks: chunks.count, { chunks[$0] }) ?? []
        where !present.contains(name) && !directory.packs.struck.contains(name) {
            fail("lacks the block \(name) of its snapshot")
        }
        guard !disk.packs.contains(where: directory.packs.files.contains) else { return found }
        var strayBytes = 0
        for copy in packs.copies {
            let bytes = DiskFiles(disk: disk).read(copy.file, copy.range) ?? []
            strayBytes -= DataBlock(copy.name, verifying: bytes)?.bytes.count { $0 != 0 } ?? 0
        }
        for name in disk.packs {
            let count = disk.read(name)?.count { $0 != 0 } ?? 0
            if count == 0 { fail("keeps \(name), which has no blocks") }
            strayBytes += count
        }
        if strayBytes != 0 { fail("keeps \(strayBytes) bytes of dead blocks") }
        return found
    }

    /// A node evicts what it has written, so a compaction up to that index must keep it. Such a
    /// compaction rarely follows at once, so it is tried on a copy.
    package static func checkCompactionKeeps(
        _ names: [BlockName], at index: LogIndex, _ directory: DirectoryView
    ) -> [Violation] {
        guard var packs = directory.writer?.files.packs else { return [] }
        _ = packs.free(before: index)
        return names.filter { !packs.contains($0) }.map {
            Violation(name, "\(directory.id) would free the block \($0), which it has just written")
        }
    }

    /// The number of blocks in each pack in which whole pages are dead, or with `mayMove`, smaller
    /// pieces that take more space than its blocks.
    package static func wastefulPacks(_ directory: DirectoryView, mayMove: Bool, segmentBytes: Int)
        -> [Int]
    {
        let disk = directory.disk
        var liveRanges: [String: [Range<Int>]] = [:]
        for copy in directory.writer?.files.packs.copies ?? [] {
            liveRanges[copy.file, default: []].append(copy.range)
        }
        return disk.packs.compactMap { pack in
            guard let length = disk.read(pack)?.count, !directory.packs.files.contains(pack) else {
                return nil
            }
            let ranges = liveRanges[pack] ?? []
            let live = ranges.reduce(0) { $0 + $1.count }
            let isWasteful =
                disk.emptyPageBytes(of: pack, outside: ranges) > live / 8
                || mayMove
                    && min(disk.allocatedBytes(of: pack) ?? 0, length) > 2 * live + segmentBytes
                        / 256
            return isWasteful ? ranges.count : nil
        }
    }

    // MARK: Repairs

    /// The last of the pending jobs writes new copies of these damaged blocks.
    package mutating func willRepair(_ names: [BlockName], pendingJobs: Int) {
        repairs.add(names, pendingJobs: pendingJobs)
    }

    package mutating func finished(_ job: StorageJob) { repairs.finish(job) }

    /// A node reports only the repairs that a restart would find.
    package mutating func repairReported(of name: BlockName, by id: NodeID) -> Violation? {
        guard !repairs.takeSaved(name) else { return nil }
        return Violation(
            Self.name, "\(id) reports the block \(name) as repaired, but a restart would undo that")
    }

    // MARK: Rejoining

    /// A node may save a snapshot before it has the blocks, if it says so and does not vote meanwhile.
    package mutating func beganFetching(in term: Term, hasVoted: Bool) {
        lastBallot = (term, hasVoted)
    }

    /// True if a node that is fetching may send this message only if it has all of its blocks.
    package func isNewVote(_ message: RaftMessage) -> Bool {
        let (term, hasVoted) = lastBallot
        switch message.body {
        // It cast this vote while it was complete, and the answer has waited for the disk.
        case .voteResponse where message.term < term || message.term == term && hasVoted:
            return false
        case .preVoteRequest, .voteResponse(granted: true): return true
        default: return false
        }
    }

    /// After a crash, a node may turn out to have all of its blocks, and then votes without notice.
    package static func checkMayVote(needing blocks: [BlockName], _ directory: DirectoryView)
        -> Violation?
    {
        directory.absent(blocks).first.map {
            Violation(name, "\(directory.id) votes before it has fetched the block \($0)")
        }
    }

    /// A node that has finished fetching lacks only the blocks that no peer could send.
    package static func checkFetched(lacking: [BlockName], unavailable: Int, _ id: NodeID)
        -> Violation?
    {
        guard lacking.count > unavailable else { return nil }
        return Violation(name, "\(id) has finished fetching, but lacks \(lacking)")
    }
}
