/// A client that uploads, downloads, lists and removes images, with one task at a time.
///
/// After a failure, it queries the upload's offset and resumes there, on another node if necessary.
/// It also pauses uploads, sends wrong bytes and discards them, repeats a `POST` with another file,
/// continues the uploads of other clients, attaches images to their rooms, and makes invalid requests.
/// It verifies the replies to transfers itself; the reference model verifies the answers to commands
/// and queries.
public struct ImageClient: ClientMachine, Equatable, Sendable {
    /// What a client must know about its run.
    package struct Settings: Equatable, Sendable {
        package var speaksHTTP = false
        /// Some removals travel in a batch or a bulk.
        package var packsRemovals = false
        /// Other clients upload too, and may continue or remove this one's shared images.
        package var hasRivals = false
        /// The maximum number of tasks before faults stop.
        package var maxTasks = Int.max
        /// How long the client waits for an answer.
        package var timeout = Interval.seconds(8)
        let quota: UInt64
        /// The largest piece that a node may ask for.
        let maxPiece: Int
        /// An upload may expire within the run.
        let uploadsExpire: Bool

        package init(_ limits: NodeLimits, _ state: StateLimits) {
            quota = limits.imageQuota
            maxPiece = max(1, limits.imageBytes / 32)
            uploadsExpire = state.uploadExpiry < StateLimits().uploadExpiry
        }
    }

    /// An image or upload, and what the client knows about it.
    package struct KnownImage: Equatable, Sendable {
        package let id: String
        package let length: UInt64
        /// How many bytes are safe according to the last answer; nil before the first one.
        var safeOffset: UInt64?
        package internal(set) var isComplete = false
        /// The room to attach it to. Such an image counts as shared, because the room may be deleted.
        var room: UniqueID?
        /// The client has sent the other file; see `imageContent`.
        var isOther = false

        func content(count: UInt64) -> [UInt8] {
            imageContent(of: id, count: count, isOther: isOther)
        }

        /// Other clients may append to it and remove it.
        package var isShared: Bool { id.utf8.last == UInt8(ascii: "s") }
    }

    /// An append has made an image safe up to this offset. Only the world can tell if that is true.
    package struct Confirmation: Equatable, Sendable {
        package let image: String
        package let offset: UInt64
        /// The client was sending the other file.
        package let isOther: Bool
    }

    /// The next or pending request.
    enum Phase: Equatable, Sendable {
        case idle
        case creating
        case queryingOffset
        case removing
        /// Creates the upload and sends its first bytes in one request, with an idempotency key.
        case posting(NewImage, attempts: [PostAttempt])
        case sending(Append)
        case reading(Range<UInt64>)
        /// A request that is sent once and changes nothing that the client relies on.
        case probing(Probe)
    }

    package let id: ClientID
    package let settings: Settings
    package var dialer: Dialer
    package var prng: Prng
    /// The time of the event being handled.
    var now = Instant.zero
    /// The effects of the event being handled.
    var out = Outbox<ClientEffect>()
    var phase = Phase.idle
    /// The image of the current task.
    var current = KnownImage(id: "", length: 0)
    /// The complete images and paused uploads, except for `current`.
    package internal(set) var images: [KnownImage] = []
    /// The images that faults have destroyed, and that the operator gives up.
    package var lostImages: [String] = []
    /// Images that may exist and must be removed.
    var unwanted: [KnownImage] = []
    /// A room from the last list of rooms.
    var room: UniqueID?
    var taskCount = 0
    var nextActionAt: Instant
    /// When the pending request was sent, or nil if there is none.
    var sentAt: Instant?
    /// How many requests in a row this node has refused.
    private var refusalCount = 0
    /// The client discarded all bytes that it had sent from this offset on.
    var discardedFrom: UInt64?
    var isQuiescing = false
    /// The image that the client must upload and download after faults have stopped.
    var finalImage: String?
    var hasVerifiedFinalImage = false
    /// What the last event has shown.
    package internal(set) var confirmations: [Confirmation] = []
    /// The first answer that did not match its request.
    package private(set) var unexpectedAnswer: String?
    package private(set) var answerCount = 0

    /// After this many refusals the client reconnects, because its node may have left the cluster.
    private static let maxRefusals = 20

