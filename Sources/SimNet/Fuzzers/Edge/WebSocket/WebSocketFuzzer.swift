/// Opens a WebSocket at a `ClientEdge`, sends frames in arbitrary segments, falls silent, and closes
/// from either side. After each event, it compares the effects, the deadline and the memory in use.
struct WebSocketFuzzer {
    private enum Phase {
        case open
        case closing
        case lingering
        case finished
    }

    private var prng: Prng
    private var limits = EdgeLimits()
    private var edge: ClientEdge
    private let handshake: HandshakeGenerator
    private let stream: FrameGenerator
    private var received = 0
    private var now = Instant.zero
    private var phase = Phase.open
    private var deadline: Instant?
    private var isPinged = false
    private var expected: [Output] = []

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = WebSocketFuzzer(prng)
        try fuzzer.open()
        while fuzzer.phase != .finished { try fuzzer.step() }
        try fuzzer.checkEncoder()
        if fuzzer.prng.oneIn(2) { try fuzzer.checkClientParser() }
    }

    private init(_ seeded: Prng) {
        var prng = seeded
        limits.maximumMessageBytes = prng.oneIn(40) ? 65_536 : prng.oneOf([20, 126, 300])
        limits.maximumPongsPerBatch = prng.int(in: 0..<4)
        limits.allowsCompression = prng.chance(3, in: 4)
        handshake = HandshakeGenerator(allowsCompression: limits.allowsCompression, prng.split())
        limits.allowsWebSocket = handshake.isUpgrade && prng.oneIn(2)
        edge = ClientEdge(
            kind: limits.allowsWebSocket ? .http : .webSocket, limits: limits, at: now)
        stream = FrameGenerator(
            isMasked: true, allowsCompression: handshake.isCompressed,
            limit: limits.maximumMessageBytes, prng.split())
        self.prng = prng
    }

    private mutating func open() throws(Violation) {
        expected = handshake.expected
        guard handshake.isAccepted else {
            enter(.lingering, for: limits.lingerTimeout)
            return try check(.received(handshake.bytes))
        }
        // An impatient client sends its first frames before it has the response.
        enter(.open, for: limits.pingInterval)
        try check(.received(handshake.bytes + (prng.oneIn(3) ? receive() : [])))
    }

    private mutating func step() throws(Violation) {
        now = now + prng.interval(from: .microseconds(1), to: .milliseconds(20))
        if let deadline, now >= deadline { return try check(tick()) }
        guard received < stream.bytes.count, !prng.oneIn(phase == .lingering ? 2 : 8) else {
            return try check(prng.chance(2, in: 3) ? tick() : interrupt())
        }
        try check(.received(receive()))
    }

    private mutating func enter(_ phase: Phase, for timeout: Interval) {
        self.phase = phase
        deadline = now + timeout
    }

    private mutating func disconnect() {
        expected.append(.edge(.disconnect))
        phase = .finished
        deadline = nil
    }

    private mutating func expectClose(_ code: UInt16?, reported: UInt16, reason: String = "") {
        expected += [
            .closeFrame(code, reason: reason), .edge(.closed(WebSocketCloseCode(reported))),
        ]
    }

    private mutating func fail(_ code: UInt16) {
        expectClose(code, reported: code)
        expected.append(.edge(.endOutput))
        enter(.lingering, for: limits.lingerTimeout)
    }

    // MARK: Events

    private mutating func receive() -> [UInt8] {
        let start = received
        received = prng.segmentEnd(from: start, to: stream.bytes.count, landmarks: stream.landmarks)
        let inputs = stream.inputs(in: start..<received)
        let failure = stream.failure.flatMap { $0.offset <= received ? $0.code : nil }
        if phase == .open {
            read(inputs, failure)
        } else if phase == .closing, failure != nil || inputs.contains(where: \.isClose) {
            disconnect()
        }
        return Array(stream.bytes[start..<received])
    }

    private mutating func read(_ inputs: [WebSocketParser.Input], _ failure: UInt16?) {
        enter(.open, for: limits.pingInterval)
        isPinged = false
        var pongs: [Output] = []
        for input in inputs {
            switch input {
            case .text(let bytes): expected.append(.edge(.text(bytes)))
            case .binary(let bytes): expected.append(.edge(.binary(bytes)))
            case .compressed(let kind, let bytes): expected.append(.edge(.compressed(kind, bytes)))
            case .pong: break
            case .ping(let payload):
                pongs.append(.bytes(FrameGenerator.encoded(0x8A, payload)))
                if pongs.count <= limits.maximumPongsPerBatch { expected += pongs.suffix(1) }
            case .close(let code, _):
                expectClose(code?.rawValue, reported: code?.rawValue ?? 1005)
                return disconnect()
            }
        }
        if let failure { return fail(failure) }
        if pongs.count > limits.maximumPongsPerBatch { expected += pongs.suffix(1) }
    }

    private mutating func tick() -> EdgeEvent {
        guard let deadline else { return .tick }
        now = max(now, prng.oneIn(3) ? deadline.previous : deadline)
        guard now >= deadline else { return .tick }
        if phase == .open, !isPinged {
            isPinged = true
            expected.append(.bytes([0x89, 0]))
            enter(.open, for: limits.pongTimeout)
        } else {
            if phase == .open { expectClose(1011, reported: 1006) }
            disconnect()
        }
        return .tick
    }

    private mutating func interrupt() -> EdgeEvent {
        // A reason is cut to 123 bytes, between two characters.
        let prefix = String(repeating: "r", count: prng.oneOf([0, 121, 122]))
        let close = EdgeEvent.close(.serviceRestart, reason: prefix + "é")
        let event: EdgeEvent = prng.oneOf([
            close, close, close, .endOfStream, .reset, .memoryExhausted,
            .unreadable(.badCompression), .respond(HTTPResponse(.ok)), .respondPart([97]),
            .refuse(HTTPResponse(.ok)),
        ])
        switch (phase, event) {
        case (_, .endOfStream), (_, .reset), (.closing, .memoryExhausted):
            if phase == .open { expected.append(.edge(.closed(WebSocketCloseCode(1006)))) }
            disconnect()
        case (.open, .close):
            expectClose(1012, reported: 1012, reason: prefix.count > 121 ? prefix : prefix + "é")
            enter(.closing, for: limits.closeTimeout)
        case (.open, .memoryExhausted): fail(1013)
        case (.open, .unreadable): fail(1007)
        default: break
        }
        return event
    }

    // MARK: Checks

    private var history: String {
        "after \(quoted(handshake.bytes)) and \(Array(stream.bytes[..<received].suffix(400)))"
    }

    private mutating func check(_ event: EdgeEvent) throws(Violation) {
        var out = Outbox<EdgeEffect>()
        edge.step(event, at: now, into: &out)
        var outputs: [Output] = []
        for effect in out.effects { outputs.add(effect) }
        if case .close = event {} else { outputs = outputs.withoutCloseReasons }
        try expect(outputs, expected, "WebSocket, \(event) \(history)")
        expected = []
        var status = ConnectionStatus()
        status.isOpen = phase == .open
        status.allowsCompression = phase == .open && handshake.isCompressed
        status.isLingering = phase == .lingering
        status.isFinished = phase == .finished
        status.wantsBytes = phase != .finished
        if phase == .open || phase == .closing {
            status.heldBytes = stream.heldBytes(at: received) ?? 0
        }
        status.deadline = deadline
        try expect(edge.status, status, "the status \(history)")
        try expect(edge.isOpen, status.isOpen, "isOpen \(history)")
    }

    /// Drivers and clients encode their messages without the edge.
    private mutating func checkEncoder() throws(Violation) {
        let payload = prng.letters(prng.near(prng.oneIn(40) ? 65_536 : prng.oneOf([9, 126])))
        let isText = prng.oneIn(2)
        let isFinal = prng.oneIn(2)
        let isCompressed = prng.oneIn(2)
        let key = prng.oneIn(2) ? UInt32(truncatingIfNeeded: prng.next()) : nil
        let first: UInt8 = (isText ? 1 : 2) | (isFinal ? 0x80 : 0) | (isCompressed ? 0x40 : 0)
        let frame = WebSocketFrame.encoded(
            isText ? .text : .binary, payload, isFinal: isFinal, isCompressed: isCompressed,
            mask: key.map(WebSocketMask.init))
        try expect(frame, FrameGenerator.encoded(first, payload, key: key), "an encoded frame")
        var frames: [UInt8] = [7]
        WebSocketFrame.append(text: payload[...], to: &frames)
        try expect(frames, [7] + FrameGenerator.encoded(0x81, payload), "an appended frame")
        var direct: [UInt8] = [7]
        _ = WebSocketFrame.appendText(to: &direct) { $0 += payload }
        try expect(direct, frames, "a frame that was encoded in place")
    }

    /// A client's parser reads the same frames without masks.
    private mutating func checkClientParser() throws(Violation) {
        let stream = FrameGenerator(
            isMasked: false, allowsCompression: limits.allowsCompression, limit: 130, prng.split())
        var parser = WebSocketParser(
            role: .client, maximumMessageBytes: 130, allowsCompression: limits.allowsCompression)
        var start = 0
        var isOver = false
        while start < stream.bytes.count {
            let end = prng.segmentEnd(
                from: start, to: stream.bytes.count, landmarks: stream.landmarks)
            parser.feed(Array(stream.bytes[start..<end]))
            var inputs: [WebSocketParser.Input] = []
            var code: UInt16?
            do throws(WebSocketError) {
                while let input = try parser.next() { inputs.append(input) }
            } catch {
                code = error.closeCode.rawValue
            }
            var subject: String { "a client after \(Array(stream.bytes[..<end]))" }
            try expect(inputs, stream.inputs(in: start..<end), subject)
            try expect(code, stream.failure.flatMap { $0.offset <= end ? $0.code : nil }, subject)
            isOver = isOver || code != nil || inputs.contains(where: \.isClose)
            let held = stream.heldBytes(at: end)
            try expect(parser.heldBytes, isOver ? 0 : held ?? 0, subject)
            try expect(parser.isBetweenMessages, !isOver && held == nil, subject)
            start = end
        }
    }
}

extension WebSocketParser.Input {
    fileprivate var isClose: Bool { if case .close = self { true } else { false } }
}
