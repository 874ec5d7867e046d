import LiveCodecs
import Protocols

/// The routes of all services.
public enum ServiceRoutes {
    /// A route and the edge of its service.
    public typealias Element = (route: HTTPRoute, edge: any ServiceEdge.Type)

    /// In the order of `serviceEdges`.
    public static let all: [Element] = serviceEdges.flatMap { edge in edge.routes.map { ($0, edge) }
    }

    /// The routes by the first byte of their first segment. HEAD routes come first, because GET
    /// routes also match HEAD.
    private static let table: [[Element]] = (0...UInt8.max).map { byte in
        all.filter { $0.route.segments[0].utf8.first == byte }
            .sorted { $0.route.method == .head && $1.route.method != .head }
    }

    /// The routes that may match the target.
    @inline(__always)
    private static func candidates(_ target: HTTPTarget) -> [Element] {
        table[Int(target.segments.first?.utf8.first ?? 0)]
    }

    /// Finds the service request for an HTTP request; nil if no route matches. `members` are those
    /// of an operation in a batch or bulk.
    static func match(
        _ request: HTTPRequest, _ target: HTTPTarget, into read: RouteRequest,
        members: OperationMembers = OperationMembers()
    ) throws(HTTPProblem) -> ServiceRequest? {
        let routes = candidates(target)
        for index in routes.indices where routes[index].route.method.serves(request.method) {
            let (route, edge) = routes[index]
            guard route.matches(target.segments), let handler = route.handler else { continue }
            try read.read(request, target, to: route, members: members)
            if edge.service == Bulk.service { return try BulkEdge.request(read) }
            return try ServiceRequest(try handler(read), edge, read)
        }
        return nil
    }

    /// The same for a request that no node has received.
    public static func match(
        _ request: HTTPRequest, _ target: HTTPTarget, _ reader: JSONReader
    ) throws(HTTPProblem) -> ServiceRequest? {
        try match(request, target, into: RouteRequest(reader))
    }

    /// The rule that the libraries follow for a request; nil if no route matches.
    public static func retryRule(of request: HTTPRequest) -> RetryRule? {
        guard let target = try? HTTPTarget(sent: request.target) else { return nil }
        return candidates(target).first {
            $0.route.method.serves(request.method) && $0.route.matches(target.segments)
        }?.route.retry
    }

    /// The methods that a path allows.
    static func methods(at target: HTTPTarget) -> [HTTPMethod] {
        candidates(target).map(\.route).filter { $0.matches(target.segments) }.map(\.method)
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
