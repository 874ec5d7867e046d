import SimHost
import Testing

@testable import ParleyReplication

/// A hash of all commands in order, so that any lost, repeated or reordered command shows.
private struct Chain: StateMachine, Hashable {
    var snapshot = 0

    init() {}
    init(snapshot: Int) { self.snapshot = snapshot }

    mutating func apply(_ command: Int) -> Int {
        snapshot = snapshot &* 1_000_003 &+ command
        return snapshot
    }

    /// A snapshot and a new file every few entries, and elections that fit into a short run.
    static var options: ReplicationOptions {
        var options = ReplicationOptions()
        options.snapshotLogBytes = 300
        options.segmentBytes = 400
        options.raft.trailingBytes = 0
        options.raft.heartbeat = .milliseconds(40)
        options.raft.electionLower = .milliseconds(150)
        options.raft.electionUpper = .milliseconds(300)
        // No request expires, so each one that is not lost in a crash must be answered.
        options.requestTimeout = .seconds(1_000)
        return options
    }
}

@Suite struct ReplicatedSimulationTests {
    @Test(
        "replicas with frequent snapshots are linearizable under all faults", arguments: [1, 3, 5])
    func allFaults(size: Int) throws {
        let result = try Simulation<Replicated<Chain>>(hosts: size)
            .clients(3, timeout: .seconds(1)) { $0.int(in: 1..<1_000_000) }
            .linearizable(initial: Chain()) { $0.apply($1) }
            .always("no host stops or finds its log contradicted") { hosts in
                hosts.allSatisfy { $0.machine.failure == nil && !$0.machine.raft.isContradicted }
            }
            .always(
                "equal indexes have equal states",
                when: { hosts in hosts.contains { $0.machine.snapshotIndex > .zero } }
            ) { hosts in
                let replicas = hosts.map(\.machine.replica)
                return replicas.allSatisfy { a in
                    replicas.allSatisfy {
                        $0.applied.index != a.applied.index || $0.state == a.state
                    }
                }
            }
            .eventually("all hosts are repaired, agree, and have answered") { hosts in
                let first = hosts[0].machine
                return hosts.map(\.machine).allSatisfy {
                    $0.leader != nil && !$0.raft.isInRepair && $0.pending.isEmpty
                        && $0.replica == first.replica
                }
            }
            .check(seeds: 0..<30)
        #expect(result.warnings.isEmpty)
    }
}
