import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld

/// Invalid input in the simulated world is rejected without disrupting anything else.
@Suite("Junk and forged messages", .long)
struct GarbageTests {
    private func statistics(_ change: (inout Options) -> Void) -> Statistics {
        var all = Statistics()
        for seed in UInt64(0)..<6 {
            var options = Options()
            options.duration = .seconds(25)
            options.bytes = true
            change(&options)
            var world = World(seed: seed, options: options, codecs: chatCodecs)
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            all.add(result.statistics)
        }
        return all
    }

    private func count(_ mark: Mark, _ statistics: Statistics) -> UInt64 {
        statistics.marks[Int(mark.rawValue)]
    }

    private func count(_ fault: Fault, _ statistics: Statistics) -> UInt64 {
        statistics.faults[Int(fault.rawValue)]
    }

    @Test("junk from clients is rejected, and all clients are still served")
    func junk() {
        let seen = statistics { $0.garbageChance = 4_096 }
        #expect(count(.clientGarbage, seen) > 30)
        // Half a frame is not rejected. The connection ends with a ping timeout or the client's own
        // timeout.
        #expect(count(.junkRefused, seen) > count(.clientGarbage, seen) / 2)
        #expect(count(.junkRefused, seen) < count(.clientGarbage, seen))
        let calm = statistics { _ in }
        #expect(count(.clientGarbage, calm) == 0 && count(.junkRefused, calm) == 0)
    }

    @Test("idle clients are pinged, and those stuck in half a frame are dropped")
    func pings() {
        let seen = statistics { $0.pingInterval = .milliseconds(300) }
        #expect(count(.silentClientPinged, seen) > 100)
        #expect(count(.silentClientDropped, seen) < count(.silentClientPinged, seen) / 10)
        let halves = statistics {
            $0.pingInterval = .milliseconds(300)
            $0.garbageChance = 4_096
        }
        #expect(count(.silentClientDropped, halves) > count(.silentClientDropped, seen))
    }

    @Test("a leader rejects every forged message and stays leader")
    func forgery() {
        let seen = statistics { $0.forgeChance = 1_024 }
        #expect(count(.messageForged, seen) > 20)
        #expect(count(.faultyPeerRefused, seen) == count(.messageForged, seen))
        let calm = statistics { _ in }
        #expect(count(.electedLeader, seen) <= count(.electedLeader, calm) + 1)
    }
}
