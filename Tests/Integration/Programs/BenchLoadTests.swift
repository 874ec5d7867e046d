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
