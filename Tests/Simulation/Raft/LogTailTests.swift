import Protocols
import Testing

/// Recovery of a log with a damaged end. The mark beside the log says how much was synced.
@Suite("Write-ahead log: damage in what was synced last")
struct LogTailTests {
    /// A log whose last, synced batch has entry 3. The machine is in its 7th boot.
    private func filled() throws -> (disk: LogTestDisk, last: Range<Int>) {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(machine: 7).writer
        disk.commit(&writer, LogWrite(hardState: HardState(term: Term(1)), entries: [logEntry(1)]))
        disk.commit(&writer, LogWrite(entries: [logEntry(2)]))
        let start = writer.end.offset
        disk.commit(&writer, LogWrite(entries: [logEntry(3)]))
        return (disk, start..<writer.end.offset)
    }

    private func damaged(_ disk: LogTestDisk, at place: Int) -> LogTestDisk {
        var damaged = disk
        var bytes = disk.read(DataFile.logName(1))!
        bytes[place] ^= 16
        damaged.overwrite(DataFile.logName(1), bytes)
        return damaged
    }

    @Test("a flipped bit in the last synced batch is cut, and known to be missing")
    func flipped() throws {
        let (disk, last) = try filled()
        for place in last {
            // The mark shows that the batch was synced, whether or not the machine was booted again.
            for machine in [7, 8] as [UInt64] {
                let found = try damaged(disk, at: place).recover(
                    machine: machine, lostTail: .askMembers)
                #expect(found.durable.entries == [logEntry(1), logEntry(2)])
                #expect(found.tornTail && found.durable.mayLackTail)
            }
        }
    }

    @Test("a cluster of one refuses to start without what it acknowledged, unless told to")
    func alone() throws {
        let (disk, last) = try filled()
        let bad = damaged(disk, at: last.lowerBound + 30)
        #expect(
            throws: RecoveryError.corrupt(
                file: DataFile.logName(1), offset: last.lowerBound, reason: .batch)
        ) { try bad.recover(machine: 7, lostTail: .refuse) }
        #expect(try bad.recover(machine: 7, lostTail: .accept).durable.mayLackTail == false)
    }

    @Test(
        "a torn write behind an exact mark was never acknowledged; behind an old one it may have been"
    )
    func torn() throws {
        var disk = try filled().disk
        disk.perform(.append(DataFile.logName(1), [1, 2, 3]))
        let exact = try disk.recover(machine: 7, lostTail: .askMembers)
        #expect(exact.tornTail && !exact.durable.mayLackTail)
        // A node may be alone by its settings although its cluster has grown.
        #expect(try disk.recover(machine: 8, lostTail: .refuse).durable.mayLackTail)
        let old = try disk.recover(machine: 8, lostTail: .askMembers)
        #expect(old.tornTail && old.durable.mayLackTail)
        #expect(try disk.recover(machine: nil, lostTail: .askMembers).durable.mayLackTail)
        #expect(old.durable.entries.count == 3)
    }

    @Test("that something may be missing is remembered until the log is whole again")
    func remembered() throws {
        let (disk, last) = try filled()
        var bad = damaged(disk, at: last.lowerBound)
        var writer = try bad.start(machine: 7, lostTail: .askMembers).writer
        bad.commit(&writer, LogWrite(entries: [logEntry(3)]))
        #expect(try bad.recover(machine: 7, lostTail: .askMembers).durable.mayLackTail)
        #expect(try bad.recover(machine: 8, lostTail: .askMembers).durable.mayLackTail)
        bad.commit(&writer, LogWrite(endsRepair: true))
        #expect(try !bad.recover(machine: 7, lostTail: .askMembers).durable.mayLackTail)
    }

    @Test("a crash between the steps of such a start does not make the log look whole")
    func interrupted() throws {
        let (disk, last) = try filled()
        let bad = damaged(disk, at: last.lowerBound)
        let steps = try bad.recover(machine: 7, lostTail: .askMembers).operations
        for count in steps.indices {
            var interrupted = bad
            interrupted.perform(Array(steps[..<count]))
            let again = try interrupted.recover(machine: 7, lostTail: .askMembers)
            #expect(again.durable.mayLackTail, "after \(count) steps")
        }
    }

    @Test("a log that ends before the place up to which it was synced is refused")
    func shortened() throws {
        let (disk, last) = try filled()
        var short = disk
        let bytes = disk.read(DataFile.logName(1))!
        short.overwrite(DataFile.logName(1), Array(bytes[..<last.lowerBound]))
        #expect(
            throws: RecoveryError.corrupt(
                file: DataFile.logName(1), offset: last.lowerBound, reason: .shortened)
        ) { try short.recover(machine: 7, lostTail: .askMembers) }
    }

    @Test("damage to a vote is refused, even in what was synced last")
    func vote() throws {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(machine: 7).writer
        let start = writer.end.offset
        disk.commit(&writer, LogWrite(hardState: HardState(term: Term(5), vote: NodeID(3))))
        for place in start..<start + 60 {
            #expect(throws: RecoveryError.self) {
                try damaged(disk, at: place).recover(machine: 8, lostTail: .askMembers)
            }
        }
    }
}
