import Foundation
import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import LiveServer

extension Live {
    @Suite("the flight recorder")
    struct RecorderLive {
        /// The output of `parley-sim replay --recording`, and its exit status.
        private func replay(
            _ path: String, _ arguments: [String] = [], in cluster: Cluster
        ) throws -> (end: ProcessEnd, text: String) {
            try runToEnd(
                try program("parley-sim"), ["replay", "--recording", path] + arguments, within: 120)
        }

        private func recorded(_ count: Int, limit: String? = nil) throws -> Cluster {
            let cluster = try Cluster(count, starts: false)
            for node in cluster.nodes {
                node.environment["RECORD"] = recordings(of: node, in: cluster)
                node.environment["RECORD_LIMIT"] = limit
            }
            return cluster
        }

        private func recordings(of node: NodeProcess, in cluster: Cluster) -> String {
            "\(cluster.directory.path)/recordings of \(node.name)"
        }

        @Test(
            "recordings of three nodes replay to their final digest, across kill -9 of the leader under load",
            .long
        )
        func leaderKilled() throws {
            let cluster = try recorded(3)
            try cluster.start()
            let room = try cluster.nodes[0].createRoom()
            let leader = try cluster.leader()
            let senders = cluster.nodes.indices.map {
                RoomClient("sender \($0)", room, nodes: cluster.nodes, at: $0, window: 16)
            }
            for sender in senders {
                sender.queue = (1...1_500).map { "\(sender.name): message \($0)" }
            }
            try RoomClient.run(senders, within: 60) {
                senders.allSatisfy { $0.acknowledged.count >= 300 }
            }
            leader.kill()
            try RoomClient.run(senders, within: 60) {
                senders.allSatisfy { $0.acknowledged.count >= 900 }
            }
            try leader.startAndServe()
            try RoomClient.run(senders, within: 120) {
                senders.allSatisfy { $0.isDone && $0.lastSequence == 4_500 }
            }
            #expect(senders.flatMap(\.faults) == [])
            try cluster.waitUntilEqual()
            // The last blocks reach the files within milliseconds. Wait until the state has
            // settled.
            var digest = ""
            try eventually("the state has settled") {
                digest = cluster.nodes[0].status?["state_digest"] as? String ?? ""
                usleep(300_000)
                return cluster.nodes.allSatisfy { $0.status?["state_digest"] as? String == digest }
            }
            cluster.killAll()
            for node in cluster.nodes {
                let (end, text) = try replay(recordings(of: node, in: cluster), in: cluster)
                let count = node === leader ? 2 : 1
                #expect(end == .exited(0), "\(text)")
                #expect(text.components(separatedBy: "  MATCH: ").count == count + 1, "\(text)")
                // The replayed state must match the digest that the node reported, not only the
                // recording.
                #expect(text.contains(", state \(digest)"), "\(digest) is not in \(text)")
            }
        }

        @Test("a stopped node's recording is complete, and --until replays to any event")
        func stopped() throws {
            let cluster = try recorded(1)
            try cluster.start()
            let node = cluster.nodes[0]
            let room = try cluster.nodes[0].createRoom()
            try node.expectService(in: room)
            #expect(try node.terminate() == .exited(0))
            let directory = recordings(of: node, in: cluster)
            let (end, text) = try replay(directory, in: cluster)
            #expect(end == .exited(0) && text.contains("MATCH"), "\(text)")
            #expect(text.contains("ends:     the node was stopped"))
            #expect(text.contains("halted:   drained"))
            let file =
                directory + "/" + (try #require(names(in: directory, prefix: "node1-").first))
            let early = try replay(file, ["--until", "10", "--trace", "-"], in: cluster)
            #expect(early.end == .exited(0) && early.text.contains("replayed: 10 events"))
            #expect(early.text.contains(" persisted "))
            #expect(early.text.contains("halted:   no") && !early.text.contains("MATCH"))
            // Flip one bit in the file.
            var bytes = contents(of: file)
            bytes[bytes.count / 2] ^= 4
            try write(bytes, to: file)
            let damaged = try replay(file, in: cluster)
            #expect(
                damaged.end == .exited(1) && damaged.text.contains("DAMAGED"), "\(damaged.text)")
            #expect(try replay("/nowhere", in: cluster).end == .exited(2))
        }

