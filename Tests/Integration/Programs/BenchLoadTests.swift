import LiveNet
import Testing

@testable import IntegrationSupport
@testable import parley_bench

@Suite("The loads of parley-bench")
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
        let options = NATSOptions(endpoints: [endpoint], receivers: 0, inflight: 16, seconds: 1)
        var hasPublished = false
        let passed = try passes(NATSLoad(options)) { request in
            if request.hasPrefix("CONNECT") { return "PONG\r\n" }
            guard request.contains("PUB bench ack") else { return "MSG stored 1 2\r\n{}\r\n" }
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
