import LiveCodecs
import Protocols

/// The edges of all services. If you add a service, add its edge here.
public let serviceEdges: [any ServiceEdge.Type] = [
    RegisterEdge.self, LockEdge.self, QueueEdge.self, CacheEdge.self, BatchEdge.self,
    BulkEdge.self, ImageEdge.self, MemberEdge.self, RevocationEdge.self, ChatEdge.self,
]

/// Translates between one service and its clients, over HTTP and WebSocket.
public protocol ServiceEdge: Sendable {
    static var service: UInt8 { get }

    /// The name of its messages over WebSocket, such as `lock`.
    static var name: String { get }

    // MARK: HTTP

    static var routes: [HTTPRoute] { get }
    /// Encodes the service's answer as an HTTP response.
    static func response(_ answer: ServiceMessage, in context: ResponseContext) -> HTTPResponse
    /// For the answer to a query: the query whose fingerprint is the response's `index`; nil if the
    /// response has no index.
    static func indexedQuery(of answer: ServiceMessage) -> ServiceMessage?
    /// Encodes a command or query as an HTTP request, for clients; nil if it has no route.
    static func httpRequest(for message: ServiceMessage) -> HTTPRequest?

    // MARK: WebSocket (default implementations are in ServiceEdge+Binary.swift)

    static var messageTypes: [MessageType] { get }
    /// Appends the answer as a message without its two closing braces, as do the next two
    /// functions.
    static func encode(answer: ServiceMessage, into out: inout [UInt8])
    /// Appends an error message; `key` is nil if the request had none.
    static func encode(
        failure text: String, _ error: RequestError, _ key: String?, into out: inout [UInt8])
    /// Appends a request, for clients.
    static func encode(request: ServiceMessage, into out: inout [UInt8])
    /// Decodes a node's message, for clients; nil if the type belongs to another service.
    static func message(_ type: String, _ reader: JSONReader) throws(ChatJSON.DecodeError)
        -> ServerMessage?
}

/// What an edge needs, besides a service's answer, to build the HTTP response.
public struct ResponseContext {
    /// The command or query that was answered.
    public var request: ServiceMessage
    /// True if the node answered from a local read, without contacting another node.
    public var isLocalRead: Bool
    public var leader: NodeID?
    /// The reachable nodes, including this one, in ascending order.
    public let live: [NodeID]
    /// The fingerprint of the answer, which a client can send back to wait for a change; 0 unless
    /// the edge has an `indexedQuery`.
    public var index: UInt64
    /// For a bulk: the `index` of each answer in `ServiceMessage.indexedQueries`.
    public var indexes: [UInt64] = []
    /// The causes of errors that the node has found, by position in a bulk; 0 for other requests.
    public var causes: [Int: FailureCause] = [:]
    /// The body must be JSON, because it is part of a bulk, or the client accepts nothing else.
    public var needsJSON = false
    /// Counts a refusal that admission has not seen.
    public var onRefusal: (Limit) -> Void = { _ in }
    /// An array that the response's body may overwrite.
    public var takeBuffer: () -> [UInt8] = { [] }

    public init(
        request: ServiceMessage, isLocalRead: Bool, leader: NodeID?, live: [NodeID], index: UInt64
    ) {
        self.request = request
        self.isLocalRead = isLocalRead
        self.leader = leader
        self.live = live
        self.index = index
    }

    /// The response to an answer that reports a lack of capacity.
    func refuse(_ limit: Limit) -> HTTPResponse {
        onRefusal(limit)
        return HTTPProblem(limit: limit).response
    }
}

extension ServiceEdge {
    /// By default, Parley's own clients do not use the service over HTTP.
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? { nil }
    /// By default, responses have no index.
    public static func indexedQuery(of answer: ServiceMessage) -> ServiceMessage? { nil }
}

extension ServiceMessage {
    /// The query whose fingerprint is the `index` in the response to this answer; nil if that has none.
    public var indexedQuery: ServiceMessage? {
        isQuery ? edge(of: service).indexedQuery(of: self) : nil
    }
}

private let edgesByNumber = (0...UInt8.max).map { number in
    serviceEdges.first { $0.service == number }
}

/// The edge of a service, which must be in `serviceEdges`.
func edge(of service: UInt8) -> any ServiceEdge.Type {
    guard let edge = edgesByNumber[Int(service)] else {
        preconditionFailure("service \(service) has no edge")
    }
    return edge
}

extension HTTPRequest {
    /// The 415 response to a body with a content coding, such as gzip; nil if it has none.
    public var codingProblem: HTTPResponse? {
        guard fields.contains("content-encoding") else { return nil }
        let codings = fields.tokens(of: "content-encoding").filter { $0 != "identity" }
        guard !codings.isEmpty, ![.get, .head, .options].contains(method) else { return nil }
        var response = HTTPProblem(
            .unsupportedMediaType, "Encoded body",
            "Content-Encoding: \(codings.joined(separator: ", ")) is not understood. Send the body as "
                + "it is."
        ).response
        response.fields.append("Accept-Encoding", "identity")
        return response
    }
}

extension HTTPFields {
    static let json: HTTPFields = ["Content-Type": "application/json", "Cache-Control": "no-store"]
}

extension HTTPResponse {
    /// A 200 response whose body is one JSON object.
    public static func json(_ body: (inout JSONWriter) -> Void) -> HTTPResponse {
        HTTPResponse(.ok, fields: .json, body: JSONWriter.object(body))
    }

    /// The same response with the version as its entity tag. Version 0 means that there is no value, and gets no tag.
    consuming func tagged(_ version: UInt64) -> HTTPResponse {
        if version > 0 { fields.append("ETag", "\"\(version)\"") }
        return self
    }
}
