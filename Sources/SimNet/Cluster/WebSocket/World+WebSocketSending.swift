// What a client sends on its WebSocket: its requests, and between them tokens, pings, and requests
// that must be refused.
extension World {
    /// The connection is established, and the client requests the upgrade.
    mutating func beginHandshake(_ client: Int) {
        guard let end = clientLinks[client].webSocket, let key = end.key,
            !injectJunk(client, isHandshake: true)
        else { return }
        var bytes = WebSocketHandshake.request(
            host: "node:8080", target: "/", key: key, offersCompression: end.compresses)
        if end.isPage {
            let origin = options.load.tokens ? "https://other.example" : "http://localhost:3000"
            bytes.insert(contentsOf: "Origin: \(origin)\r\n".utf8, at: bytes.count - 2)
        }
        sendToHost(client, bytes)
    }

    /// Presents the first token. The client sends its requests without waiting for the answer.
    mutating func authenticate(_ client: Int) {
        guard options.load.tokens else { return }
        var bytes: [UInt8] = []
        if mayDelayToken(client), clientLinks[client].prng.chance(1, in: 8) {
            let count = clientLinks[client].prng.int(in: 1..<SessionModel.maxAnonymousMessages + 2)
            for _ in 0..<count { bytes += pingFrame(client) }
        }
        let access = drawAccess(client, clientLinks[client].host)
        clientLinks[client].token = access
        bytes += tokenFrames(access, client)
        sendToHost(client, bytes)
    }

    /// Sends a request in a frame. One that needs HTTP reaches the node as a value instead, because
    /// it may belong to a session, which HTTP cannot express.
    mutating func sendWebSocketRequest(_ request: ClientRequest, _ client: Int) {
        guard let codecs, clientLinks[client].webSocket?.isGarbled == false,
            !injectJunk(client, isHandshake: false)
        else { return }
        var bytes = drawOtherFrames(client)
        guard permits(request, client) else {
            sendToHost(client, bytes)
            return sendAsValue(request, client)
        }
        bytes += frame(codecs.encodeRequest(request), .request(request), client)
        bytes += drawOtherFrames(client)
        sendToHost(client, bytes)
    }

    /// Usually returns nothing.
    mutating func drawOtherFrames(_ client: Int) -> [UInt8] {
        guard let codecs, codecs.session != nil, mayDeviate(client),
            clientLinks[client].webSocket?.isGarbled == false
        else { return [] }
        if let access = drawNextToken(client, oneIn: 24) { return tokenFrames(access, client) }
        guard clientLinks[client].prng.chance(1, in: 16) else { return [] }
        let request: ClientRequest = clientLinks[client].prng.pick([
            .openSession,
            .service(
                ServiceMessage(Revocations.self, "web/nobody", command: RevocationCommand.revoke),
                request: nil),
            .service(
                ServiceMessage(Batch([.cache("nothing", .remove(ifVersion: nil))], key: "key")),
                request: nil),
        ])
        guard !permits(request, client) else { return pingFrame(client) }
        return frame(codecs.encodeRequest(request), .request(request), client)
    }

    mutating func sendToHost(_ client: Int, _ bytes: [UInt8]) {
        clientLinks[client].webSocket?.sent += bytes.count
        for segment in World.split(bytes, &clientLinks[client].prng, &environment.statistics) {
            push(
                .clientBytes, at: arrivalAtHost(client), host: clientLinks[client].host,
                other: client, payload: segments.put(segment), epoch: clientLinks[client].epoch)
        }
    }

    mutating func maskedFrame(
        _ opcode: WebSocketOpcode, _ payload: [UInt8], isCompressed: Bool = false, _ client: Int
    ) -> [UInt8] {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: clientLinks[client].prng.next()))
        return WebSocketFrame.encoded(opcode, payload, isCompressed: isCompressed, mask: mask)
    }

    // MARK: Messages

    private func permits(_ request: ClientRequest, _ client: Int) -> Bool {
        let connection = ConnectionID(slot: UInt32(client), generation: clientLinks[client].epoch)
        return simNodes[clientLinks[client].host].http[connection]?.session?.permits(request)
            != false
    }

    /// A request that is sent as a value would overtake a late token, and only chat clients send none.
    private func mayDelayToken(_ client: Int) -> Bool {
        mayDeviate(client) && clients[client].isChat
    }

    private mutating func pingFrame(_ client: Int) -> [UInt8] {
        frame(Array(#"{"type":"ping"}"#.utf8), .ping, client)
    }

    /// Presents a token, sometimes after an invalid one that would allow everything.
    private mutating func tokenFrames(_ access: Access, _ client: Int) -> [UInt8] {
        func text(_ signature: TokenSignature, _ access: Access) -> [UInt8] {
            let token = signature.token(for: access)
            return Array(#"{"type":"authenticate","data":{"token":"\#(token)"}}"#.utf8)
        }
        var bytes: [UInt8] = []
        if mayDeviate(client), clientLinks[client].prng.chance(1, in: 8) {
            let all = Access(
                issuer: access.issuer, user: access.user, expires: access.expires,
                write: [Scope("*")].compactMap { $0 })
            bytes = frame(text(.invalid, all), .invalidToken, client)
        }
        let hasNewKey = mayDelayToken(client) && clientLinks[client].prng.chance(1, in: 4)
        return bytes + frame(text(hasNewKey ? .newKey : .valid, access), .token(access), client)
    }

    /// The frame of a message, which the caller must send.
    private mutating func frame(_ text: [UInt8], _ message: SessionModel.Message, _ client: Int)
        -> [UInt8]
    {
        let connection = ConnectionID(slot: UInt32(client), generation: clientLinks[client].epoch)
        simNodes[clientLinks[client].host].http[connection]?.session?.clientSent(message)
        guard clientLinks[client].webSocket?.compresses == true,
            let length = UInt16(exactly: text.count), clientLinks[client].prng.chance(1, in: 2)
        else { return maskedFrame(.text, text, client) }
        // A stored block (RFC 7692, 7.2.3.3). Real compression would depend on the version of zlib.
        let header = [length, length >> 8, ~length, ~length >> 8].map(
            UInt8.init(truncatingIfNeeded:))
        return maskedFrame(.text, [0] + header + text + [0], isCompressed: true, client)
    }
}

extension SimClient {
    var isChat: Bool { if case .chat = self { true } else { false } }
}
