import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld

/// A workload that silently does nothing would pass every seed.
@Suite("Simulated applications and operators")
struct ApplicationTests {
    /// Runs without random faults until `isDone`, or to the end.
    private func run(
        _ configure: (inout Options) -> Void, until isDone: (World) -> Bool = { _ in false }
    ) -> World {
        var options = Options()
        options.duration = .seconds(30)
        options.load.focus = [.service(Registers.number)]
        configure(&options)
        var world = World(seed: 1, options: options)
        while !isDone(world), world.advance() {}
        return world
    }

    private func messages(in world: World) throws -> [ChatMessage] {
        #expect(world.result.verdict == .held)
        let state = world.loadedNode(0).state
        let room = try #require(state.rooms.table.first?.key)
        return try #require(state.history(of: room)).messages
    }

    @Test("an archive ends with its first author erased", .long)
    func archive() throws {
        let all = try messages(in: run { $0.load.archiveBytes = 4_096 })
        let erased = all.filter { $0.user == "ann" }
        #expect(erased.count > 3 && erased.allSatisfy { $0.isDeleted })
    }

    @Test("a bot edits its messages", .long)
    func bot() throws {
        let all = try messages(in: run { $0.load.streamBytes = 2_048 })
        #expect(all.contains { $0.editedAt != nil })
    }

    @Test("a rollout upgrades the cluster before the faults stop", .long)
    func rollout() {
        let newest = NodeConfiguration.newestVersion
        let world = run {
            ($0.upgrades, $0.rolloutAt) = (true, .seconds(3))
            $0.limits.upgradeDelay = .seconds(1)
        } until: {
            $0.nodes[0].state.clusterVersion == newest
        }
        #expect(world.phase == .chaos && world.verdict == nil)
    }

    @Test("a replaced node has clients while it is a learner", .long)
    func replacement() {
        let world = run {
            $0.load.replacementAt = .seconds(4)
        } until: {
            $0.nodes[0].learners == [$0.simNodes[0].id]
                && $0.clientNetwork.ports[0].connected.contains { $0 != 0 }
        }
        #expect(world.phase == .chaos && world.verdict == nil)
    }
}
