import Protocols
import SimNet
import Testing

@testable import SimulationSupport

/// A block whose bytes all equal its number, so that a file shows which blocks it holds.
private func numberedBlock(_ number: UInt8) -> DataBlock {
    DataBlock(key: UInt64(number), bytes: [UInt8](repeating: number, count: 1_024))
}

private func blockNames(_ numbers: [UInt8]) -> [BlockName] {
    numbers.map { numberedBlock($0).name }
}

/// A data directory whose packs take two numbered blocks each, unless `segmentLimit` is larger.
private struct PackDirectory: FileSource {
    var disk = Disk()
    var writer: LogWriter
    /// Everything that was performed since the log was written.
    private(set) var operations: [FileOperation] = []

    init(segmentLimit: Int = 1_024) throws {
        var disk = Disk()
        for step in DataDirectory.format(incarnation: Incarnation(1), node: NodeID(1)) {
            disk.perform(step)
        }
        let recovered = try Self.recover(disk, segmentLimit: segmentLimit)
        (self.disk, self.writer) = (disk, recovered.writer)
        perform(recovered.operations)
        let entries = (1...20 as ClosedRange<UInt64>).map { logEntry($0) }
        let batch = LogWrite(hardState: HardState(term: Term(1)), startAfter: nil, entries: entries)
        let appends = writer.append([batch])
        let end = writer.end
        perform(appends + writer.syncOperations)
        writer.synced(through: end)
        operations = []
    }

    static func recover(_ disk: Disk, segmentLimit: Int = 1_024, lostTail: LostTailPolicy = .accept)
        throws -> RecoveryResult
    {
        let recovered = try DataDirectory.recover(
            names: disk.listing, segmentLimit: segmentLimit, lostTail: lostTail,
            read: { disk.read($0) })
        return try #require(recovered)
    }

    func length(of name: String) -> Int? { disk.read(name)?.count }

    func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        guard let bytes = disk.read(name), range.upperBound <= bytes.count else { return nil }
        return Array(bytes[range])
    }

    /// As on a file system without holes.
    func allocatedBytes(of name: String) -> Int? { length(of: name) }

    var packs: [String] { disk.listing.filter { DataFile.packNumber($0) != nil }.sorted() }

    /// The numbers of the blocks of which any byte is in a pack.
    var traces: Set<UInt8> {
        var found = Set<UInt8>()
        for name in packs { found.formUnion(disk.read(name) ?? []) }
        return found.subtracting([0])
    }

    mutating func perform(_ steps: [FileOperation]) {
        for step in steps { disk.perform(step) }
        operations += steps
    }

    /// Performs the work and all that follows from it. Returns the result for the node.
    @discardableResult
    mutating func run(_ work: [StorageWork]) -> BlockResult? {
        var (queue, result) = (work[...], BlockResult?.none)
        while let item = queue.popFirst() {
            switch item {
            case .job(let job):
                perform(Array(job))
                queue += writer.finished(job.completion)
            case .readBlocks(let read): queue += writer.finished(read.perform(on: self))
            case .deliver(.blocks(let delivered)): result = delivered
            case .deliver, .readEntries, .snapshotSaved: break
            }
        }
        return result
    }

    @discardableResult
    mutating func request(_ request: BlockRequest) -> BlockResult? {
        run(writer.plan(.blocks(request)))
    }

    /// Surveys until all findings are handled. Returns the numbers of the damaged blocks.
    @discardableResult
    mutating func survey(room: Int = .max) -> Set<UInt8> {
        var numbers = Set<UInt8>()
        for _ in 0..<6 {
            guard case .surveyed(let damaged, _) = request(.survey(room: room)) else { continue }
            numbers.formUnion(damaged.map { UInt8($0.key) })
        }
        return numbers
    }

    @discardableResult
    mutating func restart() throws -> RecoveryResult {
        let recovered = try Self.recover(disk, segmentLimit: writer.segmentLimit)
        writer = recovered.writer
        perform(recovered.operations)
        return recovered
    }

    mutating func flip(_ offset: Int, of file: String) {
        var bytes = disk.read(file) ?? []
        bytes[offset] ^= 1 << (offset % 8)
        perform([.overwrite(file, bytes)])
    }

    /// Writes the blocks, and saves a snapshot that refers to them.
    mutating func save(_ numbers: [UInt8], at index: UInt64) {
        request(.write(numbers.map(numberedBlock), usedAt: LogIndex(index - 1), damaged: false))
        request(.use(blockNames(numbers), at: LogIndex(index), ticket: 0))
        let stream = [BlockManifest.streamVersion, 9, 0, 0, 0, 0, 0, 0, 0]
        let chunks = [stream] + blockNames(numbers).map { $0.encoded() }
        let snapshot = Snapshot(point: logSnapshot(index).point, chunks: chunks)
        run(writer.plan(saving: snapshot, PersistToken(boot: Boot(1), sequence: index)))
    }

    /// Deletes the older snapshots, and frees their blocks.
    mutating func free() { run(writer.plan(.compact(through: .zero, keeping: []))) }

    mutating func expectReadable(_ numbers: [UInt8]) {
        let result = request(.read(blockNames(numbers), for: nil))
        let expected = BlockResult.read(numbers.map(numberedBlock), damaged: [], for: nil)
        #expect(result == expected)
    }
}

