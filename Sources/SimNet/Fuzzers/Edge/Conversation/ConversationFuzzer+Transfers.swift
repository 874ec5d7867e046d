// Uploads, downloads and backups.
extension ConversationFuzzer {
    // MARK: Uploads

    /// The progress of an upload's body on its way from the client to the node.
    private struct Upload {
        let body: [UInt8]
        let hasChecksum: Bool
        let creates: Bool
        var offset: UInt64 = 0
        var received = 0
        var handedOver = 0
        /// The size of the piece that the node has asked for; 0 if it has not asked.
        var credit = 0
        var isFinished = false

        var buffered: Int { received - handedOver }

        mutating func piece() -> [Output] {
            let start = handedOver
            handedOver += min(exchange(&credit, with: 0), buffered)
            return [.conversation(.piece(Array(body[start..<handedOver])))]
        }

        /// Pieces are as large as the node allows, except for the last.
        mutating func advance() -> [Output] {
            guard credit > 0 else { return [] }
            let isComplete = received == body.count
            let outputs = buffered >= credit || isComplete && buffered > 0 ? piece() : []
            guard isComplete, buffered == 0 else { return outputs }
            isFinished = true
            return outputs + [.conversation(hasChecksum ? .verify : .sendRequest(.images(.finish)))]
        }

        /// The end of the body arrives after its last bytes, which may have used up the credit.
        mutating func receive(upTo end: Int) -> [Output] {
            received = end
            return credit > 0 && buffered >= credit ? piece() : advance()
        }
    }

    mutating func upload() throws(Violation) {
        let length = prng.oneIn(40) ? 65_537 : prng.int(in: 0..<40)
        var upload = Upload(
            body: prng.letters(length), hasChecksum: prng.oneIn(3), creates: prng.oneIn(3))
        upload.received = length > 40 ? prng.near(65_535) : prng.int(in: 0..<length + 1)
        if !upload.creates { upload.offset = prng.below(50) }
        try start(upload)
        if !isOver, prng.oneIn(12) { return try findComplete(upload) }
        while !isOver, !upload.isFinished {
            try checkFlow(
                isPaused: upload.buffered >= 64 << 10, pending: upload.buffered...upload.buffered)
            if prng.oneIn(8) { return try interrupt(&upload) }
            if upload.credit == 0, upload.received == length || prng.oneIn(2) {
                upload.credit =
                    length > 40 ? 40_000 : max(1, prng.near(prng.oneOf([9, upload.buffered])))
                try step(.answer(.images(.readyForPiece(upload.credit))), upload.advance())
            } else {
                let start = upload.received
                let end = prng.segmentEnd(
                    from: start, to: length, landmarks: [upload.handedOver + upload.credit])
                isSendingBody = end < length
                try step(
                    .edge(.received(Array(upload.body[start..<end]))), upload.receive(upTo: end))
            }
        }
        if !isOver { try finish(upload) }
    }

    private mutating func start(_ upload: Upload) throws(Violation) {
        let new = NewImage(length: 99, name: "", metadata: "", at: WallTime(milliseconds: 0))
        let creation = ClientRequest.service(.image("a", .make(new)), request: nil)
        let offset = upload.offset
        let length = upload.creates ? nil : UInt64(upload.body.count)
        let append = ClientRequest.images(
            .append(id: "a", at: offset, hasChecksum: upload.hasChecksum, length: length))
        let request = ServiceRequest(
            .image("a", .make(new)), service: Images.number, nodeRequest: creation)
        isSendingBody = upload.received < upload.body.count
        let (event, first) = try begin(
            upload.creates
                ? .createImage(request, hasChecksum: upload.hasChecksum)
                : .upload(id: "a", offset: offset, hasChecksum: upload.hasChecksum),
            method: "PATCH", rest: "Content-Length: \(upload.body.count)\r\n\r\n",
            body: Array(upload.body[..<upload.received]))
        try step(event, first + nodeRequest(upload.creates ? creation : append))
        guard upload.creates else { return }
        func answer(_ answer: ImageAnswer) -> ConversationEvent {
            .answer(.answered(ServiceMessage(Images.self, "a", answer: answer, toQuery: false)))
        }
        guard prng.oneIn(3) else { return try step(answer(.made), nodeRequest(append)) }
        let (reply, response): (ConversationEvent, Response) = prng.oneOf([
            (answer(.exists), Response(status: 200, body: [97])),
            (.answer(.serviceFailed(service: 0, key: "", .stateFull)), Response(status: 507)),
            (.answer(.sessionOpened(SessionID(1))), Response(status: 504)),
        ])
        try step(reply, then: response)
        try checkUploadIsOver()
        if !isOver { try step(.edge(.endOfStream), disconnection()) }
    }

