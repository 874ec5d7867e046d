import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("Founding a cluster from a backup")
struct FoundingTests {
    private let all: [UInt32] = [1, 2, 3]

    /// Three nodes that cannot reach each other, and a backup of their cluster.
    private func stopped() -> (NodeNet, backup: ReplicatedState) {
        var net = NodeNet.ready()
        for id in all { net.isolate(id) }
        return (net, net[1].state)
    }

    private func reconnect(_ net: inout NodeNet) {
        net.heal()
        net.connectAll()
        net.run(2_000, by: 20)
    }

    private func restoreAll(_ backup: ReplicatedState, _ net: inout NodeNet) {
        for id in all { net.isolate(id) }
        for id in all { net.restore(backup, on: id, founders: all) }
    }

    private func empty(_ id: UInt32, _ net: inout NodeNet) {
        net.restart(id, incarnation: 900 + UInt64(id), isBlank: true)
    }

    /// Restarts a node with the directory that it has.
    private func crash(_ id: UInt32, _ net: inout NodeNet) {
        net.restart(id, incarnation: net[id].configuration.incarnation.rawValue)
    }

    private func obstacle(at id: UInt32, _ net: NodeNet) -> FoundingObstacle? {
        if case .founding(let obstacle)? = net[id].notReady { obstacle } else { nil }
    }

    // MARK: Founders

    @Test("each restore founds another cluster, whose numbers are above the last one's")
    func twice() {
        var (net, backup) = stopped()
        var clusters = [net[1].cluster]
        var epochs = [backup.epoch]
        for _ in 0..<2 {
            let last = net[1].state.position
            restoreAll(backup, &net)
            reconnect(&net)
            #expect(all.allSatisfy { net[$0].isReady && net[$0].state == net[1].state })
            #expect(net[1].state.numbering.floor > last)
            #expect(!clusters.contains(net[1].cluster) && !epochs.contains(net[1].state.epoch))
            clusters.append(net[1].cluster)
            epochs.append(net[1].state.epoch)
        }
        #expect(net[1].base.hello.restored == nil)
    }

    @Test("founders wait for each other, and no request changes that")
    func silentFounder() {
        var (net, backup) = stopped()
        restoreAll(backup, &net)
        net.heal()
        net.isolate(3)
        net.connect(1, 2)
        net.run(5_000, by: 50)
        net.step(1, .found)
        #expect(obstacle(at: 1, net) == .silentFounders([node(3)]) && net[1].cluster == nil)
        #expect(net.notes[0].count { $0 == .founding(.silentFounders([node(3)])) } == 1)
    }

    @Test("an empty directory does not found with restored ones")
    func emptyFounder() {
        var (net, backup) = stopped()
        restoreAll(backup, &net)
        empty(3, &net)
        reconnect(&net)
        for id in all { net.step(id, .found) }
        #expect(all.allSatisfy { net[$0].cluster == nil })
        #expect(obstacle(at: 1, net) == .emptyFounders([node(3)]))
        #expect(obstacle(at: 3, net) == .restoredPeers([node(1), node(2)]))
    }

    @Test("founders need the same state and the same list", arguments: [false, true])
    func mismatch(isSameBackup: Bool) throws {
        var net = NodeNet.ready()
        let backup = net[1].state
        crash(2, &net)
        net.run(1_000, by: 20)
        let other = isSameBackup ? backup : net[1].state
        restoreAll(backup, &net)
        net.restore(other, on: 3, founders: isSameBackup ? [3] : all)
        reconnect(&net)
        let own = try #require(net[1].base.peering.restored)
        let theirs = try #require(net[3].base.peering.restored)
        #expect(obstacle(at: 1, net) == .otherState(node(3), theirs: theirs, own: own))
        #expect(all.allSatisfy { net[$0].cluster == nil })
    }

    @Test("a founder that crashes continues, whether it has written the first entry or not")
    func crashWhileFounding() {
        for hasWritten in [false, true] {
            var (net, backup) = stopped()
            restoreAll(backup, &net)
            let restored = net.disks[2]
            net.heal()
            net.connectAll()
            #expect(net.disks[2].entries.count == 1)
            if !hasWritten { net.disks[2] = restored }
            crash(3, &net)
            net.run(2_000, by: 20)
            #expect(all.allSatisfy { net[$0].isReady && net[$0].state == net[1].state })
        }
    }

    // MARK: Beside a cluster

    @Test("a directory that is restored again is no member, and keeps its data")
    func repeatedOnOne() {
        var (net, backup) = stopped()
        restoreAll(backup, &net)
        reconnect(&net)
        net.restore(backup, on: 2, founders: all)
        let disk = net.disks[1]
        net.step(2, .peer(node(1), .assignID(node(2).nextDirectory)))
        net.step(2, .found)
        net.run(2_000, by: 20)
        #expect(obstacle(at: 2, net) == .existingCluster([node(1), node(3)]))
        #expect(net[2].halted == nil && net.disks[1] == disk)
        #expect(net[1].isReady && net[1].connectedMembers == [node(3)])
        #expect(net.notes[0].contains(.peerRefused(node(2), .restored)))
    }

