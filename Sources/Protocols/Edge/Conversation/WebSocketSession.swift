/// The part of a `Conversation` that handles the messages of a WebSocket client.
///
/// ## Overview
/// A message is a request for the node, or one that the session answers itself: a token, a ping, or
/// something invalid or not allowed here. The node decides what a token permits, and closes the
/// connection when the token ends or shrinks.
///
/// ## Function
/// Messages take effect in order of arrival. While a token waits for the keys of its provider, so do
/// the messages behind it. A local answer goes through the node's queue, so that it does not overtake
/// the refusal of an earlier request.
struct WebSocketSession: Equatable, Sendable {
    typealias Effects = Outbox<ConversationEffect>

    /// A token that cannot be verified yet, and the messages behind it.
    private struct Deferred: Equatable, Sendable {
        let token: String
        var messages: [EdgeEffect] = []
        var heldBytes: Int
    }

    /// Messages are dropped before the handshake, and after the end or an unreadable message.
    private var acceptsMessages = false
    /// The node requires a token, and the client has not presented a valid one yet.
    private(set) var isAnonymous = false
    private var anonymousMessages = 0
    private var deferred: Box<Deferred>?
    /// The unknown fields of requests, oldest first, until their replies are sent.
    private var ignoredFields: [IgnoredFields] = []
    /// Why a compressed message is unreadable. The conversation takes it, and fails the connection.
    var failure: WebSocketError?

    /// Bounds `ignoredFields`, because some requests are never answered.
    private static let maxIgnoredFields = 16

    /// The session of a connection that has no WebSocket.
    init() {}

    init(isAnonymous: Bool) {
        acceptsMessages = true
        self.isAnonymous = isAnonymous
    }

    /// The driver must not read while this is true.
    var awaitsKeys: Bool { deferred.isSome }
    var heldBytes: Int { deferred?.value.heldBytes ?? 0 }

    /// True if the driver must stop reading from a client that has this many bytes to read.
    func isHeldBack(unread bytes: Int, _ limits: EdgeLimits) -> Bool {
        bytes > limits.maximumUnreadMessageBytes || isTooLong(bytes, limits)
    }

    /// True if the client may not make the node hold this many bytes, because it has no token.
    func isTooLong(_ bytes: Int, _ limits: EdgeLimits) -> Bool {
        isAnonymous && bytes > limits.maximumAnonymousBytes
    }

    // MARK: Events

    /// Handles a `text`, `binary` or `compressed` message.
    mutating func receive(
        _ message: EdgeEffect, _ limits: EdgeLimits, _ codec: any ConversationCodec,
        into out: inout Effects
    ) {
        guard acceptsMessages else { return }
        guard !awaitsKeys else {
            deferred?.value.messages.append(message)
            deferred?.value.heldBytes += message.heldBytes
            return
        }
        guard admitMessage(limits, &out) else { return }
        switch message {
        case .text(let text): onText(text, codec, &out)
        case .compressed(let kind, let bytes): onCompressed(kind, bytes, limits, codec, &out)
        default: answer(.notJSON, codec, &out)
        }
    }

    /// Continues with the deferred token, which does not wait a second time.
    mutating func resume(
        _ limits: EdgeLimits, _ codec: any ConversationCodec, into out: inout Effects
    ) {
        guard let deferred = deferred.take()?.value else { return }
        authenticate(deferred.token, codec, &out)
        for message in deferred.messages { receive(message, limits, codec, into: &out) }
    }

    mutating func end() {
        acceptsMessages = false
        deferred = nil
    }

    /// Adds the unknown fields of a request to the node's reply.
    mutating func addIgnoredFields(to reply: inout [UInt8]) {
        guard let index = ignoredFields.firstIndex(where: { $0.add(to: &reply) }) else { return }
        ignoredFields.remove(at: index)
    }

    // MARK: Messages

