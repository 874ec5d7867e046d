/// What a client asks of a node.
///
/// A client has a connection: a WebSocket, an HTTP request, or a call of another cluster. All ask in this
/// way, and each request is answered once.
public enum ClientRequest: Wire {
    /// Open a session whose requests the client numbers itself.
    case openSession
    /// Ask something of a service. A command with a session and a number happens once however often
    /// it is asked for.
    case service(ServiceMessage, request: RequestNumbering?)
    /// Ask something of chat.
    case chat(ChatRequest)
    /// Ask something of a service, and have the answer when its fingerprint is not the known one any
    /// more, or after a while. A client waits for one change at a time.
    case watch(ServiceMessage, known: UInt64, wait: Interval)
    /// Send the pieces of an image, or read one.
    case images(ImageRequest)

    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .openSession: writer.write(kind: 1)
        case .service(let message, let request): writer.write(kind: 2, message, request)
        case .chat(let request): writer.write(kind: 3, request)
        case .watch(let query, let known, let wait): writer.write(kind: 4, query, known, wait)
        case .images(let request): writer.write(kind: 5, request)
        }
    }

    /// Reads a request.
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

/// How a request is numbered in its session, so that it happens once.
public struct RequestNumbering: Wire {
    /// The session.
    public var session: SessionID
    /// The request's number, from 1.
    public var sequence: UInt64
    /// The client has the answers to all requests numbered below this.
    public var acknowledgedBelow: UInt64

    /// Makes a numbering.
    public init(session: SessionID, sequence: UInt64, acknowledgedBelow: UInt64) {
        self.session = session
        self.sequence = sequence
        self.acknowledgedBelow = acknowledgedBelow
    }

    /// Writes the numbers.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: session, sequence, acknowledgedBelow)
    }

    /// Reads the numbers.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            session: try reader.read(), sequence: try reader.read(),
            acknowledgedBelow: try reader.read())
    }
}

extension ClientRequest {
    /// The answer that says why nothing was done.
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

/// What a node says to a client.
public enum ServerMessage: Writable {
    /// A session is open.
    case sessionOpened(SessionID)
    /// What a service answers.
    case answered(ServiceMessage)
    /// A service did not do what it was asked for, or the outcome is unknown.
    case serviceFailed(service: UInt8, key: String, RequestError)
    /// A session was not opened, or rooms were not listed.
    case failed(RequestError)
    /// What chat answers, and what happens in the client's rooms.
    case chat(ChatReply)
    /// What becomes of an image that the client sends or reads.
    case images(ImageReply)

    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .sessionOpened(let session): writer.write(kind: 1, session)
        case .answered(let answer): writer.write(kind: 2, answer)
        case .serviceFailed(let service, let key, let error):
            writer.write(kind: 3, UInt64(service), key, error)
        case .failed(let error): writer.write(kind: 4, error)
        case .chat(let reply): writer.write(kind: 5, reply)
        case .images(let reply): writer.write(kind: 6, reply)
        }
    }
}

extension ServerMessage {
    /// About how many bytes the message takes on the wire.
    public var estimatedSize: Int {
        switch self {
        case .chat(.newMessage(_, let message)): 160 + message.content.utf8.count
        case .chat(.roomsList(let rooms)), .chat(.roomsPage(let rooms, _)),
            .chat(.globalRoomsList(let rooms, _)):
            60 + rooms.count * 160
        case .chat(.joined(let reply)): 200 + reply.members.count * 12
        case .answered(let answer): 80 + answer.body.count
        default: 140
        }
    }
}

/// Why a request failed, in terms a client can act on.
public enum RequestError: UInt8, Error, CaseIterable, WireCase {
    /// A field is missing or out of bounds, or a name has characters that none may have.
    case invalidRequest
    /// The content is empty, blank, over 5,000 characters, or has control characters.
    case invalidContent
    /// No room has this id.
    case roomNotFound
    /// A room has this name already.
    case nameTaken
    /// The connection has not joined the room.
    case notMember
    /// No leader could be reached in time; nothing was done.
    case unavailable
    /// The request may or may not have been done; safe to retry with the same idempotency key.
    case outcomeUnknown
    /// The node has more unfinished requests than it takes; nothing was done.
    case overloaded
    /// The replicated state has reached its budget; nothing was done.
    case stateFull
    /// The session is over; whether the request was done is unknown.
    case sessionExpired
    /// The number was used for another request before.
    case alreadyAcknowledged
    /// The connection asks more often than it may; nothing was done.
    case rateLimited
    /// The cluster has as many rooms as it may have; nothing was done.
    case roomLimit
    /// The room has as many members as it may have; nothing was done.
    case roomFull
    /// Only the creator of a room may delete it.
    case unauthorized
    /// The room cannot be deleted now: it is being deleted, or another cluster hosts it.
    case invalidState
    /// A cluster that has members in the room voted against its deletion.
    case deletionFailed
    /// Too few of the members that would remain can be reached; nothing was done.
    case majorityAtRisk
    /// The client has shown no valid token.
    case unauthenticated
    /// The client's token does not allow this.
    case forbidden
}

extension RequestError {
    /// What a refusal of the replicated state means to a client.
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
            case .invalidState: .invalidState
            case .hostUnavailable, .superseded: .unavailable
            }
    }
}
