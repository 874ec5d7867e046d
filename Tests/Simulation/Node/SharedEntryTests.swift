import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Node: commands that share a log entry")
struct SharedEntryTests {
    private let job = ServiceMessage.queue("q", .send(NewMessage(Array("{}".utf8))))

    private func put(_ key: String) -> ServiceMessage {
        .cache(key, .put([0x31], ifVersion: nil, life: nil))
    }

    /// Delivers the commands to one node before its next tick, and returns how many commands each
    /// of the resulting entries has.
    private func entrySizes(
        _ commands: [ServiceMessage], atLeader: Bool = false, limit: Int = 64
    ) -> [Int] {
        var net = NodeNet.ready {
            $0.limits.commandsPerEntry = limit
        }
        let id = atLeader ? net.leader : net.followers[0]
        let client = net.connectClient(id)
        let first = net[id].raft.log.lastIndex.next
        for command in commands { net.step(id, .request(client, .service(command, request: nil))) }
        // No time passes: a command does not wait for others.
        net.tickDue()
        net.deliver()
        let answers = net.received(id, client).compactMap {
            if case .reply(.answered(let answer)) = $0 { answer.key } else { nil }
        }
        #expect(answers == commands.map(\.key))
        let entries = net[id].raft.log.slice(from: first, maximumBytes: .max)
        let sizes = entries.map { Command.all(in: $0.payload).count }
        #expect(net.marks.contains(.entryShared) == sizes.contains { $0 > 1 })
        return sizes
    }

    @Test("commands that arrive before a tick share an entry", arguments: [false, true])
    func shared(atLeader: Bool) {
        #expect(entrySizes([job, put("a"), job, put("a")], atLeader: atLeader) == [4])
        #expect(entrySizes([job], atLeader: atLeader) == [1])
    }

    @Test("an entry changes each lock once")
    func sameLock() {
        let releases = ["a", "b", "a", "c"].map { ServiceMessage.lock($0, .release(fence: nil)) }
        #expect(entrySizes(releases) == [2, 2])
    }

    @Test("a command that needs its own entry keeps its position")
    func order() {
        let text = "{\"a\":\"\(String(repeating: "a", count: 5_000))\"}"
        let large = ServiceMessage.queue("q", .send(NewMessage(Array(text.utf8))))
        #expect(entrySizes([job, job, .queue("q", .purge), job, large, job]) == [2, 1, 1, 1, 1])
    }

    @Test("an entry is bounded in commands and in grants")
    func bounds() {
        #expect(entrySizes(Array(repeating: job, count: 7), limit: 3) == [3, 3, 1])
        let receive = ServiceMessage.queue("q", .receive(ReceiveOptions()))
        #expect(entrySizes(Array(repeating: receive, count: 10)) == [8, 2])
    }

    @Test("a shared entry executes each command once, and ends at anything but a service command")
    func applying() {
        var driver = StateDriver()
        let session = driver.openNode()
        func entry(_ operations: (sequence: UInt64, Operation)...) -> [UInt8] {
            [Command.sharedFormat]
                + operations.flatMap {
                    Command(session: session, sequence: $0, acknowledgedBelow: 1, operation: $1)
                        .encoded()
                }
        }
        let send = Operation.service(job)
        driver.setClusterVersion(NodeConfiguration.newestVersion)
        var separate = driver
        let expected = [1, 2, 1].flatMap { separate.run(session, $0, send) }
        let payload = entry((1, send), (2, send), (1, send), (3, .openClientSession), (4, send))
        #expect(driver.apply(.command, payload) == expected)
        #expect(driver.apply(.command, Array(entry((5, send), (6, send)).dropLast())).count == 1)
    }
}
