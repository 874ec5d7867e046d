import ParleyReplication
import ParleySimulation
import ReplicatedCounter
import Testing

@Test("the counter is linearizable under all faults")
func counterIsLinearizable() throws {
    let result = try Simulation<Replicated<Counter>>(hosts: 3)
        .clients(3, timeout: .seconds(1)) { random in random.int(in: 0..<3) }
        .linearizable(initial: Counter()) { counter, amount in counter.apply(amount) }
        .responsive()
        .always("a term has at most one leader") { hosts in
            let terms = hosts.filter { $0.machine.role == .leader }.map(\.machine.term)
            return Set(terms).count == terms.count
        }
        .eventually("all hosts follow one leader and have the same value") { hosts in
            let first = hosts[0].machine
            return first.leader != nil
                && hosts.allSatisfy {
                    $0.machine.leader == first.leader && $0.machine.state == first.state
                }
        }
        .label { "\($0.role)" }
        .run(seeds: 0..<30)
    #expect(result.warnings.isEmpty)
}
