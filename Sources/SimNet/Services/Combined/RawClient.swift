/// A client that sends exactly the requests that a scenario states, and draws nothing.
///
/// Each request waits until the previous one to a service is answered, or its connection has ended.
/// So that shrinking can remove any request, the client skips an order that has lost its meaning,
/// such as the retry of a request that was answered.
public struct RawClient: ClientMachine, Equatable, Sendable {
    private enum Connection: Equatable, Sendable {
        case closed
        case opening
        case open
    }

    /// A request to a service that has no definite answer yet.
    private struct Operation: Equatable, Sendable {
        /// Nil for a late attempt of an earlier call, which is no operation of its own.
        let number: Int?
        var request: ClientRequest
        let message: ServiceMessage
        /// It has the idempotency key of an earlier operation, and may get the answer to that.
        let reusesKey: Bool
        var attempts = 0
        var isSent = false

        var hasKey: Bool { message.batch?.key != nil }
        var isIdempotent: Bool {
            if case .service(_, _?) = request { return true }
            return hasKey || message.operations.allSatisfy { $0.call?.isAttempt == false }
        }

        /// A key records only a success, and a call all that is final. Otherwise an earlier attempt
        /// may still succeed.
        func mayStillExecute(after answer: ServiceMessage) -> Bool {
            guard attempts > 1 else { return false }
            if case .done? = answer.batchAnswer { return false }
            let isOpen = answer.asksForRetry || answer.service == Bulk.service
            return hasKey || isOpen && !message.callIDs.isEmpty
        }
    }

    /// How long the nodes get to notice that the client has left.
    private static let linger = Interval.seconds(1)

    private var notation: RequestNotation
    /// When it disconnects for good.
    private let endsAt: Instant
    private var hasEnded = false
    package private(set) var isSatisfied = false
    private var node = NodeID(1)
    private var connection = Connection.closed
    private(set) var user: String
    private(set) var speaksHTTP = false
    /// The sends and retries that have not been executed yet, oldest first.
    private var orders: [RawOrder] = []
    private var operation: Operation?
    private var operationCount = 0
    private var usedKeys: [String] = []
    /// The first attempt of each call.
    private var firstAttempts: [ServiceMessage] = []
    /// The highest position that it has received. Every call comes after the first entry.
    private var position: UInt64 = 1
    private var isOpeningSession = false
    /// The highest number that it has used in its session.
    private var lastSequence: UInt64 = 0
    /// The first order that is not a valid request.
    package private(set) var unexpectedAnswer: String?

    package init(id: ClientID, codec: RequestNotation.Codec, endsAt: Instant) {
        notation = RequestNotation(codec)
        user = "user\(id.rawValue)"
        self.endsAt = endsAt
    }

    package var answerCount: Int { 0 }
    package var deadline: Instant? { isSatisfied ? nil : hasEnded ? endsAt + Self.linger : endsAt }
    package var statusDescription: String { "the end of its orders" }

