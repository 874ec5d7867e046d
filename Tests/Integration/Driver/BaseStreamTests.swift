import Glibc
import LiveCodecs
import LiveRoutes
import LiveServer
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveLoop

@Suite("loop and streams")
struct BaseStreamTests {
    /// Two ends of a loopback connection on one loop.
    private struct Link {
        let loop = Loop()
        let listener: Listener
        let near = StreamRecorder()
        let far = StreamRecorder()
        let client: Stream
        let server: Stream

        init() throws {
            var accepted: Stream?
            var connected: Stream?
            listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) {
                accepted = $0
            }
            Connector(loop: loop, host: "127.0.0.1", port: listener.port) {
                connected = try? $0.get()
            }
            #expect(run(loop) { accepted != nil && connected != nil })
            client = try #require(connected)
            server = try #require(accepted)
            client.start(near)
            server.start(far)
        }
    }

    /// Copies of one block, because computing each byte is slow without optimization. The block's
    /// length is prime, so no buffer holds a whole number of them.
    private func pattern(_ count: Int) -> [UInt8] {
        let block = (0..<min(count, 65_537)).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 8) }
        var bytes = block
        while bytes.count < count { bytes += block.prefix(count - bytes.count) }
        return bytes
    }

    @Test("writes of one loop iteration arrive in order, whether copied or shared")
    func order() throws {
        let link = try Link()
        var expected: [UInt8] = []
        for size in [1, 5, 5000, 3, 2048, 2047, 100_000, 7] {
            let bytes = pattern(size)
            link.client.write(bytes)
            expected += bytes
        }
        link.client.write { $0 += [1, 2, 3] }
        expected += [1, 2, 3]
        #expect(run(link.loop) { link.far.count == expected.count })
        #expect(link.far.received == expected)
        link.loop.shutDown()
        #expect(link.near.closed == .closedLocally)
    }

    @Test("a paused reader causes a backlog, which is reported and drains to zero")
    func backlog() throws {
        let link = try Link()
        link.server.pauseReading()
        let payload = pattern(1 << 20)
        for _ in 0..<16 { link.client.write(payload) }
        #expect(run(link.loop) { !link.near.backlogs.isEmpty })
        #expect(link.near.backlogs[0] > 1 << 20)
        #expect(link.client.backlog == link.near.backlogs.last)
        link.client.write([1, 2, 3])
        link.server.resumeReading()
        #expect(run(link.loop) { link.far.count == 16 << 20 | 3 })
        #expect(run(link.loop) { link.near.backlogs.last == 0 })
        #expect(link.near.backlogs.filter { $0 == 0 }.count == 1)
        var expected: [UInt8] = []
        for _ in 0..<16 { expected += payload }
        #expect(link.far.received == expected + [1, 2, 3])
        link.loop.shutDown()
    }

    @Test("encrypted data arrives in order, regardless of its size and of a paused reader")
    func encrypted() throws {
        let files = try TestCertificate()
        let link = try Link()
        link.server.certificate = try files.server()
        link.client.encrypt(try TLSContext.client(trusting: files.authority), host: "127.0.0.1")
        var expected: [UInt8] = []
        func write(_ size: Int) {
            link.client.write(pattern(size))
            link.client.write { $0 += [1, 2, 3] }
            expected += pattern(size) + [1, 2, 3]
        }
        // The first writes are buffered until the TLS handshake completes.
        for size in [5, 100_000, 7] { write(size) }
        #expect(run(link.loop) { link.far.count == expected.count })
        link.server.pauseReading()
        for size in [1, 16 << 20, 3, 2_048, 200_000] { write(size) }
        #expect(run(link.loop) { link.near.backlogs.last ?? 0 > 1 << 20 })
        link.server.resumeReading()
        link.client.endWriting()
        #expect(run(link.loop) { link.far.ends == 1 })
        let isComplete = link.far.received == expected
        #expect(isComplete && link.client.backlog == 0)
        link.loop.shutDown()
    }

    @Test("requesting flush reports does not spin the loop while the peer is not reading")
    func reportsWhileFull() throws {
        let link = try Link()
        link.far.storesBytes = false
        link.near.onBacklog = { if $1 > 0 { $0.reportFlush() } }
        link.server.pauseReading()
        link.client.write(pattern(32 << 20))
        // Some reports are normal, because the kernel's buffers may grow.
        #expect(!run(link.loop, seconds: 1) { link.near.backlogs.count > 1_000 })
        link.server.resumeReading()
        #expect(run(link.loop) { link.near.backlogs.last == 0 && link.far.count == 32 << 20 })
        link.loop.shutDown()
    }

    @Test("closing after a flush delivers all data and then EOF, even with unread input")
    func closesAfterFlush() throws {
        let link = try Link()
        let payload = pattern(3 << 20)
        link.far.onEnd = { $0.closeAfterFlush() }
        // Bytes that the closing side never reads must not reset the connection.
        link.server.write([9, 9, 9])
        link.client.write(payload)
        link.client.closeAfterFlush()
        link.client.write([1])
        #expect(run(link.loop) { link.near.closed != nil && link.far.closed != nil })
        #expect(link.far.received == payload)
        #expect(link.near.closed == .closedLocally)
        #expect(link.far.closed == .closedLocally)
        link.loop.shutDown()
    }

    @Test("closing after a flush times out")
    func lingersForALimitedTime() throws {
        let link = try Link()
        link.server.pauseReading()
        link.client.write(pattern(32 << 20))
        link.client.closeAfterFlush(within: 50)
        #expect(run(link.loop) { link.near.closed != nil })
        #expect(link.near.closed == .lingerTimedOut)
        link.loop.shutDown()
    }

    @Test("closing after a flush waits for a slow reader that resumes in time")
    func waitsForSlowReader() throws {
        let link = try Link()
        let payload = pattern(32 << 20)
        link.server.pauseReading()
        link.client.write(payload)
        link.client.closeAfterFlush(within: 50, stallTimeout: .seconds(10))
        let start = link.loop.now
        #expect(run(link.loop) { link.loop.now - start > .milliseconds(300) })
        #expect(link.near.closed == nil)
        link.server.resumeReading()
        #expect(run(link.loop) { link.far.count == payload.count && link.near.closed != nil })
        // Compare outside of `#expect`, which would print the long arrays.
        let isComplete = link.far.received == payload
        #expect(isComplete)
        link.loop.shutDown()
    }

    @Test("a half-closed stream still receives")
    func halfClose() throws {
        let link = try Link()
        link.client.write([1, 2])
        link.client.endWriting()
        #expect(run(link.loop) { link.far.ends == 1 })
        link.server.write([3, 4])
        link.server.closeAfterFlush()
        #expect(run(link.loop) { link.near.ends == 1 && link.far.closed != nil })
        #expect(link.near.received == [3, 4])
        #expect(link.far.received == [1, 2])
        #expect(link.near.closed == nil)
        link.loop.shutDown()
    }

    @Test("a reset by the peer closes the stream with an error, and raises no SIGPIPE")
    func reset() throws {
        let link = try Link()
        link.server.close()
        #expect(run(link.loop) { link.far.closed == .closedLocally })
        for _ in 0..<3 {
            link.client.write(pattern(1 << 20))
            _ = run(link.loop, seconds: 1) { link.near.closed != nil }
        }
        guard case .failed = link.near.closed else {
            Issue.record("closed: \(String(describing: link.near.closed))")
            return
        }
        link.loop.shutDown()
    }

    @Test("closing inside a read callback is safe, and only the close event follows")
    func closesInsideCallback() throws {
        let link = try Link()
        link.far.onReceive = { stream, _ in
            stream.write([1])
            stream.close()
            stream.write([2])
            stream.closeAfterFlush()
        }
        link.client.write([7])
        #expect(run(link.loop) { link.far.closed != nil && link.near.ends + link.near.count > 0 })
        #expect(link.far.received == [7])
        link.loop.shutDown()
    }

    @Test("the error for a port in use names the port and the remedy")
    func portInUse() throws {
        let loop = Loop()
        let first = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) { $0.close() }
        let port = first.port
        #expect(throws: ListenError(host: "127.0.0.1", port: port, reason: .portInUse)) {
            try Listener.listen(loop: loop, host: "127.0.0.1", port: port) { $0.close() }
        }
        let error = ListenError(host: "127.0.0.1", port: 8080, reason: .portInUse)
        #expect(
            error.description
                == "port 8080 on 127.0.0.1 is in use by another process; stop it "
                + "(`ss -ltnp 'sport = :8080'` shows which) or choose another port")
        #expect(throws: ListenError(host: "192.0.2.1", port: 0, reason: .noSuchAddress)) {
            try Listener.listen(loop: loop, host: "192.0.2.1", port: 0) { $0.close() }
        }
        loop.shutDown()
    }

    @Test("connecting to a closed port is refused, and connecting to an unresponsive one times out")
    func connectErrors() throws {
        let loop = Loop()
        var results: [Result<Stream, ConnectError>] = []
        let listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) { $0.close() }
        let port = listener.port
        listener.close()
        Connector(loop: loop, host: "127.0.0.1", port: port) { results.append($0) }
        #expect(results.isEmpty)
        #expect(run(loop) { results.count == 1 })
        guard case .failure(.refused(let code)) = results[0] else {
            Issue.record("not refused")
            return
        }
        #expect(code == -ECONNREFUSED)
        // This listener never accepts, so it stops responding once its accept queue is full.
        let unresponsive = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(unresponsive) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                _ = bind(unresponsive, $0, length)
                _ = listen(unresponsive, 0)
                _ = getsockname(unresponsive, $0, &length)
            }
        }
        let full = UInt16(bigEndian: address.sin_port)
        var outcomes: [Bool] = []
        for _ in 0..<4 {
            Connector(loop: loop, host: "127.0.0.1", port: full, timeoutMilliseconds: 100) {
                if case .failure(.timedOut) = $0 {
                    outcomes.append(false)
                } else {
                    outcomes.append(true)
                }
            }
        }
        #expect(run(loop) { outcomes.count == 4 })
        #expect(outcomes.contains(false))
        var cancelled = false
        Connector(loop: loop, host: "127.0.0.1", port: full) { _ in cancelled = true }.cancel()
        // This connector is still connecting when the loop is shut down.
        Connector(loop: loop, host: "127.0.0.1", port: full) { _ in cancelled = true }
        loop.shutDown()
        #expect(!cancelled)
    }

    @Test("a connection uses the given source address")
    func source() throws {
        let loop = Loop()
        var peers: [String?] = []
        let listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) {
            peers.append($0.peerAddress)
            $0.close()
        }
        Connector(loop: loop, host: "127.0.0.1", port: listener.port, source: "127.0.0.3") {
            _ = try? $0.get().close()
        }
        #expect(run(loop) { peers.count == 1 })
        #expect(peers.first??.hasPrefix("127.0.0.3:") == true)
        loop.shutDown()
    }

    @Test("a numeric address bypasses the resolver, which may be busy or unresponsive")
    func numericHosts() {
        let loop = Loop()
        for (host, isNumeric) in [("127.0.0.1", true), ("::1", true), ("localhost", false)] {
            let connector = Connector(loop: loop, host: host, port: 1) { _ in }
            #expect((connector.lookup == nil) == isNumeric, "\(host)")
            connector.cancel()
        }
        loop.shutDown()
    }

    @Test("an unknown host is a distinct error, for listening and for connecting")
    func unknownHost() {
        let loop = Loop()
        var result: Result<Stream, ConnectError>?
        Connector(loop: loop, host: "no such host", port: 1) { result = $0 }
        #expect(run(loop) { result != nil })
        guard case .failure(.unknownHost) = result else {
            Issue.record("known: \(String(describing: result))")
            return
        }
        #expect(throws: ListenError.self) {
            try Listener.listen(loop: loop, host: "no such host", port: 1) { $0.close() }
        }
        loop.shutDown()
    }

    @Test("a deadline fires once and never early, and a new one replaces it")
    func deadlines() {
        let loop = Loop()
        var fired: [Instant] = []
        loop.onDeadline = { fired.append($0) }
        let start = loop.now
        loop.setDeadline(start + .milliseconds(500))
        loop.setDeadline(start + .milliseconds(15))
        #expect(run(loop) { fired.count == 1 })
        #expect(fired[0] >= start + .milliseconds(15))
        loop.setDeadline(loop.now - .seconds(1))
        #expect(run(loop) { fired.count == 2 })
        // Each deadline sets the next one.
        loop.onDeadline = { now in
            fired.append(now)
            if fired.count < 6 { loop.setDeadline(now + .milliseconds(1)) }
        }
        loop.setDeadline(loop.now)
        #expect(run(loop) { fired.count == 6 })
        loop.setDeadline(loop.now + .milliseconds(1))
        loop.setDeadline(nil)
        #expect(!run(loop, seconds: 1) { fired.count > 6 })
        loop.shutDown()
        withExtendedLifetime(loop) {}
    }

    @Test("a signal reaches its handler on the loop")
    func signals() {
        let loop = Loop()
        var count = 0
        loop.onSignal(SIGUSR2) { count += 1 }
        kill(getpid(), SIGUSR2)
        #expect(run(loop) { count == 1 })
        loop.shutDown()
    }

    @Test("writes made at the end of a loop iteration are flushed")
    func writesAtTurnEnd() throws {
        let link = try Link()
        var wrote = false
        link.loop.onIterationEnd {
            guard !wrote else { return }
            wrote = true
            link.client.write([1, 2, 3])
        }
        #expect(run(link.loop) { link.far.count == 3 })
        link.loop.shutDown()
    }

    @Test("a thousand connections open and close, and the loop shuts down cleanly")
    func manyConnections() throws {
        let loop = Loop()
        var servers: [Stream] = []
        let echo = StreamRecorder()
        echo.onReceive = { stream, bytes in stream.write(bytes) }
        echo.onEnd = { $0.closeAfterFlush() }
        let listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) {
            servers.append($0)
            $0.start(echo)
        }
        var clients: [StreamRecorder] = []
        var streams: [Stream] = []
        for number in 0..<1000 {
            let recorder = StreamRecorder()
            recorder.onReceive = { stream, _ in stream.closeAfterFlush() }
            clients.append(recorder)
            Connector(
                loop: loop, host: "127.0.0.1", port: listener.port, timeoutMilliseconds: 30_000
            ) {
                guard let stream = try? $0.get() else { return }
                streams.append(stream)
                stream.start(recorder)
                stream.write([UInt8(truncatingIfNeeded: number)])
            }
        }
        #expect(run(loop, seconds: 60) { clients.allSatisfy { $0.closed != nil } })
        #expect(clients.enumerated().allSatisfy { $1.received == [UInt8(truncatingIfNeeded: $0)] })
        #expect(clients.allSatisfy { $0.closed == .closedLocally })
        loop.shutDown()
    }
}
