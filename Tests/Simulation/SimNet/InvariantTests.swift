import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyRaft
@testable import SimWorld

@Suite("Invariants and tiny blocks")
struct InvariantTests {
    @Test("the length of blocks does not change a run", .long, arguments: [2, 3, 5])
    func sameRun(length: Int) {
        let seed = UInt64(length)
        var options = Options.draw(mix: .swarm, seed: seed, duration: .seconds(10))
        options.blockLength = 0
        var real = World(seed: seed, options: options)
        options.blockLength = length
        var tiny = World(seed: seed, options: options)
        let (expected, actual) = (real.run(), tiny.run())
        #expect(actual.verdict == expected.verdict)
        #expect(actual.digest == expected.digest)
        let lengths = tiny.nodes.map { $0.state.sessions.table.shrunkBlockLength }
        #expect(lengths.contains(length))
    }

    @Test("the first broken invariant is reported with its statement and its file")
    func firstFailure() {
        var raft = Raft(
            id: NodeID(1), boot: Boot(1), voters: [NodeID(1)], durable: DurableState(),
            configuration: RaftConfiguration(), stampFloor: .zero, seed: 1, now: .zero)
        var result = Invariants()
        raft.checkInvariants(&result)
        #expect(result.failure == nil)
        raft.commitIndex = LogIndex(1)
        raft.role = .candidate
        raft.checkInvariants(&result)
        let start = "'committed entries are in the log' (ParleyRaft/Raft+Invariants.swift:"
        #expect(result.failure?.hasPrefix(start) == true)
    }
}
