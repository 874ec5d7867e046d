/// The transitions of a client connection, one function for each state.
extension ClientEdge {
    typealias Effects = Outbox<EdgeEffect>

    /// A body of at least this size is written separately from the head, so that it is not copied
    /// and the driver can share it between connections.
    private static let separateBodyBytes = 32 << 10

    // MARK: HTTP

    mutating func reading(
        _ reading: consuming Reading, _ event: EdgeEvent, _ now: Instant, _ out: inout Effects
    ) -> State {
        switch event {
        case .received(let bytes):
            if requests.isIdle, !reading.isFirst {
                reading.deadline = now + limits.handshakeTimeout
            }
            requests.feed(bytes)
            return readRequests(reading, now, &out)
        case .tick:
            guard now >= reading.deadline else { return .reading(reading) }
            guard reading.isFirst || !requests.isIdle else { return disconnect(&out) }
            return refuse(
                .problem(.requestTimeout, "The request took too long to arrive.", closes: true),
                to: requests.partialHead, now, &out)
        case .endOfStream, .reset, .close: return disconnect(&out)
        case .memoryExhausted:
            return refuse(
                .problem(
                    .serviceUnavailable,
                    "The node holds too many unfinished requests; try again shortly.",
                    fields: ["Retry-After": "5"], closes: true),
                to: requests.partialHead, now, &out)
        case .refuse(let response):
            return refuse(response, to: requests.partialHead, now, &out)
        case .respond, .respondPart, .unreadable: return .reading(reading)
        }
    }

    private mutating func readRequests(
        _ reading: consuming Reading, _ now: Instant, _ out: inout Effects
    ) -> State {
        var expectsContinue = false
        do {
            while true {
                switch try requests.nextKeepingHead() {
                case .needsBytes:
                    // On a slow link, a body may take any amount of time as long as bytes keep
                    // arriving.
                    if requests.isInBody {
                        reading.deadline = now + limits.handshakeTimeout
                    }
                    if limits.reportsHeads, !reading.isHeadReported, requests.isInLongBody {
                        reading.isHeadReported = true
                        let head = requests.partialHead
                        if let refusal = filter.refusal(of: head) {
                            return refuse(refusal, to: head, now, &out)
                        }
                        out.emit(.head(head, expectsContinue: expectsContinue))
                    }
                    return .reading(reading)
                case .expectsContinue where limits.reportsHeads && requests.isInLongBody:
                    expectsContinue = true
                case .expectsContinue:
                    out.emit(.write(HTTPResponse(.continue).encoded(keepsAlive: true)))
                case .request(let request):
                    return begin(request, now, &out)
                case .part, .end: preconditionFailure("a streamed body must follow its request")
                }
            }
        } catch {
            let text = "\(error.status.reason): \(error.explanation)."
            return refuse(
                .problem(error.status, text, closes: true), to: requests.partialHead, now, &out)
        }
    }

    private mutating func begin(
        _ request: consuming HTTPRequest, _ now: Instant, _ out: inout Effects
    ) -> State {
        let isLink = kind == .http && request.asksUpgrade(to: "parley-peer")
        if let refusal = isLink ? filter.refusalOfLink : filter.refusal(of: request) {
            return refuse(refusal, to: request, now, &out)
        }
        switch kind {
        case .http where isLink:
            let response = HTTPResponse(.switchingProtocols, fields: ["Upgrade": "parley-peer"])
            out.emit(.write(response.encoded(keepsAlive: true)))
            out.emit(.upgradePeer(request, leftover: requests.takeRest()))
            return .finished
        case .webSocket: return beginWebSocket(request, now, &out)
        case .http where limits.allowsWebSocket && request.asksUpgrade(to: "websocket"):
            return beginWebSocket(request, now, &out)
        case .http:
            let responding = Responding(
                isHead: request.method == .head, version: request.version,
                keepsAlive: request.keepsAlive, lastReceivedAt: now)
            // An HTTP/1.0 client would take an interim response for the final one.
            let expectsContinue =
                requests.isStreaming && request.version == .http11
                && request.fields.contains(token: "100-continue", in: "expect")
            out.emit(.request(request))
            if expectsContinue {
                out.emit(.write(HTTPResponse(.continue).encoded(keepsAlive: true)))
            }
            return readBody(responding, now, &out)
        }
    }

