import Protocols
import Testing

@Suite("Node: watches")
struct WatchTests {
    private let lock = ServiceMessage.locks(.state, "a")

    private func acquire(_ owner: String, lease: Int64 = 30) -> ClientRequest {
        let wish = LockWish(owner: owner, isShared: false, lease: .seconds(lease), wait: .zero)
        return .service(.lock("a", .acquire(wish)), request: nil)
    }

    /// The lock's owners according to each answer.
    private func owners(_ heard: [NodeNet.Heard]) -> [[String]] {
        heard.compactMap { heard in
            guard case .told(.answered(let answer)) = heard,
                case .state(let view)? = answer.answer(of: Locks.self)
            else { return nil }
            return view.holders.map(\.owner)
        }
    }

    @Test("a watch fires when a command or an expiring lease changes the answer")
    func changes() {
        var net = NodeNet.newest()
        let (watcher, other) = (net.connectClient(2), net.connectClient(3))
        func known() -> UInt64 { net[2].state.fingerprint(of: lock) }
        #expect(
            owners(net.ask(2, watcher, .watch(lock, known: 1, wait: .seconds(60)))) == [[]],
            "who knows something else is answered at once")
        #expect(
            net.ask(2, watcher, .watch(lock, known: known(), wait: .seconds(60)), for: 5_000) == [])
        _ = net.ask(3, other, acquire("ann", lease: 4))
        #expect(owners(net.heard(2, watcher)) == [[], ["ann"]])
        // Neither the passing of time nor another lock counts as a change.
        #expect(
            net.ask(2, watcher, .watch(lock, known: known(), wait: .seconds(60)), for: 2_000) == [])
        _ = net.ask(3, other, .service(.lock("b", .release(fence: nil)), request: nil))
        #expect(net.heard(2, watcher).count == 2)
        net.run(3_000)
        #expect(owners(net.heard(2, watcher)) == [[], ["ann"], []])
        #expect(!net.hasSpun && net[2].core.watches.count == 0)
    }

    @Test("the remaining time of a lease decreases even when nobody writes")
    func timeLeft() {
        var net = NodeNet.newest()
        _ = net.ask(3, net.connectClient(3), acquire("ann", lease: 30))
        net.run(2_500)
        for node: UInt32 in 1...3 {
            let heard = net.ask(node, net.connectClient(node), .service(lock, request: nil))
            guard case .told(.answered(let answer))? = heard.first,
                case .state(let view)? = answer.answer(of: Locks.self)
            else {
                Issue.record("\(heard)")
                return
            }
            let left = view.holders[0].lease
            #expect(left > .seconds(26) && left < .milliseconds(27_600), "\(node): \(left)")
        }
    }

    @Test("watches beyond the limit are refused, and other requests are still served")
    func crowd() {
        var net = NodeNet.newest()
        let known = net[1].state.fingerprint(of: lock)
        let watch = ClientRequest.watch(lock, known: known, wait: .seconds(60))
        for _ in 0..<Waiting.limit { net.step(1, .request(net.connectClient(1), watch)) }
        #expect(net[1].core.watches.count == Waiting.limit)
        let client = net.connectClient(1)
        let refused = ServerMessage.serviceFailed(
            service: lock.service, key: lock.key, .overloaded)
        #expect(net.ask(1, client, watch) == [.told(refused)])
        #expect(owners(net.ask(1, client, .service(lock, request: nil))) == [[]])
        let room = ChatRequest.createRoom(name: "tea", creator: "ann", description: "")
        guard case .message(.roomCreated)? = net.ask(1, client, room).first else {
            Issue.record("chat is refused")
            return
        }
    }

    @Test("the byte limit on waiting commands blocks only further waiting commands")
    func bytes() {
        var net = NodeNet.newest {
            $0.limits.pendingBytes = 1_000
        }
        let client = net.connectClient(1)
        func wait(_ number: Int) -> [NodeNet.Heard] {
            let wish = LockWish(
                owner: "\(number)", isShared: false, lease: .seconds(60), wait: .seconds(60))
            return net.ask(1, client, .service(.lock("a", .acquire(wish)), request: nil))
        }
        #expect(owners(net.ask(1, client, .service(lock, request: nil))) == [[]])
        _ = net.ask(1, client, acquire("ann", lease: 60))
        var number = 0
        while number < 1_000, wait(number) == [] { number += 1 }
        #expect((2..<1_000).contains(number) && net[1].waitingBytes >= 1_000)
        #expect(owners(net.ask(1, client, .service(lock, request: nil))) == [["ann"]])
        #expect(net.ask(1, client, write("k", [1], as: nil)).count == 1)
        net.step(1, .disconnected(client))
        net.run(1_000)
        #expect(net[1].waitingBytes == 0)
    }

    @Test(
        "a watch ends on timeout, on disconnect and on drain")
    func ends() {
        var net = NodeNet.newest()
        let known = net[1].state.fingerprint(of: lock)
        let (patient, gone, last) = (
            net.connectClient(1), net.connectClient(1), net.connectClient(1)
        )
        _ = net.ask(1, patient, .watch(lock, known: known, wait: .seconds(2)), for: 1_900)
        #expect(net.heard(1, patient) == [])
        net.run(200)
        #expect(owners(net.heard(1, patient)) == [[]])
        _ = net.ask(1, gone, .watch(lock, known: known, wait: .seconds(60)))
        net.step(1, .disconnected(gone))
        #expect(net[1].core.watches.count == 0)
        _ = net.ask(1, last, .watch(lock, known: known, wait: .seconds(60)))
        net.step(1, .drain)
        net.run(5_000)
        #expect(owners(net.heard(1, last)) == [[]])
        #expect(net.heard(1, last).last == .closed(.serviceRestart))
    }

    @Test("waiters on a node that stays without a leader are closed once, so that they fail over")
    func leaderless() {
        var net = NodeNet.newest { $0.state.nodeSessionLife = .seconds(10) }
        let cut = net.followers[0]
        let (holder, waiter, watcher) = (
            net.connectClient(net.leader), net.connectClient(cut), net.connectClient(cut)
        )
        _ = net.ask(net.leader, holder, acquire("ann", lease: 600))
        let wish = LockWish(owner: "bob", isShared: false, lease: .seconds(30), wait: .seconds(600))
        #expect(net.ask(cut, waiter, .service(.lock("a", .acquire(wish)), request: nil)) == [])
        let known = net[cut].state.fingerprint(of: lock)
        #expect(net.ask(cut, watcher, .watch(lock, known: known, wait: .seconds(600))) == [])
        net.isolate(cut)
        net.run(9_000)
        #expect(net.heard(cut, waiter) == [] && net.heard(cut, watcher) == [])
        net.run(5_000)
        #expect(net.heard(cut, waiter) == [.closed(.serviceRestart)])
        #expect(net.heard(cut, watcher) == [.closed(.serviceRestart)])
        let next = net.connectClient(cut)
        #expect(
            net.ask(cut, next, .watch(lock, known: known, wait: .seconds(600)), for: 5_000) == [])
        net.run(10_000)
        #expect(net.heard(cut, next) == [.closed(.serviceRestart)])
    }
}
