import Protocols
import Testing

@testable import ParleyNodeBase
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

    @Test("the version does not rise while a member that lacks it is retiring")
    func retiringMember() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready {
            $0.versions = old...($0.id == node(3) ? old : old + 1)
            $0.limits.upgradeDelay = .zero
        }
        let removal = ClientRequest.service(.member(node(3), .remove), request: nil)
        _ = net.send(1, net.connectClient(1), removal)
        var sawRetirement = false
        for _ in 0..<1_000 {
            net.run(5)
            guard net[1].base.isRetiring(node(3)) else { continue }
            sawRetirement = true
            #expect(net[1].state.clusterVersion == old)
        }
        #expect(sawRetirement && net[3].halted == .removed)
        #expect(net[1].state.clusterVersion == old + 1)
    }

    @Test("a node that has not replayed its log serves nothing from its empty state")
    func beforeReplay() {
        var net = NodeNet.ready()
        net.isolate(1)
        net.restart(1)
        let signal = Signal(to: .user("ben"), from: "ann", name: "hi")
        #expect(
            net.send(1, net.connectClient(1), .signal(signal))
                == [.chat(.requestFailed(.signal(.user("ben")), .unavailable))])
        #expect(net.error(of: .member(node(4), .remove), net.connectClient(1)) == .unavailable)
    }

    @Test("a node that may have missed the raise refuses a call, instead of weakening it")
    func missedRaise() {
        let old = NodeConfiguration.oldestVersion
        var net = NodeNet.ready { $0.versions = old...($0.id == node(3) ? old : old + 1) }
        net.isolate(1)
        net.run(3_000)
        var put = ServiceMessage.cache("a", .put([0x31], ifVersion: nil, life: nil))
        put.call = Call(slot: 1, number: 1, position: 0)
        #expect(net.error(of: put, net.connectClient(1)) == .unavailable)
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
        net.run(3_000)
        #expect(
            net.send(1, client, write("k", [1], as: nil))
                == [.reply(.registerWritten(key: "k", version: 1))])
        #expect(net[1].state.clusterVersion == NodeConfiguration.oldestVersion)
        let kinds = net.disks[0].entries.map(\.kind).filter { $0 != .noop }
        #expect(kinds.starts(with: [.membership, .clusterVersion, .command]))
        net.heal()
        net.restart(3)
        net.run(2_000)
        #expect(net.nodes.allSatisfy { $0.state.clusterVersion == NodeConfiguration.newestVersion })
    }
}