@Suite("Packs of blocks")
struct PackTests {
    @Test("a block is written once, however many snapshots refer to it")
    func writtenOnce() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.save([1, 2, 3], at: 20)
        directory.free()
        let lengths = directory.packs.map { directory.length(of: $0) ?? 0 }
        #expect(lengths == [2_048, 1_024])
        directory.expectReadable([1, 2, 3])
    }

    @Test("an old snapshot that is saved again during a compaction is deleted once")
    func savedAgain() throws {
        var directory = try PackDirectory()
        directory.save([1], at: 10)
        directory.save([1], at: 20)
        let token = PersistToken(boot: Boot(1), sequence: 30)
        let again = directory.writer.plan(saving: logSnapshot(10), token)
        directory.run(again + directory.writer.plan(.compact(through: .zero, keeping: [])))
        directory.save([1], at: 30)
        directory.free()
        let deletion = FileOperation.delete(DataFile.snapshotName(LogIndex(10)))
        #expect(directory.operations.count { $0 == deletion } == 1)
    }

    @Test("dead blocks become zeros, and an empty pack is deleted")
    func deadBlocks() throws {
        var directory = try PackDirectory()
        directory.save([1, 2, 3, 4], at: 10)
        directory.save([2], at: 20)
        directory.free()
        #expect(directory.packs == [DataFile.packName(1)])
        #expect(directory.traces == [2])
        directory.expectReadable([2])
    }

    @Test("a hole includes the neighbors that died earlier, so that their shared pages are freed")
    func adjacentHoles() throws {
        var directory = try PackDirectory(segmentLimit: 8_192)
        directory.save([1, 2, 3, 4, 5], at: 5)
        directory.save([1, 3, 5], at: 10)
        directory.free()
        directory.save([1, 5], at: 20)
        directory.free()
        #expect(directory.operations.contains(.punchHole(DataFile.packName(1), 1_024..<4_096)))
    }

    @Test("many blocks are freed in several jobs")
    func freedInSlices() throws {
        var directory = try PackDirectory()
        directory.save(Array(1...40), at: 10)
        directory.save([39], at: 20)
        let work = directory.writer.plan(.compact(through: .zero, keeping: []))
        #expect(directory.writer.files.packs.count == 32)
        directory.run(work)
        #expect(directory.traces == [39])
    }

    @Test("a backup keeps the blocks of its snapshot, and no later ones")
    func pinnedSnapshot() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        let pin = directory.writer.pin(snapshot: LogIndex(10), through: LogIndex(12))
        directory.save([2, 3], at: 15)
        directory.save([2], at: 20)
        directory.free()
        #expect(directory.traces == [1, 2])
        directory.run(directory.writer.release(pin))
        #expect(directory.traces == [2])
    }

    @Test("at most two backups outlast a snapshot, and they keep none of its files")
    func pinLimit() throws {
        var directory = try PackDirectory()
        var pins: [BackupPin] = []
        directory.save([1], at: 5)
        for index in [5, 10] as [UInt64] {
            pins.append(directory.writer.pin(snapshot: LogIndex(index), through: LogIndex(index)))
            #expect(directory.writer.admitsBackup)
            directory.save([1], at: index + 5)
            directory.free()
        }
        #expect(!directory.writer.admitsBackup)
        directory.run(directory.writer.release(pins[0]))
        #expect(directory.writer.admitsBackup)
        let snapshots = directory.disk.listing.filter { $0.hasPrefix("snapshot") }.sorted()
        #expect(snapshots == [DataFile.snapshotName(LogIndex(15))])
    }

    @Test("blocks that a kept snapshot names can be freed, and are missing after a restart")
    func freedEarly() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.request(.write([2, 3].map(numberedBlock), usedAt: LogIndex(20), damaged: false))
        #expect(directory.request(.free(before: LogIndex(20))) == .written)
        #expect(directory.traces == [2, 3])
        try directory.restart()
        #expect(directory.writer.files.packs.names == blockNames([2, 3]))
    }

    @Test("after a power loss, the packs have the blocks of the newest snapshot and no dead ones")
    func powerLoss() throws {
        let start = try PackDirectory()
        let older: [UInt8] = [1, 2, 3, 4, 5]
        let newer: [UInt8] = [2, 5, 6, 7]
        var complete = start
        complete.save(older, at: 10)
        complete.save(newer, at: 20)
        complete.free()
        var prng = Prng(seed: 1)
        for count in 0...complete.operations.count {
            for loss in [Loss.unsynced, .nothing, .power, .power, .power] {
                var directory = start
                directory.perform(Array(complete.operations[..<count]))
                _ = directory.disk.crash(loss, from: &prng)
                let recovered = try PackDirectory.recover(directory.disk)
                directory.writer = recovered.writer
                directory.perform(recovered.operations)
                let index = recovered.durable.snapshot?.point.index
                if index == LogIndex(10) { directory.expectReadable(older) }
                if index == LogIndex(20) {
                    directory.expectReadable(newer)
                    #expect(directory.traces == Set(newer))
                }
                // The index is saved first, so it may also list the blocks of the next snapshot.
                let listed = Set(recovered.writer.files.packs.names.map { UInt8($0.key) })
                #expect(directory.traces == listed, "after \(count) operations")
            }
        }
    }

    @Test(
        "a survey finds what a write has hidden, even if the block before it is repaired first",
        arguments: [false, true])
    func repairedProbe(isDuringSurvey: Bool) throws {
        var directory = try PackDirectory(segmentLimit: 8_192)
        directory.save([1, 2, 3], at: 10)
        directory.perform([.truncate(DataFile.packName(1), length: 0)])
        var survey: [StorageWork] = []
        if isDuringSurvey {
            directory.save([4], at: 15)
            survey = directory.writer.plan(.blocks(.survey(room: 0)))
        }
        directory.request(.write([numberedBlock(3)], usedAt: LogIndex(20), damaged: true))
        directory.run(survey)
        #expect(directory.survey() == [1, 2])
    }

    @Test("a read and a scan report a damaged block, and its replacement is served")
    func damagedBlock() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.perform([.overwrite(DataFile.packName(1), [0xFF])])
        let found = directory.request(.read(blockNames([1, 2]), for: nil))
        #expect(found == BlockResult.read([numberedBlock(2)], damaged: blockNames([1]), for: nil))
        let scanned = directory.request(.scan(bytes: 1 << 20))
        #expect(scanned == BlockResult.scanned(damaged: blockNames([1]), isLast: true))
        directory.request(.write([numberedBlock(1)], usedAt: .zero, damaged: true))
        directory.expectReadable([1, 2])
    }

    @Test("the damaged copies of blocks with the same bytes are all freed")
    func damagedTwins() throws {
        var directory = try PackDirectory()
        let twins = [0, 7].map { DataBlock(key: $0, bytes: [UInt8](repeating: 9, count: 7)) }
        directory.request(.write(twins + [numberedBlock(1)], usedAt: .zero, damaged: false))
        directory.request(.write(twins, usedAt: .zero, damaged: true))
        directory.save([1], at: 10)
        directory.free()
        #expect(directory.traces == [1])
    }
}

