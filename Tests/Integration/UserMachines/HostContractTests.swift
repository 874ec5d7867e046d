import ParleyLiveHost
import SimHost
import Testing

/// Runs `ContractProbe` on each kind of host, and judges it by the same rules.
@Suite("the contract of HostMachine")
struct HostContractTests {
    @Test("the simulated host keeps the contract under all faults")
    func simulated() throws {
        let result = try Simulation<ContractProbe>(hosts: 3)
            .clients(2, timeout: .seconds(1)) { UInt8($0.int(in: 0..<256)) }
            .linearizable(initial: 0) { _, byte in byte }
            .always("the hosts keep the contract") { hosts in
                hosts.allSatisfy { ContractProbe.violations(in: $0.history).isEmpty }
            }
            .always(
                "synced bytes survive a restart",
                when: { $0.contains { $0.history.dropLast().contains { $0.durableJournal != [] } } }
            ) { $0.contains { $0.machine.start.files["journal"]?.isEmpty == false } }
            .eventually("the hosts settle") { $0.allSatisfy(\.machine.isSettled) }
            .check(seeds: 0..<20)
        // There is a warning if no host restarted after a write, or no request was answered.
        #expect(result.warnings == [])
    }

    @Test("the live host keeps the contract while each host restarts")
    func live() async throws {
        let group = HostGroup(hosts: 3)
        var hosts = try (1...3).map { try LiveHost<ContractProbe>(group.settings($0)) }
        var histories: [[ContractProbe]] = [[], [], []]
        for index in hosts.indices {
            for host in hosts { try await host.waitUntil("the host settles") { $0.isSettled } }
            try await withThrowingTaskGroup { tasks in
                for host in hosts {
                    for byte: UInt8 in 0..<10 {
                        tasks.addTask {
                            let response = try await host.request(byte, timeout: .seconds(60))
                            #expect(response == byte)
                        }
                    }
                }
                try await tasks.waitForAll()
            }
            histories[index].append(try await hosts[index].inspect { $0 })
            await hosts[index].stop()
            let id = NodeID(UInt32(index + 1))
            for other in hosts where other !== hosts[index] {
                try await other.waitUntil("the link goes down") { !$0.linked.contains(id) }
            }
            hosts[index] = try LiveHost(group.settings(index + 1))
        }
        for host in hosts { try await host.waitUntil("the host settles") { $0.isSettled } }
        for (host, earlier) in zip(hosts, histories) {
            let last = try await host.inspect { $0 }
            #expect(ContractProbe.violations(in: earlier + [last]) == [])
            #expect(last.durableJournal.count == 30)
            #expect(last.start.files.keys.sorted() == ["edited", "journal"])
            await host.stop()
        }
    }
}
