/// The client's end of an HTTP connection: encodes requests and matches responses to them.
struct HTTPClientEnd: Sendable {
    /// `HostCodec` repeats each answer in a header field, so fields get as large as bodies.
    private static let limits = HTTP1Limits(maximumFieldBytes: 1 << 30, maximumBodyBytes: 1 << 30)
    /// The world decides whether a checksum matches.
    private static let checksum = "sha1 AAAAAAAAAAAAAAAAAAAAAAAAAAA="

    /// Requests without a response, oldest first. As behind a proxy, those of other clients may
    /// share the connection.
    private var pending: [(request: ClientRequest, isProxied: Bool)] = []
    private var parser = HTTP1ResponseParser(limits: limits)
    private var isForHead = false
    private var hasSentRequest = false
    /// The client has sent its last request and only reads.
    var isHalfClosed = false
    /// What the client's token allows; nil if the cluster requires no tokens.
    var access: Access?
    /// The body of an upload is not complete.
    private var isUploading = false

    /// Returns the bytes of a request and the replies that the client gets immediately; nil if HTTP
    /// cannot express the request.
    mutating func send(
        _ request: ClientRequest, _ codecs: HTTPCodecs
    ) -> (bytes: [UInt8], replies: [ServerMessage])? {
        if case .images(let step) = request { return send(step, request) }
        guard var encoded = Self.post(request, codecs) ?? codecs.request(request) else {
            return nil
        }
        encoded.fields.append(access)
        begin(request, isForHead: encoded.method == .head)
        return (encoded.encoded, [])
    }

    /// Pipelines a request of another client behind the same proxy, right after this client's
    /// request.
    mutating func pipelineProxied(_ codecs: HTTPCodecs) -> [UInt8] {
        let request = ClientRequest.service(.locks(.state, "another's"), request: nil)
        guard case (.service, false)? = pending.last, let encoded = codecs.request(request)
        else { return [] }
        pending.append((request, true))
        return encoded.encoded
    }

    private mutating func begin(_ request: ClientRequest, isForHead: Bool = false) {
        pending.append((request, false))
        hasSentRequest = true
        guard isForHead != self.isForHead else { return }
        self.isForHead = isForHead
        parser = HTTP1ResponseParser(limits: Self.limits, isForHead: isForHead)
    }

    // MARK: Images

    /// A `begin` with an idempotency key becomes a `POST` with the image's first bytes.
    private static func post(_ request: ClientRequest, _ codecs: HTTPCodecs) -> HTTPRequest? {
        guard let (command, new, key) = request.postedImage,
            var post = codecs.request(.service(command, request: nil))
        else { return nil }
        post.fields.append("Idempotency-Key", key)
        post.fields.append("Content-Type", "application/offset+octet-stream")
        let attempt = PostAttempt(id: command.key)
        if attempt.hasChecksum { post.fields.append("Upload-Checksum", checksum) }
        post.body = attempt.body(of: new.length)
        return post
    }

    /// The pieces of an upload are chunks of one request, so the client may send the next one
    /// without waiting.
    private mutating func send(
        _ step: ImageRequest, _ request: ClientRequest
    ) -> (bytes: [UInt8], replies: [ServerMessage])? {
        switch step {
        case .append(let id, let offset, let isChecked, _, _):
            begin(request)
            isUploading = true
            var fields: HTTPFields = [
                "Content-Type": "application/offset+octet-stream", "Upload-Offset": "\(offset)",
                "Transfer-Encoding": "chunked",
            ]
            if isChecked { fields.append("Upload-Checksum", Self.checksum) }
            fields.append(access)
            let head = HTTPRequest(method: .patch, target: "/images/\(id)", fields: fields)
            return (head.head, [.images(.readyForPiece(200))])
        case .piece(let bytes, _):
            guard isUploading else { return ([], []) }
            let chunk = Array("\(String(bytes.count, radix: 16))\r\n".utf8) + bytes + [13, 10]
            return (chunk, [.images(.readyForPiece(200))])
        case .finish:
            guard isUploading else { return ([], []) }
            isUploading = false
            return (Array("0\r\n\r\n".utf8), [])
        case .read(let id, let offset, let count):
            begin(request)
            var fields: HTTPFields = ["Range": "bytes=\(offset)-\(offset + count - 1)"]
            fields.append(access)
            return (HTTPRequest(method: .get, target: "/images/\(id)", fields: fields).encoded, [])
        case .appendFirst, .discard: return nil
        }
    }

    // MARK: Responses

    /// A response that a correct node would not send.
    struct UnexpectedResponse: Error {
        let text: String
    }

