import Protocols
import Testing

@testable import ParleyLocks
@testable import ParleyNodeBase
@testable import SimulationSupport

private typealias Table = ServiceLog<Locks>

extension ServiceLog<Locks> {
    mutating func acquire(
        _ owner: String, _ name: String = "a", shared: Bool = false, wait: Int64 = 0,
        lease: Int64 = 10
    ) -> LockAnswer? {
        apply(
            .acquire(
                AcquireOptions(
                    owner: owner, isShared: shared, lease: .seconds(lease), wait: .seconds(wait))),
            to: name)
    }

    func grant(_ owner: String, _ fence: UInt64, shared: Bool = false, left: Int64 = 10)
        -> LockGrant
    {
        LockGrant(owner: owner, isShared: shared, fence: fence, lease: .seconds(left))
    }

    func state(_ name: String = "a") -> LockView? {
        let stamp = ClusterTime.zero + .seconds(now)
        guard case .state(let view) = service.answer(.state, of: name, at: stamp) else {
            return nil
        }
        return view
    }
}

extension Locks {
    /// The fence of the first lock's holder.
    fileprivate var holder: UInt64? { table.first?.value.holders.first?.key }
}

@Suite("Locks")
struct LocksTests {
    @Test("an exclusive lock has one holder, and is released by its fence")
    func exclusive() {
        var table = Table()
        #expect(table.acquire("ann") == .granted(table.grant("ann", 1)))
        let view = LockView(
            holders: [table.grant("ann", 1)], holderCount: 1, waiters: [], waiterCount: 0)
        #expect(table.acquire("bob") == .held(view))
        #expect(table.state() == view)
        #expect(table.apply(.release(fence: 7)) == .stale)
        #expect(table.apply(.release(fence: nil)) == .stale)
        #expect(table.apply(.release(fence: 1)) == .released(by: "ann", to: []))
        #expect(table.apply(.release(fence: 1)) == .free)
        #expect(table.acquire("") == .granted(table.grant("", 7)))
        #expect(table.apply(.release(fence: nil)) == .released(by: "", to: []))
        #expect(table.service.byteCount == 0 && table.service.nextExpiry == nil)
    }

    @Test("waiters are served in order; a shared request never overtakes an exclusive one")
    func order() {
        var table = Table()
        _ = table.acquire("ann", shared: true)
        #expect(table.acquire("bob", shared: true) == .granted(table.grant("bob", 2, shared: true)))
        #expect(table.acquire("eve", wait: 60) == nil)
        for owner in ["cat", "dan"] {
            #expect(table.acquire(owner, shared: true, wait: 60) == nil)
        }
        #expect(table.apply(.release(fence: 1)) == .released(by: "ann", to: []))
        #expect(table.apply(.release(fence: 2)) == .released(by: "bob", to: ["eve"]))
        #expect(table.lateAnswers == [3: .granted(table.grant("eve", 7))])
        #expect(table.apply(.release(fence: 7)) == .released(by: "eve", to: ["cat", "dan"]))
        #expect(table.lateAnswers[4] == .granted(table.grant("cat", 8, shared: true)))
        #expect(table.lateAnswers[5] == .granted(table.grant("dan", 9, shared: true)))
    }

