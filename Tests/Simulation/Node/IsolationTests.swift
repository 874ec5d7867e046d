import Protocols
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import ParleyServiceKit
@testable import SimulationSupport

/// A closed three-node cluster that uses a new connection for each request.
private struct ClosedNet {
    var net: NodeNet

    init(stateBytes: Int = 1 << 30, pendingRequests: Int = 4_096) {
        net = NodeNet.ready {
            $0.access = .closed
            $0.limits.stateBytes = stateBytes
            $0.limits.pendingRequests = pendingRequests
        }
    }

    /// Sends a request, and returns a handle for its answers.
    mutating func send(
        _ request: ClientRequest, as user: String, at node: UInt32 = 1, life: Int64 = 3_600_000
    ) -> (node: UInt32, connection: ConnectionID) {
        let access = Access(
            issuer: "web", user: user,
            expires: WallTime(
                milliseconds: net.wall.milliseconds + life - Access.leeway.milliseconds),
            write: [Scope("*")].compactMap { $0 })
        let connection = net.connectClient(node)
        net.step(node, .access(connection, access, lasts: false))
        _ = net.send(node, connection, request, for: 10)
        return (node, connection)
    }

    /// Sends a request to node 1 without advancing time.
    mutating func sendNow(_ request: ClientRequest, as user: String) -> (
        node: UInt32, connection: ConnectionID
    ) {
        let access = Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: 1 << 40),
            write: [Scope("*")].compactMap { $0 })
        let connection = net.connectClient(1)
        net.step(1, .access(connection, access, lasts: true))
        net.step(1, .request(connection, request))
        return (1, connection)
    }

    func answer(_ client: (node: UInt32, connection: ConnectionID)) -> ServiceMessage? {
        guard
            case .reply(.answered(let answer))? = net.received(client.node, client.connection).last
        else { return nil }
        return answer
    }

    func error(_ client: (node: UInt32, connection: ConnectionID)) -> RequestError? {
        guard
            case .reply(.serviceFailed(_, _, let error))? = net.received(
                client.node, client.connection
            )
            .last
        else { return nil }
        return error
    }

    /// Sends a command that does not wait. Returns its answer or throws its error.
    @discardableResult
    mutating func run(
        _ command: ServiceMessage, as user: String, at node: UInt32 = 1
    ) throws(RequestError) -> ServiceMessage {
        let client = send(.service(command, request: nil), as: user, at: node)
        guard let answer = answer(client) else { throw error(client) ?? .outcomeUnknown }
        return answer
    }

    /// Sends messages through all nodes until the caller is refused. Returns how many were
    /// accepted.
    mutating func fill(_ queue: String, as user: String, size: Int = 10_000) -> Int {
        (0..<1_000).prefix {
            (try? run(job(queue, size: size), as: user, at: UInt32($0 % 3 + 1))) != nil
        }.count
    }

    mutating func takeJob(_ queue: String) throws -> Delivery? {
        var options = ReceiveOptions()
        options.isFinal = true
        let answer = try run(.queue(queue, .receive(options)), as: "worker")
        guard case .received(let jobs)? = answer.answer(of: Queues.self) else { return nil }
        return jobs.first
    }

    var state: PoolUsage { net[2].pools[0] }
}

private func job(_ queue: String, size: Int = 10) -> ServiceMessage {
    let text = String(repeating: "x", count: size)
    return .queue(queue, .send(NewMessage(Array("{\"data\":\"\(text)\"}".utf8))))
}

private func acquire(_ lock: String, wait: Interval = .zero) -> ServiceMessage {
    .lock(
        lock, .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(900), wait: wait))
    )
}

private func waitForJob(_ queue: String) -> ClientRequest {
    var options = ReceiveOptions()
    options.wait = .seconds(60)
    return .service(.queue(queue, .receive(options)), request: nil)
}

private func revoke(_ caller: String) -> ServiceMessage {
    ServiceMessage(Revocations.self, caller, command: RevocationCommand.revoke)
}

@Suite("Isolation between callers")
struct IsolationTests {
    @Test(
        "an idempotency key belongs to its caller",
        arguments: [
            ("ann", "7", "ben", "7"), ("ann", "x:7", "ann:x", "7"), ("a%3A", "7", "a:", "7"),
        ])
    func keys(_ first: String, _ firstKey: String, _ second: String, _ secondKey: String) throws {
        var cluster = ClosedNet()
        let granted = try cluster.run(
            ServiceMessage(Batch([acquire("l")], key: firstKey)), as: first)
        let refused = try cluster.run(
            ServiceMessage(Batch([acquire("l")], key: secondKey)), as: second)
        let repeated = try cluster.run(
            ServiceMessage(Batch([acquire("l")], key: firstKey)), as: first, at: 2)
        guard case .done? = granted.batchAnswer, case .stopped? = refused.batchAnswer,
            case .done? = repeated.batchAnswer
        else {
            Issue.record("\(granted), \(refused), \(repeated)")
            return
        }
    }

