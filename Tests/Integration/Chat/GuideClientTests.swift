import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// `peers/guide_client.py` sends every request in docs/reference/WebSocket.md and checks each field of the answers.
    @Suite("a Python client of the predecessor's chat protocol")
    struct GuideClient {
        private func runClient(_ arguments: [String], at nodes: [NodeProcess]) throws {
            let (end, output) = try runToEnd(
                "/usr/bin/python3",
                [peerPrograms + "guide_client.py"] + arguments
                    + nodes.map { "ws://127.0.0.1:\($0.ports.webSocket)" },
                ["PYTHONUTF8": "1"], within: 120)
            let logs = nodes.map(\.logTail).joined(separator: "\n")
            #expect(end == .exited(0), "\(output)\n\(logs)")
            #expect(output == "all is well\n")
        }

        @Test("every request is answered as documented", arguments: [1, 3])
        func cluster(nodes: Int) throws {
            let cluster = try Cluster(nodes)
            try runClient(["cluster"], at: cluster.nodes)
            for node in cluster.nodes { #expect(node.errors == []) }
        }

        @Test(
            "three federated nodes share their rooms, and two continue when the third dies", .long)
        func federation() throws {
            let directory = TemporaryDirectory()
            let nodes = (1...3).map { NodeProcess($0, in: directory.path) }
            for node in nodes {
                node.environment["FEDERATION_PEERS"] = nodes.filter { $0 !== node }.map {
                    "\($0.name):http://127.0.0.1:\($0.ports.xmlRPC)"
                }.joined(separator: ",")
                node.environment["HEARTBEAT_INTERVAL"] = "1"
                node.environment["HEARTBEAT_TIMEOUT"] = "1"
                try node.start()
            }
            defer { for node in nodes { node.kill() } }
            for node in nodes { try node.waitUntilReady() }
            let third = try #require(nodes[2].process?.id)
            try runClient(["federation", "\(third)"], at: nodes)
            #expect(try nodes[2].waitForExit() == .killed(SIGKILL))
            for node in nodes.dropLast() { #expect(node.errors == []) }
        }
    }
}
