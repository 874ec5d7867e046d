import Protocols
import Testing

@testable import ParleyEdge

/// Stands in for the codecs and the node. A request's path selects its action.
private struct TestCodec: ConversationCodec {
    var backup = BackupWriter()
    var hasLeader = true
    var mayListRooms = true

    var requiresTokens = false
    var enforcesTokens: Bool { requiresTokens }

    /// The token is the name of the caller.
    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?) {
        let (action, subject) = actionAndSubject(of: request)
        return (action, subject, request.fields["authorization"].map(access))
    }

    private func actionAndSubject(of request: HTTPRequest) -> (HTTPAction, HTTPSubject) {
        switch request.target {
        case "/health": (.respond(HTTPResponse(.ok)), .other)
        case "/backup": (.backup, .other)
        case "/status": (.queryNode(.staleRead(serviceRequest(value))), .other)
        case "/whole": (.queryNode(.backup), .other)
        case "/value": (.service(serviceRequest(value)), .other)
        case "/lock": (.service(serviceRequest(lock)), .other)
        case "/images" where request.method == .patch:
            (.upload(id: "i", offset: 0, hasChecksum: true), .images)
        case "/image": (.download(id: "i", range: nil, ifNoneMatch: nil), .images)
        case "/calls":
            (
                .call(RPCRequest(RPCPlan(RPCCall("heartbeat")), to: ClusterName("a"), at: nil)),
                .other
            )
        default: (.refuse(HTTPProblem(.notFound, "Nothing", "Nothing is here.")), .other)
        }
    }

    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        HTTPResponse(.ok, body: Array(answer.key.utf8))
    }
    func response(_ problem: HTTPProblem) -> HTTPResponse { HTTPResponse(problem.status) }
    func date(in interval: Interval) -> String { "today" }
    func fields(about subject: HTTPSubject) -> HTTPFields { ["Tus-Resumable": "1.0.0"] }

    // `WebSocketSessionTests` has the messages.
    func decode(message text: [UInt8]) -> WebSocketInput { .ping }
    func encode(_ answer: LocalAnswer) -> [UInt8] { [] }
    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) -> [UInt8] { bytes }
    func lacksKey(for token: String) -> Bool { false }
    func verify(token: String) -> Access? { nil }
}

private func access(_ name: String) -> Access {
    Access(issuer: name, expires: WallTime(milliseconds: 1_000))
}

private let value = ServiceMessage.cached("page")
private let lock = ServiceMessage.lock(
    "job",
    .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(1), wait: .seconds(9))))

private func serviceRequest(_ message: ServiceMessage) -> ServiceRequest {
    ServiceRequest(message, service: message.service, nodeRequest: .service(message, request: nil))
}

private func answer(_ message: ServiceMessage) -> ConversationEvent {
    .answer(.answered(message.answered([0])))
}

/// Drives one conversation and collects its effects.
private struct Driver {
    var conversation: Conversation
    var codec = TestCodec()
    var now = Instant.zero

    init() {
        var limits = EdgeLimits()
        limits.allowsWebSocket = true
        limits.http.streamsPatches = true
        conversation = Conversation(kind: .http, limits: limits, at: now)
    }

    mutating func step(_ event: ConversationEvent) -> [ConversationEffect] {
        var out = Outbox<ConversationEffect>()
        conversation.step(event, at: now, by: codec, into: &out)
        return out.effects
    }

    mutating func receiveRequest(_ line: String, _ more: String = "") -> [ConversationEffect] {
        step(.edge(.received(Array("\(line) HTTP/1.1\r\nHost: a\r\n\(more)\r\n".utf8))))
    }
}

private func written(
    _ code: UInt16, _ body: String = "", _ fields: HTTPFields = [:], closes: Bool = false
) -> ConversationEffect {
    var response = HTTPResponse(HTTPStatus(code), fields: fields, body: Array(body.utf8))
    response.fields.append("Date", "today")
    return .edge(.write(response.encoded(keepsAlive: !closes)))
}

