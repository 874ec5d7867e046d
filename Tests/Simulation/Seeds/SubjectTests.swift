import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld

/// The table of subjects. `SeedTests` checks that enough seeds of each reach its facts.
@Suite struct SubjectTests {
    /// The first short seeds that together have every subject of `swarm`. One that adds two subjects
    /// is preferred.
    private static let tour: [UInt64] = {
        var missing = Set(Subject.all.filter { $0.mixes.contains(.swarm) }.map(\.name))
        var seeds: [UInt64] = []
        for wanted in [2, 1] {
            for seed in 0..<1_000 as Range<UInt64> {
                let names = Subject.of(seed: seed, in: .swarm).map(\.name)
                guard names.count(where: missing.contains) >= wanted,
                    Options.draw(mix: .swarm, seed: seed, duration: .seconds(60)).load.pace > 1
                else { continue }
                missing.subtract(names)
                seeds.append(seed)
            }
        }
        return seeds
    }()

    @Test("a seed of each subject passes", arguments: tour)
    func seedHolds(seed: UInt64) {
        var world = World(seed: seed, duration: .milliseconds(1_500), codecs: chatCodecs)
        let result = world.run()
        let replay = "make replay SEED=\(seed) FOR=1500ms"
        #expect(result.verdict == .held, "\(replay): \(result.options.subjects)")
        #expect(result.statistics.commands > 0)
    }

    @Test("those seeds leave out no subject")
    func tourIsComplete() {
        let names = Self.tour.flatMap { Subject.of(seed: $0, in: .swarm) }.map(\.name)
        #expect(Set(names) == Set(Subject.all.filter { $0.mixes.contains(.swarm) }.map(\.name)))
    }

    @Test("names are unique, and all facts and partners exist")
    func names() {
        #expect(Set(Subject.all.map(\.name)).count == Subject.all.count)
        let statistics = World(seed: 1, options: Options()).result.statistics
        for subject in Subject.all {
            #expect(!subject.facts.isEmpty, "\(subject.name)")
            #expect(subject.facts.filter { statistics.count(of: $0) == nil } == [])
            #expect(Set(subject.partners).subtracting(Subject.clients.map(\.name)) == [])
        }
    }

    @Test("a subject that stops reaching a fact is reported")
    func missedFact() throws {
        var coverage = SubjectCoverage()
        var run = World(seed: 1, options: Options()).result
        run.options.subjects = ["crashes"]
        run.statistics.count(.restart)
        coverage.add(run)
        let row = try #require(coverage.rows.first { $0.seeds > 0 })
        #expect(row.missedFacts == ["nodeSessionSuperseded"])
    }

    @Test("a mix has only its own kinds of planned faults, and restarts if it needs them")
    func mixesKeepTheirMeaning() {
        let links: Set<Fault> = [
            .partition, .oneWayPartition, .partialPartition, .linkClogged, .linkReset, .clientReset,
            .clientUnreachable,
        ]
        let processes: Set<Fault> = [.crash, .crashMidStep, .crashOfAll, .pause, .slowNode, .drain]
        let kinds: [(Mix, Set<Fault>)] = [(.calm, []), (.network, links), (.crash, processes)]
        for (mix, allowed) in kinds {
            let drawn = (0..<60 as Range<UInt64>).flatMap { seed in
                let options = Options.draw(mix: mix, seed: seed, duration: .seconds(60))
                return Fault.allCases.filter { options[$0] > .zero }
            }
            #expect(Set(drawn) == allowed, "\(mix)")
        }
        for mix in [Mix.crash, .disk] {
            for seed in 0..<30 as Range<UInt64> {
                let options = Options.draw(mix: mix, seed: seed, duration: .seconds(60))
                #expect(processes.contains { options[$0] > .zero }, "seed \(seed) of \(mix)")
            }
        }
    }

    @Test("about one seed in twenty is long, and none is longer than asked for")
    func lengths() {
        let durations = (0..<400 as Range<UInt64>).map {
            Options.draw(mix: .swarm, seed: $0, duration: .seconds(40)).duration
        }
        #expect((10...35).contains(durations.count { $0 >= .seconds(30) }))
        #expect(durations.max() == .seconds(40))
    }

    @Test(
        "crashes and partitions are planned before the faults stop, however short the run is",
        arguments: [Interval.seconds(1), .seconds(10)])
    func faultsStrike(duration: Interval) {
        var checked = 0
        for seed in 0..<100 as Range<UInt64> {
            let options = Options.draw(mix: .swarm, seed: seed, duration: duration)
            let early = Plan.draw(options, seed: seed).faults
                .filter { $0.at < options.duration - options.settling }.map(\.action)
            if options[.crash] > .zero {
                checked += 1
                #expect(early.contains { if case .crash = $0 { true } else { false } })
            }
            if options[.partition] > .zero, options.nodes > 1 {
                checked += 1
                #expect(early.contains { if case .partition = $0 { true } else { false } })
            }
        }
        #expect(checked > 20)
    }

    @Test("the notation of draws")
    func notation() {
        let draws: Draws = """
            segment 1K<<4K; heartbeat 60ms..61ms  # A comment.
            0% tokens yes
            failing +recovery; failing +repair; failing +recovery
            focus lock | focus cache
            | focus queue; nodes 1/5
            """
        let drawn = (0..<60 as Range<UInt64>).map { seed in
            var (options, prng) = (Options(), Prng(seed: seed))
            draws.perform(on: &options, &prng)
            return options
        }
        #expect(Set(drawn.map(\.segmentBytes)) == [1_024, 2_048, 4_096])
        #expect(drawn.allSatisfy { (60...61).contains($0.raft.heartbeat.milliseconds) })
        #expect(drawn.allSatisfy { !$0.load.tokens && $0.failingSteps == [.repair, .recovery] })
        #expect(
            Set(drawn.map { "\($0.load.focus[0].name) \($0.nodes)" })
                == ["lock 3", "cache 3", "queue 1", "queue 5"])
    }

    @Test("the clients' clock is fast until the faults stop, and no client is woken early")
    func clientClock() {
        var options = Options()
        (options.duration, options.settling, options.load.pace) = (.seconds(5), .seconds(1), 7)
        let clock = ClientClock(options)
        #expect(clock.reading(at: 1_000_000_000) == .zero + .seconds(7))
        #expect(clock.reading(at: 5_000_000_000) == .zero + .seconds(29))
        for nanoseconds: Int64 in [0, 1, 13, 27_999_999_999, 28_000_000_000, 28_000_000_001] {
            let (reading, time) = (Instant(nanoseconds: nanoseconds), clock.time(of:))
            #expect(clock.reading(at: time(reading)) >= reading)
            #expect(clock.reading(at: time(reading) - 1) < reading)
        }
    }
}