    /// Counts a message and returns whether to handle it. A client without a token gets a few
    /// refusals and is then disconnected.
    private mutating func admitMessage(_ limits: EdgeLimits, _ out: inout Effects) -> Bool {
        guard isAnonymous else { return true }
        anonymousMessages += 1
        let limit = limits.maximumAnonymousMessages
        if anonymousMessages == limit + 1 { out.emit(.afterAnswers(.close(.noAccess))) }
        return anonymousMessages <= limit
    }

    private mutating func onCompressed(
        _ kind: WebSocketOpcode, _ bytes: [UInt8], _ limits: EdgeLimits,
        _ codec: any ConversationCodec, _ out: inout Effects
    ) {
        // No legitimate message expands much more than this. Without a limit, a few bytes could
        // keep the node busy for a long time.
        let limit =
            isAnonymous
            ? limits.maximumAnonymousBytes
            : min(limits.maximumMessageBytes, max(64 << 10, 64 * bytes.count))
        do throws(WebSocketError) {
            let message = try codec.inflate(bytes, as: kind, limit: limit)
            if kind == .text { onText(message, codec, &out) } else { answer(.notJSON, codec, &out) }
        } catch {
            failure = error
            acceptsMessages = false
        }
    }

    private mutating func onText(
        _ text: [UInt8], _ codec: any ConversationCodec, _ out: inout Effects
    ) {
        switch codec.decode(message: text) {
        case .request(let request, let ignored):
            if let refusal = refusal(of: request, codec) { return answer(refusal, codec, &out) }
            if let ignored {
                if ignoredFields.count >= Self.maxIgnoredFields { ignoredFields.removeFirst() }
                ignoredFields.append(ignored)
            }
            out.emit(.submit(request))
        case .authenticate(let token) where codec.lacksKey(for: token):
            deferred = Box(Deferred(token: token, heldBytes: token.utf8.count))
            out.emit(.loadKeys(token: token))
        case .authenticate(let token): authenticate(token, codec, &out)
        case .ping: answer(.pong(hasLeader: codec.hasLeader), codec, &out)
        case .invalid(let reply): send(reply, &out)
        }
    }

    /// Handles the client's first token, or a later one. An invalid one changes nothing.
    private mutating func authenticate(
        _ token: String, _ codec: any ConversationCodec, _ out: inout Effects
    ) {
        do throws(HTTPProblem) {
            let access = try codec.verify(token: token)
            if let access {
                isAnonymous = false
                out.emit(.sessionAccess(access))
            }
            answer(.authenticated(access), codec, &out)
        } catch {
            answer(.notAuthenticated(error), codec, &out)
        }
    }

    /// Why a request is not accepted over WebSocket; nil if it is. Clients may chat and use the
    /// services, but not change the membership.
    private func refusal(of request: ClientRequest, _ codec: any ConversationCodec) -> LocalAnswer?
    {
        guard case .service(let message, _) = request else { return nil }
        let isClosed = codec.enforcesTokens
        if isClosed, message.operations.contains(where: \.hasIdempotencyKey) {
            let text = "Idempotency keys are only supported over HTTP, where they have an owner"
            return .refused(.forbidden, text)
        }
        let commands = message.batch?.commands ?? [message]
        if commands.contains(where: { Services.scope(of: $0.service) == Permission.node }) {
            return .refused(.unauthorized, "Members and revocations are changed over HTTP only")
        }
        // Over HTTP the node chooses the id. A caller that chose it could reuse a deleted image's.
        if isClosed, commands.contains(where: { $0.command(to: Images.self)?.newImage != nil }) {
            return .refused(.unauthorized, "Images are uploaded over HTTP only")
        }
        return nil
    }

    private func answer(_ answer: LocalAnswer, _ codec: any ConversationCodec, _ out: inout Effects)
    {
        send(codec.encode(answer), &out)
    }

    private func send(_ text: [UInt8], _ out: inout Effects) {
        out.emit(.afterAnswers(.localAnswer(text)))
    }
}
