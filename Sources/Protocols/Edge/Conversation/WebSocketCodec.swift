/// What a WebSocket client's text message says.
public enum WebSocketInput: Equatable, Sendable {
    /// A request for the node, and the unknown fields that its reply must list.
    case request(ClientRequest, ignored: IgnoredFields?)
    case authenticate(token: String)
    /// Web pages cannot send ping frames, so they send this.
    case ping
    /// The text is none of these; `reply` says why.
    case invalid(reply: [UInt8])
}

/// An answer to a WebSocket message that does not involve the node.
public enum LocalAnswer: Equatable, Sendable {
    /// The token is accepted. It grants nil if the node does not require tokens.
    case authenticated(Access?)
    case notAuthenticated(HTTPProblem)
    /// A node without a leader receives no new messages, so a client that only listens must fail
    /// over.
    case pong(hasLeader: Bool)
    /// The request is valid, but not allowed on this connection.
    case refused(RequestError, String)
    /// The message is binary.
    case notJSON
}

/// The operations of a WebSocket's session that need a library or the node's state.
public protocol WebSocketCodec {
    /// True if the node serves no client without a valid token. A node that only logs what it would
    /// refuse `requiresTokens`, but does not enforce them.
    var enforcesTokens: Bool { get }
    func decode(message text: [UInt8]) -> WebSocketInput
    func encode(_ answer: LocalAnswer) -> [UInt8]
    /// Decompresses a message to at most `limit` bytes, and checks that a text is UTF-8.
    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) throws(WebSocketError)
        -> [UInt8]
    /// True if the token's key may have been published since its provider's keys were loaded.
    func lacksKey(for token: String) -> Bool
    /// What a token allows; nil if the node does not require it to be valid.
    func verify(token: String) throws(HTTPProblem) -> Access?
}

/// The names without effect in a WebSocket request, which its reply lists.
public struct IgnoredFields: Equatable, Sendable {
    public let names: [String]
    /// The prefix of the reply's `type`.
    private let replyPrefix: String

    package init(names: [String], replyPrefix: String) {
        self.names = names
        self.replyPrefix = replyPrefix
    }

    /// Adds the names to a message if it is the reply to the request. Returns false if it is not.
    public func add(to text: inout [UInt8]) -> Bool {
        let type = text.dropFirst(#"{"type":""#.utf8.count)
        // These events have the prefix of the replies to `send_message`.
        let events = ["message_edited", "message_deleted"]
        guard !events.contains(where: { type.starts(with: $0.utf8) }) else { return false }
        guard type.starts(with: replyPrefix.utf8) || type.starts(with: "error".utf8) else {
            return false
        }
        text.removeLast(2)
        text.append(literal: #","ignored":"#)
        names.appendJSON(to: &text)
        text.append(literal: "}}")
        return true
    }
}
