import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld

@Suite("The operator's mistakes")
struct MistakeTrialTests {
    @Test("a trial reaches each of its judgments", .long, arguments: 0..<3 as Range<UInt64>)
    func reachesJudgments(seed: UInt64) throws {
        var scenario = try Scenario.parse("nodes 3\nfor 4s\nsettling 1s")
        scenario.seed = seed
        var world = scenario.world()
        #expect(world.run().verdict == .held)
        world.verdict = nil

        var copy = MistakeTrial(world)
        try copy.begin()
        try copy.startOutdatedCopy()
        var lists = MistakeTrial(world)
        try lists.begin()
        try lists.dropMemberLists()
        #expect(copy.judged >= 3 && lists.judged == 2)
    }
}
