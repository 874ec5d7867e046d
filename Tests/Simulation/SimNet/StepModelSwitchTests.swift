import Protocols
import SimNet
import Testing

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

    @Test("the models do not change the run of a cluster", arguments: [UInt64(3), 4])
    func oneCluster(seed: UInt64) {
        expectSameRun { isOn in
            var options = Options.draw(mix: .swarm, seed: seed, duration: .seconds(15))
            options.usesStepModels = isOn
            // The models never run on nodes that evict blocks.
            options.limits.blockCacheBytes = 0
            options.state.jobBlockBytes = Options().state.jobBlockBytes
            var world = World(seed: seed, options: options)
            return world.run()
        }
    }

    @Test("the models do not change the run of federated clusters")
    func severalClusters() {
        expectSameRun { isOn in
            var clusters = Clusters(
                seed: 2, duration: .seconds(15), ablation: Ablation(), usesStepModels: isOn)
            return clusters.run()
        }
    }

    @Test("about one seed in four uses the models")
    func share() {
        let count = (UInt64(0)..<400).count {
            Options.draw(mix: .swarm, seed: $0, duration: .seconds(60)).usesStepModels
        }
        #expect((70...130).contains(count))
    }
}
