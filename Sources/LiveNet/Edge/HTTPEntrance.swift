/// What the router needs from a node, apart from its services.
public protocol HTTPHost {
    /// Parses request bodies.
    var reader: JSONReader { get }
    var wantsTokens: Bool { get }
    /// The origins whose pages may use the node.
    var pages: WelcomePages { get }
    /// The cached permissions, if the previous request on this connection had the same
    /// `Authorization` field; otherwise nil.
    func access(knownBy field: String) -> Access?
    /// The permissions that a token grants; nil if the node does not require tokens. Throws if the
    /// token is missing or invalid.
    func access(by token: HTTPToken?) throws(HTTPProblem) -> Access?
    /// The methods allowed on one of the node's own paths, such as `/health`; empty for other
    /// paths.
    func methods(at path: [String]) -> [HTTPMethod]
    /// Parses an XML-RPC request.
    func calls(in body: [UInt8]) -> RPCRequest
}

/// Routes and authenticates HTTP requests, and refuses those that no client may make, before
/// anything is executed. Authorization is mostly left to the node's state machine, which knows the
/// names of rooms.
public enum HTTPEntrance {
    /// The header fields common to all responses for a subject.
    public static func fields(about subject: HTTPSubject) -> HTTPFields {
        subject == .page ? WelcomePages.fields : ImageEdge.fields
    }

    /// Classifies a request. The subject determines the CORS headers of both successes and errors.
    public static func subject(
        of request: HTTPRequest, takesCalls: Bool, at host: any HTTPHost
    ) -> HTTPSubject {
        guard !takesCalls else { return .other }
        let subject = ImageEdge.subject(of: request)
        guard subject == .other, let origin = request.fields["origin"],
            host.pages.contains(origin, asking: request.host)
        else { return subject }
        return .page
    }

    /// Authenticates the head of a request that has a body. Public routes need a token here too,
    /// because none of them takes a body.
    public static func access(
        forBodyOf head: HTTPRequest, at host: any HTTPHost
    ) throws(HTTPProblem) -> Access? {
        var head = head
        return try access(of: &head, host, isRequired: true)
    }

    /// Routes a request, and determines what its token allows. On the XML-RPC port (`isRPCPort`),
    /// POST requests are calls, and other requests may only read.
    public static func errand(
        of request: HTTPRequest, takesCalls: Bool = false, at host: any HTTPHost
    ) -> (HTTPErrand, HTTPSubject, Access?) {
        let subject = subject(of: request, takesCalls: takesCalls, at: host)
        if let problem = request.codingProblem { return (.answer(problem), subject, nil) }
        do throws(HTTPProblem) {
            guard host.wantsTokens else {
                return (try errand(of: request, takesCalls, subject, host), subject, nil)
            }
            var request = request
            let access = try access(of: &request, host)
            let errand = try errand(of: request, takesCalls, subject, host)
            return (errand, subject, access)
        } catch {
            return (.refuse(error), subject, nil)
        }
    }

    private static func access(
        of request: inout HTTPRequest, _ host: any HTTPHost, isRequired: Bool = false
    ) throws(HTTPProblem) -> Access? {
        if let field = request.fields["authorization"], let access = host.access(knownBy: field) {
            return access
        }
        let token = request.takeToken()
        do throws(HTTPProblem) {
            return try host.access(by: token)
        } catch {
            if !isRequired, request.isForEverybody { return nil }
            var problem = error
            problem.lacksToken = token == nil
            throw problem
        }
    }

