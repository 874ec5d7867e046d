/// What to do for an HTTP request. It is determined once, when the request is routed.
public enum HTTPAction: Equatable, Sendable {
    /// Send this response.
    indirect case respond(HTTPResponse)
    /// Refuse the request.
    indirect case refuse(HTTPProblem)
    /// Send a command or query to a service.
    case service(ServiceRequest)
    /// Query the node, which returns the next action.
    indirect case queryNode(HTTPLocalQuery)
    /// Create an image and upload the request body as its first bytes.
    indirect case createImage(ServiceRequest, hasChecksum: Bool)
    /// Upload the request body as the bytes of an image at `offset`.
    indirect case upload(id: String, offset: UInt64, hasChecksum: Bool)
    /// Send an image or a range of it, if the conditions hold.
    indirect case download(
        id: String, range: String?, ifNoneMatch: String?, ifMatch: String? = nil,
        ifRange: String? = nil)
    /// Send a backup of the whole state.
    case backup
    /// Execute the calls of an XML-RPC request.
    indirect case call(RPCRequest)

    var job: JobLease? {
        switch self {
        case .service(let request), .createImage(let request, _): request.job
        default: nil
        }
    }
}

/// A query that a node answers locally, without contacting another member.
public enum HTTPLocalQuery: Equatable, Sendable {
    /// A service query that may be answered from the local state, however stale.
    case staleRead(ServiceRequest)
    /// A request about the node itself, such as its health.
    case status(HTTPRequest, path: [String])
    /// Whether the caller can have a backup now.
    case backup
}

/// The category of a request, which determines the header fields of its responses.
public enum HTTPSubject: UInt8, Equatable, Sendable {
    /// No additional fields.
    case other
    /// Responses state the tus version and allow cross-origin reads.
    case images
    /// Like `images`, for a tus client that queries its offset. It must not mistake a temporary
    /// failure for the end of its upload.
    case upload
    /// Responses allow the requesting web page to read them.
    case page
}

/// An HTTP request to a service, with everything that its response depends on.
public struct ServiceRequest: Equatable, Sendable {
    private struct Fields: Equatable, Sendable {
        var message: ServiceMessage
        let service: UInt8
        let waits: Bool
        var needsJSON = false
        var extras: Box<Extras>?
    }

    /// What most requests do without.
    private struct Extras: Equatable, Sendable {
        var keyedCommand: ServiceMessage?
        var nodeRequest: ClientRequest?
        var knownTag: String?
        var requiredTag: String?
        var unknownParameters: [String] = []
        var operations: [Result<ServiceRequest, HTTPProblem>] = []
        var job: JobLease?
    }

    private var fields: Box<Fields>
    private var extras: Box<Extras>? { fields.value.extras }
    /// If true, the node gets just `message`, and the client just its answer.
    package var isPlain: Bool { !extras.isSome }

    /// The command or query.
    public var message: ServiceMessage { fields.value.message }
    /// The number of the service whose edge encodes the response.
    public var service: UInt8 { fields.value.service }
    /// The command itself, if `message` is a batch only for the sake of an idempotency key.
    public var keyedCommand: ServiceMessage? { extras?.value.keyedCommand }
    /// The request for the node; nil if a stale local read is enough.
    public var nodeRequest: ClientRequest? {
        if let extras { extras.value.nodeRequest } else { .service(message, request: nil) }
    }
    package var isStaleRead: Bool { extras?.value.nodeRequest.isSome == false }
    /// The client may have asked to wait, so the response time does not measure the node's latency.
    public var waits: Bool { fields.value.waits }
    /// The entity tag that the client has. A response with the same tag is not sent again.
    public var knownTag: String? { extras?.value.knownTag }
    /// The `If-Match` of a read.
    public var requiredTag: String? { extras?.value.requiredTag }
    /// Unknown parameter names.
    public var unknownParameters: [String] { extras?.value.unknownParameters ?? [] }
    /// The operations of a bulk, or why they are invalid; empty for other requests.
    public var operations: [Result<ServiceRequest, HTTPProblem>] { extras?.value.operations ?? [] }
    /// The client accepts only JSON, even for a value of bytes.
    public var needsJSON: Bool {
        get { fields.value.needsJSON }
        set { fields.value.needsJSON = newValue }
    }
    /// The job whose handler makes the request.
    public var job: JobLease? {
        get { extras?.value.job }
        set {
            if isPlain { fields.value.extras = Box(Extras(nodeRequest: nodeRequest)) }
            fields.value.extras?.value.job = newValue
        }
    }