    private mutating func beginWebSocket(
        _ request: HTTPRequest, _ now: Instant, _ out: inout Effects
    ) -> State {
        let isCompressionNegotiated: Bool
        do {
            let response = try WebSocketHandshake.answer(
                to: request, compression: limits.allowsCompression)
            isCompressionNegotiated = response.fields.count(of: WebSocketExtension.field) > 0
            out.emit(.write(response.encoded(keepsAlive: true)))
        } catch {
            return refuse(error.response, to: request, now, &out)
        }
        out.emit(.opened)
        frames = WebSocketParser(
            role: .server, maximumMessageBytes: limits.maximumMessageBytes,
            allowsCompression: isCompressionNegotiated)
        frames.feed(requests.takeRest())
        return readFrames(Session(lastReceivedAt: now), now, &out)
    }

    /// Emits the parts of a streamed body that have arrived.
    private mutating func readBody(
        _ responding: Responding, _ now: Instant, _ out: inout Effects
    ) -> State {
        do {
            while requests.isStreaming {
                switch try requests.next() {
                case .part(let bytes): out.emit(.part(bytes))
                case .end: out.emit(.bodyEnd)
                case .needsBytes, .expectsContinue, .request: return .responding(responding)
                }
            }
            return .responding(responding)
        } catch {
            let text = "\(error.status.reason): \(error.explanation)."
            return refuse(.problem(error.status, text, closes: true), to: nil, now, &out)
        }
    }

    mutating func responding(
        _ responding: consuming Responding, _ event: EdgeEvent, _ now: Instant, _ out: inout Effects
    ) -> State {
        switch event {
        case .received(let bytes):
            requests.feed(bytes)
            responding.lastReceivedAt = now
            if requests.isStreaming { return readBody(responding, now, &out) }
            // `wantsBytes` became false long ago; a driver may overshoot by what it had already
            // read.
            guard requests.bufferedBytes <= 8 * limits.maximumBacklogBytes else {
                return disconnect(&out)
            }
            return .responding(responding)
        case .endOfStream where requests.isStreaming:
            // The rest of the body will never arrive.
            return disconnect(&out)
        case .endOfStream, .close:
            // A client that has only half-closed can still read the response.
            responding.keepsAlive = false
            return .responding(responding)
        case .memoryExhausted:
            // The current request still gets its response; pipelined requests are dropped.
            _ = requests.takeRest()
            responding.keepsAlive = false
            return .responding(responding)
        case .reset: return disconnect(&out)
        case .tick:
            guard requests.isStreaming, now >= responding.lastReceivedAt + limits.bodyTimeout
            else { return .responding(responding) }
            return disconnect(&out)
        case .unreadable, .refuse: return .responding(responding)
        case .respondPart(let bytes):
            out.emit(.write(bytes))
            responding.remainingBodyBytes -= bytes.count
            return responding.remainingBodyBytes > 0
                ? .responding(responding) : finishResponse(responding, now, &out)
        case .respond(let response): return write(response, HTTPFields(), [], responding, now, &out)
        }
    }

    mutating func write(
        _ response: HTTPResponse, _ common: HTTPFields, _ buffer: consuming [UInt8],
        _ responding: consuming Responding, _ now: Instant, _ out: inout Effects
    ) -> State {
        // If the response precedes the end of the request body, close the connection after it.
        if response.closes || requests.isStreaming { responding.keepsAlive = false }
        let isSeparate =
            !responding.isHead && response.body.count >= Self.separateBodyBytes
            && !response.status.forbidsBody
        response.encode(
            into: &buffer, adding: common, keepsAlive: responding.keepsAlive, responding.version,
            omitsBody: responding.isHead || isSeparate)
        out.emit(.write(buffer))
        if isSeparate { out.emit(.write(response.body)) }
        if let length = response.length, !responding.isHead, length > response.body.count {
            responding.remainingBodyBytes = length - response.body.count
            return .responding(responding)
        }
        return finishResponse(responding, now, &out)
    }

    /// Called when the response is complete. Reads the next request or closes the connection.
    private mutating func finishResponse(
        _ responding: Responding, _ now: Instant, _ out: inout Effects
    ) -> State {
        guard responding.keepsAlive else {
            let isSending = requests.isStreaming || requests.bufferedBytes > 0
            return isSending ? linger(now, &out) : disconnect(&out)
        }
        guard !requests.isIdle else {
            return .reading(Reading(deadline: now + limits.keepAliveTimeout, isFirst: false))
        }
        let reading = Reading(deadline: now + limits.handshakeTimeout, isFirst: false)
        return readRequests(reading, now, &out)
    }

    // MARK: WebSocket

