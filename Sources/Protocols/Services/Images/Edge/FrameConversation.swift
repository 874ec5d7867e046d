/// A message from a client of the framed upload protocol.
public enum UploadMessage: Equatable, Sendable {
    /// Asks which member is the coordinator.
    case leaderQuery
    /// An image to store.
    case image(UploadedImage)
    /// Something that needs no answer.
    case other
}

/// An image in one frame.
public struct UploadedImage: Equatable, Sendable {
    /// Chosen by the client.
    public let id: String
    public let user: String
    /// Where the client listens for the answer, as `host:port`, if it gave an address.
    public let address: String?
    public let bytes: [UInt8]

    public init(id: String, user: String, address: String?, bytes: [UInt8]) {
        self.id = id
        self.user = user
        self.address = address
        self.bytes = bytes
    }
}

/// The state machine for a client that uploads images in frames.
///
///     frames ──► image ──► begin ──► pieces ──► finished ──► the next image
///
/// Images are stored one at a time. Reading pauses meanwhile, so that queued images cannot exhaust
/// memory.
public struct FrameConversation: Equatable, Sendable {
    /// The unanswered images. The first is being stored.
    private var images: [UploadedImage] = []
    /// Hands the first one to the node, once its upload has begun.
    private var transfer: ImageTransfer?
    private var hasPartialFrame = false
    /// The client has finished sending.
    private var hasEnded = false
    private var lastReceivedAt: Instant
    private let refusal: ClientFilter.Refusal?

    /// How long to wait for the rest of a frame.
    static let frameTimeout = Interval.seconds(10)

    /// `now` is when the first frame started to arrive.
    public init(at now: Instant, filter: ClientFilter = .unrestricted) {
        lastReceivedAt = now
        refusal = filter.refusalOfAddress
    }

    /// False while an image is being stored.
    public var wantsBytes: Bool { images.isEmpty }
    /// The total size of the unanswered images.
    public var heldBytes: Int { images.reduce(0) { $0 + $1.bytes.count } }
    /// When the rest of a frame is overdue.
    public var deadline: Instant? {
        hasPartialFrame && images.isEmpty ? lastReceivedAt + Self.frameTimeout : nil
    }

    public mutating func step(
        _ event: FrameEvent, at now: Instant, into out: inout Outbox<FrameEffect>
    ) {
        switch event {
        case .received(let messages, let hasPartialFrame):
            lastReceivedAt = now
            self.hasPartialFrame = hasPartialFrame
            for message in messages { handle(message, &out) }
        case .endOfStream:
            // Pending answers are still sent.
            hasEnded = true
            if images.isEmpty { out.emit(.close) }
        case .tick:
            guard let deadline, deadline <= now else { return }
            out.emit(.refuse("nothing came for \(Self.frameTimeout.milliseconds / 1_000) s"))
        case .answer(let answer): onAnswer(answer, now, &out)
        }
    }

    private mutating func handle(_ message: UploadMessage, _ out: inout Outbox<FrameEffect>) {
        switch message {
        case .other: break
        case .leaderQuery: out.emit(.sendLeader)
        case .image(let image):
            // Only the reply to an image can carry a reason, so a refused client gets this far.
            if let refusal { return out.emit(.finished(image, error: refusal.text)) }
            images.append(image)
            if images.count == 1 { out.emit(.begin(image)) }
        }
    }

    private mutating func onAnswer(
        _ answer: ServerMessage, _ now: Instant, _ out: inout Outbox<FrameEffect>
    ) {
        switch answer {
        case .images(let reply): perform(transfer?.handle(reply) ?? [], now, &out)
        case .answered(let message):
            switch message.answer(of: Images.self) {
            case .made?: send(now, &out)
            case .exists?: finish("an image with this id already exists", now, &out)
            case .overQuota?: finish(Limit.imageQuota.message, now, &out)
            default: finish("unexpected answer from the node", now, &out)
            }
        case .serviceFailed(_, _, .invalidRequest):
            finish("the id must have 1 to 64 letters and digits", now, &out)
        case .serviceFailed(_, _, let error), .failed(let error):
            finish(HTTPProblem(error).detail, now, &out)
        case .sessionOpened, .chat, .positionRequired: break
        }
    }

    /// Sends the bytes of the first image, whose upload has been created.
    private mutating func send(_ now: Instant, _ out: inout Outbox<FrameEffect>) {
        guard let image = images.first else { return }
        guard !image.bytes.isEmpty else { return finish(nil, now, &out) }
        var transfer = ImageTransfer(upload: image.id, hasChecksum: false)
        _ = transfer.append(image.bytes)
        _ = transfer.complete()
        self.transfer = transfer
        out.emit(.sendRequest(.append(id: image.id, at: 0, hasChecksum: false)))
    }

    private mutating func perform(
        _ steps: [ImageTransfer.Step], _ now: Instant, _ out: inout Outbox<FrameEffect>
    ) {
        for step in steps {
            switch step {
            case .sendRequest(let request): out.emit(.sendRequest(request))
            case .piece(let bytes): out.emit(.piece(bytes))
            case .stored: finish(nil, now, &out)
            case .refuse: finish("the image could not be stored on a majority", now, &out)
            case .verify, .repair, .respond, .send, .abort:
                preconditionFailure("\(step) is for HTTP")
            }
        }
    }

    /// Reports the result for the first image and starts the next.
    private mutating func finish(
        _ error: String?, _ now: Instant, _ out: inout Outbox<FrameEffect>
    ) {
        guard !images.isEmpty else { return }
        transfer = nil
        lastReceivedAt = now
        out.emit(.finished(images.removeFirst(), error: error))
        if let next = images.first {
            out.emit(.begin(next))
        } else if hasEnded {
            out.emit(.close)
        }
    }
}

/// An input to a `FrameConversation`.
public enum FrameEvent: Equatable, Sendable {
    /// These messages arrived, possibly followed by part of another frame.
    case received([UploadMessage], hasPartialFrame: Bool)
    /// The client will send no more.
    case endOfStream
    /// Time passed; early ticks do nothing.
    case tick
    /// The node's answer to the last request.
    case answer(ServerMessage)
}

/// An action that a `FrameConversation` asks its driver to perform.
public enum FrameEffect: Equatable, Sendable {
    /// Tell the client which member is the coordinator.
    case sendLeader
    /// Ask the node to create the upload for this image.
    case begin(UploadedImage)
    /// Send this request to the node.
    case sendRequest(ImageRequest)
    /// Hand a piece to the node, with its hash.
    case piece([UInt8])
    /// Tell the client that its image is stored, or why not.
    case finished(UploadedImage, error: String?)
    /// Close the connection, for this reason.
    case refuse(String)
    /// Close the connection when the answers have gone out.
    case close
}
