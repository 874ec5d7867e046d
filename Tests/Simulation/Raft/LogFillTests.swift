import Protocols
import Testing

@testable import ParleyLog
@testable import SimulationSupport

@Suite("Write-ahead log: the fill after the last batch")
struct LogFillTests {
    private let name = DataFile.logName(1)
    private let fill = FillPattern(
        seed: LogFormat.seed(incarnation: LogTestDisk.incarnation, segment: 1))
    private let step = 16_384

    /// A log whose last batch has entry 2, spans sectors and has overwritten fill. `staleMark` is the
    /// same disk with the sync mark from before that batch, as a power failure may leave it.
    private func filled(segmentLimit: Int = 1 << 20) throws -> (
        disk: LogTestDisk, staleMark: LogTestDisk, writer: LogWriter, last: Range<Int>
    ) {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(segmentLimit: segmentLimit, machine: 7).writer
        writer.fillAhead(bytes: step)
        disk.commit(&writer, LogWrite(hardState: HardState(term: Term(1)), entries: [logEntry(1)]))
        let (start, mark) = (writer.end.offset, disk.read(DataFile.syncMarkName)!)
        disk.commit(&writer, LogWrite(entries: [logEntry(2, bytes: 1_500)]))
        var staleMark = disk
        staleMark.overwrite(DataFile.syncMarkName, mark)
        return (disk, staleMark, writer, start..<writer.end.offset)
    }

    private func replacing(_ range: Range<Int>, with bytes: [UInt8], on disk: LogTestDisk)
        -> LogTestDisk
    {
        var (disk, content) = (disk, disk.read(name)!)
        content.replaceSubrange(range, with: bytes)
        disk.overwrite(name, content)
        return disk
    }

    @Test("small batches change the file's length only once per step")
    func steps() throws {
        var (disk, _, writer, _) = try filled()
        var lengths: Set<Int> = []
        for index in UInt64(3)...100 {
            disk.commit(&writer, LogWrite(entries: [logEntry(index, bytes: 400)]))
            lengths.insert(disk.read(name)!.count)
        }
        #expect(lengths.count == writer.end.offset / step + 1)
        #expect(try disk.recover().durable.entries.count == 100)
    }

    @Test("no fill follows a large batch, or goes beyond the segment's limit")
    func limits() throws {
        var (disk, _, writer, _) = try filled()
        disk.commit(&writer, LogWrite(entries: [logEntry(3, bytes: step)]))
        #expect(disk.read(name)?.count == writer.end.offset)
        #expect(try filled(segmentLimit: 5_000).disk.read(name)?.count == 4_605)
    }

    @Test("fill is no torn tail after a power failure, and the next boot uses it")
    func powerFailure() throws {
        var disk = try filled().staleMark
        let length = disk.read(name)!.count
        let found = try disk.start(machine: 8, lostTail: .repairFromPeers)
        #expect(found.durable.entries.count == 2 && !found.tornTail && !found.durable.mayLackTail)
        var writer = found.writer
        disk.commit(&writer, LogWrite(entries: [logEntry(3)]))
        #expect(disk.read(name)?.count == length && length > writer.end.offset)
        #expect(try disk.recover().durable.entries.count == 3)
    }

    @Test("a write that lacks any of its sectors is dropped without a repair")
    func torn() throws {
        let (_, intact, _, last) = try filled()
        let sectors = stride(from: 0, to: last.upperBound, by: 512).map {
            last.clamped(to: $0..<$0 + 512)
        }
        #expect(sectors.count == 4)
        // Each bit of the mask is a lost sector.
        for mask in 1..<16 {
            var disk = sectors.indices.filter { mask >> $0 & 1 == 1 }.reduce(intact) {
                replacing(sectors[$1], with: fill.bytes(in: sectors[$1]), on: $0)
            }
            let found = try disk.start(machine: 8, lostTail: .repairFromPeers)
            #expect(found.durable.entries == [logEntry(1)] && !found.durable.mayLackTail)
            let end = found.writer.end.offset
            #expect(fill.writtenLength(of: disk.read(name)!, after: end) == end)
        }
    }

    @Test("so is one that the file's length has not followed, but not a file cut elsewhere")
    func beyondFill() throws {
        var (disk, _, writer, _) = try filled()
        let length = disk.read(name)!.count
        disk.perform(writer.append([LogWrite(entries: [logEntry(3, bytes: 2 * step)])]))
        for cut in [length, length + 3, length + 100] {
            let found = try replacing(cut..<writer.end.offset, with: [], on: disk).recover(
                machine: 8, lostTail: .repairFromPeers)
            #expect(found.durable.entries.count == 2)
            #expect(found.durable.mayLackTail == (cut != length))
        }
    }