        @Test("a process that traps still writes its last block")
        func trapped() throws {
            let cluster = try recorded(1)
            try cluster.start()
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let sent = try node.sendMessage("the last words", in: room)
            #expect(sent.sequence == 1)
            node.process?.signal(SIGILL)
            #expect(try node.waitForExit() == .killed(SIGILL))
            let directory = recordings(of: node, in: cluster)
            let (end, text) = try replay(directory, ["--trace", "-"], in: cluster)
            #expect(end == .exited(0) && text.contains("MATCH"), "\(text)")
            #expect(text.contains("the last words"), "\(text)")
        }

        @Test("a recording stops at its size limit, and the node keeps serving", .long)
        func full() throws {
            let cluster = try recorded(1, limit: "1M")
            try cluster.start()
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let sender = RoomClient("sender", room, nodes: [node], window: 16)
            sender.queue = (1...600).map { "\($0) " + String(repeating: "x", count: 4_000) }
            try RoomClient.run([sender], within: 60) { sender.isDone }
            try node.waitForLog("recording stopped: it is full")
            try node.expectService(in: room)
            let directory = recordings(of: node, in: cluster)
            let size = names(in: directory, prefix: "node1-").reduce(0) {
                $0 + contents(of: "\(directory)/\($1)").count
            }
            #expect(size <= 1 << 20)
            let (end, text) = try replay(directory, in: cluster)
            #expect(end == .exited(0) && text.contains("MATCH"), "\(text)")
            #expect(text.contains("ends:     the recording was full"))
            #expect(node.errors == [])
        }

        @Test(
            "a node that cannot write its recording runs without it", .long,
            arguments: ["", "/below"])
        func unwritable(below: String) throws {
            let cluster = try Cluster(1, starts: false)
            let file = cluster.directory.path + "/file"
            try write([1], to: file)
            cluster.nodes[0].environment["RECORD"] = file + below
            try cluster.start()
            #expect(cluster.nodes[0].logged("not recording: RECORD=\(file)"))
            try cluster.nodes[0].expectService(in: try cluster.nodes[0].createRoom())
        }

        @Test(
            "the oldest recordings are deleted first and as a whole, and those of other nodes are kept"
        )
        func rotation() throws {
            let directory = TemporaryDirectory()
            func files(_ node: UInt32, _ limit: Int) throws -> RecordingFiles {
                try RecordingFiles(
                    directory: directory.path, node: NodeID(node), id: 1, limit: limit,
                    partLimit: 1_000)
            }
            let block = [UInt8](repeating: 0, count: 400)
            #expect(try files(2, 1_000).append(block) == .written)
            for _ in 0..<2 {
                let old = try files(1, 10_000)
                for _ in 0..<4 { #expect(old.append(block) == .written) }
            }
            let new = try files(1, 4_000)
            #expect(new.append(block) == .written)
            #expect(
                names(in: directory.path, prefix: "node") == [
                    "node1-000001-0001.rec", "node1-000001-0002.rec", "node1-000002-0001.rec",
                    "node1-000002-0002.rec", "node1-000003-0001.rec", "node2-000001-0001.rec",
                ])
            #expect(new.append(block) == .written)
            #expect(
                names(in: directory.path, prefix: "node1") == [
                    "node1-000002-0001.rec", "node1-000002-0002.rec", "node1-000003-0001.rec",
                ])
            var written = 2
            while new.append(block) == .written { written += 1 }
            #expect(written == 9)
            #expect(new.append(block) == .failed("the recording is closed"))
            #expect(
                names(in: directory.path, prefix: "node1") == [
                    "node1-000003-0001.rec", "node1-000003-0002.rec", "node1-000003-0003.rec",
                ])
            for _ in 0..<12 { _ = try files(1, 100_000) }
            #expect(
                names(in: directory.path, prefix: "node1-").count == RecordingFiles.maxRecordings)
            #expect(names(in: directory.path, prefix: "node2-").count == 1)
        }
    }
}
