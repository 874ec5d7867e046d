import LiveLoop
import LiveServer
import Testing

@Suite struct EndpointTests {
    @Test(
        "only localhost and loopback addresses count as loopback",
        arguments: [
            ("localhost", true), ("::1", true), ("127.0.0.1", true), ("127.8.9.10", true),
            ("127.example.org", false), ("127.0.0.1.example.org", false), ("10.0.0.1", false),
            ("::ffff:127.0.0.1", true), ("::ffff:10.0.0.1", false), ("::", false),
        ])
    func loopback(host: String, isLoopback: Bool) {
        #expect(Endpoint(host: host, port: 1).isLoopback == isLoopback)
    }
}
