import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld

/// Seeds of the whole cluster that are short enough for the quick build.
@Suite struct ShortSeedTests {
    @Test(
        "a cluster with one kind of clients passes, with crashes and partitions",
        arguments: ClientKind.allCases.map(\.name))
    func seedsHold(clients: String) throws {
        var statistics = Statistics()
        let scenarios = (0..<10_000).lazy.compactMap { Self.scenario(seed: $0, clients: clients) }
        for scenario in scenarios.prefix(Tier.choose(quick: 1, all: 10)) {
            var world = scenario.world(codecs: chatCodecs)
            let result = world.run()
            #expect(result.verdict == .held, "for parley-sim run-scenario:\n\(scenario.text)")
            statistics.add(result.statistics)
        }
        #expect(statistics.faults[Int(Fault.crash.rawValue)] > 0)
        #expect(statistics.faults[Int(Fault.partition.rawValue)] > 0)
        #expect(statistics.responses.contains { $0.count > 0 })
    }

    /// Nil unless the seed draws three nodes and only these clients, and no wait for sessions to
    /// expire. Changing these options instead would break the draws that depend on them.
    private static func scenario(seed: UInt64, clients: String) -> Scenario? {
        var options = Options.draw(mix: .swarm, seed: seed, duration: .seconds(7))
        guard options.nodes == 3, options.load.focus.map(\.name) == [clients],
            options.load.pipelines == 0, !options.leaves
        else { return nil }
        options.settling = .seconds(1)
        (options[.crash], options[.partition]) = (.seconds(2), .seconds(2))
        (options.downtime, options.cut) = (.seconds(1), .seconds(1))
        var scenario = Scenario()
        (scenario.seed, scenario.options) = (seed, options.asWritten)
        scenario.plan = Plan.draw(options, seed: seed)
        return scenario
    }
}
