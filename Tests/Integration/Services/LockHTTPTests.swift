import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("locks over HTTP")
    struct LockHTTP {
        private func sendRequest(
            _ method: String, _ node: NodeProcess, _ target: String
        ) throws -> HTTPAnswer {
            try HTTPAnswer.exchange(node.ports.http, request(method, target), within: 40)
        }

        private func request(_ method: String, _ target: String) -> String {
            "\(method) \(target) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        }

        private func text(_ node: NodeProcess, _ path: String) throws -> String {
            String(decoding: try HTTPAnswer.get(node.ports.http, path).body, as: UTF8.self)
        }

        private func status(_ node: NodeProcess, _ name: String) throws -> String? {
            try HTTPAnswer.get(node.ports.http, "/lock/\(name)").json["status"] as? String
        }

        @Test("a lock is acquired, inspected and released, each at a different node")
        func basicUsage() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let acquired = try sendRequest("POST", nodes[0], "/lock/test-lock?lock_type=exclusive")
            #expect(acquired.status == 200)
            #expect(acquired.json["status"] as? String == "lock acquired")
            // The default lease of 60 s, minus the response time.
            let remaining = Double("\(acquired.json["expires_in"] ?? "")") ?? 0
            #expect(remaining > 50 && remaining <= 60)
            #expect(try status(nodes[1], "test-lock") == "held")
            let refused = try sendRequest(
                "POST", nodes[2], "/lock/test-lock?lock_type=shared&owner=bob")
            #expect(refused.status == 423 && refused.json["owners"] as? [String] == ["anonymous"])
            #expect(refused.json["status"] as? Int == 423)
            #expect(try sendRequest("DELETE", nodes[2], "/lock/test-lock").status == 200)
            #expect(try status(nodes[0], "test-lock") == "available")
            #expect(try sendRequest("DELETE", nodes[0], "/lock/test-lock").status == 404)
            #expect(try sendRequest("POST", nodes[0], "/lock/a?lock_type=mine").status == 400)
            #expect(try sendRequest("POST", nodes[0], "/lock/a?ttl=0").status == 400)
            #expect(try sendRequest("POST", nodes[0], "/lock/").status == 404)
            #expect(try sendRequest("PATCH", nodes[0], "/lock/a").status == 405)
        }

        @Test("a waiter gets the lock when it is released, unless it has disconnected")
        func waiting() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let first = try sendRequest("POST", nodes[0], "/lock/a?owner=ann")
            let fence = first.json["fence"] as? Int ?? 0
            var waiters: [RawSocket] = []
            for owner in ["bob", "cat"] {
                let socket = try RawSocket(port: nodes[1].ports.http)
                socket.send(Array(request("POST", "/lock/a?wait=30&owner=\(owner)").utf8))
                waiters.append(socket)
                try eventually("\(owner) waits") {
                    try text(nodes[2], "/locks").contains(owner)
                }
            }
            waiters[0].close()
            try eventually("bob has gone") {
                try !text(nodes[2], "/lock/a").contains("bob")
            }
            let released = try sendRequest("DELETE", nodes[2], "/lock/a?token=\(fence)")
            #expect(released.json["granted_to"] as? [String] == ["cat"])
            let answer = String(decoding: try waiters[1].receiveAll(), as: UTF8.self)
            #expect(answer.hasPrefix("HTTP/1.1 200") && answer.contains(#""owner":"cat""#))
            #expect(try sendRequest("DELETE", nodes[0], "/lock/a?token=\(fence)").status == 409)
        }

        @Test("a lock granted to a disconnected client is released, even if it did not ask to wait")
        func disconnectedClient() throws {
            let cluster = try Cluster()
            let leader = try cluster.leader()
            let others = cluster.others(than: leader)
            for node in others { node.process?.signal(SIGSTOP) }
            let socket = try RawSocket(port: leader.ports.http)
            socket.send(Array(request("POST", "/lock/a?ttl=600").utf8))
            // The leader must see the disconnect before the grant commits. Then it closes its end.
            socket.endSending()
            #expect(try socket.receiveAll().isEmpty)
            for node in others { node.process?.signal(SIGCONT) }
            // The log has the grant first, then its release.
            #expect(try sendRequest("POST", leader, "/lock/a?wait=20").status == 200)
        }

        @Test("a job runs even if the first node hangs", .long)
        func hangingNode() throws {
            let cluster = try Cluster()
            let hanging = try cluster.follower()
            hanging.process?.signal(SIGSTOP)
            defer { hanging.process?.signal(SIGCONT) }
            let list = ([hanging] + cluster.others(than: hanging)).map {
                "127.0.0.1:\($0.ports.http)"
            }.joined(separator: ",")
            let (end, output) = try runToEnd(
                program("parley"),
                ["lock", "run", "a", "--node", list, "--", "/bin/echo", "it runs"], within: 20)
            #expect(end == .exited(0) && output.contains("it runs"), "\(output)")
        }

        @Test("a blocking read waits for the next index, and a stale read reports its age")
        func watching() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let free = try HTTPAnswer.get(nodes[0].ports.http, "/lock/a")
            let index = try #require(free.json["index"] as? Int)
            #expect(
                try HTTPAnswer.get(nodes[1].ports.http, "/lock/a?index=\(index)&wait=1").json[
                    "index"] as? Int == index)
            let socket = try RawSocket(port: nodes[1].ports.http)
            socket.send(Array(request("GET", "/lock/a?index=\(index)&wait=60").utf8))
            #expect(try sendRequest("POST", nodes[0], "/lock/a?owner=ann").status == 200)
            let answer = String(decoding: try socket.receiveAll(), as: UTF8.self)
            #expect(answer.contains(#""owners":["ann"]"#), "\(answer)")
            #expect(try sendRequest("GET", nodes[1], "/lock/a?index=x").status == 400)

            // Without a majority, a node can serve only stale reads.
            for node in cluster.others(than: nodes[2]) { node.kill() }
            let copy = try sendRequest("GET", nodes[2], "/lock/a?consistency=stale")
            #expect(copy.status == 200 && copy.json["owners"] as? [String] == ["ann"])
            #expect(copy.head.lowercased().contains("\r\nage: "), "\(copy.head)")
            #expect(try sendRequest("GET", nodes[2], "/lock/a?consistency=weak").status == 400)
            #expect(
                try sendRequest("POST", nodes[2], "/lock/b?lease=5").status == 400,
                "the parameter is ttl, and a wrong name must not grant the default lease")
            #expect(try sendRequest("GET", nodes[2], "/lock/a?consistency=stale&_=1").status == 200)
        }

        @Test("a lease survives the leader's death and expires on time", .long)
        func leases() throws {
            let cluster = try Cluster()
            let leader = try cluster.leader()
            let others = cluster.others(than: leader)
            let start = ContinuousClock.now
            #expect(try sendRequest("POST", others[0], "/lock/a?ttl=6").status == 200)
            leader.kill()
            try eventually("the lock is free again") {
                try sendRequest("POST", others[1], "/lock/a?wait=30").status == 200
            }
            #expect(ContinuousClock.now - start >= .seconds(6))
            #expect(try sendRequest("POST", others[0], "/lock/a").status == 423)
        }

        @Test("a command is stopped before its lease expires, even if the renewal hangs", .long)
        func endlessRenewal() throws {
            let script = """
                import http.server, os, subprocess, sys, threading, time

                class Node(http.server.BaseHTTPRequestHandler):
                    protocol_version = "HTTP/1.1"

                    def begin(self, length):
                        self.send_response(200)
                        self.send_header("Content-Type", "application/json")
                        self.send_header("Content-Length", str(length))
                        self.end_headers()

                    def do_POST(self):
                        body = b'{"lock_name":"a","token":"1"}'
                        self.begin(len(body))
                        self.wfile.write(body)

                    do_GET = do_POST

                    def do_PUT(self):
                        self.begin(3000)
                        for _ in range(3000):
                            self.wfile.write(b" ")
                            time.sleep(0.02)

                server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Node)
                threading.Thread(target=server.serve_forever, daemon=True).start()
                node = "127.0.0.1:%d" % server.server_port
                words = ["lock", "run", "a", "--ttl", "4s", "--node", node, "--", "sleep", "30"]
                os._exit(subprocess.call([sys.argv[1]] + words))
                """
            let (end, output) = try runToEnd(
                "/usr/bin/python3", ["-c", script, try program("parley")],
                ["PATH": "/usr/bin:/bin"], within: 15)
            #expect(end == .exited(75) && output.contains("the lock was lost"), "\(output)")
        }
    }
}
