import ParleySimulation
import Testing
import TwoPhaseCommit

func simulation(hasBug: Bool) -> Simulation<TwoPhaseCommit> {
    Simulation(hosts: 3) { TwoPhaseCommit($0, hasBug: hasBug) }
        .clients(1, timeout: .milliseconds(100), pause: .milliseconds(300)) { random in
            random.int(in: 0..<5)
        }
        .responsive()
        .always("no host commits what the coordinator aborts") { hosts in
            hosts[0].machine.phases.allSatisfy { id, phase in
                phase != .aborted || !hosts.contains { $0.machine.phases[id] == .committed }
            }
        }
        .eventually("no host stays prepared") { hosts in
            hosts.allSatisfy { !$0.machine.phases.values.contains(.prepared) }
        }
        .label { machine in
            machine.phases.map { "\($0) \($1)" }.sorted().joined(separator: ", ")
        }
}

@Test func commitIsAtomic() throws {
    try simulation(hasBug: false).run(seeds: 0..<10_000)
}

@Test func theBugIsFoundShrunkAndDrawn() throws {
    let failure = try #require(throws: SimulationFailure.self) {
        try simulation(hasBug: true).run(seeds: 0..<1_000)
    }
    #expect(failure.property == "no host commits what the coordinator aborts")
    #expect((1...5).contains(failure.script.count))
    #expect(failure.reportPath != nil)
}
