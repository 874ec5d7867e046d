import Protocols
import SimCodecs
import TestTiers
import Testing

@testable import SimNet
@testable import SimWorld

/// What shrinking preserves, and how small its result is. Instead of a failing checker, these runs
/// preserve a mark or a synthetic property.
@Suite struct ShrinkTests {
    private func shrinker(
        _ scenario: Scenario, limit: Int = 400, trying: Shrinker.Tries? = nil
    ) throws -> Shrinker {
        try #require(
            Shrinker(
                scenario, limit: limit,
                trying: trying ?? ShrinkTests.simulated))
    }

    private func seed(_ seed: UInt64, keeping expectation: Scenario.Expectation) -> Scenario {
        var scenario = Scenario(seed: seed, duration: .seconds(30))
        scenario.expectations = [expectation]
        return scenario
    }

    /// The run of the first long seed that has many faults.
    private func eventful() throws -> Scenario {
        let scenarios = (0..<400 as Range<UInt64>).lazy.map { Scenario(seed: $0) }
        return try #require(
            scenarios.first { $0.plan.faults.count > 30 && $0.options.load.pace == 1 })
    }

    /// Fake trials in which a scenario fails if and only if `fails` returns true.
    private func fakeTrials(
        trap: Bool = false, where fails: @escaping (Scenario) -> Bool
    ) -> Shrinker.Tries {
        ShrinkTests.sequentially { candidate in
            let isWrong = fails(candidate)
            let end: Trial.Ending = trap ? .trapped : .violated("made-up")
            let expected = candidate.expectedVerdict == .violation("made-up")
            return Trial(
                ending: isWrong ? end : .held, isAsExpected: isWrong && expected,
                at: .seconds(20), events: 100)
        }
    }

    /// Tries the candidates in order, and stops after the first wanted result.
    private static func sequentially(_ result: @escaping (Scenario) -> Trial) -> Shrinker.Tries {
        { candidates, isWanted in
            var trials: [Trial] = []
            for candidate in candidates {
                trials.append(result(candidate))
                if isWanted(trials[trials.count - 1]) { break }
            }
            return trials
        }
    }

    /// Runs the candidates in the simulator.
    private static var simulated: Shrinker.Tries {
        sequentially { Trial(of: $0, codecs: chatCodecs) }
    }

    @Test(
        "a run that takes a rare path is shrunk to under 20 lines that still take it", .long,
        arguments: [
            (UInt64(2), Mark.electedLeader), (3, .truncatedConflictingSuffix),
            (6, .steppedDownWithoutQuorum),
        ])
    func marksAreKept(start: UInt64, mark: Mark) throws {
        let found = (start..<start + 60).first { seed in
            Trial(of: self.seed(seed, keeping: .mark(mark)), codecs: chatCodecs).isAsExpected
        }
        let scenario = seed(try #require(found), keeping: .mark(mark))
        var shrinker = try shrinker(scenario)
        let small = shrinker.run()
        #expect(small.length < 20, "\(small.text)")
        #expect(small.length < scenario.length)
        #expect(small.expectations == [.mark(mark)])
        #expect(shrinker.runs <= 400)
        // The printed scenario is the one that was tried.
        let read = try Scenario.parse(small.text)
        #expect(Trial(of: read, codecs: chatCodecs).isAsExpected)
        var run = ScenarioRun(read, codecs: chatCodecs)
        _ = run.run()
        #expect(run.unmetExpectations == [])
    }

    @Test("drawn clients become a few explicit requests", .long)
    func clientsBecomeExplicit() throws {
        let scenario = try Scenario.parse(
            "for 8s\nsettling 1s\nclients all\nfocus lock\nexpect response lock.renewed")
        var shrinker = try shrinker(scenario, limit: 1_000)
        shrinker.transcribe = { scenario in
            var orders: [PlannedFault] = []
            scenario.transcribe(codecs: chatCodecs) { orders.append($0) }
            return orders
        }
        let small = try Scenario.parse(shrinker.run().text)
        #expect(!small.hasDrawnClients && small.options.load.scripted == 1, "\(small.text)")
        #expect(small.plan.faults.count <= 3 && small.text.contains("$token"), "\(small.text)")
        #expect(Trial(of: small, codecs: chatCodecs).isAsExpected)
    }

    @Test("shrinking twice gives the same bytes", .long)
    func shrinkingRepeats() throws {
        let scenario = seed(2, keeping: .mark(.electedLeader))
        var first = try shrinker(scenario)
        var second = try shrinker(scenario)
        #expect(first.run().text == second.run().text)
        #expect(first.runs == second.runs)
        #expect(first.events == second.events)
    }

    @Test("a stuck run stays stuck and loses all its faults", .long)
    func stuckIsKept() throws {
        var scenario = Scenario(seed: 12, mix: .calm, duration: .seconds(20))
        scenario.plan.faults = [
            PlannedFault(at: .seconds(1), .jump(0, by: .seconds(5))),
            PlannedFault(at: .seconds(2), .clog(0, 1, lasting: .seconds(1))),
        ]
        // No write completes in such a short time.
        scenario.options.diskLatency = .milliseconds(150)
        (scenario.options.settling, scenario.options.stallPeriod) = (.zero, .milliseconds(1))
        var shrinker = try shrinker(scenario)
        #expect(shrinker.property == "liveness")
        let small = shrinker.run()
        #expect(small.plan.faults == [])
        #expect(small.expectations == [])
        #expect(Trial(of: small, codecs: chatCodecs).ending == .stuck)
    }

    @Test("only the two relevant faults remain, in their simplest form")
    func faultsAreFound() throws {
        var scenario = Scenario(seed: 7)
        scenario.options = Options.long(7, seconds: 60).asWritten
        scenario.options.nodes = 5
        scenario.plan.faults = (0..<60).map {
            PlannedFault(
                at: .milliseconds(300 * Int64($0) + 37),
                .crash([$0 % 5], .power, downtime: .milliseconds(1_234)), salt: UInt32($0))
        }
        func hasCrash(_ host: Int, _ scenario: Scenario) -> Bool {
            scenario.plan.faults.contains {
                if case .crash([host], _, _) = $0.action { true } else { false }
            }
        }
        var shrinker = try shrinker(
            scenario, limit: 2_000, trying: fakeTrials { hasCrash(1, $0) && hasCrash(2, $0) })
        let small = shrinker.run()
        #expect(small.options.nodes == 3)
        #expect(small.options.load.only == [])
        #expect(small.plan.faults.count == 2)
        for planned in small.plan.faults {
            #expect(planned.salt == 0)
            #expect(planned.at.nanoseconds % 500_000_000 == 0)
            guard case .crash(_, let loss, let downtime) = planned.action else {
                Issue.record("\(planned.action)")
                continue
            }
            #expect(loss == .nothing)
            #expect(downtime == .seconds(1))
        }
        #expect(small.length == 6, "\(small.text)")
        #expect(small.expectations == [], "the result must pass once the bug is fixed")
    }

    @Test("a trap is preserved, and the result has no expectations")
    func trapsAreKept() throws {
        let scenario = try eventful()
        let wanted = try #require(scenario.plan.faults.last)
        var shrinker = try shrinker(
            scenario, limit: 1_000,
            trying: fakeTrials(trap: true) { candidate in
                candidate.plan.faults.contains { $0.action == wanted.action }
            })
        #expect(shrinker.property == "trap")
        let small = shrinker.run()
        #expect(small.plan.faults.map(\.action) == [wanted.action])
        #expect(small.expectations == [])
    }

    @Test("the limit on runs is respected, and the best scenario so far is returned")
    func limitIsKept() throws {
        let scenario = try eventful()
        let count = scenario.plan.faults.count
        var shrinker = try shrinker(
            scenario, limit: 25, trying: fakeTrials { $0.plan.faults.count > count - 5 })
        let small = shrinker.run()
        #expect(shrinker.runs == 25)
        #expect(small.plan.faults.count <= count)
        #expect(small.plan.faults.count > count - 5)
    }

    @Test("a passing run is not shrunk unless it meets an expectation", .long)
    func nothingToKeep() {
        let calm = Scenario(seed: 1, mix: .calm, duration: .seconds(15))
        #expect(Shrinker(calm, trying: ShrinkTests.simulated) == nil)
        var unmet = calm
        unmet.expectations = [.mark(.snapshotInstalled)]
        #expect(Shrinker(unmet, trying: ShrinkTests.simulated) == nil)
    }

    @Test("a plan limited to a smaller cluster does not refer to removed hosts")
    func smallerClusters() {
        var plan = Plan()
        plan.faults = [
            PlannedFault(at: .seconds(1), .partition([0, 4], noticed: true, lasting: nil)),
            PlannedFault(at: .seconds(2), .partition([3, 4], noticed: true, lasting: nil)),
            PlannedFault(at: .seconds(3), .crash([1, 3], .nothing, downtime: .seconds(1))),
            PlannedFault(at: .seconds(4), .cut(0, 3, bothWays: true, noticed: false, lasting: nil)),
            PlannedFault(at: .seconds(5), .heal),
        ]
        plan.finalPhase.core = [2, 3, 4]
        plan.finalPhase.conditions = [.down, .cutOff, .down, .hearsOnly, .connected]
        let small = plan.limited(to: 3)
        #expect(
            small.faults == [
                PlannedFault(at: .seconds(1), .partition([0], noticed: true, lasting: nil)),
                PlannedFault(at: .seconds(3), .crash([1], .nothing, downtime: .seconds(1))),
                PlannedFault(at: .seconds(5), .heal),
            ])
        #expect(small.finalPhase.core == [2])
        #expect(small.finalPhase.conditions == [.down, .cutOff, .down])
    }
}
