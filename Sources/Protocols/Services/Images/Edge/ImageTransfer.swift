/// The upload or download of one image over one connection.
///
/// An upload collects incoming bytes into pieces of the size that the node requests. A download
/// requests the next piece when the client has read the previous one. Backups are sent the same
/// way.
struct ImageTransfer: Equatable, Sendable {
    /// An action for the connection.
    enum Step: Equatable, Sendable {
        /// Send this request to the node.
        case sendRequest(ImageRequest)
        /// Hand the next piece of an upload to the node.
        case piece([UInt8])
        /// Compare the pieces with the client's checksum, then call `verified`.
        case verify
        /// The pieces up to this offset are safe: answer the request.
        case stored(UploadProgress)
        /// Answer the request.
        case respond(HTTPResponse)
        /// Refuse the request, and say where the upload can resume if that is known.
        case refuse(HTTPProblem, UploadProgress?)
        /// Get a good copy of a backup's block, then call `repaired`.
        case repair(BlockName)
        /// Send more of the response body.
        case send([UInt8])
        /// Close the connection, because the rest of the body cannot be sent.
        case abort
    }

    struct Creation: Equatable, Sendable {
        let response: HTTPResponse
        let length: UInt64
        /// The request has an idempotency key.
        let hasKey: Bool
    }

    struct Start: Equatable, Sendable {
        let offset: UInt64
        let time: Instant
    }

    private enum Work: Equatable, Sendable {
        case upload
        /// The remaining range. The response head goes out with the first piece.
        case download(from: UInt64, to: UInt64, head: HTTPResponse?)
        /// Boxed, so that every connection does not carry its size.
        indirect case backup(BackupWriter, head: HTTPResponse?)
    }

    private var id: String
    private var task: Work
    /// Received and not yet handed to the node.
    private var bytes: [UInt8] = []
    /// The size of the piece that the node can accept now; 0 if it cannot accept any.
    private var pieceSize = 0
    private var isBodyComplete = false
    private var isReadPending = false
    private var isFinished = false
    /// The client sent a checksum, so no piece is added before it is verified.
    private let hasChecksum: Bool
    /// Set if this request has created the upload.
    private(set) var creation: Creation?
    /// An earlier attempt with the same idempotency key has created it.
    private var isRepetition = false
    private var hasReceivedBytes = false
    /// Where and when a `PATCH` has begun.
    private var start: Start?
    /// The length of an image that was complete before this request, whose body must therefore be empty.
    private var completeLength: UInt64?

    /// The status of the only refusal that does not come from the node.
    static let checksumMismatch = HTTPStatus(460)
    /// How many bytes are buffered before the node can accept them.
    private static let readAhead = 64 << 10

    /// Reading from the client should pause.
    var isFull: Bool { bytes.count >= max(pieceSize, Self.readAhead) && !isFinished }
    /// The bytes of an upload that the node has not taken yet.
    var heldBytes: Int { bytes.count }
    /// A response is being sent in parts, and some remain.
    var isSending: Bool { if case .upload = task { false } else { !isFinished } }
    /// The next part follows when the client has read the last one.
    var awaitsReading: Bool { isSending && !isReadPending }

    init(upload id: String, hasChecksum: Bool, start: Start? = nil) {
        self.id = id
        self.start = start
        self.hasChecksum = hasChecksum
        task = .upload
    }

    init(download id: String, _ range: Range<UInt64>, _ head: HTTPResponse) {
        self.id = id
        hasChecksum = false
        task = .download(from: range.lowerBound, to: range.upperBound, head: head)
    }

    init(_ backup: BackupWriter) {
        id = ""
        hasChecksum = false
        var head = HTTPResponse(
            .ok, fields: ["Content-Type": "application/octet-stream"], body: [])
        head.length = backup.length
        task = .backup(backup, head: head)
    }

    // MARK: Uploads

