import Foundation
import Glibc
import LiveCodecs
import LiveRoutes
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("images over HTTP (tus)")
    struct ImageHTTP {
        private func sendRequest(
            _ method: String, _ node: NodeProcess, _ target: String,
            _ fields: [String: String] = [:],
            _ body: [UInt8] = []
        ) throws -> HTTPAnswer {
            let socket = try RawSocket(port: node.ports.http)
            let lines = fields.map { "\($0.key): \($0.value)\r\n" }.joined()
            socket.send(
                Array(
                    ("\(method) \(target) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                        + "Tus-Resumable: 1.0.0\r\n\(lines)Content-Length: \(body.count)\r\n\r\n")
                        .utf8)
                    + body, within: 60)
            return try #require(HTTPAnswer(try socket.receiveAll(within: 60)))
        }

        private func field(_ name: String, _ answer: HTTPAnswer) -> String? {
            answer.head.split(separator: "\r\n").first {
                $0.lowercased().hasPrefix(name.lowercased() + ":")
            }.map { $0.drop { $0 != ":" }.dropFirst().trimmingCharacters(in: .whitespaces) }
        }

        /// Creates an upload as soon as the node serves images, and returns its path.
        private func startUpload(_ node: NodeProcess, _ length: Int) throws -> String {
            try eventually("images are served") {
                try sendRequest("GET", node, "/images").status == 200
            }
            let created = try sendRequest(
                "POST", node, "/images",
                ["Upload-Length": "\(length)", "Upload-Metadata": "filename Y2F0LnBuZw=="])
            #expect(created.status == 201, "\(created.head)")
            return try #require(field("Location", created))
        }

        private func append(
            _ node: NodeProcess, _ location: String, at offset: Int, _ bytes: [UInt8]
        ) throws -> HTTPAnswer {
            try sendRequest(
                "PATCH", node, location,
                [
                    "Upload-Offset": "\(offset)",
                    "Content-Type": "application/offset+octet-stream",
                ], bytes)
        }

        @Test(
            "an upload created at one node and sent through two others is stored and served by all")
        func upload() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let content = [0x89, 0x50, 0x4E, 0x47] + randomBytes(5_000_000)
            let location = try startUpload(nodes[0], content.count)
            let first = try append(nodes[1], location, at: 0, Array(content[..<2_000_000]))
            #expect(
                first.status == 204 && field("Upload-Offset", first) == "2000000", "\(first.head)")
            let wrong = try append(nodes[2], location, at: 5, [1])
            #expect(wrong.status == 409)
            #expect(
                field("Upload-Offset", try sendRequest("HEAD", nodes[0], location)) == "2000000")
            #expect(
                try sendRequest("GET", nodes[0], location).status == 404, "the upload is incomplete"
            )
            let rest = try append(nodes[2], location, at: 2_000_000, Array(content[2_000_000...]))
            #expect(rest.status == 204, "\(rest.head)")
            for node in nodes {
                let read = try sendRequest("GET", node, location)
                #expect(read.status == 200 && read.body == content)
                #expect(field("Content-Type", read) == "image/png")
            }
            let head = try sendRequest("HEAD", nodes[0], location)
            #expect(field("Content-Length", head) == "\(content.count)")
            let tag = try #require(field("ETag", head))
            let known = try sendRequest(
                "GET", nodes[0], location, ["If-None-Match": "\"a\", W/\(tag)"])
            #expect(known.status == 304 && known.body.isEmpty && field("ETag", known) == tag)
            let part = try sendRequest("GET", nodes[0], location, ["Range": "bytes=10-19"])
            #expect(part.status == 206 && part.body == Array(content[10..<20]))
            let tail = try sendRequest(
                "GET", nodes[0], location, ["Range": "bytes=10-\(UInt64.max)"])
            #expect(tail.status == 206 && tail.body == Array(content[10...]))
            for malformed in ["bytes=10-abc", "bytes=+5-9"] {
                let whole = try sendRequest("GET", nodes[0], location, ["Range": malformed])
                #expect(whole.status == 200 && whole.body == content)
            }
            let id = location.split(separator: "/").last ?? ""
            try eventually("each node has the file under its name") {
                nodes.allSatisfy {
                    contents(of: "\($0.dataDirectory)/images/\(id)_cat.png") == content
                }
            }
            let batch = #"{"operations": [{"method": "DELETE", "path": "\#(location)"}]}"#
            let removed = try sendRequest(
                "POST", nodes[1], "/batch", ["Content-Type": "application/json"],
                Array(batch.utf8))
            #expect((removed.json["answers"] as? [Any])?.count == 1, "\(removed.head)")
            #expect(try sendRequest("GET", nodes[0], location).status == 404)
        }

        @Test("method override, CORS, retries, versions and limits follow tus")
        func rules() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            let location = try startUpload(node, 10)
            // The override is for clients that cannot send PATCH. CORS lets a cross-origin page
            // read the response.
            let first = try sendRequest(
                "POST", node, location,
                [
                    "X-HTTP-Method-Override": "PATCH", "Upload-Offset": "0",
                    "Content-Type": "application/offset+octet-stream",
                ], Array("hello".utf8))
            #expect(first.status == 204 && field("Upload-Offset", first) == "5", "\(first.head)")
            #expect(field("Access-Control-Allow-Origin", first) == "*")
            #expect(field("Upload-Expires", first)?.hasSuffix(" GMT") == true)
            let last = try append(node, location, at: 5, Array("world".utf8))
            #expect(last.status == 204 && field("Upload-Expires", last) == nil)
            // The client missed the response and retries.
            #expect(try append(node, location, at: 10, []).status == 204)
            let options = try sendRequest("OPTIONS", node, "/images")
            #expect(options.status == 204 && field("Tus-Version", options) == "1.0.0")
            #expect(field("Access-Control-Allow-Methods", options)?.contains("PATCH") == true)
            #expect(
                try sendRequest("POST", node, "/images", ["Upload-Length": "99999999999999"]).status
                    == 413)
            let refused = try HTTPAnswer.exchange(
                node.ports.http,
                "GET \(location) HTTP/1.1\r\nHost: a\r\nTus-Resumable: 0.2\r\nConnection: close\r\n\r\n"
            )
            #expect(refused.status == 412 && field("Tus-Version", refused) == "1.0.0")
            // An image may be empty.
            #expect(try sendRequest("GET", node, try startUpload(node, 0)).body == [])
        }

        @Test(
            "the creation request may carry the first bytes, and is validated as tus requires",
            .long
        )
        func withCreation() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            _ = try startUpload(node, 1)
            let type = ["Content-Type": "application/offset+octet-stream"]
            func create(
                _ length: Int, _ body: [UInt8], _ fields: [String: String]
            ) throws -> HTTPAnswer {
                try sendRequest(
                    "POST", node, "/images/",
                    fields.merging(["Upload-Length": "\(length)"]) { $1 }, body)
            }
            let content = randomBytes(3_000_000)
            let complete = try create(content.count, content, type)
            #expect(
                complete.status == 201 && field("Upload-Offset", complete) == "3000000",
                "\(complete.head)")
            #expect(
                try sendRequest("GET", node, try #require(field("Location", complete))).body
                    == content)
            let part = try create(10, Array("hello".utf8), type)
            #expect(part.status == 201 && field("Upload-Offset", part) == "5")
            let location = try #require(field("Location", part)) + "/"
            #expect(try append(node, location, at: 5, Array("world".utf8)).status == 204)
            #expect(try sendRequest("GET", node, location).body == Array("helloworld".utf8))
            let empty = try create(10, [], type)
            #expect(empty.status == 201 && field("Upload-Offset", empty) == "0")

            let checksum = ["Upload-Checksum": "sha1 AAAAAAAAAAAAAAAAAAAAAAAAAAA="]
            #expect(try create(5, Array("hello".utf8), type.merging(checksum) { $1 }).status == 460)
            #expect(try create(4, Array("hello".utf8), type).status == 400)
            #expect(try create(5, Array("hello".utf8), ["Content-Type": "image/png"]).status == 415)
            let coded = type.merging(["Content-Encoding": "deflate"]) { $1 }
            #expect(try create(5, Array("hello".utf8), coded).status == 415)
            #expect(
                try create(5, Array("{}".utf8), ["Content-Type": "application/json"]).status == 201)
            let options = try sendRequest("OPTIONS", node, "/images/")
            #expect(field("Tus-Extension", options)?.contains("creation-with-upload") == true)
            #expect(
                field("Access-Control-Allow-Headers", options)?.contains("Authorization") == true)
        }

        @Test("an interrupted upload closes its connection and keeps the bytes received")
        func interrupted() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            let location = try startUpload(node, 1_000)
            let socket = try RawSocket(port: node.ports.http)
            let request =
                "PATCH \(location) HTTP/1.1\r\nHost: a\r\nUpload-Offset: 0\r\nContent-Length: 1000\r\n"
                + "Content-Type: application/offset+octet-stream\r\n\r\nhello"
            socket.send(Array(request.utf8))
            socket.endSending()
            #expect(try socket.receiveAll(within: 5) == [])
            // The upload makes progress even if the connection keeps breaking.
            try eventually("the received bytes are kept") {
                let next = try RawSocket(port: node.ports.http)
                next.send(Array(request.utf8))
                _ = next.receive(within: 0.1)
                next.close()
                return try field("Upload-Offset", sendRequest("HEAD", node, location)) == "5"
            }
        }

        @Test("a running node restores the readable name of an image", .long)
        func restoredLink() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let location = try startUpload(node, 5)
            let fields = [
                "Upload-Offset": "0", "Content-Type": "application/OFFSET+octet-stream;a=b",
            ]
            #expect(
                try sendRequest("PATCH", node, location, fields, Array("hello".utf8)).status == 204)
            let link = "\(node.dataDirectory)\(location)_cat.png"
            try eventually("the image has its readable name") { unlink(link) == 0 }
            try eventually("the name is back") {
                FileManager.default.contents(atPath: link) == Data("hello".utf8)
            }
            withExtendedLifetime(cluster) {}
        }

        @Test("unrelated files in the image directory are left alone", .long)
        func foreignFiles() throws {
            let cluster = try Cluster(3, starts: false)
            let files = cluster.nodes.map { "\($0.dataDirectory)/images/holiday_1.jpg" }
            for (node, file) in zip(cluster.nodes, files) {
                try FileManager.default.createDirectory(
                    atPath: "\(node.dataDirectory)/images", withIntermediateDirectories: true)
                try write([1, 2, 3], to: file)
            }
            try cluster.start()
            let node = cluster.nodes[0]
            let location = try startUpload(node, 5)
            #expect(try append(node, location, at: 0, Array("hello".utf8)).status == 204)
            // Copying a directory may turn the two hard links of an image into separate files.
            let copied = cluster.nodes[2]
            let id = try #require(location.split(separator: "/").last)
            let images = "\(copied.dataDirectory)/images"
            var readableName: String?
            try eventually("the image has its second name") {
                readableName = try FileManager.default.contentsOfDirectory(atPath: images).first {
                    $0.hasPrefix("\(id)_")
                }
                return readableName != nil
            }
            copied.kill()
            let second = "\(images)/\(try #require(readableName))"
            unlink(second)
            try write(Array("hello".utf8), to: second)
            try copied.startAndServe()
            try eventually("both names are one file again") {
                var (hidden, other) = (stat(), stat())
                return stat("\(images)/.\(id).image", &hidden) == 0 && stat(second, &other) == 0
                    && hidden.st_ino == other.st_ino
            }
            cluster.nodes[1].kill()
            #expect(try sendRequest("DELETE", node, location).status == 204)
            try cluster.nodes[1].startAndServe()
            try eventually("the removed image is gone everywhere") {
                try cluster.nodes.allSatisfy {
                    try FileManager.default.contentsOfDirectory(
                        atPath: "\($0.dataDirectory)/images"
                    )
                    .sorted() == [".cluster", "holiday_1.jpg"]
                }
            }
        }

        @Test("an upload continues without loss when the coordinator is killed", .long)
        func killed() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let content = randomBytes(12_000_000)
            let location = try startUpload(nodes[0], content.count)
            var offset = 0
            var attempts = 0
            while offset < content.count {
                attempts += 1
                if attempts == 4 { nodes[2].kill() }
                if attempts == 8 { try nodes[2].start() }
                let end = min(content.count, offset + 1_000_000)
                let answer = try append(
                    nodes[attempts % 2], location, at: offset, Array(content[offset..<end]))
                if answer.status == 204 {
                    offset = Int(field("Upload-Offset", answer) ?? "") ?? offset
                } else {
                    usleep(100_000)
                    let state = try sendRequest("HEAD", nodes[0], location)
                    offset = Int(field("Upload-Offset", state) ?? "") ?? offset
                }
                try #require(attempts < 200)
            }
            try nodes[2].waitUntilReady()
            try eventually("all nodes have it") {
                try nodes.allSatisfy { try sendRequest("GET", $0, location).body == content }
            }
        }
    }
}