    @Test(
        "a wait ends when its token expires or is revoked, and other waiters are served",
        arguments: [true, false])
    func waits(isRevoked: Bool) throws {
        var cluster = ClosedNet()
        let life: Int64 = isRevoked ? 3_600_000 : 2_000
        try cluster.run(acquire("l"), as: "ben")
        let watch = ServiceMessage.cached("c")
        let known = cluster.net[1].state.fingerprint(of: watch)
        let waits = [
            waitForJob("q"), .service(acquire("l", wait: .seconds(60)), request: nil),
            .watch(watch, known: known, wait: .seconds(60)),
        ].map { cluster.send($0, as: "ann", at: 2, life: life) }
        let other = cluster.send(waitForJob("q"), as: "ben", at: 2)
        #expect(waits.allSatisfy { cluster.error($0) == nil })
        if isRevoked { try cluster.run(revoke("web/ann"), as: "operator") }
        cluster.net.run(isRevoked ? 200 : 2_100)
        #expect(waits.map(cluster.error) == [.unauthenticated, .unauthenticated, .unauthenticated])
        #expect(cluster.net[1].state.waiting.count == 1)
        #expect(cluster.net.marks.contains(.waitEndedWithToken))
        try cluster.run(job("q"), as: "ben")
        cluster.net.run(200)
        #expect(cluster.answer(other) != nil)
    }

    @Test("a job granted just after a revocation is requeued without losing an attempt")
    func grantAfterRevocation() throws {
        var cluster = ClosedNet()
        let wait = cluster.send(waitForJob("q"), as: "ann", at: 2)
        try cluster.run(ServiceMessage(Batch([revoke("web/ann"), job("q")])), as: "operator")
        cluster.net.run(300)
        #expect(cluster.error(wait) == .unauthenticated)
        #expect(try cluster.takeJob("q")?.count == 1)
    }

