// Error codes and messages, shared by all client protocols.
extension RequestError {
    public var code: StaticString {
        switch self {
        case .invalidRequest: "INVALID_REQUEST"
        case .invalidContent: "INVALID_CONTENT"
        case .roomNotFound: "ROOM_NOT_FOUND"
        case .nameTaken: "NAME_TAKEN"
        case .notMember: "NOT_MEMBER"
        case .unavailable: "UNAVAILABLE"
        case .outcomeUnknown: "OUTCOME_UNKNOWN"
        case .overloaded: "OVERLOADED"
        case .stateFull: "STATE_FULL"
        case .sessionExpired: "SESSION_EXPIRED"
        case .alreadyAcknowledged: "ALREADY_ACKNOWLEDGED"
        case .rateLimited: "RATE_LIMITED"
        case .roomLimit: "ROOM_LIMIT"
        case .roomFull: "ROOM_FULL"
        case .unauthorized: "UNAUTHORIZED"
        case .invalidState: "INVALID_STATE"
        case .deletionFailed: "DELETION_FAILED"
        case .majorityAtRisk: "MAJORITY_AT_RISK"
        case .unauthenticated: "UNAUTHENTICATED"
        case .forbidden, .banned, .muted, .userRevoked: "UNAUTHORIZED"
        case .messageNotFound: "MESSAGE_NOT_FOUND"
        }
    }

    /// The error and its remedy, in one sentence.
    public var explanation: StaticString {
        switch self {
        case .invalidRequest:
            "A field of the request is invalid; correct the request"
        case .invalidContent:
            """
            The content must have 1 to 5,000 characters, not all of them white space, and no \
            control characters but tabs and line ends
            """
        case .roomNotFound:
            "Room not found; list the rooms and choose another"
        case .nameTaken:
            "A room with this name already exists; join it or choose another name"
        case .notMember:
            "You are not a member of this room on this connection; join it first"
        case .unavailable:
            "The cluster is temporarily unavailable; nothing was done, try again shortly"
        case .outcomeUnknown:
            "The outcome is not known; repeat the request with the same client_message_id"
        case .overloaded:
            "The node has too many pending requests; nothing was done, try again later"
        case .stateFull:
            "No storage is left for this caller; nothing was done, ask the operator"
        case .sessionExpired:
            "The session has expired; open a new one, and check the state before you retry"
        case .alreadyAcknowledged:
            "The request's number or client_message_id was already used for another request; use a new one"
        case .rateLimited:
            "The caller has asked for too much in a short time; nothing was done, try again in a second"
        case .roomLimit:
            "ROOM_LIMIT is reached; nothing was done, ask the operator"
        case .roomFull:  // `Limit.roomMembers.message`, which is no `StaticString`.
            "The room has as many members as MEMBER_LIMIT allows; nothing was done, watch it instead, or join after a member has left"
        case .unauthorized:
            "Only the creator of a room may delete it"
        case .invalidState:
            "The room cannot be deleted in its current state"
        case .deletionFailed:
            "A node that has members in the room voted against its deletion; the room stays"
        case .majorityAtRisk:
            "A majority of the remaining members is unreachable; nothing was done, start them first"
        case .unauthenticated:
            "This cluster requires a valid token; authenticate first"
        case .forbidden:
            "Your token does not allow this; nothing was done"
        case .messageNotFound:
            "The room's history has no such message"
        case .banned: "The user is banned from this room"
        case .muted: "The user is muted in this room"
        case .userRevoked: "The user was revoked, so nothing can be written in their name"
        }
    }
}
