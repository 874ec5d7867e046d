import SimHost

@testable import ParleyReplication

/// Keeps all commands in order, and returns their sum.
struct Journal: StateMachine {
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

extension Journal {
    /// Hosts that replicate a journal, with the promises of Raft.
    static func simulation(
        hosts: Int, machine: @escaping (HostStart) throws -> Replicated<Journal> = Replicated.init
    ) -> Simulation<Replicated<Journal>> {
        // These run after every step. They use indices, because a host is expensive to copy.
        Simulation(hosts: hosts, machine: machine)
            .always("no host stops or finds its log contradicted") { hosts in
                hosts.indices.allSatisfy {
                    hosts[$0].machine.failure == nil && !hosts[$0].machine.raft.isContradicted
                }
            }
            .always("a term has at most one leader") { hosts in
                let leaders = hosts.indices.filter { hosts[$0].machine.raft.role == .leader }
                let terms = leaders.map { hosts[$0].machine.raft.term }
                return terms.count < 2 || Set(terms).count == terms.count
            }
            .always("hosts apply the same commands in the same order", when: hasSnapshot) { hosts in
                let journals = hosts.indices.map { hosts[$0].machine.replica.state.snapshot }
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

    private static func hasSnapshot(_ hosts: [SimulatedHost<Replicated<Journal>>]) -> Bool {
        hosts.indices.contains { hosts[$0].machine.snapshotIndex > .zero }
    }
}

extension Simulation<Replicated<Journal>> {
    /// Adds three clients, whose responses must be those of a single journal.
    func withLinearizableClients() -> Self {
        // Few distinct commands keep the search short when many requests time out.
        clients(3, timeout: .seconds(1)) { $0.int(in: 1..<3) }
            .linearizable(initial: 0) { sum, command in
                sum += command
                return sum
            }
            .responsive()
    }
}
