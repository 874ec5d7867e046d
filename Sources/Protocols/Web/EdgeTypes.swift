/// What a client's port serves.
public enum EdgeKind: UInt8, Equatable, Sendable {
    /// WebSocket alone; any other request is answered with 426.
    case webSocket
    /// HTTP, peers that ask to upgrade to `parley-peer`, and WebSocket if the limits allow it.
    case http
}

/// The limits of one client connection: memory and times.
public struct EdgeLimits: Equatable, Sendable {
    /// The limits of one HTTP request.
    public var http = HTTP1Limits()
    /// Bytes of one WebSocket message.
    public var maximumMessageBytes = 1 << 20
    /// Bytes held back while a request is being answered; the driver stops reading there.
    public var maximumBacklogBytes = 65_536
    /// Unread bytes of answers over HTTP behind which another one is still written. How much may wait for a chat client,
    /// the node decides.
    public var maximumUnreadBytes = 65_536
    /// Unread bytes of WebSocket messages beyond which the client is not read from.
    public var maximumUnreadMessageBytes = 1 << 20
    /// The same for a client that needs a token and has shown none. It also limits an incomplete message of
    /// such a client, so it must leave room for a token of 16 KiB.
    public var maximumAnonymousBytes = 32 << 10
    /// How many messages such a client may send.
    public var maximumAnonymousMessages = 64
    /// Pings of one batch that are answered each; of further ones only the latest.
    public var maximumPongsPerBatch = 16
    /// From the connection, or from a request's first byte, to the end of its head. After that, how long the
    /// next bytes of the body may take.
    public var handshakeTimeout = Interval.seconds(10)
    /// How long an HTTP connection may wait for its next request.
    public var keepAliveTimeout = Interval.seconds(75)
    /// How long the next bytes of a body that comes in parts may take.
    public var bodyTimeout = Interval.seconds(60)
    /// Silence after which a WebSocket client is pinged.
    public var pingInterval = Interval.seconds(25)
    /// Further silence after that ping, after which the connection is closed.
    public var pongTimeout = Interval.seconds(20)
    /// How long to wait for the client's close frame after ours.
    public var closeTimeout = Interval.seconds(5)
    /// How long a refused client may go on sending before the socket is closed under it.
    public var lingerTimeout = Interval.seconds(2)
    /// Accept a client's offer to compress WebSocket messages. The driver must then inflate them.
    public var allowsCompression = false
    /// Accept upgrades to WebSocket on an HTTP port.
    public var allowsWebSocket = false
    /// Emit `head` and `refusing`.
    public var reportsHeads = false

    /// The usual limits.
    public init() {}
}

/// The input of `ClientEdge`.
public enum EdgeEvent: Equatable, Sendable {
    /// Bytes arrived.
    case received([UInt8])
    /// The client will send no more (FIN).
    case endOfStream
    /// The connection broke; nothing can be sent any more.
    case reset
    /// Time passed; early ticks do nothing.
    case tick
    /// The node ends the conversation; the code must be sendable. On HTTP the request that is
    /// being answered still gets its answer.
    case close(WebSocketCloseCode, reason: String)
    /// The memory for clients is exhausted. This connection drops its unfinished input, tells the client,
    /// and ends.
    case overfull
    /// Refuses the request whose `head` was handed out last, without reading its body.
    indirect case refuse(HTTPResponse)
    /// A compressed message that was handed out cannot be inflated, or is invalid. Ignored
    /// unless the WebSocket is open: a close frame behind the message may have ended it already.
    case unreadable(WebSocketError)
    /// The answer to the request that was handed out last; ignored if there is none.
    indirect case respond(HTTPResponse)
    /// More of that answer's body, if it has a `length`.
    case respondPart([UInt8])
}

/// The output of `ClientEdge`.
public enum EdgeEffect: Equatable, Sendable {
    /// Send these bytes, after all that was to be sent before.
    case write([UInt8])
    /// The WebSocket is open; frames may be sent until `closed`. `isForeign` if a page of another site
    /// opened it.
    case opened(isForeign: Bool)
    /// A whole text message, valid UTF-8.
    case text([UInt8])
    /// A whole binary message.
    case binary([UInt8])
    /// A whole compressed message of this kind. Inflate it within the message limit, check a text
    /// for UTF-8, and use it as if it had come plain; or else step `unreadable` at once.
    case compressed(WebSocketOpcode, [UInt8])
    /// A request to be answered with `respond`; the next comes only after that.
    indirect case request(HTTPRequest)
    /// The head of a request whose long body has not arrived yet; the last effect of its step. Step
    /// `refuse`, or else write `100 Continue` if the client expects it.
    indirect case head(HTTPRequest, expectsContinue: Bool)
    /// What is known of the request that the next `write` refuses.
    indirect case refusing(HTTPRequest)
    /// More of the body of a request whose body comes in parts.
    case part([UInt8])
    /// That body is complete.
    case bodyEnd
    /// The stream belongs to a peer link from here on; these bytes are its first. The machine
    /// takes no further event.
    indirect case upgradePeer(HTTPRequest, leftover: [UInt8])
    /// The WebSocket is no longer open; comes once after `opened`. The code is the client's if it
    /// closed first, else ours; 1005 when a close had none, 1006 when there was no close.
    case closed(WebSocketCloseCode)
    /// A request was refused or timed out, and was answered with this status: for one debug line.
    case refused(HTTPStatus)
    /// Flush, then shut down the sending half and go on reading, so that a client that is still
    /// sending reads our last words before the socket is reset (RFC 9112, 9.6).
    case endOutput
    /// Flush what can be flushed, then close the socket. The last effect of a connection.
    case disconnect
}
