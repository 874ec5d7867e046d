/// The protocols that a client port serves.
public enum EdgeKind: UInt8, Equatable, Sendable {
    /// WebSocket only; any other request gets a 426 response.
    case webSocket
    /// HTTP, upgrades to `parley-peer`, and WebSocket if `allowsWebSocket` is set.
    case http
}

/// The memory limits and timeouts of one client connection.
public struct EdgeLimits: Equatable, Sendable {
    /// The limits of one HTTP request.
    public var http = HTTP1Limits()
    /// The maximum size of a WebSocket message.
    public var maximumMessageBytes = 1 << 20
    /// The input buffered while a request is being handled. The driver stops reading at this limit.
    public var maximumBacklogBytes = 65_536
    /// Another HTTP response is written only while the client's unread bytes are within this limit.
    /// The node sets the limit for chat clients.
    public var maximumUnreadBytes = 65_536
    /// The driver stops reading from a client that has more unread bytes of WebSocket messages than
    /// this.
    public var maximumUnreadMessageBytes = 1 << 20
    /// The same limit for a client that still has to authenticate. It also limits such a client's
    /// incomplete message, so it must leave room for a 16 KiB token.
    public var maximumAnonymousBytes = 32 << 10
    /// The number of messages that a client may send before it authenticates.
    public var maximumAnonymousMessages = 64
    /// The number of pings in one read that each get a pong. Of any further pings, only the latest
    /// does.
    public var maximumPongsPerBatch = 16
    /// The time allowed from the accept, or from a request's first byte, to the end of its head.
    /// After that, the maximum pause within its body.
    public var handshakeTimeout = Interval.seconds(10)
    /// How long an HTTP connection may be idle between requests.
    public var keepAliveTimeout = Interval.seconds(75)
    /// The maximum pause within a streamed body.
    public var bodyTimeout = Interval.seconds(60)
    /// The idle time after which a WebSocket client is pinged.
    public var pingInterval = Interval.seconds(25)
    /// The further idle time after that ping, after which the connection is closed.
    public var pongTimeout = Interval.seconds(20)
    /// How long to wait for the client's close frame after sending the server's.
    public var closeTimeout = Interval.seconds(5)
    /// How long a rejected client may keep sending before the socket is closed.
    public var lingerTimeout = Interval.seconds(2)
    /// Accept a client's offer to compress WebSocket messages. The driver must then inflate them.
    public var allowsCompression = false
    /// Accept upgrades to WebSocket on an HTTP port.
    public var allowsWebSocket = false
    /// Emit `head` and `refusing`.
    public var reportsHeads = false

    public init() {}
}

/// The input of `ClientEdge`.
public enum EdgeEvent: Equatable, Sendable {
    case received([UInt8])
    /// The client will send no more (FIN).
    case endOfStream
    /// The connection was reset; nothing more can be sent.
    case reset
    /// A tick before the deadline has no effect.
    case tick
    /// The node closes the connection; the code must be sendable. On HTTP, the current request
    /// still gets its response.
    case close(WebSocketCloseCode, reason: String)
    /// The memory for clients is exhausted. The connection drops its incomplete input, notifies the
    /// client and closes.
    case memoryExhausted
    /// Rejects the request whose `head` was emitted last, without reading its body.
    indirect case refuse(HTTPResponse)
    /// An emitted compressed message cannot be inflated or is invalid. Ignored unless the WebSocket
    /// is open, because a close frame after the message may already have closed it.
    case unreadable(WebSocketError)
    /// The response to the request that was emitted last; ignored if there is none.
    indirect case respond(HTTPResponse)
    /// The next part of that response's body, if it has a `length`.
    case respondPart([UInt8])
}

/// The output of `ClientEdge`.
public enum EdgeEffect: Equatable, Sendable {
    /// Send these bytes, after all earlier writes.
    case write([UInt8])
    /// The WebSocket is open; frames may be sent until `closed`.
    case opened
    /// A complete text message, valid UTF-8.
    case text([UInt8])
    /// A complete binary message.
    case binary([UInt8])
    /// A complete compressed message. The driver must inflate it within the message limit, validate
    /// text as UTF-8 and treat it like an uncompressed message. On failure it must deliver
    /// `unreadable` immediately.
    case compressed(WebSocketOpcode, [UInt8])
    /// A request to be answered with `respond`. The next request is emitted only after that.
    indirect case request(HTTPRequest)
    /// The head of a request whose long body has not arrived yet; always the last effect of its
    /// step. The driver must either deliver `refuse` or, if the client expects it, write `100
    /// Continue`.
    indirect case head(HTTPRequest, expectsContinue: Bool)
    /// The parsed part of the request that the next `write` rejects.
    indirect case refusing(HTTPRequest)
    /// The next part of a streamed request body.
    case part([UInt8])
    /// The streamed request body is complete.
    case bodyEnd
    /// The stream now belongs to a peer link, starting with the `leftover` bytes. The machine
    /// accepts no further events.
    indirect case upgradePeer(HTTPRequest, leftover: [UInt8])
    /// The WebSocket has closed; emitted once after `opened`. The code is the client's if it closed
    /// first, and otherwise the server's. It is 1005 for a close frame without a code, and 1006 if
    /// there was no close frame.
    case closed(WebSocketCloseCode)
    /// The `ClientFilter` rejects a request; the response follows. Used for a log line.
    indirect case filtered(ClientFilter.Refusal)
    /// A request was rejected or timed out with this status. Used for a debug log line.
    case refused(HTTPStatus)
    /// Flush, then shut down the write side and keep reading, so that a client that is still
    /// sending receives the last response before the socket is reset (RFC 9112, 9.6).
    case endOutput
    /// Flush as much as possible, then close the socket. Always a connection's last effect.
    case disconnect
}
