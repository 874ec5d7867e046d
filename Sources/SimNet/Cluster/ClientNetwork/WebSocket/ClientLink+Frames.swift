// What a client sends on its WebSocket: its requests, and between them tokens, pings, and requests
// that must be refused. The caller must send the bytes. `session` is the model at the host's end, which
// is told of each message.
extension ClientLink {
    /// Creates the client's end of a new connection.
    mutating func beginWebSocket(mayCompress: Bool) {
        webSocket = WebSocketClientEnd(
            key: WebSocketHandshake.key(drawing: &prng), isPage: isChat && prng.chance(1, in: 2),
            compresses: mayCompress && prng.chance(1, in: 4))
    }

    /// The first token. The client sends its requests without waiting for the answer.
    mutating func firstFrames(
        for client: SimClient, rooms: String, _ conditions: ClientConditions,
        _ session: inout SessionModel?
    ) -> [UInt8] {
        var bytes: [UInt8] = []
        if mayDelayToken(conditions), prng.chance(1, in: 8) {
            let count = prng.int(in: 1..<SessionModel.maxAnonymousMessages + 2)
            for _ in 0..<count { bytes += pingFrame(&session) }
        }
        let access = drawAccess(for: client, rooms: rooms, conditions)
        token = access
        return bytes + tokenFrames(access, conditions, &session)
    }

    /// The frames of a request. One that needs HTTP is not among them: it reaches the node as a value
    /// instead, because it may belong to a session, which HTTP cannot express.
    mutating func frames(
        of request: ClientRequest, _ codecs: ByteCodecs, _ conditions: ClientConditions,
        _ session: inout SessionModel?
    ) -> (bytes: [UInt8], hasRequest: Bool) {
        var bytes = drawOtherFrames(codecs, conditions, &session)
        guard session?.permits(request) != false else { return (bytes, false) }
        bytes += frame(codecs.encodeRequest(request), .request(request), &session)
        bytes += drawOtherFrames(codecs, conditions, &session)
        return (bytes, true)
    }

    /// Usually returns nothing.
    mutating func drawOtherFrames(
        _ codecs: ByteCodecs, _ conditions: ClientConditions, _ session: inout SessionModel?
    ) -> [UInt8] {
        guard codecs.session != nil, conditions.mayDeviate,
            webSocket?.isGarbled == false
        else { return [] }
        if let access = drawNextToken(oneIn: 24, conditions) {
            return tokenFrames(access, conditions, &session)
        }
        guard prng.chance(1, in: 16) else { return [] }
        let request: ClientRequest = prng.pick([
            .openSession,
            .service(
                ServiceMessage(Revocations.self, "web/nobody", command: RevocationCommand.revoke),
                request: nil),
            .service(
                ServiceMessage(Batch([.cache("nothing", .remove(ifVersion: nil))], key: "key")),
                request: nil),
        ])
        guard session?.permits(request) == false else { return pingFrame(&session) }
        return frame(codecs.encodeRequest(request), .request(request), &session)
    }

    /// Draws junk with a chance out of 65,536. Nothing that the client sends afterward can be parsed.
    mutating func drawJunk(chance: UInt64, isHandshake: Bool) -> (Junk, [UInt8])? {
        guard prng.next() & 0xFFFF < chance else { return nil }
        let junk = Junk.allCases[Int(prng.below(UInt64(Junk.allCases.count)))]
        webSocket?.isGarbled = true
        return (junk, isHandshake ? junk.handshake(&prng) : junk.frames(&prng))
    }

    mutating func maskedFrame(
        _ opcode: WebSocketOpcode, _ payload: [UInt8], isCompressed: Bool = false
    ) -> [UInt8] {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: prng.next()))
        return WebSocketFrame.encoded(opcode, payload, isCompressed: isCompressed, mask: mask)
    }

    // MARK: Messages

    /// A request that is sent as a value would overtake a late token, and only chat clients send none.
    private func mayDelayToken(_ conditions: ClientConditions) -> Bool {
        conditions.mayDeviate && isChat
    }

    private mutating func pingFrame(_ session: inout SessionModel?) -> [UInt8] {
        frame(Array(#"{"type":"ping"}"#.utf8), .ping, &session)
    }

    /// Presents a token, sometimes after an invalid one that would allow everything.
    private mutating func tokenFrames(
        _ access: Access, _ conditions: ClientConditions, _ session: inout SessionModel?
    ) -> [UInt8] {
        func text(_ signature: TokenSignature, _ access: Access) -> [UInt8] {
            let token = signature.token(for: access)
            return Array(#"{"type":"authenticate","data":{"token":"\#(token)"}}"#.utf8)
        }
        var bytes: [UInt8] = []
        if conditions.mayDeviate, prng.chance(1, in: 8) {
            let all = Access(
                issuer: access.issuer, user: access.user, expires: access.expires,
                write: [Scope("*")].compactMap { $0 })
            bytes = frame(text(.invalid, all), .invalidToken, &session)
        }
        let hasNewKey = mayDelayToken(conditions) && prng.chance(1, in: 4)
        return bytes + frame(text(hasNewKey ? .newKey : .valid, access), .token(access), &session)
    }

    /// The frame of a message.
    private mutating func frame(
        _ text: [UInt8], _ message: SessionModel.Message, _ session: inout SessionModel?
    )
        -> [UInt8]
    {
        session?.clientSent(message)
        guard webSocket?.compresses == true,
            let length = UInt16(exactly: text.count), prng.chance(1, in: 2)
        else { return maskedFrame(.text, text) }
        // A stored block (RFC 7692, 7.2.3.3). Real compression would depend on the version of zlib.
        let header = [length, length >> 8, ~length, ~length >> 8].map(
            UInt8.init(truncatingIfNeeded:))
        return maskedFrame(.text, [0] + header + text + [0], isCompressed: true)
    }
}
