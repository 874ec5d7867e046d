import Protocols
import Testing

@testable import SimulationSupport

@Suite("Node: draining")
struct DrainTests {
    /// When each of these clients was disconnected, in milliseconds after the drain began.
    private static func closeTimes(
        _ net: inout NodeNet, _ id: UInt32, _ clients: [ConnectionID], within limit: Int64
    ) -> [Int64] {
        let start = net.now
        var closed: [ConnectionID: Int64] = [:]
        net.step(id, .drain)
        for _ in 0..<limit {
            for client in clients where closed[client] == nil {
                if net.received(id, client).last == .closed(.serviceRestart) {
                    closed[client] = (net.now - start).milliseconds
                }
            }
            guard net[id].halted == nil else { break }
            net.run(1, by: 1)
        }
        return clients.compactMap { closed[$0] }
    }

    @Test("a node that halts in a tick does none of its periodic work afterward")
    func nothingAfterHalt() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        _ = net.connectClient(id)
        net.step(id, .drain)
        net.now = net.now + .seconds(10)
        net.step(id, .tick)
        #expect(net[id].halted == .drained)
        #expect(!net.hasEffectsAfterHalt)
    }

    @Test("a draining leader transfers leadership, closes its clients with 1012 and halts")
    func drain() {
        var net = NodeNet.ready()
        let old = net.leader
        let client = net.connectClient(old)
        net.step(old, .drain)
        #expect(!net[old].isReady)
        net.run(1_000)
        #expect(net[old].halted == .drained)
        #expect(net.received(old, client) == [.closed(.serviceRestart)])
        #expect(!net.hasEffectsAfterHalt)
        #expect(net.leaders.count == 1 && net.leader != old)
    }

    @Test("a drain that cannot finish ends after three seconds, and does not spin until then")
    func drainAlone() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.isolate(id)
        net.run(1_517)
        net.step(id, .request(client, .chat(.discoverRooms)))
        net.step(id, .drain)
        net.run(2_990)
        #expect(net[id].halted == nil)
        net.run(20)
        #expect(net[id].halted == .drained && !net.hasSpun)
        #expect(net.received(id, client).last == .closed(.serviceRestart))
    }

    @Test("clients are closed in random order over a period that grows with their number")
    func jitter() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let clients = (0..<200).map { _ in net.connectClient(id) }
        let times = Self.closeTimes(&net, id, clients, within: 2_000)
        #expect(times.count == 200)
        #expect(times.max() ?? 0 > 300 && times.max() ?? 0 <= 401)
        // The disconnects are spread roughly evenly over the tenths of the period.
        for tenth in 0..<10 {
            let count = times.filter { $0 / 40 == tenth }.count
            #expect((5...45).contains(count), "\(count) in tenth \(tenth)")
        }
        #expect(times != times.sorted())
        #expect(net[id].halted == .drained && !net.hasSpun)
    }

    @Test("the period over which clients are closed is bounded")
    func bounded() {
        var net = NodeNet.ready { $0.limits.drainSpan = .milliseconds(100) }
        let id = net.followers[0]
        let clients = (0..<200).map { _ in net.connectClient(id) }
        let times = Self.closeTimes(&net, id, clients, within: 2_000)
        #expect(times.count == 200 && times.max() ?? 0 <= 101)
    }

    @Test("a client is served until its turn, then refused, and closed after its last answer")
    func served() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let (client, other) = (net.connectClient(id), net.connectClient(id))
        let room = net.createRoom(id, client, "tea")
        _ = net.send(id, client, .joinRoom(room: room, user: "ann", since: nil))
        for _ in 0..<40 { _ = net.connectClient(id) }
        let before = net.received(id, client).count
        // The message does not reach the leader before the client is due to be closed.
        net.cuts.append((id, net.leader))
        net.step(id, .request(client, .chat(sendMessage(room, "ann", "last words", key: "k"))))
        net.step(id, .drain)
        net.run(200)
        #expect(net.received(id, other).last == .closed(.serviceRestart))
        net.step(id, .request(client, .chat(sendMessage(room, "ann", "too late", key: "l"))))
        net.heal()
        net.run(2_000)
        let received = Array(net.received(id, client)[before...])
        #expect(
            received.first
                == .chat(.messageFailed(room: room, clientMessageID: "l", .unavailable)))
        #expect(
            received.contains {
                if case .chat(.messageSent(room, _, 1, _, "k")) = $0 { true } else { false }
            })
        #expect(received.last == .closed(.serviceRestart))
        #expect(net[net.leader].state.members(of: room) == [], "it has left its room")
        #expect(net[id].halted == .drained)
    }

    @Test("a client that connects to a draining node is closed immediately")
    func lateClient() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        for _ in 0..<50 { _ = net.connectClient(id) }
        net.step(id, .drain)
        let late = net.connectClient(id)
        #expect(net.received(id, late) == [.closed(.serviceRestart)])
    }
}
