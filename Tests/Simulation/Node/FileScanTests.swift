import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld
@testable import SimulationSupport

/// A data directory with several segments, a snapshot and a pack, whose cache hides damage.
private struct CachedDirectory {
    static let block = DataBlock(key: 1, bytes: [UInt8](repeating: 1, count: 100))

    var disk = Disk()
    var writer: LogWriter
    private var last: UInt64 = 0

    init() throws {
        var disk = Disk()
        disk.hidesDamage = true
        for step in DataDirectory.format(incarnation: Incarnation(1), node: NodeID(1)) {
            disk.perform(step)
        }
        let found = try DataDirectory.recover(names: disk.listing, segmentLimit: 256) {
            disk.read($0)
        }
        let recovered = try #require(found)
        for step in recovered.operations { disk.perform(step) }
        self.disk = disk
        writer = recovered.writer
        request(.write([Self.block], usedAt: LogIndex(1), damaged: false))
        append()
        takeSnapshot()
        for _ in 0..<8 { append() }
    }

    var segments: [String] { disk.listing.filter { $0.hasPrefix("log-") }.sorted() }

    mutating func append() {
        last += 1
        let write = LogWrite(hardState: HardState(term: Term(1)), entries: [logEntry(last)])
        let appends = writer.append([write])
        for step in appends + writer.syncOperations { disk.perform(step) }
        writer.synced(through: writer.end)
    }

    mutating func takeSnapshot() {
        let point = SnapshotPoint(index: LogIndex(last), term: Term(1))
        let snapshot = Snapshot(point: point, chunks: [[1, 2, 3], [4, 5]])
        run(writer.plan(saving: snapshot, PersistToken(boot: writer.boot, sequence: last)))
    }

    /// What a node does about damaged files.
    mutating func purge() {
        let highest = writer.closeSegment()
        append()
        takeSnapshot()
        run(writer.plan(.compact(through: highest, keeping: [])))
    }

    @discardableResult
    mutating func request(_ request: BlockRequest) -> BlockResult? {
        run(writer.plan(.blocks(request)))
    }

    /// The damaged files of the rest of the pass, which reads as little as possible in each step.
    mutating func scan() -> [String] {
        while case .filesScanned(let damaged, _, let isLast) = request(.scanFiles(bytes: 1)) {
            if isLast { return damaged }
        }
        return ["no result"]
    }

    @discardableResult
    private mutating func run(_ work: [StorageWork]) -> BlockResult? {
        var queue = work[...]
        var result: BlockResult?
        while let item = queue.popFirst() {
            switch item {
            case .job(let job):
                for step in job { disk.perform(step) }
                queue += writer.finished(job.completion)
            case .readBlocks(let read):
                queue += writer.finished(read.perform(on: DiskFiles(disk: disk, hasCache: true)))
            case .deliver(.blocks(let delivered)): result = delivered
            case .deliver, .readEntries, .snapshotSaved: break
            }
        }
        return result
    }
}

@Suite("Verifying a data directory reads the medium")
struct FileScanTests {
    @Test("a scan finds a damaged block that a client still gets from the cache")
    func hiddenBlock() throws {
        var directory = try CachedDirectory()
        let block = CachedDirectory.block
        directory.disk.damage(DataFile.packName(1)) { $0[7] ^= 1 }
        let read = BlockRequest.read([block.name], for: nil)
        #expect(directory.request(read) == .read([block], damaged: [], for: nil))
        #expect(
            directory.request(.scan(bytes: 1 << 20))
                == .scanned(damaged: [block.name], isLast: true))
        var prng = Prng(seed: 1)
        _ = directory.disk.crash(.power, from: &prng)
        #expect(directory.request(read) == .read([], damaged: [block.name], for: nil))
    }

    @Test("a block is not lost while the medium has it, whatever the cache holds")
    func badCache() throws {
        var directory = try CachedDirectory()
        let block = CachedDirectory.block
        directory.disk.damage(DataFile.packName(1)) { $0[7] ^= 1 }
        directory.disk.emptyCache()
        directory.disk.damage(DataFile.packName(1)) { $0[7] ^= 1 }
        #expect(directory.disk.readCached(DataFile.packName(1), 0..<100) != block.bytes)
        let result = directory.request(.read([block.name], for: NodeID(2)))
        #expect(result == .read([block], damaged: [], for: NodeID(2)))
    }

    @Test("a flipped bit, a cut or a deletion is found in each file, and a purge repairs it")
    func eachFile() throws {
        var intact = try CachedDirectory()
        #expect(intact.scan() == [])
        #expect(intact.segments.count > 2)
        let others = [DataFile.identityName, DataFile.snapshotName(LogIndex(1))]
        for file in others + PackIndex.fileNames + intact.segments {
            let length = try #require(intact.disk.read(file)).count
            var copies = Array(repeating: intact, count: 5)
            for (copy, offset) in [0, length / 2, length - 1].enumerated() {
                copies[copy].disk.damage(file) { $0[offset] ^= 1 }
            }
            // In a segment, that is a whole empty batch.
            copies[3].disk.damage(file) { $0.removeLast(min(41, length)) }
            copies[4].disk.perform(.delete(file))
            for index in copies.indices { #expect(copies[index].scan() == [file], "\(index)") }
            copies[1].purge()
            #expect(copies[1].scan() == [], "\(file)")
        }
    }

    @Test("files that are replaced during a pass are not damaged")
    func replaced() throws {
        var directory = try CachedDirectory()
        directory.request(.scanFiles(bytes: 1))
        directory.purge()
        #expect(directory.scan() == [])
    }

    @Test("a segment that is planned but not written yet is not damaged")
    func unwritten() throws {
        var directory = try CachedDirectory()
        _ = directory.writer.closeSegment()
        _ = directory.writer.append([LogWrite(entries: [logEntry(10)])])
        #expect(directory.scan() == [])
    }

    @Test("a node replaces a file that has rotted under the cache, and then starts again", .long)
    func seededRuns() throws {
        var scenario = try Scenario.parse(
            """
            for 7s
            settling 1s
            log-tail 1024
            block-cache 512
            hides-damage yes
            2.000 client0 at node1
            2.100 client0 write r0 A
            3.000 rot node2
            5.000 crash node2 power for 100ms
            """)
        var statistics = Statistics()
        for seed in 0..<4 as Range<UInt64> {
            scenario.seed = seed
            var world = scenario.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            statistics.add(result.statistics)
        }
        #expect(statistics.marks[Int(Mark.filesRepaired.rawValue)] > 0)
        #expect(statistics.marks[Int(Mark.recoveryRefused.rawValue)] == 0)
    }
}
