/// Writes and reads the requests of one client as they stand in a scenario.
///
///     POST /lock/door?ttl=2&owner=ann           an HTTP request
///     {"type":"open_session"}                   a WebSocket message
///     bytes 0203… (lock door: …)                any other request, in its binary encoding
///     request 3 DELETE /lock/door?token=$token  command 3 of the client's session
///
/// Tokens, receipts and IDs depend on all earlier entries of the log. So a request refers to the
/// field of an earlier answer instead, and stays valid when other requests are removed: `$token` is
/// the last token that the client has received, and `$token.2` the second one.
package struct RequestNotation: Equatable, Sendable {
    /// Converts requests and answers to and from the formats of real clients.
    package struct Codec: Equatable, Sendable {
        let format: @Sendable (ClientRequest) -> String?
        let parse: @Sendable (String) -> ClientRequest?
        /// The JSON of a message, given the client's last request to a service.
        let json: @Sendable (ServerMessage, ServiceMessage?) -> [UInt8]

        package init(
            format: @escaping @Sendable (ClientRequest) -> String?,
            parse: @escaping @Sendable (String) -> ClientRequest?,
            json: @escaping @Sendable (ServerMessage, ServiceMessage?) -> [UInt8]
        ) {
            self.format = format
            self.parse = parse
            self.json = json
        }

        package static func == (a: Codec, b: Codec) -> Bool { true }
    }

    /// The values that one field has had in answers.
    private struct Field: Equatable, Sendable {
        let name: String
        /// Each once, in the order of their arrival.
        var values: [String] = []
        var last: String?
    }

    private let codec: Codec
    private var fields = ["token", "receipt", "version", "message_id", "id", "room_id", "next"].map
    {
        Field(name: $0)
    }
    private var session: SessionID?
    private var lastSent: ServiceMessage?

    package init(_ codec: Codec) { self.codec = codec }

    package mutating func sent(_ request: ClientRequest) {
        if let message = request.serviceMessage { lastSent = message }
    }

    package mutating func received(_ message: ServerMessage) {
        if case .sessionOpened(let opened) = message { session = opened }
        let pieces = Self.pieces(of: String(decoding: codec.json(message, lastSent), as: UTF8.self))
        for index in pieces.indices.dropLast(2) where ["\":", "\":\""].contains(pieces[index + 1]) {
            guard let field = fields.firstIndex(where: { $0.name == pieces[index] }) else {
                continue
            }
            let value = pieces[index + 2]
            guard value != "null" else { continue }
            if !fields[field].values.contains(value) { fields[field].values.append(value) }
            fields[field].last = value
        }
    }

    // MARK: Writing

    /// The most readable text that `request(from:)` turns into this request.
    package func text(of request: ClientRequest) -> String {
        if case .service(let message, let numbering?) = request, numbering.session == session {
            let acknowledged = numbering.acknowledgedBelow
            return "request \(numbering.sequence) "
                + (acknowledged == numbering.sequence ? "" : "acknowledged-below \(acknowledged) ")
                + text(of: .service(message, request: nil))
        }
        if let literal = codec.format(request), literal == Self.asWords(literal) {
            for text in [withReferences(literal), literal] where self.request(from: text) == request
            {
                return text
            }
        }
        return "bytes " + Base64.encode(request.encoded())
    }

    /// The text with only what a line of a scenario preserves.
    package static func asWords(_ text: String) -> String {
        let bytes = text.utf8.filter { $0 >= 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "#") }
        return String(decoding: bytes, as: UTF8.self).split(separator: " ").joined(separator: " ")
    }

    private func withReferences(_ text: String) -> String {
        let pieces = Self.pieces(of: text)
        return pieces.indices.map { index in
            let value = pieces[index]
            // The number and the position of a call, in `SLOT/NUMBER/POSITION`, refer to no answer.
            for slot in [index - 2, index - 4] where slot >= 0 && slot + 4 < pieces.count {
                if Call(attempt: pieces[slot...slot + 4].joined()) != nil { return value }
            }
            let label = index < 2 ? " " : pieces[index - 1] == "/" ? "id" : pieces[index - 2]
            // A short value may equal a field by chance.
            let candidates = fields.filter {
                value.count >= 32 || $0.name == "receipt"
                    || $0.name.hasSuffix(label == "If-Match" ? "version" : label)
            }
            // The last room depends on the order in which events arrive.
            if let field = candidates.first(where: { $0.last == value && $0.name != "room_id" }) {
                return "$" + field.name
            }
            for field in candidates {
                if let number = field.values.firstIndex(of: value) {
                    return "$\(field.name).\(number + 1)"
                }
            }
            return value
        }.joined()
    }

    // MARK: Reading

    /// Nil if the text is invalid, or refers to a value or a session that the client does not have.
    package func request(from text: String) -> ClientRequest? {
        let (numbers, rest) = Self.splitNumbers(of: text)
        if let numbers {
            guard let session, case .service(let message, _)? = request(from: rest) else {
                return nil
            }
            let numbering = RequestNumbering(
                session: session, sequence: numbers.sequence,
                acknowledgedBelow: numbers.acknowledgedBelow)
            return .service(message, request: numbering)
        }
        let words = text.split(separator: " ", maxSplits: 2)
        if words.count > 1, words[0] == "bytes" {
            return Base64.decode(words[1].utf8).flatMap { try? ClientRequest(decoding: $0) }
        }
        var literal = ""
        for piece in Self.pieces(of: text) {
            guard let value = piece.hasPrefix("$") ? value(of: piece) : piece else { return nil }
            literal += value
        }
        return codec.parse(literal)
    }

    /// True if a text can be valid although `request(from:)` returns nil.
    static func dependsOnAnswers(_ text: String) -> Bool {
        text.contains("$") || splitNumbers(of: text).numbers != nil
    }

    private func value(of reference: String) -> String? {
        let parts = reference.dropFirst().split(separator: ".")
        guard let field = fields.first(where: { $0.name == parts.first ?? "" }) else { return nil }
        guard parts.count > 1 else { return field.last }
        guard let number = Int(parts[1]), number > 0 else { return nil }
        return field.values.dropFirst(number - 1).first
    }

    private static func splitNumbers(of text: String) -> (
        numbers: (sequence: UInt64, acknowledgedBelow: UInt64)?, rest: String
    ) {
        func take(_ name: String, from text: String) -> (number: UInt64, rest: String)? {
            let words = text.split(separator: " ", maxSplits: 2)
            guard words.count == 3, words[0] == name else { return nil }
            return UInt64(words[1]).map { ($0, String(words[2])) }
        }
        guard let first = take("request", from: text) else { return (nil, text) }
        let second = take("acknowledged-below", from: first.rest) ?? first
        return ((first.number, second.number), second.rest)
    }

    /// Variants of a text that depend less on other requests: without a session, and with the last
    /// value of each field.
    package static func simpler(_ text: String) -> [String] {
        let latest = pieces(of: text).map { piece in
            piece.hasPrefix("$") ? String(piece.prefix { $0 != "." }) : piece
        }
        return [splitNumbers(of: text).rest, latest.joined()].filter { $0 != text }
    }

    /// Splits a text into names, values and references, and the punctuation between them.
    private static func pieces(of text: String) -> [String] {
        var pieces: [String] = []
        var wasInWord: Bool?
        for character in text {
            let isInWord = character.isLetter || character.isNumber || "$_-.".contains(character)
            if isInWord != wasInWord { pieces.append("") }
            pieces[pieces.count - 1].append(character)
            wasInWord = isInWord
        }
        return pieces
    }
}

extension ClientRequest {
    /// The command or query for a service, if this is one.
    var serviceMessage: ServiceMessage? {
        switch self {
        case .service(let message, _), .watch(let message, _, _): message
        case .chat(.signal(let signal, overHTTP: true)): ServiceMessage(signal)
        case .openSession, .chat, .images: nil
        }
    }
}
