import SimCodecs
import SimNet
import TestTiers
import Testing

/// Leadership transfers requested by an operator, in the simulated world.
@Suite("Leadership transfer")
struct TransferTests {
    private func unmetExpectations(_ text: String) throws -> [String] {
        var run = ScenarioRun(try Scenario.parse(text), codecs: chatCodecs)
        _ = run.run()
        return run.unmetExpectations
    }

    @Test("leadership moves to the named node under client load", .long)
    func named() throws {
        #expect(
            try unmetExpectations(
                """
                nodes 3
                seed 1
                for 20s
                clients all
                0.000 candidates node1 for 4s
                5.000 transfer to node2
                expect leader node1 by 4s
                expect leader node2 by 6s
                expect mark timeoutNowReceived
                expect held
                """) == [])
    }

    @Test("a transfer to an unreachable node times out, and the leader stays (planted 35)", .long)
    func timedOut() throws {
        #expect(
            try unmetExpectations(
                """
                nodes 3
                seed 1
                for 20s
                focus chat,register
                clients all
                0.000 candidates node1
                5.000 cut node1<->node3 for 2s
                5.100 transfer to node3
                expect leader node1 by 4s
                expect leader node1 by 7s
                expect mark transferTimedOut
                expect held
                """) == [])
    }

    @Test("a transfer line round-trips, and applies only to the leader")
    func line() throws {
        let text = """
            nodes 3
            seed 3
            for 20s
            4.000 transfer
            5.000 transfer to node3
            """
        let scenario = try Scenario.parse(text)
        #expect(scenario.text == text + "\n")
        #expect(
            scenario.plan.faults == [
                PlannedFault(at: .seconds(4), .transfer(to: nil)),
                PlannedFault(at: .seconds(5), .transfer(to: 2)),
            ])
        var run = ScenarioRun(scenario)
        #expect(run.run().statistics.faults[Int(Fault.transfer.rawValue)] == 2)
    }
}
