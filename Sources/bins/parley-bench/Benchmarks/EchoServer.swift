import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// The options of `parley-bench echo`.
struct EchoOptions: BenchOptions {
    var host = "127.0.0.1"
    var port = 0
    var maxMessageBytes = 16 << 20

    static let usage = """
        Usage: parley-bench echo --port P [--host H] [--max-message BYTES]

        Sends every text and binary message back. Point an RFC 6455 suite at it.

          --port P              port to listen on; 0 lets the system choose
          --host H              address to listen on (default 127.0.0.1)
          --max-message BYTES   maximum message size (default 16777216)

        Ends on SIGTERM and SIGINT. Exit codes: 0 stopped, 1 cannot listen, 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .string("--host", \.host),
            .number("--port", \.port, in: 0...65_535).required(),
            .number("--max-message", \.maxMessageBytes, in: 0...(1 << 30)),
        ]
    }
}

/// A WebSocket echo server, built from the same components as a node.
enum EchoServer {
    static func run(_ options: EchoOptions) throws(BenchFailure) -> Bool {
        var limits = EdgeLimits()
        limits.maximumMessageBytes = options.maxMessageBytes
        limits.allowsCompression = true
        let loop = Loop()
        defer { loop.shutDown() }
        let group = EchoConnections()
        let listener: Listener
        do {
            listener = try Listener.listen(
                loop: loop, host: options.host, port: UInt16(options.port)
            ) {
                let connection = EchoConnection($0, limits, group)
                $0.start(connection)
            }
        } catch {
            throw BenchFailure("\(error)")
        }
        Output.line("listening on ws://\(options.host):\(listener.port)")
        let ticker = Timer(loop: loop)
        ticker.start(milliseconds: 500, repeating: 500) { group.tick(loop.now) }
        for signal in [SIGTERM, SIGINT] { loop.onSignal(signal) { loop.stop() } }
        loop.run()
        return true
    }
}

/// The open connections, tracked in order to enforce their timeouts.
final class EchoConnections {
    private var slots = SlotMap<EchoConnection>()
    /// Shared by all connections.
    let codec = MessageDeflate()

    func insert(_ connection: EchoConnection) -> ConnectionID { slots.insert(connection) }
    func remove(_ id: ConnectionID) { slots.remove(id) }

    func tick(_ now: Instant) {
        slots.forEach { $1.tick(now) }
    }
}

final class EchoConnection: StreamHandler {
    private let stream: Stream
    private let group: EchoConnections
    private var codec: MessageDeflate { group.codec }
    private var id = ConnectionID(slot: 0, generation: 0)
    private var edge: ClientEdge
    private var outbox = Outbox<EdgeEffect>()
    /// Reading pauses while more than this many bytes are unsent.
    private static let backlogLimit = 4 << 20

    init(_ stream: Stream, _ limits: EdgeLimits, _ group: EchoConnections) {
        self.stream = stream
        self.group = group
        edge = ClientEdge(kind: .webSocket, limits: limits, at: stream.loop.now)
        id = group.insert(self)
    }

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        step(.received(Array(bytes)))
    }

    func streamReachedEnd(_ stream: Stream) { step(.endOfStream) }

    /// The stream reports a drained backlog only after it has reported a nonempty one, so this is
    /// the only place where it is safe to pause reading.
    func stream(_ stream: Stream, backlog bytes: Int) {
        if bytes < Self.backlogLimit / 2 { stream.resumeReading() }
        if bytes > Self.backlogLimit { stream.pauseReading() }
    }

    func stream(_ stream: Stream, closed end: StreamEnd) { group.remove(id) }

    func tick(_ now: Instant) {
        if let deadline = edge.deadline, deadline <= now { step(.tick) }
    }

    private func step(_ event: EdgeEvent) {
        guard !edge.isFinished else { return }
        edge.step(event, at: stream.loop.now, into: &outbox)
        let effects = outbox.effects
        outbox.removeAll()
        for effect in effects {
            switch effect {
            case .write(let bytes): stream.write(bytes)
            case .text(let message): echo(.text, message)
            case .binary(let message): echo(.binary, message)
            case .compressed(let kind, let bytes): inflate(kind, bytes)
            case .endOutput: stream.endWriting()
            case .disconnect: stream.closeAfterFlush()
            case .opened, .closed, .filtered, .refused: break
            case .request, .head, .refusing, .part, .bodyEnd, .upgradePeer:
                preconditionFailure("unexpected effect on a WebSocket port")
            }
        }
    }

    private func inflate(_ kind: WebSocketOpcode, _ bytes: [UInt8]) {
        let limit = edge.limits.maximumMessageBytes
        do {
            echo(kind, try codec.inflated(bytes, as: kind, limit: limit))
        } catch {
            step(.unreadable(error))
        }
    }

    private func echo(_ kind: WebSocketOpcode, _ message: [UInt8]) {
        if edge.allowsCompression, let deflated = codec.deflated(message) {
            stream.write(WebSocketFrame.encoded(kind, deflated, isCompressed: true))
        } else {
            stream.write(WebSocketFrame.encoded(kind, message))
        }
    }
}