@Suite("The index of the packs")
struct PackIndexFileTests {
    @Test("damage to any byte of one file costs nothing, and to both at most one block")
    func flippedByte() throws {
        var start = try PackDirectory()
        start.save([1, 2, 3], at: 10)
        let content = try #require(start.disk.read(PackIndex.fileName))
        for offset in content.indices {
            for files in PackIndex.fileNames.map({ [$0] }) + [PackIndex.fileNames] {
                var directory = start
                for file in files { directory.flip(offset, of: file) }
                try directory.restart()
                let kept = directory.writer.files.packs.names.map { UInt8($0.key) }
                #expect(kept.count >= 4 - files.count && directory.traces == Set(kept))
                directory.expectReadable(kept)
                #expect(Set(PackIndex.fileNames.map(directory.disk.read)).count == 1)
                #expect(try directory.restart().packIndexFault == nil)
            }
        }
    }

    @Test(
        "a lost index is refused only if its copy is lost too, until the loss is accepted",
        arguments: [Damage.missing, .malformed, .outdated])
    func lostIndex(reason: Damage) throws {
        var directory = try PackDirectory()
        directory.save([1], at: 10)
        let outdated = try #require(directory.disk.read(PackIndex.fileName))
        directory.save([1, 2], at: 20)
        let truncated = Array(try #require(directory.disk.read(PackIndex.fileName)).prefix(50))
        func lose(_ file: String) -> [FileOperation] {
            reason == .missing
                ? [.delete(file)]
                : [.create(file), .append(file, reason == .outdated ? outdated : truncated)]
        }
        directory.perform(lose(PackIndex.fileName))
        #expect(try directory.restart().packIndexFault == .repaired)
        directory.expectReadable([1, 2])

        directory.perform(PackIndex.fileNames.flatMap(lose))
        let disk = directory.disk
        #expect(throws: RecoveryError.corrupt(file: PackIndex.fileName, offset: 0, reason: reason))
        {
            _ = try PackDirectory.recover(disk, lostTail: .repairFromPeers)
        }
        #expect(try directory.restart().packIndexFault == .lost(reason))
        #expect(directory.traces == (reason == .outdated ? [1] : []))
    }

    @Test("a large index is written in parts")
    func largeIndex() throws {
        var directory = try PackDirectory(segmentLimit: 1 << 20)
        let blocks = (0..<9_000).map { DataBlock(key: $0, bytes: [1]) }
        directory.request(.write(blocks, usedAt: LogIndex(10), damaged: false))
        directory.save([], at: 10)
        #expect(directory.packs.count == 2)
        #expect(try directory.restart().packIndexFault == nil)
        #expect(directory.writer.files.packs.names == blocks.map(\.name))
    }
}

@Suite("The survey of the packs")
struct PackSurveyTests {
    private static let first = DataFile.packName(1)
    private static let accidents: [([FileOperation], Set<UInt8>)] = [
        ([.truncate(first, length: 1_500)], [2, 3]), ([.delete(first)], [1, 2, 3]),
        ([.create(first), .append(first, [UInt8](repeating: 99, count: 9_000))], [1, 2, 3]),
    ]

