import LiveCodecs
import ParleyKernel
import ParleyWeb

/// How a client's connection ended.
public enum WebSocketEnd: Equatable, Sendable, CustomStringConvertible {
    /// The TCP connection could not be established.
    case notConnected(ConnectError)
    /// The server's response to the WebSocket handshake was invalid or late.
    case refused(String)
    /// One side closed it; 1005 stands for a close without a code.
    case closed(WebSocketCloseCode, reason: String)
    /// The connection broke, or the server violated the protocol.
    case lost(String)

    public var description: String {
        switch self {
        case .notConnected(let error): "cannot connect: \(error)"
        case .refused(let reason): "refused: \(reason)"
        case .closed(let code, let reason):
            "closed with \(code.rawValue)" + (reason.isEmpty ? "" : " (\(reason))")
        case .lost(let reason): "connection lost: \(reason)"
        }
    }
}

/// Receives the events of one client's connection. Called only on the loop's thread.
public protocol WebSocketClientHandler: AnyObject {
    /// The connection is open: messages may be sent.
    func webSocketOpened(_ client: WebSocketClient)
    /// A complete message arrived, text or binary.
    func webSocket(_ client: WebSocketClient, received message: [UInt8])
    /// Offers a complete text message without copying it. The buffer is valid only during the call,
    /// and its UTF-8 is not validated. Return true to consume the message, or false to have it
    /// delivered as usual.
    func webSocket(_ client: WebSocketClient, consumeInPlace text: UnsafeRawBufferPointer) -> Bool
    /// The last call. It comes exactly once, even if the connection never opened.
    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd)
}

extension WebSocketClientHandler {
    /// By default, all messages are copied and validated.
    public func webSocket(
        _ client: WebSocketClient, consumeInPlace text: UnsafeRawBufferPointer
    ) -> Bool { false }
}

/// The client side of one WebSocket connection (RFC 6455).
///
/// ## Overview
/// It answers pings. It does not reconnect; create a new client instead. It keeps itself alive
/// while connecting or open, and retains its handler until it has called `webSocket(_:ended:)`.
public final class WebSocketClient: StreamHandler {
    private enum State: Equatable {
        case connecting
        /// The request was sent. The payload is the response received so far.
        case upgrading([UInt8])
        case open
        /// Our close frame was sent.
        case closing
        case finished
    }

    public let url: WebSocketURL
    private let loop: Loop
    private var handler: (any WebSocketClientHandler)?
    private var state = State.connecting
    private var stream: Stream?
    private var connector: Connector?
    private var parser: WebSocketParser
    private let offersCompression: Bool
    private let trust: TLSContext?
    private var prng: Prng
    private var key = ""
    private let timer: Timer
    public private(set) var lastReceivedAt: Instant
    /// The IP addresses tried, in order. If a connection was made, the last one is its address.
    public private(set) var triedAddresses: [String] = []
    /// True if the host has an address that was neither tried nor avoided.
    public private(set) var hasUntriedAddress = false
    /// Ticks of `startKeepAlive` since bytes were last received.
    private var silentTicks = 0

    /// Starts connecting. `timeoutMilliseconds` covers everything up to the end of the handshake.
    /// Messages are compressed if the server accepts the offer; `maximumMessageBytes` limits the
    /// uncompressed size. With `trust` the connection uses TLS, regardless of the URL's scheme. IP
    /// addresses in `avoided` are tried last.
    public init(
        loop: Loop, url: WebSocketURL, source: String? = nil, timeoutMilliseconds: Int64 = 5000,
        maximumMessageBytes: Int = 16 << 20, offersCompression: Bool = true,
        trust: TLSContext? = nil, avoiding avoided: [String] = [],
        handler: any WebSocketClientHandler
    ) {
        self.loop = loop
        self.url = url
        self.handler = handler
        self.offersCompression = offersCompression
        self.trust = trust
        parser = WebSocketParser(role: .client, maximumMessageBytes: maximumMessageBytes)
        // Masks must be unpredictable to protect proxies (RFC 6455, 10.3), so the seed comes from
        // the system.
        prng = Prng(seed: randomNumber())
        lastReceivedAt = loop.now
        timer = Timer(loop: loop)
        timer.start(milliseconds: timeoutMilliseconds) { self.onTimeout() }
        connector = Connector(
            loop: loop, host: url.host, port: url.port, source: source,
            timeoutMilliseconds: timeoutMilliseconds, avoiding: avoided
        ) { self.onConnected($0) }
    }

    /// True while messages may be sent.
    public var isOpen: Bool { state == .open }

    /// Sends one text message, which must be UTF-8; ignored unless the connection is open.
    public func send(text: [UInt8]) {
        guard isOpen else { return }
        let deflated = parser.allowsCompression ? loop.deflate.deflated(text) : nil
        stream?.write(
            WebSocketFrame.encoded(
                .text, deflated ?? text, isCompressed: deflated != nil, mask: nextMask()))
    }

    /// Sends a close frame and waits up to two seconds for the reply. Then `ended` is called.
    public func close(_ code: WebSocketCloseCode = .normal) {
        switch state {
        case .open:
            stream?.write(WebSocketFrame.close(code, mask: nextMask()))
            state = .closing
            timer.start(milliseconds: 2000) { self.onTimeout() }
        case .connecting, .upgrading:
            finish(.closed(code, reason: ""))
        case .closing, .finished:
            break
        }
    }

    /// Drops the connection without a closing handshake, for example if the server seems dead. Then
    /// `ended` is called.
    public func abandon(_ reason: String) { finish(.lost(reason)) }

