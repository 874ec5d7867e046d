import LiveCodecs
import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

/// A token that allows everything, unless `write` is narrower.
private func token(_ user: String, write: String = "*", seconds: Int64 = 600) throws -> String {
    AccessKeys.token(
        issuer: "web", user: user, read: [], write: [write].compactMap { Scope($0) },
        expires: WallTime(milliseconds: WallTime.now.milliseconds + seconds * 1_000),
        cluster: try EncryptionKey(hex: Cluster.key))
}

private func bearer(_ token: String) -> String { "Authorization: Bearer \(token)\r\n" }

/// A node with `ACCESS=closed` and the minimum `CLIENT_MEMORY`.
private func closedNode(threads: Int = 1, openFiles: Int? = nil) throws -> Cluster {
    let cluster = try Cluster(1, starts: false)
    let settings = [
        "CLUSTER_KEY": Cluster.key, "ACCESS": "closed", "CLIENT_MEMORY": "16M",
        "THREADS": "\(threads)",
        // The WebSockets of these tests answer no ping while the test is busy with other clients.
        "PING_INTERVAL": "3600",
    ]
    cluster.nodes[0].environment.merge(settings) { $1 }
    cluster.nodes[0].openFiles = openFiles
    try cluster.start()
    return cluster
}

extension RawSocket {
    /// Connects and sends the head of a request.
    fileprivate convenience init(_ node: NodeProcess, _ line: String, _ fields: String) throws {
        try self.init(port: node.ports.http)
        send(Array("\(line) HTTP/1.1\r\nHost: localhost\r\n\(fields)\r\n".utf8))
    }

    /// The next response, which must fit in one read.
    fileprivate func answer() throws -> HTTPAnswer {
        guard case .bytes(let bytes) = receive(within: 20), let answer = HTTPAnswer(bytes) else {
            throw LiveFailure("no response")
        }
        return answer
    }
}

extension ChatSocket {
    fileprivate func authenticate(_ token: String) throws {
        _ = try request("authenticate", ["token": token], for: "authenticated")
    }
}

extension Live {
    @Suite("one client cannot exhaust the memory or the connections of others", .long)
    struct ClientMemory {
        @Test("a caller with too many unfinished requests is disconnected", arguments: [1, 3])
        func unfinished(threads: Int) throws {
            let cluster = try closedNode(threads: threads)
            let node = cluster.nodes[0]
            let body = Array(#"{"data":"\#(String(repeating: "x", count: 900_000))"}"#.utf8)
            let length = "Content-Length: \(body.count)\r\n"
            // This is the oldest and largest connection, but its caller holds less in total.
            let modest = try RawSocket(node, "POST /cache/b", bearer(token("ben")) + length)
            modest.send(body.dropLast())
            let greedy = try (0..<60).map { _ in
                let socket = try RawSocket(node, "POST /cache/a", bearer(token("ann")) + length)
                socket.send(Array(body.prefix(500_000)))
                return socket
            }
            try node.waitForLog("pool=client_memory caller=web/ann")
            modest.send(body.suffix(1))
            #expect(try modest.answer().status == 200)
            #expect(!node.logged("caller=web/ben"))
            withExtendedLifetime(greedy) {}
        }

        @Test("a caller with too many unread responses is disconnected", arguments: [1, 3])
        func unread(threads: Int) throws {
            let cluster = try closedNode(threads: threads)
            let node = cluster.nodes[0]
            let (ann, ben) = (try token("ann"), try token("ben"))
            let modest = try node.connect()
            try modest.authenticate(ben)
            // The values differ, so the responses cannot be shared, and the socket buffers hold
            // only part of them.
            let greedy = try (0..<30).map { number in
                let value = #"{"data":"\#(number)\#(String(repeating: "x", count: 900_000))"}"#
                #expect(
                    try sendRequest("POST", node, "/cache/\(number)", value, bearer(ben)).status
                        == 200)
                let request = "GET /cache/\(number) HTTP/1.1\r\nHost: a\r\n\(bearer(ann))\r\n"
                let socket = try RawSocket(port: node.ports.http, receiveBuffer: 4_096)
                socket.send(Array(String(repeating: request, count: 8).utf8))
                return socket
            }
            try node.waitForLog("pool=client_memory caller=web/ann")
            #expect(try sendRequest("GET", node, "/cache/0", "", bearer(ben)).body.count > 900_000)
            _ = try modest.request("list_rooms", for: "rooms_list")
            withExtendedLifetime(greedy) {}
        }

        @Test(
            "neither anonymous clients nor one caller can take all descriptors",
            arguments: [true, false])
        func descriptors(hasToken: Bool) throws {
            let cluster = try closedNode(openFiles: 200)
            let node = cluster.nodes[0]
            let modest = try node.connect()
            try modest.authenticate(token("ben"))
            let field = hasToken ? bearer(try token("ann")) : ""
            let idleSockets = try (0..<220).map { _ in
                let socket = try RawSocket(node, "GET /health", field)
                #expect(try socket.answer().status == 200)
                return socket
            }
            try node.waitForLog("pool=connections caller=\(hasToken ? "web/ann" : "\"no token\"")")
            try node.connect().authenticate(token("eve"))
            _ = try modest.request("list_rooms", for: "rooms_list")
            withExtendedLifetime(idleSockets) {}
        }

