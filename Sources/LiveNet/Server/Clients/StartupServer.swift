import Glibc
import LiveLoop
import LiveRoutes
import Protocols

/// Serves the HTTP port while the node loads a large data directory, so that supervisors do not
/// consider it dead.
///
/// `/health` gets 200, everything else 503. It runs on its own thread, and listens only if startup
/// is slow.
final class StartupServer {
    private let loop = Loop()
    private var waker: Waker?
    private var thread = pthread_t()

    private static let listenDelayMilliseconds: Int64 = 250

    init(_ settings: NodeSettings) {
        guard let endpoint = settings.http else {
            loop.shutDown()
            return
        }
        let loop = loop
        waker = loop.addWaker(loop.stop)
        Timer(loop: loop).start(milliseconds: Self.listenDelayMilliseconds) {
            // Ignore errors: the node itself reports problems with the port or the certificate.
            let certificate = try? settings.loadCertificate()
            _ = try? Listener.listen(loop: loop, host: endpoint.host, port: endpoint.port) {
                $0.certificate = certificate
                $0.start(Probe(settings.node))
            }
        }
        thread = startThread("starting", loop.run)
    }

    /// Releases the port. Idempotent.
    func stop() {
        guard let waker = exchange(&waker, with: nil) else { return }
        waker.wake()
        pthread_join(thread, nil)
        loop.retireWaker()
        loop.shutDown()
    }
}

/// A connection that gets a single response.
private final class Probe: StreamHandler {
    private let node: NodeID
    private var parser = HTTP1Parser()

    init(_ node: NodeID) { self.node = node }

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        parser.feed(Array(bytes))
        guard let step = try? parser.next() else { return stream.close() }
        // Do not wait for a body, which would be ignored anyway.
        guard step != .needsBytes || parser.isInBody else { return }
        var response = HTTPProblem(
            .serviceUnavailable, "Not ready", "This node is loading its data; nothing was done."
        ).response
        var isHead = false
        if case .request(let request) = step {
            isHead = request.method == .head
            let path = (try? HTTPTarget(request.target))?.segments.filter { !$0.isEmpty }
            if HTTPMethod.get.serves(request.method), path == ["health"] {
                response = NodeRoutes.alive.response(node)
            }
        }
        response.fields.append("Date", ImageEdge.date(in: .zero))
        stream.write(response.encoded(keepsAlive: false, omitsBody: isHead))
        stream.closeAfterFlush()
    }

    func streamReachedEnd(_ stream: Stream) { stream.close() }
    func stream(_ stream: Stream, closed end: StreamEnd) {}
}