@Suite("Conversations over HTTP")
struct ConversationTests {
    @Test("a request is forwarded to the node, and the service's answer is written")
    func forwardsRequest() {
        var driver = Driver()
        #expect(
            driver.receiveRequest("GET /value") == [
                .connected, .forward(serviceRequest(value)),
            ])
        #expect(driver.step(answer(value)) == [written(200, "page")])
        #expect(
            driver.receiveRequest("GET /value") == [.forward(serviceRequest(value))])
    }

    @Test("a response that precedes the end of a streamed body does not reset the connection")
    func earlyResponse() {
        var edge = ClientEdge(kind: .http, limits: Self.streaming, at: .zero)
        var out = Outbox<EdgeEffect>()
        let head = "PATCH /images HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n"
        edge.step(.received(Array(head.utf8)), at: .zero, into: &out)
        out.removeAll()
        edge.step(.respond(HTTPResponse(.conflict)), at: .zero, into: &out)
        #expect(
            out.effects == [.write(HTTPResponse(.conflict).encoded(keepsAlive: false)), .endOutput])
    }

    @Test("an HTTP/1.0 upload gets no interim response (RFC 9110, 10.1.1)")
    func expectationInHTTP10() {
        var edge = ClientEdge(kind: .http, limits: Self.streaming, at: .zero)
        var out = Outbox<EdgeEffect>()
        let head = "PATCH /images HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n"
        edge.step(.received(Array(head.utf8)), at: .zero, into: &out)
        let fields: HTTPFields = ["Expect": "100-continue", "Content-Length": "9"]
        let request = HTTPRequest(
            method: .patch, version: .http10, target: "/images", fields: fields)
        #expect(out.effects == [.request(request)])
    }

    private static var streaming: EdgeLimits {
        var limits = EdgeLimits()
        limits.http.streamsPatches = true
        return limits
    }

    @Test("an inquiry is answered when the node replies, and the next request waits for it")
    func inquiry() {
        var driver = Driver()
        #expect(
            driver.receiveRequest("GET /status") == [
                .queryNode(.staleRead(serviceRequest(value)), by: nil)
            ])
        #expect(driver.receiveRequest("GET /health") == [])
        #expect(
            driver.step(.resolved(.respond(HTTPResponse(.accepted)))) == [
                written(202), written(200),
            ])
    }

    @Test("a backup does not start for a client that the node has closed meanwhile")
    func inquiryAndClose() {
        var driver = Driver()
        #expect(driver.receiveRequest("GET /whole") == [.queryNode(.backup, by: nil)])
        #expect(driver.step(.close(.serviceRestart)) == [.abort])
        #expect(driver.step(.resolved(.backup)) == [])
    }

    @Test("pipelined requests are answered in order")
    func pipelining() {
        var driver = Driver()
        let one = "GET /value HTTP/1.1\r\nHost: a\r\n\r\n"
        let two = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n"
        #expect(
            driver.step(.edge(.received(Array((two + one + two).utf8))))
                == [written(200), .connected, .forward(serviceRequest(value))])
        #expect(driver.step(answer(value)) == [written(200, "page"), written(200)])
    }

    @Test("the node is notified when the caller changes, as it does behind a proxy")
    func callers() {
        var driver = Driver()
        let forwarded = ConversationEffect.forward(serviceRequest(value))
        let ann = "Authorization: ann\r\n"
        #expect(
            driver.receiveRequest("GET /value", ann) == [
                .connected, .access(access("ann")), forwarded,
            ])
        _ = driver.step(answer(value))
        #expect(driver.receiveRequest("GET /value", ann) == [forwarded])
        _ = driver.step(answer(value))
        #expect(driver.receiveRequest("GET /value") == [.access(nil), forwarded])
    }

    @Test("a WebSocket does not inherit the rights of earlier requests on its connection")
    func upgradeBehindProxy() {
        var driver = Driver()
        var limits = EdgeLimits()
        limits.allowsWebSocket = true
        driver.conversation = Conversation(kind: .http, limits: limits, at: driver.now)
        driver.codec.requiresTokens = true
        _ = driver.receiveRequest("GET /value", "Authorization: ann\r\n")
        _ = driver.step(answer(value))
        let effects = driver.receiveRequest(
            "GET /",
            "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                + "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n")
        #expect(effects.last == .sessionAccess(nil))
    }

    @Test("a half-closed client still gets its response, unless it is waiting for a lock")
    func halfClosed() {
        var driver = Driver()
        _ = driver.receiveRequest("GET /value")
        #expect(driver.step(.edge(.endOfStream)) == [])
        #expect(
            driver.step(answer(value))
                == [written(200, "page", closes: true), .disconnected, .edge(.disconnect)])
        driver = Driver()
        _ = driver.receiveRequest("POST /lock")
        #expect(driver.step(.edge(.endOfStream)) == [.disconnected, .awaitAnswers])
        #expect(driver.step(.edge(.endOfStream)) == [.edge(.disconnect)])
        #expect(driver.step(answer(lock)) == [])
    }

    @Test("a half-closed client gets a grant that the node can no longer revoke")
    func grantCrossesEndOfStream() {
        var driver = Driver()
        _ = driver.receiveRequest("POST /lock")
        _ = driver.step(.edge(.endOfStream))
        #expect(
            driver.step(answer(lock)) == [written(200, "job", closes: true), .edge(.disconnect)])
        #expect(driver.step(.edge(.endOfStream)) == [])
    }

    @Test("a response waits until the client has read earlier ones, up to a timeout")
    func slowReader() {
        var driver = Driver()
        _ = driver.receiveRequest("GET /value")
        let overLimit = EdgeLimits().maximumUnreadBytes + 1
        #expect(driver.step(.unread(bytes: overLimit)) == [])
        #expect(!driver.conversation.status.wantsBytes)
        #expect(driver.step(answer(value)) == [])
        #expect(driver.conversation.status.wantsFlushReport)
        driver.now = driver.now + EdgeLimits().bodyTimeout - .milliseconds(1)
        #expect(driver.step(.edge(.tick)) == [])
        #expect(driver.step(.unread(bytes: 10)) == [written(200, "page")])
        #expect(driver.conversation.status.wantsBytes)
        driver.now = driver.now + EdgeLimits().bodyTimeout
        #expect(driver.conversation.status.deadline == driver.now)
        #expect(driver.step(.edge(.tick)) == [.disconnected, .abort])
    }

    @Test(
        "when the node closes the conversation, a pending change gets 504 and a read 503",
        arguments: [("POST /lock", 504 as UInt16), ("GET /value", 503)])
    func closedByNode(request: String, status: UInt16) {
        var driver = Driver()
        _ = driver.receiveRequest(request)
        #expect(
            driver.step(.close(.serviceRestart))
                == [written(status, closes: true), .disconnected, .edge(.disconnect)])
    }

    @Test("a backup starts after a read barrier, and is paced by the client")
    func backup() {
        var driver = Driver()
        let backup = BackupWriter(chunks: [[7, 7], [8]])
        driver.codec.backup = backup
        let barrier = ClientRequest.readRegister(key: "")
        #expect(driver.receiveRequest("GET /backup") == [.connected, .sendRequest(barrier)])
        var sections = backup
        let parts = [sections.next() ?? [], sections.next() ?? []]
        let head = driver.step(
            .answer(.answered(ServiceMessage(Registers.self, "", query: .value).answered([0]))))
        guard case .edge(.write(let bytes))? = head.first else {
            Issue.record("nothing is written")
            return
        }
        #expect(head.count == 1 && bytes.suffix(parts[0].count) == parts[0][...])
        #expect(driver.step(.unread(bytes: 9)) == [])
        #expect(driver.step(.unread(bytes: 0)) == [.edge(.write(parts[1]))])
        #expect(driver.step(.unread(bytes: 0)) == [])
        #expect(!driver.conversation.status.wantsFlushReport)
    }

    @Test("the pieces of an upload are discarded on a checksum mismatch")
    func checksum() {
        var driver = Driver()
        let fields = "Content-Length: 4\r\n"
        let append = ImageRequest.append(id: "i", at: 0, hasChecksum: true, length: 4)
        #expect(
            driver.receiveRequest("PATCH /images", fields)
                == [.connected, .sendRequest(.images(append))])
        #expect(driver.step(.edge(.received([1, 2, 3, 4]))) == [])
        #expect(driver.step(.answer(.images(.readyForPiece(3)))) == [.piece([1, 2, 3])])
        #expect(driver.step(.answer(.images(.readyForPiece(3)))) == [.piece([4]), .verify])
        let about: HTTPFields = [
            "Upload-Offset": "0", "Upload-Expires": "today", "Date": "today",
            "Tus-Resumable": "1.0.0",
        ]
        let refusal = HTTPResponse(HTTPStatus(460), fields: about)
        #expect(
            driver.step(.verified(false))
                == [
                    .sendRequest(.images(.discard)),
                    .edge(.write(refusal.encoded(keepsAlive: false))),
                    .disconnected, .edge(.disconnect),
                ])
    }

    @Test("an XML-RPC call goes to the node, and a refusal becomes a fault")
    func calls() {
        var driver = Driver()
        let effects = driver.receiveRequest("POST /calls")
        guard case .sendRequest(.chat(.call(.heartbeat, _)))? = effects.last else {
            Issue.record("\(effects) is no call")
            return
        }
        let response = driver.step(.answer(.chat(.answer(.refused(.unavailable, "no leader")))))
        guard case .edge(.write(let bytes))? = response.first else {
            Issue.record("nothing is written")
            return
        }
        #expect(String(decoding: bytes, as: UTF8.self).contains("fault"))
    }
}

