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
        case .chat(.newMessage(_, let message)), .chat(.messageChanged(_, let message)):
            160 + message.payloadBytes
        case .chat(.history(_, let page)): page.messages.reduce(200) { $0 + 200 + $1.payloadBytes }
        case .chat(.signal(let signal)): 140 + (signal.data?.count ?? 0)
        case .chat(.roomNotice(_, .changed(let description, let data, _, _))):
            140 + description.utf8.count + (data?.count ?? 0)
        case .chat(.inboxChanged(let notice)):
            notice.rooms.reduce(100 + 40 * notice.removed.count) { $0 + $1.byteCount / 2 }
        case .chat(.roomsList(let rooms)), .chat(.roomsPage(let rooms, _)),
            .chat(.globalRoomsList(let rooms, _)):
            rooms.reduce(60) { $0 + 160 + ($1.details?.data?.count ?? 0) }
        case .chat(.joined(let reply)), .chat(.watching(let reply)): 200 + reply.members.count * 12
        case .answered(let answer): 80 + answer.body.count
        default: 140
        }
    }
}

/// Why a request failed, in terms a client can act on.
public enum RequestError: UInt8, Error, CaseIterable, WireCase {
    /// A field is missing or out of bounds, or a name contains forbidden characters.
    case invalidRequest
    /// The content is empty, blank, over 5,000 characters, or has control characters.
    case invalidContent
    case roomNotFound
    case nameTaken
    /// The connection has not joined the room.
    case notMember
    /// No leader could be reached in time; nothing was done.
    case unavailable
    /// The request may or may not have been done; safe to retry with the same idempotency key.
    case outcomeUnknown
    /// The node has too many pending requests; nothing was done.
    case overloaded
    /// The replicated state has reached its budget; nothing was done.
    case stateFull
    /// The session has expired; it is unknown whether the request was executed.
    case sessionExpired
    /// The sequence number was already used for another request.
    case alreadyAcknowledged
    /// The rate limit is exceeded; nothing was done.
    case rateLimited
    /// The cluster has reached its room limit; nothing was done.
    case roomLimit
    /// The room has reached its member limit; nothing was done.
    case roomFull
    /// The acting user may not do this, such as delete another's room or join a private one.
    case unauthorized
    /// The room cannot be deleted now: it is being deleted, or another cluster hosts it.
    case invalidState
    /// A cluster that has members in the room voted against its deletion.
    case deletionFailed
    /// Too few of the remaining members are reachable; nothing was done.
    case majorityAtRisk
    /// The client has presented no valid token.
    case unauthenticated
    /// The client's token does not allow this.
    case forbidden
    /// The history has no such message, or it was deleted and cannot be edited.
    case messageNotFound
    /// A moderator has banned the acting user from the room.
    case banned
    /// A moderator has muted the acting user in the room.
    case muted
    /// The request writes for another user, all of whose tokens are revoked.
    case userRevoked
}

extension RequestError {
    /// Maps a refusal by the replicated state to a client error.
    public init(_ refusal: Refusal) {
        self =
            switch refusal {
            case .roomNotFound: .roomNotFound
            case .nameTaken: .nameTaken
            case .notMember: .notMember
            case .sessionExpired: .sessionExpired
            case .alreadyAcknowledged: .outcomeUnknown
            case .foreignIncarnation: .unavailable
            case .malformed: .invalidRequest
            case .unauthorized: .unauthorized
            case .banned: .banned
            case .muted: .muted
            case .invalidState: .invalidState
            case .hostUnavailable, .superseded: .unavailable
            }
    }
}

extension ServerMessage {
    /// The error that this message reports, if any.
    package var reportedError: RequestError? {
        switch self {
        case .serviceFailed(_, _, let error), .failed(let error), .images(.failed(let error, _)),
            .chat(.createFailed(let error, _)), .chat(.joinFailed(_, let error, _)),
            .chat(.leaveFailed(_, let error)), .chat(.messageFailed(_, _, let error, _)),
            .chat(.deletionFailed(_, _, let error, _)), .chat(.requestFailed(_, let error)):
            error
        default: nil
        }
    }
}
