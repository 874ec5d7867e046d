import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("Edits, deletions and history limits in mirrors")
struct MirroredChangeTests {
    private func publish(_ count: Int, in room: UniqueID, _ net: inout FederationNet) {
        for number in 1...count {
            let action = RoomCommand.Action.publish(
                content: "text \(number)", data: nil, clientMessageID: nil)
            net.nets[0].run(action, in: room, by: "ann")
        }
        net.run(500)
    }

    private func history(of room: UniqueID, in cluster: Int, _ net: FederationNet) -> [ChatMessage]
    {
        net.state(cluster).lastMessages(in: room, limit: 1_000)
    }

    @Test("a guest who asks for updates is told of changes before the next regular heartbeat")
    func live() throws {
        var net = FederationNet.ready([1, 1])
        let (tea, _, _) = net.shareRoom()
        publish(2, in: tea, &net)
        let cat = net.client(1)
        _ = net.send(1, cat, .joinRoom(room: tea, user: "cat", DeliveryStart(), wantsUpdates: true))
        net.nets[0].run(.edit(sequence: 2, MessageEdit(content: "new")), in: tea, by: nil)
        net.nets[0].run(.deleteMessage(sequence: 1), in: tea, by: "ann")
        net.run(2_500)
        #expect(net.nets[1].events(1, cat).suffix(2) == ["r1 new", "r2 [deleted]"])
        #expect(history(of: tea, in: 1, net) == history(of: tea, in: 0, net))
        let state = net.state(1)
        #expect(state.erasureCount == 2)
        #expect(try ReplicatedState(snapshotChunks: state.snapshotChunks()) == state)
    }

    @Test(
        "more deletions than fit in one answer arrive after lost calls, and after an outage", .long,
        arguments: [500, 6_000] as [Int64])
    func outage(milliseconds: Int64) {
        var net = FederationNet.ready([1, 1]) { $0.federation.heartbeatInterval = .seconds(2) }
        let (tea, _, _) = net.shareRoom()
        publish(130, in: tea, &net)
        net.cut(0, 1)
        for sequence in UInt64(1)...120 {
            net.nets[0].run(.deleteMessage(sequence: sequence), in: tea, by: nil)
        }
        net.nets[1].run(6_000)
        net.run(milliseconds)
        #expect(!history(of: tea, in: 1, net).contains { $0.isDeleted })
        net.heal()
        net.run(8_000)
        #expect(history(of: tea, in: 1, net).count { $0.isDeleted } == 120)
        #expect(history(of: tea, in: 1, net) == history(of: tea, in: 0, net))
    }

    @Test("a mirror drops the messages that its host's limits have dropped")
    func limits() {
        var net = FederationNet.ready([1, 1]) {
            $0.federation.heartbeatInterval = .seconds(1)
            guard $0.federation.name == ClusterName("a") else { return }
            $0.state.historyCount = 4
            $0.state.historyBlockBytes = 128
        }
        let (tea, _, _) = net.shareRoom()
        for _ in 0..<4 { publish(3, in: tea, &net) }
        net.run(2_000)
        #expect(net.state(0).firstSequence(in: tea) ?? 0 > 1)
        #expect(history(of: tea, in: 1, net) == history(of: tea, in: 0, net))
    }

    @Test("a cluster that can still be rolled back logs no changes of mirrors")
    func previousVersion() {
        var net = FederationNet.ready([1, 1]) {
            if $0.federation.name == ClusterName("b") { $0.versions = 28...28 }
        }
        let (tea, _, _) = net.shareRoom()
        publish(1, in: tea, &net)
        net.nets[0].run(.deleteMessage(sequence: 1), in: tea, by: nil)
        net.run(2_500)
        _ = net.send(1, net.client(1), .joinRoom(room: tea, user: "cat", since: nil))
        #expect(net.state(1).members(of: tea) == ["ann", "bob", "cat"])
        #expect(net.state(1).room(tea)?.history.revision == 0)
    }
}
