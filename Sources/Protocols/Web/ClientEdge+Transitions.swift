/// The transitions of a client connection, one function for each state.
extension ClientEdge.State {
    typealias Context = ClientEdge.Context
    typealias Effects = Outbox<EdgeEffect>

    /// A body of at least this size is written separately from the head, so that it is not copied
    /// and the driver can share it between connections.
    private static let separateBodyBytes = 32 << 10

    consuming func nextState(_ event: EdgeEvent, in context: Context, _ out: inout Effects) -> Self
    {
        switch consume self {
        case .reading(let reading):
            ClientEdge.State.reading(reading, event, context, &out)
        case .responding(let responding):
            ClientEdge.State.responding(responding, event, context, &out)
        case .open(let session):
            ClientEdge.State.open(session, event, context, &out)
        case .closing(let closing):
            ClientEdge.State.closing(closing, event, context, &out)
        case .lingering(let deadline):
            ClientEdge.State.lingering(deadline, event, context, &out)
        case .finished:
            .finished
        }
    }

    // MARK: HTTP

    private static func reading(
        _ reading: consuming ClientEdge.Reading, _ event: EdgeEvent, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        switch event {
        case .received(let bytes):
            if reading.parser.isIdle, !reading.isFirst {
                reading.deadline = context.now + context.limits.handshakeTimeout
            }
            reading.parser.feed(bytes)
            return readRequests(reading, context, &out)
        case .tick:
            guard context.now >= reading.deadline else { return .reading(reading) }
            guard reading.isFirst || !reading.parser.isIdle else { return disconnect(&out) }
            return refuse(
                .problem(.requestTimeout, "The request took too long to arrive.", closes: true),
                to: reading.parser.partialHead, context, &out)
        case .endOfStream, .reset, .close: return disconnect(&out)
        case .memoryExhausted:
            return refuse(
                .problem(
                    .serviceUnavailable,
                    "The node holds too many unfinished requests; try again shortly.",
                    fields: ["Retry-After": "5"], closes: true),
                to: reading.parser.partialHead, context, &out)
        case .refuse(let response):
            return refuse(response, to: reading.parser.partialHead, context, &out)
        case .respond, .respondPart, .unreadable: return .reading(reading)
        }
    }

    private static func readRequests(
        _ reading: consuming ClientEdge.Reading, _ context: Context, _ out: inout Effects
    ) -> Self {
        var expectsContinue = false
        do {
            while true {
                switch try reading.parser.nextKeepingHead() {
                case .needsBytes:
                    // On a slow link, a body may take any amount of time as long as bytes keep
                    // arriving.
                    if reading.parser.isInBody {
                        reading.deadline = context.now + context.limits.handshakeTimeout
                    }
                    if context.limits.reportsHeads, !reading.isHeadReported,
                        reading.parser.isInLongBody
                    {
                        reading.isHeadReported = true
                        let head = reading.parser.partialHead
                        out.emit(.head(head, expectsContinue: expectsContinue))
                    }
                    return .reading(reading)
                case .expectsContinue
                where context.limits.reportsHeads && reading.parser.isInLongBody:
                    expectsContinue = true
                case .expectsContinue:
                    out.emit(.write(HTTPResponse(.continue).encoded(keepsAlive: true)))
                case .request(let request):
                    return begin(request, reading.parser, context, &out)
                case .part, .end: preconditionFailure("a streamed body must follow its request")
                }
            }
        } catch {
            let text = "\(error.status.reason): \(error.explanation)."
            return refuse(
                .problem(error.status, text, closes: true), to: reading.parser.partialHead, context,
                &out)
        }
    }

    private static func begin(
        _ request: HTTPRequest, _ parser: consuming HTTP1Parser, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        switch context.kind {
        case .webSocket: return beginWebSocket(request, parser, context, &out)
        case .http where context.limits.allowsWebSocket && request.asksUpgrade(to: "websocket"):
            return beginWebSocket(request, parser, context, &out)
        case .http where request.asksUpgrade(to: "parley-peer"):
            let response = HTTPResponse(.switchingProtocols, fields: ["Upgrade": "parley-peer"])
            out.emit(.write(response.encoded(keepsAlive: true)))
            out.emit(.upgradePeer(request, leftover: parser.takeRest()))
            return .finished
        case .http:
            let responding = ClientEdge.Responding(
                parser: parser, isHead: request.method == .head, version: request.version,
                keepsAlive: request.keepsAlive, lastReceivedAt: context.now)
            out.emit(.request(request))
            guard responding.parser.isStreaming else { return .responding(responding) }
            // An HTTP/1.0 client would take an interim response for the final one.
            if request.version == .http11,
                request.fields.contains(token: "100-continue", in: "expect")
            {
                out.emit(.write(HTTPResponse(.continue).encoded(keepsAlive: true)))
            }
            return readBody(responding, context, &out)
        }
    }