    /// The image has all its bytes already, so the response depends on whether the body is empty.
    private mutating func findComplete(_ upload: Upload) throws(Violation) {
        var last = ConversationEvent.answer(.images(.safe(77, isComplete: true)))
        guard !upload.body.isEmpty else {
            return try step(last, then: stored(77, isComplete: true, upload))
        }
        if upload.received == 0 {
            try step(exchange(&last, with: .edge(.received([upload.body[0]]))), [])
            isSendingBody = upload.body.count > 1
        }
        let fields = upload.creates ? [] : ["Upload-Offset: 77"]
        try step(last, then: Response(status: 400, fields: fields))
        try checkUploadIsOver()
    }

    /// Late replies about an upload have no effect once it is answered.
    private mutating func checkUploadIsOver() throws(Violation) {
        guard !isOver || conversation.status.isLingering else { return }
        try step(.answer(.images(prng.oneOf([.readyForPiece(9), .notFound]))), [])
        try expect(conversation.status.pendingBytes, 0, "the bytes held by \(history)")
    }

    private func stored(_ offset: Int, isComplete: Bool, _ upload: Upload) -> Response {
        var fields = ["Upload-Offset: \(offset)"]
        if !isComplete { fields.append("Upload-Expires: in 24 h") }
        if upload.creates { fields.append("Location: /images/a") }
        return Response(status: upload.creates ? 201 : 204, fields: fields)
    }

    private mutating func finish(_ upload: Upload) throws(Violation) {
        if upload.hasChecksum {
            guard prng.oneIn(2) else {
                // Some of the day has passed since the request began.
                let fields = ["Upload-Offset: \(upload.offset)", "Upload-Expires: in 23 h"]
                return try step(
                    .verified(false), nodeRequest(.images(.discard)),
                    then: Response(status: 460, fields: upload.creates ? [] : fields, closes: true))
            }
            try step(.verified(true), nodeRequest(.images(.finish)))
        }
        // The node may still ask for a piece before it learns that there is none.
        if prng.oneIn(2) { try step(.answer(.images(.readyForPiece(9))), []) }
        let isComplete = prng.oneIn(2)
        try step(
            .answer(.images(.safe(77, isComplete: isComplete))),
            then: stored(77, isComplete: isComplete, upload))
        try checkUploadIsOver()
    }

    private mutating func interrupt(_ upload: inout Upload) throws(Violation) {
        guard prng.oneIn(2) else {
            // What has arrived is kept, unless it cannot be verified or the node has no room.
            let keeps = upload.credit > 0 && upload.buffered > 0 && !upload.hasChecksum
            let isClosed = prng.oneIn(2)
            return try step(
                isClosed ? .close(.serviceRestart) : .edge(.reset),
                (keeps ? upload.piece() : []) + disconnection(aborts: isClosed))
        }
        let (error, status) = prng.oneOf(Self.statuses)
        let stopped = ImageReply.failed(error, UploadProgress(offset: 7, left: .seconds(86_400)))
        let progress = ["Upload-Offset: 7", "Upload-Expires: in 24 h"]
        var (reply, response): (ImageReply, Response) = prng.oneOf([
            (.wrongOffset(7), Response(status: 409, fields: progress)),
            (stopped, Response(status: status, fields: progress)),
            (.notFound, Response(status: 404)), (.failed(error), Response(status: status)),
            (.bytes([]), Response(status: 504)),
        ])
        // The creator of an upload must learn its address, unless it has sent too many bytes.
        if upload.creates, reply == stopped, error == .invalidRequest {
            response.fields = []
        } else if upload.creates, reply != .bytes([]) {
            response = stored(response.fields.isEmpty ? 0 : 7, isComplete: false, upload)
        }
        try step(.answer(.images(reply)), then: response)
        try checkUploadIsOver()
    }

