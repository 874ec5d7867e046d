/// One thing that a client can ask for over HTTP: where, how, and what it means. Requests are answered
/// by these, and `/openapi.yaml` describes them. It is a class because each request looks at several.
public final class HTTPRoute: Sendable {
    /// The name under which client libraries know it, such as `lock.renew`.
    public let id: String
    /// The method.
    public let method: HTTPMethod
    /// The path; `{name}` stands for any segment, and is what of the service is meant.
    public let path: String
    /// What it does, in a few words.
    public let summary: String
    /// What can be said in the query, each with what it means.
    public let parameters: KeyValuePairs<String, String>
    /// Header fields that are read besides those that all requests have, each with what it means.
    public let fields: KeyValuePairs<String, String>
    /// What the body may be.
    public let body: HTTPBody
    /// The answers besides the errors that every request can get.
    public let answers: [HTTPAnswerForm]
    /// What the client asks for; throws the answer to a request that makes no sense.
    public let request: @Sendable (RouteRequest) throws(HTTPProblem) -> ServiceMessage
    /// The names in the body's object.
    let bodyNames: [String]
    private let segments: [String]
    /// Which of them is `{name}`.
    private let namePlace: Int?
    /// The most bytes of the name. A token has the name of a queue in it, encoded.
    let longestName: Int
    /// All that can be said in the query.
    let queryNames: [String]
    /// The first segment of the path.
    var start: String { segments[0] }

    /// Makes a route.
    public init(
        _ id: String, _ method: HTTPMethod, _ path: String, _ summary: String,
        _ parameters: KeyValuePairs<String, String> = [:],
        fields: KeyValuePairs<String, String> = [:], body: HTTPBody = .none,
        answers: [HTTPAnswerForm] = [HTTPAnswerForm(200, "done")],
        request: @escaping @Sendable (RouteRequest) throws(HTTPProblem) -> ServiceMessage
    ) {
        self.id = id
        self.method = method
        self.path = path
        self.summary = summary
        self.parameters = parameters
        self.fields = fields
        self.body = body
        self.answers = answers
        self.request = request
        if case .object(let example) = body {
            var scanner = JSONScanner(Array(example.utf8))
            bodyNames = ((try? scanner.members()) ?? nil)?.map(\.name) ?? []
        } else {
            bodyNames = []
        }
        segments = path.split(separator: "/").map(String.init)
        namePlace = segments.firstIndex { $0.hasPrefix("{") }
        precondition(segments.count { $0.hasPrefix("{") } <= 1, "\(path) has several names")
        longestName = path.hasSuffix("{ack_token}") ? 1_024 : 255
        queryNames = parameters.map(\.key) + (method == .get ? Self.common : [])
    }

    /// What stands for `{name}` in these segments, empty for a path without one; nil if the route is
    /// another.
    ///
    /// A slash at the end changes nothing (`/images/`), but where it may belong to a name.
    public func key(in others: [String]) -> String? {
        let hasSlash = others.count == segments.count + 1 && others[segments.count].isEmpty
        let endsInName = namePlace == segments.count - 1 && start != "images"
        guard others.count == segments.count || hasSlash && !endsInName else { return nil }
        for place in segments.indices where place != namePlace && segments[place] != others[place] {
            return nil
        }
        guard let namePlace else { return "" }
        return others[namePlace].isEmpty ? nil : others[namePlace]
    }

    /// The path that is meant if slashes in these segments belong to a name; nil if they cannot.
    func path(ofNameIn others: [String]) -> String? {
        guard let place = namePlace, others.count > segments.count else { return nil }
        let (start, end) = (segments[..<place], segments[(place + 1)...])
        guard others.starts(with: start), others.suffix(end.count).elementsEqual(end) else {
            return nil
        }
        let name = others.dropFirst(start.count).dropLast(end.count).joined(separator: "/")
        return (start + [pathSegment(name)] + end).map { "/" + $0 }.joined()
    }

    /// The conditions of a change of one value.
    static let conditions: KeyValuePairs = [
        "If-Match": "only if the value has this version, in quotes",
        "If-None-Match": "*: only if there is no value",
    ]

    /// What a question about one value takes.
    static let known: KeyValuePairs = [
        "If-None-Match": "the ETag that is known: 304 if it still is"
    ]

    /// What all questions take.
    static let common = ["consistency", "index", "wait"]
}

/// What the body of a request may be.
public enum HTTPBody: Sendable {
    /// None. What could stand in the query may be in an object or a form all the same.
    case none
    /// Any, for clients of older systems send one; nobody reads it.
    case unread
    /// A JSON object with the names of this example, in JSON.
    case object(String)
    /// Any JSON object, which is kept as it is; with an example.
    case data(String)
    /// Bytes of this type.
    case bytes(String)
}

