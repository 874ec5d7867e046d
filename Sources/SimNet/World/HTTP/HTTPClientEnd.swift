/// The client's end of an HTTP connection: encodes requests and matches responses to them.
struct HTTPClientEnd: Sendable {
    /// Requests without a response, oldest first. As behind a proxy, those of other clients may
    /// share the connection.
    private var asked: [(request: ClientRequest, isOthers: Bool)] = []
    private var parser = HTTP1ResponseParser()
    private var isForHead = false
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
        guard var encoded = codecs.request(request) else { return nil }
        encoded.fields.append(access)
        begin(request, isForHead: encoded.method == .head)
        return (encoded.encoded, [])
    }

    /// Pipelines a request of another client behind the same proxy, right after this client's
    /// request.
    mutating func sendOthers(_ codecs: HTTPCodecs) -> [UInt8] {
        let question = ClientRequest.service(.locks(.state, "another's"), request: nil)
        // Images are queried with HEAD. The parser has one mode for all pending responses, so
        // nothing is pipelined after such a request.
        guard case (let last, false)? = asked.last, case .service(let message, _) = last,
            message.service != Images.number, let encoded = codecs.request(question)
        else { return [] }
        asked.append((question, true))
        return encoded.encoded
    }

    private mutating func begin(_ request: ClientRequest, isForHead: Bool = false) {
        asked.append((request, false))
        guard isForHead != self.isForHead else { return }
        self.isForHead = isForHead
        parser = HTTP1ResponseParser(isForHead: isForHead)
    }

    // MARK: Images

    /// The pieces of an upload are chunks of one request, so the client may send the next one
    /// without waiting.
    private mutating func send(
        _ step: ImageRequest, _ request: ClientRequest
    ) -> (bytes: [UInt8], replies: [ServerMessage])? {
        switch step {
        case .append(let id, let offset, let isChecked):
            begin(request)
            isUploading = true
            var fields: HTTPFields = [
                "Content-Type": "application/offset+octet-stream", "Upload-Offset": "\(offset)",
                "Transfer-Encoding": "chunked",
            ]
            if isChecked { fields.append("Upload-Checksum", "sha1 AAAAAAAAAAAAAAAAAAAAAAAAAAA=") }
            fields.append(access)
            let head = HTTPRequest(method: .patch, target: "/images/\(id)", fields: fields)
            return (head.head, [.images(.wantsPiece(200))])
        case .piece(let bytes, _):
            guard isUploading else { return ([], []) }
            let chunk = Array("\(String(bytes.count, radix: 16))\r\n".utf8) + bytes + [13, 10]
            return (chunk, [.images(.wantsPiece(200))])
        case .finish:
            guard isUploading else { return ([], []) }
            isUploading = false
            return (Array("0\r\n\r\n".utf8), [])
        case .read(let id, let offset, let count):
            begin(request)
            var fields: HTTPFields = ["Range": "bytes=\(offset)-\(offset + count - 1)"]
            fields.append(access)
            return (HTTPRequest(method: .get, target: "/images/\(id)", fields: fields).encoded, [])
        case .discard: return nil
        }
    }

    // MARK: Responses

    /// A response that a correct node would not send.
    struct Surprise: Error {
        let text: String
    }

    /// Consumes bytes from the node, and returns the client's answer once it is complete.
    mutating func receive(
        _ bytes: [UInt8], _ codecs: HTTPCodecs
    ) throws(Surprise) -> ServerMessage? {
        parser.feed(bytes)
        var own: ServerMessage?
        while let response = try next() {
            guard !asked.isEmpty else {
                throw Surprise(text: "\(response.status.code) answers nothing")
            }
            let (request, isOthers) = asked.removeFirst()
            let answer = try answer(response, to: request, codecs)
            if !isOthers { own = answer }
            if isOthers, access != nil, case .answered = answer {
                throw Surprise(text: "a caller without a token gets \(answer)")
            }
            if case .answered(let message) = answer, isOthers, message.key != "another's" {
                throw Surprise(text: "another client gets \(message)")
            }
        }
        return own
    }

    private mutating func next() throws(Surprise) -> HTTPResponse? {
        do throws(HTTP1Error) { return try parser.next() } catch {
            throw Surprise(text: "a response is \(error)")
        }
    }

    private func answer(
        _ response: HTTPResponse, to asked: ClientRequest, _ codecs: HTTPCodecs
    ) throws(Surprise) -> ServerMessage {
        if let answer = response.fields[HostCodec.answerField] {
            guard let bytes = Base64.decode(answer.utf8),
                let message = try? ServiceMessage(decoding: bytes)
            else { throw Surprise(text: "an answer cannot be read") }
            return .answered(message)
        }
        if case .images(let step) = asked { return .images(try reply(response, to: step, codecs)) }
        guard let error = codecs.error(response) else {
            throw Surprise(
                text: "\(asked) gets \(response.status.code): "
                    + String(decoding: response.body, as: UTF8.self))
        }
        switch asked {
        case .service(let message, _), .watch(let message, _, _):
            return .serviceFailed(service: message.service, key: message.key, error)
        case .openSession, .chat, .images: return .failed(error)
        }
    }

    private func reply(
        _ response: HTTPResponse, to step: ImageRequest, _ codecs: HTTPCodecs
    ) throws(Surprise) -> ImageReply {
        let offset = response.fields["upload-offset"].flatMap { UInt64($0) }
        switch (response.status.code, offset) {
        case (204, let offset?):
            return .safe(offset, isWhole: response.fields["upload-expires"] == nil)
        case (409, let offset?): return .elsewhere(offset)
        case (404, _): return .absent
        case (200, _), (206, _): return .bytes(response.body)
        case (416, _): return .failed(.invalidRequest)
        // The checksum did not match, and the node discarded the bytes.
        case (460, _): return .failed(.invalidContent)
        default:
            guard let error = codecs.error(response) else {
                throw Surprise(text: "\(step) gets \(response.status.code)")
            }
            return .failed(error)
        }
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
