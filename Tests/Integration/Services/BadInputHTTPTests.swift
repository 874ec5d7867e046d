import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("bad input on the HTTP ports")
    struct BadInputHTTP {
        private static func get(_ fields: String, _ rest: String = "") -> String {
            "GET /health HTTP/1.1\r\nHost: x\r\n\(fields)\r\n\r\n\(rest)"
        }

        private static func post(_ fields: String, _ body: String = "") -> String {
            "POST /health HTTP/1.1\r\nHost: x\r\n\(fields)\r\n\r\n\(body)"
        }

        private static let smuggled = "GET /cluster HTTP/1.1\r\nHost: x\r\n\r\n"

        /// Each request, and the status of the single response that it must get.
        private static let requests: [(what: String, request: String, status: Int)] = [
            (
                "both lengths",
                post("Content-Length: 5\r\nTransfer-Encoding: chunked", "0\r\n\r\n" + smuggled), 400
            ),
            (
                "a space before the colon",
                post("Transfer-Encoding : chunked", "0\r\n\r\n" + smuggled), 400
            ),
            ("two lengths", post("Content-Length: 0\r\nContent-Length: 45", smuggled), 400),
            ("a list of lengths", post("Content-Length: 0, 45", smuggled), 400),
            ("a signed length", post("Content-Length: +5", "12345" + smuggled), 400),
            ("a length in hexadecimal", post("Content-Length: 0x5", "12345" + smuggled), 400),
            (
                "a length over 64 bits", post("Content-Length: 99999999999999999999999", smuggled),
                413
            ),
            (
                "chunked twice",
                post("Transfer-Encoding: chunked, chunked", "0\r\n\r\n" + smuggled),
                400
            ),
            (
                "chunked, then more",
                post("Transfer-Encoding: chunked, gzip", "0\r\n\r\n" + smuggled), 400
            ),
            (
                "an unknown coding",
                post("Transfer-Encoding: gzip, chunked", "0\r\n\r\n" + smuggled),
                501
            ),
            (
                "an invalid chunk size",
                post("Transfer-Encoding: chunked", "5x\r\n12345\r\n0\r\n\r\n" + smuggled), 400
            ),
            (
                "a chunk size over 64 bits",
                post("Transfer-Encoding: chunked", "FFFFFFFFFFFFFFFFF\r\n" + smuggled), 400
            ),
            (
                "a chunk longer than its size",
                post("Transfer-Encoding: chunked", "1\r\n12\r\n0\r\n\r\n" + smuggled), 400
            ),
            ("a folded field", get("X: a\r\n b\r\nConnection: close", smuggled), 400),
            ("a bare LF", "GET /health HTTP/1.1\nHost: x\n\n" + smuggled, 400),
            ("a bare LF in the fields", get("X: a\nTransfer-Encoding: chunked", smuggled), 400),
            ("a bare CR in a field", get("X: a\rb", smuggled), 400),
            ("a zero byte in a field", get("X: a\0b", smuggled), 400),
            ("a field without a name", get(": a", smuggled), 400),
            ("no host", "GET / HTTP/1.1\r\n\r\n" + smuggled, 400),
            ("two hosts", get("Host: y", smuggled), 400),
            ("a broken escape", "GET /%zz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 400),
            ("extra words in the request line", "GET / / HTTP/1.1 x\r\nHost: x\r\n\r\n", 400),
            ("no version", "GET /\r\n\r\n", 400),
            ("version 2", "GET / HTTP/2.0\r\nHost: x\r\n\r\n", 505),
            ("an unknown method", "BREW / HTTP/1.1\r\nHost: x\r\n\r\n", 501),
            ("an unknown expectation", get("Expect: miracles"), 417),
            ("a TLS hello", "\u{16}\u{3}\u{1}\u{2}\0\u{1}\0\u{1}\u{7F}\u{3}\u{3}\r\n\r\n", 400),
            ("a body over the limit", post("Content-Length: 2000000"), 413),
            ("chunks over the limit", post("Transfer-Encoding: chunked", "200000\r\n"), 413),
            (
                "a long target",
                "GET /" + String(repeating: "a", count: 25_000) + " HTTP/1.1\r\nHost: x\r\n\r\n",
                414
            ),
            ("a long field", get("X: " + String(repeating: "a", count: 33_000)), 431),
            ("many fields", get((0..<120).map { "X\($0): a" }.joined(separator: "\r\n")), 431),
            (
                "another method", "DELETE /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
                405
            ),
            (
                "a path traversal",
                "GET /../../etc/passwd HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 404
            ),
        ]

        @Test(
            "a bad request gets one response, and a request smuggled behind it is ignored"
        )
        func requests() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            for port in [node.ports.http, node.ports.xmlRPC] {
                for (what, request, status) in Self.requests {
                    let socket = try RawSocket(port: port)
                    socket.send(Array(request.utf8))
                    let bytes = try socket.receiveAll()
                    let text = String(decoding: bytes, as: UTF8.self)
                    #expect(HTTPAnswer(bytes)?.status == status, "\(what): \(text.prefix(300))")
                    #expect(statuses(in: text).count == 1, "\(what): \(text)")
                }
            }
            try node.expectService(in: room)
            #expect(node.errors == [])
        }

        /// The status codes of all responses in `text`.
        private func statuses(in text: String) -> [Int] {
            text.ranges(of: "HTTP/1.1 ").compactMap { Int(text[$0.upperBound...].prefix(3)) }
        }

        @Test("another site's page is refused, and a batch cannot change the membership")
        func crossOrigin() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let page = "Origin: http://elsewhere.example\r\n"
            #expect(try sendRequest("POST", node, "/cluster/create", "", page).status == 403)
            #expect(try sendRequest("POST", node, "/lock/a?owner=a", "", page).status == 403)
            #expect(try sendRequest("GET", node, "/health", "", page).status == 403)
            #expect(try sendRequest("GET", node, "/backup", "", page).status == 403)
            let removal = #"{"operations": [{"method": "DELETE", "path": "/members/node2"}]}"#
            let refused = try sendRequest("POST", node, "/batch", removal)
            #expect(refused.status == 400)
            #expect((refused.json["detail"] as? String)?.contains("one at a time") == true)
            // A request with an Idempotency-Key is a batch internally, but must still be allowed.
            try eventually("a membership request with an idempotency key succeeds") {
                try sendRequest("POST", node, "/members/node1/lead", "", "Idempotency-Key: a\r\n")
                    .status
                    == 202
            }
        }

        @Test("a browser cannot consume messages by GET, or use any route via DNS rebinding")
        func browsers() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let browser = "User-Agent: Mozilla/5.0 (X11)\r\nAccept-Language: en\r\n"
            #expect(try sendRequest("POST", node, "/queue/jobs", #"{"n": 1}"#).status < 300)
            #expect(try sendRequest("GET", node, "/queue/jobs?ack=auto", "", browser).status == 403)
            #expect(try sendRequest("GET", node, "/queue/jobs/stats", "", browser).status == 200)
            #expect(try sendRequest("POST", node, "/queue/jobs/receive", "", browser).status == 200)

            func status(_ request: String, _ host: String) throws -> Int {
                try HTTPAnswer.exchange(
                    node.ports.http,
                    "\(request) HTTP/1.1\r\nHost: \(host)\r\nAccept-Language: en\r\n"
                        + "Connection: close\r\nContent-Length: 0\r\n\r\n"
                ).status
            }
            #expect(try status("GET /backup", "evil.example:8000") == 403)
            #expect(try status("DELETE /members/node2", "evil.example:8000") == 403)
            #expect(try status("GET /cluster", "evil.example:8000") == 403)
            #expect(try status("GET /backup", "127.0.0.1:8000") == 200)
        }

        @Test("the WebSocket port refuses the same requests")
        func webSocketPort() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            // This port has no routes, so it does not check the target or the method.
            let others = ["a broken escape", "another method", "a path traversal"]
            for (what, request, status) in Self.requests where !others.contains(what) {
                let socket = try RawSocket(port: node.ports.webSocket)
                socket.send(Array(request.utf8))
                let answer = HTTPAnswer(try socket.receiveAll())
                #expect(answer?.status == status, "\(what)")
            }
            try node.expectService(in: try node.createRoom())
        }

        @Test("pipelined requests are answered in order")
        func pipelined() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let socket = try RawSocket(port: node.ports.http)
            let paths = ["/health", "/nothing", "/ready", "/"]
            let requests = paths.map { "GET \($0) HTTP/1.1\r\nHost: x\r\n\r\n" }.joined()
            let last = "GET /cluster HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
            socket.send(Array((requests + last).utf8))
            let text = String(decoding: try socket.receiveAll(), as: UTF8.self)
            #expect(statuses(in: text) == [200, 404, 200, 200, 200])
        }

        @Test("a flood of requests with unread responses takes bounded memory", .long)
        func flood() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let request = Array("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n".utf8)
            let burst = (0..<500).flatMap { _ in request }
            let before = node.process?.memory("VmRSS") ?? 0
            let socket = try RawSocket(port: node.ports.http, receiveBuffer: 4_096)
            var bursts = 0
            while bursts < 2_000, socket.send(burst, within: 2) { bursts += 1 }
            let grown = (node.process?.memory("VmHWM") ?? .max) - before
            print(
                "HTTP flood without reading: \(bursts * 500) requests taken, \(grown >> 20) MiB more"
            )
            #expect(grown < 100 << 20)
            try node.expectService(in: room)
        }

        @Test("large responses to pipelined requests are produced only as the client reads", .long)
        func largeResponses() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let value = String(repeating: "x", count: 1_000_000)
            let body = "{\"data\": \"\(value)\"}"
            let written = try HTTPAnswer.exchange(
                node.ports.http,
                "POST /cache/a HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: "
                    + "\(body.utf8.count)\r\n\r\n\(body)", within: 20)
            #expect(written.status == 200)
            let before = node.process?.memory("VmRSS") ?? 0
            let socket = try RawSocket(port: node.ports.http, receiveBuffer: 4_096)
            let request = "GET /cache/a HTTP/1.1\r\nHost: x\r\n"
            socket.send(
                Array(
                    (String(repeating: request + "\r\n", count: 99) + request
                        + "Connection: close\r\n\r\n").utf8))
            // The node answers other clients meanwhile.
            for _ in 0..<50 { _ = try HTTPAnswer.get(node.ports.http, "/health") }
            #expect((node.process?.memory("VmHWM") ?? .max) - before < 40 << 20)
            #expect(try socket.receiveAll().count > 100 * 1_000_000)
        }

        @Test("garbage on any port does not affect the node")
        func garbageEverywhere() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            var state: UInt64 = 0x9E37_79B9_7F4A_7C15
            for round in 0..<60 {
                let bytes = (0..<(1 << (round % 15))).map { _ -> UInt8 in
                    state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                    return UInt8(truncatingIfNeeded: state >> 56)
                }
                for port in node.ports.all {
                    let socket = try RawSocket(port: port)
                    socket.send(bytes)
                    if round % 3 == 0 {
                        socket.reset()
                    } else {
                        socket.endSending()
                        _ = try socket.receiveAll()
                    }
                }
            }
            #expect(node.isRunning)
            #expect(node.errors == [])
            try node.expectService(in: room)
        }
    }
}