    /// Continues after the request has created its upload, or has repeated one that did.
    mutating func created(_ creation: Creation, by answer: ServiceMessage) -> [Step] {
        self.creation = creation
        // A repetition gets the first answer again, with the first attempt's ID and lease. That attempt
        // may still be sending, so it needs a lease of its own.
        isRepetition = exchange(&id, with: answer.key) != answer.key
        guard !isRepetition, case .taken(let lease)? = answer.answer(of: Images.self) else {
            let request = ImageRequest.append(
                id: id, at: 0, hasChecksum: hasChecksum, isRepetition: isRepetition)
            return [.sendRequest(request)]
        }
        return [.sendRequest(.appendFirst(id: id, lease, hasChecksum: hasChecksum))]
    }

    /// Adds the next bytes of the request body.
    mutating func append(_ part: [UInt8]) -> [Step] {
        guard !isFinished else { return [] }
        // Growing a long piece step by step would copy it twice.
        if bytes.count >= Self.readAhead { bytes.reserveCapacity(pieceSize + Self.readAhead) }
        bytes += part
        if !part.isEmpty { hasReceivedBytes = true }
        return advance()
    }

    /// Called at the end of the request body.
    mutating func complete() -> [Step] {
        isBodyComplete = true
        return advance()
    }

    private mutating func advance() -> [Step] {
        if let length = completeLength, !isFinished {
            guard !hasReceivedBytes else { return refuseExcess(.renewed(length, isComplete: true)) }
            return isBodyComplete ? finish(.renewed(length, isComplete: true)) : []
        }
        guard pieceSize > 0, !isFinished else { return [] }
        var steps: [Step] = []
        if bytes.count >= pieceSize || isBodyComplete && !bytes.isEmpty {
            steps.append(.piece(nextPiece()))
        }
        if isBodyComplete, bytes.isEmpty {
            isFinished = true
            steps.append(hasChecksum ? .verify : .sendRequest(.finish))
        }
        return steps
    }

    private mutating func nextPiece() -> [UInt8] {
        let rest = Array(bytes.dropFirst(pieceSize))
        var piece = exchange(&bytes, with: rest)
        piece.removeLast(rest.count)
        pieceSize = 0
        return piece
    }

    /// Continues after the checksum was compared.
    func verified(_ matches: Bool, at now: Instant) -> [Step] {
        guard !matches else { return [.sendRequest(.finish)] }
        let problem = HTTPProblem(
            Self.checksumMismatch, "Checksum mismatch",
            "The body does not match Upload-Checksum and was discarded.")
        // Only the lease has renewed the upload.
        let progress = start.map {
            UploadProgress(offset: $0.offset, left: Images.uploadExpiry - (now - $0.time))
        }
        return [.sendRequest(.discard), .refuse(problem, progress)]
    }

    /// The buffered bytes of a client that has disconnected. Storing them saves it from sending
    /// them again.
    mutating func takeRemainder() -> [UInt8]? {
        guard pieceSize > 0, !isFinished, !bytes.isEmpty, !hasChecksum else { return nil }
        return nextPiece()
    }

    // MARK: Downloads

    /// Called when the client has read everything sent so far.
    mutating func next() -> [Step] {
        guard !isReadPending else { return [] }
        if case .backup(var sections, let head) = task {
            guard let section = sections.next() else {
                if let name = sections.source.awaitedBlock {
                    task = .backup(sections, head: head)
                    isReadPending = true
                    return [.repair(name)]
                }
                isFinished = true
                return sections.source.hasFailed ? [.abort] : []
            }
            task = .backup(sections, head: nil)
            guard var head else { return [.send(section)] }
            head.body = section
            return [.respond(head)]
        }
        guard case .download(let start, let end, _) = task else { return [] }
        isFinished = start == end
        guard !isFinished else { return [] }
        isReadPending = true
        return [.sendRequest(.read(id: id, offset: start, count: min(end - start, 1 << 20)))]
    }

    // MARK: The node's replies

    mutating func repaired(_ block: DataBlock?) -> [Step] {
        guard case .backup(var sections, let head) = task, isReadPending else { return [] }
        sections.source.resume(with: block)
        task = .backup(sections, head: head)
        isReadPending = false
        return next()
    }

