import SimHost
import Testing

@testable import ParleyReplication

/// Keeps all commands in order, and returns their sum.
private struct Journal: StateMachine {
    var snapshot: [Int] = []

    init() {}
    init(snapshot: [Int]) { self.snapshot = snapshot }

    mutating func apply(_ command: Int) -> Int {
        snapshot.append(command)
        return snapshot.reduce(0, +)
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

/// A command whose decoder refuses what its encoder can write.
private struct Positive: Wire {
    var value: Int

    init(_ value: Int) { self.value = value }
    func write(to writer: inout ByteWriter) { value.write(to: &writer) }
    init(from reader: inout ByteReader) throws(DecodeError) {
        value = try reader.read()
        guard value > 0 else { throw .malformed }
    }
}

private struct Sum: StateMachine {
    var snapshot = 0

    init() {}
    init(snapshot: Int) { self.snapshot = snapshot }

    mutating func apply(_ command: Positive) -> Int {
        snapshot += command.value
        return snapshot
    }
}

private func simulation(hosts: Int) -> Simulation<Replicated<Journal>> {
    Simulation<Replicated<Journal>>(hosts: hosts)
        .always("no host stops or finds its log contradicted") { hosts in
            hosts.allSatisfy { $0.machine.failure == nil && !$0.machine.raft.isContradicted }
        }
        .always(
            "hosts apply the same commands in the same order",
            when: { hosts in hosts.contains { $0.machine.snapshotIndex > .zero } }
        ) { hosts in
            let journals = hosts.map(\.machine.state.snapshot)
            let longest = journals.max { $0.count < $1.count } ?? []
            return journals.allSatisfy { longest.starts(with: $0) }
        }
        .eventually("all hosts are repaired, agree, and have answered") { hosts in
            let first = hosts[0].machine
            return hosts.map(\.machine).allSatisfy {
                $0.leader != nil && !$0.raft.isInRepair && $0.pending.isEmpty
                    && $0.replica == first.replica
            }
        }
}

@Suite struct ReplicatedSimulationTests {
    @Test("replicas with frequent snapshots are linearizable", arguments: [1, 3, 5])
    func linearizable(hosts: Int) throws {
        // Few distinct commands keep the search short when many requests time out.
        let result = try simulation(hosts: hosts)
            .clients(3, timeout: .seconds(1)) { $0.int(in: 1..<3) }
            .linearizable(initial: 0) { sum, command in
                sum += command
                return sum
            }
            .responsive()
            .check(seeds: 0..<15)
        #expect(result.warnings.isEmpty)
    }

    @Test("a command that cannot be decoded is dropped, and stops no host")
    func undecodableCommand() throws {
        try Simulation<Replicated<Sum>>(hosts: 3).faults([])
            .clients(3, timeout: .milliseconds(200)) { Positive($0.int(in: 0..<2)) }
            .eventually("some were dropped and some applied") { hosts in
                hosts.contains { $0.machine.droppedRequests > 0 && $0.machine.state.snapshot > 0 }
            }
            .check(seeds: 0..<3)
    }

    @Test("no request is applied twice, even if its client has given up")
    func atMostOnce() throws {
        let result = try simulation(hosts: 3)
            .clients(3, timeout: .milliseconds(200)) { $0.int(in: 0..<1 << 48) }
            .eventually("no command is repeated") { hosts in
                let journal = hosts[0].machine.state.snapshot
                return Set(journal).count == journal.count
            }
            .check(seeds: 0..<30)
        #expect(result.warnings.isEmpty)
    }
}
