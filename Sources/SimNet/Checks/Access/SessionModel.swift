/// What must follow from the messages that a client has sent on one WebSocket.
///
/// - The node gets exactly the valid tokens and the permitted requests, in the client's order. So
///   `AccessChecker` judges each request by the token that the client had presented before it.
/// - Every other message gets its own answer, in order, once the earlier ones have reached the node.
/// - After too many messages without a valid token, nothing has any effect.
///
/// It applies to runs with `bytes`. In the others, requests and tokens reach the node as values.
package struct SessionModel: Sendable {
    /// A client's message.
    package enum Message: Sendable {
        case token(Access)
        case invalidToken
        case ping
        case request(ClientRequest)
    }

    private enum Delivery: Equatable {
        case token(Access?)
        case request
    }

    /// The messages that a client may send before a valid token. Seeds reach this limit.
    package static let maxAnonymousMessages = 4

    private let requiresTokens: Bool
    /// How many more messages the client may send; nil if it needs no further token.
    private var remainingMessages: Int?
    /// What the node has yet to get, oldest first.
    private var deliveries: [Delivery]
    private var deliveredCount = 0
    /// The type of each outstanding local answer, and how many deliveries must precede it.
    private var answers: [(type: String, after: Int)] = []

    package init(requiresTokens: Bool) {
        self.requiresTokens = requiresTokens
        remainingMessages = requiresTokens ? Self.maxAnonymousMessages : nil
        deliveries = requiresTokens ? [.token(nil)] : []
    }

    /// False for a request that a node accepts only over HTTP.
    package func permits(_ request: ClientRequest) -> Bool {
        switch request {
        case .chat, .openSession, .images: return true
        case .service(let message, _), .watch(let message, _, _):
            let commands = message.batch?.commands ?? [message]
            let isForOperators = commands.contains {
                $0.service == Members.number || $0.service == Revocations.number
            }
            let needsOwner =
                message.operations.contains { $0.batch?.key != nil }
                || commands.contains { $0.command(to: Images.self)?.newImage != nil }
            return !isForOperators && !(requiresTokens && needsOwner)
        }
    }

    package mutating func clientSent(_ message: Message) {
        if let remaining = remainingMessages {
            guard remaining > 0 else { return }
            remainingMessages = remaining - 1
        }
        switch message {
        case .token(let access):
            remainingMessages = nil
            deliveries.append(.token(access))
            expectAnswer("authenticated")
        case .invalidToken: expectAnswer("authenticate_error")
        case .ping: expectAnswer("pong")
        case .request(let request):
            if permits(request) { deliveries.append(.request) } else { expectAnswer("error") }
        }
    }

    private mutating func expectAnswer(_ type: String) {
        answers.append((type, deliveredCount + deliveries.count))
    }

    /// Checks a token or a request that the session has passed to its node.
    package mutating func nodeReceived(_ event: NodeEvent) throws(Violation) {
        var delivery = Delivery.request
        if case .access(_, let token, _) = event { delivery = .token(token) }
        try AccessChecker.require(
            deliveries.first == delivery,
            "a node gets \(event) from a WebSocket, but what its client has sent calls for "
                + (deliveries.first.map { "\($0)" } ?? "nothing"))
        deliveries.removeFirst()
        deliveredCount += 1
    }

    /// Checks a message that the session has sent by itself.
    package mutating func sessionAnswered(_ text: [UInt8]) throws(Violation) {
        func violation(_ problem: String) -> Violation {
            Violation(
                "edge", "a WebSocket's answer \(String(decoding: text, as: UTF8.self)) \(problem)")
        }
        guard !answers.isEmpty else { throw violation("belongs to no message") }
        let (type, after) = answers.removeFirst()
        guard text.starts(with: #"{"type":"\#(type)""#.utf8) else {
            throw violation("comes in place of \(type)")
        }
        guard deliveredCount >= after else { throw violation("overtakes an earlier message") }
    }
}
