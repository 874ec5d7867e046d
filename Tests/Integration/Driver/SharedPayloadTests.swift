import LiveServer
import Testing

@testable import IntegrationSupport
@testable import LiveLoop

@Suite("shared payloads")
struct SharedPayloadTests {
    @Test("a payload is charged to one of the streams that hold it, until the last is discarded")
    func countsOnce() throws {
        let loop = Loop()
        defer { loop.shutDown() }
        var streams: [Stream] = []
        let listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) {
            $0.start(StreamRecorder())
            streams.append($0)
        }
        let readers = try (0..<3).map { _ in
            try RawSocket(port: listener.port, receiveBuffer: 4_096)
        }
        try #require(run(loop) { streams.count == readers.count })
        let payload = SharedPayload([UInt8](repeating: 7, count: 32 << 20))
        for stream in streams { stream.write(shared: payload) }
        try #require(run(loop) { streams.allSatisfy(\.isStalled) })
        #expect(streams.map { $0.heldBytes >> 20 } == [32, 0, 0])
        streams[1].discard()
        streams[0].discard()
        #expect(streams.map { $0.heldBytes >> 20 } == [0, 0, 32])
        streams[2].discard()
        #expect(streams.map { $0.heldBytes >> 20 } == [0, 0, 0])
        withExtendedLifetime(readers) {}
    }

    @Test("equal responses share a payload while it is held, and different ones do not")
    func equalResponses() {
        var recent = RecentPayloads()
        let first = recent.payload([1, 2, 3])
        #expect(recent.payload([1, 2, 3]) === first)
        #expect(recent.payload([1, 2, 4]).bytes == [1, 2, 4])
    }
}