    private static func errand(
        of request: HTTPRequest, _ takesCalls: Bool, _ subject: HTTPSubject, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPErrand {
        if !takesCalls, let errand = try HTTPErrand.ofImage(request) { return errand }
        if subject == .page, request.method == .options,
            let preflight = WelcomePages.answer(toPreflight: request)
        {
            return .answer(preflight)
        }
        let isForeign = request.isFromForeignPage && subject == .other
        if isForeign, ![.get, .head, .options].contains(request.method) { throw foreignPage }
        if takesCalls, ![.get, .head].contains(request.method) { return try calls(request, host) }
        let errand = try errand(of: request, host)
        try check(errand, request, takesCalls: takesCalls, isForeign: isForeign)
        // Any page may use images, but it must not use up the idempotency keys that programs need.
        if subject == .images, case .ask(let asked) = errand, asked.named != nil,
            request.isFromForeignPage,
            !host.pages.contains(request.fields["origin"] ?? "", asking: request.host)
        {
            throw foreignPage
        }
        return errand
    }

    private static func calls(
        _ request: HTTPRequest, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPErrand {
        guard request.method == .post else {
            return .answer(
                .problem(
                    .methodNotAllowed, "XML-RPC is spoken here: POST a call",
                    fields: ["Allow": "GET, HEAD, POST"]))
        }
        guard isXML(request.fields["content-type"]) else {
            return .answer(
                .problem(.unsupportedMediaType, "XML-RPC is spoken here: Content-Type: text/xml"))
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

    /// Restricts cross-origin pages and the XML-RPC port to reads. The method is not enough to
    /// tell: `GET /queue/{name}` consumes a message.
    private static func check(
        _ errand: HTTPErrand, _ request: HTTPRequest, takesCalls: Bool, isForeign: Bool
    ) throws(HTTPProblem) {
        let isCommand: Bool
        switch errand {
        case .backUp, .inquire(.backup): isCommand = true
        case .ask(let asked), .begin(let asked, _): isCommand = !asked.message.isQuery
        case .answer, .refuse, .inquire, .upload, .download, .call: return
        }
        guard isCommand else { return }
        if takesCalls { throw HTTPProblem(.notFound, "No such resource", "Ask the HTTP port.") }
        if isForeign { throw foreignPage }
        if request.isBrowsersGet, errand != .inquire(.backup) {
            throw HTTPProblem(
                HTTPStatus(403), "Forbidden",
                "Any page can make a browser send this GET. POST to /queue/{name}/receive instead.")
        }
    }

    private static let foreignPage = HTTPProblem(
        HTTPStatus(403), "Forbidden",
        "A page of another site asked for this. Open nodes serve programs, and pages on their own hosts."
    )

    private static func isForOperators(_ method: HTTPMethod, _ first: String?) -> Bool {
        first == "backup" || method != .get && ["members", "cluster", "access"].contains(first)
    }

    // MARK: Routes

    private static func errand(
        of request: HTTPRequest, _ host: any HTTPHost
    ) throws(HTTPProblem) -> HTTPErrand {
        guard let target = try? HTTPTarget(request.target) else {
            throw HTTPProblem(.badRequest, "Bad request target", "The path cannot be decoded.")
        }
        if request.mayBeRebound, isForOperators(request.method, target.segments.first) {
            throw HTTPProblem(
                HTTPStatus(403), "Forbidden",
                "Any site may have given the node this name: use its IP address.")
        }
        if request.method == .get, target.segments.count == 1, target.segments[0] == "backup" {
            return .inquire(.backup)
        }
        let found = try ServiceRoutes.ask(request, target, host.reader)
        if let asked = found.asked {
            guard asked.asked != nil else { return .inquire(.copy(asked)) }
            guard request.method == .post, ImageEdge.isMeant(by: request),
                ImageEdge.hasBytes(request.fields)
            else { return .ask(asked) }
            return .begin(asked, isChecked: try Checksum.read(request.fields) != nil)
        }
        // A trailing slash is ignored.
        let path = target.segments.last == "" ? target.segments.dropLast() : target.segments
        let own = host.methods(at: path)
        if own.contains(where: { $0.answers(request.method) }) {
            return .inquire(.status(request, path: path))
        }
        let allowed = found.allowed + own
        guard !allowed.isEmpty else {
            throw HTTPProblem(
                .notFound, "No such resource",
                ServiceRoutes.advice(request.method, target)
                    ?? "Nothing is answered here. GET /openapi.yaml describes what is.")
        }
        return .answer(options(allowed, request.method, target))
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
            : HTTPProblem(.methodNotAllowed, "Method not allowed", "Answered here: \(names).")
                .response
        response.fields.append("Allow", names)
        if target.segments.first == "images" {
            for (name, value) in ImageEdge.abilities { response.fields.append(name, value) }
        }
        return response
    }
}
