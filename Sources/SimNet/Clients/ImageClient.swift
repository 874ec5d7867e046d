/// A client that uploads images one at a time, then downloads and verifies each.
///
/// After a failure, it queries the upload's offset and resumes there, on another node if necessary.
/// Occasionally it downloads an earlier image again, or pauses an upload and finishes it much
/// later.
public struct ImageClient: ClientMachine, Equatable, Sendable {
    /// What the client is doing with the current image.
    private enum Phase: Equatable, Sendable {
        /// Creating the upload, or querying its offset.
        case begins, asks
        /// Sending the bytes from this offset.
        case sends(UInt64)
        /// Reading the bytes from this offset.
        case reads(UInt64)
        case pauses
    }

    /// A paused upload whose first `safeOffset` bytes are stored.
    private struct Paused: Equatable, Sendable {
        let name: String
        let content: [UInt8]
        let safe: UInt64
    }

    package struct Whole: Equatable, Sendable {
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
    private var phase = Phase.pauses
    private var name = ""
    private var content: [UInt8] = []
    private var count = 0
    /// The current image was already downloaded once.
    private var readsAgain = false
    private var actAt: Instant
    /// When the pending request times out, or nil if there is none.
    private var overdueAt: Instant?
    /// How many requests for the current image this node has refused.
    private var refusalCount = 0
    /// The pieces of the current upload are accepted only once all of them have arrived.
    private var isChecked = false
    private var paused: [Paused] = []
    /// How many bytes of the current upload are safe, according to the last answer.
    private var safe: UInt64 = 0
    /// The client discarded all bytes that it had sent from this offset on.
    private var discardedFrom: UInt64?
    /// The offset at which the current append began.
    private var sentFrom: UInt64 = 0
    /// The client sent more than the image's length, and resumes as soon as the node refuses that.
    private var hasSentTooMuch = false
    /// The last event confirmed that an upload is complete.
    private(set) var isToldWhole = false
    private var isClosing = false
    /// The client has uploaded and verified an image since faults stopped.
    private var hasShown = false
    /// The images that a node has confirmed as complete.
    package private(set) var whole: [Whole] = []
    /// The first answer that did not match its request.
    private(set) var surprise: String?
    private(set) var answerCount = 0

    private static let patience = Interval.seconds(8)
    private static let longest = 600
    /// After this many refusals the client reconnects, because its node may have left the cluster.
    private static let mostRefusals = 20
    private static let mostPaused = 3

    package init(id: ClientID, nodes: [NodeID], speaksHTTP: Bool = false, prng: Prng) {
        self.id = id
        self.speaksHTTP = speaksHTTP
        self.prng = prng
        // By then, the cluster has an image coordinator.
        actAt = .zero + self.prng.interval(from: .seconds(1), to: .seconds(5))
        dialer = Dialer(nodes: nodes, firstTry: actAt, prng: &self.prng)
    }

    var isSatisfied: Bool { isClosing && hasShown && paused.isEmpty }

    var deadline: Instant? {
        if isSatisfied { return nil }
        return dialer.isOpen ? overdueAt ?? actAt : dialer.deadline
    }

    var waitsFor: String {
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
        isToldWhole = false
        switch event {
        case .wake, .order: break
        case .connected: dialer.connected()
        case .disconnected:
            dialer.lost(now, &prng)
            begin(again: true)
        case .message(let message): hear(message)
        case .quiesce:
            isClosing = true
            actAt = now
        }
        act()
        return deadline
    }

    private mutating func act() {
        guard !isSatisfied else { return }
        dialer.advance(now, &prng, into: &out)
        guard dialer.isOpen else { return }
        if let overdue = overdueAt {
            guard now >= overdue else { return }
            dialer.hangUp(now, &prng, into: &out)
            return begin(again: true)
        }
        guard now >= actAt else { return }
        if phase == .pauses { choose() }
        overdueAt = now + ImageClient.patience
        switch phase {
        case .begins:
            let new = NewImage(
                length: UInt64(content.count), name: name, metadata: "",
                at: WallTime(milliseconds: 0))
            out.emit(.request(.service(.image(name, .make(new)), request: nil)))
        case .asks: out.emit(.request(.service(.images(.state, name), request: nil)))
        case .sends(let offset):
            sentFrom = offset
            out.emit(.request(.images(.append(id: name, at: offset, isChecked: isChecked))))
        case .reads(let offset):
            out.emit(
                .request(
                    .images(.read(id: name, offset: offset, count: UInt64(content.count) - offset)))
            )
        case .pauses: break
        }
    }

    private mutating func choose() {
        refusalCount = 0
        readsAgain = !isClosing && !whole.isEmpty && prng.chance(1, in: 3)
        if readsAgain {
            let image = whole[prng.int(in: 0..<whole.count)]
            (name, content, phase) = (image.id, image.content, .reads(0))
            return
        }
        safe = 0
        if let upload = paused.first, isClosing || prng.chance(1, in: 6) {
            paused.removeFirst()
            (name, content, safe) = (upload.name, upload.content, upload.safe)
            (isChecked, discardedFrom, phase) = (false, nil, .asks)
            return
        }
        name = "c\(id.rawValue)-\(count)"
        count += 1
        content = (0..<prng.int(in: 1..<ImageClient.longest)).map { _ in
            UInt8(truncatingIfNeeded: prng.next())
        }
        isChecked = prng.int(in: 0..<4) == 0
        discardedFrom = nil
        phase = .begins
    }

    /// Schedules the next action after a random pause.
    private mutating func begin(again: Bool) {
        overdueAt = nil
        let pause: ClosedRange<Int64> = again ? 20...300 : isClosing ? 1...2 : 100...4_000
        actAt =
            now + .milliseconds(Int64(prng.int(in: Int(pause.lowerBound)..<Int(pause.upperBound))))
        guard again else { return }
        switch phase {
        // Sometimes resume at the last known offset without asking. The node corrects a wrong one.
        case .sends where speaksHTTP && discardedFrom == nil && prng.chance(1, in: 3):
            phase = .sends(safe)
        case .sends: phase = .asks
        // Do not retry a repeated download: the image's last good copies may have been on lost
        // disks.
        case .reads where readsAgain: phase = .pauses
        case .asks, .reads, .begins, .pauses: break
        }
    }

    // MARK: Answers

    private mutating func hear(_ message: ServerMessage) {
        answerCount += 1
        guard overdueAt != nil else { return }
        switch (phase, message) {
        case (_, .answered(let answer)) where answer.key == name:
            guard let answer = answer.answer(of: Images.self) else { return wonder(message) }
            heard(answer)
        case (_, .images(.failed(.rateLimited))):
            // The node stored nothing. Retry the same step, because querying the offset first would
            // use up the rate limit again.
            overdueAt = nil
            actAt = now + .milliseconds(Int64(prng.int(in: 20..<300)))
        case (.sends, .images(.failed(.invalidRequest))) where hasSentTooMuch:
            hasSentTooMuch = false
            phase = .sends(sentFrom)
            overdueAt = nil
            actAt = now
        case (.sends, .images(.failed(.invalidContent))) where isChecked && speaksHTTP:
            discardedFrom = sentFrom
            refused()
        case (_, .serviceFailed), (_, .images(.failed)): refused()
        case (.sends(let offset), .images(.wantsPiece(let most))): send(offset, most)
        // The client has discarded its pieces or finished the upload in the meantime.
        case (_, .images(.wantsPiece)): break
        case (.sends, .images(.safe(let offset, _))):
            overdueAt = nil
            actAt = now
            reached(offset, message)
        case (.sends, .images(.elsewhere(let offset))):
            overdueAt = nil
            actAt = now
            reached(offset, message)
        case (.reads(let offset), .images(.bytes(let bytes))):
            read(bytes, offset, message)
        case (_, .images(.absent)):
            // This node may not know the image yet.
            refused()
        default: wonder(message)
        }
    }

    private mutating func refused() {
        refusalCount += 1
        if refusalCount == ImageClient.mostRefusals {
            refusalCount = 0
            dialer.hangUp(now, &prng, into: &out)
        }
        begin(again: true)
    }

    private mutating func heard(_ answer: ImageAnswer) {
        overdueAt = nil
        actAt = now
        switch answer {
        case .made: phase = .sends(0)
        case .exists: phase = .asks
        case .absent:
            if safe > 0 { wonder(.answered(.images(.state, name))) }
            phase = .begins
        case .state(let view): reached(view.offset, .answered(.images(.state, name)))
        default: wonder(.answered(.image(name, .remove)))
        }
    }

    /// Handles the confirmation that the image is safe up to this offset.
    private mutating func reached(_ offset: UInt64, _ message: ServerMessage) {
        if let most = discardedFrom, offset > most { wonder(message) }
        discardedFrom = nil
        if offset < safe { wonder(message) }
        safe = offset
        guard offset == UInt64(content.count) else {
            phase = .sends(offset)
            if offset > 0, !isClosing, paused.count < Self.mostPaused, prng.chance(1, in: 3) {
                paused.append(Paused(name: name, content: content, safe: offset))
                phase = .pauses
                begin(again: false)
            }
            return
        }
        whole.append(Whole(id: name, content: content))
        isToldWhole = true
        phase = .reads(0)
    }

    /// Sends the next piece, or ends the upload after the last one.
    private mutating func send(_ offset: UInt64, _ most: Int) {
        overdueAt = now + ImageClient.patience
        let start = Int(offset)
        guard start < content.count else { return out.emit(.request(.images(.finish))) }
        let end = min(content.count, start + prng.int(in: 1..<min(most, 200) + 1))
        let bytes = Array(content[start..<end])
        out.emit(.request(.images(.piece(bytes, hash: imageHash(of: bytes)))))
        phase = .sends(UInt64(end))
        guard end == content.count else {
            // Sometimes stop here and send the rest in another append.
            if !isChecked, !isClosing, prng.chance(1, in: 6) {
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
            return begin(again: true)
        }
        out.emit(.request(.images(.finish)))
    }

    private mutating func read(_ bytes: [UInt8], _ offset: UInt64, _ message: ServerMessage) {
        let end = Int(offset) + bytes.count
        guard !bytes.isEmpty, end <= content.count, Array(content[Int(offset)..<end]) == bytes
        else { return wonder(message) }
        guard end == content.count else {
            overdueAt = nil
            actAt = now
            phase = .reads(UInt64(end))
            return
        }
        phase = .pauses
        if isClosing, !readsAgain { hasShown = true }
        begin(again: false)
    }

    private mutating func wonder(_ message: ServerMessage) {
        if surprise == nil { surprise = "\(message) in \(phase) of \(name)" }
    }
}
