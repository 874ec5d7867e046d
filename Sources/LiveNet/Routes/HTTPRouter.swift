import Protocols

/// What the router needs from a node, apart from its services.
public protocol HTTPHost: AnyObject {
    /// Reads the requests of this thread.
    var routeRequest: RouteRequest { get }
    var requiresTokens: Bool { get }
    /// A version that the cluster has reached. It never falls, so a lagging copy is safe.
    var clusterVersion: UInt32 { get }
    /// The origins whose pages may use the node.
    var allowedOrigins: AllowedOrigins { get }
    /// The cached permissions, if the previous request on this connection had the same
    /// `Authorization` field; otherwise nil.
    func access(cachedFor fields: HTTPFields) -> Access?
    /// The permissions that a token grants; nil if the node does not require tokens. Throws if the
    /// token is missing or invalid.
    func access(by token: HTTPToken?) throws(HTTPProblem) -> Access?
    /// The methods allowed on one of the node's own paths, such as `/health`; empty for other
    /// paths.
    func methods(at path: [String]) -> [HTTPMethod]
    /// Parses an XML-RPC request.
    func calls(in body: [UInt8]) -> RPCRequest
    /// The TZif file of a time zone; nil if there is none. The name comes from a client.
    func timeZoneFile(named name: String) -> [UInt8]?
}

extension HTTPHost {
    public func timeZoneFile(named name: String) -> [UInt8]? { nil }
}

/// Routes and authenticates HTTP requests, and refuses those that no client may make, before
/// anything is executed. Authorization is mostly left to the node's state machine, which knows the
/// names of rooms.
public enum HTTPRouter {
    /// The header fields common to all responses for a subject.
    public static func fields(about subject: HTTPSubject) -> HTTPFields {
        subject == .page ? AllowedOrigins.fields : ImageEdge.fields
    }

    /// Classifies a request. The subject determines the CORS headers of both successes and errors.
    public static func subject(
        of request: HTTPRequest, isRPCPort: Bool, at host: any HTTPHost
    ) -> HTTPSubject {
        guard !isRPCPort else { return .other }
        let subject = ImageEdge.subject(of: request)
        guard request.fields.contains("origin") else { return subject }
        guard host.allowedOrigins.refusal(of: request) == nil else { return .other }
        return subject == .other ? .page : subject
    }

    /// Authenticates the head of a request that has a body. Public routes need a token here too,
    /// because none of them takes a body.
    public static func access(
        forBodyOf head: HTTPRequest, at host: any HTTPHost
    ) throws(HTTPProblem) -> Access? {
        if let access = host.access(cachedFor: head.fields) { return access }
        var head = head
        return try access(of: &head, host, isRequired: true)
    }

    /// Routes a request, and determines what its token allows. On the XML-RPC port (`isRPCPort`),
    /// POST requests are calls, and other requests may only read.
    public static func action(
        of request: HTTPRequest, isRPCPort: Bool = false, at host: any HTTPHost
    ) -> (HTTPAction, HTTPSubject, Access?) {
        let subject = subject(of: request, isRPCPort: isRPCPort, at: host)
        if let problem = request.codingProblem { return (.respond(problem), subject, nil) }
        do throws(HTTPProblem) {
            let cached = host.access(cachedFor: request.fields)
            if cached.isSome || !host.requiresTokens {
                return (try action(of: request, isRPCPort, subject, host), subject, cached)
            }
            var request = request
            let access = try access(of: &request, host)
            let action = try action(of: request, isRPCPort, subject, host)
            return (action, subject, access)
        } catch {
            return (.refuse(ChatEdge.addingCode(to: error, of: request)), subject, nil)
        }
    }

    private static func access(
        of request: inout HTTPRequest, _ host: any HTTPHost, isRequired: Bool = false
    ) throws(HTTPProblem) -> Access? {
        let token = request.takeToken()
        do throws(HTTPProblem) {
            return try host.access(by: token)
        } catch {
            if !isRequired, request.isPublic { return nil }
            var problem = error
            problem.lacksToken = token == nil
            throw problem
        }
    }

