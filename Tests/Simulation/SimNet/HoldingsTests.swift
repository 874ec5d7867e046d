import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("What a node holds")
struct HoldingsTests {
    @Test("reflection finds the tables that hold a request, and nothing in a new node")
    func holdings() throws {
        var net = NodeNet.ready(3)
        let leader = net.leader
        let client = net.connectClient(leader)
        net.step(leader, .request(client, write("k", [0x31], as: nil)))
        let names = Holdings.of(net[leader]).map(\.name)
        #expect(names.contains("node.base.requests.commands"))
        #expect(names.contains("node.base.requests.bytes"))
        let new = try Node(net[leader].configuration, durable: DurableState(), now: .zero)
        #expect(Holdings.of(new).isEmpty)
    }
}
