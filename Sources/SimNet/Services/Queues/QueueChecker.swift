/// No message is lost, redelivered after its acknowledgement, or held by two workers at once.
struct QueueChecker: RequestChecker {
    static let name = "custody"
    /// How many deliveries were checked, plus how many messages were looked up at the end.
    private(set) var exercised = 0

    struct PendingRequest: Sendable {
        var queue: String
        var command: QueueCommand
        var at: Instant
    }

    /// A delivery that a client has received.
    private struct Hold: Sendable {
        var delivery: UInt64
        var client: ClientID
        var receivedAt: Instant
        /// The time until which no other client may receive the message. Zero once the client has
        /// asked to return it, because that request may take effect at any time.
        var until: Instant
    }

    private struct Message: Sendable {
        var queue: String
        /// A client received confirmation that it was enqueued.
        var isSent = false
        /// A client may have removed it.
        var mayBeRemoved = false
        /// The delivery whose acknowledgement was confirmed.
        var acknowledgedBy: UInt64?
        var holds: [Hold] = []
    }

    var pendingRequests: [OperationID: PendingRequest] = [:]
    private var messages = OrderedMap<UInt64, Message>()
    /// The bodies of all messages. Each body is sent only once.
    private var bodies: Set<[UInt8]> = []
    /// The message that was first sent with each deduplication key, and when.
    private var keys: [String: (message: UInt64, at: Instant)] = [:]
    /// How many messages unanswered receive requests may have removed permanently.
    private var maybeConsumed: [String: Int] = [:]
    /// How many purges are in flight.
    private var pendingPurges: [String: Int] = [:]
    /// The last time at which a purge may have removed all messages.
    private var lastPurge: [String: Instant] = [:]

    mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        // `ModelChecker` covers the queues that batches modify.
        guard let command = request.command(to: Queues.self),
            !BatchWorkload.sharedNames.contains(request.key)
        else { return nil }
        recordCommand(command, request.key, now)
        return PendingRequest(queue: request.key, command: command, at: now)
    }

    /// A request was sent, and may take effect at any time from now on.
    private mutating func recordCommand(_ command: QueueCommand, _ queue: String, _ now: Instant) {
        switch command {
        case .send(let message): bodies.insert(message.body)
        case .receive(let options):
            if options.isFinal { maybeConsumed[queue, default: 0] += options.count }
        case .acknowledge(let receipts):
            for receipt in receipts {
                messages[receipt.message]?.mayBeRemoved = true
                updateHold(receipt) { _ in .zero }
            }
        case .giveBack(let receipt, _), .refund(let receipt, _): updateHold(receipt) { _ in .zero }
        case .extend(let receipt, let time):
            // An extension may also shorten the visibility timeout.
            updateHold(receipt) { min($0, Self.earliestEnd(of: time, from: now)) }
        // Clients cannot know which messages are dead letters; `ModelChecker` covers that.
        case .purge, .purgeDead:
            for (number, message) in messages where message.queue == queue {
                messages[number]?.mayBeRemoved = true
                if command == .purge { messages[number]?.holds = [] }
            }
            pendingPurges[queue, default: 0] += 1
            lastPurge[queue] = .distantFuture
        default: break
        }
    }

    private mutating func purgeEnded(_ queue: String, _ now: Instant) {
        pendingPurges[queue, default: 0] -= 1
        if pendingPurges[queue] == 0 { lastPurge[queue] = now }
    }

    /// Changes the time until which no other client may receive a message.
    private mutating func updateHold(_ receipt: QueueReceipt, _ end: (Instant) -> Instant) {
        guard var message = messages[receipt.message] else { return }
        for index in message.holds.indices
        where message.holds[index].delivery == receipt.delivery {
            message.holds[index].until = end(message.holds[index].until)
        }
        messages[receipt.message] = message
    }

    mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        switch pending.command {
        case .receive(let options) where options.isFinal:
            maybeConsumed[pending.queue, default: 0] -= options.count
        case .purge, .purgeDead: purgeEnded(pending.queue, now)
        default: break
        }
        switch (pending.command, answer?.answer(of: Queues.self)) {
        case (.send(let new), .sent(let number, isRepeated: false)?):
            let mayBeRemoved = pending.at < lastPurge[pending.queue] ?? .zero
            if !new.key.isEmpty { try checkDeduplication(number, under: new.key, pending) }
            messages.update(number, default: Message(queue: pending.queue)) {
                $0.isSent = true
                if mayBeRemoved { $0.mayBeRemoved = true }
            }
        case (.acknowledge(let receipts), .acknowledged?):
            for receipt in receipts {
                let later = messages[receipt.message]?.holds.last {
                    $0.delivery > receipt.delivery
                }
                try Self.require(
                    later == nil,
                    "message \(receipt.message) was acknowledged by delivery \(receipt.delivery), "
                        + "and delivery \(later?.delivery ?? 0) was later")
                messages[receipt.message]?.acknowledgedBy = receipt.delivery
            }
        case (.receive(let options), .received(let deliveries)?):
            let until = Self.earliestEnd(of: options.visibility, from: pending.at)
            for delivery in deliveries {
                try received(
                    delivery, pending.queue,
                    Hold(
                        delivery: delivery.receipt.delivery, client: client, receivedAt: now,
                        until: options.isFinal ? now : until), isFinal: options.isFinal)
            }
        case (.extend(let receipt, let time), .extended?):
            updateHold(receipt) {
                $0 == .zero ? .zero : Self.earliestEnd(of: time, from: pending.at)
            }
        default: break
        }
    }

    /// A second message with the same key must not be added within five minutes.
    private mutating func checkDeduplication(
        _ number: UInt64, under key: String, _ pending: PendingRequest
    ) throws(Violation) {
        let name = "\(pending.queue)/\(key)"
        if let first = keys[name], first.message != number, pending.at - first.at < .seconds(280),
            lastPurge[pending.queue] ?? .zero < min(first.at, pending.at)
        {
            throw Violation(
                Self.name,
                "messages \(first.message) and \(number) of \(pending.queue) have the same key")
        }
        keys[name] = (number, pending.at)
    }

    private mutating func received(
        _ delivery: Delivery, _ queue: String, _ hold: Hold, isFinal: Bool
    ) throws(Violation) {
        exercised += 1
        let number = delivery.receipt.message
        guard let body = delivery.body, bodies.contains(body) else {
            throw Violation(Self.name, "message \(number) of \(queue) has a body that nobody sent")
        }
        var message = messages[number] ?? Message(queue: queue)
        if let done = message.acknowledgedBy, done < hold.delivery {
            throw Violation(
                Self.name,
                "client \(hold.client.rawValue) got message \(number) by delivery \(hold.delivery), "
                    + "and it was acknowledged by delivery \(done)")
        }
        for other in message.holds {
            let (first, second) = other.delivery < hold.delivery ? (other, hold) : (hold, other)
            try Self.require(
                first.delivery == second.delivery || second.receivedAt >= first.until,
                "client \(second.client.rawValue) got message \(number) of \(queue) while it was "
                    + "client \(first.client.rawValue)'s")
        }
        message.holds.removeAll { $0.until <= hold.receivedAt && $0.delivery < hold.delivery }
        message.holds.append(hold)
        if isFinal { message.mayBeRemoved = true }
        messages[number] = message
    }

    /// Every message that no client can have removed must still be in its queue.
    mutating func finished(_ state: ReplicatedState) throws(Violation) {
        guard let queues = state.services.state(of: Queues.self) else { return }
        var missing: [String: Int] = [:]
        for (number, message) in messages {
            exercised += 1
            let isPresent = queues.contains(number, in: message.queue)
            try Self.require(
                !isPresent || message.acknowledgedBy == nil,
                "message \(number) of \(message.queue) was acknowledged and is still there")
            guard message.isSent, !message.mayBeRemoved, !isPresent else { continue }
            missing[message.queue, default: 0] += 1
            try Self.require(
                missing[message.queue, default: 0] <= maybeConsumed[message.queue, default: 0],
                "message \(number) of \(message.queue) was sent and never removed, but is missing")
        }
    }
}
