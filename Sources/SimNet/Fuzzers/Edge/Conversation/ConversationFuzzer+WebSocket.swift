// A WebSocket, from its handshake to its end, as docs/reference/WebSocket.md describes it.
extension ConversationFuzzer {
    /// A client's message, with what must follow from it.
    private struct Message {
        var frame: [UInt8]
        /// Nil for a binary message.
        var input: WebSocketInput?
        /// Why the request is refused, if it is.
        var refusal: RequestError?
        /// The length of a compressed message before and after inflation.
        var lengths: (compressed: Int, inflated: Int?)?
    }

    /// What the client knows of its session.
    private struct Session {
        var isAnonymous: Bool
        var anonymousMessages = 0
        /// The token that waits for its key.
        var deferredToken: String?
        /// The messages that have arrived and not taken effect yet.
        var queue: [Message] = []
        /// The close code for an unreadable message.
        var failure: UInt16?
        var heardAt: Instant
    }

    /// After an upgrade, the client has no token, even if earlier requests had one.
    mutating func chat() throws(Violation) {
        let (key, acceptance) = HandshakeGenerator.keys[0]
        let fields = [
            "Connection: Upgrade", "Sec-WebSocket-Accept: \(acceptance)",
            "\(WebSocketExtension.field): \(WebSocketDeflate.offer.encoded)", "Upgrade: websocket",
        ]
        if unread > 0 { try step(report(unread), []) }
        isHeldBack = false
        let bytes = WebSocketHandshake.request(
            host: "node", target: "/", key: key, offersCompression: true)
        try step(
            .edge(.received(bytes)),
            [.response(101, fields: fields.sorted(), body: []), .edge(.opened)]
                + connection() + (codec.requiresTokens ? [.conversation(.sessionAccess(nil))] : []))
        try checkFlow(pending: 0...0)
        var session = Session(isAnonymous: codec.enforcesTokens, heardAt: now)
        for _ in 0..<prng.int(in: 0..<5) where !isOver { try sendMessages(&session) }
        if !isOver {
            try step(.localAnswer([1]), [.conversation(.sendText([1]))])
            try leaveUnread(&session)
            try sendInTwoParts(&session)
        }
        try step(.localAnswer([1]), [])
        try step(.resume, [])
        try step(.edge(.endOfStream), disconnection())
    }

    /// Sends several messages in one read, and loads the keys that they wait for.
    private mutating func sendMessages(_ session: inout Session) throws(Violation) {
        for _ in 0..<prng.int(in: 1..<6) { session.queue.append(drawMessage(session)) }
        // The edge answers a ping frame at once, whatever the messages before it do.
        let pings = prng.oneIn(3)
        let ping = pings ? FrameGenerator.encoded(0x89, [], key: 1) : []
        let bytes = session.queue.flatMap(\.frame) + ping
        var expected = process(&session) + (pings ? [.bytes([0x8A, 0])] : [])
        try step(.edge(.received(bytes)), expected + ending(of: session))
        session.heardAt = now
        while let token = session.deferredToken.take() {
            let held = session.queue.reduce(token.utf8.count) { $0 + $1.frame.count - 8 }
            try checkFlow(isPaused: true, pending: held...held + 100 * session.queue.count + 20)
            if prng.oneIn(8) {
                return try step(.close(.serviceRestart), closure(1012))
            }
            expected = authenticate(token, &session)
            expected += process(&session)
            try step(.resume, expected + ending(of: session))
        }
        if !isOver { try checkFlow(pending: 0...0) }
    }

    /// A client without a token may leave less unread.
    private mutating func leaveUnread(_ session: inout Session) throws(Violation) {
        var backlog = 0
        for _ in 0..<4 {
            let bytes = prng.near(prng.oneOf([0, 20, 50, backlog]))
            try step(.unread(bytes: bytes), [.conversation(.backlog(bytes))])
            // A client that reads is alive.
            if bytes < exchange(&backlog, with: bytes) { session.heardAt = now }
            try checkFlow(isPaused: bytes > (session.isAnonymous ? 20 : 50), pending: 0...0)
            try expect(conversation.status.deadline, session.heardAt + limits.pingInterval, history)
        }
    }

    /// The first part may be too long for a client without a token. If not, the node closes.
    private mutating func sendInTwoParts(_ session: inout Session) throws(Violation) {
        let input = WebSocketInput.request(.chat(.listRooms), ignored: nil)
        let frame = FrameGenerator.encoded(0x81, codec.script(input) + prng.letters(29), key: 1)
        let held = prng.near(20)
        try step(.edge(.received(Array(frame[..<(6 + held)]))), [])
        let rest = ConversationEvent.edge(.received(Array(frame[(6 + held)...])))
        guard held <= 20 || !session.isAnonymous else {
            return try step(rest, closure(1009) + [.edge(.endOutput)])
        }
        session.queue = [Message(frame: frame, input: input)]
        try step(rest, process(&session))
        let reasons: [(CloseReason, UInt16)] = [
            (.serviceRestart, 1012), (.tooSlow, 1013), (.noAccess, 4401),
        ]
        let (reason, code) = prng.oneOf(reasons)
        try step(.close(reason), closure(code))
    }

    // MARK: Messages

