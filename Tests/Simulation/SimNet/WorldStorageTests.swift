import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld

@Suite("Finite disks and damaged packs in a world")
struct WorldStorageTests {
    /// Runs a few seeds of a scenario on small disks with packs. All must hold.
    private func run(_ lines: String) throws -> [Statistics] {
        var scenario = try Scenario.parse(
            """
            for 40s
            clients all
            focus lock
            capacity 500000
            page 256
            segment 65536
            snapshot-part 8192
            trailing 32768
            inflight-bytes 32768
            append-bytes 8192
            log-tail 4096
            block-cache 4096
            block-idle 500ms
            history-block 8192
            job-block 128
            \(lines)
            """)
        return (0..<3 as Range<UInt64>).map { seed in
            scenario.seed = seed
            var world = scenario.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            return result.statistics
        }
    }

    @Test("a power failure keeps any combination of overwritten sectors, and all after a sync")
    func tornOverwrites() {
        var disk = Disk()
        disk.perform(.create("a"))
        disk.perform(.append("a", [UInt8](repeating: 1, count: 1_536)))
        disk.perform(.sync("a"))
        disk.perform(.syncDirectory)
        var prng = Prng(seed: 1)
        func sectors(after loss: Loss) -> [UInt8] {
            var crashed = disk
            _ = crashed.crash(loss, from: &prng)
            return [0, 512, 1_024].map { crashed.read("a")![$0] }
        }
        disk.perform(.write("a", at: 0, [UInt8](repeating: 2, count: 1_536)))
        #expect(Set((0..<400).map { _ in sectors(after: .power) }).count == 8)
        #expect(sectors(after: .unsynced) == [1, 1, 1])
        disk.perform(.sync("a"))
        #expect((0..<20).allSatisfy { _ in sectors(after: .power) == [2, 2, 2] })
    }

    @Test("a hole frees only whole pages, and a copy allocates them again")
    func pages() {
        var disk = Disk(capacity: 1_024, pageBytes: 256)
        disk.perform(.create("a"))
        disk.perform(.append("a", [UInt8](repeating: 1, count: 1_023)))
        #expect(disk.hasSpace(for: .append("a", [1])) && !disk.hasSpace(for: .append("a", [1, 1])))
        disk.perform(.punchHole("a", 100..<600))
        disk.perform(.punchHole("a", 600..<800))
        #expect(disk.freeBytes == 256 && disk.emptyPageBytes(of: "a") == 256)
        disk.fillHoles()
        #expect(disk.freeBytes == 0 && disk.emptyPageBytes(of: "a") == 512)
        #expect(disk.emptyPageBytes(of: "a", outside: [0..<257]) == 256)
    }

    @Test(
        "a full cluster refuses growth, restarts, deletes, and accepts writes again", .long,
        arguments: ["fill", "archive", "backlog-jobs"],
        ["large-disks 1", "ends-full yes", "9.000 fill disk node2 for 5s"])
    func fullDisks(client: String, condition: String) throws {
        let runs = try run("\(client) 500000\n\(condition)\n20.000 crash node1 node2 node3 for 1s")
        #expect(runs.contains { $0.marks[Int(Mark.diskLimitHit.rawValue)] > 0 })
    }

    @Test(
        "the cluster copes with each kind of damage to packs", .long, arguments: PackDamage.allCases
    )
    func damage(kind: PackDamage) throws {
        let runs = try run("archive 50000\nbackups 3s\n12.000 damage node2 \(kind.rawValue)")
        let fault: Fault = kind == .everywhere ? .blockDestroyed : .packDamaged
        #expect(runs.contains { $0.faults[Int(fault.rawValue)] > 0 })
    }
}
