import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("Chat history in packs")
struct EvictedHistoryTests {
    @Test("eviction changes neither the digest nor the messages", arguments: [false, true])
    func sameResults(throughSnapshots: Bool) throws {
        var (resident, evicting) = (EvictingReplica(), EvictingReplica())
        for round in 1...8 as ClosedRange<UInt64> {
            var actions: [RoomCommand.Action] = (1...3).map {
                .publish(content: "message \($0) of \(round)", data: nil, clientMessageID: nil)
            }
            actions.append(.edit(sequence: 2 * round, MessageEdit(content: "edit \(round)")))
            if round == 8 { actions.append(.deleteMessage(sequence: 1)) }
            for action in actions {
                resident.run(action)
                evicting.run(action)
                #expect(evicting.driver.state.rollingDigest == resident.driver.state.rollingDigest)
            }
            evicting.evict()
            if throughSnapshots { try evicting.restoreFromSnapshot() }
            #expect(evicting.driver.state.byteCount < resident.driver.state.byteCount)
        }
        let isComplete = evicting.loadAll()
        try #require(isComplete)
        #expect(resident.messages.count == 24)
        #expect(resident.driver.state.erasureCount == 9)
        #expect(evicting.messages == resident.messages)
    }

    @Test("seeded runs pass, and evict, load, fetch and repair blocks", .long)
    func seededRuns() throws {
        var scenario = try Scenario.parse(
            """
            clients all
            focus chat
            snapshot-log 1024
            trailing 0
            log-tail 1024
            block-cache 512
            block-idle 1ms
            6.000 crash node1 for 3s
            11.000 crash node2 for 3s
            16.000 crash node3 for 2s
            19.000 damage node1 delete
            """)
        var statistics = Statistics()
        for seed in 0..<8 as Range<UInt64> {
            scenario.seed = seed
            var world = scenario.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            statistics.add(result.statistics)
        }
        for mark in [Mark.blockEvicted, .blockLoaded, .blockFetched, .blockRepaired] {
            #expect(statistics.marks[Int(mark.rawValue)] > 0, "\(mark) was never hit")
        }
    }

    @Test("a restarted node purges only if an erasure is not compacted", arguments: [false, true])
    func purgeAfterStart(isCompacted: Bool) throws {
        var replica = EvictingReplica()
        replica.run(.publish(content: "hunter2", data: nil, clientMessageID: nil))
        replica.run(.deleteMessage(sequence: 1))
        let (old, id) = (replica.driver.state, NodeID(1))
        let state = old.restoredAsNewCluster(by: [id], images: [])
        var configuration = NodeConfiguration(
            id: id, members: [id], incarnation: Incarnation(1), boot: Boot(1), seed: 1)
        configuration.limits.logTailBytes = 1 << 20
        configuration.limits.erasureDelay = .seconds(60)
        var started = try Node(configuration, durable: DurableState(restored: state), now: .zero)
        let erasure = started.state.rooms.lastErasure
        try #require(erasure > LogIndex.zero)
        let index = isCompacted ? erasure : erasure.previous
        var out = Outbox<NodeEffect>()
        started.step(.storage(.compacted(through: index)), at: .zero, into: &out)
        for case .persist(_, let token) in out.effects {
            started.step(.persisted(token), at: .zero, into: &out)
        }
        started.step(.tick, at: .zero, into: &out)
        let purges = out.effects.contains(NodeEffect.storage(.closeSegment))
        #expect(purges != isCompacted)
    }
}