    package init(id: ClientID, nodes: [NodeID], settings: Settings, prng: Prng) {
        self.id = id
        self.settings = settings
        self.prng = prng
        // The cluster may not have an image coordinator yet.
        nextActionAt = .zero + self.prng.interval(from: .zero, to: .seconds(4))
        dialer = Dialer(nodes: nodes, firstAttemptAt: nextActionAt, prng: &self.prng)
    }

    package var isSatisfied: Bool { hasVerifiedFinalImage }

    package var deadline: Instant? {
        if isSatisfied { return nil }
        guard dialer.isOpen else { return dialer.deadline }
        return sentAt.map { $0 + settings.timeout } ?? (mayAct ? nextActionAt : nil)
    }

    private var mayAct: Bool { phase != .idle || isQuiescing || taskCount < settings.maxTasks }

    package var statusDescription: String {
        "client \(id.rawValue) of images: \(phase) of \(current.id), \(current.length) bytes, "
            + "connection \(dialer.state)"
    }

    @discardableResult
    package mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        self.now = now
        swap(&self.out, &out)
        defer { swap(&self.out, &out) }
        confirmations.removeAll()
        switch event {
        case .wake, .order: break
        case .connected: dialer.connected()
        case .disconnected:
            dialer.connectionLost(now, &prng)
            retry()
        case .message(let message):
            answerCount += 1
            onMessage(message)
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
        if let sentAt {
            guard now >= sentAt + settings.timeout else { return }
            return reconnect()
        }
        guard now >= nextActionAt, mayAct else { return }
        if phase == .idle { chooseTask() }
        sentAt = now
        switch phase {
        case .creating: send(.image(current.id, .make(drawProperties())))
        case .posting(let new, let attempts): post(new, after: attempts)
        case .queryingOffset: send(.images(.state, current.id))
        case .removing: send(drawRemoval())
        case .sending(let append): continueAppend(append)
        case .reading(let range):
            send(.read(id: current.id, offset: range.lowerBound, count: UInt64(range.count)))
        case .probing(let probe): out.emit(.request(probe.request))
        case .idle: preconditionFailure("a task has a request")
        }
    }

    private mutating func drawRemoval() -> ServiceMessage {
        let removal = ServiceMessage.image(current.id, .remove)
        guard settings.packsRemovals, !isQuiescing else { return removal }
        return prng.pick([
            removal, ServiceMessage(Batch([removal])), ServiceMessage(Bulk([.message(removal)])),
        ])
    }

    mutating func send(_ message: ServiceMessage) {
        out.emit(.request(.service(message, request: nil)))
    }

    mutating func send(_ request: ImageRequest) { out.emit(.request(.images(request))) }

    // MARK: Transitions

    /// Sends the request of this phase next, after a pause of some milliseconds.
    mutating func proceed(to next: Phase, after pause: Range<Int> = 0..<1) {
        phase = next
        sentAt = nil
        nextActionAt = now + .milliseconds(Int64(prng.int(in: pause)))
    }

    /// Ends the task. The client remembers its image if it `keeps` it.
    mutating func finishTask(keeps: Bool) {
        if keeps { images.append(current) }
        proceed(to: .idle, after: isQuiescing ? 1..<2 : 50..<2_500)
    }

    mutating func reconnect() {
        dialer.disconnect(now, &prng, into: &out)
        retry()
    }

    mutating func onRefusal() {
        refusalCount += 1
        guard refusalCount == Self.maxRefusals else { return retry() }
        refusalCount = 0
        reconnect()
    }

    /// Continues after a request has failed or its connection was lost.
    mutating func retry() {
        switch phase {
        // Sometimes resume at the last known offset without asking. The node corrects a wrong one.
        case .sending where discardedFrom == nil && settings.speaksHTTP && prng.chance(1, in: 3):
            proceed(to: .sending(drawAppend()), after: 20..<300)
        case .sending: proceed(to: .queryingOffset, after: 20..<300)
        // The last good copies of an older image may have been on lost disks.
        case .reading where current.id != finalImage: finishTask(keeps: true)
        case .probing: finishTask(keeps: false)
        case .creating, .posting, .queryingOffset, .removing, .reading, .idle:
            proceed(to: phase, after: 20..<300)
        }
    }

    // MARK: Answers