    // MARK: Downloads

    /// A `Range` field and the bytes that it selects; nil if it is to be ignored (RFC 9110, 14).
    private mutating func drawRange(_ length: Int) -> (text: String?, bytes: Range<Int>?) {
        let first = prng.oneIn(3) ? prng.near(length) : prng.int(in: 0..<min(length, 9) + 1)
        let last = prng.oneIn(2) ? prng.near(length - 1) : prng.near(first)
        let whole = 0..<length
        switch prng.int(in: 0..<8) {
        case 0, 1: return (nil, nil)
        case 2:
            let invalid = [
                "bytes=-", "bytes=1", "bytes=a-2", "bytes=1-2-3", "bytes=0-1,3", "b=0-1",
            ]
            return (prng.oneOf(invalid), nil)
        case 3: return ("bytes=\(first)-", (first..<Int.max).clamped(to: whole))
        case 4: return ("bytes=-\(first)", (length - first..<length).clamped(to: whole))
        default:
            return ("bytes=\(first)-\(last)", (first..<max(first, last + 1)).clamped(to: whole))
        }
    }

    private static let mediaTypes = [
        ("a.b.PNG", "image/png", #"inline; filename="a.b.PNG""#),
        ("../a.jpg", "image/jpeg", #"inline; filename="a.jpg""#),
        ("a\r\n.gif", "image/gif", #"inline; filename="a.gif""#),
        (
            "\u{E4}\".pdf", "application/pdf",
            #"inline; filename="__.pdf"; filename*=UTF-8''%C3%A4%22.pdf"#
        ),
        ("a.html", "application/octet-stream", #"attachment; filename="a.html""#),
        ("a.svg", "application/octet-stream", #"attachment; filename="a.svg""#),
        ("", "application/octet-stream", "attachment"),
    ]

    mutating func download() throws(Violation) {
        let length = prng.oneIn(12) ? 3 << 20 : prng.int(in: 0..<20)
        var range = drawRange(length)
        let current = "\"1f\""
        let others: [String?] = ["\"1f0\"", "W/" + current, "Fri, 01 Jan 2027 00:00:00 GMT"]
        let isReplaced = prng.oneIn(10)
        let hasOldPart = prng.oneIn(8)
        let ifMatch = prng.oneOf(isReplaced ? others : [nil, "*", "\"a\"," + current])
        let ifRange = prng.oneOf(hasOldPart ? others : [nil, current])
        if hasOldPart { range.bytes = nil }
        let isCached = prng.oneIn(8)
        let known = prng.oneOf(isCached ? ["*", "\"a\", W/\"1f\""] : [nil, "\"1f0\""])
        let (event, first) = try begin(
            .download(
                id: "a", range: range.text, ifNoneMatch: known, ifMatch: ifMatch, ifRange: ifRange))
        try step(event, first + nodeRequest(.service(.images(.state, "a"), request: nil)))
        if prng.oneIn(12) { return try step(.close(.noAccess), disconnection(aborts: true)) }
        let (name, type, disposition) = prng.oneOf(Self.mediaTypes)
        let isComplete = !prng.oneIn(10)
        var writer = ByteWriter(capacity: 32)
        writer.write(
            fields: UInt64(length + (isComplete ? 0 : 1)), UInt64(length), name, "",
            WallTime(milliseconds: 0), UInt64(0x1F), Interval?.none)
        guard let view = try? ImageView(decoding: writer.bytes) else {
            throw Violation("codec", "cannot decode the state of an image")
        }
        let state = ConversationEvent.answer(
            .answered(ServiceMessage(Images.self, "a", answer: .state(view), toQuery: true)))
        guard isComplete else { return try step(state, then: Response(status: 404)) }
        guard !isReplaced else {
            return try step(state, then: Response(status: 412, fields: ["ETag: " + current]))
        }
        guard !isCached else {
            return try step(state, then: Response(status: 304, fields: ["ETag: \"1f\""]))
        }
        let bytes = range.bytes ?? 0..<length
        var head = Response(
            status: range.bytes == nil ? 200 : 206,
            fields: [
                "Content-Type: \(type)", "Accept-Ranges: bytes", "ETag: \"1f\"",
                "X-Content-Type-Options: nosniff", "Content-Disposition: \(disposition)",
            ], length: bytes.count)
        if range.bytes?.isEmpty == true {
            head = Response(status: 416, fields: ["Content-Range: bytes */\(length)"])
        } else if range.bytes != nil {
            head.fields.append(
                "Content-Range: bytes \(bytes.lowerBound)-\(bytes.upperBound - 1)/\(length)")
        }
        guard !bytes.isEmpty else { return try step(state, then: head) }
        try send(bytes, after: head, startingWith: state)
    }

    /// Each slice is read only when the client has taken the previous one.
    private mutating func send(
        _ bytes: Range<Int>, after head: Response, startingWith event: ConversationEvent
    ) throws(Violation) {
        var event = event
        var head = Optional(head)
        var rest = bytes
        while !rest.isEmpty {
            let read = ImageRequest.read(
                id: "a", offset: UInt64(rest.lowerBound), count: UInt64(min(rest.count, 1 << 20)))
            try step(event, nodeRequest(.images(read)))
            try expect(conversation.status.wantsFlushReport, false, history)
            if prng.oneIn(4) { try step(report(0), []) }
            if prng.oneIn(8) {
                let (reply, status): (ImageReply, UInt16) = prng.oneOf([
                    (.notFound, 404), (.failed(.unavailable), 503), (.readyForPiece(1), 504),
                ])
                guard head == nil else {
                    try step(.answer(.images(reply)), then: Response(status: status))
                    return try finishReading()
                }
                return try step(.answer(.images(reply)), disconnection(aborts: true))
            }
            let slice = prng.letters(prng.int(in: 0..<min(rest.count, 12)) + 1)
            rest = rest.dropFirst(slice.count)
            try send(slice, after: head.take(), on: .answer(.images(.bytes(slice))))
            guard !isOver else { return }
            if !rest.isEmpty { event = report(0) }
        }
        try finishReading()
    }

    private mutating func send(
        _ part: [UInt8], after head: Response?, on event: ConversationEvent
    ) throws(Violation) {
        if var head {
            head.body = part
            try step(event, then: head)
        } else {
            try step(event, [.bytes(part)])
        }
        guard !isOver else { return }
        try require(conversation.status.wantsFlushReport, "\(history) asks for no report")
        if prng.oneIn(4) { try readSlowly(above: 0) }
    }

    /// A backup follows a linearizable read, and is sent section by section.
    mutating func sendBackup() throws(Violation) {
        let chunks = (0..<prng.int(in: 1..<4)).map { _ in prng.letters(5) }
        codec.backup = BackupWriter(chunks: chunks)
        let sections = Array(codec.backup)
        try step(.resolved(.backup), nodeRequest(.readRegister(key: "")))
        var head: Response? = Response(
            status: 200, fields: ["Content-Type: application/octet-stream"],
            length: sections.joined().count)
        for section in sections where !isOver {
            let event = head == nil ? report(0) : .answer(.answered(.cached("")))
            try send(section, after: head.take(), on: event)
        }
        try finishReading()
    }
}
