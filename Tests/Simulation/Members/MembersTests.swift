import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("Members: added, removed and replaced")
struct MembersTests {
    private func submit(
        _ net: inout NodeNet, _ id: UInt32, _ name: String, _ command: MemberCommand
    ) -> [NodeNet.Received] {
        let client = net.connectClient(id)
        return net.send(
            id, client, .service(.member(NodeID(name: name)!, command), request: nil), for: 3_000)
    }

    private let accepted = [
        NodeNet.Received.reply(
            .answered(
                ServiceMessage(Members.self, "node3.2", answer: .accepted, toQuery: false)))
    ]

    @Test("a node's name has a directory number from its second directory on")
    func names() {
        #expect(NodeID(name: "node3") == NodeID(3))
        let second = NodeID(3).nextDirectory
        #expect("\(second)" == "node3.2" && NodeID(name: "node3.2") == second)
        #expect(second.formerDirectory == NodeID(3) && NodeID(3).formerDirectory == nil)
        for name in ["", "node", "node0", "node3.1", "node03", "node3.", "3", "node70000"] {
            #expect(NodeID(name: name) == nil, "\(name)")
        }
    }

    @Test("a node with an empty disk gets a new name, and replaces its former identity")
    func replaced() throws {
        var net = NodeNet.ready()
        net.restart(3, incarnation: 999, isBlank: true)
        let new = try #require(NodeID(name: "node3.2"))
        #expect(net[3].halted == .renamed(new))
        net.restart(3, incarnation: 999, isBlank: true, name: new)
        net.run(1_000)
        #expect(net[3].notReady == .notAdded && net[3].raft.log.lastIndex == LogIndex(1))
        #expect(net[1].newcomers == [new])
        #expect(net[1].connectedMembers.contains(new) && net[1].liveMembers == [node(1), node(2)])
        #expect(submit(&net, 1, "node3.2", .add(replacing: node(3))) == accepted)
        for id in UInt32(1)...3 {
            #expect(net[id].members == [node(1), node(2), new])
            #expect(net[id].learners == [] && net[id].isReady)
            #expect(net[id].state.applied == net[1].state.applied)
        }
        #expect(net.marks.contains(.learnerPromoted) && net.marks.contains(.membersChanged))
        #expect(net.marks.contains(.newDirectoryNamed))
        // The new node votes: without node 1, the other two make progress.
        net.isolate(1)
        net.run(2_000)
        let client = net.connectClient(3)
        #expect(
            net.send(3, client, write("k", [1], as: nil))
                == [.reply(.registerWritten(key: "k", version: 1))])
    }

    @Test(
        "a node that loses its disk again gets a third name, even from a just restarted peer"
    )
    func replacedTwice() throws {
        var net = NodeNet.ready()
        let second = try #require(NodeID(name: "node3.2"))
        net.restart(3, incarnation: 999, isBlank: true)
        net.restart(3, incarnation: 999, isBlank: true, name: second)
        net.run(1_000)
        #expect(submit(&net, 1, "node3.2", .add(replacing: node(3))) == accepted)
        // No founder is called node3.2, so the node considers itself new until it learns its name.
        net.isolate(3)
        net.restart(3, incarnation: 1_000, isBlank: true, name: second)
        net.cuts = [(1, 2), (2, 1), (3, 2), (2, 3)]
        net.restart(1)
        #expect(net[1].state.members.map(\.id) == [node(1), node(2), node(3)])
        #expect(!net[1].base.peering.accepts(second))
        #expect(net[3].halted == .renamed(second.nextDirectory))
    }

    @Test("a peer accepted as a newcomer is rejected once the log names another directory")
    func mistaken() {
        var net = NodeNet(4)
        net.step(1, .found)
        net.run(1_000)
        for (newcomer, cut) in [(UInt32(2), UInt32(4)), (3, 4), (4, 2)] {
            // Node 2 does not learn of node 4.
            net.isolate(cut)
            for other in 1..<newcomer { net.connect(other, newcomer) }
            net.run(1_000)
            _ = submit(&net, 1, "node\(newcomer)", .add(replacing: nil))
            net.heal()
        }
        #expect(net[1].members.count == 4 && net[2].members.count == 3)
        let with4: [(UInt32, UInt32)] = [(1, 4), (4, 1), (3, 4), (4, 3)]
        net.cuts = with4 + [(1, 2), (2, 1), (3, 2), (2, 3)]
        net.restart(4, incarnation: 999, isBlank: true)
        #expect(net[2].base.peering.accepts(node(4)))
        net.cuts = with4
        net.run(3_000)
        #expect(net[2].members.count == 4 && !net[2].base.peering.accepts(node(4)))
        #expect(net[4].halted == .renamed(node(4).nextDirectory))
    }

    @Test("a removed node halts, even the leader, and the others continue without it")
    func removed() {
        var net = NodeNet.ready()
        let leader = net.leader
        _ = submit(&net, leader, "node\(leader)", .remove)
        #expect(net[leader].halted == .removed)
        #expect(net.leader != leader && net[net.leader].members.count == 2)
        // The remaining two nodes need each other for a majority.
        let next = net.leader
        let other = net.followers.first { $0 != leader }!
        net.isolate(other)
        let client = net.connectClient(next)
        let request = ClientRequest.service(.member(node(next), .remove), request: nil)
        net.run(50)
        net.step(next, .peerDown(node(other)))
        #expect(
            net.send(next, client, request) == [
                .reply(.serviceFailed(service: Members.number, key: "node\(next)", .majorityAtRisk))
            ])
        // The removed node is refused when it returns.
        net.heal()
        net.restart(leader)
        #expect(net[leader].halted == .removed)
        #expect(net.marks.contains(.removedNodeTold))
    }

    @Test("a node whose responses are lost does not count toward the remaining majority")
    func lostResponses() {
        var net = NodeNet.ready()
        let (leader, leaver, other) = (net.leader, net.followers[0], net.followers[1])
        net.cuts = [(other, leader)]
        net.run(3_000)
        #expect(net.leader == leader && net[leader].base.peering.accepts(node(other)))
        let name = "node\(leaver)"
        // Another node may accept the removal, unaware of the cut link. The leader holds it back.
        _ = submit(&net, leaver, name, .remove)
        net.run(3_000)
        #expect(net[leader].raft.quorum.voters.count == 3)
        let removal = ClientRequest.service(.member(node(leaver), .remove), request: nil)
        #expect(
            net.send(leader, net.connectClient(leader), removal) == [
                .reply(.serviceFailed(service: Members.number, key: name, .majorityAtRisk))
            ])
        net.heal()
        net.run(3_000)
        #expect(net[leader].members.count == 2)
    }

    @Test("an operator founds a cluster with one node; the others join it")
    func created() throws {
        var net = NodeNet(3)
        net.connect(1, 2)
        net.deliver()
        #expect(net[1].missingMembers == [node(3)])
        net.step(1, .found)
        net.deliver()
        net.run(1_000)
        #expect(net[1].isReady && net[1].members == [node(1)] && net[1].newcomers == [node(2)])
        _ = submit(&net, 1, "node2", .add(replacing: nil))
        #expect(net[2].isReady && net[2].members == [node(1), node(2)])
        net.step(1, .found)
        #expect(net[1].members == [node(1), node(2)])
    }

    /// Node 1 has founded a cluster, and node 2 asks to join it.
    private func foundedByOne() -> NodeNet {
        var net = NodeNet(2)
        net.step(1, .found)
        net.run(1_000)
        net.connect(1, 2)
        net.deliver()
        net.run(1_000)
        return net
    }

    @Test("a founder that lost its disk and founded a second cluster halts on contact")
    func secondCluster() throws {
        var net = foundedByOne()
        _ = submit(&net, 1, "node2", .add(replacing: nil))
        let cluster = try #require(net[2].cluster)
        net.isolate(1)
        net.restart(1, incarnation: 999, isBlank: true)
        // As if its settings named no other members.
        net.step(1, .found)
        net.run(2_000)
        #expect(net[1].isReady && net[1].members == [node(1)])
        net.heal()
        net.connect(1, 2)
        net.deliver()
        #expect(net[1].halted == .wiped(cluster: cluster) && net[2].halted == nil)
    }

    @Test("a node that does not know its own address keeps the recorded one")
    func withoutAddress() {
        var net = NodeNet(1) {
            if $0.boot == Boot(1) { $0.address = "10.0.0.1:7000" }
        }
        net.run(3_000)
        net.restart(1)
        net.run(3_000)
        let last = net[1].raft.log.lastIndex
        net.run(3_000)
        #expect(net[1].addresses.map(\.address) == ["10.0.0.1:7000"])
        // It does not keep appending address entries to the log.
        #expect(net[1].raft.log.lastIndex - last < 6)
    }

    @Test("a new leader does not promote a learner whose progress it does not know")
    func learnerAway() {
        var net = foundedByOne()
        net.isolate(2)
        _ = submit(&net, 1, "node2", .add(replacing: nil))
        #expect(net[1].learners == [node(2)])
        net.restart(1)
        net.run(3_000)
        #expect(net[1].members == [node(1)] && net[1].isReady)
        net.heal()
        net.restart(2)
        net.run(3_000)
        #expect(net[2].members == [node(1), node(2)] && net[2].isReady)
    }

    @Test("a name keeps its directory, and a node that is unknown or gone cannot be added")
    func refusedCommands() {
        var log = ServiceLog<Members>()
        let commands: [MemberCommand] = [
            .add(replacing: nil), .announce(Incarnation(1), address: "here"),
            .announce(Incarnation(2), address: "there"), .add(replacing: node(4)), .remove,
            .add(replacing: nil),
        ]
        let answers = commands.map { log.apply($0, to: "node4") }
        #expect(answers == [.unknown, .accepted, .refused, .refused, .accepted, .unknown])
    }

    @Test("a leadership transfer can be requested through any node")
    func leadershipTransfer() {
        var net = NodeNet.ready()
        let next = net.followers[0]
        _ = submit(&net, net.followers[1], "node\(next)", .lead)
        #expect(net.leader == next && net.marks.contains(.leaderReplaced))
    }
}
