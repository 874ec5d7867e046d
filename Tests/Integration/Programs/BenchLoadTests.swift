import LiveLoop
import LiveServer
import TestTiers
import Testing

@testable import Benchmarks
@testable import IntegrationSupport

@Suite("The loads of parley-bench", .long)
struct BenchLoadTests {
    private let endpoint = Endpoint(host: "127.0.0.1", port: FreePorts.take(1)[0])

    /// Runs a load against a mock server that answers each read with `reply`. True if it passed.
    private func passes<Generator: LoadGenerator>(
        _ load: Generator, reply: @escaping (String) -> String
    ) throws -> Bool {
        defer {
            load.close()
            withExtendedLifetime(load) { load.loop.shutDown() }
        }
        _ = try Listener.listen(loop: load.loop, host: endpoint.host, port: endpoint.port) {
            accepted in
            let recorder = StreamRecorder()
            recorder.onReceive = { stream, bytes in
                let text = reply(String(decoding: bytes, as: UTF8.self))
                stream.write([UInt8](text.utf8))
            }
            accepted.start(recorder)
        }
        return try load.run()
    }

    @Test("an acknowledgement from outside the window fails the NATS load")
    func foreignAcknowledgement() throws {
        let options = FanOutOptions(endpoints: [endpoint], receivers: 0, inflight: 16, seconds: 1)
        var hasPublished = false
        let passed = try passes(FanOutLoad<NATSClient>(options)) { request in
            if request.hasPrefix("CONNECT") { return "PONG\r\n" }
            guard request.contains("bench ack.0") else { return "MSG ack.empty.1 1 2\r\n{}\r\n" }
            hasPublished = true
            return "MSG ack.255 0 2\r\n{}\r\n"
        }
        #expect(hasPublished)
        #expect(!passed)
    }

    @Test("a response that never ends fails the HTTP load, even if its length overflows")
    func endlessResponse() throws {
        let options = HTTPOptions(endpoints: [endpoint], connections: 1, seconds: 1)
        let passed = try passes(HTTPLoad(options)) { _ in
            "HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n"
        }
        #expect(!passed)
    }

    @Test(
        "a request that finds nothing fails the HTTP load",
        arguments: [
            (HTTPWorkload.Kind.read, "404 Not Found"), (.queue, "200 OK"), (.lock, "200 OK"),
        ])
    func nothingFound(workload: HTTPWorkload.Kind, status: String) throws {
        let options = HTTPOptions(
            endpoints: [endpoint], workload: workload, connections: 1, seconds: 1)
        let passed = try passes(HTTPLoad(options)) { _ in
            "HTTP/1.1 \(status)\r\nContent-Length: 2\r\n\r\n{}"
        }
        #expect(!passed)
    }

    /// The replies of Redis 8.8 to one job.
    private static let redisReplies = [
        "XADD": "$3\r\n7-0\r\n",
        "XREADGROUP": "*1\r\n*2\r\n$2\r\nq0\r\n*1\r\n*2\r\n$3\r\n7-0\r\n"
            + "*2\r\n$4\r\ndata\r\n$16\r\n0123456789abcdef\r\n",
        "XACK": ":1\r\n",
        "WAITAOF": "*2\r\n:1\r\n:2\r\n",
    ]

    /// Runs jobs against a Redis with these replies. Returns the lines of each request.
    private func runJobs(
        replies: [String: String]
    ) throws -> (passed: Bool, requests: [[Substring]]) {
        let options = RedisOptions(
            endpoints: [endpoint], work: .queue, connections: 1, seconds: 1, replicas: 1)
        var requests: [[Substring]] = []
        let passed = try passes(RedisLoad(options)) { request in
            let lines = request.split(separator: "\r\n")
            requests.append(lines)
            return lines.compactMap { replies[String($0)] }.joined()
        }
        return (passed, requests)
    }

    @Test("the Redis load acknowledges each job that it receives, and waits for a replica")
    func redisJobs() throws {
        let (passed, requests) = try runJobs(replies: Self.redisReplies)
        #expect(passed)
        #expect(requests.prefix(4).map { $0[2] } == ["XADD", "XREADGROUP", "XACK", "XADD"])
        #expect(
            requests.dropFirst(2).first?.joined(separator: " ")
                == "*4 $4 XACK $2 q0 $1 g $3 7-0 *4 $7 WAITAOF $1 1 $1 1 $1 0")
    }

    @Test(
        "the Redis load stops at a command that has not done its work",
        arguments: [
            ("XADD", "-OOM command not allowed\r\n", 1), ("XREADGROUP", "*-1\r\n", 2),
            ("XACK", ":0\r\n", 3), ("WAITAOF", "*2\r\n:1\r\n:0\r\n", 1),
            ("WAITAOF", "-ERR unknown command\r\n", 1),
        ])
    func redisFailure(command: String, reply: String, requestCount: Int) throws {
        var replies = Self.redisReplies
        replies[command] = reply
        let (passed, requests) = try runJobs(replies: replies)
        #expect(!passed)
        #expect(requests.count == requestCount)
    }
}

extension Live {
    @Suite("The counting load of parley-bench")
    struct CountingLoad {
        @Test("fan-out counts each delivery of several senders, also if it spans two reads", .long)
        func fanOut() throws {
            let cluster = try Cluster(1)
            defer { withExtendedLifetime(cluster) {} }
            let (end, text) = try runToEnd(
                try program("parley-bench"),
                [
                    "fan-out", "--node", "127.0.0.1:\(cluster.nodes[0].ports.webSocket)",
                    "--senders", "2", "--receivers", "1", "--size", "5000", "--seconds", "2",
                ], within: 120)
            #expect(end == .exited(0), "\(text)")
        }
    }
}
