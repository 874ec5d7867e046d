import Glibc
import LiveCodecs
import LiveRoutes
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// The scenarios in the predecessor's manual: all nodes are up, one is killed, one is
    /// partitioned.
    @Suite("images from the predecessor's clients, with node failures")
    struct ImageClients {
        private func send(_ path: String, to cluster: Cluster) throws -> String {
            try runToEnd(
                "/usr/bin/python3",
                [peerPrograms + "image_client.py", Cluster.key, path]
                    + cluster.nodes.map { "127.0.0.1:\($0.ports.tcp)" },
                ["PYTHONUTF8": "1"], within: 60
            ).text
        }

        /// The number of nodes that have the image on disk, under a name with this suffix.
        private func holders(_ image: [UInt8], _ nodes: [NodeProcess], _ suffix: String) -> Int {
            nodes.count { node in
                let directory = node.dataDirectory + "/images"
                return names(in: directory, prefix: "").contains {
                    $0.hasSuffix(suffix) && contents(of: "\(directory)/\($0)") == image
                }
            }
        }

        @Test(
            "a framed upload is stored on all nodes, and fails over when the coordinator dies"
        )
        func frames() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let path = cluster.directory.path + "/image"
            let images = (0..<2).map {
                [0x89, 0x50, 0x4E, 0x47] + [UInt8](repeating: UInt8($0), count: 300_000)
            }
            for (round, image) in images.enumerated() {
                try write(image, to: path)
                try eventually("node \(3 - round) coordinates") {
                    nodes[0].status?["coordinator"] as? String == "node\(3 - round)"
                }
                let output = try send(path, to: cluster)
                #expect(output.contains("✓ SUCCESS"), "\(output)\n\(cluster.logTails)")
                #expect(output.contains("Leader: \(3 - round)"))
                #expect(output.contains("to leader (node \(3 - round))"))
                try eventually("all running nodes have the image") {
                    holders(image, nodes, ".png") == cluster.running.count
                }
                nodes[2].kill()
            }
            try nodes[2].start()
            try nodes[2].waitUntilReady()
            try eventually("node 3 has the role and the second image") {
                nodes[0].status?["coordinator"] as? String == "node3"
                    && images.allSatisfy { holders($0, [nodes[2]], ".png") == 1 }
            }
        }

        @Test(
            "garbage, a partial frame and a wrong key are refused and logged, and the port keeps serving",
            .long
        )
        func invalidFrames() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            for bytes in [[0, 0, 1, 0] + randomBytes(256), [0xFF, 0xFF] + randomBytes(100)] {
                let socket = try RawSocket(port: node.ports.tcp)
                socket.send(bytes)
                #expect(try socket.receiveAll(within: 15).isEmpty)
                // Only the first warning is logged, and that of another thread could overtake it.
                try node.waitForLog("it has another ENCRYPTION_KEY")
            }
            let idle = try RawSocket(port: node.ports.tcp)
            idle.send([0, 0])
            #expect(try idle.receiveAll(within: 30).isEmpty, "a partial frame times out")
            try node.waitForLog("nothing came for 10 s")
            let http = try RawSocket(port: node.ports.tcp)
            http.send(Array("GET /ready HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".utf8))
            #expect(HTTPAnswer(try http.receiveAll(within: 10))?.status == 200)
        }

        @Test("a client that keeps sending requests and never reads takes little memory", .long)
        func neverReads() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let query = UploadFrames.sealed(Array("\"QueryLeader\"".utf8), with: .none)
            let burst = (0..<1_000).flatMap { _ in query }
            let socket = try RawSocket(port: node.ports.tcp, receiveBuffer: 4_096)
            #expect(socket.send(burst))
            let before = try #require(node.process?.memory("VmHWM"))
            // The responses add up to about 28 MB.
            for _ in 0..<400 { #expect(socket.send(burst)) }
            let after = try #require(node.process?.memory("VmHWM"))
            #expect(after - before < 12 << 20, "\(before), then \(after) bytes")
        }

        @Test(
            "a node partitioned by iptables accepts no uploads, and has all images after it rejoins",
            .long
        )
        func partition() throws {
            let programs = try program("parley-node").split(separator: "/").dropLast()
            let (end, output) = try runToEnd(
                "/bin/bash", [package + "/scripts/faults/partition"],
                [
                    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                    "PROGRAMS": programs.map { "/\($0)" }.joined(),
                ], within: 180)
            if end == .exited(77) { print(output) } else { #expect(end == .exited(0), "\(output)") }
        }
    }
}
