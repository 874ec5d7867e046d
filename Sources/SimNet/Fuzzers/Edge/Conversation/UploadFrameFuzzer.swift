/// Plays the client and the node of a `FrameConversation`, which stores images one at a time.
struct UploadFrameFuzzer {
    private var prng: Prng
    private var conversation = FrameConversation(at: .zero)
    private var now = Instant.zero
    /// The unanswered images.
    private var images: [UploadedImage] = []
    /// How many bytes of the first one the node has; nil until its upload is created.
    private var handedOver: Int?
    private var hasPartialFrame = false
    private var hasEnded = false
    private var isOver = false
    private var activeAt = Instant.zero
    private var expected: [FrameEffect] = []

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = UploadFrameFuzzer(prng: prng)
        for _ in 0..<30 where !fuzzer.isOver { try fuzzer.step() }
    }

    private init(prng: Prng) { self.prng = prng }

    private var deadline: Instant? {
        hasPartialFrame && images.isEmpty ? activeAt + .seconds(10) : nil
    }

    private mutating func step() throws(Violation) {
        now = now + .milliseconds(1)
        let event: FrameEvent
        if prng.oneIn(8) {
            now =
                prng.oneIn(2) ? deadline ?? now + .seconds(20) : max(now, deadline?.previous ?? now)
            if let deadline, now >= deadline {
                expected = [.refuse("")]
                isOver = true
            }
            event = .tick
        } else if !hasEnded, images.isEmpty || prng.oneIn(5) {
            event = receive()
        } else {
            event = .answer(answer())
        }
        var out = Outbox<FrameEffect>()
        conversation.step(event, at: now, into: &out)
        // Only the presence of a reason matters.
        let effects: [FrameEffect] = out.effects.map {
            switch $0 {
            case .refuse: .refuse("")
            case .finished(let image, error: .some): .finished(image, error: "")
            default: $0
            }
        }
        try expect(effects, exchange(&expected, with: []), "\(event) before \(images)")
        try require(
            conversation.deadline == deadline && conversation.wantsBytes == images.isEmpty
                && conversation.heldBytes == images.flatMap(\.bytes).count,
            "after \(event), \(conversation) does not reflect \(images)")
    }

    private mutating func receive() -> FrameEvent {
        if prng.oneIn(8) {
            hasEnded = true
            if images.isEmpty {
                expected = [.close]
                isOver = true
            }
            return .endOfStream
        }
        var messages: [UploadMessage] = prng.oneOf([[], [.other], [.leaderQuery]])
        if messages == [.leaderQuery] { expected.append(.sendLeader) }
        for _ in 0..<prng.int(in: 0..<3) {
            let image = UploadedImage(
                id: "i\(prng.below(99))", user: "ann", address: nil,
                bytes: prng.letters(prng.int(in: 0..<9)))
            if images.isEmpty { expected.append(.begin(image)) }
            images.append(image)
            messages.append(.image(image))
        }
        hasPartialFrame = prng.oneIn(2)
        activeAt = now
        return .received(messages, hasPartialFrame: hasPartialFrame)
    }

    private mutating func answer() -> ServerMessage {
        let image = images[0]
        func answered(_ answer: ImageAnswer) -> ServerMessage {
            .answered(ServiceMessage(Images.self, image.id, answer: answer, toQuery: false))
        }
        if prng.oneIn(4) {
            let failures: [ServerMessage] = [
                answered(.exists), answered(.overQuota), answered(.absent), .failed(.unavailable),
                .serviceFailed(service: 0, key: "", .invalidRequest),
            ]
            let hasBegun = handedOver != nil
            finish(error: "")
            return hasBegun
                ? .images(prng.oneOf([.notFound, .wrongOffset(1)])) : prng.oneOf(failures)
        }
        guard let start = handedOver else {
            // A late reply about the previous image is ignored.
            if prng.oneIn(4) { return .images(.notFound) }
            handedOver = 0
            if image.bytes.isEmpty {
                finish(error: nil)
            } else {
                expected.append(.sendRequest(.append(id: image.id, at: 0, hasChecksum: false)))
            }
            return answered(.made)
        }
        guard start < image.bytes.count else {
            finish(error: nil)
            return .images(.safe(UInt64(start), isComplete: true))
        }
        let size = prng.int(in: 1..<9)
        let end = min(start + size, image.bytes.count)
        handedOver = end
        expected.append(.piece(Array(image.bytes[start..<end])))
        if end == image.bytes.count { expected.append(.sendRequest(.finish)) }
        return .images(.readyForPiece(size))
    }

    private mutating func finish(error: String?) {
        expected.append(.finished(images.removeFirst(), error: error))
        handedOver = nil
        activeAt = now
        isOver = hasEnded && images.isEmpty
        if let next = images.first { expected.append(.begin(next)) }
        if isOver { expected.append(.close) }
    }
}
