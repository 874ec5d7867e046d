/// A client that uploads images one at a time, then downloads and verifies each.
///
/// After a failure, it queries the upload's offset and resumes there, on another node if necessary.
/// Occasionally it downloads an earlier image again, or pauses an upload and finishes it much
/// later.
public struct ImageClient: ClientMachine, Equatable, Sendable {
    /// What the client is doing with the current image.
    private enum Phase: Equatable, Sendable {
        /// Creating the upload, or querying its offset.
        case creating, queryingOffset
        /// Sending the bytes from this offset.
        case sending(UInt64)
        /// Reading the bytes from this offset.
        case reading(UInt64)
        case idle
    }

    /// A paused upload whose first `safeOffset` bytes are stored.
    private struct PausedUpload: Equatable, Sendable {
        let name: String
        let content: [UInt8]
        let safeOffset: UInt64
    }

    package struct CompletedImage: Equatable, Sendable {
        package let id: String
        package let content: [UInt8]
    }

    let id: ClientID
    let speaksHTTP: Bool
    var dialer: Dialer
    var prng: Prng
    /// The time of the event being handled.
    private var now = Instant.zero
    /// The effects of the event being handled.
    private var out = Outbox<ClientEffect>()
    private var phase = Phase.idle
    private var name = ""
    private var content: [UInt8] = []
    private var uploadCount = 0
    /// The current image was already downloaded once.
    private var isRereading = false
    private var nextActionAt: Instant
    /// When the pending request times out, or nil if there is none.
    private var timeoutAt: Instant?
    /// How many requests for the current image this node has refused.
    private var refusalCount = 0
    /// The pieces of the current upload are accepted only once all of them have arrived.
    private var isChecked = false
    private var paused: [PausedUpload] = []
    /// How many bytes of the current upload are safe, according to the last answer.
    private var safeOffset: UInt64 = 0
    /// The client discarded all bytes that it had sent from this offset on.
    private var discardedFrom: UInt64?
    /// The offset at which the current append began.
    private var sentFrom: UInt64 = 0
    /// The client sent more than the image's length, and resumes as soon as the node refuses that.
    private var hasSentTooMuch = false
    /// The last event confirmed that an upload is complete.
    private(set) var didCompleteUpload = false
    private var isQuiescing = false
    /// The client has uploaded and verified an image since faults stopped.
    private var hasVerifiedUpload = false
    /// The images that a node has confirmed as complete.
    package private(set) var completedImages: [CompletedImage] = []
    /// The first answer that did not match its request.
    private(set) var unexpectedAnswer: String?
    private(set) var answerCount = 0

    private static let requestTimeout = Interval.seconds(8)
    private static let maxImageSize = 600
    /// After this many refusals the client reconnects, because its node may have left the cluster.
    private static let maxRefusals = 20
    private static let maxPausedUploads = 3

    package init(id: ClientID, nodes: [NodeID], speaksHTTP: Bool = false, prng: Prng) {
        self.id = id
        self.speaksHTTP = speaksHTTP
        self.prng = prng
        // By then, the cluster has an image coordinator.
        nextActionAt = .zero + self.prng.interval(from: .seconds(1), to: .seconds(5))
        dialer = Dialer(nodes: nodes, firstAttemptAt: nextActionAt, prng: &self.prng)
    }

    var isSatisfied: Bool { isQuiescing && hasVerifiedUpload && paused.isEmpty }

    var deadline: Instant? {
        if isSatisfied { return nil }
        return dialer.isOpen ? timeoutAt ?? nextActionAt : dialer.deadline
    }

    var statusDescription: String {
        "client \(id.rawValue) of images: \(phase) of \(name), \(content.count) bytes, "
            + "connection \(dialer.state)"
    }