    mutating func handle(_ reply: ImageReply) -> [Step] {
        isReadPending = false
        switch (task, reply) {
        case (.upload, .readyForPiece(let maxBytes)):
            pieceSize = maxBytes
            return advance()
        // The node has asked for no piece.
        case (.upload, .safe(let offset, isComplete: true)) where !isFinished:
            completeLength = offset
            return advance()
        case (.upload, .safe(let offset, let isComplete)):
            return finish(.renewed(offset, isComplete: isComplete))
        case (.upload, .failed(let error, let progress)): return fail(error, progress)
        // The upload was created, so the response tells the client where to resume.
        case (.upload, .wrongOffset(let offset, let isComplete)) where creation != nil:
            return finish(.renewed(offset, isComplete: isComplete))
        case (.upload, .notFound) where creation != nil && !mustStoreBody:
            return finish(.renewed(0, isComplete: false))
        case (.upload, .wrongOffset(let offset, let isComplete)):
            let detail = "The upload continues at byte \(offset)."
            return end(
                HTTPProblem(.conflict, "Wrong offset", detail),
                .renewed(offset, isComplete: isComplete))
        case (.download(let start, let end, let head), .bytes(let bytes)):
            task = .download(from: start + UInt64(bytes.count), to: end, head: nil)
            guard var head else { return [.send(bytes)] }
            head.body = bytes
            return [.respond(head)]
        // The response head was already sent.
        case (.download(_, _, head: nil), _): return [.abort]
        case (_, .notFound):
            return end(HTTPProblem(.notFound, "No such image", "There is no image \(id)."))
        case (_, .failed(let error, _)): return end(HTTPProblem(error))
        default: return end(HTTPProblem(.outcomeUnknown))
        }
    }

    private mutating func fail(_ error: RequestError, _ progress: UploadProgress?) -> [Step] {
        if error == .invalidRequest, let progress { return refuseExcess(progress) }
        guard let creation else { return end(HTTPProblem(error), progress) }
        // Only the node knows how far an earlier attempt has come.
        if mustStoreBody || isRepetition && progress == nil { return end(refusal(ofPost: error)) }
        // The upload was created, so the response tells the client where to resume.
        return finish(progress ?? .renewed(0, isComplete: creation.length == 0))
    }

    private mutating func refuseExcess(_ progress: UploadProgress) -> [Step] {
        var problem = HTTPProblem(.invalidRequest)
        problem.detail = "The body has more bytes than Upload-Length leaves room for."
        return end(problem, creation == nil ? progress : nil)
    }

    /// Another attempt with the same key may store other bytes. So the client must not get the
    /// image's path unless its own bytes are there, or it would continue after the others.
    private var mustStoreBody: Bool {
        creation?.hasKey == true && (hasReceivedBytes || !isBodyComplete)
    }

    private func refusal(ofPost error: RequestError) -> HTTPProblem {
        guard error != .invalidContent else {
            return HTTPProblem(
                HTTPStatus(422), "Key used before",
                "The body has other bytes than were stored with this Idempotency-Key, or fewer. "
                    + "If it is the same file, repeat the request without a body to learn the offset."
            )
        }
        // An ordinary refusal would say that nothing was done, although there is a new upload.
        let cause = HTTPProblem(error)
        guard error == .unavailable || !isRepetition && cause.status.code >= 500 else {
            return cause
        }
        var problem = HTTPProblem(.outcomeUnknown)
        problem.detail =
            "The upload has begun, but its bytes may not be stored. Repeat the request with its key."
        return problem
    }

    private mutating func finish(_ progress: UploadProgress) -> [Step] {
        isFinished = true
        return [.stored(progress)]
    }

    private mutating func end(_ problem: HTTPProblem, _ progress: UploadProgress? = nil) -> [Step] {
        isFinished = true
        bytes = []
        return [.refuse(problem, progress)]
    }
}

extension UploadProgress {
    /// Right after a lease or a piece, either of which renews an upload.
    fileprivate static func renewed(_ offset: UInt64, isComplete: Bool) -> Self {
        Self(offset: offset, left: isComplete ? nil : Images.uploadExpiry)
    }
}
