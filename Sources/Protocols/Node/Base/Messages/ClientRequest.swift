// Names services: chat and image transfers have cases of their own, so that they need no encoding.

/// A client's request to a node.
///
/// A client is a connection: a WebSocket, an HTTP request, or a call from another cluster. All of
/// them send these requests, and each request is answered once.
public enum ClientRequest: Wire {
    /// Open a session whose requests the client numbers itself.
    case openSession
    /// A command or query for a service. A command with a session and a sequence number is executed
    /// once, however often it is sent.
    case service(ServiceMessage, request: RequestNumbering?)
    case chat(ChatRequest)
    /// A long poll: a query that is answered when the fingerprint of its answer differs from
    /// `known`, or after `wait`. A client has at most one watch at a time.
    case watch(ServiceMessage, known: UInt64, wait: Interval)
    /// Uploads or downloads the content of an image.
    case images(ImageRequest)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .openSession: writer.write(kind: 1)
        case .service(let message, let request): writer.write(kind: 2, message, request)
        case .chat(let request): writer.write(kind: 3, request)
        case .watch(let query, let known, let wait): writer.write(kind: 4, query, known, wait)
        case .images(let request): writer.write(kind: 5, request)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .openSession
        case 2: self = .service(try reader.read(), request: try reader.read())
        case 3: self = .chat(try reader.read())
        case 4: self = .watch(try reader.read(), known: try reader.read(), wait: try reader.read())
        case 5: self = .images(try reader.read())
        default: throw .malformed
        }
    }
}

/// A request's position in its session, which makes it execute exactly once.
public struct RequestNumbering: Wire {
    public var session: SessionID
    /// Starts at 1.
    public var sequence: UInt64
    /// The client has the answers to all requests numbered below this.
    public var acknowledgedBelow: UInt64

    public init(session: SessionID, sequence: UInt64, acknowledgedBelow: UInt64) {
        self.session = session
        self.sequence = sequence
        self.acknowledgedBelow = acknowledgedBelow
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: session, sequence, acknowledgedBelow)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension ClientRequest {
    /// The reply that reports this error.
    package func failure(_ error: RequestError) -> ServerMessage {
        switch self {
        case .openSession: .failed(error)
        case .service(let message, _), .watch(let message, _, _):
            .serviceFailed(service: message.service, key: message.key, error)
        case .chat(let request): request.failure(error)
        case .images: .images(.failed(error))
        }
    }

    /// True for a part of an upload or a download.
    var isTransfer: Bool { if case .images = self { true } else { false } }

    /// Transfers and federated clusters limit their own rate.
    var hasOwnFlowControl: Bool {
        switch self {
        case .images, .chat(.call): true
        default: false
        }
    }
}

/// A message from a node to a client.
public enum ServerMessage: Writable {
    case sessionOpened(SessionID)
    /// A service's answer.
    case answered(ServiceMessage)
    /// A request to a service failed, or its outcome is unknown.
    case serviceFailed(service: UInt8, key: String, RequestError)
    /// Opening a session or listing rooms failed.
    case failed(RequestError)
    /// A chat reply, or an event in one of the client's rooms.
    case chat(ChatReply)
    /// The progress of an upload or download.
    case images(ImageReply)
    /// Nothing was done, because the request's `Call`, or one in its bulk, has no position or one
    /// that is too old. This is the current one.
    case positionRequired(UInt64)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .sessionOpened(let session): writer.write(kind: 1, session)
        case .answered(let answer): writer.write(kind: 2, answer)
        case .serviceFailed(let service, let key, let error):
            writer.write(kind: 3, UInt64(service), key, error)
        case .failed(let error): writer.write(kind: 4, error)
        case .chat(let reply): writer.write(kind: 5, reply)
        case .images(let reply): writer.write(kind: 6, reply)
        case .positionRequired(let position): writer.write(kind: 7, position)
        }
    }
}

extension ServerMessage {
    /// The approximate size on the wire, in bytes.
    public var estimatedSize: Int {
        switch self {
        case .chat(let reply): reply.estimatedSize
        case .answered(let answer): 80 + answer.body.count
        default: 140
        }
    }

    /// The error that this message reports, if any.
    package var reportedError: RequestError? {
        switch self {
        case .serviceFailed(_, _, let error), .failed(let error), .images(.failed(let error, _)):
            error
        case .chat(let reply): reply.reportedError
        default: nil
        }
    }
}
