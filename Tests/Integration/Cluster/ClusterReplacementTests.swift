import Foundation
import Glibc
import LiveCodecs
import LiveRoutes
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Members are removed and disks replaced while clients have unfinished uploads.
    @Suite("membership changes during paused uploads", .long)
    struct ClusterReplacement {
        /// An upload whose first half is stored on a majority.
        private struct Upload {
            let location: String
            let content: [UInt8]
            var half: Int { content.count / 2 }
        }

        private func parley(
            _ arguments: String, at nodes: [NodeProcess], exits code: Int32 = 0
        ) throws -> String {
            let list = nodes.map { " --node 127.0.0.1:\($0.ports.http)" }.joined()
            let (end, output) = try runToEnd(
                "/bin/sh", ["-c", "exec \(try program("parley")) \(arguments)\(list)"],
                ["PATH": "/usr/bin:/bin"], within: 180)
            #expect(end == .exited(code), "parley \(arguments): \(output)")
            return output
        }

        private func send(
            _ method: String, _ location: String, _ fields: String, _ body: [UInt8] = [],
            to node: NodeProcess
        ) throws -> HTTPAnswer {
            let socket = try RawSocket(port: node.ports.http)
            let head =
                "\(method) \(location) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                + "Tus-Resumable: 1.0.0\r\n\(fields)Content-Length: \(body.count)\r\n\r\n"
            socket.send(Array(head.utf8) + body, within: 60)
            return try #require(HTTPAnswer(try socket.receiveAll(within: 60)))
        }

        private func append(
            _ bytes: ArraySlice<UInt8>, to location: String, at node: NodeProcess
        ) throws -> Int {
            let fields =
                "Upload-Offset: \(bytes.startIndex)\r\n"
                + "Content-Type: application/offset+octet-stream\r\n"
            return try send("PATCH", location, fields, Array(bytes), to: node).status
        }

        /// Creates an upload and sends its first half.
        private func startUpload(at node: NodeProcess) throws -> Upload {
            let content = randomBytes(200_000)
            var created: HTTPAnswer?
            try eventually("images are served") {
                created = try send(
                    "POST", "/images", "Upload-Length: \(content.count)\r\n", to: node)
                return created?.status == 201
            }
            let line = try #require(
                created?.head.split(separator: "\r\n").first { $0.hasPrefix("Location: ") })
            let upload = Upload(location: String(line.dropFirst(10)), content: content)
            #expect(try append(content[..<upload.half], to: upload.location, at: node) == 204)
            return upload
        }

        private func finish(_ upload: Upload, at node: NodeProcess) throws {
            let status = try append(upload.content[upload.half...], to: upload.location, at: node)
            #expect(status == 204, "\(upload.location) does not resume at \(node.name)")
            #expect(try HTTPAnswer.get(node.ports.http, upload.location).body == upload.content)
        }

        private func replaceDisk(of node: NodeProcess) throws {
            node.kill()
            try FileManager.default.removeItem(atPath: node.dataDirectory)
            try node.start()
        }

        @Test("five paused uploads can be resumed after a member is removed")
        func memberRemoved() throws {
            let cluster = try Cluster()
            let uploads = try (0..<5).map { try startUpload(at: cluster.nodes[$0 % 3]) }
            let list = try HTTPAnswer.get(cluster.nodes[0].ports.http, "/images?unfinished=true")
            #expect((list.json["uploads"] as? [Any])?.count == 5)
            _ = try parley("cluster remove node2", at: cluster.nodes)
            for upload in uploads { try finish(upload, at: cluster.nodes[2]) }
        }

        @Test("a disk is lost while another member is being removed, and both changes complete")
        func lostMeanwhile() throws {
            let cluster = try Cluster()
            let leader = try cluster.leader()
            let (leaver, lost) = (cluster.others(than: leader)[0], cluster.others(than: leader)[1])
            // This node cannot copy the upload, which blocks the removal. After it, the loss of a disk
            // would leave one of two members.
            try FileManager.default.removeItem(atPath: lost.dataDirectory + "/images")
            try write([], to: lost.dataDirectory + "/images")
            let upload = try startUpload(at: leader)
            try eventually("the removal waits\n\(cluster.logTails)") {
                _ = try send("DELETE", "/members/\(leaver.name)", "", to: leader)
                return cluster.nodes.contains { $0.status?["change_waits"] is String }
            }
            try replaceDisk(of: lost)
            _ = try parley("cluster replace \(lost.name)", at: [leader, leaver])
            try eventually("\(leaver.name) has left\n\(cluster.logTails)") {
                (leader.status?["members"] as? [String])?.contains(leaver.name) == false
            }
            try finish(upload, at: lost)
        }

        @Test(
            "all disks are replaced in turn under load, each as soon as the previous command returns"
        )
        func allDisksReplaced() throws {
            let cluster = try Cluster()
            let output = cluster.directory.path + "/check"
            let load = try ChildProcess(
                try program("parley-bench"),
                ["check", "--seconds", "300"]
                    + cluster.nodes.flatMap { ["--url", "ws://127.0.0.1:\($0.ports.webSocket)"] }
                    + [
                        "--http",
                        cluster.nodes.map { "127.0.0.1:\($0.ports.http)" }.joined(separator: ","),
                    ],
                environment: [:], output: output)
            var uploads = try (0..<6).map { try startUpload(at: cluster.nodes[$0 % 3]) }
            for node in cluster.nodes {
                try replaceDisk(of: node)
                _ = try parley("cluster replace \(node.name)", at: cluster.others(than: node))
                try finish(uploads.removeFirst(), at: node)
            }
            for (upload, node) in zip(uploads, cluster.nodes) { try finish(upload, at: node) }
            load.signal(SIGINT)
            let end = try load.waitForExit(within: 90)
            let log = String(decoding: contents(of: output), as: UTF8.self)
            #expect(end == .exited(0), "\(log)\n\(cluster.logTails)")
        }
    }
}
