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
    /// Applies to each request and handshake.
    public var filter = ClientFilter.unrestricted
    /// What the driver needs to know between steps.
    public private(set) var status = ConnectionStatus()
    private var state: State
    /// The parsers are not part of `state`, because an enum's payload cannot be modified in place.
    var requests: HTTP1Parser
    var frames = WebSocketParser(role: .server, maximumMessageBytes: 0)

    /// `now` is the time at which the connection was accepted.
    public init(kind: EdgeKind, limits: EdgeLimits = EdgeLimits(), at now: Instant) {
        self.kind = kind
        self.limits = limits
        requests = HTTP1Parser(limits: limits.http)
        state = .reading(Reading(deadline: now + limits.handshakeTimeout, isFirst: true))
        enter(state)
    }

    /// True while WebSocket messages may be sent.
    public var isOpen: Bool { status.isOpen }

    /// True if the WebSocket is open and messages may be sent compressed.
    public var allowsCompression: Bool { status.allowsCompression }

    /// True after `disconnect` or `upgradePeer`, when the machine can be discarded.
    public var isFinished: Bool { status.isFinished }

    /// When the connection next needs a tick.
    public var deadline: Instant? { status.deadline }

    public mutating func step(
        _ event: EdgeEvent, at now: Instant, into out: inout Outbox<EdgeEffect>
    ) {
        switch state {
        case .reading(let state): enter(reading(state, event, now, &out))
        case .responding(let state): enter(responding(state, event, now, &out))
        case .open(let session): enter(open(session, event, now, &out))
        case .closing(let deadline): enter(closing(deadline, event, now, &out))
        case .lingering(let deadline): enter(lingering(deadline, event, now, &out))
        case .finished: break
        }
    }

    /// Like the event `respond`, but adds `common` to the response's fields, and writes into the
    /// storage of an empty `buffer`.
    package mutating func respond(
        _ response: HTTPResponse, adding common: HTTPFields, buffer: consuming [UInt8],
        at now: Instant, into out: inout Outbox<EdgeEffect>
    ) {
        guard case .responding(let state) = state else { return }
        enter(write(response, common, buffer, state, now, &out))
    }

    private mutating func enter(_ next: State) {
        state = next
        status = ConnectionStatus()
        switch state {
        case .reading(let reading):
            status.heldBytes = requests.heldBytes
            status.deadline = reading.deadline
        case .responding(let responding):
            status.wantsBytes = requests.bufferedBytes < limits.maximumBacklogBytes
            status.heldBytes = requests.heldBytes
            if requests.isStreaming {
                status.deadline = responding.lastReceivedAt + limits.bodyTimeout
            }
        case .open(let session):
            status.isOpen = true
            status.allowsCompression = frames.allowsCompression
            status.heldBytes = frames.heldBytes
            status.deadline = session.deadline(limits)
        case .closing(let deadline):
            status.heldBytes = frames.heldBytes
            status.deadline = deadline
        case .lingering(let deadline):
            status.isLingering = true
            status.deadline = deadline
        case .finished:
            status.isFinished = true
            status.wantsBytes = false
        }
        if status.isLingering || status.isFinished {
            // Free the incomplete input.
            requests = HTTP1Parser(limits: limits.http)
            frames = WebSocketParser(role: .server, maximumMessageBytes: 0)
        }
    }
}

extension ClientEdge {
    /// A request is being received. Can transition to any state except `closing`.
    struct Reading: Equatable, Sendable {
        var deadline: Instant
        /// True until the first request of the connection is complete.
        var isFirst: Bool
        /// True once `head` was emitted for this request.
        var isHeadReported = false
    }

    /// The node is handling a request. Can transition to `reading`, `responding`, `lingering` or
    /// `finished`.
    struct Responding: Equatable, Sendable {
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
        var lastReceivedAt: Instant
        /// When a ping was sent, if nothing has arrived since.
        var pingSentAt: Instant?

        func deadline(_ limits: EdgeLimits) -> Instant {
            pingSentAt.map { $0 + limits.pongTimeout } ?? lastReceivedAt + limits.pingInterval
        }
    }

    enum State: Equatable, Sendable {
        case reading(Reading)
        case responding(Responding)
        case open(Session)
        /// The server's close frame was sent, and the client's has not arrived yet. Can transition
        /// to `finished`.
        case closing(until: Instant)
        /// The last response or close frame was sent, and input is discarded. Can transition to
        /// `finished`.
        case lingering(until: Instant)
        case finished
    }
}
