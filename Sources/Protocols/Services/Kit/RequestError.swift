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

/// The `cause` field of an error: a moderator's or an operator's decision about the user.
public enum RefusalCause: String, Sendable {
    case banned
    case muted
    case revoked
}

extension RequestError {
    /// Distinguishes errors that share their code.
    public var cause: RefusalCause? {
        switch self {
        case .banned: .banned
        case .muted: .muted
        case .userRevoked: .revoked
        default: nil
        }
    }

    /// The error in a reply with these fields; nil for an unknown code.
    package static func decoded(code: String, cause: String?) -> RequestError? {
        let errors = allCases.filter { "\($0.code)" == code }
        return errors.first { $0.cause?.rawValue == cause } ?? errors.first
    }
}
