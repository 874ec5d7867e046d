import LiveCodecs
import LiveRoutes
import Protocols
import Testing

/// The real JSON and compression. A token is the name of its user, unless it is `forged`.
private struct SessionCodec: ConversationCodec {
    var mode = AccessMode.closed
    var hasLeader = true
    var lastPauseEnd: Instant?
    var hasClientHungUp = false
    var backup: BackupWriter { BackupWriter() }
    var mayListRooms: Bool { true }
    var requiresTokens: Bool { mode != .open }
    var enforcesTokens: Bool { mode == .closed }

    func decode(message text: [UInt8]) -> WebSocketInput {
        MessageRequest(JSONReader()).decode(text)
    }
    func encode(_ answer: LocalAnswer) -> [UInt8] {
        ChatJSON.encode(answer, at: WallTime(milliseconds: 0))
    }
    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) throws(WebSocketError)
        -> [UInt8]
    { try MessageDeflate().inflated(bytes, as: kind, limit: limit) }
    func lacksKey(for token: String) -> Bool { token.hasPrefix("new") }
    func verify(token: String) throws(HTTPProblem) -> Access? {
        if token == "forged", mode == .closed { throw HTTPProblem(HTTPStatus(401), "", "Forged.") }
        return token == "forged" || mode == .open ? nil : access(token)
    }

    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?) {
        (.respond(HTTPResponse(.ok)), .other, request.fields["authorization"].map(access))
    }
    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        HTTPResponse(.ok)
    }
    func response(_ problem: HTTPProblem) -> HTTPResponse { HTTPResponse(problem.status) }
    func date(in interval: Interval) -> String { "today" }
    func fields(about subject: HTTPSubject) -> HTTPFields { HTTPFields() }
}

private func access(_ user: String) -> Access {
    Access(issuer: "web", user: user, expires: WallTime(milliseconds: 9_000))
}

private func handshake(origin: String? = nil) -> [UInt8] {
    var bytes = WebSocketHandshake.request(
        host: "node", target: "/", key: "dGhlIHNhbXBsZSBub25jZQ==", offersCompression: true)
    if let origin { bytes.insert(contentsOf: "Origin: \(origin)\r\n".utf8, at: bytes.count - 2) }
    return bytes
}

private struct Client {
    var conversation: Conversation
    var codec: SessionCodec

    init(_ mode: AccessMode, origin: String? = nil, opens: Bool = true) {
        var limits = EdgeLimits()
        limits.allowsWebSocket = true
        limits.allowsCompression = true
        limits.maximumAnonymousMessages = 3
        conversation = Conversation(kind: .http, limits: limits, at: .zero)
        codec = SessionCodec(mode: mode)
        if opens { _ = send(handshake(origin: origin)) }
    }

    mutating func step(_ event: ConversationEvent) -> [ConversationEffect] {
        var out = Outbox<ConversationEffect>()
        conversation.step(event, at: .zero, by: codec, into: &out)
        return out.effects
    }

    mutating func send(_ bytes: [UInt8]) -> [ConversationEffect] { step(.edge(.received(bytes))) }
}

private func frame(_ opcode: WebSocketOpcode, _ payload: [UInt8], isCompressed: Bool = false)
    -> [UInt8]
{
    WebSocketFrame.encoded(opcode, payload, isCompressed: isCompressed, mask: WebSocketMask(7))
}

private func frame(_ json: String) -> [UInt8] { frame(.text, Array(json.utf8)) }

private func frame(_ request: ClientRequest) -> [UInt8] {
    var text: [UInt8] = []
    ChatJSON.encode(request, into: &text)
    return frame(.text, text)
}

