import ParleyReplication
import ParleySimulation
import Synchronization
import Testing

/// Seeded runs of Raft and its log, without the rest of a node. They are cheap in the quick build,
/// which optimizes everything that they run.
@Suite struct RaftSeedTests {
    /// To replay a seed in the quick build: `SIM_SEED=7 make try TESTS=RaftSeedTests`.
    @Test("2,000 seeds of Raft and its log pass, with crashes, partitions and damaged disks")
    func seedsHold() throws {
        let damage = LogDamage()
        let result = try Journal.simulation(hosts: 3, machine: damage.start)
            .withLinearizableClients()
            .faults([.all, .staleMessages, .diskErrors, .fullDisks])
            .run(seeds: 0..<2_000)
        // SIM_SEED replays a single seed, which cannot reach everything.
        guard result.seeds > 1 else { return }
        #expect(result.warnings == [])
        for fault in ["crash", "crashMidStep", "crashOfAll", "partition", "syncFailed", "diskFull"]
        {
            #expect(result.faults[fault] ?? 0 > 100, "\(fault) is rare")
        }
        let counts = damage.counts.withLock { $0 }
        #expect(counts.repaired > 100 && counts.refused > 100, "\(counts)")
    }
}

/// Flips a bit near the end of host 1's log, in half of its restarts. The other hosts are a majority,
/// so nothing that was acknowledged may be lost.
private final class LogDamage: Sendable {
    let counts = Mutex((repaired: 0, refused: 0))

    func start(_ start: HostStart) throws -> Replicated<Journal> {
        var prng = Prng(seed: start.seed)
        let newest = start.files.keys.last {
            if case .log = DataFile(name: $0) { true } else { false }
        }
        guard start.id == NodeID(1), prng.chance(1, in: 2),
            let newest, var bytes = start.files[newest], !bytes.isEmpty
        else { return try Replicated(start) }
        bytes[prng.int(in: max(bytes.count - 100, 0)..<bytes.count)] ^= 1 << prng.int(in: 0..<8)
        var damaged = start
        damaged.files[newest] = bytes
        do {
            let machine = try Replicated<Journal>(damaged)
            counts.withLock { $0.repaired += 1 }
            return machine
        } catch is RecoveryError {
            // A host may refuse damage before its last batch. It then gets its intact file back.
            counts.withLock { $0.refused += 1 }
            return try Replicated(start)
        }
    }
}