    private static func action(
        of request: HTTPRequest, _ isRPCPort: Bool, _ subject: HTTPSubject, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPAction {
        let read = host.routeRequest
        read.context.host = host
        defer { read.reset() }
        if subject == .images || subject == .upload,
            let action = try ImageEdge.transfer(request, into: read)
        {
            return action
        }
        if subject == .page, request.method == .options,
            let preflight = AllowedOrigins.answer(toPreflight: request)
        {
            return .respond(preflight)
        }
        if isRPCPort, ![.get, .head].contains(request.method) { return try calls(request, host) }
        if isRPCPort, ChatEdge.serves(request) { throw wrongPortProblem }
        let action = try action(of: request, into: read, host)
        try check(action, request, isRPCPort: isRPCPort)
        return action
    }

    private static func calls(
        _ request: HTTPRequest, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPAction {
        guard request.method == .post else {
            return .respond(
                .problem(
                    .methodNotAllowed, "This port serves XML-RPC: POST a call",
                    fields: ["Allow": "GET, HEAD, POST"]))
        }
        guard isXML(request.fields["content-type"]) else {
            return .respond(
                .problem(.unsupportedMediaType, "This port serves XML-RPC: Content-Type: text/xml"))
        }
        return .call(host.calls(in: request.body))
    }

    /// True for XML media types, and if the type is missing.
    private static func isXML(_ type: String?) -> Bool {
        guard let type else { return true }
        let name = type.prefix { $0 != ";" }.lowercased().filter { !$0.isWhitespace }
        return name == "text/xml" || name == "application/xml" || name.hasSuffix("+xml")
    }

    // MARK: Restrictions

    /// Restricts a browser's GET and the XML-RPC port to reads. The method is not enough to
    /// tell: `GET /queue/{name}` consumes a message.
    private static func check(
        _ action: HTTPAction, _ request: HTTPRequest, isRPCPort: Bool
    ) throws(HTTPProblem) {
        let isCommand: Bool
        switch action {
        // What needs permission to write is not a read that other clusters may make.
        case .service(let read) where isRPCPort && read.message.isQuery,
            .queryNode(.staleRead(let read)) where isRPCPort:
            isCommand = Services.traits(of: read.message).requiresWriteAccess
        case .backup, .queryNode(.backup): isCommand = true
        case .service(let serviceRequest), .createImage(let serviceRequest, _):
            isCommand = !serviceRequest.message.isQuery
        case .respond, .refuse, .queryNode, .upload, .download, .call: return
        }
        guard isCommand else { return }
        if isRPCPort { throw wrongPortProblem }
        if request.isBrowsersGet, action != .queryNode(.backup) {
            if case .service(let lookup) = action, lookup.message.awaitsJob { return }
            throw HTTPProblem(
                HTTPStatus(403), "Forbidden",
                "Any page can make a browser send this GET. POST to /queue/{name}/receive instead.")
        }
    }

    private static let wrongPortProblem = HTTPProblem.unknownRoute("Use the HTTP port.")

    // MARK: Routes

    private static func action(
        of request: HTTPRequest, into read: RouteRequest, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPAction {
        try read.target.parse(sent: request.target)
        let target = read.target
        if request.method == .get, target.segments.count == 1, target.segments[0] == "backup" {
            return .queryNode(.backup)
        }
        if var serviceRequest = try ServiceRoutes.match(request, target, into: read) {
            if let job = try QueueEdge.job(in: request.fields) { serviceRequest.job = job }
            try serviceRequest.readAttempt(in: request.fields)
            if serviceRequest.service == CacheEdge.service, serviceRequest.message.isQuery,
                CacheEdge.prefersJSON(request)
            {
                serviceRequest.needsJSON = true
            }
            guard !serviceRequest.isStaleRead else {
                return .queryNode(.staleRead(serviceRequest))
            }
            guard request.method == .post, serviceRequest.service == ImageEdge.service,
                ImageEdge.isAddressed(by: request),
                // Only a transfer can tell a repetition how far its first attempt has come.
                ImageEdge.hasBytes(request.fields) || serviceRequest.keyedCommand != nil
            else { return .service(serviceRequest) }
            return .createImage(
                serviceRequest, hasChecksum: Checksum(in: request.fields) != nil)
        }
        // A trailing slash is ignored.
        let path = target.segments.last == "" ? target.segments.dropLast() : target.segments
        let nodeMethods = host.methods(at: path)
        if nodeMethods.contains(where: { $0.serves(request.method) }) {
            return .queryNode(.status(request, path: path))
        }
        let allowed = ServiceRoutes.methods(at: target) + nodeMethods
        guard !allowed.isEmpty else {
            throw HTTPProblem.unknownRoute(
                ServiceRoutes.hint(request.method, target)
                    ?? "No route matches this path. \(HTTPAdvice.listRoutes.rawValue).")
        }
        return .respond(options(allowed, request.method, target))
    }

    /// The response to OPTIONS, or to an unsupported method: it lists the allowed methods.
    private static func options(
        _ allowed: [HTTPMethod], _ method: HTTPMethod, _ target: HTTPTarget
    ) -> HTTPResponse {
        var allowed = allowed
        if allowed.contains(.get), !allowed.contains(.head) { allowed.append(.head) }
        let names = Set(allowed.map(\.name)).sorted().joined(separator: ", ")
        var response =
            method == .options
            ? HTTPResponse(HTTPStatus(204))
            : HTTPProblem(.methodNotAllowed, "Method not allowed", "Allowed methods: \(names).")
                .response
        response.fields.append("Allow", names)
        if target.segments.first == "images" {
            for (name, value) in ImageEdge.capabilities { response.fields.append(name, value) }
        }
        return response
    }
}

extension HTTPTarget {
    /// The longest segment that a route accepts is an ack token.
    static let maxSegmentBytes = 1_024

    /// Decodes a client's target. Its segments are short enough to be compared (`String.asName`).
    init(sent target: String) throws(HTTPProblem) {
        self.init()
        try parse(sent: target)
    }

    mutating func parse(sent target: String) throws(HTTPProblem) {
        guard (try? parse(target)) != nil else {
            throw HTTPProblem(
                .badRequest, "Bad request target",
                "The path or the query cannot be decoded. Write a percent sign as %25, and encode text as UTF-8."
            )
        }
        guard
            target.utf8.count <= Self.maxSegmentBytes
                || segments.allSatisfy({ $0.utf8.count <= Self.maxSegmentBytes })
        else {
            throw .invalid("name", "A name in the path is too long. It must have 1 to 255 bytes.")
        }
    }
}
