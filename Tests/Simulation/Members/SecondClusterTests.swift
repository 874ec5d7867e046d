import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("No second cluster by accident")
struct SecondClusterTests {
    // MARK: A missing list of members

    private func halt(of id: NodeID, _ configure: (inout NodeConfiguration) -> Void = { _ in })
        throws -> HaltReason?
    {
        var configuration = NodeConfiguration(
            id: id, members: [id], incarnation: Incarnation(1), boot: Boot(1), seed: 1)
        configure(&configuration)
        var single = try Node(configuration, durable: DurableState(), now: .zero)
        var out = Outbox<NodeEffect>()
        single.step(.tick, at: .zero, into: &out)
        #expect((single.cluster == nil) == (single.halted != nil))
        return single.halted
    }

    @Test("a new node other than node1 founds a cluster only with a list of members or clusters")
    func newNode() throws {
        #expect(try halt(of: node(1)) == nil)
        #expect(try halt(of: node(2)) == .needsMemberList)
        #expect(try halt(of: node(1).nextDirectory) == .needsMemberList)
        #expect(try halt(of: node(2)) { $0.address = "a:7000" } == nil)
        #expect(try halt(of: node(2)) { $0.federation.peers = [ClusterName("a")] } == nil)
    }

    /// Node 2 has lost its list since its first start, and node 3 asks to join.
    private func clusterWithoutList() -> NodeNet {
        var net = NodeNet(3) { if $0.id == node(2), $0.boot == Boot(2) { $0.members = [$0.id] } }
        net.step(1, .found)
        net.run(1_000, by: 20)
        net.connectAll()
        net.run(3_000, by: 20)
        #expect(net[1].newcomers == [node(2), node(3)])
        #expect(add(2, at: 1, &net) == nil)
        net.restart(2)
        net.run(2_000, by: 20)
        return net
    }

    private func add(_ newcomer: UInt32, at id: UInt32, _ net: inout NodeNet) -> RequestError? {
        defer { net.run(2_000, by: 20) }
        let request = ServiceMessage.member(node(newcomer), .add(replacing: nil))
        return net.error(of: request, net.connectClient(id), at: id)
    }

    @Test(
        "a member without a list serves, but no node is added until it has one", arguments: [1, 2])
    func growth(asked: UInt32) {
        var net = clusterWithoutList()
        #expect(net[2].isReady && net[1].newcomers == [node(3)])
        #expect(add(3, at: asked, &net) == .majorityAtRisk)
        #expect(net[1].members == [node(1), node(2)])
        // This would cancel its removal.
        #expect(add(2, at: asked, &net) == nil)
        net.restart(2)
        net.run(2_000, by: 20)
        #expect(add(3, at: asked, &net) == nil)
        #expect(net[1].members == [node(1), node(2), node(3)])
    }

    // MARK: A copied directory

    private typealias Directory = (disk: DurableState, boots: UInt64, record: BootRecord?)

    private func directory(of id: UInt32, _ net: NodeNet) -> Directory {
        let slot = Int(id) - 1
        return (net.disks[slot], net.boots[slot], net.bootRecords[slot])
    }

    private func start(_ directory: Directory, as id: UInt32, _ net: inout NodeNet) {
        let slot = Int(id) - 1
        (net.disks[slot], net.boots[slot], net.bootRecords[slot]) = directory
        net.restart(id)
        net.run(1_000, by: 20)
    }

    @Test(
        "a copy withdraws however often it has started, stays silent, and the original returns",
        .long, arguments: [0, 3], [false, true])
    func copy(unnoticedBoots: UInt64, needsSnapshot: Bool) {
        var net = NodeNet.ready {
            if needsSnapshot { ($0.limits.snapshotLogBytes, $0.raft.trailingBytes) = (64, 0) }
        }
        let id = net.followers[0]
        net.bootRecords[Int(id) - 1] = BootRecord(claimed: Boot(1))
        var copy = directory(of: id, net)
        start(copy, as: id, &net)
        let acquire = ServiceMessage.lock(
            "billing",
            .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(600), wait: .zero)))
        for _ in 0..<30 { #expect(net.error(of: acquire, net.connectClient(id), at: id) == nil) }
        let original = directory(of: id, net)

        copy.boots += unnoticedBoots
        start(copy, as: id, &net)
        #expect(net.marks.contains(.snapshotInstalled) == needsSnapshot)
        #expect(net[id].notReady == .outdatedCopy && net[id].connectedMembers.isEmpty)
        #expect(net.notes[Int(id) - 1].count { $0 == .outdatedCopy } == 1)
        #expect(directory(of: id, net).record == BootRecord(claimed: Boot(1), isOutdated: true))

        // The record suffices, without the entries that have revealed it.
        copy.record?.isOutdated = true
        start(copy, as: id, &net)
        #expect(net[id].notReady == .outdatedCopy)
        #expect(!net[net.leader].connectedMembers.contains(node(id)))

        start(original, as: id, &net)
        #expect(net[id].isReady)
    }
}
