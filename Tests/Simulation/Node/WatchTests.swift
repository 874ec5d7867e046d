import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("Node: watches")
struct WatchTests {
    private let lock = ServiceMessage.locks(.state, "a")

    private func acquire(_ owner: String, lease: Int64 = 30) -> ClientRequest {
        let options = AcquireOptions(
            owner: owner, isShared: false, lease: .seconds(lease), wait: .zero)
        return .service(.lock("a", .acquire(options)), request: nil)
    }

    /// The lock's owners according to each answer.
    private func owners(_ received: [NodeNet.Received]) -> [[String]] {
        received.compactMap { received in
            guard case .reply(.answered(let answer)) = received,
                case .state(let view)? = answer.answer(of: Locks.self)
            else { return nil }
            return view.holders.map(\.owner)
        }
    }

    @Test("a watch fires when a command or an expiring lease changes the answer")
    func changes() {
        var net = NodeNet.ready()
        let (watcher, other) = (net.connectClient(2), net.connectClient(3))
        func known() -> UInt64 { net[2].state.fingerprint(of: lock) }
        #expect(
            owners(net.send(2, watcher, .watch(lock, known: 1, wait: .seconds(60)))) == [[]],
            "a stale fingerprint is answered immediately")
        #expect(
            net.send(2, watcher, .watch(lock, known: known(), wait: .seconds(60)), for: 5_000) == []
        )
        _ = net.send(3, other, acquire("ann", lease: 4))
        #expect(owners(net.received(2, watcher)) == [[], ["ann"]])
        // Neither the passing of time nor another lock counts as a change.
        #expect(
            net.send(2, watcher, .watch(lock, known: known(), wait: .seconds(60)), for: 2_000) == []
        )
        _ = net.send(3, other, .service(.lock("b", .release(fence: nil)), request: nil))
        #expect(net.received(2, watcher).count == 2)
        net.run(3_000)
        #expect(owners(net.received(2, watcher)) == [[], ["ann"], []])
        #expect(!net.hasSpun && net[2].base.watches.count == 0)
    }

    @Test("the remaining time of a lease decreases even when nobody writes")
    func timeLeft() {
        var net = NodeNet.ready()
        _ = net.send(3, net.connectClient(3), acquire("ann", lease: 30))
        net.run(2_500)
        for node: UInt32 in 1...3 {
            let received = net.send(node, net.connectClient(node), .service(lock, request: nil))
            guard case .reply(.answered(let answer))? = received.first,
                case .state(let view)? = answer.answer(of: Locks.self)
            else {
                Issue.record("\(received)")
                return
            }
            let left = view.holders[0].lease
            #expect(left > .seconds(26) && left < .milliseconds(27_600), "\(node): \(left)")
        }
    }

    @Test("watches beyond the limit are refused, and other requests are still served", .long)
    func watchLimit() {
        var net = NodeNet.ready()
        let known = net[1].state.fingerprint(of: lock)
        let watch = ClientRequest.watch(lock, known: known, wait: .seconds(60))
        for _ in 0..<WaitingCommands.limit { net.step(1, .request(net.connectClient(1), watch)) }
        #expect(net[1].base.watches.count == WaitingCommands.limit)
        let client = net.connectClient(1)
        let refused = ServerMessage.serviceFailed(
            service: lock.service, key: lock.key, .overloaded)
        #expect(net.send(1, client, watch) == [.reply(refused)])
        #expect(owners(net.send(1, client, .service(lock, request: nil))) == [[]])
        let room = ChatRequest.createRoom(name: "tea", creator: "ann", description: "")
        guard case .chat(.roomCreated)? = net.send(1, client, room).first else {
            Issue.record("chat is refused")
            return
        }
    }

    @Test("the byte limit on waiting commands blocks only further waiting commands")
    func bytes() {
        var net = NodeNet.ready {
            $0.limits.pendingBytes = 1_000
        }
        let client = net.connectClient(1)
        func wait(_ number: Int) -> [NodeNet.Received] {
            let options = AcquireOptions(
                owner: "\(number)", isShared: false, lease: .seconds(60), wait: .seconds(60))
            return net.send(1, client, .service(.lock("a", .acquire(options)), request: nil))
        }
        #expect(owners(net.send(1, client, .service(lock, request: nil))) == [[]])
        _ = net.send(1, client, acquire("ann", lease: 60))
        var number = 0
        while number < 1_000, wait(number) == [] { number += 1 }
        #expect((2..<1_000).contains(number) && net[1].waitingBytes >= 1_000)
        #expect(owners(net.send(1, client, .service(lock, request: nil))) == [["ann"]])
        #expect(net.send(1, client, write("k", [1], as: nil)).count == 1)
        net.step(1, .disconnected(client))
        net.run(1_000)
        #expect(net[1].waitingBytes == 0)
    }

    @Test(
        "a watch ends on timeout, on disconnect and on drain")
    func ends() {
        var net = NodeNet.ready()
        let known = net[1].state.fingerprint(of: lock)
        let (patient, gone, last) = (
            net.connectClient(1), net.connectClient(1), net.connectClient(1)
        )
        _ = net.send(1, patient, .watch(lock, known: known, wait: .seconds(2)), for: 1_900)
        #expect(net.received(1, patient) == [])
        net.run(200)
        #expect(owners(net.received(1, patient)) == [[]])
        _ = net.send(1, gone, .watch(lock, known: known, wait: .seconds(60)))
        net.step(1, .disconnected(gone))
        #expect(net[1].base.watches.count == 0)
        _ = net.send(1, last, .watch(lock, known: known, wait: .seconds(60)))
        net.step(1, .drain)
        net.run(5_000)
        #expect(owners(net.received(1, last)) == [[]])
        #expect(net.received(1, last).last == .closed(.serviceRestart))
    }
}
