import Protocols
import SimNet
import Testing

@testable import SimWorld

@Suite("Rare situations in which the core alone cannot serve")
struct LivenessAlarmTests {
    @Test(
        "the faults stop for all hosts if one of the core has lost an unfinished upload",
        arguments: [false, true])
    func lostUpload(isLost: Bool) throws {
        var world = try Scenario.parse("clients all\nfocus image\ncore node2 node3").world()
        var upload: String?
        while upload == nil || !world.isBootstrapped, world.advance() {
            let images = world.nodes[0].state.images.table.values
            upload = images.first(where: { !$0.value.isComplete })?.key.text
        }
        let id = try #require(upload)
        world.simNodes[2].images.lost = [isLost ? id : "removed"]
        world.beginSettling()
        let numbers = world.coreIDs.map(\.number)
        let expected: [UInt32] = isLost ? [1, 2, 3] : [2, 3]
        #expect(numbers == expected)
    }

    @Test("the state of a core without a quorum is not final", arguments: [1, 2])
    func lostQuorum(coreSize: Int) throws {
        var world = try Scenario.parse("nodes 3").world()
        while world.now < 4_000_000_000, world.advance() {}
        world.beginSettling()
        for host in 0..<3 { world.environment.hosts[host].isCore = host < coreSize }
        let isFinal = world.convergedCore != nil
        #expect(isFinal == (coreSize == 2))
    }

    @Test("the state of a node that has not replayed its log is not final")
    func restartedNode() throws {
        var world = try Scenario.parse("nodes 1").world()
        while world.now < 4_000_000_000, world.advance() {}
        world.beginSettling()
        let wasFinal = world.convergedCore != nil
        world.crash(0, .nothing)
        world.start(0)
        let results = [wasFinal, world.convergedCore != nil]
        #expect(results == [true, false])
    }
}
