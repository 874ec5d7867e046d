/// The routes of all services.
public enum ServiceRoutes {
    /// A route and the edge of its service.
    public typealias Element = (route: HTTPRoute, edge: any ServiceEdge.Type)

    /// In the order of `serviceEdges`.
    public static let all: [Element] = serviceEdges.flatMap { edge in edge.routes.map { ($0, edge) }
    }

    /// The routes by first path segment. HEAD routes come first, because GET routes also match
    /// HEAD.
    private static let table: [String: [Element]] = Dictionary(grouping: all) {
        $0.route.firstSegment
    }
    .mapValues { $0.sorted { $0.route.method == .head && $1.route.method != .head } }

    /// The routes that share the target's first segment.
    static func candidates(_ target: HTTPTarget) -> [Element] {
        target.segments.first.flatMap { table[$0] } ?? []
    }

    /// Finds the service request for an HTTP request. If no route matches, returns the methods that
    /// the path allows. `members` are those of an operation in a batch or bulk.
    static func match(
        _ request: HTTPRequest, _ target: HTTPTarget, in context: RouteRequest.Context,
        members: [RequestParameter] = []
    ) throws(HTTPProblem) -> (request: ServiceRequest?, allowed: [HTTPMethod]) {
        let routes = candidates(target)
        for (route, edge) in routes where route.method.serves(request.method) {
            guard route.matches(target.segments), let handler = route.handler else { continue }
            let read = try RouteRequest(request, target, to: route, in: context, members: members)
            if edge.service == Bulk.service { return (try BulkEdge.request(read), []) }
            return (try ServiceRequest(try handler(read), edge, read), [])
        }
        return (nil, routes.map(\.route).filter { $0.matches(target.segments) }.map(\.method))
    }

    /// The same for a request that no node has received.
    public static func match(
        _ request: HTTPRequest, _ target: HTTPTarget, _ reader: JSONReader
    ) throws(HTTPProblem) -> (request: ServiceRequest?, allowed: [HTTPMethod]) {
        try match(request, target, in: RouteRequest.Context(reader))
    }

    /// A hint for an unmatched path, if the likely cause is a name with unescaped slashes;
    /// otherwise nil.
    public static func hint(_ method: HTTPMethod, _ target: HTTPTarget) -> String? {
        let routes = candidates(target).map(\.route).filter { $0.method.serves(method) }
        // Try the most specific route first: `/queue/{name}/ack` before `/queue/{name}`.
        let paths = routes.sorted { $0.path.utf8.count > $1.path.utf8.count }
        guard let path = paths.lazy.compactMap({ $0.path(ofNameIn: target.segments) }).first else {
            return nil
        }
        return "A slash in a name is written %2F: \(method.name) \(path)."
    }
}

extension HTTPMethod {
    /// True if a route with this method serves `method`. GET routes also serve HEAD.
    public func serves(_ method: HTTPMethod) -> Bool {
        self == method || self == .get && method == .head
    }
}
