import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimEngine
@testable import SimWorld

/// Checks that apply while there are no faults, and the detection of runs whose time stalls.
@Suite("Calm periods, cluster time and stalled runs")
struct CalmTests {
    private func newWorld() -> World {
        var options = Options()
        options.duration = .seconds(40)
        options.load.focus = [.chat]
        return World(seed: 5, options: options)
    }

    private func calmWorld() -> World {
        var world = newWorld()
        while world.now < 20_000_000_000, world.advance() {}
        return world
    }

    @Test("an election before the first fault is a violation", .long)
    func election() throws {
        var world = calmWorld()
        #expect(world.verdict == nil)
        let leader = try #require(world.nodes.firstIndex { $0.raft.role == .leader })
        let other = (leader + 1) % world.nodes.count
        let later = RaftMessage(
            group: .main, term: world.nodes[leader].raft.term.next,
            body: .heartbeat(commit: .zero, round: 1))
        world.step(leader, .peer(world.nodes[other].configuration.id, .raft(later)))
        guard case .violated(let violation)? = world.verdict else {
            Issue.record("no violation was reported")
            return
        }
        #expect(violation.checker == "calm")
    }

    @Test("an election after a crash is not a violation", .long)
    func crash() throws {
        var world = calmWorld()
        let leader = try #require(world.nodes.firstIndex { $0.raft.role == .leader })
        world.crash(leader, .nothing)
        world.push(.restart, after: .seconds(3), host: leader)
        #expect(world.run().verdict == .held)
    }

    @Test("a bootstrap that waits for a member is not a violation", .long)
    func firstStart() throws {
        var world = newWorld()
        while world.simNodes.contains(where: { $0.boot == Boot(0) }), world.advance() {}
        try #require(!world.isBootstrapped)
        world.crash(0, .nothing)
        world.push(.restart, after: .seconds(10), host: 0)
        #expect(world.run().verdict == .held)
    }

    @Test("cluster time must advance with the clock for as long as one node leads")
    func clusterTime() throws {
        var checker = ClusterTimeChecker(drift: 10_000)
        func entry(_ index: UInt64, _ term: UInt64, _ milliseconds: Int64) -> Entry {
            Entry(
                index: LogIndex(index), term: Term(term),
                stamp: .zero + .milliseconds(milliseconds), kind: .noop, payload: [])
        }
        func at(_ seconds: Int64) -> Instant { .zero + .seconds(seconds) }
        try checker.appended(NodeID(1), entry(1, 1, 0), at: at(1))
        try checker.appended(NodeID(1), entry(2, 1, 9_900), at: at(11))
        // There was no leader for a minute.
        try checker.appended(NodeID(2), entry(3, 2, 9_900), at: at(71))
        #expect(throws: Violation.self) {
            try checker.appended(NodeID(2), entry(4, 2, 10_000), at: at(75))
        }
    }

    @Test("a run whose time stalls is detected")
    func endless() {
        var detector = StallDetector()
        let verdicts = (0..<StallDetector.windowSize).map { _ in detector.isStalled(at: 7) }
        #expect(verdicts.dropLast().allSatisfy { !$0 } && verdicts.last == true)
        let step = StallDetector.minDuration.nanoseconds / Int64(StallDetector.windowSize) + 1
        var moving = StallDetector()
        #expect(
            (1...Int64(StallDetector.windowSize) * 3).allSatisfy {
                !moving.isStalled(at: $0 * step)
            })
    }

    @Test("every scenario option gets a non-default value in some run")
    func everythingIsDrawn() {
        let drawn = (0..<1_000 as Range<UInt64>).map {
            Options.draw(mix: .swarm, seed: $0, duration: .seconds(60))
        }
        let plain = Options(mix: .swarm)
        let fixed = [
            "liveness-bound", "crowd", "stretch",
        ]
        for field in OptionField.all where !fixed.contains(field.name) {
            #expect(drawn.contains { !field.isEqual($0, plain) }, "\(field.name)")
        }
    }
}
