import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

/// Runs the seeds of a range sequentially.
func run(
    seeds: Range<UInt64>, mix: Mix = .swarm, duration: Interval = .seconds(60),
    codecs: ByteCodecs? = nil
) -> BatchResult {
    var result = BatchResult()
    for seed in seeds {
        if mix == .clusters {
            var clusters = Clusters(seed: seed, duration: duration)
            result.add(clusters.run())
            continue
        }
        var world = World(seed: seed, mix: mix, duration: duration, codecs: codecs)
        result.add(world.run())
    }
    return result
}

/// Seeded runs of the whole cluster pass all checkers and are deterministic.
@Suite struct SeedTests {
    @Test("2,000 seeds pass, and reach every fault, checker and fact of a subject", .long)
    func seedsHold() async {
        let progress = SeedProgress(total: 2_000)
        let total = await withTaskGroup(of: [RunResult].self) { group in
            // Small batches keep all cores busy until the end.
            for first in stride(from: UInt64(0), to: 2_000, by: 10) {
                group.addTask {
                    defer { progress.finish(seeds: 10) }
                    return (first..<first + 10).map { seed in
                        var world = World(seed: seed, codecs: chatCodecs)
                        return world.run()
                    }
                }
            }
            var total = BatchResult()
            for await batch in group { for run in batch { total.add(run) } }
            return total
        }
        #expect(total.seeds == 2_000)
        for failure in total.failures {
            Issue.record(
                """
                parley-sim replay \(failure.seed): \(failure.verdict)
                \(failure.options.subjects): \(failure.options)
                """)
        }
        expectCoverage(total.statistics)
        for row in total.subjects.rows where row.subject.mixes.contains(.swarm) {
            #expect(row.seeds > 0 && row.missedFacts == [], "\(row.subject.name)")
        }
    }

    private func expectCoverage(_ statistics: Statistics) {
        for fault in Fault.allCases {
            #expect(statistics.faults[Int(fault.rawValue)] > 0, "\(fault) never occurred")
        }
        for checker in statistics.checkers {
            #expect(checker.count > 0, "\(checker.name) never compared anything")
        }
        #expect(statistics.nodeEvents.filter { $0.count == 0 }.map(\.name) == ["called"])
        for row in statistics.mechanisms {
            let isCombination = row.name == "packs, real codecs and tokens"
            #expect(row.on * 100 >= row.applies * (isCombination ? 10 : 85), "\(row)")
            #expect(row.acted >= (row.name == "packs" ? row.applies / 3 : 100), "\(row)")
        }
        for mark in [Mark.payloadsEvicted, .workDelayed, .diskLimitHit] {
            #expect(statistics.marks[Int(mark.rawValue)] > 100, "\(mark) is rarely hit")
        }
        for mark in [Mark.rewriteDelayed, .applyAwaitedRoom] {
            #expect(statistics.marks[Int(mark.rawValue)] > 5, "\(mark) is rarely hit")
        }
        // The world counts these marks itself, because they occur before there is a node.
        for mark in [Mark.tornTailCut, .recoveryRefused] {
            #expect(statistics.marks[Int(mark.rawValue)] > 0, "\(mark) was never hit")
        }
        for mark in [Mark.idleMemberRemoved, .historyLimitsChanged, .historyAged] {
            #expect(statistics.marks[Int(mark.rawValue)] > 5, "\(mark) is rarely hit")
        }
    }

    /// `swarm` draws the same faults, and `make release-check` runs hundreds of seeds of each mix.
    @Test("every other mix passes", .long, arguments: Mix.allCases.filter { $0 != .swarm })
    func mixesHold(mix: Mix) {
        let isSlow = [.hour, .rare, .clusters].contains(mix)
        let result = run(seeds: isSlow ? 0..<3 : 0..<10, mix: mix, codecs: chatCodecs)
        for failure in result.failures {
            Issue.record(
                "parley-sim replay \(failure.seed) --mix \(mix.rawValue): \(failure.verdict)")
        }
        // `seedsHold` sees only the subjects of `swarm`.
        for row in result.subjects.rows where row.subject.mixes == [mix] {
            #expect(row.seeds > 0 && row.missedFacts == [], "\(row.subject.name)")
        }
    }

    @Test(
        "the same seed gives the same run twice", .long,
        arguments: [0, 1, 2, 3, 5, 8, 13, 21] as [UInt64])
    func runsRepeat(seed: UInt64) {
        var first = World(seed: seed, codecs: chatCodecs)
        var second = World(seed: seed, codecs: chatCodecs)
        #expect(first.run() == second.run())
    }

    @Test("the time left follows from the latest seeds")
    func timeLeft() {
        let now = ContinuousClock.now
        let times = [now, now + .seconds(20), now + .seconds(60)]
        #expect(SeedProgress.line(done: 50, of: 2_000, times: [now]) == "Seeds: 50 of 2000 done")
        #expect(
            SeedProgress.line(done: 1_000, of: 2_000, times: times)
                == "Seeds: 1000 of 2000 done, about 10 min left")
    }

    @Test("different seeds give different runs", .long)
    func seedsDiffer() {
        #expect(run(seeds: 1..<2).digest != run(seeds: 2..<3).digest)
    }

    @Test("a world copied in the middle of a run continues identically", .long)
    func copiesAreBranches() {
        var world = World(seed: 4)
        while world.now < 2_000_000_000, world.advance() {}
        var copy = world
        #expect(world.run() == copy.run())
    }

    @Test("tracing does not change the run", .long)
    func tracingIsSilent() {
        var plain = World(seed: 6, duration: .seconds(20))
        var traced = World(seed: 6, duration: .seconds(20))
        traced.beginTrace()
        var lines = 0
        while traced.advance() { lines += traced.takeTrace().count }
        #expect(plain.run() == traced.result)
        #expect(lines > 1_000)
    }

    @Test("a fault-free cluster keeps its first leader", .long)
    func calmIsCalm() {
        let result = run(seeds: 0..<10, mix: .calm)
        #expect(result.failures.isEmpty)
        let marks = result.statistics.marks
        let requested = marks[Int(Mark.leaderReplaced.rawValue)]
        #expect(marks[Int(Mark.electedLeader.rawValue)] <= 10 + requested)
        #expect(marks[Int(Mark.steppedDownWithoutQuorum.rawValue)] == 0)
    }
}
