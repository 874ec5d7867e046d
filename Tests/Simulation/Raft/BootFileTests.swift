import Protocols
import Testing

@testable import ParleyLog
@testable import SimulationSupport

@Suite("The record of a directory's boots")
struct BootFileTests {
    private func perform(_ request: StorageRequest, _ writer: LogWriter, _ disk: inout LogTestDisk)
    {
        var writer = writer
        for case .job(let job) in writer.plan(request) { disk.perform(Array(job)) }
    }

    /// Its first boot has requested a session.
    private func claimedDisk() throws -> LogTestDisk {
        var disk = LogTestDisk.formatted()
        let writer = try disk.start().writer
        perform(.claimBoot, writer, &disk)
        return disk
    }

    @Test("a claim and the mark of an outdated copy outlast any number of boots")
    func outlastsBoots() throws {
        var disk = try claimedDisk()
        for _ in 0..<3 { #expect(try disk.start().bootRecord == BootRecord(claimed: Boot(1))) }
        let writer = try disk.start().writer
        perform(.claimBoot, writer, &disk)
        perform(.markOutdated, writer, &disk)
        #expect(try disk.start().bootRecord == BootRecord(claimed: Boot(5), isOutdated: true))
        #expect(disk.names.filter { $0.hasPrefix("boots") } == ["boots-5-6"])
    }

    @Test("a directory without a record takes all its earlier boots for claimed")
    func withoutRecord() throws {
        var disk = LogTestDisk.formatted()
        for boot in UInt64(0)..<3 { #expect(try disk.start().bootRecord.claimed == Boot(boot)) }
    }

    @Test("the boots of a program that ignores the record count as claimed")
    func rollback() throws {
        var disk = try claimedDisk()
        disk.remove("boots-1-1")
        _ = try disk.start()
        disk.overwrite("boots-1-1", [])
        for _ in 0..<2 { #expect(try disk.start().bootRecord.claimed == Boot(2)) }
    }

    @Test("of several records, none is believed")
    func severalRecords() throws {
        var disk = try claimedDisk()
        _ = try disk.start()
        disk.overwrite("boots-0-2", [])
        #expect(try disk.start().bootRecord.claimed == Boot(2))
        #expect(disk.names.filter { $0.hasPrefix("boots") } == ["boots-2-3"])
    }
}
