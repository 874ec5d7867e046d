import Protocols

// The inputs, effects and notifications of the terminal's chat session, and their texts for users.

extension ChatSession {
    /// The input of `step`.
    public enum Input: Equatable, Sendable {
        /// Start by connecting to the first node.
        case connect
        /// The requested connection is open.
        case opened
        /// The connection attempt failed, or the open connection was closed.
        case ended(reason: String)
        /// `cause` is the node's explanation, if the message is a refusal.
        case received(ServerMessage, cause: FailureCause? = nil)
        /// The node sent a message that this client cannot decode.
        case unreadable(String)
        /// The token is missing or was rejected. Retrying would not help.
        case noAccess(reason: String)
        /// Enter the room with this name. If it does not exist and `creates` is set, create it.
        case enter(name: String, creates: Bool)
        /// Enter a room from a list.
        case join(RoomSummary)
        /// Leave the room, dropping unacknowledged lines.
        case leaveRoom
        /// Send a message of 1 to 5,000 characters.
        case sendLine(String)
        /// List the rooms.
        case list
        case delete(room: UniqueID)
        /// End of input: close once every line has been acknowledged and echoed back.
        case finish
        /// A timer fired. The payload is when the connection last received bytes, if there is one.
        case tick(lastReceivedAt: Instant?)
    }

    /// The output of `step`. Effects must be performed in order.
    public enum Effect: Equatable, Sendable {
        /// Connect to a node, discarding any previous connection.
        case connect(WebSocketURL)
        case send(ChatRequest)
        /// Close the connection gracefully; `ended` follows.
        case close
        /// Abort the connection; `ended` follows.
        case abandon(reason: String)
        case notify(Notification)
    }

    /// What a session reports to the user interface. A `reason` is in the node's own words.
    public enum Notification: Equatable, Sendable {
        case connected(WebSocketURL)
        /// The connection was lost or could not be opened. `next` is tried after `wait`.
        case lost(WebSocketURL, reason: String, next: WebSocketURL, wait: Interval)
        /// No node is usable, and the session has stopped.
        case gaveUp(reason: String)
        /// The session has ended normally.
        case finished
        /// The request failed temporarily and will be retried automatically.
        case waiting(RequestError, reason: String? = nil)
        /// The room cannot be entered, or no longer exists. The user is in no room.
        case refused(room: String, RequestError, reason: String? = nil)
        /// A request failed permanently.
        case failed(RequestError, reason: String? = nil)
        /// The requested list of rooms.
        case rooms([RoomSummary])
        /// The user is in the room. `isRejoin` is true if they had been in it before, as after a
        /// reconnect.
        case joined(JoinReply, node: WebSocketURL, isRejoin: Bool)
        /// These messages are no longer in the history, or never arrived.
        case missed(ClosedRange<UInt64>)
        /// A chat message. Messages are reported in order, once each.
        case message(ChatMessage)
        /// A message that was reported earlier has been edited or deleted.
        case messageChanged(ChatMessage)
        /// Another user joined the room.
        case memberJoined(String)
        case memberLeft(String, LeaveReason)
        /// The user is muted in the room, or no longer is.
        case muted(Bool, RestrictionDetails? = nil)
        /// The user has left the room and is in none.
        case left
        /// A room's deletion has started. `by` is the initiator, if that is another user.
        case deletionBegun(by: String?)
        /// The deletion that the user requested has succeeded.
        case deleted
        /// The deletion failed. `reason` has details, if any.
        case notDeleted(RequestError, reason: String?)
        /// The user's current room was deleted, so they are in none.
        case roomDeleted(String)
        /// A line was refused and will not be retried. With `outcomeUnknown`, an earlier attempt may
        /// still deliver it.
        case notSent(String, RequestError, reason: String? = nil)
        /// The node sent a message that this client cannot decode.
        case unreadable(String)
    }
}

extension ChatSession.Notification {
    /// The message for the user; empty for notifications that the interface renders itself.
    public var text: String {
        func explained(_ error: RequestError, _ reason: String?) -> String {
            reason ?? "\(error.explanation)"
        }
        return switch self {
        // The node's advice follows the semicolon, and the session is already following it.
        case .waiting(let error, let reason):
            "\(explained(error, reason).prefix { $0 != ";" }); trying again"
        case .failed(let error, let reason): explained(error, reason)
        case .refused(let room, let error, let reason): "\(room): \(explained(error, reason))"
        case .missed(let range):
            "messages \(History.numberInEpoch(of: range.lowerBound)) to "
                + "\(History.numberInEpoch(of: range.upperBound)) are missing"
        case .memberJoined(let user): "\(user) joined"
        case .memberLeft(let user, .requested): "\(user) left"
        case .memberLeft(let user, .disconnected): "\(user) left (disconnected)"
        case .memberLeft(let user, .nodeUnreachable): "\(user) left (node unreachable)"
        case .memberLeft(let user, .inactive): "\(user) left (inactive)"
        case .memberLeft(let user, .removed): "\(user) was removed"
        case .memberLeft(let user, .banned): "\(user) was banned"
        case .muted(true, let details): "you are muted in this room" + (details?.text ?? "")
        case .muted(false, _): "you are no longer muted"
        case .deleted: "the room is deleted"
        case .notDeleted(.outcomeUnknown, let reason):
            "possibly not deleted: \(explained(.outcomeUnknown, reason))"
        case .notDeleted(let error, let reason): "not deleted: \(explained(error, reason))"
        case .roomDeleted(let room): "\(room) was deleted"
        case .notSent(let line, .outcomeUnknown, let reason):
            "possibly not sent: \(line.prefix(60)): \(explained(.outcomeUnknown, reason))"
        case .notSent(let line, let error, let reason):
            "not sent: \(line.prefix(60)): \(explained(error, reason))"
        case .unreadable(let what): what
        case .connected, .lost, .gaveUp, .finished, .rooms, .joined, .message, .left,
            .deletionBegun, .messageChanged:
            ""
        }
    }
}

extension ChatMessage {
    /// The content, with a mark if it was edited, or deleted by somebody else.
    public var displayText: String {
        let author = changedBy.map { "by \($0)" }
        if isDeleted { return content + (author.map { " (\($0))" } ?? "") }
        guard editedAt != nil else { return content }
        return content + (author.map { " (edited \($0))" } ?? " (edited)")
    }
}
