import SimHost
import TestTiers
import Testing

private func paxos(_ bug: Paxos.Bug?) -> Simulation<Paxos> {
    // Of three hosts, the proposer and any other are a majority, so counting twice seldom matters.
    Simulation(hosts: bug == .countsDuplicates ? 5 : 3) { try Paxos($0, bug: bug) }
        .clients(3) { _, client, operation in operation * 10 + client }
        .always("agreement") { hosts in
            let decisions = hosts.flatMap(\.history).flatMap(\.decisions)
            return decisions.allSatisfy { $0 == decisions[0] }
        }
}

/// Measures the search: the default settings must find the classic mistakes soon.
@Suite struct PaxosTests {
    @Test("a bug breaks agreement within 2,000 seeds", .long, arguments: Paxos.Bug.allCases)
    func bugIsFound(bug: Paxos.Bug) throws {
        let failure = try #require(throws: SimulationFailure.self) {
            try paxos(bug).check(seeds: 0..<2_000)
        }
        #expect(failure.property == "agreement")
    }

    @Test("without a bug, Paxos agrees and responds under every kind of fault")
    func correct() throws {
        let result = try paxos(nil).responsive()
            .faults([.all, .staleMessages, .diskErrors, .fullDisks])
            .check(seeds: 0..<300)
        #expect(result.warnings == [])
    }
}
