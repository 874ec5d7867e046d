/// What clients and nodes need to speak HTTP; given by the program, for it uses libraries that `SimNet` does not import.
public struct HTTPCodecs: Sendable {
    /// A request as a client sends it; nil if it has no place in HTTP.
    var request: @Sendable (ClientRequest) -> HTTPRequest?
    /// What a node makes of a request.
    var errand: @Sendable (HTTPRequest) -> (HTTPErrand, HTTPSubject)
    /// What a node makes of a service's answer.
    var response: @Sendable (ServiceMessage, ServiceRequest) -> HTTPResponse
    /// What a node makes of a problem.
    var problem: @Sendable (HTTPProblem) -> HTTPResponse
    /// The error of a node that a response stands for; nil if it is another problem.
    var error: @Sendable (HTTPResponse) -> RequestError?

    /// Makes codecs of functions, which must be pure.
    public init(
        request: @escaping @Sendable (ClientRequest) -> HTTPRequest?,
        errand: @escaping @Sendable (HTTPRequest) -> (HTTPErrand, HTTPSubject),
        response: @escaping @Sendable (ServiceMessage, ServiceRequest) -> HTTPResponse,
        problem: @escaping @Sendable (HTTPProblem) -> HTTPResponse,
        error: @escaping @Sendable (HTTPResponse) -> RequestError?
    ) {
        self.request = request
        self.errand = errand
        self.response = response
        self.problem = problem
        self.error = error
    }
}

/// What the host's end of a conversation takes from outside.
struct HostCodec: ConversationCodec {
    let codecs: HTTPCodecs
    /// The cluster wants tokens.
    let wantsTokens: Bool
    let backup = Backup()
    var hasLeader: Bool { true }
    var mayListRooms: Bool { true }

    /// Where a response has the answer of the service as the node gave it: the client's machine is told that, and the
    /// checkers judge it.
    static let answerField = "Answer"

    /// Where a request has the rights of its caller: nothing here can be signed.
    static let accessField = "Access"

    func errand(of request: HTTPRequest) -> (HTTPErrand, HTTPSubject, Access?) {
        let (errand, subject) = codecs.errand(request)
        let field = request.fields[Self.accessField].flatMap { Base64.decode($0.utf8) }
        return (errand, subject, field.flatMap { try? Access(decoding: $0) })
    }

    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        var response = codecs.response(answer, request)
        response.fields.append(Self.answerField, Base64.encode(answer.encoded()))
        return response
    }

    func response(_ problem: HTTPProblem) -> HTTPResponse { codecs.problem(problem) }
    func date(in interval: Interval) -> String { "Thu, 01 Jan 1970 00:00:00 GMT" }
    func fields(about subject: HTTPSubject) -> HTTPFields { HTTPFields() }
}
