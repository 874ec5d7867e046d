import Protocols
import SimCodecs
import SimNet
import Testing

@testable import SimCache
@testable import SimChat
@testable import SimChecks
@testable import SimEngine
@testable import SimServices
@testable import SimWorld

/// Always sends the same increment with an idempotency key.
private struct KeyedIncrement: ServiceWorkload {
    static let command = ServiceMessage.cache("c.count", .increment(by: 1, life: nil))
    static let request = ServiceMessage(Batch([command], key: "k"))
    let isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) {}
    func next(_: Int, isQuiescing: Bool, _: inout Prng) -> ServiceMessage { Self.request }
    func accept(_: ServiceMessage, to: ServiceMessage, isQuiescing: Bool) -> Bool { true }
}

@Suite("Rare situations in which a correct cluster must pass")
struct FalseAlarmTests {
    /// A cluster without clients that has elected a leader.
    private func cluster(of nodes: Int, options: String = "") throws -> World {
        var world = try Scenario.parse("nodes \(nodes)\n\(options)").world()
        while world.now < 4_000_000_000, world.advance() {}
        try #require(world.verdict == nil && world.isBootstrapped)
        return world
    }

    @Test("a backup passes if its oldest session is the next to be evicted")
    func fullSessionTable() throws {
        var state = try cluster(of: 1, options: "client-sessions 1").nodes[0].state
        let member = try #require(state.members.first)
        let session = try #require(state.sessions.table.first?.key)
        let opened = state.outcome(of: .openClientSession, session, 1_000)
        _ = state.outcome(
            of: .openNodeSession(
                node: member.id, incarnation: member.incarnation, boot: Boot(9),
                at: WallTime(milliseconds: 0)), SessionID(0), 1)
        let oldest = try #require(state.sessions.table.first?.key)
        try #require(opened == .sessionOpened(oldest))
        try RestoreChecker().checkRefounding(member.id, state)
    }

    @Test("a draining node must answer, unless it loses its session", arguments: [false, true])
    func lostSession(isLost: Bool) throws {
        let connection = ConnectionID(slot: 1, generation: 1)
        let read = ModelChecker.PendingRequest(
            request: .service(.locks(.state, "door"), request: nil), arrivedAt: .zero)
        let clients = ModelChecker.ClientViews(
            connections: [.init(id: connection, pendingRequests: [read])], drainingSince: .zero)
        let step = ModelChecker.Step(
            id: NodeID(1), entries: .zero ... .zero, didInstallSnapshot: false,
            hasLostSession: isLost)
        let checker = ModelChecker(limits: StateLimits())
        let passes = (try? checker.checkClose(connection, .serviceRestart, clients, step)) != nil
        #expect(passes == isLost)
    }

    @Test("a simulated HTTP client reads an answer that is larger than a usual header")
    func largeAnswer() throws {
        let codecs = try #require(chatCodecs?.http)
        let message = ServiceMessage.locks(.state, String(repeating: "x", count: 100_000))
        let field = "\(HostCodec.answerField): \(Base64.encode(message.encoded()))"
        var client = HTTPClientEnd()
        _ = client.send(.service(.locks(.state, "door"), request: nil), codecs)
        let response = "HTTP/1.1 200 OK\r\n\(field)\r\nContent-Length: 0\r\n\r\n"
        #expect(try client.receive(Array(response.utf8), codecs) == .answered(message))
    }

    @Test("a simulated HTTP client accepts a 408 without a request only before its first one")
    func idleConnection() throws {
        let codecs = try #require(chatCodecs?.http)
        func response(_ status: String) -> [UInt8] {
            Array("HTTP/1.1 \(status)\r\nContent-Length: 0\r\n\r\n".utf8)
        }
        var client = HTTPClientEnd()
        #expect(try client.receive(response("408 Request Timeout"), codecs) == nil)
        client = HTTPClientEnd()
        #expect(throws: HTTPClientEnd.UnexpectedResponse.self) {
            try client.receive(response("200 OK"), codecs)
        }
        client = HTTPClientEnd()
        _ = client.send(.images(.read(id: "a", offset: 0, count: 1)), codecs)
        #expect(try client.receive(response("404 Not Found"), codecs) == .images(.notFound))
        #expect(throws: HTTPClientEnd.UnexpectedResponse.self) {
            try client.receive(response("408 Request Timeout"), codecs)
        }
    }

    @Test(
        "a batch with a key has an unknown outcome only if it fails after an unanswered attempt",
        arguments: [false, true], [false, true])
    func overtakenAttempt(isRetry: Bool, fails: Bool) {
        var options = WorkloadOptions()
        options.usesSession = false
        var client = ServiceClient(
            ServiceSimulation(Cache.number, KeyedIncrement.self) { CounterChecker() },
            id: ClientID(0), nodes: [NodeID(1)], options: options, prng: Prng(seed: 1))
        var (now, out) = (Instant.zero, Outbox<ClientEffect>())
        for attempt in 0..<(isRetry ? 2 : 1) {
            if attempt > 0 { client.step(.disconnected(code: nil), at: now, into: &out) }
            now = now + .seconds(10)
            client.step(.wake, at: now, into: &out)
            client.step(.connected(NodeID(1)), at: now, into: &out)
        }
        let result: CacheAnswer = fails ? .notInteger : .incremented(1, version: 1, life: nil)
        let part = KeyedIncrement.command.answered(result.encoded())
        let batch: BatchAnswer = fails ? .stopped(at: 0, part) : .done([part])
        let answer = KeyedIncrement.request.answered(batch.encoded())
        out = Outbox()
        client.step(.message(.answered(answer)), at: now, into: &out)
        let expected: ClientEffect = .record(
            isRetry && fails ? .abandoned(operation: 0) : .returned(operation: 0, answer))
        #expect(Array(out.effects) == [expected])
    }

    @Test("a chat client that finds no room to follow pauses before it lists again")
    func emptyRoomList() {
        var settings = ChatClient.Settings()
        settings.isFollower = true
        var client = ChatClient(
            id: ClientID(0), nodes: [NodeID(1)], settings: settings, prng: Prng(seed: 1))
        func lists(after event: ClientEvent, at now: Instant) -> Bool {
            var out = Outbox<ClientEffect>()
            client.step(event, at: now, into: &out)
            return out.effects.contains {
                if case .request(.chat(.findRooms)) = $0 { true } else { false }
            }
        }
        let now = Instant.zero + .seconds(2)
        let results = [
            lists(after: .wake, at: now),
            lists(after: .connected(NodeID(1)), at: now),
            lists(after: .message(.chat(.listening(user: "u"))), at: now),
            lists(after: .wake, at: now + .seconds(1)),
            lists(after: .message(.chat(.globalRoomsList([], Reach()))), at: now + .seconds(1)),
            lists(after: .wake, at: now + .seconds(2)),
        ]
        // Its first request is for the inbox.
        #expect(results == [false, false, false, true, false, true])
    }
}