private func token(_ text: String) -> [UInt8] {
    frame(#"{"type":"authenticate","data":{"token":"\#(text)"}}"#)
}

/// A compressed `list_rooms` that inflates to this many bytes.
private func compressedList(bytes count: Int) -> [UInt8] {
    let text = Array(#"{"type":"list_rooms"}"#.utf8)
    let padded = text + [UInt8](repeating: 32, count: count - text.count)
    return frame(.text, MessageDeflate().deflated(padded) ?? [], isCompressed: true)
}

private func answer(_ json: String) -> ConversationEffect {
    .afterAnswers(.localAnswer(Array(json.utf8)))
}

private func accepted(_ user: String) -> [ConversationEffect] {
    [
        .sessionAccess(access(user)),
        answer(#"{"type":"authenticated","data":{"expires_in":9,"user":"\#(user)"}}"#),
    ]
}

private func refusal(_ text: String, _ code: String = "UNAUTHORIZED") -> ConversationEffect {
    answer(
        #"{"type":"error","data":{"success":false,"message":"\#(text)","error_code":"\#(code)"}}"#)
}

private func failure(_ error: WebSocketError) -> [ConversationEffect] {
    [
        .edge(.write(WebSocketFrame.close(error.closeCode, reason: error.explanation))),
        .disconnected, .edge(.closed(error.closeCode)), .edge(.endOutput),
    ]
}

private let list = frame(.chat(.listRooms))
private let listed = ConversationEffect.submit(.chat(.listRooms))
private let ping = frame(#"{"type":"ping"}"#)
private let pong = answer(#"{"type":"pong","data":{"has_leader":true}}"#)

@Suite("The session of a WebSocket")
struct WebSocketSessionTests {
    @Test("each token reaches the node between the requests that surround it")
    func renewal() {
        var client = Client(.closed)
        let expected = [listed] + accepted("ann") + [listed]
        #expect(client.send(list + token("ann") + list) == expected)
        #expect(client.send(token("ben") + list) == accepted("ben") + [listed])
    }

    @Test(
        "after a pause, the messages of a client that has hung up are dropped",
        arguments: [false, true], [false, true])
    func abandoned(wasPaused: Bool, hasHungUp: Bool) {
        var client = Client(.open)
        client.codec.lastPauseEnd = wasPaused ? .zero : nil
        client.codec.hasClientHungUp = hasHungUp
        #expect(client.send(list) == (wasPaused && hasHungUp ? [] : [listed]))
    }

    @Test("an invalid token changes nothing")
    func invalidToken() {
        var client = Client(.closed)
        _ = client.send(token("ann"))
        let error = answer(
            #"{"type":"authenticate_error","data":{"error":"Forged.","error_code":"UNAUTHENTICATED"}}"#
        )
        #expect(client.send(token("forged") + list) == [error, listed])
    }

    @Test("a node that enforces no tokens accepts any", arguments: [AccessMode.open, .watch])
    func needlessToken(mode: AccessMode) {
        var client = Client(mode)
        let empty = answer(#"{"type":"authenticated","data":{"expires_in":null,"user":null}}"#)
        #expect(client.send(token("forged")) == [empty])
        #expect(client.send(list + list + list + list) == [listed, listed, listed, listed])
    }

    @Test(
        "the token of an HTTP request in the same read as the upgrade does not bind the WebSocket")
    func pipelinedUpgrade() {
        var client = Client(.closed, opens: false)
        let request = Array("GET / HTTP/1.1\r\nHost: node\r\nAuthorization: ann\r\n\r\n".utf8)
        let effects = client.send(request + handshake() + token("ben")).filter {
            if case .edge(.write) = $0 { false } else { true }
        }
        let opening: [ConversationEffect] = [
            .connected, .access(access("ann")), .edge(.opened),
            .sessionAccess(nil),
        ]
        #expect(effects == opening + accepted("ben"))
    }

    @Test("messages wait behind a token whose key is being loaded, and are charged")
    func deferredToken() {
        var client = Client(.closed)
        #expect(client.send(token("new1") + list) == [.loadKeys(token: "new1")])
        #expect(client.send(token("new2") + ping) == [])
        #expect(!client.conversation.status.wantsBytes)
        #expect(client.conversation.status.pendingBytes > list.count + ping.count)
        #expect(client.step(.resume) == accepted("new1") + [listed, .loadKeys(token: "new2")])
        #expect(client.step(.resume) == accepted("new2") + [pong])
        #expect(client.conversation.status.wantsBytes)
        #expect(client.conversation.status.pendingBytes == 0)
    }

    @Test("deferred messages have no effect once the connection has ended")
    func deferredAfterEnd() {
        var client = Client(.closed)
        _ = client.send(token("new") + list)
        _ = client.step(.close(.noAccess))
        #expect(client.step(.resume) == [])
        #expect(client.conversation.status.pendingBytes == 0)
    }

    @Test("a client without a token is closed after the answers to its first few messages")
    func anonymousMessages() {
        var client = Client(.closed)
        #expect(
            client.send(ping + list + ping + token("ann") + list) == [
                pong, listed, pong, .afterAnswers(.close(.noAccess)),
            ])
        client = Client(.closed)
        let expected = [pong, pong] + accepted("ann") + [listed, listed]
        #expect(client.send(ping + ping + token("ann") + list + list) == expected)
    }

    @Test(
        "unread messages pause reading, sooner for a client without a token",
        arguments: [(true, 1 << 20), (false, 32 << 10)])
    func backpressure(hasToken: Bool, limit: Int) {
        var client = Client(.closed)
        if hasToken { _ = client.send(token("ann")) }
        for (unread, wantsBytes) in [(limit, true), (limit + 1, false), (0, true)] {
            #expect(client.step(.unread(bytes: unread)) == [.backlog(unread)])
            #expect(client.conversation.status.wantsBytes == wantsBytes)
        }
    }

    @Test("a local answer is sent in its turn, and only while the WebSocket is open")
    func localAnswers() {
        var client = Client(.open)
        client.codec.hasLeader = false
        let notJSON = answer(
            #"{"type":"error","data":{"success":false,"message":"Invalid JSON format"}}"#)
        #expect(
            client.send(list + ping + frame(.binary, [1]) + frame("[")) == [
                listed, answer(#"{"type":"pong","data":{"has_leader":false}}"#), notJSON, notJSON,
            ])
        #expect(client.step(.localAnswer([1])) == [.sendText([1])])
        _ = client.step(.close(.serviceRestart))
        #expect(client.step(.localAnswer([1])) == [])
    }

    @Test(
        "a message inflates to 64 KiB, and to less without a token",
        arguments: [(AccessMode.open, 64 << 10), (.closed, 32 << 10)])
    func inflation(mode: AccessMode, limit: Int) {
        var client = Client(mode)
        #expect(client.send(compressedList(bytes: limit)) == [listed])
        #expect(client.send(compressedList(bytes: limit + 1)) == failure(.messageTooBig))
    }

    @Test("no message after an unreadable one takes effect, and no frame follows the close frame")
    func unreadableMessage() {
        let junk = frame(.text, [0xFF, 0xFF], isCompressed: true)
        var client = Client(.open)
        let pongFrame = ConversationEffect.edge(.write(WebSocketFrame.encoded(.pong, [])))
        let expected = [listed, pongFrame] + failure(.badCompression)
        #expect(client.send(list + junk + list + frame(.ping, [])) == expected)
        client = Client(.open)
        #expect(
            client.send(junk + list + frame(.close, [])) == [
                .edge(.write(WebSocketFrame.close(nil))), .disconnected, .edge(.closed(.noStatus)),
                .edge(.disconnect),
            ])
    }

    @Test("a page that has been admitted may use all services")
    func page() {
        let read = ClientRequest.readRegister(key: "a")
        var client = Client(.open, origin: "https://other.example")
        #expect(
            client.send(list + frame(.openSession) + frame(read)) == [
                listed, .submit(.openSession), .submit(read),
            ])
    }

    @Test("revocations need HTTP, and on a closed node so do idempotency keys and uploads")
    func onlyOverHTTP() {
        let image = NewImage(length: 1, name: "", metadata: "", at: WallTime(milliseconds: 0))
        let requests: [ClientRequest] = [
            ServiceMessage(Revocations.self, "web", command: RevocationCommand.revoke),
            ServiceMessage(Batch([.cache("a", .remove(ifVersion: nil))], key: "key")),
            ServiceMessage.image("a", .make(image)),
        ].map { .service($0, request: nil) }
        let bytes = requests.flatMap { frame($0) }
        let revocation = refusal("Members and revocations are changed over HTTP only")
        var client = Client(.open)
        #expect(client.send(bytes) == [revocation, .submit(requests[1]), .submit(requests[2])])
        client = Client(.closed)
        let key = "Idempotency keys are only supported over HTTP, where they have an owner"
        #expect(
            client.send(bytes) == [
                revocation, refusal(key), refusal("Images are uploaded over HTTP only"),
            ])
    }

    @Test("the reply to a request lists its unknown fields, once")
    func ignoredFields() {
        var client = Client(.open)
        #expect(client.send(frame(#"{"type":"list_rooms","data":{"color":1}}"#)) == [listed])
        let replies = ["new_message", "rooms_list", "rooms_list"].map { type in
            var text = Array(#"{"type":"\#(type)","data":{"a":1}}"#.utf8)
            client.conversation.addIgnoredFields(to: &text)
            return String(decoding: text, as: UTF8.self)
        }
        #expect(
            replies == [
                #"{"type":"new_message","data":{"a":1}}"#,
                #"{"type":"rooms_list","data":{"a":1,"ignored":["color"]}}"#,
                #"{"type":"rooms_list","data":{"a":1}}"#,
            ])
    }
}
