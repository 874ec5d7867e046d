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

    /// The explanation for a request that needs no membership, or for a join.
    public var roomExplanation: StaticString {
        switch self {
        case .unauthorized:
            "The room is private and does not list the user"
        case .invalidState:
            "This room does not support the request"
        case .invalidContent:
            """
            The content must have 1 to 5,000 characters, not all of them white space, and no \
            control characters but tabs and line ends; data has at most 4 KiB and 24 levels
            """
        case .alreadyAcknowledged:
            "The client_message_id was already used for another message; use a new one"
        case .outcomeUnknown:
            "The outcome is not known; read the room before you repeat the request"
        default: explanation
        }
    }

    /// The explanation for a command in a room; `action` is nil for a read.
    package func explanation(of action: RoomCommand.Action?) -> String {
        guard self == .unauthorized else { return "\(roomExplanation)" }
        return switch action {
        case .edit?, .deleteMessage?: "Changing the message of another user needs a moderator"
        case .deleteRoom?: "\(explanation)"
        case .create?: "Only a moderator may create a private room"
        case .addUser?, .removeUser?, .setRole?: "Only a moderator may change the users of a room"
        case .update?: "Only a moderator may change the description or the data of a room"
        case .setClosed?: "Only a moderator may close or reopen a room"
        case .restrict?: "Only a moderator may mute or ban a user, or lift that"
        case .subscribe?, .unsubscribe?: "Only the user or a moderator may change a subscription"
        case .publish?, .markRead?, nil: "\(roomExplanation)"
        }
    }

    /// The explanation for a message or a signal that a room has refused; nil for other errors.
    package var explanationOfPost: String? {
        switch self {
        case .unauthorized: "The room is private, and the user is not on its list or may only read"
        case .invalidState: "The room is closed, or another cluster hosts it"
        default: nil
        }
    }

    public init(_ failure: RoomFailure) {
        self =
            switch failure {
            case .invalidRequest: .invalidRequest
            case .roomNotFound: .roomNotFound
            case .messageNotFound: .messageNotFound
            case .nameTaken: .nameTaken
            case .unauthorized: .unauthorized
            case .banned: .banned
            case .muted: .muted
            case .invalidState: .invalidState
            case .messageIDReused: .alreadyAcknowledged
            }
    }

    /// The explanation, naming the unreachable cluster if there is one.
    public func explanation(away: ClusterName?) -> String {
        guard let away else { return "\(explanation)" }
        return "\(away) is unreachable; nothing was done, try again later"
    }
}
