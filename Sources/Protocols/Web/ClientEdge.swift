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
    private let passing = PassedByAddress()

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
    public var allowsCompression: Bool { status.allowsCompression }

    /// True after `disconnect` or `upgradePeer`, when the machine can be discarded.
    public var isFinished: Bool {
        if case .finished = state { true } else { false }
    }

    /// When the connection next needs a tick.
    public var deadline: Instant? { status.deadline }

    /// Computed with a single switch over the state.
    @inline(__always)
    public var status: ConnectionStatus {
        var status = ConnectionStatus()
        switch state {
        case .reading(let reading):
            status.heldBytes = reading.parser.heldBytes
            status.deadline = reading.deadline
        case .responding(let responding):
            status.wantsBytes = responding.parser.bufferedBytes < limits.maximumBacklogBytes
            status.heldBytes = responding.parser.heldBytes
            if responding.parser.isStreaming {
                status.deadline = responding.lastReceivedAt + limits.bodyTimeout
            }
        case .open(let session):
            status.isOpen = true
            status.allowsCompression = session.parser.allowsCompression
            status.heldBytes = session.parser.heldBytes
            status.deadline = session.deadline(limits)
        case .closing(let closing):
            status.heldBytes = closing.parser.heldBytes
            status.deadline = closing.deadline
        case .lingering(let deadline): (status.isLingering, status.deadline) = (true, deadline)
        case .finished: (status.isFinished, status.wantsBytes) = (true, false)
        }
        return status
    }

    public mutating func step(
        _ event: EdgeEvent, at now: Instant, into out: inout Outbox<EdgeEffect>
    ) {
        // Move the state out, so that its parser's buffers are modified in place.
        let current = exchange(&state, with: .finished)
        state = current.nextState(event, in: Context(kind: kind, limits: limits, now: now), &out)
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
    struct Responding: Equatable, Sendable {
        var parser: HTTP1Parser
        var isHead: Bool
        var version: HTTPVersion
        var keepsAlive: Bool
        /// When bytes last arrived. A streamed body may take hours, but must not stall.
        var lastReceivedAt: Instant
        /// The number of bytes of the response body that are still to be written.
        var remainingBodyBytes = 0
    }

    /// The WebSocket is open. Can transition to `closing`, `lingering` or `finished`.
    struct Session: Equatable, Sendable {
        var parser: WebSocketParser
        var lastReceivedAt: Instant
        /// When a ping was sent, if nothing has arrived since.
        var pingSentAt: Instant?

        func deadline(_ limits: EdgeLimits) -> Instant {
            pingSentAt.map { $0 + limits.pongTimeout } ?? lastReceivedAt + limits.pingInterval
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
        case responding(Responding)
        case open(Session)
        case closing(Closing)
        /// The last response or close frame was sent, and input is discarded. Can transition to
        /// `finished`.
        case lingering(until: Instant)
        case finished
    }
}
