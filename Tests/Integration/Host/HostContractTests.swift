import ParleyLiveHost
import Testing

/// Runs `ContractProbe` on each kind of host, and judges it by the same rules.
@Suite("the contract of HostMachine")
struct HostContractTests {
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