    private mutating func drawMessage(_ session: Session) -> Message {
        var message = Message(frame: [])
        switch prng.int(in: 0..<10) {
        case 0: message.input = nil
        case 1: message.input = .ping
        case 2: message.input = .invalid(reply: prng.letters(3))
        case 3, 4: message.input = .authenticate(token: prng.oneOf(ScriptedCodec.tokens))
        default:
            let (request, refusal) = drawRequest()
            message.input = .request(request, ignored: nil)
            message.refusal = refusal
        }
        var first: UInt8 = message.input == nil ? 0x82 : 0x81
        var padding = 0
        if prng.oneIn(4) {
            first |= 0x40
            padding = prng.oneOf([0, 1_050, 1_200])
            let limit = inflationLimit(padding + 1, isAnonymous: prng.oneIn(3))
            let length = prng.oneOf([1, 1, limit, limit, limit + 1])
            message.lengths = (padding + 1, prng.oneIn(12) ? nil : length)
        }
        let payload = codec.script(
            message.input ?? .ping, inflatedLength: message.lengths?.inflated)
        message.frame = FrameGenerator.encoded(first, payload + prng.letters(padding), key: 1)
        return message
    }

    private mutating func drawRequest() -> (ClientRequest, RequestError?) {
        let revocation = ServiceMessage(Revocations.self, "web", command: RevocationCommand.revoke)
        let removal = ServiceMessage.cache("a", .remove(ifVersion: nil))
        let keyed = ServiceMessage(Batch([removal], key: "key"))
        let image = NewImage(length: 1, name: "", metadata: "", at: WallTime(milliseconds: 0))
        let upload = ServiceMessage.image("a", .make(image))
        let ifKeyed: RequestError? = codec.enforcesTokens ? .forbidden : nil
        let ifUpload: RequestError? = codec.enforcesTokens ? .unauthorized : nil
        guard prng.chance(2, in: 3) else { return (.chat(.listRooms), nil) }
        guard prng.chance(5, in: 6) else { return (.openSession, nil) }
        let (message, refusal): (ServiceMessage, RequestError?) = prng.oneOf([
            (removal, nil), (ServiceMessage(Batch([removal])), nil),
            (revocation, .unauthorized),
            (ServiceMessage(Batch([removal, revocation])), .unauthorized),
            (keyed, ifKeyed), (ServiceMessage(Bulk([.message(keyed)])), ifKeyed),
            (upload, ifUpload), (ServiceMessage(Batch([upload])), ifUpload),
        ])
        return (.service(message, request: nil), refusal)
    }

    private func inflationLimit(_ compressed: Int, isAnonymous: Bool) -> Int {
        isAnonymous ? 20 : min(max(65_536, 64 * compressed), limits.maximumMessageBytes)
    }

    // MARK: Expectations

    /// The effects of the queued messages, up to one that waits for a key or is unreadable.
    private func process(_ session: inout Session) -> [Output] {
        var outputs: [Output] = []
        while session.deferredToken == nil, session.failure == nil, !session.queue.isEmpty {
            let message = session.queue.removeFirst()
            if session.isAnonymous { session.anonymousMessages += 1 }
            let excess = session.anonymousMessages - limits.maximumAnonymousMessages
            if excess == 1 { outputs.append(.conversation(.afterAnswers(.close(.noAccess)))) }
            if excess <= 0 { outputs += effects(of: message, &session) }
        }
        return outputs
    }

    private func effects(of message: Message, _ session: inout Session) -> [Output] {
        if let (compressed, inflated) = message.lengths,
            inflated ?? .max > inflationLimit(compressed, isAnonymous: session.isAnonymous)
        {
            session.failure = inflated == nil ? 1007 : 1009
            return []
        }
        switch message.input {
        case nil: return [answer(.notJSON)]
        case .ping?: return [answer(.pong(hasLeader: codec.hasLeader))]
        case .invalid(let reply)?: return [.conversation(.afterAnswers(.localAnswer(reply)))]
        case .request(let request, _)?:
            return [
                message.refusal.map { answer(.refused($0, "")) } ?? .conversation(.submit(request))
            ]
        case .authenticate(let token)?:
            guard codec.lacksKey(for: token) else { return authenticate(token, &session) }
            session.deferredToken = token
            return [.conversation(.loadKeys(token: token))]
        }
    }

    private func authenticate(_ token: String, _ session: inout Session) -> [Output] {
        do throws(HTTPProblem) {
            guard let access = try codec.verify(token: token) else {
                return [answer(.authenticated(nil))]
            }
            session.isAnonymous = false
            return [.conversation(.sessionAccess(access)), answer(.authenticated(access))]
        } catch {
            return [answer(.notAuthenticated(error))]
        }
    }

    private func answer(_ answer: LocalAnswer) -> Output {
        .conversation(.afterAnswers(.localAnswer(codec.encode(answer))))
    }

    private mutating func ending(of session: Session) -> [Output] {
        guard let code = session.failure else { return [] }
        return closure(code) + [.edge(.endOutput)]
    }

    private mutating func closure(_ code: UInt16) -> [Output] {
        isConnected = false
        isOver = true
        return [
            .closeFrame(code, reason: ""), .conversation(.disconnected),
            .edge(.closed(WebSocketCloseCode(code))),
        ]
    }
}
