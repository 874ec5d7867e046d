import SimHost
import TestTiers
import Testing

@testable import ParleyReplication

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

@Suite struct ReplicatedSimulationTests {
    @Test("replicas with frequent snapshots are linearizable", .long, arguments: [1, 3, 5])
    func linearizable(hosts: Int) throws {
        let result = try Journal.simulation(hosts: hosts)
            .withLinearizableClients()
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
        let result = try Journal.simulation(hosts: 3)
            .clients(3, timeout: .milliseconds(200)) { $0.int(in: 0..<1 << 48) }
            .eventually("no command is repeated") { hosts in
                let journal = hosts[0].machine.state.snapshot
                return Set(journal).count == journal.count
            }
            .check(seeds: 0..<30)
        #expect(result.warnings.isEmpty)
    }
}
