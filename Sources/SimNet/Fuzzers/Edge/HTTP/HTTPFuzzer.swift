/// Sends pipelined HTTP requests to a `ClientEdge` in arbitrary segments, answers them, and
/// interrupts them. After each event, it compares the effects, the deadline and the memory in use.
struct HTTPFuzzer {
    private enum Phase {
        case reading
        case responding
        case lingering
        case finished
    }

    private var prng: Prng
    private var limits = EdgeLimits()
    private var edge: ClientEdge
    private var now = Instant.zero
    /// The requests that are not answered yet.
    private var requests: [GeneratedRequest] = []
    private var stream: [UInt8] = []
    /// How many bytes of the stream have arrived, and where the first of `requests` starts.
    private var received = 0
    private var start = 0
    /// While responding: how many bytes of the stream the edge no longer holds.
    private var consumed = 0

    private var phase = Phase.reading
    private var deadline: Instant?
    private var isFirst = true
    private var isHeadComplete = false
    private var isStreaming = false
    private var keepsAlive = true
    /// The bytes of the response body that are still to be sent.
    private var unsent = 0
    private var expected: [Output] = []

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = HTTPFuzzer(prng)
        while fuzzer.phase != .finished { try fuzzer.step() }
        // A finished connection ignores whatever still arrives.
        try fuzzer.check(.received([0x16]))
    }

    private init(_ seeded: Prng) {
        var prng = seeded
        limits.http = HTTP1Limits(
            maximumRequestLineBytes: prng.int(in: 48..<100),
            maximumFieldBytes: prng.int(in: 180..<300), maximumFields: prng.int(in: 7..<12),
            maximumBodyBytes: prng.oneOf([0, 40, 40, 300, 5_000]))
        limits.http.streamsPatches = prng.chance(2, in: 3)
        limits.maximumBacklogBytes = prng.oneOf([4, 40, 65_536, 65_536])
        limits.reportsHeads = prng.chance(2, in: 3)
        limits.allowsWebSocket = prng.oneIn(2)
        edge = ClientEdge(kind: .http, limits: limits, at: now)
        deadline = now + limits.handshakeTimeout
        for _ in 0..<prng.int(in: 1..<4) where requests.last?.rejection == nil {
            requests.append(RequestGenerator.generate(limits, &prng))
        }
        stream = requests.flatMap(\.bytes)
        self.prng = prng
    }

    private mutating func step() throws(Violation) {
        now = now + prng.interval(from: .microseconds(1), to: .milliseconds(20))
        if let deadline, now >= deadline { return try check(tick()) }
        let hasMore = received < stream.count
        let event: EdgeEvent
        if prng.oneIn(phase == .lingering ? 2 : 16) || !hasMore && phase != .responding {
            event = prng.oneIn(2) ? tick() : interrupt()
        } else if phase == .responding, !hasMore || prng.oneIn(isStreaming ? 10 : 2) {
            event = unsent > 0 ? respondPart() : respond()
        } else {
            event = receive()
        }
        try check(event)
    }

    // MARK: Requests

    private mutating func receive() -> EdgeEvent {
        var landmarks: [Int] = []
        if let request = requests.first {
            landmarks = [request.headEnd, request.bytes.count].map { start + $0 }
            if let rejection = request.rejection { landmarks.append(start + rejection.offset) }
        }
        if phase == .responding, limits.maximumBacklogBytes < 100 {
            landmarks += [1, 8].map { consumed + $0 * limits.maximumBacklogBytes }
        }
        let end = prng.segmentEnd(from: received, to: stream.count, landmarks: landmarks)
        let bytes = Array(stream[received..<end])
        let wasIdle = received == start
        received = end
        switch phase {
        case .reading:
            if wasIdle, !isFirst { deadline = now + limits.handshakeTimeout }
            readRequest()
        case .responding where isStreaming: readBody()
        case .responding: if received - consumed > 8 * limits.maximumBacklogBytes { disconnect() }
        case .lingering, .finished: break
        }
        return .received(bytes)
    }

    private mutating func readRequest() {
        guard let request = requests.first else { return }
        let arrived = received - start
        let rejection = request.rejection.flatMap { $0.offset <= arrived ? $0 : nil }
        if let rejection, rejection.offset <= request.headEnd { return reject(rejection.status) }
        guard arrived >= request.headEnd else { return }
        guard !request.isStreamed else { return begin(request) }
        let isNew = !exchange(&isHeadComplete, with: true)
        let length = request.summary.body.count
        let waits = isNew && request.asksContinue && (request.isChunked || length > 0)
        let isReported = limits.reportsHeads && (request.isChunked || length > 4_096)
        if waits, !isReported { expected.append(.interim) }
        if let rejection { return reject(rejection.status) }
        guard arrived < request.bytes.count else { return begin(request) }
        deadline = now + limits.handshakeTimeout
        if isNew, isReported {
            expected.append(.head(request.summary.withoutBody, expectsContinue: waits))
        }
    }

    private mutating func begin(_ request: GeneratedRequest) {
        consumed = start + (request.isStreamed ? request.headEnd : request.bytes.count)
        guard !request.upgradesToPeer else {
            expected += [
                .response(101, fields: ["Connection: Upgrade", "Upgrade: parley-peer"], body: []),
                .upgradePeer(request.summary, leftover: Array(stream[consumed..<received])),
            ]
            phase = .finished
            deadline = nil
            return
        }
        phase = .responding
        deadline = nil
        keepsAlive = request.keepsAlive
        isStreaming = request.isStreamed
        expected.append(.request(isStreaming ? request.summary.withoutBody : request.summary))
        guard isStreaming else { return }
        if request.asksContinue { expected.append(.interim) }
        readBody()
    }

    private mutating func readBody() {
        let request = requests[0]
        let end = min(received - start, request.rejection?.offset ?? request.bytes.count)
        let part = request.body(in: consumed - start..<end)
        if !part.isEmpty { expected.append(.edge(.part(part))) }
        consumed = start + end
        deadline = now + limits.bodyTimeout
        if let rejection = request.rejection, end == rejection.offset {
            reject(rejection.status)
        } else if end == request.bytes.count {
            expected.append(.edge(.bodyEnd))
            isStreaming = false
            deadline = nil
        }
    }

    private mutating func reject(_ status: UInt16, _ fields: [String] = []) {
        if limits.reportsHeads, phase == .reading { expected.append(.refusing) }
        expected += Output.rejection(status, fields: fields + ["Connection: close"])
        phase = .lingering
        deadline = now + limits.lingerTimeout
    }

    private mutating func disconnect() {
        expected.append(.edge(.disconnect))
        phase = .finished
        deadline = nil
    }

    // MARK: Responses

    /// Fields, and the lines that they become. The encoder owns the fields without a line.
    private static let responseFields: [(name: String, value: String, line: String?)] = [
        ("ETag", "\"a\"", "ETag: \"a\""), ("X-Whatever", "a\tb é", "X-Whatever: a\tb é"),
        ("Location", "\r\na\u{1F}b\u{7F}~\u{0}", "Location:   a b ~ "), ("Empty", "", "Empty: "),
        ("Upgrade", "h2c", "Upgrade: h2c"), ("connection", "other", nil),
        ("Content-Length", "7", nil), ("TRANSFER-ENCODING", "chunked", nil),
    ]

    private mutating func respond() -> EdgeEvent {
        let request = requests[0].summary
        let status =
            prng.oneIn(8) ? UInt16(prng.int(in: 200..<600)) : prng.oneOf([200, 200, 204, 304])
        let count = prng.oneIn(100) ? prng.near(32 << 10) : prng.oneOf([0, 9, 10, 120])
        var response = HTTPResponse(
            HTTPStatus(status), body: prng.letters(count), closes: prng.oneIn(10))
        let isBodiless = status == 204 || status == 304
        if !isBodiless, !isStreaming, prng.oneIn(4) {
            response.length = count + prng.int(in: 0..<4)
        }
        var lines: [String] = isBodiless ? [] : ["Content-Length: \(response.length ?? count)"]
        for field in Self.responseFields where prng.oneIn(6) {
            response.fields.append(field.name, field.value)
            if let line = field.line { lines.append(line) }
        }
        keepsAlive = keepsAlive && !response.closes && !isStreaming
        var options = lines.contains("Upgrade: h2c") ? ["Upgrade"] : []
        if !keepsAlive || request.isHTTP10 { options.append(keepsAlive ? "keep-alive" : "close") }
        if !options.isEmpty { lines.append("Connection: " + options.joined(separator: ", ")) }
        let hasBody = !isBodiless && request.method != "HEAD"
        expected.append(
            .response(status, fields: lines.sorted(), body: hasBody ? response.body : []))
        unsent = hasBody ? (response.length ?? count) - count : 0
        if unsent == 0 { finishResponse() }
        return .respond(response)
    }

    private mutating func respondPart() -> EdgeEvent {
        let part = prng.letters(prng.int(in: 0..<unsent) + 1)
        expected.append(.bytes(part))
        unsent -= part.count
        if unsent == 0 { finishResponse() }
        return .respondPart(part)
    }

    private mutating func finishResponse() {
        guard keepsAlive else {
            // Closing a socket with unread input resets it, which may destroy the response.
            guard isStreaming || received > consumed else { return disconnect() }
            expected.append(.edge(.endOutput))
            phase = .lingering
            deadline = now + limits.lingerTimeout
            return
        }
        start += requests.removeFirst().bytes.count
        phase = .reading
        isFirst = false
        isHeadComplete = false
        deadline = now + (received == start ? limits.keepAliveTimeout : limits.handshakeTimeout)
        readRequest()
    }

    // MARK: Interruptions

    private mutating func tick() -> EdgeEvent {
        guard let deadline else {
            now = now + .seconds(1_000)
            return .tick
        }
        now = max(now, prng.oneIn(2) ? deadline : deadline.previous)
        guard now >= deadline else { return .tick }
        if phase == .reading, isFirst || received > start { reject(408) } else { disconnect() }
        return .tick
    }

    private mutating func interrupt() -> EdgeEvent {
        let event: EdgeEvent = prng.oneOf([
            .endOfStream, .reset, .close(.serviceRestart, reason: ""), .memoryExhausted,
            .refuse(.problem(HTTPStatus(401), "no")), .unreadable(.badCompression),
            phase == .responding ? .endOfStream : .respond(HTTPResponse(.ok)),
            phase == .responding ? .memoryExhausted : .respondPart([97]),
        ])
        switch (phase, event) {
        case (_, .reset), (.reading, .endOfStream), (.reading, .close), (.lingering, .endOfStream):
            disconnect()
        case (.reading, .memoryExhausted): reject(503, ["Retry-After: 5"])
        case (.reading, .refuse): reject(401)
        case (.responding, .endOfStream) where isStreaming: disconnect()
        case (.responding, .endOfStream), (.responding, .close): keepsAlive = false
        case (.responding, .memoryExhausted):
            // A streamed body holds no memory here, so the driver has no reason to send this.
            guard !isStreaming else { return tick() }
            keepsAlive = false
            consumed = received
        default: break
        }
        return event
    }

    // MARK: Checks

    private var history: String { "after \(quoted(stream[start..<received])), \(limits.http)" }

    private mutating func check(_ event: EdgeEvent) throws(Violation) {
        var out = Outbox<EdgeEffect>()
        edge.step(event, at: now, into: &out)
        var outputs: [Output] = []
        for effect in out.effects { outputs.add(effect) }
        try expect(outputs, expected, "HTTP, \(event) \(history)")
        expected = []
        for case .refusing(let head) in out.effects { try checkRefused(head) }
        let status = edge.status
        try expect(status.deadline, deadline, "the deadline \(history)")
        try expect(
            [status.isOpen, status.isLingering, status.isFinished, edge.isFinished, edge.isOpen],
            [false, phase == .lingering, phase == .finished, phase == .finished, false],
            "the status \(history)")
        try require(heldBytes.contains(status.heldBytes), "\(status) \(history)")
        guard phase != .responding || !isStreaming else { return }
        let isBacklogged = phase == .responding && received - consumed >= limits.maximumBacklogBytes
        try expect(status.wantsBytes, phase != .finished && !isBacklogged, "reading \(history)")
    }

    /// The memory that the edge must report.
    private var heldBytes: ClosedRange<Int> {
        switch phase {
        case .lingering, .finished: return 0...0
        case .responding:
            return isStreaming ? 0...received - start : received - consumed...received - consumed
        case .reading:
            guard let request = requests.first, isHeadComplete else { return 0...received - start }
            let least = request.fieldBytes + request.body(in: 0..<received - start).count
            return least...(request.isChunked ? received - start : least)
        }
    }

    /// A web page can read a rejection only if it has the CORS fields for the request's route and
    /// origin, even if the parser did not get that far.
    private func checkRefused(_ head: HTTPRequest) throws(Violation) {
        try expect(head.body, [], "the body of a rejected request")
        guard let request = requests.first, received - start >= request.lineEnd else { return }
        let offset = request.rejection?.offset ?? .max
        if offset > request.lineEnd {
            try expect(head.target, request.summary.target, "the rejected target \(history)")
        } else if request.rejection?.status == 414 {
            try require(!head.target.isEmpty, "a long target is not reported \(history)")
        }
        // The line must have arrived, be valid, and not follow an empty line.
        guard let line = request.originLine, received - start >= line.upperBound, offset > 4,
            !line.contains(offset - 1), request.bytes[line.upperBound - 2] == 0x0D
        else { return }
        try expect(head.fields["origin"], GeneratedRequest.origin, "the origin \(history)")
        if let host = head.fields["host"], head.host.isEmpty {
            try expect(head.host, host, "the rejected host \(history)")
        }
    }
}
