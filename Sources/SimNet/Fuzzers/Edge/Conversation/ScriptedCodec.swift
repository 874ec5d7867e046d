/// A codec whose decisions the `ConversationFuzzer` sets before each request.
struct ScriptedCodec: ConversationCodec {
    var action = HTTPAction.respond(HTTPResponse(.ok))
    var subject = HTTPSubject.other
    var access: Access?
    var requiresTokens = false
    var backup = BackupWriter()
    var hasLeader = true
    var mayListRooms = true
    var enforcesTokens = false
    var refusesHead = false
    var isDeferring = false
    /// The WebSocket messages so far. The first byte of a payload is its index.
    private var messages: [(input: WebSocketInput, inflatedLength: Int?)] = []

    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?) {
        (action, subject, access)
    }

    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        answer.answer(of: Images.self) == .made
            ? HTTPResponse(HTTPStatus(201), fields: ["Location": "/images/a"])
            : HTTPResponse(.ok, body: Array(answer.key.utf8))
    }

    /// The body tells whether the problem names the missing permission.
    func response(_ problem: HTTPProblem) -> HTTPResponse {
        let namesPermission = problem.detail.utf8.contains(UInt8(ascii: "`"))
        return HTTPResponse(problem.status, body: namesPermission ? Array("needs".utf8) : [])
    }

    func date(in interval: Interval) -> String { "in \(interval.milliseconds / 3_600_000) h" }
    func fields(about subject: HTTPSubject) -> HTTPFields { ["Subject": "\(subject.rawValue)"] }
    func subject(ofHead head: HTTPRequest) -> HTTPSubject { subject }
    func defers(_ request: HTTPRequest) -> Bool { isDeferring }

    func refusal(ofHead head: HTTPRequest) -> HTTPProblem? {
        refusesHead ? HTTPProblem(.unauthenticated) : nil
    }
}

extension ScriptedCodec {
    /// Each token is the name of its user.
    static let tokens = ["ann", "ben", "forged", "new ann", "new forged"]

    /// Returns the start of a payload that decodes to `input`. Without a length, it cannot be inflated.
    mutating func script(_ input: WebSocketInput, inflatedLength: Int? = nil) -> [UInt8] {
        messages.append((input, inflatedLength))
        return [UInt8(messages.count - 1)]
    }

    func decode(message text: [UInt8]) -> WebSocketInput { messages[Int(text[0])].input }

    /// Omits the wording of a refusal.
    func encode(_ answer: LocalAnswer) -> [UInt8] {
        let text =
            switch answer {
            case .authenticated(let access): "authenticated \(access?.caller ?? "")"
            case .notAuthenticated(let problem): "not authenticated \(problem.status.code)"
            case .pong(let hasLeader): "pong \(hasLeader)"
            case .refused(let error, _): "refused \(error.rawValue)"
            case .notJSON: "not JSON"
            }
        return Array(text.utf8)
    }

    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) throws(WebSocketError)
        -> [UInt8]
    {
        guard let length = messages[Int(bytes[0])].inflatedLength else { throw .badCompression }
        guard length <= limit else { throw .messageTooBig }
        return bytes
    }

    func lacksKey(for token: String) -> Bool { requiresTokens && token.hasPrefix("new") }

    func verify(token: String) throws(HTTPProblem) -> Access? {
        let isValid = !token.hasSuffix("forged")
        guard isValid || !enforcesTokens else { throw HTTPProblem(.unauthenticated) }
        guard isValid, requiresTokens else { return nil }
        return Access(issuer: "web", user: token, expires: WallTime(milliseconds: 1))
    }
}