    @Test("zeros or a flipped bit in the last batch are noticed after a power failure")
    func damage() throws {
        let (_, disk, _, last) = try filled()
        let content = disk.read(name)!
        let zeroed = [last, 512..<1_024].map { replacing($0, with: $0.map { _ in 0 }, on: disk) }
        let flipped = stride(from: last.lowerBound, to: last.upperBound, by: 13).map {
            replacing($0..<$0 + 1, with: [content[$0] ^ 4], on: disk)
        }
        for damaged in zeroed + flipped {
            let found = try damaged.recover(machine: 8, lostTail: .repairFromPeers)
            #expect(found.durable.entries == [logEntry(1)] && found.durable.mayLackTail)
        }
    }

    @Test("an entry with the fill of another directory does not excuse damage")
    func foreignFill() throws {
        var (disk, _, writer, last) = try filled()
        let start = last.upperBound + logBatchSize + 9 + 25
        let other = FillPattern(seed: LogFormat.seed(incarnation: Incarnation(1), segment: 1))
        let entry = Entry(
            index: LogIndex(3), term: Term(1), stamp: .zero, kind: .command,
            payload: other.bytes(in: start..<start + 2_000))
        disk.perform(writer.append([LogWrite(entries: [entry])]))
        let found = try replacing(start..<start + 1, with: [0], on: disk).recover(
            machine: 8, lostTail: .repairFromPeers)
        #expect(found.durable.entries.count == 2 && found.durable.mayLackTail)
    }

    @Test("the mark is synced once, when the log has been idle for a tick")
    func markSync() {
        var syncer = MarkSyncer()
        var ticks: [[FileOperation]] = []
        for isWriting in [false, true, true, false, false] {
            if isWriting { syncer.record(.write(name, at: 0, [1])) }
            ticks.append(syncer.tick())
        }
        #expect(ticks == [[], [], [], [.sync(DataFile.syncMarkName)], []])
    }

    @Test("a flipped bit in the last batch is repaired, even if the batch ends like the fill")
    func flipped() throws {
        var (disk, _, writer, last) = try filled()
        let end = last.upperBound + logBatchSize + 9 + 25 + 20
        let entry = Entry(
            index: LogIndex(3), term: Term(1), stamp: .zero, kind: .command,
            payload: fill.bytes(in: end - 20..<end))
        disk.commit(&writer, LogWrite(entries: [entry]))
        #expect(writer.end.offset == end)
        let type = last.upperBound + 8
        let found = try replacing(type..<type + 1, with: [0], on: disk).recover(
            machine: 7, lostTail: .repairFromPeers)
        #expect(found.durable.entries.count == 2 && found.durable.mayLackTail)
    }

    @Test("a log that has fill before its sync mark is refused")
    func shortened() throws {
        let (disk, _, _, last) = try filled()
        for end in [last.lowerBound, 1_024] {
            let lost = end..<last.upperBound
            #expect(throws: RecoveryError.corrupt(file: name, offset: end, reason: .shortened)) {
                try replacing(lost, with: fill.bytes(in: lost), on: disk).recover(
                    machine: 7, lostTail: .repairFromPeers)
            }
        }
    }

    @Test("a power failure while the next segment begins loses nothing")
    func nextSegment() throws {
        var (disk, _, writer, last) = try filled()
        _ = writer.closeSegment()
        let steps = writer.append([LogWrite(entries: [logEntry(3)])]) + writer.syncOperations
        var prng = Prng(seed: 1)
        for count in steps.indices {
            for _ in 0..<10 {
                var interrupted = disk
                interrupted.perform(Array(steps[..<count]))
                interrupted.crash(&prng)
                #expect(try interrupted.recover().durable.entries.count >= 2, "after \(count)")
            }
        }
        disk.perform(steps)
        #expect(disk.read(name)?.count == last.upperBound)
    }

    @Test("a clean shutdown leaves no fill, unless space is short", arguments: [false, true])
    func shutdown(isShort: Bool) throws {
        var (disk, _, writer, _) = try filled()
        if isShort { writer.fillAhead(bytes: 0) }
        disk.perform(writer.seal())
        #expect((disk.read(name)!.count > writer.end.offset) == isShort)
    }

    @Test("the fill is 256 KiB, less on a small disk, and nothing on one that is short of space")
    func size() {
        #expect(DiskUsage(capacity: 100 << 30, free: 256 << 20).logFillBytes == 256 << 10)
        #expect(DiskUsage(capacity: 100 << 30, free: 255 << 20).logFillBytes == 0)
        #expect(DiskUsage(capacity: 16 << 20, free: 8 << 20).logFillBytes == 64 << 10)
        #expect(DiskUsage(capacity: 16 << 20, free: 7 << 20).logFillBytes == 0)
    }
}
