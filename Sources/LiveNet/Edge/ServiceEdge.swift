/// The edges of all services. If you add a service, add its edge here.
public let serviceEdges: [any ServiceEdge.Type] = [
    RegisterEdge.self, LockEdge.self, QueueEdge.self, CacheEdge.self, BatchEdge.self,
    ImageEdge.self, MemberEdge.self, RevocationEdge.self,
]

/// How clients reach one service: over HTTP as a resource, and over WebSocket by messages of its own
/// types.
public protocol ServiceEdge: Sendable {
    /// The service's number.
    static var service: UInt8 { get }

    /// The name of its messages over WebSocket, such as `lock`.
    static var name: String { get }

    // MARK: HTTP

    /// The HTTP requests that the service answers.
    static var routes: [HTTPRoute] { get }
    /// The answer of the service as an HTTP response.
    static func response(_ answer: ServiceMessage, in context: AnswerContext) -> HTTPResponse
    /// The query whose fingerprint the response to this answer of a query shows; nil if it shows none.
    static func indexedQuery(of answer: ServiceMessage) -> ServiceMessage?
    /// The HTTP request that asks for this; nil if no route takes it.
    static func httpRequest(for message: ServiceMessage) -> HTTPRequest?

    // MARK: WebSocket: the usual forms are in ServiceEdge+Binary.swift

    /// Reads a request of this type; nil if the type belongs to another service.
    static func request(
        _ type: String, _ fields: ChatJSON.Fields
    ) throws(ChatJSON.Refusal) -> ClientRequest?
    /// Appends the answer as a message without its two closing brackets. So do the next two functions.
    static func encode(answer: ServiceMessage, into out: inout [UInt8])
    /// Appends a message that says why nothing was done; `key` is nil if the request had none.
    static func encode(
        failure text: String, _ error: RequestError, _ key: String?, into out: inout [UInt8])
    /// Appends a request, for clients.
    static func encode(request: ServiceMessage, into out: inout [UInt8])
    /// Reads a node's message of this type, for clients; nil if the type belongs to another service.
    static func message(_ type: String, _ reader: JSONReader) throws(ChatJSON.Unreadable)
        -> ServerMessage?
}

extension ServiceEdge {
    /// Our own clients do not use the service over HTTP.
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? { nil }
    /// Responses show no index.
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

/// The edge of a service that is in the list.
func edge(of service: UInt8) -> any ServiceEdge.Type {
    guard let edge = edgesByNumber[Int(service)] else {
        preconditionFailure("service \(service) has no edge")
    }
    return edge
}

extension HTTPProblem {
    /// The response.
    public var response: HTTPResponse { response { _ in } }

    /// The challenge if the problem is about the token (RFC 6750, 3). Other 403s, such as for a foreign
    /// page, have none.
    private var challenge: String? {
        let scheme = #"Bearer realm="parley""#
        if status.code == 401 { return lacksToken ? scheme : scheme + #", error="invalid_token""# }
        guard status.code == 403, title == "\(RequestError.forbidden.code)" else { return nil }
        return scheme + #", error="insufficient_scope""#
    }

    /// The response, with further fields that help the caller.
    func response(_ more: (inout JSONWriter) -> Void) -> HTTPResponse {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("type", "about:blank")
        writer.field("title", title)
        writer.field("status", Int64(status.code))
        writer.field("detail", detail)
        more(&writer)
        writer.endObject()
        var response = HTTPResponse(
            status, fields: ["Content-Type": "application/problem+json"], body: writer.bytes)
        if let challenge { response.fields.append("WWW-Authenticate", challenge) }
        if status == .serviceUnavailable || status.code == 429 {
            response.fields.append("Retry-After", "1")
        }
        return response
    }
}

extension HTTPRequest {
    /// The response to a body that cannot be read, for example because it is compressed; nil if it can be read.
    public var codingProblem: HTTPResponse? {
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

extension JSONWriter {
    /// Writes a key and a number of seconds, null if there is none.
    mutating func field(_ name: StaticString, seconds: Interval?) {
        key(name)
        if let seconds { raw(Array(secondsText(seconds).utf8)) } else { null() }
    }
}

extension HTTPResponse {
    /// Makes a response with one JSON object.
    public static func json(_ body: (inout JSONWriter) -> Void) -> HTTPResponse {
        var writer = JSONWriter()
        writer.beginObject()
        body(&writer)
        writer.endObject()
        return HTTPResponse(.ok, fields: jsonFields, body: writer.bytes)
    }

    private static let jsonFields: HTTPFields = [
        "Content-Type": "application/json", "Cache-Control": "no-store",
    ]

    /// The same response with the version as its entity tag. Version 0 means that there is no value, and gets no tag.
    consuming func tagged(_ version: UInt64) -> HTTPResponse {
        if version > 0 { fields.append("ETag", "\"\(version)\"") }
        return self
    }
}
