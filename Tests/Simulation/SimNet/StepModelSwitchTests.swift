import Protocols
import Testing

@testable import SimNet

@Suite("Runs with and without the step models")
struct StepModelSwitchTests {
    private func expectSameRun(_ run: (Bool) -> RunResult) {
        func judgedSteps(_ result: RunResult) -> UInt64? {
            result.statistics.checkers.first { $0.name == "raft" }?.count
        }
        let (on, off) = (run(true), run(false))
        #expect(on.digest == off.digest)
        #expect(judgedSteps(on) != 0)
        #expect(judgedSteps(off) == 0)
    }

    @Test("the models do not change the run of a cluster")
    func oneCluster() throws {
        func draw(_ seed: UInt64) -> Options {
            .draw(mix: .swarm, seed: seed, duration: .seconds(15))
        }
        let seed = try #require((0..<200).first { draw($0).limits.logTailBytes == 0 })
        expectSameRun { isOn in
            var options = draw(seed)
            options.usesStepModels = isOn
            var world = World(seed: seed, options: options)
            return world.run()
        }
    }

    @Test("the models do not change the run of federated clusters")
    func severalClusters() throws {
        let seed = try #require(
            (0..<200).first { Clusters(seed: $0).worlds[0].options.limits.logTailBytes == 0 })
        expectSameRun { isOn in
            var clusters = Clusters(
                seed: seed, duration: .seconds(15), ablation: Ablation(), usesStepModels: isOn)
            return clusters.run()
        }
    }
}
