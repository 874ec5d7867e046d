import SimNet
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("disk space")
struct DiskSpaceTests {
    @Test("a leader with a full disk hands over, if a majority is healthy", arguments: [1, 2])
    func fullLeader(fullDisks: UInt32) throws {
        var net = NodeNet.ready(3)
        let leader = try #require(net[1].raft.leader).number
        for offset in (UInt32(0)..<3).reversed() {
            let usage = DiskUsage(capacity: 1 << 30, free: offset < fullDisks ? 0 : 1 << 30)
            net.step((leader - 1 + offset) % 3 + 1, .diskUsage(usage))
            net.deliver()
        }
        net.run(2_000)
        let next = try #require(net[1].raft.leader).number
        #expect((next == leader) == (fullDisks == 2))
    }

    @Test("a node whose snapshot waits for space is stalled, although its log is idle")
    func blockedSnapshot() {
        var net = NodeNet.ready(3)
        let id = net.followers[0]
        for other in [net.leader, net.followers[1]] {
            net.step(other, .diskUsage(DiskUsage(capacity: 1 << 30, free: 1 << 30)))
        }
        net.deliver()
        var usage = DiskUsage(capacity: 1 << 30, free: 0)
        usage.isBlocked = true
        net.step(id, .diskUsage(usage))
        net.run(1_000, by: 20)
        #expect(net[id].notReady == .diskFull)
        net.run(1_000, by: 20)
        #expect(net[id].notReady == .diskStalled)
        net.step(id, .diskUsage(DiskUsage(capacity: 1 << 30, free: 1 << 29)))
        net.run(300, by: 20)
        #expect(net[id].notReady == nil)
    }

    @Test("a restarted node knows a smaller disk until that member has been absent for a minute")
    func recordedDisk() {
        var net = NodeNet.ready(3)
        let (leader, small, restarted) = (net.leader, net.followers[0], net.followers[1])
        func measure(_ ids: [UInt32], seconds: Int) {
            for _ in 0..<seconds {
                for id in ids {
                    let size = id == small ? 8 << 20 : 1 << 30
                    net.step(id, .diskUsage(DiskUsage(capacity: size, free: size)))
                }
                net.run(1_000, by: 50)
            }
        }
        measure([leader, small, restarted], seconds: 2)
        let limit = net[restarted].base.stateLimit
        #expect(limit < 3 << 20 && net.marks.contains(.diskRecorded))
        net.isolate(small)
        net.restart(restarted)
        measure([leader, restarted], seconds: 2)
        #expect(net[restarted].base.stateLimit == limit)
        measure([leader, restarted], seconds: 62)
        #expect(
            net[restarted].base.stateLimit > 100 << 20 && net[leader].base.stateLimit > 100 << 20)
    }

    /// Lets all nodes measure their disks ten times a second, and returns the successive leaders.
    private func leaders(_ net: inout NodeNet, full: [UInt32], seconds: Int) -> [UInt32] {
        var leaders = [net.leader]
        for _ in 0..<seconds * 10 {
            for id in net.followers + [net.leader] {
                let free = full.contains(id) ? 0 : 1 << 30
                net.step(id, .diskUsage(DiskUsage(capacity: 1 << 30, free: free)))
                net.deliver()
            }
            net.run(100, by: 20)
            if let leader = net.leaders.first, leader != leaders.last { leaders.append(leader) }
        }
        return leaders
    }

    @Test("a full leader hands over to a member that is not full", .long, arguments: [0, 3])
    func fullSuccessor(position: Int) {
        var net = NodeNet.ready(5)
        let full = [net.leader, net.followers[position]]
        let leaders = leaders(&net, full: full, seconds: 3)
        #expect(leaders.count == 2 && !full.contains(leaders[1]))
    }

    @Test("a full leader tries again after a transfer has failed")
    func failedHandover() {
        var net = NodeNet.ready(3)
        let (leader, followers) = (net.leader, net.followers)
        _ = leaders(&net, full: [], seconds: 1)
        net.cuts = [(leader, followers[0])]
        #expect(leaders(&net, full: [leader], seconds: 7) == [leader, followers[1]])
    }

    @Test("one full disk limits no healthy node, even before the third member has reported")
    func unreportedMember() {
        var net = NodeNet.ready(3)
        let unlimited = net[1].base.stateLimit
        let full = DiskUsage(capacity: 1 << 30, free: 0)
        net.step(1, .diskUsage(DiskUsage(capacity: 1 << 40, free: 1 << 40)))
        net.step(3, .diskUsage(full))
        net.deliver()
        #expect(net[1].base.stateLimit == unlimited)
        net.step(2, .diskUsage(full))
        net.deliver()
        #expect(net[1].base.stateLimit == 0)
    }

    @Test("the smallest disk limits a node that is new or restarted, before any other measurement")
    func earlyBudgets() {
        var net = NodeNet(3)
        let (small, large) = (8 << 20, 1 << 40)
        net.step(1, .diskUsage(DiskUsage(capacity: large, free: large)))
        net.step(2, .diskUsage(DiskUsage(capacity: small, free: small)))
        net.connectAll()
        net.run(4_000)
        #expect(net[1].isReady && net[1].base.stateLimit < small)
        net.restart(1)
        net.step(1, .diskUsage(DiskUsage(capacity: large, free: large)))
        net.connectAll()
        #expect(net[1].base.stateLimit < small)
    }

    @Test("measurements survive a recording, and impossible sizes are malformed")
    func codec() throws {
        var usage = DiskUsage(capacity: 900, free: 70)
        (usage.ballast, usage.files, usage.unfinished, usage.isBlocked) = (5, 40, 3, true)
        for event in [NodeEvent.diskUsage(usage), .paused(.seconds(3))] {
            #expect(try NodeEvent(decoding: event.encoded()) == event)
        }
        for free in [-1, Int.max] {
            let bytes = NodeEvent.diskUsage(DiskUsage(capacity: 900, free: free)).encoded()
            #expect(throws: DecodeError.malformed) { try NodeEvent(decoding: bytes) }
        }
    }
}