/// One kind of answer to a request.
public struct HTTPAnswerForm: Sendable {
    /// The status.
    public let status: UInt16
    /// When it comes.
    public let meaning: String
    /// The header fields that it has.
    public let fields: [String]
    /// The type of the body; nil if there is none.
    public let type: String?
    /// What the body may look like; null stands for any value.
    public let example: String?

    /// Makes the description of an answer: one with a JSON object, unless another type is named. Errors are
    /// `application/problem+json`.
    public init(
        _ status: UInt16, _ meaning: String, _ example: String? = nil, fields: [String] = [],
        type: String? = "application/json"
    ) {
        self.example = example
        self.status = status
        self.meaning = meaning
        self.fields = fields
        self.type = status >= 400 && type != nil ? "application/problem+json" : type
    }
}

/// What is known when the answer of a service goes out over HTTP.
public struct AnswerContext {
    /// What was asked.
    public var request: ServiceMessage
    /// The node answered without asking another one.
    public var isAlone: Bool
    /// The member that leads.
    public var leader: NodeID?
    /// The members that this node can reach, and itself, ascending.
    public let live: [NodeID]
    /// The fingerprint of the answer, for a client who wants to wait for another one; 0 unless its edge
    /// has an `indexedQuery`.
    public let index: UInt64

    /// Makes a context.
    public init(
        request: ServiceMessage, isAlone: Bool, leader: NodeID?, live: [NodeID], index: UInt64
    ) {
        self.request = request
        self.isAlone = isAlone
        self.leader = leader
        self.live = live
        self.index = index
    }
}

/// The routes of all services.
public enum ServiceRoutes {
    /// A route and the service that it leads to.
    public typealias Element = (route: HTTPRoute, edge: any ServiceEdge.Type)

    /// All of them, in the order of the services.
    public static let all: [Element] = serviceEdges.flatMap { edge in edge.routes.map { ($0, edge) }
    }

    /// By the first segment of their paths. A route for HEAD comes before one that reads.
    private static let table: [String: [Element]] = Dictionary(grouping: all) { $0.route.start }
        .mapValues { $0.sorted { $0.route.method == .head && $1.route.method != .head } }

    /// The routes that may lead to a target.
    static func near(_ target: HTTPTarget) -> [Element] {
        target.segments.first.flatMap { table[$0] } ?? []
    }

    /// What a request asks of a service; if nothing, the methods that its path takes. An operation of a batch
    /// may say more about itself beside its path and body.
    public static func ask(
        _ request: HTTPRequest, _ target: HTTPTarget, _ reader: JSONReader,
        _ operation: [SaidName] = []
    ) throws(HTTPProblem) -> (asked: ServiceRequest?, allowed: [HTTPMethod]) {
        let routes = near(target)
        for (route, edge) in routes where route.method.answers(request.method) {
            guard let key = route.key(in: target.segments) else { continue }
            // What earlier versions stored under an invalid name can be removed.
            guard route.method == .delete || !TextRules.hasASCIIControl(key),
                key.utf8.count <= route.longestName
            else {
                throw .invalid("name", "A name has 1 to 255 bytes and no control characters.")
            }
            var asked = RouteRequest(
                request: request, target: target, key: key, reader: reader, names: IgnoredNames())
            try asked.read(operation, of: route)
            let message = try route.request(asked)
            if message.isQuery { try asked.checkWatch() }
            return (try ServiceRequest(message, edge, asked), [])
        }
        return (
            nil, routes.map(\.route).filter { $0.key(in: target.segments) != nil }.map(\.method)
        )
    }

    /// What to do about a path that leads nowhere, if a name with slashes is the reason; else nil.
    public static func advice(_ method: HTTPMethod, _ target: HTTPTarget) -> String? {
        let routes = near(target).map(\.route).filter { $0.method.answers(method) }
        // That with the most words of its own fits best: `/queue/{name}/ack` before `/queue/{name}`.
        let paths = routes.sorted { $0.path.utf8.count > $1.path.utf8.count }
        guard let path = paths.lazy.compactMap({ $0.path(ofNameIn: target.segments) }).first else {
            return nil
        }
        return "A slash in a name is written %2F: \(method.name) \(path)."
    }
}

extension HTTPMethod {
    /// Who reads may leave out the body.
    public func answers(_ asked: HTTPMethod) -> Bool {
        self == asked || self == .get && asked == .head
    }
}
