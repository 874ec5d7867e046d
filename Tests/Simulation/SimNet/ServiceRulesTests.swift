import Protocols
import SimNet
import Testing

@Suite("Model checker: errors and watches")
struct ServiceRulesTests {
    private static let put = ServiceMessage.cache("page", .put([0x31], ifVersion: nil, life: nil))

    /// The message of the violation that `body` causes; nil if there is none.
    private func violation(
        _ mutation: @escaping (ServerMessage) -> ServerMessage = { $0 },
        _ body: (inout ModelHarness, ConnectionID) throws -> Void
    ) throws -> String? {
        var harness = try ModelHarness()
        harness.mutation = { effect in
            guard case .reply(let connection, let message) = effect else { return [effect] }
            return [.reply(connection, mutation(message))]
        }
        let connection = try harness.connect(1)
        do {
            try body(&harness, connection)
            return nil
        } catch let violation as Violation {
            return violation.message
        }
    }

    private func failure(_ error: RequestError) -> (ServerMessage) -> ServerMessage {
        { _ in .serviceFailed(service: Cache.number, key: "page", error) }
    }

    @Test("a command that was executed must not be reported as having had no effect")
    func executedAndRefused() throws {
        func write(_ harness: inout ModelHarness, _ client: ConnectionID) throws {
            try harness.send(client, .service(Self.put, request: nil))
        }
        #expect(try violation(failure(.outcomeUnknown), write) == nil)
        #expect(try violation(failure(.unavailable), write)?.contains("it was refused") == true)
        #expect(try violation(failure(.invalidRequest), write)?.contains("wrong reply") == true)
    }

    @Test("an invalid request must be rejected as invalid")
    func invalidRequest() throws {
        func write(_ harness: inout ModelHarness, _ client: ConnectionID) throws {
            let command = CacheCommand.put([0x31], ifVersion: nil, life: .milliseconds(99))
            try harness.send(client, .service(.cache("page", command), request: nil))
        }
        #expect(try violation({ $0 }, write) == nil)
        #expect(try violation(failure(.stateFull), write)?.contains("wrong reply") == true)
    }

    @Test(
        "a watch must end neither before nor long after its wait",
        arguments: [(2, nil), (1, "contradicts the reference model"), (4, "keeps 1 watches")]
            as [(Int64, String?)])
    func watch(seconds: Int64, expected: String?) throws {
        let message = try violation({ $0 }) { harness, client in
            let query = ServiceMessage.cached("page")
            let known = harness.node.state.fingerprint(of: query)
            // The checker sees a wait of two seconds, whatever the node is asked for.
            harness.checker.willStep(
                ModelHarness.id, .request(client, .watch(query, known: known, wait: .seconds(2))),
                at: harness.now)
            var out = Outbox<NodeEffect>()
            harness.node.step(
                .request(client, .watch(query, known: known, wait: .seconds(seconds))),
                at: harness.now, into: &out)
            try harness.run(.seconds(5))
        }
        #expect(
            expected.map { message?.contains($0) == true } ?? (message == nil), "\(message ?? "")")
    }

    @Test("a state that keeps more idempotency keys than its limits allow is detected")
    func keptKeys() throws {
        var limits = StateLimits()
        limits.idempotencyKeyLife = .seconds(1)
        for (checked, isValid) in [(StateLimits(), true), (limits, false)] {
            var harness = try ModelHarness()
            harness.checker = ModelChecker(limits: checked)
            let client = try harness.connect(1)
            let result = Result {
                let batch = ServiceMessage(Batch([Self.put], key: "once"))
                try harness.send(client, .service(batch, request: nil))
                try harness.checker.finished([harness.node])
            }
            #expect(((try? result.get()) != nil) == isValid, "\(result)")
        }
    }

    @Test("a failed read is no longer pending")
    func failedRead() throws {
        let (node, client) = (NodeID(1), ConnectionID(slot: 1, generation: 1))
        let read = NodeEvent.request(client, .service(.cached("page"), request: nil))
        let answer = ServiceMessage(Cache.self, "page", answer: .absent, toQuery: true)
        var checker = FreshReadChecker()
        checker.willStep(node, read, committed: LogIndex(3))
        try checker.answered(
            node, client, .serviceFailed(service: Cache.number, key: "page", .unavailable),
            from: .zero)
        checker.willStep(node, read, committed: LogIndex(9))
        #expect(throws: Violation.self) {
            try checker.answered(node, client, .answered(answer), from: LogIndex(8))
        }
    }
}

@Suite("Statistics: kinds of messages")
struct MessageCountsTests {
    private func report(_ counts: MessageCounts) -> Statistics {
        var statistics = Statistics()
        counts.report(to: &statistics)
        return statistics
    }

    @Test("requests, responses and errors are counted by name, and the others are unhit")
    func counting() {
        var counts = MessageCounts()
        let batch = Batch([.lock("a", .release(fence: 1)), .lock("b", .release(fence: nil))])
        counts.count(ClientRequest.service(ServiceMessage(batch), request: nil))
        counts.count(ClientRequest.readRegister(key: "r"))
        counts.count(
            ServerMessage.answered(ServiceMessage(Locks.self, "a", answer: .stale, toQuery: false)))
        counts.count(ServerMessage.chat(.createFailed(.nameTaken)))
        let statistics = report(counts)
        let hit = (statistics.requests + statistics.responses + statistics.errors)
            .filter { $0.count > 0 }.map { "\($0.name) \($0.count)" }
        #expect(
            hit == [
                "batch 1", "register.query 1", "lock.release 2", "chat.createFailed 1",
                "lock.stale 1",
                "nameTaken 1",
            ])
        #expect(
            statistics.unhit.contains { $0.name == "requests" && $0.missing.contains("lock.renew") }
        )
    }

    @Test("every exemption names a kind that exists")
    func exemptions() {
        let unhit = report(MessageCounts()).unhit
        for (group, names, _) in MessageCounts.exemptions {
            let known = unhit.first { $0.name == group }?.missing ?? []
            #expect(names.filter { !known.contains($0) } == [])
        }
    }
}
