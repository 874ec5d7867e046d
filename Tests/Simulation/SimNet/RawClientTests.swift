import Protocols
import SimCodecs
import Synchronization
import TestTiers
import Testing

@testable import SimNet
@testable import SimWorld

/// Clients that send the requests of a scenario, and the transcripts that become their orders.
@Suite struct RawClientTests {
    /// What the clients get in a run of one node, which must hold.
    private func answers(to orders: String) throws -> [String] {
        let scenario = try Scenario.parse("nodes 1\nfor 3s\nsettling 1s\n" + orders)
        #expect(try Scenario.parse(scenario.text) == scenario)
        var run = ScenarioRun(scenario, codecs: chatCodecs)
        #expect(run.run().verdict == .held)
        return run.story.filter { $0.contains(" gets ") }
    }

    @Test("a request waits for the previous answer, and can refer to its fields")
    func references() throws {
        let lines = try answers(
            to: """
                1.500 client0 send POST /lock/door?ttl=60
                1.500 client0 send POST /lock/gate?ttl=60
                1.500 client0 send PUT /lock/gate?token=$token&ttl=30
                1.500 client0 send DELETE /lock/door?token=$token.1
                """)
        let expected = ["door: granted", "gate: granted", "gate: renewed", "door: released"]
        #expect(lines.elementsEqual(expected) { $0.contains($1) }, "\(lines)")
    }

    @Test("orders that have lost their meaning are skipped")
    func skippedOrders() throws {
        let lines = try answers(
            to: """
                1.500 client0 send DELETE /lock/door?token=$token
                1.500 client0 send request 1 POST /cache/n/increment?by=1
                1.500 client0 send {"type":"open_session"}
                1.500 client0 send request 1 POST /cache/n/increment?by=5
                1.500 client0 retry
                1.500 client0 send request 1 POST /cache/n/increment?by=7
                """)
        #expect(lines.count == 1 && lines[0].contains("incremented"), "\(lines)")
    }

    @Test("a request that cannot be read fails the run")
    func invalidRequest() throws {
        let text = "nodes 1\nfor 3s\nsettling 1s\n1.500 client0 send POST /lokc/door"
        var world = try Scenario.parse(text).world(codecs: chatCodecs)
        guard case .violated(let violation) = world.run().verdict else {
            Issue.record("the run held")
            return
        }
        #expect(violation.message.contains("'POST /lokc/door' is not a valid request"))
        #expect(throws: ScenarioError.self) {
            try Scenario.parse("1.000 client0 retry\n2.000 client0 read r0")
        }
    }

    /// Shrinking relies on this: otherwise its result could fail with the bug fixed.
    @Test(
        "the transcript of a passing seed passes, with any part of its orders", .long,
        arguments: 20..<44 as Range<UInt64>)
    func transcriptsHold(seed: UInt64) throws {
        let drawn = Scenario(seed: seed, duration: .seconds(12))
        var orders: [PlannedFault] = []
        drawn.transcribe(codecs: chatCodecs) { orders.append($0) }
        #expect(!orders.isEmpty || drawn.options.load.focus.contains(.images))
        var prng = Prng(seed: seed)
        // Some requests exist only over HTTP.
        let some = orders.filter { $0.text.hasSuffix("over http") || prng.chance(2, in: 3) }
        for part in [orders, some] {
            let explicit = try Scenario.parse(drawn.replacingDrawnClients(by: part).text)
            var world = explicit.world(codecs: chatCodecs)
            #expect(world.run().verdict == .held)
        }
    }

    @Test("an observer learns of each step of a node, as the trace shows it")
    func observedSteps() throws {
        let text = "nodes 1\nfor 3s\nsettling 1s\n1.500 client0 send GET /lock/door"
        var world = try Scenario.parse(text).world(codecs: chatCodecs)
        let steps = Mutex<[String]>([])
        world.beginTrace()
        world.observeSteps { step in steps.withLock { $0.append(step) } }
        _ = world.run()
        let request = try #require(steps.withLock { $0 }.first { $0.contains("lock door") })
        #expect(request.contains("node1 client0: ") && world.takeTrace().contains(request))
    }
}