    private static func beginWebSocket(
        _ request: HTTPRequest, _ parser: consuming HTTP1Parser, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        let isCompressionNegotiated: Bool
        do {
            let response = try WebSocketHandshake.answer(
                to: request, compression: context.limits.allowsCompression)
            isCompressionNegotiated = response.fields.count(of: WebSocketExtension.field) > 0
            out.emit(.write(response.encoded(keepsAlive: true)))
        } catch {
            return refuse(error.response, to: request, context, &out)
        }
        out.emit(.opened(isForeign: request.isFromForeignPage))
        var session = ClientEdge.Session(
            parser: WebSocketParser(
                role: .server, maximumMessageBytes: context.limits.maximumMessageBytes,
                allowsCompression: isCompressionNegotiated),
            lastReceivedAt: context.now)
        session.parser.feed(parser.takeRest())
        return readFrames(session, context, &out)
    }

    /// Emits the parts of a streamed body that have arrived.
    private static func readBody(
        _ responding: consuming ClientEdge.Responding, _ context: Context, _ out: inout Effects
    ) -> Self {
        do {
            while responding.parser.isStreaming {
                switch try responding.parser.next() {
                case .part(let bytes): out.emit(.part(bytes))
                case .end: out.emit(.bodyEnd)
                case .needsBytes, .expectsContinue, .request: return .responding(responding)
                }
            }
            return .responding(responding)
        } catch {
            let text = "\(error.status.reason): \(error.explanation)."
            return refuse(.problem(error.status, text, closes: true), to: nil, context, &out)
        }
    }

    private static func responding(
        _ responding: consuming ClientEdge.Responding, _ event: EdgeEvent, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        switch event {
        case .received(let bytes):
            responding.parser.feed(bytes)
            responding.lastReceivedAt = context.now
            if responding.parser.isStreaming { return readBody(responding, context, &out) }
            // `wantsBytes` became false long ago; a driver may overshoot by what it had already
            // read.
            guard responding.parser.bufferedBytes <= 8 * context.limits.maximumBacklogBytes else {
                return disconnect(&out)
            }
            return .responding(responding)
        case .endOfStream where responding.parser.isStreaming:
            // The rest of the body will never arrive.
            return disconnect(&out)
        case .endOfStream, .close:
            // A client that has only half-closed can still read the response.
            responding.keepsAlive = false
            return .responding(responding)
        case .memoryExhausted:
            // The current request still gets its response; pipelined requests are dropped.
            _ = responding.parser.takeRest()
            responding.keepsAlive = false
            return .responding(responding)
        case .reset: return disconnect(&out)
        case .tick:
            guard responding.parser.isStreaming,
                context.now >= responding.lastReceivedAt + context.limits.bodyTimeout
            else { return .responding(responding) }
            return disconnect(&out)
        case .unreadable, .refuse: return .responding(responding)
        case .respondPart(let bytes):
            out.emit(.write(bytes))
            responding.remainingBodyBytes -= bytes.count
            return responding.remainingBodyBytes > 0
                ? .responding(responding) : finishResponse(responding, context, &out)
        case .respond(let response):
            // If the response precedes the end of the request body, close the connection after it.
            responding.keepsAlive =
                responding.keepsAlive && !response.closes && !responding.parser.isStreaming
            let isSeparate =
                response.body.count >= separateBodyBytes && !responding.isHead
                && !response.status.forbidsBody
            out.emit(
                .write(
                    response.encoded(
                        keepsAlive: responding.keepsAlive, version: responding.version,
                        omitsBody: responding.isHead || isSeparate)))
            if isSeparate { out.emit(.write(response.body)) }
            if let length = response.length, !responding.isHead, length > response.body.count {
                responding.remainingBodyBytes = length - response.body.count
                return .responding(responding)
            }
            return finishResponse(responding, context, &out)
        }
    }

    /// Called when the response is complete. Reads the next request or closes the connection.
    private static func finishResponse(
        _ responding: consuming ClientEdge.Responding, _ context: Context, _ out: inout Effects
    ) -> Self {
        guard responding.keepsAlive else {
            let isSending = responding.parser.isStreaming || responding.parser.bufferedBytes > 0
            return isSending ? linger(context, &out) : disconnect(&out)
        }
        let timeout =
            responding.parser.isIdle
            ? context.limits.keepAliveTimeout : context.limits.handshakeTimeout
        let reading = ClientEdge.Reading(
            parser: responding.parser, deadline: context.now + timeout, isFirst: false)
        return readRequests(reading, context, &out)
    }

    // MARK: WebSocket

