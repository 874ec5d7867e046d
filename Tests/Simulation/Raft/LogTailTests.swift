import Protocols
import Testing

@testable import SimulationSupport

/// Recovery of a log with a damaged tail. The sync mark next to the log records how much was
/// synced.
@Suite("Write-ahead log: damage to the last synced batch")
struct LogTailTests {
    /// A log whose last batch is synced and contains entry 3. The machine is in its 7th boot.
    private func filled() throws -> (disk: LogTestDisk, last: Range<Int>) {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(machine: 7).writer
        disk.commit(&writer, LogWrite(hardState: HardState(term: Term(1)), entries: [logEntry(1)]))
        disk.commit(&writer, LogWrite(entries: [logEntry(2)]))
        let start = writer.end.offset
        disk.commit(&writer, LogWrite(entries: [logEntry(3)]))
        return (disk, start..<writer.end.offset)
    }

    private func damaged(_ disk: LogTestDisk, at offset: Int) -> LogTestDisk {
        var damaged = disk
        var bytes = disk.read(DataFile.logName(1))!
        bytes[offset] ^= 16
        damaged.overwrite(DataFile.logName(1), bytes)
        return damaged
    }

    @Test("a flipped bit in the last synced batch truncates it and flags the tail as lost")
    func flipped() throws {
        let (disk, last) = try filled()
        for offset in last {
            // The sync mark shows that the batch was synced, whether or not the machine has
            // rebooted.
            for machine in [7, 8] as [UInt64] {
                let found = try damaged(disk, at: offset).recover(
                    machine: machine, lostTail: .repairFromPeers)
                #expect(found.durable.entries == [logEntry(1), logEntry(2)])
                #expect(found.tornTail && found.durable.mayLackTail)
            }
        }
    }

    @Test("a single-node cluster refuses to start without acknowledged entries, unless forced")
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
        "a torn write past an exact sync mark was never acknowledged; past a stale one it may be"
    )
    func torn() throws {
        var disk = try filled().disk
        disk.perform(.append(DataFile.logName(1), [1, 2, 3]))
        let exact = try disk.recover(machine: 7, lostTail: .repairFromPeers)
        #expect(exact.tornTail && !exact.durable.mayLackTail)
        // A node may be configured as a single node although its cluster has grown.
        #expect(try disk.recover(machine: 8, lostTail: .refuse).durable.mayLackTail)
        let old = try disk.recover(machine: 8, lostTail: .repairFromPeers)
        #expect(old.tornTail && old.durable.mayLackTail)
        #expect(try disk.recover(machine: nil, lostTail: .repairFromPeers).durable.mayLackTail)
        #expect(old.durable.entries.count == 3)
    }

    @Test("a possibly lost tail is remembered until the repair ends")
    func remembered() throws {
        let (disk, last) = try filled()
        var bad = damaged(disk, at: last.lowerBound)
        var writer = try bad.start(machine: 7, lostTail: .repairFromPeers).writer
        bad.commit(&writer, LogWrite(entries: [logEntry(3)]))
        #expect(try bad.recover(machine: 7, lostTail: .repairFromPeers).durable.mayLackTail)
        #expect(try bad.recover(machine: 8, lostTail: .repairFromPeers).durable.mayLackTail)
        bad.commit(&writer, LogWrite(endsRepair: true))
        #expect(try !bad.recover(machine: 7, lostTail: .repairFromPeers).durable.mayLackTail)
    }

    @Test("a crash during such a recovery does not make the log look complete")
    func interrupted() throws {
        let (disk, last) = try filled()
        let bad = damaged(disk, at: last.lowerBound)
        let steps = try bad.recover(machine: 7, lostTail: .repairFromPeers).operations
        for count in steps.indices {
            var interrupted = bad
            interrupted.perform(Array(steps[..<count]))
            let again = try interrupted.recover(machine: 7, lostTail: .repairFromPeers)
            #expect(again.durable.mayLackTail, "after \(count) steps")
        }
    }

    @Test("a power loss during the recovery from a process crash leaves a usable log")
    func unsyncedTail() throws {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(machine: 7).writer
        disk.commit(&writer, LogWrite(hardState: HardState(term: Term(1)), entries: [logEntry(1)]))
        // The process dies before it syncs this batch, which stays in the page cache.
        disk.perform(writer.append([LogWrite(entries: [logEntry(2)])]))
        let steps = try disk.recover(machine: 7, lostTail: .refuse).operations
        var prng = Prng(seed: 1)
        for count in steps.indices {
            for _ in 0..<10 {
                var interrupted = disk
                interrupted.perform(Array(steps[..<count]))
                interrupted.crash(&prng)
                let again = try interrupted.recover(machine: 8, lostTail: .refuse)
                #expect(again.durable.entries.first == logEntry(1), "after \(count) steps")
            }
        }
    }

    @Test("a log that ends before its sync mark is refused")
    func shortened() throws {
        let (disk, last) = try filled()
        var short = disk
        let bytes = disk.read(DataFile.logName(1))!
        short.overwrite(DataFile.logName(1), Array(bytes[..<last.lowerBound]))
        #expect(
            throws: RecoveryError.corrupt(
                file: DataFile.logName(1), offset: last.lowerBound, reason: .shortened)
        ) { try short.recover(machine: 7, lostTail: .repairFromPeers) }
    }

    @Test(
        "damage to a vote or a membership is refused, even in the last synced batch",
        arguments: [
            LogWrite(hardState: HardState(term: Term(5), vote: NodeID(3))),
            LogWrite(entries: [
                Entry(
                    index: LogIndex(1), term: Term(1), stamp: .zero, kind: .membership, payload: [])
            ]),
        ])
    func vote(write: LogWrite) throws {
        var disk = LogTestDisk.formatted()
        var writer = try disk.start(machine: 7).writer
        let start = writer.end.offset
        disk.commit(&writer, write)
        for offset in start..<start + 60 {
            #expect(throws: RecoveryError.self) {
                try damaged(disk, at: offset).recover(machine: 8, lostTail: .repairFromPeers)
            }
        }
    }
}