        @Test("many stalled downloads take little memory and do not block others")
        func downloads() throws {
            let cluster = try closedNode()
            let node = cluster.nodes[0]
            let (ann, ben) = (bearer(try token("ann")), bearer(try token("ben")))
            let image = String(repeating: "i", count: 2 << 20)
            let created = try HTTPAnswer.exchange(
                node.ports.http,
                "POST /images HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\(ben)"
                    + "Content-Type: application/offset+octet-stream\r\nTus-Resumable: 1.0.0\r\n"
                    + "Upload-Length: \(2 << 20)\r\nContent-Length: \(2 << 20)\r\n\r\n\(image)")
            let path = try #require(created.field("Location"))
            let before = try #require(node.process?.memory("VmHWM"))
            let greedy = try (0..<300).map {
                try RawSocket(node, "GET \(path)", ann + "Range: bytes=\($0)-\r\n")
            }
            #expect(try sendRequest("GET", node, path, "", ben).body == Array(image.utf8))
            // Wait until each download has started or has been closed.
            for socket in greedy { _ = socket.receive(within: 20) }
            #expect(try #require(node.process?.memory("VmHWM")) - before < 80 << 20)
        }

        @Test("the token is checked before a long body is read")
        func heads() throws {
            let cluster = try closedNode()
            let node = cluster.nodes[0]
            let expect = "Content-Length: 50000\r\nExpect: 100-continue\r\n"
            let heads = [
                ("POST /queue/q", expect), ("POST /batch", "Transfer-Encoding: chunked\r\n"),
                ("GET /health", "Content-Length: 50000\r\n"),
                ("PUT /cache/a", bearer(try token("ann", seconds: -600)) + expect),
            ]
            for (line, fields) in heads {
                let origin = "Origin: https://app.example\r\n"
                let refusal = try RawSocket(node, line, origin + fields).answer()
                #expect(refusal.status == 401, "\(line)")
                #expect(refusal.field("Access-Control-Allow-Origin") == "*", "\(line)")
            }
            let accepted = try RawSocket(node, "POST /queue/q", bearer(token("ann")) + expect)
            #expect(try accepted.answer().status == 100)
        }

        @Test("a WebSocket is limited to few and small messages until it authenticates")
        func anonymous() throws {
            let cluster = try closedNode()
            let node = cluster.nodes[0]
            let long = [UInt8](repeating: 0x61, count: 300_000)
            let (chatty, oversized, authenticated) = (
                try node.connect(), try node.connect(), try node.connect()
            )
            for _ in 0..<100 { chatty.send("ping") }
            _ = try chatty.waitForClose()
            #expect(chatty.inbox.count == EdgeLimits().maximumAnonymousMessages)
            oversized.send(text: long)
            #expect(try oversized.waitForClose() == 1009)
            authenticated.send("authenticate", ["token": try token("ann")])
            for _ in 0..<100 { authenticated.send("ping") }
            authenticated.send(text: long)
            #expect(try authenticated.wait(for: "error").text("message") == "Invalid JSON format")
        }
    }

    @Suite("HTTP errors follow RFC 6750 and CORS")
    struct BearerErrors {
        @Test("the challenge names the error, and responses to a query token are marked private")
        func challenges() throws {
            let cluster = try closedNode()
            let node = cluster.nodes[0]
            func challenge(_ field: String) throws -> String? {
                try sendRequest("POST", node, "/lock/a", "", field).field("WWW-Authenticate")
            }
            let scheme = #"Bearer realm="parley""#
            #expect(try challenge("") == scheme)
            // Even a 16 KiB token reaches the verifier.
            for text in ["a.b.c", String(repeating: "a", count: 16 << 10)] {
                #expect(try challenge(bearer(text)) == scheme + #", error="invalid_token""#)
            }
            let narrow = bearer(try token("ann", write: "lock:b"))
            #expect(try challenge(narrow) == scheme + #", error="insufficient_scope""#)
            let valid = try token("ann")
            #expect(try challenge(bearer(valid)) == nil)
            let cached = "Cache-Control: private"
            #expect(
                try sendRequest("GET", node, "/metrics?access_token=\(valid)").head.contains(cached)
            )
            #expect(
                try !sendRequest("GET", node, "/metrics", "", bearer(valid)).head.contains(cached))
        }

        @Test("parser errors have the same CORS headers as successful responses")
        func refusals() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let long = String(repeating: "a", count: 33_000)
            let faults = [
                ("", "Content-Length: 9000000\r\n", 413), ("", "X: \(long)\r\n", 431),
                // One loopback segment, or the node may refuse it before its Origin has arrived.
                ("?\(long.prefix(25_000))", "", 414), ("", "Expect: more\r\n", 417),
            ]
            let routes: [(String, String, String?)] = [
                ("/queue/q", "http://localhost:3000", "*"), ("/images", "http://localhost", "*"),
                ("/queue/q", "http://evil.example", nil), ("/images", "http://evil.example", nil),
            ]
            for (query, field, status) in faults {
                for (path, origin, allowed) in routes {
                    let refusal = try RawSocket(
                        node, "POST " + path + query, field + "Origin: \(origin)\r\n"
                    ).answer()
                    #expect(refusal.status == status)
                    #expect(
                        refusal.field("Access-Control-Allow-Origin") == allowed,
                        "\(status) for \(origin) at \(path)")
                }
            }
            let preflight = "Origin: http://localhost\r\nAccess-Control-Request-Method: POST\r\n"
            for path in ["/images", "/images/x", "/queue/q"] {
                let allowed = try sendRequest("OPTIONS", node, path, "", preflight)
                #expect(allowed.field("Access-Control-Allow-Headers") == "Authorization, *")
            }
        }
    }
}
