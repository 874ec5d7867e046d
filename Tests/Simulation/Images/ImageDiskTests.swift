import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyImageAgent
@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: the health of their disks")
struct ImageDiskTests {
    private func upload(_ id: String, _ net: inout NodeNet) {
        let client = net.connectClient(3)
        let new = NewImage(length: 100, name: "", metadata: "", at: WallTime(milliseconds: 0))
        let requests: [ClientRequest] = [
            .service(.image(id, .make(new)), request: nil),
            .images(.append(id: id, at: 0, hasChecksum: false)),
            .images(.piece(NodeNet.imageBytes, hash: [])), .images(.finish),
        ]
        for request in requests { _ = net.send(3, client, request, for: 100) }
        net.run(1_000)
    }

    private func findings(_ vitals: Vitals) -> [String] {
        var health = Health()
        _ = health.update(vitals, at: .zero)
        return health.findings.filter { $0.name.rawValue.hasPrefix("image_disk") }
            .map { "\($0.name.rawValue) \($0.severity)" }
    }

    private func findings(_ net: NodeNet) -> [[String]] { net.nodes.map { findings($0.vitals) } }

    @Test(
        "a failing disk warns, is critical without a majority, and recovers without an upload",
        .long)
    func failingDisks() {
        let (warning, critical) = (["image_disk_failing warning"], ["image_disk_failing critical"])
        var net = NodeNet.ready()
        net.images[0].fullUntil = .max
        upload("a", &net)
        #expect(findings(net) == [warning, [], []])
        net.images[1].fullUntil = .max
        upload("b", &net)
        net.run(12_000)
        #expect(findings(net) == [critical, critical, []])
        net.images[1].fullUntil = 0
        net.run(12_000)
        #expect(findings(net) == [warning, [], []])
        net.isolate(2)
        net.step(1, .peerDown(NodeID(2)))
        #expect(findings(net)[0] == critical)
        net.images[0].fullUntil = 0
        net.run(6_000)
        #expect(findings(net) == [[], [], []])
    }

    @Test("a disk hangs only if one operation takes ten seconds")
    func hungDisk() {
        var disk = ImageDiskHealth()
        for (seconds, operation, isHung) in [
            (0, 1, false), (9, 2, false), (18, 2, false), (19, 2, true), (20, nil, false),
            (40, nil, false),
        ] as [(Int64, UInt64?, Bool)] {
            disk.update(oldestOperation: operation, at: .zero + .seconds(seconds))
            #expect(disk.trouble == (isHung ? .hung : nil))
        }
    }

    @Test("a test is as long as the failed writes, and does not outweigh a later failure")
    func testWrite() {
        var disk = ImageDiskHealth()
        var now = Instant.zero
        for bytes in [900, 10] { disk.recordFailure(of: bytes, at: now) }
        for failsAgain in [true, false] {
            #expect(disk.takeTest(at: now) == nil)
            now = now + .seconds(5)
            #expect(disk.takeTest(at: now) == 900)
            if failsAgain { disk.recordFailure(of: 10, at: now) }
            disk.recordTest(hasSucceeded: true, at: now)
            #expect(disk.trouble == (failsAgain ? .failing : nil))
        }
    }

    @Test("a volume warns at 85 % of its bytes or inodes, unless the pool of the data disk does")
    func nearlyFull() {
        var vitals = Vitals(of: NodeID(1))
        for (free, freeInodes, warns) in [(160, 160, false), (150, 900, true), (900, 150, true)] {
            vitals.imageDiskUsage = ImageDiskUsage(
                capacity: 1_000, free: free, inodes: 10_000, freeInodes: 10 * freeInodes)
            #expect(findings(vitals) == (warns ? ["image_disk_full warning"] : []))
        }
        vitals.imagesShareDataDisk = true
        #expect(findings(vitals) == [])
    }

    @Test("a refused upload is critical only if the data disks have no room for images")
    func dataDisk() {
        var net = NodeNet.ready(1)
        for (megabytes, isFull) in [(1_000, false), (1, true)] {
            var usage = DiskUsage(capacity: megabytes << 20, free: megabytes << 20)
            usage.holdsImages = true
            net.step(1, .diskUsage(usage))
            var vitals = net[1].vitals
            #expect(findings(vitals) == [])
            vitals.refusals = [(.imageQuota, 1, .seconds(1), nil)]
            #expect(findings(vitals) == (isFull ? ["image_disk_full critical"] : []))
        }
    }
}
