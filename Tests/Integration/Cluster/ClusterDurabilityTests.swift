import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("data directories")
    struct ClusterDurability {
        /// One node with a room and some messages, stopped by `kill -9`.
        private func stoppedNode(messages: Int = 20) throws -> (
            Cluster, room: String, messages: [RoomMessage]
        ) {
            let cluster = try Cluster(1)
            let room = try cluster.nodes[0].createRoom()
            let sender = RoomClient("sender", room, nodes: cluster.nodes, window: 1)
            sender.queue = (1...messages).map { "message \($0)" }
            try RoomClient.run([sender], within: 60) {
                sender.isDone && sender.lastSequence == messages
            }
            cluster.killAll()
            return (cluster, room, sender.received)
        }

        /// The node must exit with 1 and log one error, which contains all of these words.
        private func expectRefusal(_ node: NodeProcess, _ words: String...) throws {
            #expect(try node.waitForExit() == .exited(1))
            let errors = node.errors
            #expect(errors.count == 1, "one line, not \(errors)")
            for word in words {
                #expect(errors.first?.contains(word) == true, "'\(word)' is not in \(errors)")
            }
        }

        private func lastSegment(_ node: NodeProcess) throws -> String {
            let segments = names(in: node.dataDirectory, prefix: "log-")
            return node.dataDirectory + "/" + (try #require(segments.last))
        }

        /// The length of a segment without its fill, all of whose bytes have the highest bit set.
        private func writtenLength(_ segment: String) -> Int {
            (contents(of: segment).lastIndex { $0 < 0x80 } ?? 0) + 1
        }

        @Test("the fill of a killed node's log is no damage")
        func fill() throws {
            let (cluster, room, messages) = try stoppedNode()
            let node = cluster.nodes[0]
            let log = try lastSegment(node)
            try node.startAndServe()
            try eventually("the log is filled, after a measurement of the disk") {
                _ = try sendRequest("POST", node, "/cache/key", #"{"data": 1}"#)
                return contents(of: log).count > writtenLength(log) + 100_000
            }
            cluster.killAll()
            try node.startAndServe()
            #expect(try node.history(of: room, through: messages.count) == messages)
            #expect(!node.logged("the end of the log is damaged"))
        }

        @Test(
            "a torn tail is truncated, and no acknowledged message is lost",
            arguments: [1, 40, 5_000])
        func tornTail(bytes: Int) throws {
            let (cluster, room, messages) = try stoppedNode()
            let node = cluster.nodes[0]
            let log = try lastSegment(node)
            let garbage = (0..<bytes).map { UInt8(truncatingIfNeeded: $0 &* 167 &+ 91) }
            try write(garbage, to: log, at: min(writtenLength(log) + 64, contents(of: log).count))
            try node.startAndServe()
            #expect(node.logged("the end of the log is damaged and is cut"))
            #expect(try node.history(of: room, through: messages.count) == messages)
            try node.expectService(in: room)
        }

        @Test("a log that is corrupt in its synced part is refused and left unchanged")
        func damagedLog() throws {
            let (cluster, room, messages) = try stoppedNode()
            let node = cluster.nodes[0]
            let log = try lastSegment(node)
            let good = contents(of: log)
            var bad = good
            bad[writtenLength(log) / 2] ^= 0x40
            try write(bad, to: log)
            for _ in 1...2 {
                try node.start()
                try expectRefusal(node, node.dataDirectory, "log-", "is corrupt at byte")
                #expect(contents(of: log) == bad)
            }
            // With the original bytes the node works again.
            try write(good, to: log)
            try node.startAndServe()
            #expect(try node.history(of: room, through: messages.count) == messages)
        }

        @Test("a corrupt or missing identity file is refused")
        func damagedIdentity() throws {
            let (cluster, _, _) = try stoppedNode(messages: 1)
            let node = cluster.nodes[0]
            let path = node.dataDirectory + "/identity"
            var identity = contents(of: path)
            identity[20] ^= 1
            try write(identity, to: path)
            try node.start()
            try expectRefusal(node, "identity is corrupt")
            unlink(path)
            try node.start()
            try expectRefusal(node, "identity", "missing")
        }

        @Test("a corrupt snapshot is refused, not treated as absent", .long)
        func damagedSnapshot() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let payload = String(repeating: "😀", count: 4_900)
            let sender = RoomClient("sender", room, nodes: [node], window: 32)
            sender.queue = (1...1_800).map { "message \($0) \(payload)" }
            try RoomClient.run([sender], within: 120) { sender.isDone }
            try node.waitForLog("snapshot taken")
            var saved: String?
            try eventually("the snapshot is durable") {
                saved = names(in: node.dataDirectory, prefix: "snapshot-").last {
                    !$0.hasSuffix(".tmp")
                }
                return saved != nil
            }
            cluster.killAll()
            // First with intact files: the snapshot and the log after it contain all messages.
            try node.startAndServe()
            #expect(try node.history(of: room, through: sender.lastSequence) == sender.received)
            cluster.killAll()
            let path = node.dataDirectory + "/" + (try #require(saved))
            var bytes = contents(of: path)
            bytes[bytes.count / 2] ^= 1
            try write(bytes, to: path)
            try node.start()
            try expectRefusal(node, "snapshot-", "is corrupt at byte", "a chunk is damaged")
        }

        @Test("a second process on a directory is refused, and the error names the first")
        func twoProcesses() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let second = NodeProcess(1, in: cluster.directory.path + "/..")
            second.environment["DATA_DIR"] = node.dataDirectory
            second.environment["LOG_FILE"] = cluster.directory.path + "/second.log"
            try second.start()
            #expect(try second.waitForExit() == .exited(1))
            let log = String(
                decoding: contents(of: cluster.directory.path + "/second.log"), as: UTF8.self)
            #expect(log.contains("\(node.dataDirectory) is in use by process \(node.process!.id)"))
            try node.expectService(in: room)
            // A killed process leaves no lock behind.
            node.kill()
            try node.startAndServe()
        }

        @Test("the error names a directory that cannot be created or read")
        func unusableDirectory() throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            let file = cluster.directory.path + "/file"
            try write([1], to: file)
            for path in [file, file + "/below"] {
                node.environment["DATA_DIR"] = path
                try node.start()
                try expectRefusal(node, "data directory \(path)", "cannot be", "Not a directory")
            }
        }

        @Test("another node's directory is refused")
        func foreignDirectory() throws {
            let (cluster, _, _) = try stoppedNode(messages: 1)
            let node = cluster.nodes[0]
            node.environment["NODE_ID"] = "node2"
            try node.start()
            try expectRefusal(node, node.dataDirectory, "belongs to node1")
        }

        @Test(
            "the error names a port in use",
            arguments: ["WEBSOCKET_PORT", "XMLRPC_PORT", "PORT", "BIND"])
        func portInUse(variable: String) throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            let taken = FreePorts.take(1)[0]
            let listener = try FreePorts.listen(on: taken)
            defer { close(listener) }
            node.environment[variable] = variable == "BIND" ? "127.0.0.1:\(taken)" : "\(taken)"
            try node.start()
            try expectRefusal(node, "port \(taken)", "in use")
        }
    }
}
