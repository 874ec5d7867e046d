import Foundation
import Glibc
import LiveCodecs
import LiveRoutes
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Operator workflows with `parley cluster`, `parley backup` and `parley restore`.
    @Suite("membership changes and backups", .long)
    struct ClusterChange {
        private func parley(
            _ arguments: String, at nodes: [NodeProcess] = [], exits code: Int32 = 0
        ) throws -> String {
            let list = nodes.map { " --node 127.0.0.1:\($0.ports.http)" }.joined()
            let (end, output) = try runToEnd(
                "/bin/sh", ["-c", "exec \(try program("parley")) \(arguments)\(list)"],
                ["PATH": "/usr/bin:/bin"], within: 120)
            #expect(end == .exited(code), "parley \(arguments): \(output)")
            return output
        }

        @Test("a node that lost its disk becomes a full member again, and no data is lost")
        func replaced() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            var messages = [try cluster.nodes[0].sendMessage("before", in: room)]
            let image = cluster.directory.path + "/image.png"
            try write(randomBytes(300_000), to: image)
            _ = try parley("images send-image \(image)", at: cluster.nodes)
            let node = try cluster.leader()
            let others = cluster.others(than: node)
            node.kill()
            try FileManager.default.removeItem(atPath: node.dataDirectory)
            try node.start()
            func waitForNewcomer(_ name: String) throws {
                try eventually("\(name) asks to join\n\(cluster.logTails)") {
                    others[0].status?["newcomers"] as? [String] == [name]
                }
            }
            let lost = node.name + ".2"
            try waitForNewcomer(lost)
            // The new disk fails as well, before the node has received any data.
            node.kill()
            let body = #"{"replaces":"\#(node.name)"}"#
            #expect(try sendRequest("PUT", others[0], "/members/\(lost)", body).status == 202)
            try eventually("\(lost) is a learner\n\(cluster.logTails)") {
                others[0].status?["learners"] as? [String] == [lost]
            }
            try FileManager.default.removeItem(atPath: node.dataDirectory)
            try node.start()
            try waitForNewcomer(node.name + ".3")
            #expect(try HTTPAnswer.get(node.ports.http, "/ready").status == 503)
            #expect(try HTTPAnswer.get(node.ports.http, "/backup", retries: false).status == 503)
            messages.append(try others[0].sendMessage("meanwhile", in: room))
            #expect(
                try parley("cluster replace \(node.name)", at: [node], exits: 1)
                    .contains("no member answers"))
            // The command tries the new node first, which knows of no pending join requests.
            _ = try parley("cluster replace \(node.name)", at: [node] + others)
            // The command waits until the image is copied, so it is safe to replace the next disk.
            let files = try FileManager.default.contentsOfDirectory(
                atPath: node.dataDirectory + "/images")
            #expect(files.contains { $0.hasSuffix(".image") })
            #expect(
                try parley("cluster replace \(node.name)", at: others, exits: 1)
                    .contains("is already a member"))
            let report = try parley("cluster status --json", at: others)
            #expect(try JSONSerialization.jsonObject(with: Data(report.utf8)) is [Any])
            try node.waitUntilReady()
            #expect(try node.history(of: room, through: 2) == messages)
            // Now the node is a voter: the cluster works without one of the others.
            others[1].kill()
            messages.append(try node.sendMessage("after", in: room))
            #expect(try others[0].history(of: room, through: 3) == messages)
        }

        @Test("a cluster grows from three nodes to five and shrinks back under a mixed load")
        func growAndShrink() throws {
            let cluster = try Cluster()
            let new = cluster.newNodes(2)
            let ports = (cluster.nodes + new).map(\.ports)
            defer { for node in new { node.kill() } }
            let output = cluster.directory.path + "/check"
            let load = try ChildProcess(
                try program("parley-bench"),
                ["check", "--seconds", "300"]
                    + ports.flatMap { ["--url", "ws://127.0.0.1:\($0.webSocket)"] }
                    + ["--http", ports.map { "127.0.0.1:\($0.http)" }.joined(separator: ",")],
                environment: [:], output: output)
            for node in new {
                try node.start()
                try eventually("\(node.name) asks to join\n\(cluster.logTails)") {
                    cluster.nodes[0].status?["newcomers"] as? [String] == [node.name]
                }
                _ = try parley("cluster add \(node.name)", at: cluster.nodes)
                try node.waitUntilReady()
            }
            for node in cluster.nodes.prefix(2) {
                // The command contacts only the node being removed, and discovers the others
                // through it.
                _ = try parley("cluster remove \(node.name)", at: [node])
                #expect(try node.waitForExit() == .exited(2))
                #expect(node.logged("was removed from the cluster"))
            }
            #expect(new[0].status?["members"] as? [String] == ["node3", "node4", "node5"])
            _ = try parley("cluster transfer node5", at: new)
            #expect(new[1].isLeader)
            load.signal(SIGINT)
            let end = try load.waitForExit(within: 90)
            let log = String(decoding: contents(of: output), as: UTF8.self)
            #expect(end == .exited(0), "\(log)\n\(cluster.logTails)")
        }

        @Test("a backup of a running cluster restores all data into a new cluster")
        func backup() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let room = try nodes[0].createRoom()
            let messages = try (1...20).map { try nodes[0].sendMessage("message \($0)", in: room) }
            _ = try parley("cache set color blue", at: nodes)
            let image = cluster.directory.path + "/image.png"
            try write([0x89, 0x50, 0x4E, 0x47] + randomBytes(300_000), to: image)
            _ = try parley("images send-image \(image)", at: nodes)
            try write([], to: image + ".empty")
            _ = try parley("images send-image \(image).empty", at: nodes)
            let file = cluster.directory.path + "/backup"
            #expect(try parley("backup \(file)", at: nodes).contains("2 images"))
            #expect(
                try parley("backup \(cluster.directory.path)", at: nodes, exits: 1)
                    .contains("is not a regular file"))
            _ = try parley("cache set color red", at: nodes)
            // A node without a majority may have stale state, so it refuses to make a backup.
            for node in [nodes[0], nodes[2]] { node.kill() }
            try eventually("a node without a majority refuses a backup") {
                try HTTPAnswer.get(nodes[1].ports.http, "/backup", retries: false).status == 503
            }
            cluster.killAll()

            let path = cluster.directory.path + "/new"
            // A restore that fails after copying the images removes them, so that a retry can
            // succeed.
            try write(Array(contents(of: file).dropLast()), to: file + ".cut")
            let (failed, reason) = try runToEnd(
                try program("parley"), ["restore", file + ".cut", "--data-dir", path])
            #expect(failed == .exited(1) && reason.contains("is incomplete"), "\(reason)")
            _ = try parley("restore \(file) --data-dir \(path)")
            let node = NodeProcess(1, in: cluster.directory.path)
            node.environment["DATA_DIR"] = path
            try node.startAndServe()
            defer { node.kill() }
            // The predecessor's client shows messages only if their sequence numbers start at 1.
            let legacyClient = try node.join(room, as: "guide")
            #expect(try legacyClient.wait(for: "new_message").number("sequence_number") == 1)
            legacyClient.close()
            #expect(try node.history(of: room, through: 20) == messages)
            // A sequence number from before the restore belongs to an earlier epoch.
            let returning = try node.connect()
            let before: [String: Any] = [
                "room_id": room, "username": "back", "since": 20, "epoch": 0,
            ]
            let joined = try returning.request("join_room", before, for: "join_room_success")
            #expect(joined.number("history_from") == 1 && joined.number("epoch") > 0)
            returning.close()
            #expect(try parley("cache get color", at: [node]) == "blue\n")
            let list = try parley("images list", at: [node])
            let line = list.split(separator: "\n").first {
                $0.contains("image.png") && !$0.contains("empty")
            }
            let id = try #require(line?.split(separator: " ").first)
            _ = try parley("images get-image \(id) \(image).2", at: [node])
            #expect(contents(of: image) == contents(of: image + ".2"))
            #expect(node.status?["members"] as? [String] == ["node1"])

            // All members of a new cluster can be restored from the same backup.
            let three = try Cluster(3, starts: false)
            for member in three.nodes {
                _ = try parley(
                    "restore \(file) --data-dir \(member.dataDirectory) --node \(member.name) "
                        + "--members node1,node2,node3")
            }
            try three.start()
            #expect(try parley("cache get color", at: three.nodes) == "blue\n")
            #expect(try three.nodes[2].history(of: room, through: 20) == messages)

            // Without a backup, a member's data directory can be the source of a restore.
            let rest = cluster.directory.path + "/rest"
            // Its images may be on another file system, as /dev/shm usually is.
            let shared = "/dev/shm/parley-images-\(getpid())"
            defer { try? FileManager.default.removeItem(atPath: shared) }
            try FileManager.default.copyItem(
                atPath: nodes[1].dataDirectory + "/images", toPath: shared)
            _ = try parley(
                "restore \(nodes[1].dataDirectory) --data-dir \(rest) --images-from \(shared)")
            node.kill()
            node.environment["DATA_DIR"] = rest
            try node.startAndServe()
            #expect(try parley("cache get color", at: [node]) == "red\n")
            #expect(try node.history(of: room, through: 20) == messages)
            _ = try parley("images get-image \(id) \(image).3", at: [node])
            #expect(contents(of: image) == contents(of: image + ".3"))
        }

        @Test("parley backup accepts a response of several gigabytes")
        func longBackup() throws {
            let port = FreePorts.take(1)[0]
            let listener = try FreePorts.listen(on: port)
            defer { close(listener) }
            let output = TemporaryDirectory()
            let process = try ChildProcess(
                try program("parley"),
                [
                    "backup", output.path + "/file", "--node", "127.0.0.1:\(port)", "--timeout",
                    "1ms",
                ],
                environment: [:], output: output.path + "/said")
            let head = Array("HTTP/1.1 200 OK\r\nContent-Length: 9000000000\r\n\r\n".utf8)
            var request = [UInt8](repeating: 0, count: 4_096)
            // The command may retry.
            while !process.hasExited {
                var entry = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
                guard poll(&entry, 1, 100) == 1 else { continue }
                let client = accept(listener, nil, nil)
                _ = read(client, &request, request.count)
                _ = Glibc.write(client, head, head.count)
                close(client)
            }
            #expect(try process.waitForExit() == .exited(3))
            let text = String(decoding: contents(of: output.path + "/said"), as: UTF8.self)
            #expect(text.contains("the connection ended inside a response"), "\(text)")
        }
    }
}