    @Test("silent peers are no permission, but an operator's request is")
    func silentPeers() {
        var (net, backup) = stopped()
        net.restore(backup)
        net.run(10_000, by: 100)
        #expect(obstacle(at: 1, net) == .silentPeers([node(2), node(3)]))
        #expect(net[1].copyAge(at: net.now) == nil)
        net.step(1, .found)
        net.run(1_000, by: 20)
        #expect(net[1].isReady && net[1].members == [node(1)])
        crash(1, &net)
        net.run(4_000, by: 20)
        #expect(net[1].isReady)
    }

    @Test("empty directories join afterward, also across a crash", arguments: [false, true])
    func newcomers(crashes: Bool) throws {
        var (net, backup) = stopped()
        net.restore(backup)
        let first = net.disks[0]
        for id in all.dropFirst() { empty(id, &net) }
        reconnect(&net)
        #expect(net[1].members == [node(1)] && net[2].notReady == .notAdded)
        if crashes {
            // It has saved the leader's snapshot, but no entry.
            net.disks[1] = first
            crash(2, &net)
        }
        let add = ServiceMessage.member(node(2), .add(replacing: nil))
        #expect(net.error(of: add, net.connectClient(1), at: 1) == nil)
        net.run(3_000, by: 20)
        #expect(net[2].isReady && net[2].state == net[1].state && net[2].members.count == 2)
    }

    // MARK: Clocks

    @Test("one wrong clock of three does not matter", arguments: [-40, -1, 1, 40] as [Int64])
    func wrongClock(years: Int64) {
        for wrong in all {
            var (net, backup) = stopped()
            restoreAll(backup, &net)
            let before = backup.refounded(at: net.wall).numbering.floor
            let shift = years * 365 * 86_400_000
            net.step(wrong, .wallClock(WallTime(milliseconds: net.wall.milliseconds + shift)))
            reconnect(&net)
            let after = backup.refounded(at: net.wall).numbering.floor
            #expect((before...after).contains(net[1].state.numbering.floor))
        }
    }

    @Test("a cluster whose clocks are not set waits for one")
    func unsetClock() {
        var net = NodeNet.ready(1)
        net.restore(net[1].state)
        net.step(1, .wallClock(WallTime(milliseconds: 0)))
        net.run(2_000, by: 20)
        #expect(obstacle(at: 1, net) == .wrongClock && net[1].state.numbering.isPending)
        net.step(1, .wallClock(net.wall))
        net.run(1_000, by: 20)
        #expect(net[1].isReady)
    }
}

@Suite("The numbers of a restored cluster")
struct NumberingTests {
    private func time(after milliseconds: Int64) -> WallTime {
        WallTime(milliseconds: restoreTime.milliseconds + milliseconds)
    }

    @Test("an older backup continues above a newer one that has issued a million numbers since")
    func olderBackup() {
        let first = Numbering().continued(after: LogIndex(1 << 35), at: restoreTime)
        let second = Numbering().continued(after: LogIndex(5), at: time(after: 501))
        #expect(
            second.position(at: LogIndex(6)) > first.position(at: LogIndex(1 << 35 + 1_000_000)))
        #expect(second.epoch != first.epoch)
    }

    @Test(
        "numbers are above the rounds of release 1.3.0, and far below 2^53",
        arguments: [Int64.min, .max])
    func bounds(milliseconds: Int64) {
        let numbering = Numbering().continued(
            after: .zero, at: WallTime(milliseconds: milliseconds))
        #expect(numbering.floor > Numbering(epoch: 1_001).floor && numbering.epoch > 1_000)
        #expect(numbering.floor < 1 << 53 - 1 << 49)
    }

    @Test("a backup that is ahead of the clock is continued, and each time further")
    func backupAhead() {
        let ahead = Numbering().continued(after: .zero, at: time(after: 1 << 35))
        let floors = [0, 1].map { ahead.continued(after: LogIndex(7), at: time(after: $0)).floor }
        #expect(floors[0] > ahead.position(at: LogIndex(1 << 40)) && floors[1] > floors[0])
    }

    @Test("a cluster that release 1.3.0 has restored keeps its numbers and its bytes")
    func byEpoch() throws {
        let old = Numbering(epoch: 3)
        #expect(old.position(at: LogIndex(9)) == 3 << 40 + 9 && old.encoded() == [3])
        var pending = old
        pending.isPending = true
        for numbering in [old, pending, old.continued(after: LogIndex(9), at: restoreTime)] {
            #expect(try Numbering(decoding: numbering.encoded()) == numbering)
        }
    }
}