    /// Consumes bytes from the node, and returns the client's answer once it is complete.
    mutating func receive(
        _ bytes: [UInt8], _ codecs: HTTPCodecs
    ) throws(UnexpectedResponse) -> ServerMessage? {
        parser.feed(bytes)
        var result: ServerMessage?
        while let response = try next() {
            guard !pending.isEmpty else {
                // The node ends a connection whose first request does not arrive (RFC 9110, 15.5.9).
                if response.status == .requestTimeout, !hasSentRequest { continue }
                throw UnexpectedResponse(text: "response \(response.status.code) has no request")
            }
            let (request, isProxied) = pending.removeFirst()
            let answer = try answer(response, to: request, codecs)
            if !isProxied { result = answer }
            if isProxied, access != nil, case .answered = answer {
                throw UnexpectedResponse(text: "a caller without a token gets \(answer)")
            }
            if case .answered(let message) = answer, isProxied, message.key != "another's" {
                throw UnexpectedResponse(text: "another client gets \(message)")
            }
        }
        return result
    }

    private mutating func next() throws(UnexpectedResponse) -> HTTPResponse? {
        do throws(HTTP1Error) { return try parser.next() } catch {
            throw UnexpectedResponse(text: "cannot parse a response: \(error)")
        }
    }

    private func answer(
        _ response: HTTPResponse, to request: ClientRequest, _ codecs: HTTPCodecs
    ) throws(UnexpectedResponse) -> ServerMessage {
        if request.postedImage != nil, response.status.code == 201 {
            guard let id = response.fields["location"]?.split(separator: "/").last,
                let offset = response.fields["upload-offset"].flatMap({ UInt64($0) })
            else { throw UnexpectedResponse(text: "a new upload has no location or no offset") }
            return .answered(
                ServiceMessage(Images.self, String(id), answer: .added(offset), toQuery: false))
        }
        if let answer = response.fields[HostCodec.answerField] {
            guard let bytes = Base64.decode(answer.utf8),
                let message = try? ServiceMessage(decoding: bytes)
            else { throw UnexpectedResponse(text: "an answer cannot be read") }
            return .answered(message)
        }
        if let position = response.fields[HostCodec.positionField].flatMap({ UInt64($0) }) {
            return .positionRequired(position)
        }
        if request.postedImage != nil, [404, 422, 460].contains(response.status.code) {
            // No error stands for a key that came with other bytes, so a similar one does here.
            let error: RequestError = response.status.code == 422 ? .nameTaken : .invalidContent
            return .serviceFailed(service: Images.number, key: "", error)
        }
        if case .images(let step) = request {
            return .images(try reply(response, to: step, codecs))
        }
        guard let error = codecs.error(response) else {
            throw UnexpectedResponse(
                text: "\(request) gets \(response.status.code): "
                    + String(decoding: response.body, as: UTF8.self))
        }
        switch request {
        case .service(let message, _), .watch(let message, _, _):
            return .serviceFailed(service: message.service, key: message.key, error)
        case .chat(.signal(_, overHTTP: true)):
            return .serviceFailed(service: Chat.number, key: "", error)
        case .openSession, .chat, .images: return .failed(error)
        }
    }

    private func reply(
        _ response: HTTPResponse, to step: ImageRequest, _ codecs: HTTPCodecs
    ) throws(UnexpectedResponse) -> ImageReply {
        let offset = response.fields["upload-offset"].flatMap { UInt64($0) }
        let isComplete = response.fields["upload-expires"] == nil
        let progress = offset.map { UploadProgress(offset: $0, left: isComplete ? nil : .zero) }
        switch (response.status.code, offset) {
        case (204, let offset?): return .safe(offset, isComplete: isComplete)
        case (409, let offset?): return .wrongOffset(offset, isComplete: isComplete)
        case (404, _): return .notFound
        case (200, _), (206, _): return .bytes(response.body)
        case (416, _): return .failed(.invalidRequest)
        // The checksum did not match, and the node discarded the bytes.
        case (460, _): return .failed(.invalidContent, progress)
        default:
            guard let error = codecs.error(response) else {
                throw UnexpectedResponse(text: "\(step) gets \(response.status.code)")
            }
            return .failed(error, progress)
        }
    }
}

extension ClientRequest {
    fileprivate var postedImage: (command: ServiceMessage, new: NewImage, key: String)? {
        guard case .service(let message, _) = self, let batch = message.batch, let key = batch.key,
            let command = batch.commands.first,
            case .begin(let new, _, _)? = command.command(to: Images.self)
        else { return nil }
        return (command, new, key)
    }
}

extension HTTPRequest {
    /// The request line and the fields.
    fileprivate var head: [UInt8] {
        let fields = fields.pairs.map { "\($0.name): \($0.value)\r\n" }.joined()
        return Array("\(method.name) \(target) HTTP/1.1\r\nHost: node\r\n\(fields)\r\n".utf8)
    }

    /// The encoding of a request whose whole body is known.
    fileprivate var encoded: [UInt8] {
        guard !body.isEmpty else { return head }
        var request = self
        request.fields.append("Content-Length", "\(body.count)")
        return request.head + body
    }
}

extension HTTPFields {
    /// Adds the caller's access rights, if the cluster requires tokens.
    fileprivate mutating func append(_ access: Access?) {
        if let access { append(HostCodec.accessField, Base64.encode(access.encoded())) }
    }
}
