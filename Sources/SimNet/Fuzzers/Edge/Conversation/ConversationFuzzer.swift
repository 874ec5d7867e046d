/// Plays both the client and the node of a `Conversation`, one exchange after another, and compares
/// the effects of every event.
///
/// The node may answer anything that its types allow, and either side may give up at any point.
struct ConversationFuzzer {
    /// The response that the client must get, without the fields that all responses have.
    struct Response {
        var status: UInt16
        var fields: [String] = []
        var body: [UInt8] = []
        /// The length of a body that continues in parts.
        var length: Int?
        var closes = false

        /// The edge words this problem itself. The scripted codec gives all others no body.
        var isProblem: Bool { status == 412 }
    }

    var prng: Prng
    var codec = ScriptedCodec()
    var conversation: Conversation
    let limits: EdgeLimits
    var now = Instant.zero
    /// What the node was told.
    var isConnected = false
    var access: Access?
    /// The bytes that the client has not read, and when it last read some of them.
    var unread = 0
    var lastReadAt: Instant?
    var isHeldBack = false
    /// The current request has its token in the query.
    var isPrivate = false
    /// The client is still sending the body of the current request.
    var isSendingBody = false
    var isOver = false
    private var events: [ConversationEvent] = []

    /// The statuses in docs/reference/Routes.md#errors.
    static let statuses: [(error: RequestError, status: UInt16)] = [
        (.invalidRequest, 400), (.invalidContent, 400), (.unauthenticated, 401),
        (.unauthorized, 403), (.roomNotFound, 404), (.majorityAtRisk, 409), (.rateLimited, 429),
        (.unavailable, 503), (.overloaded, 503), (.outcomeUnknown, 504), (.stateFull, 507),
    ]

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = ConversationFuzzer(prng)
        for _ in 0..<4 where !fuzzer.isOver {
            switch fuzzer.prng.int(in: 0..<17) {
            case 0: try fuzzer.answerPipelined()
            case 1, 2: try fuzzer.askService()
            case 3: try fuzzer.askNode()
            case 4, 5: try fuzzer.announceLongBody()
            case 6, 7: try fuzzer.call()
            case 8, 16: try fuzzer.chat()
            case 9, 10, 11: try fuzzer.download()
            default: try fuzzer.upload()
            }
        }
        if !fuzzer.isOver { try fuzzer.step(.edge(.endOfStream), fuzzer.disconnection()) }
    }

    private init(_ seeded: Prng) {
        var prng = seeded
        var limits = EdgeLimits()
        limits.http.streamsPatches = true
        limits.allowsWebSocket = true
        limits.reportsHeads = true
        limits.maximumUnreadBytes = prng.oneOf([40, 200, 65_536])
        limits.maximumUnreadMessageBytes = 50
        limits.maximumAnonymousBytes = 20
        limits.maximumAnonymousMessages = prng.oneOf([2, 5, 64])
        limits.maximumMessageBytes = prng.oneOf([40_000, 70_000, 1 << 20])
        limits.allowsCompression = true
        limits.bodyTimeout = .seconds(3)
        codec.requiresTokens = prng.oneIn(2)
        codec.enforcesTokens = codec.requiresTokens && prng.chance(3, in: 4)
        conversation = Conversation(kind: .http, limits: limits, at: now)
        self.limits = limits
        self.prng = prng
    }

    // MARK: Steps

    var history: String { "a conversation after \(events.suffix(6).map { "\($0)".prefix(600) })" }

    mutating func step(
        _ event: ConversationEvent, _ expected: [Output], at time: Instant? = nil
    ) throws(Violation) {
        now = time ?? now + .microseconds(10)
        events.append(event)
        var out = Outbox<ConversationEffect>()
        conversation.step(event, at: now, by: codec, into: &out)
        var outputs: [Output] = []
        for effect in out.effects {
            if case .edge(let effect) = effect {
                outputs.add(effect)
            } else if case .forward(let request) = effect, let sent = request.nodeRequest {
                outputs.append(.conversation(.sendRequest(sent)))
            } else {
                outputs.append(.conversation(effect))
            }
            if case .edge(.write(let bytes)) = effect { unread += bytes.count }
        }
        try expect(outputs.withoutCloseReasons, expected, history)
    }

    /// Whether the driver must read from the client, and how much memory waits for the node.
    func checkFlow(isPaused: Bool = false, pending: ClosedRange<Int>) throws(Violation) {
        let status = conversation.status
        try require(
            status.wantsBytes == !(isPaused || isHeldBack) && pending.contains(status.pendingBytes),
            "\(history) has the status \(status)")
    }

    mutating func connection() -> [Output] {
        exchange(&isConnected, with: true) ? [] : [.conversation(.connected)]
    }

    mutating func nodeRequest(_ request: ClientRequest) -> [Output] {
        connection() + [.conversation(.sendRequest(request))]
    }

    mutating func disconnection(aborts: Bool = false) -> [Output] {
        isOver = true
        return (exchange(&isConnected, with: false) ? [.conversation(.disconnected)] : [])
            + [aborts ? .conversation(.abort) : .edge(.disconnect)]
    }

    /// Sends a request that is routed to `action`. Returns the event with which its handling
    /// begins, and the first effects of that event.
    mutating func begin(
        _ action: HTTPAction, method: String = "GET", rest: String = "\r\n", body: [UInt8] = []
    ) throws(Violation) -> (ConversationEvent, [Output]) {
        codec.action = action
        codec.subject = prng.oneOf([.other, .other, .images, .upload, .page])
        if codec.requiresTokens, prng.oneIn(2) {
            let user = prng.oneOf([nil, "ann", "ben"])
            codec.access = user.map {
                Access(issuer: "web", user: $0, expires: WallTime(milliseconds: 1))
            }
        }
        let query = prng.oneOf(["", "?access_token=a"])
        isPrivate = codec.access != nil && !query.isEmpty
        let path = method == "PATCH" ? "/images" : "/"
        var event = ConversationEvent.edge(
            .received(
                Array("\(method) \(path)\(query) HTTP/1.1\r\nHost: node\r\n\(rest)".utf8) + body))
        if prng.oneIn(5) {
            // The token's key is being fetched. The request does not wait a second time.
            codec.isDeferring = true
            try step(event, [])
            try checkFlow(isPaused: true, pending: 9 + body.count...400 + body.count)
            event = .resume
        } else {
            codec.isDeferring = false
        }
        guard exchange(&access, with: codec.access) != codec.access else { return (event, []) }
        return (event, connection() + [.conversation(.access(codec.access))])
    }

    // MARK: Responses

    var commonFields: [String] {
        ["Date: in 0 h"] + (codec.subject == .other ? [] : ["Subject: \(codec.subject.rawValue)"])
    }

    private func output(_ response: Response) -> Output {
        var fields = response.fields + commonFields
        if response.status == 404, [.images, .upload].contains(codec.subject) {
            fields.append("Cache-Control: no-store")
        } else if isPrivate {
            fields.append("Cache-Control: private")
        }
        if response.closes || isSendingBody { fields.append("Connection: close") }
        if response.isProblem { return .problem(response.status, fields: fields.sorted()) }
        if response.status != 204, response.status != 304 {
            fields.append("Content-Length: \(response.length ?? response.body.count)")
        }
        // A tus client gives up its upload after any failure but 423.
        let isTemporary = response.status >= 500 || [401, 429].contains(response.status)
        let status = codec.subject == .upload && isTemporary ? 423 : response.status
        return .response(status, fields: fields.sorted(), body: response.body)
    }

    /// Delivers an event that causes `first` and then a response, which waits while the client has
    /// too much to read.
    mutating func step(
        _ event: ConversationEvent, _ first: [Output] = [], then response: Response
    ) throws(Violation) {
        var event = event
        var first = first
        if unread > limits.maximumUnreadBytes {
            try step(event, first)
            try require(conversation.status.wantsFlushReport, "\(history) asks for no report")
            let size = response.body.count
            try checkFlow(pending: response.isProblem ? 50...200 : size...size)
            while !isOver, prng.oneIn(2) { try readSlowly(above: limits.maximumUnreadBytes) }
            guard !isOver else { return }
            event = report(prng.oneOf([0, 1, limits.maximumUnreadBytes]))
            first = []
        }
        var ending: [Output] = []
        if isSendingBody {
            ending = [.edge(.endOutput)]
            isOver = true
        } else if response.closes {
            ending = disconnection()
        }
        try step(event, first + [output(response)] + ending)
        if !isOver { try checkFlow(pending: 0...0) }
    }

    /// The driver's report that this many bytes are unread.
    mutating func report(_ bytes: Int) -> ConversationEvent {
        if bytes < unread || lastReadAt == nil { lastReadAt = now + .microseconds(10) }
        if bytes == 0 { lastReadAt = nil }
        unread = bytes
        isHeldBack = bytes > limits.maximumUnreadBytes
        return .unread(bytes: bytes)
    }

    /// The client reads little or nothing. If it stays stalled, it is disconnected.
    mutating func readSlowly(above floor: Int) throws(Violation) {
        try step(report(max(floor + 1, prng.oneOf([unread, unread - 1, 0]))), [])
        guard let deadline = lastReadAt.map({ $0 + limits.bodyTimeout }), !isSendingBody else {
            return
        }
        try expect(conversation.status.deadline, deadline, "the deadline of \(history)")
        guard prng.oneIn(6) else { return }
        try step(.edge(.tick), [], at: deadline.previous)
        try step(.edge(.tick), disconnection(aborts: true), at: deadline)
    }

    /// The client reads everything, and the conversation has nothing more to send.
    mutating func finishReading() throws(Violation) {
        guard !isOver else { return }
        try step(report(0), [])
        let status = conversation.status
        try require(
            !status.wantsFlushReport && !status.isListingRooms
                && status.deadline ?? now > now + limits.bodyTimeout,
            "\(history) is not idle: \(status)")
    }

    // MARK: Simple exchanges

    /// All responses that the client has room for are sent in one step.
    private mutating func answerPipelined() throws(Violation) {
        try finishReading()
        let isRefused = prng.oneIn(2)
        let (error, status) = prng.oneOf(Self.statuses)
        let response = Response(status: isRefused ? status : 500)
        let (event, first) = try begin(
            isRefused ? .refuse(HTTPProblem(error)) : .respond(HTTPResponse(HTTPStatus(500))))
        guard case .edge(.received(let bytes)) = event, limits.maximumUnreadBytes > 1_000 else {
            return try step(event, first, then: response)
        }
        try step(.edge(.received(bytes + bytes)), first + [output(response), output(response)])
    }

    private mutating func askService() throws(Violation) {
        let query = ServiceMessage.locks(.state, "a")
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(1), wait: .zero)
        // Only a request that changes something can have an unknown outcome.
        let (request, needsClient, statusIfClosed): (ClientRequest, Bool, UInt16) = prng.oneOf([
            (.service(query, request: nil), false, 503),
            (.service(.lock("a", .acquire(options)), request: nil), true, 504),
            (.service(.queue("a", .awaitJob(1, wait: .seconds(1))), request: nil), true, 503),
            (.watch(query, known: 0, wait: .seconds(1)), true, 503),
        ])
        let (event, first) = try begin(
            .service(ServiceRequest(query, service: Locks.number, nodeRequest: request)))
        try step(event, first + nodeRequest(request))
        var closes = false

        /// The edge words this problem itself. The scripted codec gives all others no body.
        var isProblem: Bool { status == 412 }
        if prng.oneIn(4) {
            guard !needsClient else { return try withdraw(query) }
            try step(.edge(.endOfStream), [])
            closes = true
        }
        let answer = ServiceMessage(Locks.self, "a", answer: .free, toQuery: true)
        let (error, status) = prng.oneOf(Self.statuses)
        var (reply, response): (ConversationEvent, Response) = prng.oneOf([
            (.answer(.answered(answer)), Response(status: 200, body: [97])),
            (.answer(.failed(error)), Response(status: status)),
            (.answer(.serviceFailed(service: 0, key: "", error)), Response(status: status)),
            (
                .answer(.serviceFailed(service: 0, key: "", .forbidden)),
                Response(status: 403, body: Array("needs".utf8))
            ),
            (.answer(.sessionOpened(SessionID(1))), Response(status: 504)),
            (.close(.serviceRestart), Response(status: statusIfClosed, closes: true)),
        ])
        response.closes = response.closes || closes
        try step(reply, then: response)
        // A request gets one response, however often the node answers.
        reply = .answer(.answered(answer))
        try step(reply, [])
    }

    /// A client that may have gone is granted nothing more, but gets an answer that is on its way.
    private mutating func withdraw(_ query: ServiceMessage) throws(Violation) {
        isConnected = false
        try step(.edge(.endOfStream), [.conversation(.disconnected), .conversation(.awaitAnswers)])
        guard prng.oneIn(2) else { return try step(.edge(.endOfStream), disconnection()) }
        var response = Response(status: 200, body: [97])
        response.closes = true
        try step(.answer(.answered(query.answered(LockAnswer.free.encoded()))), then: response)
    }

    /// A request that the node resolves locally, such as the one for a backup.
    private mutating func askNode() throws(Violation) {
        let isBackup = prng.chance(3, in: 4)
        let query: HTTPLocalQuery =
            isBackup ? .backup : .status(HTTPRequest(method: .get, target: "/"), path: [])
        let (event, first) = try begin(.queryNode(query))
        try step(event, first + [.conversation(.queryNode(query, by: access))])
        if prng.oneIn(4) {
            let isClosed = isBackup && prng.oneIn(2)
            try step(
                isClosed ? .close(.serviceRestart) : .edge(.reset), disconnection(aborts: isClosed))
            try step(.resolved(.backup), [])
        } else if isBackup {
            try sendBackup()
        } else {
            try step(.resolved(.respond(HTTPResponse(.ok))), then: Response(status: 200))
        }
    }

    /// The head of a long request is judged before its body is read.
    private mutating func announceLongBody() throws(Violation) {
        let expects = prng.oneIn(2)
        codec.refusesHead = prng.oneIn(2)
        codec.isDeferring = prng.oneIn(3)
        codec.subject = prng.oneOf([.other, .page])
        let head =
            "POST / HTTP/1.1\r\nHost: node\r\nTransfer-Encoding: chunked\r\n"
            + (expects ? "Expect: 100-continue\r\n\r\n" : "\r\n")
        var event = ConversationEvent.edge(.received(Array(head.utf8)))
        let fields = (commonFields + ["Connection: close"]).sorted()
        if codec.isDeferring {
            try step(event, [])
            try checkFlow(isPaused: true, pending: 30...200)
            event = .resume
            if prng.oneIn(3) {
                let refusal = Output.rejection(503, fields: fields + ["Retry-After: 5"])
                isOver = true
                try step(.edge(.memoryExhausted), refusal)
                return try step(.resume, [])
            }
        }
        if codec.refusesHead {
            isOver = true
            let refusal = Output.response(
                401, fields: (fields + ["Content-Length: 0"]).sorted(), body: [])
            return try step(event, [refusal] + Output.rejection(401).dropFirst())
        }
        try step(event, expects ? [.interim] : [])
        codec.action = .respond(HTTPResponse(.ok))
        codec.isDeferring = false
        isPrivate = false
        try step(.edge(.received(Array("0\r\n\r\n".utf8))), then: Response(status: 200))
    }

    // MARK: XML-RPC

    /// The calls of a request go to the node one by one, and only one may list the rooms.
    private mutating func call() throws(Violation) {
        try finishReading()
        let calls: [FederationCall] = (0..<prng.int(in: 1..<4)).map { _ in
            prng.oneOf([.heartbeat, .hostedRooms])
        }
        var plan = RPCPlan(refusing: .limit(""))
        plan.tasks = calls.map { .federation($0, CallContext()) }
        plan.isMulticall = true
        var model = RPCRequest(plan, to: ClusterName("a"), at: nil)
        codec.hasLeader = prng.chance(2, in: 3)
        codec.mayListRooms = prng.chance(3, in: 4)
        var (event, first) = try begin(.call(model), method: "POST")
        var isListing = false
        while let next = model.next {
            let listsRooms = next == .chat(.call(.hostedRooms, CallContext()))
            if listsRooms, isListing || !codec.mayListRooms {
                let reason = "Too many concurrent requests for the room list"
                model.record(.refused(.unavailable, reason), toAll: false)
                continue
            }
            isListing = isListing || listsRooms
            try step(event, first + nodeRequest(next))
            if prng.oneIn(4) { try step(report(0), []) }
            try checkFlow(pending: 1...10_000)
            let status = conversation.status
            try expect(
                [status.isListingRooms, status.wantsFlushReport], [isListing, false], history)
            if prng.oneIn(8) {
                let closes = prng.oneIn(2)
                try step(
                    closes ? .close(.noAccess) : .answer(.failed(.forbidden)),
                    then: Response(status: closes ? 504 : 403, closes: closes))
                try step(.answer(.chat(.answer(.refused(.unknown, "late")))), [])
                return try finishReading()
            }
            let isRefused = !listsRooms || prng.oneIn(3)
            let answer: FederationAnswer = isRefused ? .refused(.unknown, "no") : .hostedRooms([])
            model.record(answer, toAll: isRefused && !codec.hasLeader)
            event = .answer(.chat(.answer(answer)))
            first = []
        }
        let body = model.response?.body ?? []
        try step(
            event, first,
            then: Response(status: 200, fields: ["Content-Type: text/xml"], body: body))
        try expect(conversation.status.wantsFlushReport, isListing, history)
        try finishReading()
    }
}
