import Protocols
import Testing

@testable import ParleyCore
@testable import SimulationSupport

@Suite("Cluster versions")
struct ClusterVersionTests {
    @Test("a new cluster uses the newest version that every member supports")
    func clusterVersion() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready { $0.versions = old...old + 1 }
        #expect(net.nodes.map(\.state.clusterVersion) == [old + 1, old + 1, old + 1])
        #expect(net.marks.contains(.clusterVersionRaised))
        for id in UInt32(1)...3 {
            #expect(net.notes[Int(id) - 1].filter { $0 == .clusterVersion(old + 1) }.count == 1)
        }
        net = NodeNet.ready { $0.versions = old...($0.id == node(3) ? old : old + 1) }
        #expect(net.nodes.map(\.state.clusterVersion) == [old, old, old])
    }

    @Test("a running cluster upgrades once all members have supported the version for a while")
    func update() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready {
            $0.versions = old...($0.id == node(3) && $0.boot == Boot(1) ? old : old + 1)
            $0.limits.upgradeDelay = .seconds(3)
        }
        net.run(5_000)
        net.restart(3)
        net.run(2_500)
        #expect(net.nodes.map(\.state.clusterVersion) == [old, old, old])
        net.run(1_500)
        #expect(net.nodes.map(\.state.clusterVersion) == [old + 1, old + 1, old + 1])
    }

    @Test("a rollback restarts the upgrade delay at a node that leads before and after it")
    func rollbackUnderAnotherLeader() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready {
            $0.versions = old...($0.id == node(3) && $0.boot.rawValue % 2 == 1 ? old : old + 1)
            $0.limits.upgradeDelay = .seconds(3)
        }
        func lead(_ id: UInt32) {
            net.step(net.leader, .transfer(node(id)))
            net.run(500)
            #expect(net.leader == id)
        }
        lead(1)
        net.restart(3)
        net.run(500)
        lead(2)
        net.restart(3)
        net.run(5_000)
        net.restart(3)
        lead(1)
        #expect(net.nodes.map(\.state.clusterVersion) == [old, old, old])
        net.run(3_500)
        #expect(net.nodes.map(\.state.clusterVersion) == [old + 1, old + 1, old + 1])
    }

    @Test("a node that is older than its cluster's version halts with that reason")
    func outdated() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready { $0.versions = old...($0.boot == Boot(1) ? old + 1 : old) }
        net.restart(3)
        net.run(1_000)
        #expect(net[3].halted == .outdated(old + 1))
        #expect(!net.hasEffectsAfterHalt)
    }

    @Test("a majority raises a cluster that is too old to serve, and writes nothing before that")
    func raiseWithMajority() {
        var net = NodeNet(3)
        net.connectAll()
        net.isolate(3)
        // A restarted node has forgotten which versions the absent one supports.
        for id: UInt32 in [1, 2] { net.restart(id) }
        let client = net.connectClient(1)
        net.step(1, .request(client, write("k", [1], as: nil)))
        net.run(3_000)
        #expect(net.received(1, client) == [.reply(.registerWritten(key: "k", version: 1))])
        #expect(net[1].state.clusterVersion == NodeConfiguration.oldestVersion)
        let kinds = net.disks[0].entries.map(\.kind).filter { $0 != .noop }
        #expect(kinds.starts(with: [.membership, .clusterVersion, .command]))
        net.heal()
        net.restart(3)
        net.run(2_000)
        #expect(net.nodes.allSatisfy { $0.state.clusterVersion == NodeConfiguration.newestVersion })
    }
}
