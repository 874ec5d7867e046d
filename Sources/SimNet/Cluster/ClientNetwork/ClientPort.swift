/// The host's end of an HTTP connection. It may outlive the client's end.
struct HTTPServerEnd: Sendable {
    var conversation: Conversation
    /// The conversation's pending effects, in order.
    var outbox = Outbox<ConversationEffect>()
    var isPerforming = false
    /// The deadline for which a tick is scheduled.
    var scheduledTick = Instant.distantFuture
    /// The host has received the end of the client's stream.
    var hasEnded = false
    /// What a WebSocket's client has sent; nil on the HTTP port.
    var session: SessionModel?
    /// When the keys arrive that a WebSocket's token waits for.
    var keysArriveAt: Int64?
}

/// A message between a conversation and its node. In a real node, they may run on different
/// threads.
enum ConversationMessage: Sendable {
    case toNode(NodeEvent)
    /// A token or a request that a WebSocket's session passes to the node.
    case fromSession(ConnectionID, NodeEvent)
    /// The node's thread sends this event back to the conversation.
    case echo(ConnectionID, ConversationEvent)
    case toConversation(ConnectionID, ConversationEvent)
}

/// A host's ends of the connections of its clients: the twin of `ClientLoops`.
struct ClientPort: Sendable {
    private let host: Int
    /// The epoch of each client's open connection, 0 where there is none.
    private(set) var connected: [UInt32]
    /// Connections whose clients vanished without closing them. The node still considers them open.
    private(set) var vanishedConnections: [ConnectionID] = []
    /// The ends of HTTP connections and WebSockets.
    private(set) var http: [ConnectionID: HTTPServerEnd] = [:]
    /// The messages between these and the node while a batch is late; otherwise nil.
    private(set) var lateBatch: [ConversationMessage]?
    /// Clients cannot reach the host before this time. Faults set it.
    var unreachableUntil: Int64 = 0

    init(host: Int, clientCount: Int) {
        self.host = host
        connected = Array(repeating: 0, count: clientCount)
    }

    // MARK: Connections

    mutating func accept(_ connection: ConnectionID) {
        let client = Int(connection.slot)
        // The client may reconnect before the node learns that its old connection is gone.
        if connected[client] != 0 { vanish(client) }
        connected[client] = connection.generation
    }

    /// The client is gone, and the node does not know it yet.
    mutating func vanish(_ client: Int) {
        vanishedConnections.append(
            ConnectionID(slot: UInt32(client), generation: connected[client]))
        connected[client] = 0
    }

    /// The host finds that a client is gone; false if it does not know the connection.
    mutating func noticeLoss(of connection: ConnectionID) -> Bool {
        if close(connection) { return true }
        guard vanishedConnections.contains(connection) else { return false }
        forgetVanished(connection)
        return true
    }

    /// False if the connection is not open.
    mutating func close(_ connection: ConnectionID) -> Bool {
        guard connected[Int(connection.slot)] == connection.generation else { return false }
        connected[Int(connection.slot)] = 0
        return true
    }

    mutating func forgetVanished(_ connection: ConnectionID) {
        vanishedConnections.removeAll { $0 == connection }
    }

    /// Forgets all connections of a process that has died.
    mutating func reset() {
        connected = Array(repeating: 0, count: connected.count)
        vanishedConnections = []
        http = [:]
        lateBatch = nil
    }

    // MARK: Conversations

    /// A client has connected to the HTTP port.
    mutating func acceptHTTP(_ connection: ConnectionID, in environment: inout Environment) {
        var limits = EdgeLimits()
        limits.http.streamsPatches = true
        limits.maximumUnreadBytes = 200 << Int(connection.generation % 4)
        http[connection] = HTTPServerEnd(
            conversation: Conversation(
                kind: .http, limits: limits, at: Instant(nanoseconds: environment.now)))
        scheduleTick(connection, in: &environment)
    }

    /// A client has connected to the chat port.
    mutating func acceptWebSocket(
        _ connection: ConnectionID, pingInterval: Interval, needsTokens: Bool,
        in environment: inout Environment
    ) {
        var limits = EdgeLimits()
        limits.pingInterval = pingInterval
        limits.pongTimeout = pingInterval * 4 / 5
        limits.maximumAnonymousMessages = SessionModel.maxAnonymousMessages
        limits.allowsCompression = true
        var end = HTTPServerEnd(
            conversation: Conversation(
                kind: .webSocket, limits: limits, at: Instant(nanoseconds: environment.now)))
        end.session = SessionModel(requiresTokens: needsTokens)
        http[connection] = end
        scheduleTick(connection, in: &environment)
    }

