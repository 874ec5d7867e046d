/// Everything that happens on one client's connection, from accept to close.
///
/// ## Overview
/// It composes the HTTP/1 and WebSocket parsers with the time limits of a connection:
///
///     reading ──► answering ──► reading ...             an HTTP port
///        │            └──► lingering / over
///        ├──► open ──► closing ──► over                  WebSocket
///        ├──► lingering ──► over                         refused
///        └──► over                                       a peer took the stream
///
/// ## Function
/// One HTTP request is out at a time; pipelined ones wait in the parser, so answers are in order
/// whatever the node does (RFC 9112, 9.3.2). Application messages do not pass through here on
/// their way out: the driver writes frames that were encoded once for many connections, as long
/// as `isOpen`.
public struct ClientEdge: Equatable, Sendable {
    /// What the port serves.
    public let kind: EdgeKind
    /// The limits of the connection.
    public let limits: EdgeLimits
    private var state: State

    /// Makes the machine of a connection that was accepted at `now`.
    public init(kind: EdgeKind, limits: EdgeLimits = EdgeLimits(), at now: Instant) {
        self.kind = kind
        self.limits = limits
        state = .reading(
            Reading(
                parser: HTTP1Parser(limits: limits.http), deadline: now + limits.handshakeTimeout,
                isFirst: true))
    }

    /// True while WebSocket messages may be sent.
    public var isOpen: Bool {
        if case .open = state { true } else { false }
    }

    /// True when messages may be sent compressed, as long as `isOpen`.
    public var allowsCompression: Bool { standing.allowsCompression }

    /// True after `disconnect` or `upgradePeer`, when the machine can be dropped.
    public var isOver: Bool {
        if case .over = state { true } else { false }
    }

    /// False while the driver should not read, since the client sends faster than it is answered.
    public var wantsBytes: Bool { standing.wantsBytes }
    /// The bytes of unfinished requests and messages that the connection holds.
    public var heldBytes: Int { standing.heldBytes }
    /// When the connection wants a tick.
    public var deadline: Instant? { standing.deadline }

    /// All of that with one look at the state.
    @inline(__always)
    public var standing: ConnectionStatus {
        var standing = ConnectionStatus()
        switch state {
        case .reading(let reading):
            standing.heldBytes = reading.parser.heldBytes
            standing.deadline = reading.deadline
        case .answering(let answering):
            standing.wantsBytes = answering.parser.bufferedBytes < limits.maximumBacklogBytes
            standing.heldBytes = answering.parser.heldBytes
            if answering.parser.isStreaming {
                standing.deadline = answering.heardAt + limits.bodyTimeout
            }
        case .open(let session):
            standing.isOpen = true
            standing.allowsCompression = session.parser.allowsCompression
            standing.heldBytes = session.parser.heldBytes
            standing.deadline = session.deadline(limits)
        case .closing(let closing):
            standing.heldBytes = closing.parser.heldBytes
            standing.deadline = closing.deadline
        case .lingering(let deadline): (standing.isLingering, standing.deadline) = (true, deadline)
        case .over: (standing.isOver, standing.wantsBytes) = (true, false)
        }
        return standing
    }

    /// Decides what an event changes.
    public mutating func step(
        _ event: EdgeEvent, at now: Instant, into out: inout Outbox<EdgeEffect>
    ) {
        // The state is moved out, so that its parser's buffers are changed in place.
        let current = exchange(&state, with: .over)
        state = current.after(event, in: Context(kind: kind, limits: limits, now: now), &out)
    }
}

extension ClientEdge {
    /// A request is coming in. Can become any other state but `closing`.
    struct Reading: Equatable, Sendable {
        var parser: HTTP1Parser
        var deadline: Instant
        /// True until the first request of the connection is complete.
        var isFirst: Bool
        /// True once `head` was emitted for this request.
        var isHeadReported = false
    }

    /// The node works on a request. Can become `reading`, `answering`, `lingering` or `over`.
    struct Answering: Equatable, Sendable {
        var parser: HTTP1Parser
        var isHead: Bool
        var version: HTTPVersion
        var keepsAlive: Bool
        /// When the last bytes came: a body may take hours, but it must go on.
        var heardAt: Instant
        /// How many bytes of the answer's body are still to come.
        var missing = 0
    }

    /// The WebSocket is open. Can become `closing`, `lingering` or `over`.
    struct Session: Equatable, Sendable {
        var parser: WebSocketParser
        var lastHeard: Instant
        /// When a ping was sent, if nothing has arrived since.
        var pinged: Instant?

        func deadline(_ limits: EdgeLimits) -> Instant {
            pinged.map { $0 + limits.pongTimeout } ?? lastHeard + limits.pingInterval
        }
    }

    /// Our close frame was sent, and the client's has not arrived yet. Can become `over`.
    struct Closing: Equatable, Sendable {
        var parser: WebSocketParser
        var deadline: Instant
    }

    /// What a transition may read besides the state itself.
    struct Context {
        let kind: EdgeKind
        let limits: EdgeLimits
        let now: Instant
    }

    enum State: Equatable, Sendable {
        case reading(Reading)
        case answering(Answering)
        case open(Session)
        case closing(Closing)
        /// The last response or close frame was sent; input is dropped. Can become `over`.
        case lingering(until: Instant)
        case over
    }
}