    /// Starts pinging the server after 1.5 s of silence and abandoning it after 3.5 s. A frozen
    /// process keeps its connections open, so nothing else would reveal the failure. Ignored unless
    /// the connection is open.
    public func startKeepAlive() {
        guard isOpen else { return }
        // Count ticks, not time: while this process is suspended or blocked, it cannot receive
        // anything either.
        timer.start(milliseconds: 250, repeating: 250) { [self] in
            silentTicks += 1
            if silentTicks == 6 {
                stream?.write(WebSocketFrame.encoded(.ping, [], mask: nextMask()))
            }
            if silentTicks == 14 { abandon("no answer to a ping") }
        }
    }

    private func releaseConnector() {
        guard let connector else { return }
        triedAddresses = connector.tried
        hasUntriedAddress = connector.hasUntriedAddress
        self.connector = nil
    }

    private func nextMask() -> WebSocketMask {
        WebSocketMask(UInt32(truncatingIfNeeded: prng.next()))
    }

    // MARK: - Events

    private func onConnected(_ result: Result<Stream, ConnectError>) {
        releaseConnector()
        switch result {
        case .failure(let error): finish(.notConnected(error))
        case .success(let stream):
            guard case .connecting = state else {
                stream.close()
                return
            }
            self.stream = stream
            state = .upgrading([])
            key = WebSocketHandshake.key(drawing: &prng)
            stream.start(self)
            if let trust { stream.encrypt(trust, host: url.host) }
            stream.write(
                WebSocketHandshake.request(
                    host: url.authority, target: url.target, key: key,
                    offersCompression: offersCompression))
        }
    }

    private func onTimeout() {
        switch state {
        case .connecting: finish(.notConnected(.timedOut))
        case .upgrading: finish(.refused("no answer to the handshake in time"))
        case .closing: finish(.closed(.noStatus, reason: "the server did not answer the close"))
        case .open, .finished: break
        }
    }

    public func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        lastReceivedAt = loop.now
        silentTicks = 0
        switch state {
        case .upgrading(var reply):
            reply.append(contentsOf: bytes)
            state = .upgrading(reply)
            readReply(reply)
        case .open, .closing:
            var rest = bytes[...]
            if parser.isBetweenMessages { offerInPlace(&rest) }
            parser.feed(Array(rest))
            readMessages()
        case .connecting, .finished:
            break
        }
    }

    /// Offers the handler the leading uncompressed text frames without copying them, so that a load
    /// generator can keep up with the server.
    private func offerInPlace(_ bytes: inout Slice<UnsafeRawBufferPointer>) {
        guard let handler else { return }
        while isOpen, bytes.count >= 4, bytes.first == 0x81 {
            let start = bytes.startIndex
            let shortLength = Int(bytes[start + 1])
            let length =
                shortLength == 126
                ? Int(bytes[start + 2]) << 8 | Int(bytes[start + 3]) : shortLength
            let text = bytes.dropFirst(shortLength == 126 ? 4 : 2)
            guard shortLength <= 126, length <= text.count,
                handler.webSocket(self, consumeInPlace: .init(rebasing: text.prefix(length)))
            else { return }
            bytes = text.dropFirst(length)
        }
    }

    private func readReply(_ bytes: [UInt8]) {
        do {
            guard let reply = try UpgradeReply.read(bytes) else { return }
            guard
                WebSocketHandshake.accepts(
                    reply, key: key, offeredCompression: offersCompression)
            else {
                finish(
                    .refused(
                        "the server responded with \(reply.status.code) \(reply.status.reason)"))
                return
            }
            parser = WebSocketParser(
                role: .client, maximumMessageBytes: parser.maximumMessageBytes,
                allowsCompression: WebSocketHandshake.agreesToCompression(reply))
            state = .open
            timer.stop()
            handler?.webSocketOpened(self)
            parser.feed(reply.rest)
            readMessages()
        } catch {
            finish(.refused("the answer is not HTTP: \(error.explanation)"))
        }
    }

    private func readMessages() {
        do throws(WebSocketError) {
            while let input = try parser.next() {
                switch input {
                case .text(let message), .binary(let message):
                    guard isOpen else { continue }
                    handler?.webSocket(self, received: message)
                case .compressed(let kind, let bytes):
                    guard isOpen else { continue }
                    let limit = parser.maximumMessageBytes
                    handler?.webSocket(
                        self, received: try loop.deflate.inflated(bytes, as: kind, limit: limit))
                case .ping(let payload):
                    guard isOpen else { continue }
                    stream?.write(WebSocketFrame.encoded(.pong, payload, mask: nextMask()))
                case .pong: break
                case .close(let code, let reason):
                    if isOpen { stream?.write(WebSocketFrame.close(code, mask: nextMask())) }
                    finish(.closed(code ?? .noStatus, reason: reason))
                    return
                }
            }
        } catch {
            stream?.write(
                WebSocketFrame.close(
                    error.closeCode, reason: error.explanation, mask: nextMask()))
            finish(.lost("the server violated the protocol: \(error.explanation)"))
        }
    }

    public func streamReachedEnd(_ stream: Stream) {
        finish(.lost("the server closed the connection"))
    }

    public func stream(_ stream: Stream, closed end: StreamEnd) {
        finish(.lost(end.description))
    }

    private func finish(_ end: WebSocketEnd) {
        if case .finished = state { return }
        let wasUpgraded = state == .open || state == .closing
        state = .finished
        timer.close()
        connector?.cancel()
        releaseConnector()
        if wasUpgraded { stream?.closeAfterFlush(within: 500) } else { stream?.close() }
        stream = nil
        handler.take()?.webSocket(self, ended: end)
    }
}