    /// Handles one event and returns the next deadline.
    mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        if now >= endsAt {
            disconnect(into: &out)
            hasEnded = true
            isSatisfied = now >= endsAt + Self.linger
            return deadline
        }
        switch event {
        case .wake, .quiesce: break
        case .connected: connection = .open
        case .disconnected:
            // The request that the connection was for has failed.
            if connection == .opening, !orders.isEmpty { orders.removeFirst() }
            onConnectionEnded(into: &out)
        case .message(let message): onMessage(message, into: &out)
        case .order(let order): onOrder(order, into: &out)
        }
        executeOrders(into: &out)
        return deadline
    }

    private mutating func onOrder(_ order: ClientOrder, into out: inout Outbox<ClientEffect>) {
        switch order {
        case .go(let host):
            disconnect(into: &out)
            node = NodeID(UInt32(host + 1))
            connect(into: &out)
        case .raw(.disconnect): disconnect(into: &out)
        case .raw(.pauseReading(let pauses)): out.emit(.pauseReading(pauses))
        case .raw(.user(let name)): user = name
        case .raw(.http): speaksHTTP = true
        case .raw(let order): orders.append(order)
        case .write, .read, .join, .say, .leave, .remove: break
        }
    }

    private mutating func onMessage(_ message: ServerMessage, into out: inout Outbox<ClientEffect>)
    {
        notation.received(message)
        switch message {
        case .sessionOpened:
            isOpeningSession = false
            lastSequence = 0
        case .failed: isOpeningSession = false
        case .answered(let answer):
            guard let current = inFlight(answer.service, answer.key) else { return }
            guard let number = current.number, !current.reusesKey,
                !current.mayStillExecute(after: answer)
            else { return abandon(into: &out) }
            operation = nil
            out.emit(.record(.returned(operation: number, answer)))
        case .serviceFailed(let service, let key, let error):
            guard inFlight(service, key) != nil else { return }
            let refusals: [RequestError] = [.unavailable, .overloaded, .stateFull, .rateLimited]
            endAttempt(mayHaveExecuted: !refusals.contains(error), into: &out)
        case .positionRequired(let offered):
            position = max(position, offered)
            endAttempt(mayHaveExecuted: false, into: &out)
        case .chat, .images: break
        }
    }

    // MARK: Requests

    private mutating func executeOrders(into out: inout Outbox<ClientEffect>) {
        while !orders.isEmpty, operation?.isSent != true, !isOpeningSession {
            if connection == .closed { connect(into: &out) }
            guard connection == .open else { return }
            if case .send(let text) = orders.removeFirst() {
                send(text, into: &out)
            } else {
                attempt(into: &out)
            }
        }
    }

    private mutating func send(_ text: String, into out: inout Outbox<ClientEffect>) {
        let parsed = notation.request(from: text).map(asAttempt)
        let calls = parsed?.serviceMessage?.callIDs ?? []
        // The same call, with a new position.
        if let parsed, !calls.isEmpty, calls == operation?.message.callIDs {
            operation?.request = parsed
            return attempt(into: &out)
        }
        abandon(into: &out)
        guard let request = parsed else {
            if !RequestNotation.dependsOnAnswers(text), unexpectedAnswer == nil {
                unexpectedAnswer = "the scenario's '\(text)' is not a valid request"
            }
            return
        }
        if case .service(_, let numbering?) = request {
            // It belongs to a session that was not opened.
            guard numbering.sequence > lastSequence else { return }
            lastSequence = numbering.sequence
        }
        notation.sent(request)
        guard let message = request.serviceMessage else {
            isOpeningSession = request == .openSession
            return out.emit(.request(request))
        }
        let isLate = firstAttempts.contains { $0.callIDs == calls }
        if !isLate, !calls.isEmpty { firstAttempts.append(message) }
        let keys = message.operations.compactMap(\.batch?.key)
        operation = Operation(
            number: isLate ? nil : operationCount, request: request, message: message,
            reusesKey: keys.contains(where: usedKeys.contains))
        usedKeys += keys
        if !isLate {
            out.emit(.record(.invoked(operation: operationCount, message)))
            operationCount += 1
        }
        attempt(into: &out)
    }

    /// Shrinking changes the log. So the references in a repeated call may have other values than in
    /// its first attempt, and its position may be one that nobody could know yet.
    private func asAttempt(_ request: ClientRequest) -> ClientRequest {
        guard case .service(let message, let numbering) = request,
            let stated = message.operations.compactMap(\.call).first?.position
        else { return request }
        let calls = message.callIDs
        let first = firstAttempts.first { $0.callIDs == calls } ?? message
        let attempt = first.mapOperations { operation in
            var operation = operation
            operation.call?.position = min(stated, position)
            return operation
        }
        return .service(attempt, request: numbering)
    }

    private mutating func attempt(into out: inout Outbox<ClientEffect>) {
        guard let request = operation?.request else { return }
        operation?.attempts += 1
        operation?.isSent = true
        out.emit(.request(request))
    }

    private func inFlight(_ service: UInt8, _ key: String) -> Operation? {
        guard let operation, operation.isSent else { return nil }
        return operation.message.service == service && operation.message.key == key
            ? operation : nil
    }

    /// Keeps the operation for a retry, unless that could execute it twice.
    private mutating func endAttempt(mayHaveExecuted: Bool, into out: inout Outbox<ClientEffect>) {
        operation?.isSent = false
        if mayHaveExecuted, operation?.isIdempotent == false { abandon(into: &out) }
    }

    private mutating func abandon(into out: inout Outbox<ClientEffect>) {
        guard let number = operation.take()?.number else { return }
        out.emit(.record(.abandoned(operation: number)))
    }

    // MARK: Connection

    private mutating func connect(into out: inout Outbox<ClientEffect>) {
        connection = .opening
        out.emit(.connect(node))
    }

    private mutating func disconnect(into out: inout Outbox<ClientEffect>) {
        guard connection != .closed else { return }
        out.emit(.disconnect)
        onConnectionEnded(into: &out)
    }

    private mutating func onConnectionEnded(into out: inout Outbox<ClientEffect>) {
        connection = .closed
        isOpeningSession = false
        if operation?.isSent == true { endAttempt(mayHaveExecuted: true, into: &out) }
    }
}

extension ServiceMessage {
    /// The calls of its operations, without their positions.
    fileprivate var callIDs: [Call] {
        operations.compactMap(\.call).map { Call(slot: $0.slot, number: $0.number, position: 0) }
    }
}
