/// The part of a node that HTTP requests reach besides its services.
public protocol HTTPHost {
    /// Reads bodies.
    var reader: JSONReader { get }
    /// True if clients need tokens.
    var wantsTokens: Bool { get }
    /// The web pages that may use the node.
    var pages: WelcomePages { get }
    /// What the token allowed that came in this field just before on the same connection; nil if it was another.
    func access(knownBy field: String) -> Access?
    /// What a token allows; nil if the node wants none. Throws the reason why the token does not count, or that there
    /// is none.
    func access(by token: HTTPToken?) throws(HTTPProblem) -> Access?
    /// The methods that a path about the node itself takes; none for other paths.
    func methods(at path: [String]) -> [HTTPMethod]
    /// Reads the calls of an XML-RPC request.
    func calls(in body: [UInt8]) -> RPCRequest
}

/// Finds out what HTTP requests ask for, and refuses what no client may ask. All of that is decided here, before anything
/// is done. Only what a token allows is mostly decided by the node's machine, which knows the names of rooms.
public enum HTTPEntrance {
    /// The header fields of all answers about a subject.
    public static func fields(about subject: HTTPSubject) -> HTTPFields {
        subject == .page ? WelcomePages.fields : ImageEdge.fields
    }

    /// What a request is about. It decides the CORS headers of successes and errors alike.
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

    /// What the token in the head of a request allows. Routes that are open to everybody need one here,
    /// too: none of them takes a body.
    public static func access(
        forBodyOf head: HTTPRequest, at host: any HTTPHost
    ) throws(HTTPProblem) -> Access? {
        var head = head
        return try access(of: &head, host, isRequired: true)
    }

    /// What a request asks for, and what its token allows. If the port `takesCalls`, requests by POST are calls of
    /// XML-RPC, and others only read.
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
        // Each page may handle images, but must not use up the idempotency keys of programs.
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

    /// True for the types of XML, and for a client that names none.
    private static func isXML(_ type: String?) -> Bool {
        guard let type else { return true }
        let name = type.prefix { $0 != ";" }.lowercased().filter { !$0.isWhitespace }
        return name == "text/xml" || name == "application/xml" || name.hasSuffix("+xml")
    }

    // MARK: Who may ask

    /// Pages of other sites, and the XML-RPC port, only read. `GET /queue/{name}` takes a message.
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
        // A slash at the end changes nothing.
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

    /// Says which methods a path takes: to OPTIONS, and to a request with another method.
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
