// The errors of requests about rooms, and their explanations.
extension RequestError {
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