    mutating func open(
        _ session: consuming Session, _ event: EdgeEvent, _ now: Instant, _ out: inout Effects
    ) -> State {
        switch event {
        case .received(let bytes):
            session.lastReceivedAt = now
            session.pingSentAt = nil
            frames.feed(bytes)
            return readFrames(session, now, &out)
        case .endOfStream, .reset:
            out.emit(.closed(.abnormal))
            return disconnect(&out)
        case .tick:
            guard now >= session.deadline(limits) else { return .open(session) }
            guard session.pingSentAt == nil else {
                out.mark(.silentClientDropped)
                let reason = "pong timeout"
                out.emit(.write(WebSocketFrame.close(.internalError, reason: reason)))
                out.emit(.closed(.abnormal))
                return disconnect(&out)
            }
            out.mark(.silentClientPinged)
            session.pingSentAt = now
            out.emit(.write(WebSocketFrame.encoded(.ping, [])))
            return .open(session)
        case .close(let code, let reason):
            out.emit(.write(WebSocketFrame.close(code, reason: reason)))
            out.emit(.closed(code))
            return .closing(until: now + limits.closeTimeout)
        case .unreadable(let error): return fail(error, now, &out)
        case .memoryExhausted:
            let code = WebSocketCloseCode.tryAgainLater
            let reason = "the node holds too many unfinished messages"
            out.emit(.write(WebSocketFrame.close(code, reason: reason)))
            out.emit(.closed(code))
            return linger(now, &out)
        case .respond, .respondPart, .refuse: return .open(session)
        }
    }

    private mutating func readFrames(
        _ session: Session, _ now: Instant, _ out: inout Effects
    ) -> State {
        var pongs = 0
        var latestPing: [UInt8]?
        do {
            while let input = try frames.next() {
                switch input {
                case .text(let message): out.emit(.text(message))
                case .binary(let message): out.emit(.binary(message))
                case .compressed(let kind, let bytes): out.emit(.compressed(kind, bytes))
                case .ping(let payload):
                    // Answer the first few pings in order. In a flood, answer only the latest of
                    // the rest, as RFC 6455, 5.5.3 allows.
                    if pongs < limits.maximumPongsPerBatch {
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
            return fail(error, now, &out)
        }
        if let latestPing { out.emit(.write(WebSocketFrame.encoded(.pong, latestPing))) }
        return .open(session)
    }

    /// Fails the connection after a protocol violation by the client (RFC 6455, 7.1.7).
    private func fail(_ error: WebSocketError, _ now: Instant, _ out: inout Effects) -> State {
        out.mark(.junkRefused)
        out.emit(.write(WebSocketFrame.close(error.closeCode, reason: error.explanation)))
        out.emit(.closed(error.closeCode))
        return linger(now, &out)
    }

    mutating func closing(
        _ deadline: Instant, _ event: EdgeEvent, _ now: Instant, _ out: inout Effects
    ) -> State {
        switch event {
        case .received(let bytes):
            frames.feed(bytes)
            do {
                while let input = try frames.next() {
                    if case .close = input { return disconnect(&out) }
                }
            } catch {
                return disconnect(&out)
            }
            return .closing(until: deadline)
        case .endOfStream, .reset, .memoryExhausted: return disconnect(&out)
        case .tick:
            return now >= deadline ? disconnect(&out) : .closing(until: deadline)
        case .close, .respond, .respondPart, .unreadable, .refuse: return .closing(until: deadline)
        }
    }

    // MARK: Closing

    func lingering(
        _ deadline: Instant, _ event: EdgeEvent, _ now: Instant, _ out: inout Effects
    ) -> State {
        switch event {
        case .endOfStream, .reset: return disconnect(&out)
        case .tick:
            return now >= deadline ? disconnect(&out) : .lingering(until: deadline)
        case .received, .close, .respond, .respondPart, .unreadable, .memoryExhausted, .refuse:
            return .lingering(until: deadline)
        }
    }

    private func refuse(
        _ response: HTTPResponse, to head: HTTPRequest?, _ now: Instant, _ out: inout Effects
    ) -> State {
        out.mark(.junkRefused)
        if limits.reportsHeads, let head { out.emit(.refusing(head)) }
        out.emit(.write(response.encoded(keepsAlive: false)))
        out.emit(.refused(response.status))
        return linger(now, &out)
    }

    private func refuse(
        _ refusal: ClientFilter.Refusal, to head: HTTPRequest, _ now: Instant, _ out: inout Effects
    ) -> State {
        out.emit(.filtered(refusal))
        return refuse(refusal.response, to: head, now, &out)
    }

    private func linger(_ now: Instant, _ out: inout Effects) -> State {
        out.emit(.endOutput)
        return .lingering(until: now + limits.lingerTimeout)
    }

    private func disconnect(_ out: inout Effects) -> State {
        out.emit(.disconnect)
        return .finished
    }
}
