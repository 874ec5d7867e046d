/// The state machine of one client connection, from accept to close.
///
/// ## Overview
/// It combines the HTTP/1 and WebSocket parsers with the connection's timeouts:
///
///     reading ──► responding ──► reading ...             an HTTP port
///        │            └──► lingering / finished
///        ├──► open ──► closing ──► finished              WebSocket
///        ├──► lingering ──► finished                     rejected
///        └──► finished                                   upgraded to a peer link
///
/// ## Function
/// One HTTP request is outstanding at a time. Pipelined requests wait in the parser, so responses
/// are always in order (RFC 9112, 9.3.2). Outbound application messages bypass this machine: while
/// `isOpen` is true, the driver writes frames that were encoded once for many connections.
public struct ClientEdge: Equatable, Sendable {
    public let kind: EdgeKind
    public let limits: EdgeLimits
    private var state: State

    /// `now` is the time at which the connection was accepted.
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

    /// True if the WebSocket is open and messages may be sent compressed.
    public var allowsCompression: Bool { standing.allowsCompression }

    /// True after `disconnect` or `upgradePeer`, when the machine can be discarded.
    public var isOver: Bool {
        if case .over = state { true } else { false }
    }

    /// False while the driver should stop reading, because the client sends faster than it is
    /// served.
    public var wantsBytes: Bool { standing.wantsBytes }
    /// The buffered bytes of incomplete requests and messages.
    public var heldBytes: Int { standing.heldBytes }
    /// When the connection next needs a tick.
    public var deadline: Instant? { standing.deadline }

    /// All of the properties above, computed with a single switch over the state.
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

    public mutating func step(
        _ event: EdgeEvent, at now: Instant, into out: inout Outbox<EdgeEffect>
    ) {
        // Move the state out, so that its parser's buffers are modified in place.
        let current = exchange(&state, with: .over)
        state = current.after(event, in: Context(kind: kind, limits: limits, now: now), &out)
    }
}

extension ClientEdge {
    /// A request is being received. Can transition to any state except `closing`.
    struct Reading: Equatable, Sendable {
        var parser: HTTP1Parser
        var deadline: Instant
        /// True until the first request of the connection is complete.
        var isFirst: Bool
        /// True once `head` was emitted for this request.
        var isHeadReported = false
    }

    /// The node is handling a request. Can transition to `reading`, `responding`, `lingering` or
    /// `finished`.
    struct Answering: Equatable, Sendable {
        var parser: HTTP1Parser
        var isHead: Bool
        var version: HTTPVersion
        var keepsAlive: Bool
        /// When bytes last arrived. A streamed body may take hours, but must not stall.
        var heardAt: Instant
        /// The number of bytes of the response body that are still to be written.
        var missing = 0
    }

    /// The WebSocket is open. Can transition to `closing`, `lingering` or `finished`.
    struct Session: Equatable, Sendable {
        var parser: WebSocketParser
        var lastHeard: Instant
        /// When a ping was sent, if nothing has arrived since.
        var pinged: Instant?

        func deadline(_ limits: EdgeLimits) -> Instant {
            pinged.map { $0 + limits.pongTimeout } ?? lastHeard + limits.pingInterval
        }
    }

    /// The server's close frame was sent, and the client's has not arrived yet. Can transition to
    /// `finished`.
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
        /// The last response or close frame was sent, and input is discarded. Can transition to
        /// `finished`.
        case lingering(until: Instant)
        case over
    }
}