    private mutating func onMessage(_ message: ServerMessage) {
        switch (phase, message) {
        case (.probing(let probe), _) where sentAt != nil: onAnswer(message, to: probe)
        case (.sending(let append), .images(let reply)) where append.isOpen:
            onReply(reply, to: append)
        case (.reading(let range), .images(let reply)) where sentAt != nil:
            onReply(reply, toReadOf: range)
        // A late reply to an append that the client has discarded.
        case (_, .images): break
        case (.posting(_, let attempts), _) where sentAt != nil: onPosted(message, to: attempts)
        case (.removing, .answered(let answer)) where answer.service != Images.number:
            guard let part = answer.firstResult else { return onRefusal() }
            onMessage(.answered(part))
        case (_, .answered(let answer)) where sentAt != nil && answer.key == current.id:
            refusalCount = 0
            onAnswer(answer.answer(of: Images.self))
        case (.creating, .serviceFailed(_, _, .stateFull)): onAnswer(.overQuota)
        case (_, .serviceFailed(_, _, .invalidRequest)): reportUnexpected(message)
        // The cluster version may never support attachments.
        case (.creating, .serviceFailed) where current.room != nil: onImageGone()
        case (_, .serviceFailed): onRefusal()
        default: reportUnexpected(message)
        }
    }

    private mutating func onAnswer(_ answer: ImageAnswer?) {
        switch (phase, answer) {
        case (.creating, .made?) where current.length > 0 && prng.chance(1, in: 12) && !isQuiescing:
            current.safeOffset = 0
            finishTask(keeps: true)
        case (.creating, .made?): onOffset(0)
        case (.creating, .exists?): proceed(to: .queryingOffset)
        case (.creating, .overQuota?):
            // An earlier attempt may have succeeded. Without a quota, the node's state is full.
            unwanted.append(current)
            if !images.isEmpty, settings.quota > 0 { unwanted.append(images.removeFirst()) }
            phase = .idle
            onRefusal()
        case (.queryingOffset, .state(let view)?) where view.length == current.length:
            onOffset(view.offset)
        case (.queryingOffset, .absent?), (.creating, .roomNotFound?), (.creating, .roomClosed?):
            room = nil
            onImageGone()
        case (.removing, .removed?), (.removing, .absent?): finishTask(keeps: false)
        default: reportUnexpected(answer as Any)
        }
    }

    /// True if the current image may disappear, or begin again because of a delayed command.
    var mayVanish: Bool { current.isShared || settings.uploadsExpire || isLost }
    var isLost: Bool { lostImages.contains(current.id) }

    mutating func onImageGone() {
        if !mayVanish { reportUnexpected("absent") }
        unwanted.append(current)
        finishTask(keeps: false)
    }

    /// Handles the confirmation that the image is safe up to this offset.
    mutating func onOffset(_ offset: UInt64) {
        // An abandoned `POST` may still add its body.
        let mayGrow = current.isShared || isPostedImage(current.id) && offset <= PostAttempt.maxBody
        if offset > current.length || !mayGrow && offset > discardedFrom ?? .max {
            reportUnexpected("offset \(offset)")
        }
        discardedFrom = nil
        guard offset >= current.safeOffset ?? 0 else { return onImageGone() }
        current.safeOffset = offset
        if offset >= current.length {
            current.isComplete = true
            return offset == 0 ? finishTask(keeps: true) : proceed(to: .reading(0..<offset))
        }
        // Clients that race for an upload could keep fencing each other off.
        if isQuiescing, current.isShared { return onImageGone() }
        let pauses = offset > 0 && !isQuiescing && prng.chance(1, in: 3)
        if pauses { finishTask(keeps: true) } else { proceed(to: .sending(drawAppend())) }
    }

    mutating func reportUnexpected(_ what: Any) {
        if unexpectedAnswer == nil { unexpectedAnswer = "\(what) in \(phase) of \(current.id)" }
    }
}

extension ServiceMessage {
    /// The answer to the only command of a batch or bulk; nil if it was refused.
    fileprivate var firstResult: ServiceMessage? {
        switch (batchAnswer, bulkAnswer) {
        case (.done(let answers)?, _): answers.first
        case (.stopped(_, let answer)?, _): answer
        case (_, .results(let results)?): results.items.first?.message
        default: nil
        }
    }
}
