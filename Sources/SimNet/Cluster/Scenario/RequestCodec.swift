// Converts between requests and their text in scenarios, and renders answers as JSON.

extension RequestNotation.Codec {
    /// Uses the codecs of real clients and nodes. Without them, only binary requests can be read.
    init(_ codecs: ByteCodecs?) {
        self.init(
            format: { codecs?.text(of: $0) }, parse: { codecs?.request(from: $0) },
            json: { codecs?.json(of: $0, answering: $1) ?? [] })
    }
}

extension ByteCodecs {
    /// An HTTP request on one line, or a WebSocket message.
    fileprivate func text(of request: ClientRequest) -> String? {
        if let encoded = httpRequest(for: request) {
            let fields = encoded.fields.pairs.map { "\($0.name): \($0.value)" }
            let body = encoded.body.isEmpty ? [] : [String(decoding: encoded.body, as: UTF8.self)]
            return ([encoded.method.name, encoded.target] + fields + body).joined(separator: " ")
        }
        switch request {
        case .openSession, .chat: return String(decoding: encodeRequest(request), as: UTF8.self)
        case .service, .watch, .images: return nil
        }
    }

    fileprivate func request(from text: String) -> ClientRequest? {
        if text.hasPrefix("{") {
            guard case .request(let request) = decodeRequest(Array(text.utf8)) else { return nil }
            return request
        }
        var words = text.split(separator: " ")[...]
        guard let method = words.popFirst().flatMap({ HTTPMethod(rawValue: String($0)) }),
            let target = words.popFirst(), target.hasPrefix("/")
        else { return nil }
        var request = HTTPRequest(method: method, target: String(target))
        // No JSON value begins with a capital letter.
        while let name = words.first, name.first?.isUppercase == true, name.hasSuffix(":") {
            words.removeFirst()
            request.fields.append(String(name.dropLast()), String(words.popFirst() ?? ""))
        }
        request.body = Array(words.joined(separator: " ").utf8)
        return routed(request)?.nodeRequest
    }

    fileprivate func json(of message: ServerMessage, answering sent: ServiceMessage?) -> [UInt8] {
        if case .chat = message { return encodeMessage(message) }
        guard case .answered(let answer) = message, let sent, sent.service == answer.service,
            let request = httpRequest(for: .service(sent, request: nil)).flatMap(routed),
            request.message == sent
        else { return [] }
        return http?.response(answer, request).body ?? []
    }

    private func httpRequest(for request: ClientRequest) -> HTTPRequest? {
        RequestRules.isValid(request) == false ? nil : http?.request(request)
    }

    private func routed(_ request: HTTPRequest) -> ServiceRequest? {
        if case .service(let routed)? = http?.route(request).0 { routed } else { nil }
    }
}