@Suite("Conversations in frames")
struct FrameConversationTests {
    private static func image(_ id: String) -> UploadedImage {
        UploadedImage(id: id, user: "", address: nil, bytes: [1, 2])
    }

    private static func reply(_ answer: ImageAnswer, _ id: String) -> FrameEvent {
        .answer(
            .answered(ServiceMessage(Images.self, id, answer: answer, toQuery: false)))
    }

    @Test("images are stored in order, and the connection closes after the last answer")
    func several() {
        var conversation = FrameConversation(at: .zero)
        func step(_ event: FrameEvent) -> [FrameEffect] {
            var out = Outbox<FrameEffect>()
            conversation.step(event, at: .zero, into: &out)
            return out.effects
        }
        let (a, b) = (Self.image("a"), Self.image("b"))
        #expect(step(.received([.image(a), .image(b)], hasPartialFrame: false)) == [.begin(a)])
        #expect(!conversation.wantsBytes && conversation.heldBytes == 4)
        #expect(step(.endOfStream) == [])
        #expect(
            step(Self.reply(.made, "a")) == [
                .sendRequest(.append(id: "a", at: 0, hasChecksum: false))
            ])
        #expect(
            step(.answer(.images(.readyForPiece(9)))) == [.piece([1, 2]), .sendRequest(.finish)])
        #expect(
            step(.answer(.images(.safe(2, isComplete: true))))
                == [.finished(a, error: nil), .begin(b)])
        #expect(
            step(Self.reply(.exists, "b"))
                == [.finished(b, error: "an image with this id already exists"), .close])
    }

    @Test("a stalled frame closes the connection")
    func unfinished() {
        var conversation = FrameConversation(at: .zero)
        var out = Outbox<FrameEffect>()
        conversation.step(.received([], hasPartialFrame: true), at: .zero, into: &out)
        let due = conversation.deadline
        #expect(due == .zero + FrameConversation.frameTimeout && out.effects.isEmpty)
        conversation.step(.tick, at: due ?? .zero, into: &out)
        #expect(out.effects == [.refuse("nothing came for 10 s")])
    }
}