    private static func open(
        _ session: consuming ClientEdge.Session, _ event: EdgeEvent, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        switch event {
        case .received(let bytes):
            session.lastReceivedAt = context.now
            session.pingSentAt = nil
            session.parser.feed(bytes)
            return readFrames(session, context, &out)
        case .endOfStream, .reset:
            out.emit(.closed(.abnormal))
            return disconnect(&out)
        case .tick:
            guard context.now >= session.deadline(context.limits) else { return .open(session) }
            guard session.pingSentAt == nil else {
                out.mark(.silentClientDropped)
                let reason = "pong timeout"
                out.emit(.write(WebSocketFrame.close(.internalError, reason: reason)))
                out.emit(.closed(.abnormal))
                return disconnect(&out)
            }
            out.mark(.silentClientPinged)
            session.pingSentAt = context.now
            out.emit(.write(WebSocketFrame.encoded(.ping, [])))
            return .open(session)
        case .close(let code, let reason):
            out.emit(.write(WebSocketFrame.close(code, reason: reason)))
            out.emit(.closed(code))
            return .closing(
                ClientEdge.Closing(
                    parser: session.parser, deadline: context.now + context.limits.closeTimeout))
        case .unreadable(let error): return fail(error, context, &out)
        case .memoryExhausted:
            let code = WebSocketCloseCode.tryAgainLater
            let reason = "the node holds too many unfinished messages"
            out.emit(.write(WebSocketFrame.close(code, reason: reason)))
            out.emit(.closed(code))
            return linger(context, &out)
        case .respond, .respondPart, .refuse: return .open(session)
        }
    }

    private static func readFrames(
        _ session: consuming ClientEdge.Session, _ context: Context, _ out: inout Effects
    ) -> Self {
        var pongs = 0
        var latestPing: [UInt8]?
        do {
            while let input = try session.parser.next() {
                switch input {
                case .text(let message): out.emit(.text(message))
                case .binary(let message): out.emit(.binary(message))
                case .compressed(let kind, let bytes): out.emit(.compressed(kind, bytes))
                case .ping(let payload):
                    // Answer the first few pings in order. In a flood, answer only the latest of
                    // the rest, as RFC 6455, 5.5.3 allows.
                    if pongs < context.limits.maximumPongsPerBatch {
                        pongs += 1
                        out.emit(.write(WebSocketFrame.encoded(.pong, payload)))
                    } else {
                        latestPing = payload
                    }
                case .pong: break
                case .close(let code, _):
                    out.emit(.write(WebSocketFrame.close(code)))
                    out.emit(.closed(code ?? .noStatus))
                    return disconnect(&out)
                }
            }
        } catch {
            return fail(error, context, &out)
        }
        if let latestPing { out.emit(.write(WebSocketFrame.encoded(.pong, latestPing))) }
        return .open(session)
    }

    /// Fails the connection after a protocol violation by the client (RFC 6455, 7.1.7).
    private static func fail(
        _ error: WebSocketError, _ context: Context, _ out: inout Effects
    ) -> Self {
        out.mark(.junkRefused)
        out.emit(.write(WebSocketFrame.close(error.closeCode, reason: error.explanation)))
        out.emit(.closed(error.closeCode))
        return linger(context, &out)
    }

    private static func closing(
        _ closing: consuming ClientEdge.Closing, _ event: EdgeEvent, _ context: Context,
        _ out: inout Effects
    ) -> Self {
        switch event {
        case .received(let bytes):
            closing.parser.feed(bytes)
            do {
                while let input = try closing.parser.next() {
                    if case .close = input { return disconnect(&out) }
                }
            } catch {
                return disconnect(&out)
            }
            return .closing(closing)
        case .endOfStream, .reset, .memoryExhausted: return disconnect(&out)
        case .tick:
            return context.now >= closing.deadline ? disconnect(&out) : .closing(closing)
        case .close, .respond, .respondPart, .unreadable, .refuse: return .closing(closing)
        }
    }

    // MARK: Closing

    private static func lingering(
        _ deadline: Instant, _ event: EdgeEvent, _ context: Context, _ out: inout Effects
    ) -> Self {
        switch event {
        case .endOfStream, .reset: return disconnect(&out)
        case .tick:
            return context.now >= deadline ? disconnect(&out) : .lingering(until: deadline)
        case .received, .close, .respond, .respondPart, .unreadable, .memoryExhausted, .refuse:
            return .lingering(until: deadline)
        }
    }

    private static func refuse(
        _ response: HTTPResponse, to head: HTTPRequest?, _ context: Context, _ out: inout Effects
    ) -> Self {
        out.mark(.junkRefused)
        if context.limits.reportsHeads, let head { out.emit(.refusing(head)) }
        out.emit(.write(response.encoded(keepsAlive: false)))
        out.emit(.refused(response.status))
        return linger(context, &out)
    }

    private static func linger(_ context: Context, _ out: inout Effects) -> Self {
        out.emit(.endOutput)
        return .lingering(until: context.now + context.limits.lingerTimeout)
    }

    private static func disconnect(_ out: inout Effects) -> Self {
        out.emit(.disconnect)
        return .finished
    }
}