    /// Steps a conversation. Returns true if the caller must perform its effects, and then call
    /// `endStep`. In a reentrant call, the outer caller performs the new effects.
    mutating func step(
        _ connection: ConnectionID, _ event: ConversationEvent, by codec: HostCodec, at now: Int64
    ) -> Bool {
        guard var end = http.removeValue(forKey: connection) else { return false }
        end.conversation.step(event, at: Instant(nanoseconds: now), by: codec, into: &end.outbox)
        let isReentrant = end.isPerforming
        end.isPerforming = true
        http[connection] = end
        return !isReentrant
    }

    /// Returns true if the conversation wants to know when its output is flushed.
    mutating func endStep(_ connection: ConnectionID, _ statistics: inout Statistics) -> Bool {
        guard var end = http[connection] else { return false }
        statistics.count(end.outbox.marks)
        // After `abort`, the driver closes the socket without another step.
        let isAborted = end.outbox.effects.contains { if case .abort = $0 { true } else { false } }
        let isFinished = isAborted || end.conversation.status.isFinished
        end.outbox.removeAll()
        end.isPerforming = false
        http[connection] = isFinished ? nil : end
        if isFinished { _ = close(connection) }
        return end.conversation.status.wantsFlushReport
    }

    /// The client's stream ends. Returns true if it had ended before.
    mutating func endStream(_ connection: ConnectionID) -> Bool {
        let hadEnded = http[connection]?.hasEnded == true
        http[connection]?.hasEnded = true
        return hadEnded
    }

    mutating func scheduleTick(_ connection: ConnectionID, in environment: inout Environment) {
        guard let end = http[connection], let due = end.conversation.status.deadline,
            due < end.scheduledTick
        else { return }
        http[connection]?.scheduledTick = due
        pushTick(connection, at: max(environment.now, due.nanoseconds), in: &environment)
    }

    /// A scheduled tick arrives. Returns true if the conversation is due; otherwise schedules another.
    mutating func onTick(_ connection: ConnectionID, in environment: inout Environment) -> Bool {
        http[connection]?.scheduledTick = .distantFuture
        if let due = http[connection]?.conversation.status.deadline,
            due.nanoseconds <= environment.now
        {
            return true
        }
        scheduleTick(connection, in: &environment)
        return false
    }

    private func pushTick(
        _ connection: ConnectionID, at time: Int64, in environment: inout Environment
    ) {
        environment.push(
            .edgeTick, at: time, host: host, other: Int(connection.slot),
            payload: environment.hosts[host].processEpoch, epoch: connection.generation)
    }

    // MARK: The sessions of WebSockets

    /// The keys that a token waits for arrive at this time.
    mutating func loadKeys(
        _ connection: ConnectionID, until time: Int64, in environment: inout Environment
    ) {
        http[connection]?.keysArriveAt = time
        pushTick(connection, at: time, in: &environment)
    }

    /// True once when those keys have arrived.
    mutating func takeKeys(_ connection: ConnectionID, at now: Int64) -> Bool {
        guard http[connection]?.keysArriveAt ?? .max <= now else { return false }
        http[connection]?.keysArriveAt = nil
        return true
    }

    /// Lends the model of a session, which is nil if the connection has ended.
    mutating func withSession<Result>(
        _ connection: ConnectionID, _ body: (inout SessionModel?) -> Result
    ) -> Result {
        var model = http[connection]?.session.take()
        defer { http[connection]?.session = model }
        return body(&model)
    }

    /// Runs a check of that model, unless the connection has ended.
    mutating func checkSession(
        _ connection: ConnectionID, _ check: (inout SessionModel) throws(Violation) -> Void
    ) -> Violation? {
        withSession(connection) { session in
            guard var model = session.take() else { return nil }
            defer { session = model }
            do throws(Violation) { try check(&model) } catch { return error }
            return nil
        }
    }

    // MARK: Late batches

    mutating func postpone(_ message: ConversationMessage) {
        if lateBatch == nil { lateBatch = [] }
        lateBatch?.append(message)
    }

    /// Removes the late batch. Messages that it causes go into the next one, which preserves their order.
    mutating func takeBatch() -> [ConversationMessage] { exchange(&lateBatch, with: []) ?? [] }

    /// Returns true if there is a next batch. Otherwise messages arrive at once again.
    mutating func endBatch() -> Bool {
        if lateBatch?.isEmpty == false { return true }
        lateBatch = nil
        return false
    }
}
