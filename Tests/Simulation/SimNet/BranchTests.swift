import Protocols
import SimCodecs
import TestTiers
import Testing

@testable import SimNet

/// Copies of a world diverge from a shared history, and each branch is reproducible.
@Suite struct BranchTests {
    /// The world of a seed when it first reaches `point`; nil if that does not happen in the chaos
    /// phase.
    private func world(_ seed: UInt64, at point: BranchPoint) -> World? {
        var world = World(seed: seed, duration: .seconds(40), codecs: chatCodecs)
        while world.advance(), world.phase == .chaos {
            if point.count(in: world) > 0 { return world }
        }
        return nil
    }

    private func worldAtLeaderChange() throws -> World {
        var found: World?
        for seed in 0..<40 as Range<UInt64> where found == nil {
            found = world(seed, at: .leaderChange)
        }
        return try #require(found)
    }

    @Test("a branch depends only on its number, and does not affect the original", .long)
    func branchesRepeat() throws {
        let trunk = try worldAtLeaderChange()
        var plain = World(seed: trunk.seed, duration: .seconds(40), codecs: chatCodecs)
        var first = trunk
        var second = trunk
        var other = trunk
        first.branch(into: 1)
        second.branch(into: 1)
        other.branch(into: 2)
        let result = first.run()
        #expect(result == second.run())
        #expect(result.digest != other.run().digest)
        var original = trunk
        #expect(original.run() == plain.run())
    }

    @Test("a branch shares the history of its run up to the exact step", .long)
    func pastIsShared() throws {
        let trunk = try worldAtLeaderChange()
        var branch = trunk
        branch.branch(into: 7)
        _ = branch.run()
        var written = branch.scenario.world(codecs: chatCodecs)
        while written.statistics.events < trunk.statistics.events { _ = written.advance() }
        #expect(written.digest == trunk.digest)
        #expect(written.now == trunk.now)
    }

    @Test(
        "a branch, and a branch of a branch, can be replayed exactly from a scenario", .long,
        arguments: [
            BranchPoint.leaderChange, .twoLeaders, .suffixLeft, .snapshotInFlight,
            .crashBeforeSync, .mark(.snapshotInstalled), .time(.seconds(2)),
        ])
    func branchesAreScenarios(point: BranchPoint) throws {
        var repeated = 0
        // One run is enough for a rare branch point.
        for seed in 0..<300 as Range<UInt64> where repeated < (seed < 5 ? 2 : 1) {
            guard var branch = world(seed, at: point) else { continue }
            branch.branch(into: 11)
            for _ in 0..<2_000 { _ = branch.advance() }
            if branch.phase == .chaos { branch.branch(into: 12) }
            let result = branch.run()
            let scenario = try Scenario.parse(branch.scenario.text)
            var again = scenario.world(codecs: chatCodecs)
            let second = again.run()
            #expect(second.digest == result.digest, "seed \(seed)")
            #expect(second.verdict == result.verdict, "seed \(seed)")
            #expect(second.simulated == result.simulated, "seed \(seed)")
            repeated += 1
        }
        #expect(repeated > 0)
    }

    @Test("successive branch points multiply the futures, and shared history runs only once", .long)
    func levelsMultiply() {
        let brancher = Brancher(points: [.time(.seconds(5)), .time(.seconds(9))], futures: [2, 3])
        let outcome = brancher.run(World.long(5, seconds: 20))
        #expect(outcome.failure == nil)
        #expect(outcome.runs == 1)
        #expect(outcome.moments == [1, 2])
        #expect(outcome.futures == 2 + 2 * 3)
        // Nine runs, which share as much as they can.
        var plain = World.long(5, seconds: 20)
        let total = plain.run().statistics.events
        #expect(outcome.events > total)
        #expect(outcome.events < 9 * total)
        #expect(outcome.digest == brancher.run(World.long(5, seconds: 20)).digest)
    }

    @Test("a future that does not reach the next branch point in time is abandoned", .long)
    func timeLimit() {
        let points: [BranchPoint] = [.time(.seconds(5)), .time(.seconds(15))]
        let world = World.long(5, seconds: 30)
        let patient = Brancher(points: points, futures: [4]).run(world)
        let hasty = Brancher(points: points, futures: [4], within: .seconds(2)).run(world)
        #expect(patient.moments == [1, 4])
        #expect(hasty.moments == [1, 0])
        #expect(hasty.futures == 4)
        #expect(hasty.events < patient.events)
    }

    @Test("many futures have a fault soon after the branch point, and none has one before it")
    func faultsComeSoon() {
        let options = Options.long(1, seconds: 60)
        let at = Interval.seconds(20)
        var soon = 0
        var first: Plan?
        for future in 0..<200 as Range<UInt64> {
            let plan = Plan.future(future, of: options, seed: 1, after: at, at: 0)
            if plan.faults.contains(where: { $0.at < at + .milliseconds(100) }) { soon += 1 }
            #expect(plan.faults.allSatisfy { $0.at > at })
            #expect(plan.faults.map(\.at) == plan.faults.map(\.at).sorted())
            if future == 0 { first = plan }
        }
        #expect(soon > 60)
        #expect(first == Plan.future(0, of: options, seed: 1, after: at, at: 0))
    }

    @Test("each future is reported before it runs, so that one that traps can be identified", .long)
    func futuresAreReported() {
        var reported: [Scenario] = []
        let brancher = Brancher(points: [.time(.seconds(5))], futures: [3])
        let outcome = brancher.run(World.long(5, seconds: 25)) { scenario, _ in
            reported.append(scenario)
        }
        // The original run, three futures, and the original run again.
        #expect(reported.count == 5)
        #expect(outcome.futures == 3)
        let reseeded = reported.filter { scenario in
            scenario.plan.faults.contains {
                if case .reseed = $0.action { true } else { false }
            }
        }
        #expect(reseeded.count == 3)
        #expect(Set(reseeded.map(\.text)).count == 3)
    }

    @Test("a branch point is parsed from a name, a mark or a time")
    func names() {
        for (name, point) in BranchPoint.named { #expect(BranchPoint(name) == point) }
        #expect(BranchPoint("snapshotInstalled") == .mark(.snapshotInstalled))
        #expect(BranchPoint("12.5s") == .time(.milliseconds(12_500)))
        #expect(BranchPoint("nowhere") == nil)
    }

    @Test("some seed reaches every named branch point, except the two rarest", .long)
    func momentsHappen() {
        var missing = BranchPoint.named.filter {
            $0.point != .snapshotOverSuffix && $0.point != .crashOverSnapshot
        }
        for seed in 0..<300 as Range<UInt64> where !missing.isEmpty {
            var world = World(seed: seed, duration: .seconds(40))
            _ = world.run()
            missing.removeAll { $0.point.count(in: world) > 0 }
        }
        #expect(missing.map(\.name) == [])
    }

    @Test("a crash during a snapshot write is counted, but one during a log write is not", .long)
    func crashOverSnapshot() throws {
        for (kind, count) in [("snapshot", UInt64(1)), ("hardState", 0)] {
            let scenario = try Scenario.parse(
                """
                clients all
                snapshot-log 2048
                3.000 ambush node1 \(kind) effects all for 1s
                3.000 candidates node2
                """)
            var world = scenario.world(codecs: chatCodecs)
            _ = world.run()
            #expect(BranchPoint.crashOverSnapshot.count(in: world) == count, "\(kind)")
        }
    }
}