    @Test("the caller that fills the state is refused and identified, and others continue", .long)
    func reserve() throws {
        var cluster = ClosedNet(stateBytes: 1 << 20)
        #expect((85...93).contains(cluster.fill("hoard", as: "ann")))
        #expect(cluster.net.marks.contains(.reserveRefused))
        #expect(cluster.state.isNearlyExhausted && cluster.state.caller == "web/ann")
        _ = cluster.fill("hoard", as: "ann", size: 1)
        #expect(throws: RequestError.stateFull) { try cluster.run(acquire("a"), as: "ann") }
        // Far more than one caller's share passes through, because each job that the worker takes
        // is credited to its sender.
        for _ in 0..<30 {
            try cluster.run(job("jobs", size: 2_000), as: "ben")
            #expect(try cluster.takeJob("jobs") != nil)
        }
        #expect(cluster.fill("hoard", as: "ann", size: 1) == 0)
        // Greedy callers that come later get less and less.
        for user in ["cem", "dan", "eve"] {
            #expect(cluster.fill(user, as: user, size: 1_000) < 10)
        }
        try cluster.run(acquire("b"), as: "ben")
        // The greedy caller can clean up, even with an idempotency key.
        try cluster.run(ServiceMessage(Batch([.queue("hoard", .purge)], key: "1")), as: "ann")
        try cluster.run(job("hoard", size: 100_000), as: "ann")
        #expect(
            !cluster.state.isNearlyExhausted && cluster.net[2].base.admission.largestHolder == nil)
    }

    @Test(
        "concurrent requests do not overrun the reserve", .long,
        arguments: [10_000, 300_000, 400_000])
    func burst(size: Int) throws {
        var cluster = ClosedNet(stateBytes: 1 << 20)
        let access = Access(
            issuer: "web", user: "ann", expires: WallTime(milliseconds: 1 << 40),
            write: [Scope("*")].compactMap { $0 })
        for node in UInt32(1)...3 {
            let connection = cluster.net.connectClient(node)
            cluster.net.step(node, .access(connection, access, lasts: true))
            for _ in 0...1_000_000 / size {
                let request = ClientRequest.service(job("hoard", size: size), request: nil)
                cluster.net.step(node, .request(connection, request))
            }
        }
        cluster.net.run(200)
        #expect(cluster.state.used < 1_000_000 && (cluster.state.used > 800_000 || size == 400_000))
        try cluster.run(acquire("b"), as: "ben")
    }

    @Test("a state over its limit still accepts commands that do not grow it")
    func recovery() throws {
        var cluster = ClosedNet()
        cluster.net = NodeNet.ready {
            $0.access = .closed
            if $0.id == NodeID(1) { $0.limits.stateBytes = 50_000 }
        }
        try cluster.run(job("q", size: 60_000), as: "ann", at: 2)
        try cluster.run(.cache("c", .put([0x31], ifVersion: nil, life: nil)), as: "ann", at: 2)
        cluster.net.run(200)
        #expect(throws: RequestError.stateFull) { try cluster.run(acquire("l"), as: "ben") }
        #expect(cluster.error(cluster.send(waitForJob("empty"), as: "ann")) == nil)
        try cluster.run(
            ServiceMessage(Batch([.cache("c", .remove(ifVersion: nil))], key: "1")), as: "ann")
        try cluster.run(revoke("web/ann"), as: "operator")
        try cluster.run(.queue("q", .purge), as: "operator")
        try cluster.run(acquire("l"), as: "ben")
    }

    @Test("many waits that are canceled at once do not lock others out")
    func canceledWaits() throws {
        var cluster = ClosedNet(pendingRequests: 8)
        let waits = (0..<20).map { _ in cluster.send(waitForJob("q"), as: "ann") }
        for wait in waits { cluster.net.step(1, .disconnected(wait.connection)) }
        #expect(cluster.net[1].pendingCount >= 20)
        try cluster.run(acquire("l"), as: "ben")
        #expect(cluster.net[1].base.requests.endingWaits == 0)
    }

    @Test("room list requests count toward their caller's share")
    func roomLists() throws {
        var cluster = ClosedNet(pendingRequests: 16)
        for limit in UInt64(1)...40 {
            _ = cluster.sendNow(
                .chat(.findRooms(RoomQuery(isGlobal: false, limit: limit))), as: "ann")
            // The first two arrive together, so the second waits for the next read round, as do all
            // later ones.
            guard limit > 1 else { continue }
            cluster.net.tickDue()
            cluster.net.deliver()
        }
        #expect((4...8).contains(cluster.net[1].pendingCount))
        try cluster.run(acquire("l"), as: "ben")
        cluster.net.run(100)
        #expect(cluster.net[1].base.clients.listLoads == CallerLoads())
    }

    @Test("the stored answers to waits stay small, however many there are", .long)
    func lateAnswers() throws {
        var cluster = ClosedNet()
        var options = ReceiveOptions()
        (options.wait, options.isFinal) = (.seconds(60), true)
        for _ in 0..<100 {
            let worker = cluster.send(
                .service(.queue("q", .receive(options)), request: nil), as: "ann")
            try cluster.run(job("q", size: 15_000), as: "ann")
            #expect(cluster.answer(worker) != nil)
        }
        #expect(cluster.state.used < 1_200_000)
    }

    @Test(
        "a key with the slot prefix must be a well-formed slot",
        arguments: ["parley-slot/s/a1", "parley-slot/s/01", "x:parley-slot/s/1/2"])
    func malformedSlots(_ key: String) {
        var cluster = ClosedNet()
        #expect(throws: RequestError.invalidRequest) {
            try cluster.run(ServiceMessage(Batch([acquire("l")], key: key)), as: "ann")
        }
    }

    @Test("an open cluster can use the whole state for one queue")
    func openCluster() {
        var net = NodeNet.ready { $0.limits.stateBytes = 1 << 20 }
        let client = net.connectClient(1)
        for _ in 0..<110 {
            _ = net.send(1, client, .service(job("q", size: 10_000), request: nil), for: 5)
        }
        #expect((1_048_576..<1_060_000).contains(net[1].state.byteCount))
    }

    @Test("nothing is granted to the waiters of an unreachable node", arguments: [true, false])
    func deadNode(isLeader: Bool) throws {
        var cluster = ClosedNet()
        let dead = isLeader ? cluster.net.leader : cluster.net.followers[0]
        let live = dead % 3 + 1
        let lost = cluster.send(waitForJob("q"), as: "ann", at: dead)
        let worker = cluster.send(waitForJob("q"), as: "ben", at: live)
        cluster.net.isolate(dead)
        cluster.net.run(2_000)
        try cluster.run(job("q"), as: "ben", at: live)
        cluster.net.run(50)
        guard case .received(let jobs)? = cluster.answer(worker)?.answer(of: Queues.self) else {
            Issue.record("the live worker has no job")
            return
        }
        #expect(jobs.map(\.count) == [1])
        #expect(cluster.net.marks.contains(.waitWithdrawn))
        // The node was only partitioned, and cannot know that its client has got nothing.
        cluster.net.run(1_000)
        #expect(cluster.error(lost) == .outcomeUnknown)
    }
}

@Suite("StateLedger")
struct StateLedgerTests {
    private func change(_ key: String?, _ bytes: Int) -> StateChange {
        StateChange(service: 4, keys: key.map { [TextKey($0)] } ?? [], bytes: bytes)
    }

    @Test("under a shared key, transient data does not reduce the charge for data that stays")
    func sharedKey() {
        var ledger = StateLedger()
        ledger.record(change("q", 5_000), by: TextKey("ann"))
        for key in ["q", nil] {
            ledger.record(change("q", 100), by: TextKey("ben"))
            ledger.record(change(key, -100), by: TextKey("worker"))
            #expect(["ann", "ben"].map { ledger.holdings(of: TextKey($0)).bytes } == [5_000, 0])
        }
        ledger.record(change("other", -900), by: TextKey("ann"))
        #expect(ledger.holdings(of: TextKey("ann")).bytes == 5_000)
    }

    @Test("freed bytes are credited to all callers that were charged for them")
    func manyHolders() {
        var ledger = StateLedger()
        for number in 0..<100 { ledger.record(change("q", 10 + number), by: TextKey("u\(number)")) }
        #expect(ledger.largestHolder == "u99")
        ledger.record(change("q", -1_000_000), by: nil)
        #expect(ledger == StateLedger())
    }
}
