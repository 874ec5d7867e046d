/// A client's end of a conversation over HTTP: writes its requests, and finds the answers to them.
struct HTTPClientEnd: Sendable {
    /// What was asked and has no answer, oldest first. A proxy sends what others ask over the same connection.
    private var asked: [(request: ClientRequest, isOthers: Bool)] = []
    private var parser = HTTP1ResponseParser()
    private var isForHead = false
    /// The client has sent its last request and only reads.
    var isHalfClosed = false
    /// What the client's token allows; nil if the cluster wants none.
    var access: Access?
    /// The body of an upload is not complete.
    private var isUploading = false

    /// The bytes of a request, and what the client hears of it at once. Nil if it has no place in HTTP.
    mutating func send(
        _ request: ClientRequest, _ codecs: HTTPCodecs
    ) -> (bytes: [UInt8], replies: [ServerMessage])? {
        if case .images(let step) = request { return send(step, request) }
        guard var encoded = codecs.request(request) else { return nil }
        encoded.fields.append(access)
        begin(request, isForHead: encoded.method == .head)
        return (encoded.encoded, [])
    }

    /// Sends what another client behind the same proxy asks, right behind the request of this one.
    mutating func sendOthers(_ codecs: HTTPCodecs) -> [UInt8] {
        let question = ClientRequest.service(.locks(.state, "another's"), request: nil)
        // The answer to HEAD, with which images are looked for, must be the next one.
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

    /// Pieces of an upload are chunks of one request: the client sends the next one as soon as it likes.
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

    // MARK: Answers

    /// Why a response cannot be.
    struct Surprise: Error {
        let text: String
    }

    /// Takes bytes of the node, and returns the client's answer if it is complete.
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
        // The checksum was another one, and nothing is kept.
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

    /// All bytes of a request whose body is known.
    fileprivate var encoded: [UInt8] {
        guard !body.isEmpty else { return head }
        var request = self
        request.fields.append("Content-Length", "\(body.count)")
        return request.head + body
    }
}

extension HTTPFields {
    /// Adds the rights of the caller, if the cluster wants to know them.
    fileprivate mutating func append(_ access: Access?) {
        if let access { append(HostCodec.accessField, Base64.encode(access.encoded())) }
    }
}
