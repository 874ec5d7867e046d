import Foundation
import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("misconfigured and misbehaving members")
    struct ClusterMembership {
        @Test("after the first start, the log defines the membership even if PEERS differs")
        func changedPeers() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[2]
            try node.terminate()
            node.environment["PEERS"] = Cluster.peers(
                cluster.nodes.map(\.ports) + [NodeProcess.Ports()])
            try node.startAndServe()
            #expect(node.status?["members"] as? [String] == ["node1", "node2", "node3"])
            try cluster.waitUntilEqual()
        }

        @Test("without a list, a new node2 exits, and an existing single node2 serves")
        func withoutList() throws {
            let directory = TemporaryDirectory()
            let node = NodeProcess(2, in: directory.path)
            defer { node.kill() }
            try node.start()
            #expect(try node.waitForExit() == .exited(2))
            #expect(node.logged("set PEERS to all members"))
            node.environment["PEERS"] = "2=127.0.0.1:\(node.ports.tcp)"
            try node.startAndServe()
            node.kill()
            node.environment["PEERS"] = nil
            try node.startAndServe()
        }

        @Test("members that list only their peers reconnect after a link times out", .long)
        func cutLinks() throws {
            let cluster = try Cluster(starts: false)
            for node in cluster.nodes {
                node.environment["PEERS"] = nil
                node.environment["PEER_NODES"] = cluster.others(than: node).map {
                    "\($0.name):http://127.0.0.1:\($0.ports.xmlRPC)"
                }.joined(separator: ",")
            }
            try cluster.start()
            // The others drop the link to an unresponsive node after four seconds.
            let node = cluster.nodes[2]
            node.process?.signal(SIGSTOP)
            for other in cluster.nodes.prefix(2) { try other.waitForLog("nothing was heard for") }
            node.process?.signal(SIGCONT)
            try eventually("\(node.name) is linked to both others\n\(cluster.logTails)") {
                cluster.nodes.allSatisfy { ($0.status?["connected"] as? [String])?.count == 2 }
            }
        }

        @Test(
            "new nodes with existing images request to join, even when they start together", .long)
        func oldImages() throws {
            let cluster = try Cluster()
            let new = cluster.newNodes(2)
            defer { for node in new { node.kill() } }
            for node in new {
                try addImage(node, cluster)
                try node.start()
            }
            try eventually("both ask to join\n\(new.map(\.logTail).joined(separator: "\n"))") {
                cluster.nodes[0].status?["newcomers"] as? [String] == ["node4", "node5"]
            }
        }

        @Test(
            "nodes that have all lost their data do not bootstrap a cluster that would delete their images"
        )
        func lostData() throws {
            let cluster = try Cluster(starts: false)
            var images: [String] = []
            for node in cluster.nodes {
                images.append(try addImage(node, cluster))
                try node.start()
            }
            try eventually("a node logs the reason\n\(cluster.logTails)") {
                cluster.nodes.contains { $0.logged("has images of an earlier cluster") }
            }
            #expect(cluster.nodes.allSatisfy { !$0.logged("the cluster has begun") })
            #expect(images.allSatisfy { contents(of: $0) == [1] })
        }

        /// Puts an image file into a `SHARED_DIR` outside the node's data directory, and returns
        /// its path.
        @discardableResult
        private func addImage(_ node: NodeProcess, _ cluster: Cluster) throws -> String {
            let directory = "\(cluster.directory.path)/images-\(node.name)"
            mkdir(directory, 0o750)
            node.environment["SHARED_DIR"] = directory
            try write([1], to: directory + "/.a.image")
            return directory + "/.a.image"
        }

        @Test("empty nodes with different member lists do not bootstrap a cluster, and log why")
        func differentLists() throws {
            let cluster = try Cluster(3, starts: false)
            let nodes = cluster.nodes
            nodes[2].environment["PEERS"] = Cluster.peers(
                nodes.map(\.ports) + [NodeProcess.Ports()])
            for node in nodes { try node.start() }
            for node in nodes.prefix(2) {
                try node.waitForLog("it was configured with other members")
            }
            for node in nodes { #expect(!node.logged("the cluster has begun")) }
            #expect(try HTTPAnswer.get(nodes[0].ports.http, "/ready").status == 503)
        }

        @Test("a member with the wrong key is refused on both sides, and the others keep serving")
        func wrongKey() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let node = cluster.nodes[1]
            node.kill()
            node.environment["ENCRYPTION_KEY"] = String(repeating: "a5", count: 32)
            try node.start()
            // Node 1 dials node 2, and node 2 dials node 3, so this covers both sides of a link.
            for member in cluster.nodes { try member.waitForLog("has another CLUSTER_KEY") }
            #expect(node.isRunning)
            #expect(!node.output.contains("a5a5"))
            try cluster.nodes[0].sendMessage("without node2", in: room)
            try cluster.nodes[2].expectService(in: room)
            #expect(try HTTPAnswer.get(node.ports.http, "/ready").status == 503)
            node.kill()
            node.environment["ENCRYPTION_KEY"] = Cluster.key
            try node.startAndServe()
            try cluster.waitUntilEqual()
        }

        @Test("a peer that sends garbage only loses its connection")
        func garbagePeer() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let term = cluster.nodes[0].statusValue("term")
            let payloads: [[UInt8]] = [
                Array("GET / HTTP/1.1\r\nHost: x\r\n\r\n".utf8),
                (0..<4_096).map { UInt8(truncatingIfNeeded: $0 &* 197 &+ 13) },
                [UInt8](repeating: 0xFF, count: 70_000),
                [UInt8](repeating: 0, count: 70_000),
                [0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xFC, 0x03, 0x03],
            ]
            for node in cluster.nodes {
                for payload in payloads {
                    let socket = try RawSocket(port: node.ports.tcp)
                    socket.send(payload)
                    socket.endSending()
                    _ = try socket.receiveAll()
                }
                for port in [node.ports.tcp, node.ports.http, node.ports.xmlRPC] {
                    let upgrade =
                        "GET / HTTP/1.1\r\nHost: x\r\n"
                        + "Connection: Upgrade\r\nUpgrade: parley-peer\r\n\r\n"
                    let socket = try RawSocket(port: port)
                    socket.send(Array(upgrade.utf8) + payloads[1])
                    socket.endSending()
                    _ = try socket.receiveAll()
                }
                #expect(node.logged("does not speak Parley's peer protocol"))
            }
            // More idle connections than a node accepts at a time.
            var silent: [RawSocket] = []
            for _ in 0..<200 { silent.append(try RawSocket(port: cluster.nodes[0].ports.tcp)) }
            for node in cluster.nodes { try node.expectService(in: room) }
            silent.removeAll()
            #expect(cluster.running.count == 3)
            #expect(
                cluster.nodes[0].statusValue("term") == term, "garbage must not cause an election")
        }

        @Test("idle unauthenticated connections do not keep a member from reconnecting")
        func idleConnectionsDoNotBlockMembers() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            node.kill()
            var silent: [RawSocket] = []
            for _ in 0..<100 { silent.append(try RawSocket(port: cluster.nodes[2].ports.tcp)) }
            try node.startAndServe()
            try cluster.waitUntilEqual()
            try eventually("\(node.name) is linked to both others\n\(cluster.logTails)") {
                (node.status?["connected"] as? [String])?.sorted() == ["node2", "node3"]
            }
        }

        @Test(
            "a member with a full disk stays up, restarts, and catches up once there is space",
            .long
        )
        func diskFull() throws {
            let cluster = try Cluster(3, starts: false)
            let node = cluster.nodes[2]
            let small = SmallDisk(megabytes: 8)
            guard small.isMounted else {
                print("skipping the full disk test: cannot mount a tmpfs")
                return
            }
            node.environment["DATA_DIR"] = small.path + "/data"
            try cluster.start()
            try cluster.waitUntilSettled()
            let room = try cluster.nodes[0].createRoom()
            func waitUntilNotReady(because reason: String) throws {
                var body = ""
                try eventually("/ready of \(node.name) says '\(reason)' instead of \(body)") {
                    small.fill()
                    let answer = try? HTTPAnswer.get(node.ports.http, "/ready")
                    body = String(decoding: answer?.body ?? [], as: UTF8.self)
                    return body.contains(reason)
                }
            }
            try waitUntilNotReady(because: "is full")
            let payload = String(repeating: "😀", count: 4_900)
            let sender = RoomClient(
                "sender", room, nodes: Array(cluster.nodes.prefix(2)), window: 8)
            sender.queue = (1...60).map { "message \($0) \(payload)" }
            try RoomClient.run([sender], within: 60) { sender.isDone && sender.lastSequence == 60 }
            #expect(sender.faults == [])
            try waitUntilNotReady(because: "used up")
            #expect(try HTTPAnswer.get(node.ports.http, "/health").status == 200)
            #expect(node.errors.allSatisfy { $0.contains("disk full: ") }, "\(node.errors)")
            #expect(node.errors.first?.contains(node.dataDirectory) == true)
            try cluster.nodes[0].sendMessage("without node3", in: room)

            node.kill()
            try node.start()
            try waitUntilNotReady(because: "is full")

            try small.grow(megabytes: 128)
            try node.waitUntilReady()
            try cluster.waitUntilEqual()
            #expect(
                try node.history(of: room, through: 61).dropLast() == sender.received.prefix(60))
            node.kill()
        }
    }
}

/// A small tmpfs that a test can fill without affecting other tests.
final class SmallDisk {
    private let directory = TemporaryDirectory()
    private(set) var isMounted = false
    var path: String { directory.path + "/disk" }

    init(megabytes: Int) {
        mkdir(path, 0o700)
        isMounted = mount("tmpfs", path, "tmpfs", 0, "size=\(megabytes)m") == 0
        if isMounted { ProcessGuard.shared.addMount(path) }
    }

    /// Takes all free space, as another program would.
    func fill() {
        let file = open(path + "/foreign", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        let block = [UInt8](repeating: 0, count: 64 << 10)
        while write(file, block, block.count) > 0 {}
        close(file)
    }

    func grow(megabytes: Int) throws {
        guard mount("tmpfs", path, "tmpfs", UInt(MS_REMOUNT), "size=\(megabytes)m") == 0 else {
            throw LiveFailure("cannot resize the tmpfs: \(errno)")
        }
    }

    deinit { if isMounted { umount2(path, Int32(MNT_DETACH)) } }
}