    @discardableResult
    mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        self.now = now
        swap(&self.out, &out)
        defer { swap(&self.out, &out) }
        didCompleteUpload = false
        switch event {
        case .wake, .order: break
        case .connected: dialer.connected()
        case .disconnected:
            dialer.connectionLost(now, &prng)
            scheduleNext(isRetry: true)
        case .message(let message): onMessage(message)
        case .quiesce:
            isQuiescing = true
            nextActionAt = now
        }
        advance()
        return deadline
    }

    private mutating func advance() {
        guard !isSatisfied else { return }
        dialer.advance(now, &prng, into: &out)
        guard dialer.isOpen else { return }
        if let timeout = timeoutAt {
            guard now >= timeout else { return }
            dialer.disconnect(now, &prng, into: &out)
            return scheduleNext(isRetry: true)
        }
        guard now >= nextActionAt else { return }
        if phase == .idle { chooseImage() }
        timeoutAt = now + ImageClient.requestTimeout
        switch phase {
        case .creating:
            let new = NewImage(
                length: UInt64(content.count), name: name, metadata: "",
                at: WallTime(milliseconds: 0))
            out.emit(.request(.service(.image(name, .make(new)), request: nil)))
        case .queryingOffset: out.emit(.request(.service(.images(.state, name), request: nil)))
        case .sending(let offset):
            sentFrom = offset
            out.emit(.request(.images(.append(id: name, at: offset, hasChecksum: isChecked))))
        case .reading(let offset):
            out.emit(
                .request(
                    .images(.read(id: name, offset: offset, count: UInt64(content.count) - offset)))
            )
        case .idle: break
        }
    }

    private mutating func chooseImage() {
        refusalCount = 0
        isRereading = !isQuiescing && !completedImages.isEmpty && prng.chance(1, in: 3)
        if isRereading {
            let image = completedImages[prng.int(in: 0..<completedImages.count)]
            (name, content, phase) = (image.id, image.content, .reading(0))
            return
        }
        safeOffset = 0
        if let upload = paused.first, isQuiescing || prng.chance(1, in: 6) {
            paused.removeFirst()
            (name, content, safeOffset) = (upload.name, upload.content, upload.safeOffset)
            (isChecked, discardedFrom, phase) = (false, nil, .queryingOffset)
            return
        }
        name = "c\(id.rawValue)-\(uploadCount)"
        uploadCount += 1
        content = (0..<prng.int(in: 1..<ImageClient.maxImageSize)).map { _ in
            UInt8(truncatingIfNeeded: prng.next())
        }
        isChecked = prng.int(in: 0..<4) == 0
        discardedFrom = nil
        phase = .creating
    }

    /// Schedules the next action after a random pause.
    private mutating func scheduleNext(isRetry: Bool) {
        timeoutAt = nil
        let pause: ClosedRange<Int64> = isRetry ? 20...300 : isQuiescing ? 1...2 : 100...4_000
        nextActionAt =
            now + .milliseconds(Int64(prng.int(in: Int(pause.lowerBound)..<Int(pause.upperBound))))
        guard isRetry else { return }
        switch phase {
        // Sometimes resume at the last known offset without asking. The node corrects a wrong one.
        case .sending where speaksHTTP && discardedFrom == nil && prng.chance(1, in: 3):
            phase = .sending(safeOffset)
        case .sending: phase = .queryingOffset
        // Do not retry a repeated download: the image's last good copies may have been on lost
        // disks.
        case .reading where isRereading: phase = .idle
        case .queryingOffset, .reading, .creating, .idle: break
        }
    }

    // MARK: Answers

    private mutating func onMessage(_ message: ServerMessage) {
        answerCount += 1
        guard timeoutAt != nil else { return }
        switch (phase, message) {
        case (_, .answered(let answer)) where answer.key == name:
            guard let answer = answer.answer(of: Images.self) else {
                return reportUnexpected(message)
            }
            onAnswer(answer)
        case (_, .images(.failed(.rateLimited))):
            // The node stored nothing. Retry the same step, because querying the offset first would
            // use up the rate limit again.
            timeoutAt = nil
            nextActionAt = now + .milliseconds(Int64(prng.int(in: 20..<300)))
        case (.sending, .images(.failed(.invalidRequest))) where hasSentTooMuch:
            hasSentTooMuch = false
            phase = .sending(sentFrom)
            timeoutAt = nil
            nextActionAt = now
        case (.sending, .images(.failed(.invalidContent))) where isChecked && speaksHTTP:
            discardedFrom = sentFrom
            onRefusal()
        case (_, .serviceFailed), (_, .images(.failed)): onRefusal()
        case (.sending(let offset), .images(.readyForPiece(let limit))): send(offset, limit)
        // The client has discarded its pieces or finished the upload in the meantime.
        case (_, .images(.readyForPiece)): break
        case (.sending, .images(.safe(let offset, _))):
            timeoutAt = nil
            nextActionAt = now
            onOffsetConfirmed(offset, message)
        case (.sending, .images(.wrongOffset(let offset))):
            timeoutAt = nil
            nextActionAt = now
            onOffsetConfirmed(offset, message)
        case (.reading(let offset), .images(.bytes(let bytes))):
            read(bytes, offset, message)
        case (_, .images(.notFound)):
            // This node may not know the image yet.
            onRefusal()
        default: reportUnexpected(message)
        }
    }

    private mutating func onRefusal() {
        refusalCount += 1
        if refusalCount == ImageClient.maxRefusals {
            refusalCount = 0
            dialer.disconnect(now, &prng, into: &out)
        }
        scheduleNext(isRetry: true)
    }

    private mutating func onAnswer(_ answer: ImageAnswer) {
        timeoutAt = nil
        nextActionAt = now
        switch answer {
        case .made: phase = .sending(0)
        case .exists: phase = .queryingOffset
        case .absent:
            if safeOffset > 0 { reportUnexpected(.answered(.images(.state, name))) }
            phase = .creating
        case .state(let view): onOffsetConfirmed(view.offset, .answered(.images(.state, name)))
        default: reportUnexpected(.answered(.image(name, .remove)))
        }
    }

    /// Handles the confirmation that the image is safe up to this offset.
    private mutating func onOffsetConfirmed(_ offset: UInt64, _ message: ServerMessage) {
        if let limit = discardedFrom, offset > limit { reportUnexpected(message) }
        discardedFrom = nil
        if offset < safeOffset { reportUnexpected(message) }
        safeOffset = offset
        guard offset == UInt64(content.count) else {
            phase = .sending(offset)
            if offset > 0, !isQuiescing, paused.count < Self.maxPausedUploads, prng.chance(1, in: 3)
            {
                paused.append(PausedUpload(name: name, content: content, safeOffset: offset))
                phase = .idle
                scheduleNext(isRetry: false)
            }
            return
        }
        completedImages.append(CompletedImage(id: name, content: content))
        didCompleteUpload = true
        phase = .reading(0)
    }

    /// Sends the next piece, or ends the upload after the last one.
    private mutating func send(_ offset: UInt64, _ limit: Int) {
        timeoutAt = now + ImageClient.requestTimeout
        let start = Int(offset)
        guard start < content.count else { return out.emit(.request(.images(.finish))) }
        let end = min(content.count, start + prng.int(in: 1..<min(limit, 200) + 1))
        let bytes = Array(content[start..<end])
        out.emit(.request(.images(.piece(bytes, hash: imageHash(of: bytes)))))
        phase = .sending(UInt64(end))
        guard end == content.count else {
            // Sometimes stop here and send the rest in another append.
            if !isChecked, !isQuiescing, prng.chance(1, in: 6) {
                out.emit(.request(.images(.finish)))
            }
            return
        }
        hasSentTooMuch = !isChecked && prng.int(in: 0..<8) == 0
        if hasSentTooMuch {
            return out.emit(.request(.images(.piece([0], hash: imageHash(of: [0])))))
        }
        // Over HTTP, the node verifies a checksum instead.
        if isChecked, !speaksHTTP, prng.int(in: 0..<4) == 0 {
            // Discard the pieces, as if their checksum were wrong.
            out.emit(.request(.images(.discard)))
            discardedFrom = sentFrom
            return scheduleNext(isRetry: true)
        }
        out.emit(.request(.images(.finish)))
    }

    private mutating func read(_ bytes: [UInt8], _ offset: UInt64, _ message: ServerMessage) {
        let end = Int(offset) + bytes.count
        guard !bytes.isEmpty, end <= content.count, Array(content[Int(offset)..<end]) == bytes
        else { return reportUnexpected(message) }
        guard end == content.count else {
            timeoutAt = nil
            nextActionAt = now
            phase = .reading(UInt64(end))
            return
        }
        phase = .idle
        if isQuiescing, !isRereading { hasVerifiedUpload = true }
        scheduleNext(isRetry: false)
    }

    private mutating func reportUnexpected(_ message: ServerMessage) {
        if unexpectedAnswer == nil { unexpectedAnswer = "\(message) in \(phase) of \(name)" }
    }
}