    /// Makes a command part of a call.
    public mutating func join(_ call: Call) {
        fields.value.message.call = call
        let request = ClientRequest.service(message, request: nil)
        fields.value.extras?.value.nodeRequest = request
    }

    package init(
        plain message: consuming ServiceMessage, service: UInt8, waits: Bool, ignored: [String] = []
    ) {
        fields = Box(Fields(message: message, service: service, waits: waits))
        if ignored.isEmpty { return }
        fields.value.extras = Box(Extras(nodeRequest: nodeRequest, unknownParameters: ignored))
    }

    public init(
        _ message: ServiceMessage, service: UInt8, keyedCommand: ServiceMessage? = nil,
        nodeRequest: ClientRequest?, waits: Bool = false, knownTag: String? = nil,
        requiredTag: String? = nil,
        unknownParameters: [String] = []
    ) {
        self.init(plain: message, service: service, waits: waits)
        fields.value.extras = Box(
            Extras(
                keyedCommand: keyedCommand, nodeRequest: nodeRequest,
                knownTag: knownTag, requiredTag: requiredTag, unknownParameters: unknownParameters))
    }

    /// A bulk of these operations.
    public init(operations: [Result<ServiceRequest, HTTPProblem>]) {
        let items = operations.map { operation -> Bulk.Item in
            guard case .success(let request) = operation else { return .refused(.invalidRequest) }
            return .message(request.message)
        }
        let message = ServiceMessage(Bulk(items))
        self.init(message, service: Bulk.service, nodeRequest: .service(message, request: nil))
        fields.value.extras?.value.operations = operations
    }
}

/// The operations of a conversation that need a library or the node's state. Within one step, equal
/// arguments must give equal results.
public protocol ConversationCodec: WebSocketCodec {
    /// Routes a request, and determines what its token allows.
    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?)
    var requiresTokens: Bool { get }
    /// Which of the connection's requests the node serves.
    var filter: ClientFilter { get }
    /// Encodes a service's answer.
    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse
    /// Encodes an error.
    func response(_ problem: HTTPProblem) -> HTTPResponse
    /// The current time plus `interval`, as an HTTP date (RFC 9110, 5.6.7).
    func date(in interval: Interval) -> String
    /// The `Date` field for the current time.
    var dateField: HTTPFields { get }
    /// An empty array, whose storage is used for the next `write` of a short response.
    func takeBuffer() -> [UInt8]
    /// May take the storage of a body that has been written.
    func recycle(body: inout [UInt8])
    /// The header fields common to all responses for a subject.
    func fields(about subject: HTTPSubject) -> HTTPFields
    var backup: BackupWriter { get }
    /// False while there is no leader, when every call would time out.
    var hasLeader: Bool { get }
    /// False while the node is building as many room lists for other clusters as its memory allows.
    var mayListRooms: Bool { get }
    /// Why the body of a request with this head is not accepted; nil if it is.
    func refusal(ofHead head: HTTPRequest) -> HTTPProblem?
    /// True if the request's token cannot be verified yet. The driver delivers `resume` when it
    /// can.
    func defers(_ request: HTTPRequest) -> Bool
    /// The subject of a request that is refused before it is complete.
    func subject(ofHead head: HTTPRequest) -> HTTPSubject
    /// The `Cache-Control` of downloads; nil if they have no lifetime.
    var imageCaching: String? { get }
    /// When the node last came back from a long pause; nil if it has had none.
    var lastPauseEnd: Instant? { get }
    /// True if the client has closed its end, even if bytes before that are still unread. This
    /// takes a system call.
    var hasClientHungUp: Bool { get }
}

extension ConversationCodec {
    public var dateField: HTTPFields { ["Date": date(in: .zero)] }
    public var filter: ClientFilter { .unrestricted }
    public func takeBuffer() -> [UInt8] { [] }
    public func recycle(body: inout [UInt8]) {}
    public func refusal(ofHead head: HTTPRequest) -> HTTPProblem? { nil }
    public func defers(_ request: HTTPRequest) -> Bool { false }
    public func subject(ofHead head: HTTPRequest) -> HTTPSubject { .other }
    public var imageCaching: String? { nil }
    public var lastPauseEnd: Instant? { nil }
    public var hasClientHungUp: Bool { false }
}

extension ServiceRequest {
    /// The message without the batch that carries its idempotency key.
    package var command: ServiceMessage { keyedCommand ?? message }
}
