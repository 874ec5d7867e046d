import Protocols
import Testing

@testable import ParleyChatAgent
@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("What guests are told when they lose a mirror")
struct GuestPresenceTests {
    /// Runs `body` as part of a step of a copy of the node, and returns the effects.
    private func effects(
        of node: Node, at now: Instant, _ body: (inout Node) -> Void
    ) -> [NodeEffect] {
        var (node, out) = (node, Outbox<NodeEffect>())
        node.base.begin(now, &out)
        body(&node)
        node.base.end(&out)
        return out.effects.filter {
            switch $0 {
            case .reply, .deliver, .close: true
            default: false
            }
        }
    }

    /// Bob's node while he is a guest, and the state of his cluster after he has left.
    private func bobLeaves() -> (
        node: Node, after: ReplicatedState, room: UniqueID, bob: ConnectionID, now: Instant
    ) {
        var net = FederationNet.ready([1, 1])
        let (tea, _, bob) = net.shareRoom()
        let node = net.nets[1][1]
        _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"))
        return (node, net.state(1), tea, bob, net.now)
    }

    @Test("a mirror that is missing from a snapshot is not reported as a deleted room")
    func missingFromSnapshot() {
        let (node, after, _, bob, now) = bobLeaves()
        let told = effects(of: node, at: now) { node in
            let before = exchange(&node.base.state, with: after)
            node.base.withContext { node.agents.chat.onStateReplaced(from: before, &$0) }
            node.base.withContext { node.agents.chat.afterStateReplaced(&$0) }
        }
        #expect(told == [.close(bob, .serviceRestart)])
    }

    @Test("an idle guest whose removal is applied late is disconnected along with the mirror")
    func lateRemoval() throws {
        let (node, after, tea, bob, now) = bobLeaves()
        let seats = node.state.rooms.memberships(of: try #require(node.base.session))
        let told = effects(of: node, at: now) { node in
            node.agents.chat.fanOut.beginExpiring(seats, of: bob)
            node.base.state = after
            node.base.withContext {
                node.agents.chat.onRoomEvent(
                    .guestLeft(room: tea, host: ClusterName("a"), user: "bob", reason: .inactive),
                    &$0)
            }
        }
        #expect(told == [.close(bob, .serviceRestart)])
    }

    @Test("a guest is idle from the host's answer on, not from the request")
    func slowAnswer() {
        var net = FederationNet.ready([1, 1]) {
            $0.limits.inactivityTimeout = .seconds(4)
            $0.limits.cleanupInterval = .milliseconds(100)
        }
        let (tea, _, bob) = net.shareRoom()
        net.refused = [(1, 0)]
        _ = net.send(1, bob, sendMessage(tea, "bob", "hello", key: "k"), for: 2_500)
        net.heal()
        net.run(3_500)
        #expect(net.state(1).members(of: tea).contains("bob"))
        net.run(3_000)
        #expect(net.state(1).room(tea) == nil)
    }

    @Test(
        "a banned guest receives nothing more, with or without other guests",
        arguments: [false, true])
    func ban(isAlone: Bool) {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, bob) = net.shareRoom()
        let (cat, join) = (net.client(1), ChatRequest.joinRoom(room: tea, user: "cat", since: nil))
        if !isAlone { _ = net.send(1, cat, join) }
        net.nets[0].run(.restrict("bob", .banned), in: tea, by: nil)
        net.run(500)
        _ = net.send(1, cat, join)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        _ = net.send(0, ann, sendMessage(tea, "ann", "secret", key: "k"), for: 500)
        #expect([bob, cat].map { net.nets[1].events(1, $0).contains("secret") } == [false, true])
        #expect(net.nets[1].events(1, bob).contains("-bob banned"))
        #expect([0, 1].allSatisfy { net.state($0).members(of: tea) == ["ann", "cat"] })
    }

    @Test("a ban is not discarded along with the guest's undelivered events")
    func undeliveredBan() {
        var net = FederationNet.ready([1, 1])
        net.refused = [(0, 1)]
        let (tea, cat) = (net.shareRoom().room, net.client(1))
        #expect(net.state(1).members(of: tea) == ["ann", "bob"])
        net.nets[0].run(.restrict("bob", .banned), in: tea, by: nil)
        _ = net.send(1, cat, .joinRoom(room: tea, user: "cat", since: nil))
        net.heal()
        net.run(3_000)
        #expect(net.state(1).members(of: tea) == ["ann", "cat"])
    }

    @Test("a node does not log mirrors as rooms that it takes over")
    func mirrorIsNoOrphan() {
        var net = FederationNet.ready([1, 3])
        _ = net.shareRoom()
        net.nets[1].isolate(3)
        net.run(20_000)
        #expect(net.nets[1][1].state.nodeSession(of: NodeID(3)) == nil)
        #expect(
            !net.nets[1].notes[0].contains { if case .roomsTakenOver = $0 { true } else { false } })
    }
}
