import Protocols
import Testing

@testable import ParleyNodeBase
@testable import ParleyStorage
@testable import SimulationSupport

@Suite("The disk space of a snapshot in progress")
struct SnapshotSpaceTests {
    /// Lets the node evict for two seconds, and returns how much of the `free` space its packs leave.
    private func evict(_ net: inout NodeNet, free: Int) -> Int {
        var left: Int { max(free - net[1].state.services.blockSizes.stored, 0) }
        for _ in 0..<100 {
            net.step(1, .diskUsage(DiskUsage(capacity: free, free: left)))
            net.run(20)
            net.step(1, .storage(.blocks(.written)))
        }
        return left
    }

    @Test("a disk that is too tight for the estimate of a snapshot is judged by its real size")
    func measuredSize() {
        var net = NodeNet.ready(1) { $0.limits.snapshotPartBytes = 512 }
        let sends = (0..<Batch.maximumCount).map {
            ServiceMessage.queue("\($0)", .send(NewMessage(Array("{}".utf8))))
        }
        #expect(net.error(of: ServiceMessage(Batch(sends)), net.connectClient(1)) == nil)
        let size = net[1].state.snapshotChunks().joined().count
        #expect(net[1].base.storage.nextSnapshotBytes > 50_000 && size < 10_000)
        for free in [size - 1, size + 40_000] {
            net.run(5_000, by: 100)
            net.step(1, .diskUsage(DiskUsage(capacity: 1 << 30, free: free)))
            net.run(200)
            #expect(net[1].base.storage.hasSpaceForSnapshot == (free > size))
        }
    }

    @Test("evicted blocks leave the space of a snapshot that still contains them")
    func evictionDuringSnapshot() throws {
        var net = NodeNet.ready(1) {
            ($0.limits.snapshotLogBytes, $0.limits.snapshotPartBytes) = (110_000, 1_024)
            ($0.limits.blockCacheBytes, $0.state.historyBlockBytes) = (1 << 20, 4_096)
        }
        net.step(1, .diskUsage(DiskUsage(capacity: 1 << 30, free: 1 << 30)))
        let (room, client) = (try net.createRoom("a", users: nil), net.connectClient(1))
        // No time passes, so the snapshot begins but cannot finish.
        for number in 0..<30 {
            let text = "\(number)" + String(repeating: "x", count: 4_000)
            let command = RoomCommand(
                .publish(content: text, data: nil, clientMessageID: nil), by: "ann")
            net.step(1, .request(client, .service(.room(room.description, command), request: nil)))
            net.tickDue()
        }
        net.slowDisk = 1
        net.run(1_000)
        let size = try #require(net.disks[0].snapshot).size
        try #require(size > 100_000 && !net[1].raft.canTakeSnapshot)

        // The disk can hold the messages once, but not twice.
        let free = size * 3 / 2
        let leftMeanwhile = evict(&net, free: free)
        #expect((size..<free).contains(leftMeanwhile))
        net.finishWrites()
        let leftAfterward = evict(&net, free: free)
        #expect(leftAfterward < size)
    }
}