    @Test("leases expire unless renewed, and waits time out")
    func leases() {
        var table = Table()
        _ = table.acquire("ann", lease: 10)
        _ = table.acquire("bob", wait: 60, lease: 5)
        _ = table.acquire("cat", wait: 3)
        #expect(table.service.nextExpiry == .zero + .seconds(3))
        table.expire(at: 3)
        let view = LockView(
            holders: [table.grant("ann", 1, left: 7)], holderCount: 1, waiters: ["bob"],
            waiterCount: 1)
        #expect(table.lateAnswers == [3: .held(view)])
        #expect(
            table.apply(.renew(fence: 1, lease: .seconds(20)))
                == .renewed(table.grant("ann", 1, left: 20)))
        table.expire(at: 22)
        #expect(table.lateAnswers[2] == nil)
        table.expire(at: 23)
        #expect(table.lateAnswers[2] == .granted(table.grant("bob", 7, left: 5)))
        #expect(table.apply(.renew(fence: 1, lease: .seconds(20))) == .stale)
        table.expire(at: 28)
        #expect(table.apply(.renew(fence: 7, lease: .seconds(20))) == .free)
    }

    @Test("a renewal without a duration repeats the last one, also after a snapshot")
    func repeatedLease() throws {
        var table = Table()
        _ = table.acquire("ann", lease: 3_600)
        table.now = 100
        let repeated = LockCommand.extend(fence: 1, lease: nil)
        #expect(table.apply(repeated) == .renewed(table.grant("ann", 1, left: 3_600)))
        _ = table.apply(.renew(fence: 1, lease: .seconds(20)))
        table.service = try table.service.restored()
        table.now = 110
        #expect(table.apply(repeated) == .renewed(table.grant("ann", 1, left: 20)))
        #expect(table.service.nextExpiry == .zero + .seconds(130))
        #expect(table.apply(.extend(fence: 9, lease: nil)) == .stale)
        #expect(table.apply(repeated, to: "b") == .free)
    }

    @Test("a routine renewal confirms a grant, and never shortens its lease")
    func routineRenewal() {
        var table = Table()
        _ = table.acquire("ann", lease: 600)
        table.now = 10
        let late = LockCommand.extend(fence: 1, lease: .seconds(30))
        #expect(table.apply(late) == .renewed(table.grant("ann", 1, left: 590)))
        table.cancel(1)
        let repeated = LockCommand.extend(fence: 1, lease: nil)
        #expect(table.apply(repeated) == .renewed(table.grant("ann", 1, left: 600)))
        table.now = 600
        #expect(table.apply(late) == .renewed(table.grant("ann", 1, left: 30)))
        #expect(table.apply(repeated) == .renewed(table.grant("ann", 1, left: 30)))
    }

    @Test("at version 28, a renewal leaves the stored duration alone, and cannot repeat it")
    func oldRenewal() {
        var table = Table()
        table.version = 28
        _ = table.acquire("ann", lease: 5)
        _ = table.apply(.renew(fence: 1, lease: .seconds(20)))
        #expect(table.service.table.first?.value.holders[1]?.lease == .seconds(5))
        let repeated = LockCommand.extend(fence: 1, lease: nil)
        #expect(table.apply(repeated) == nil)
        #expect(
            Locks.identity(of: .lock("a", repeated))
                == .lock("a", .renew(fence: 1, lease: .seconds(60))))
        table.version = 29
        #expect(table.apply(repeated) == .renewed(table.grant("ann", 1, left: 20)))
    }

    @Test(
        "a renewal without a duration is served during an update, with the former default",
        arguments: zip([28, 29] as [UInt32], [60, 3_600] as [Int64]))
    func renewalDuringUpdate(version: UInt32, seconds: Int64) {
        var net = NodeNet.ready(1) { $0.versions = NodeConfiguration.oldestVersion...version }
        let client = net.connectClient(1)
        func answer(to command: LockCommand) -> LockAnswer? {
            let replies = net.send(1, client, .service(.lock("a", command), request: nil))
            guard case .reply(.answered(let answer))? = replies.first else { return nil }
            return answer.answer(of: Locks.self)
        }
        let options = AcquireOptions(
            owner: "", isShared: false, lease: .seconds(3_600), wait: .zero)
        guard case .granted(let grant)? = answer(to: .acquire(options)),
            case .renewed(let renewed)? = answer(to: .extend(fence: grant.fence, lease: nil))
        else { return #expect(Bool(false), "the lock was not granted and renewed") }
        #expect(renewed.lease > .seconds(seconds - 5) && renewed.lease <= .seconds(seconds))
    }

    @Test("a canceled request neither waits nor holds")
    func cancelled() {
        var table = Table()
        _ = table.acquire("ann")
        _ = table.acquire("bob", wait: 60)
        _ = table.acquire("cat", wait: 60)
        table.cancel(2)
        #expect(table.state()?.waiters == ["cat"])
        table.cancel(1)
        #expect(table.lateAnswers == [3: .granted(table.grant("cat", 5))])
        table.cancel(9)
        table.cancel(3, "b")
        #expect(table.state()?.holderCount == 1)
    }

    @Test("a renewed lock is kept when its acquisition or renewal is canceled")
    func renewed() {
        var table = Table()
        _ = table.acquire("ann")
        _ = table.apply(.renew(fence: 1, lease: .seconds(10)))
        table.cancel(1)
        #expect(table.state()?.holderCount == 1)
        #expect(table.service == (try? table.service.restored()))
        // A batch that renews one lock and acquires another is canceled as a whole.
        table.cancel(2)
        #expect(table.state()?.holderCount == 1)
    }

    @Test("a grant reported late carries the remaining lease, or is stale once expired")
    func reportedLate() {
        var table = Table()
        let answers = [LockAnswer.granted(table.grant("ann", 1)), .renewed(table.grant("ann", 1))]
        _ = table.acquire("ann")
        func completed(_ answer: LockAnswer, at seconds: Int64) -> LockAnswer? {
            let message = ServiceMessage(Locks.self, "a", answer: answer, toQuery: false)
            return table.service.finalize(message, at: .zero + .seconds(seconds))
                .answer(of: Locks.self)
        }
        #expect(completed(answers[0], at: 4) == .granted(table.grant("ann", 1, left: 6)))
        #expect(completed(answers[1], at: 4) == .renewed(table.grant("ann", 1, left: 6)))
        for answer in answers { #expect(completed(answer, at: 10) == .stale) }
        table.expire(at: 10)
        _ = table.acquire("bob")
        for answer in answers { #expect(completed(answer, at: 11) == .stale) }
    }

    @Test("a client is not granted a lock that has passed to another owner by then")
    func cutOff() {
        var net = NodeNet.ready()
        let (leader, away) = (net.leader, net.followers[0])
        func acquire(_ owner: String, _ lease: Int64) -> ClientRequest {
            let options = AcquireOptions(
                owner: owner, isShared: false, lease: .seconds(lease), wait: .seconds(60))
            return .service(.lock("a", .acquire(options)), request: nil)
        }
        let (ann, bob, cat) = (
            net.connectClient(leader), net.connectClient(away), net.connectClient(leader)
        )
        _ = net.send(leader, ann, acquire("ann", 60))
        _ = net.send(away, bob, acquire("bob", 1))
        _ = net.send(leader, cat, acquire("cat", 60))
        net.isolate(away)
        let fence = net[leader].state.services.state(of: Locks.self)?.holder
        _ = net.send(leader, ann, .service(.lock("a", .release(fence: fence)), request: nil))
        // Bob holds the lock for a second, and then Cat gets it. A longer cut would end his wait.
        net.run(1_100)
        #expect(net.received(leader, cat).count == 1)
        #expect(net.received(away, bob) == [])
        net.heal()
        net.run(2_000)
        let stale = ServiceMessage(Locks.self, "a", answer: .stale, toQuery: false)
        #expect(net.received(away, bob) == [.reply(.answered(stale))])
    }

    @Test("a grant that expired before the client's node learned of it is reported stale")
    func grantedWhileAway() {
        var net = NodeNet.ready()
        let (leader, away) = (net.leader, net.followers[0])
        let (bob, cat) = (net.connectClient(away), net.connectClient(leader))
        func acquire(_ lease: Int64, wait: Int64) -> ClientRequest {
            let options = AcquireOptions(
                owner: "", isShared: false, lease: .seconds(lease), wait: .seconds(wait))
            return .lock("a", .acquire(options))
        }
        // The leader receives Bob's request, but his node receives nothing more.
        net.cuts.append((leader, away))
        net.step(away, .request(bob, acquire(2, wait: 0)))
        net.run(100)
        net.isolate(away)
        #expect(net.send(leader, cat, acquire(60, wait: 60), for: 1_000) == [])
        net.run(1_200)
        #expect(net.received(leader, cat).count == 1)
        #expect(net.received(away, bob) == [])
        net.heal()
        net.run(2_000)
        let stale = ServiceMessage(Locks.self, "a", answer: .stale, toQuery: false)
        #expect(net.received(away, bob) == [.reply(.answered(stale))])
    }

    @Test("a node that has just restarted does not report an old grant as a fresh one")
    func repeatedAfterStart() {
        var net = NodeNet.ready {
            // So that the node has a snapshot when it restarts.
            $0.limits.snapshotLogBytes = 256
        }
        let (leader, away) = (net.leader, net.followers[0])
        let first = net.connectClient(leader)
        guard
            case .reply(.sessionOpened(let session))? = net.send(leader, first, .openSession).first
        else {
            Issue.record("no session")
            return
        }
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(10), wait: .zero)
        let request = ClientRequest.service(
            .lock("a", .acquire(options)),
            request: RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1))
        net.isolate(away)
        #expect(net.send(leader, first, request).count == 1)
        net.restart(away)
        net.run(4_000)
        let second = net.connectClient(away)
        #expect(net.send(away, second, request) == [])
        net.heal()
        net.connectAll()
        net.run(2_000)
        guard case .reply(.answered(let answer))? = net.received(away, second).first,
            case .granted(let grant)? = answer.answer(of: Locks.self)
        else {
            Issue.record("\(net.received(away, second))")
            return
        }
        #expect(grant.lease <= .seconds(6))
        #expect(grant.lease > .seconds(3))
    }

    @Test("a deadlock is refused, with the owners in the cycle")
    func deadlock() {
        var table = Table()
        _ = table.acquire("ann", "a")
        _ = table.acquire("bob", "b")
        _ = table.acquire("cat", "c")
        #expect(table.acquire("ann", "b", wait: 9) == nil)
        #expect(table.acquire("bob", "c", wait: 9) == nil)
        #expect(table.acquire("cat", "a", wait: 9) == .deadlock(["ann", "bob", "cat"]))
        #expect(table.acquire("ann", "a", wait: 9) == .deadlock(["ann"]))
        #expect(table.acquire("", "a", wait: 9) == nil)
        #expect(table.acquire("dan", "a", wait: 9) == nil)
        // An owner may wait twice: the node of the first request may be dead.
        #expect(table.acquire("dan", "a", wait: 9) == nil)
        // Bob waits behind Dan, who waits for Ann, who waits for Bob.
        #expect(table.acquire("bob", "a", wait: 9) == .deadlock(["ann", "bob"]))
    }

    @Test("a repeated request does not deadlock with the owner's earlier wait")
    func repeatedWait() {
        var table = Table()
        _ = table.acquire("ann", "a")
        #expect(table.acquire("dan", "a", shared: true, wait: 9) == nil)
        #expect(table.acquire("bob", "a", wait: 9) == nil)
        #expect(table.acquire("dan", "a", shared: true, wait: 9) == nil)
        #expect(table.acquire("bob", "a", wait: 9) == nil)
        // Waiting for a lock that she already holds is a deadlock.
        #expect(table.acquire("ann", "a", shared: true, wait: 9) == .deadlock(["ann"]))
    }

    @Test("a deadlock is found even when hundreds wait for one lock")
    func crowdedDeadlock() {
        var table = Table()
        _ = table.acquire("zoe", "a")
        _ = table.acquire("me", "b")
        #expect(table.acquire("zoe", "b", wait: 9) == nil)
        // Each waits for all earlier ones.
        for number in 0..<300 {
            _ = table.acquire("user\(number)", "own\(number)")
            #expect(table.acquire("user\(number)", "a", wait: 9) == nil)
        }
        #expect(table.acquire("me", "a", wait: 9) == .deadlock(["zoe", "me"]))
    }

    @Test("all locks are listed in order, a page at a time")
    func list() {
        var table = Table()
        for number in 0..<501 { _ = table.acquire("ann", "n\(1_000 + number)") }
        guard case .list(let first, let next?) = table.service.answer(.list, of: "", at: .zero),
            case .list(let rest, nil) = table.service.answer(.list, of: next, at: .zero)
        else {
            Issue.record("no two pages")
            return
        }
        #expect(first.count == 500 && first[0].name == "n1000" && rest.map(\.name) == ["n1500"])
    }

    @Test("a snapshot restores every holder and waiter")
    func snapshot() throws {
        var table = Table()
        for name in ["a", "b", "c"] {
            for owner in ["ann", "", "cat"] {
                _ = table.acquire(owner, name, shared: owner == "ann", wait: 50)
                _ = table.acquire("dan", name, shared: true, wait: 20)
            }
        }
        var copy = Table(
            service: try table.service.restored(), index: table.index, now: table.now,
            lateAnswers: table.lateAnswers)
        #expect(copy.service == table.service && copy.service.byteCount == table.service.byteCount)
        copy.expire(at: 30)
        table.expire(at: 30)
        #expect(copy.service == table.service && copy.lateAnswers == table.lateAnswers)
    }

    @Test("a waiting client is answered by its node; one that disconnects is skipped")
    func node() {
        var net = NodeNet.ready()
        let (here, there) = (net.followers[0], net.followers[1])
        let (ann, bob, cat) = (
            net.connectClient(here), net.connectClient(there), net.connectClient(there)
        )
        func acquire(_ owner: String, wait: Int64) -> ClientRequest {
            .lock(
                "a",
                .acquire(
                    AcquireOptions(
                        owner: owner, isShared: false, lease: .seconds(30), wait: .seconds(wait))))
        }
        func lockAnswers(_ replies: [NodeNet.Received]) -> [LockAnswer] {
            replies.compactMap {
                guard case .reply(.answered(let answer)) = $0 else { return nil }
                return answer.answer(of: Locks.self)
            }
        }
        guard
            case .granted(let first)? = lockAnswers(net.send(here, ann, acquire("ann", wait: 0)))
                .first
        else {
            Issue.record("no lock")
            return
        }
        #expect(net.send(there, bob, acquire("bob", wait: 60)) == [])
        #expect(net.send(there, cat, acquire("cat", wait: 60)) == [])
        #expect(net[there].pendingCount == 0)
        // Longer than the request timeout. Waiting clients stay in the queue.
        net.run(7_000)
        net.step(there, .disconnected(bob))
        net.run(50)
        _ = net.send(here, ann, .lock("a", .release(fence: first.fence)))
        guard case .granted(let second)? = lockAnswers(net.received(there, cat)).first else {
            Issue.record("no lock for the next")
            return
        }
        #expect(second.owner == "cat" && second.fence > first.fence)
        #expect(net.received(there, bob) == [])
    }

    @Test("a lock can be released when the state is full")
    func fullState() {
        var net = NodeNet.ready {
            if $0.id == NodeID(3) { $0.limits.stateBytes = 1 }
        }
        let (ann, bob) = (net.connectClient(1), net.connectClient(3))
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(60), wait: .zero)
        _ = net.send(1, ann, .lock("a", .acquire(options)))
        let refused = ServerMessage.serviceFailed(service: Locks.number, key: "b", .stateFull)
        #expect(net.send(3, bob, .lock("b", .acquire(options))) == [.reply(refused)])
        _ = net.send(3, bob, .lock("a", .release(fence: nil)))
        #expect(net[1].state.services.state(of: Locks.self)!.table.isEmpty)
    }

    @Test("a waiter that disconnects without a leader is dequeued once there is one")
    func leftWithoutLeader() {
        var net = NodeNet.ready {
            $0.state.nodeSessionLife = .seconds(60)
        }
        let (leader, id) = (net.leader, net.followers[0])
        let (ann, bob) = (net.connectClient(leader), net.connectClient(id))
        let options = AcquireOptions(
            owner: "", isShared: false, lease: .seconds(60), wait: .seconds(60))
        _ = net.send(leader, ann, .lock("a", .acquire(options)))
        _ = net.send(id, bob, .lock("a", .acquire(options)))
        // No leader is left that could withdraw the wait by itself.
        for id in net.followers { net.isolate(id) }
        net.run(3_000)
        net.step(id, .disconnected(bob))
        // Longer than the timeout of other requests.
        net.run(8_000)
        #expect(!net.hasSpun)
        let before = net[leader].state.services.state(of: Locks.self)!.table
        #expect(before[TextKey("a")]?.waiters.count == 1)
        let isCanceling = net[id].base.requests.commands.contains {
            if case .cancel = $0.value.operation { true } else { false }
        }
        #expect(isCanceling)
        net.heal()
        net.run(4_000)
        let after = net[net.leader].state.services.state(of: Locks.self)!.table
        #expect(after[TextKey("a")]?.waiters.count == 0)
    }

    @Test("a duplicate of a waiting command does not end the wait")
    func duplicateCommand() {
        var net = NodeNet.ready()
        let (leader, id) = (net.leader, net.followers[0])
        let (ann, bob) = (net.connectClient(leader), net.connectClient(id))
        let options = AcquireOptions(
            owner: "", isShared: false, lease: .seconds(60), wait: .seconds(60))
        _ = net.send(leader, ann, .lock("a", .acquire(options)))
        // The node receives nothing from the leader for a while, and resends the command.
        net.cuts.append((leader, id))
        net.step(id, .request(bob, .lock("a", .acquire(options))))
        net.run(300)
        net.heal()
        net.run(3_000)
        #expect(net.received(id, bob) == [])
        _ = net.send(leader, ann, .lock("a", .release(fence: nil)), for: 200)
        #expect(net.received(id, bob).count == 1)
    }
}

extension ClientRequest {
    fileprivate static func lock(
        _ name: String, _ command: LockCommand, request: RequestNumbering? = nil
    ) -> ClientRequest {
        .service(.lock(name, command), request: request)
    }
}
