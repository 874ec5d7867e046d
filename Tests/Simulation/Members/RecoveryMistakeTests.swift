import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("Mistakes during recovery")
struct RecoveryMistakeTests {
    private let acquire = ServiceMessage.lock(
        "billing",
        .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(600), wait: .zero)))

    private func error(at id: UInt32, _ net: inout NodeNet) -> RequestError? {
        net.error(of: acquire, net.connectClient(id), at: id)
    }

    // MARK: A restored node

    @Test("a restored node presumes that a peer's cluster is live if that peer is too old to say")
    func restoredBesideOlderCluster() {
        var net = NodeNet.ready()
        var hello = net[2].base.peering.hello
        (hello.oldestVersion, hello.newestVersion) = (2, NodeConfiguration.oldestVersion - 1)
        net.isolate(1)
        net.restore(net[1].state)
        net.step(1, .found)
        net.step(1, .peer(node(2), .hello(hello)))
        net.run(4_000, by: 20)
        #expect(net[1].notReady == .secondCluster([node(2)]))
    }

    @Test(
        "a node that was told to found alone stops at a live cluster, even if that falls silent again"
    )
    func restoredBesideCluster() {
        var net = NodeNet.ready()
        net.isolate(1)
        net.restore(net[1].state)
        net.step(1, .found)
        net.run(2_000, by: 20)
        #expect(error(at: 1, &net) == nil)
        net.heal()
        net.connect(1, 2)
        net.run(2_000, by: 20)
        #expect(net[1].notReady == .secondCluster([node(2)]))
        net.isolate(1)
        net.step(1, .peerDown(node(2)))
        net.run(4_000, by: 20)
        #expect([1, 2, 3].map { error(at: $0, &net) } == [.unavailable, nil, nil])
        #expect(net[1].copyAge(at: net.now) == nil)
    }

    @Test("a node that was told to found alone gives its peers time to answer after a restart")
    func restartedBesideCluster() {
        var net = NodeNet.ready()
        net.isolate(1)
        net.restore(net[1].state)
        net.step(1, .found)
        net.run(2_000, by: 20)
        net.restart(1, incarnation: net[1].configuration.incarnation.rawValue)
        net.run(2_000, by: 20)
        #expect(net[1].notReady == .checkingPeers)
        net.run(3_000, by: 20)
        #expect(error(at: 1, &net) == nil)
    }

    @Test(
        "a node that was told to found alone serves beside a peer without a quorum, until that has one"
    )
    func restoredBesideRemains() {
        var net = NodeNet.ready()
        for id in UInt32(1)...3 { net.isolate(id) }
        net.step(2, .peerDown(node(3)))
        net.restore(net[1].state)
        net.step(1, .found)
        net.run(4_000, by: 20)
        #expect(error(at: 1, &net) == nil)
        net.heal()
        net.isolate(3)
        net.connect(1, 2)
        net.run(1_000, by: 20)
        #expect(error(at: 1, &net) == nil)
        net.heal()
        net.connect(2, 3)
        net.run(500, by: 20)
        #expect(error(at: 1, &net) == .unavailable)
    }

    @Test("a restored node serves once the other members have been emptied")
    func emptiedPeers() {
        var net = NodeNet.ready()
        net.restore(net[1].state)
        #expect(net[1].notReady == .founding(.existingCluster([node(2), node(3)])))
        net.cuts = [(2, 3), (3, 2)]
        for id in UInt32(2)...3 { net.restart(id, incarnation: 900 + UInt64(id), isBlank: true) }
        net.run(2_000, by: 20)
        #expect(error(at: 1, &net) == nil)
    }

    // MARK: A removal

    @Test("a removal waits for a member that failed just before it was requested")
    func removalDuringFailure() {
        var net = NodeNet.ready()
        let (leader, failed, leaver) = (net.leader, net.followers[0], node(net.followers[1]))
        net.isolate(failed)
        #expect(
            net.error(of: .member(leaver, .remove), net.connectClient(leader), at: leader) == nil)
        net.run(3_000, by: 20)
        #expect(net[leader].memberObstacle == .majority(leaver: leaver, missing: [node(failed)]))
        #expect(error(at: leader, &net) == nil)
        net.heal()
        net.run(2_000, by: 20)
        #expect(!net[leader].members.contains(leaver))
    }
}
