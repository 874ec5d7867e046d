/// The HTTP codecs of clients and nodes. The program supplies them, because they use libraries that
/// `SimNet` does not import.
public struct HTTPCodecs: Sendable {
    /// Encodes a client's request; nil if HTTP cannot express it.
    var request: @Sendable (ClientRequest) -> HTTPRequest?
    /// Routes a request on the node.
    var route: @Sendable (HTTPRequest) -> (HTTPAction, HTTPSubject)
    /// Encodes a service's answer.
    var response: @Sendable (ServiceMessage, ServiceRequest) -> HTTPResponse
    var problem: @Sendable (HTTPProblem) -> HTTPResponse
    /// Decodes the node's error from a response; nil if the response reports another kind of
    /// problem.
    var error: @Sendable (HTTPResponse) -> RequestError?

    /// All functions must be pure.
    public init(
        request: @escaping @Sendable (ClientRequest) -> HTTPRequest?,
        route: @escaping @Sendable (HTTPRequest) -> (HTTPAction, HTTPSubject),
        response: @escaping @Sendable (ServiceMessage, ServiceRequest) -> HTTPResponse,
        problem: @escaping @Sendable (HTTPProblem) -> HTTPResponse,
        error: @escaping @Sendable (HTTPResponse) -> RequestError?
    ) {
        self.request = request
        self.route = route
        self.response = response
        self.problem = problem
        self.error = error
    }
}

/// The codec of the host's end of a simulated connection.
struct HostCodec: ConversationCodec {
    let codecs: ByteCodecs
    let requiresTokens: Bool
    var lastPauseEnd: Instant?
    var hasClientHungUp = false
    let backup = BackupWriter()
    var hasLeader: Bool { true }
    var mayListRooms: Bool { true }
    var filter: ClientFilter {
        ClientFilter(
            isClosed: requiresTokens, hasAccessSetting: true, admitsRemoteMembers: true,
            origins: .only([]), isLoopback: false)
    }

    /// The response field that carries the service's answer in binary form, for the simulated
    /// client and the checkers.
    static let answerField = "Answer"

    /// The same for `HTTPProblem.position`.
    static let positionField = "Position"

    /// The request field that carries the caller's access rights, because the simulator cannot sign
    /// tokens.
    static let accessField = "Access"

    private var http: HTTPCodecs {
        guard let http = codecs.http else { preconditionFailure("no client speaks HTTP") }
        return http
    }

    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?) {
        let (action, subject) = http.route(request)
        let field = request.fields[Self.accessField].flatMap { Base64.decode($0.utf8) }
        return (action, subject, field.flatMap { try? Access(decoding: $0) })
    }

    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        var response = http.response(answer, request)
        response.fields.append(Self.answerField, Base64.encode(answer.encoded()))
        return response
    }

    func response(_ problem: HTTPProblem) -> HTTPResponse {
        var response = http.problem(problem)
        if let position = problem.position {
            response.fields.append(Self.positionField, "\(position)")
        }
        return response
    }

    func date(in interval: Interval) -> String { "Thu, 01 Jan 1970 00:00:00 GMT" }
    func fields(about subject: HTTPSubject) -> HTTPFields { HTTPFields() }
}
