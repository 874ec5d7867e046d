import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("services over HTTP")
    struct ServiceHTTP {
        private func put(
            _ node: NodeProcess, _ key: String, _ body: String, _ fields: String = ""
        ) throws -> HTTPAnswer {
            try HTTPAnswer.exchange(
                node.ports.http,
                "PUT /registers/\(key) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\(fields)"
                    + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)")
        }

        @Test("a register is written through one node, and read through the others")
        func registers() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            #expect(try HTTPAnswer.get(nodes[0].ports.http, "/registers/color").status == 404)

            let written = try put(nodes[0], "color", #"{"value":"red"}"#)
            #expect(written.status == 200 && written.head.contains(#"ETag: "1""#))
            for node in nodes {
                let read = try HTTPAnswer.get(node.ports.http, "/registers/color")
                #expect(read.json["value"] as? String == "red")
                #expect(read.json["version"] as? Int == 1)
            }

            let value = #"{"value":"blue"}"#
            #expect(try put(nodes[1], "color", value, "If-Match: \"7\"\r\n").status == 412)
            #expect(try put(nodes[1], "color", value, "If-None-Match: *\r\n").status == 412)
            #expect(try put(nodes[1], "color", value, "If-Match: \"1\"\r\n").status == 200)
            let read = try HTTPAnswer.get(nodes[2].ports.http, "/registers/color")
            #expect(read.json["value"] as? String == "blue")

            #expect(try put(nodes[0], "color", "blue").status == 400)
            #expect(try put(nodes[0], "color", value, "If-Match: 1\r\n").status == 400)
        }

        @Test("pipelined requests in one segment are answered in order")
        func pipelined() throws {
            let cluster = try Cluster(1)
            let body = #"{"value":"a"}"#
            let head = " /registers/k HTTP/1.1\r\nHost: localhost\r\n"
            let write = "PUT\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
            let socket = try RawSocket(port: cluster.nodes[0].ports.http)
            socket.send(Array((write + write + "GET\(head)Connection: close\r\n\r\n").utf8))
            let text = String(decoding: try socket.receiveAll(), as: UTF8.self)
            let tags = text.split(separator: "\r\n").filter { $0.hasPrefix("ETag") }
            #expect(tags == [#"ETag: "1""#, #"ETag: "2""#, #"ETag: "2""#])
        }

        @Test("without a majority the response is 503 with Retry-After", .long)
        func unavailable() throws {
            let cluster = try Cluster()
            let node = cluster.nodes[0]
            for other in cluster.others(than: node) { other.kill() }
            let answer = try HTTPAnswer.get(node.ports.http, "/registers/color", retries: false)
            #expect(answer.status == 503 && answer.head.contains("Retry-After: 1"))
        }
    }
}