    /// One pack in which two of eight blocks are alive.
    private func sparseDirectory() throws -> PackDirectory {
        var directory = try PackDirectory(segmentLimit: 8_192)
        directory.save(Array(1...8), at: 10)
        directory.save([2, 6], at: 20)
        directory.free()
        return directory
    }

    @Test("damage to the open pack is reported, and spares later writes", arguments: 0..<3)
    func damagedOpenPack(accident: Int) throws {
        let (operations, lost) = Self.accidents[accident]
        var directory = try PackDirectory(segmentLimit: 8_192)
        directory.save([1, 2, 3], at: 10)
        directory.perform(operations)
        directory.save([1, 2, 3, 4], at: 20)
        directory.expectReadable([4])
        #expect(directory.survey() == lost)
    }

    @Test(
        "a short or missing pack is reported, and its repair survives a restart", arguments: 0..<2)
    func shortPack(accident: Int) throws {
        let (operations, lost) = Self.accidents[accident]
        var directory = try PackDirectory(segmentLimit: 1_536)
        directory.save([1, 2, 3, 4], at: 10)
        directory.perform(operations)
        #expect(directory.survey() == lost)
        directory.request(.write(lost.sorted().map(numberedBlock), usedAt: .zero, damaged: true))
        #expect(directory.survey() == [])
        #expect(directory.writer.files.packs.copies.count == 4)
        try directory.restart()
        directory.expectReadable([1, 2, 3, 4])
    }

    @Test("holes are punched again after a copy, and what stays dead is reported")
    func copiedPack() throws {
        var directory = try sparseDirectory()
        try directory.restart()
        let count = directory.operations.count
        directory.survey(room: 0)
        let hole = FileOperation.punchHole(Self.first, 2_048..<5_120)
        #expect(directory.operations[count...].count { $0 == hole } == 1)
        #expect(directory.request(.survey(room: 0)) == .surveyed(damaged: [], deadBytes: 6_144))
    }

    @Test("the blocks of a sparse pack move, and a read that was planned before finds them")
    func movedBlocks() throws {
        var directory = try sparseDirectory()
        let read = directory.writer.plan(.blocks(.read(blockNames([2]), for: nil)))
        directory.survey()
        #expect(directory.packs.map(directory.length) == [2_048])
        #expect(directory.run(read) == .read([numberedBlock(2)], damaged: [], for: nil))
    }

    @Test("blocks move even with the smallest limit for packs")
    func movesWithTinyLimit() throws {
        var directory = try sparseDirectory()
        let recovered = try PackDirectory.recover(directory.disk, segmentLimit: 1)
        directory.writer = recovered.writer
        directory.perform(recovered.operations)
        directory.survey()
        #expect(directory.packs.map(directory.length) == [1_024, 1_024])
    }

    @Test("a power loss during a move leaves exactly one copy of each block")
    func interruptedMove() throws {
        let start = try sparseDirectory()
        var (complete, prng) = (start, Prng(seed: 1))
        complete.survey()
        let move = complete.operations.dropFirst(start.operations.count)
        for count in 0...move.count {
            for loss in [Loss.unsynced, .nothing, .power, .power] {
                var directory = start
                directory.perform(Array(move.prefix(count)))
                _ = directory.disk.crash(loss, from: &prng)
                try directory.restart()
                directory.expectReadable([2, 6])
                let bytes = directory.packs.flatMap { directory.disk.read($0) ?? [] }
                #expect(bytes.count { $0 != 0 } == 2_048, "after \(count) operations")
            }
        }
    }
}
