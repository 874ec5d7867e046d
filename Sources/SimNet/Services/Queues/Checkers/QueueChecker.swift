/// No message is lost, redelivered after its acknowledgement, or held by two workers at once.
package struct QueueChecker: QueueHistoryChecker {
    package static let name = "custody"
    /// How many deliveries were checked, plus how many messages were looked up at the end.
    package private(set) var exercised = 0

    private struct Message: Sendable {
        var queue: String
        /// When a client asked to send it; nil unless that was confirmed.
        var sentAt: Instant?
        /// The delivery whose acknowledgement was confirmed.
        var acknowledgedBy: UInt64?
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var lostJobs: Set<UInt64> = []
    /// From then on, `ack=auto` may remove a job that it cannot deliver.
    private var hasLostJobs = false
    private var messages = OrderedMap<UInt64, Message>()
    private var leases = DeliveryLeases<UInt64>(extensionMayEnd: false)
    /// The messages that a client may have acknowledged or canceled.
    private var removed: Set<UInt64> = []
    /// The digests of the bodies of all messages and schedules.
    private var bodies: Set<Digest> = []
    /// The message that was last sent with each deduplication ID, and when.
    private var deduplicated: [String: (message: UInt64, at: Instant)] = [:]
    private var deduplicationWindow = StateLimits().deduplicationWindow
    /// How many messages unanswered receive requests may have removed permanently.
    private var maybeConsumed: [String: Int] = [:]
    /// Clients cannot know which messages are dead letters, so both kinds of purges count.
    private var purges: [String: RequestSpan] = [:]

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: Node) {
        deduplicationWindow = node.configuration.state.deduplicationWindow
        leases.version.observe(node)
    }

    package mutating func serves(atVersion version: UInt32) {
        leases.version.observe(version: version)
    }

    package mutating func lost(jobs: [UInt64]) {
        lostJobs.formUnion(jobs)
        hasLostJobs = true
    }

    package mutating func began(_ request: QueueRequest) {
        leases.began(request)
        switch request.command {
        case .send(let message)?: bodies.insert(Self.digest(message.body))
        case .schedule(_, let definition, _, _)?: bodies.insert(Self.digest(definition.body))
        case .receive(let options)? where options.isFinal:
            maybeConsumed[request.queue, default: 0] += options.count
        case .acknowledge(let receipts)?:
            for receipt in receipts { removed.insert(receipt.message) }
        case .complete(let receipt, _)?:
            removed.insert(receipt.message)
        case .cancelJob(let id)?: removed.insert(id)
        case .purge?, .purgeDead?: purges[request.queue, default: RequestSpan()].begin()
        default: break
        }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        leases.ended(request, answer)
        switch (request.command, answer) {
        case (.purge?, _), (.purgeDead?, _): purges[request.queue]?.end(request, at: now)
        case (.send(let new)?, .sent(let number, isRepeated: false)?):
            if !new.deduplicationID.isEmpty {
                try checkDeduplication(number, under: new.deduplicationID, request, now)
            }
            messages.update(number, default: Message(queue: request.queue)) {
                $0.sentAt = request.at
            }
        case (let command?, .acknowledged?):
            for receipt in command.receipts {
                let latest = leases.latest(receipt.message) ?? 0
                try Self.require(
                    latest <= receipt.delivery,
                    "message \(receipt.message) of \(request.queue) was acknowledged by delivery "
                        + "\(receipt.delivery), and delivery \(latest) was later")
                messages[receipt.message]?.acknowledgedBy = receipt.delivery
            }
        case (.receive(let options)?, _):
            if options.isFinal, !request.mayRepeat, !hasLostJobs {
                maybeConsumed[request.queue, default: 0] -= options.count
            }
            guard case .received(let deliveries)? = answer else { return }
            for delivery in deliveries { try received(delivery, options, request, client, now) }
        default: break
        }
    }

    /// A second message with the same key must not be added while the key is remembered.
    private mutating func checkDeduplication(
        _ number: UInt64, under key: String, _ request: QueueRequest, _ now: Instant
    ) throws(Violation) {
        let name = "\(request.queue)/\(key)"
        if let other = deduplicated[name], other.message != number {
            let start = min(other.at, request.at)
            try Self.require(
                now >= Self.earliestEnd(of: deduplicationWindow, from: start)
                    || purges[request.queue]?.mayHaveHappened(since: start) == true,
                "messages \(other.message) and \(number) of \(request.queue) have the same key")
        }
        deduplicated[name] = (number, request.at)
    }

    private mutating func received(
        _ delivery: Delivery, _ options: ReceiveOptions, _ request: QueueRequest,
        _ client: ClientID,
        _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let number = delivery.receipt.message
        let queue = request.queue
        guard let body = delivery.body,
            [SourceWorkload.queue, UploadJobWorkload.queue].contains(queue)
                || bodies.contains(Self.digest(body))
                || lostJobs.contains(number) && body == Queues.lostBody
        else {
            throw Violation(Self.name, "message \(number) of \(queue) has a body that nobody sent")
        }
        let done = messages.update(number, default: Message(queue: queue)) { $0.acknowledgedBy }
        if let done, done < delivery.receipt.delivery {
            throw Violation(
                Self.name,
                "client \(client.rawValue) got message \(number) by delivery "
                    + "\(delivery.receipt.delivery), and it was acknowledged by delivery \(done)")
        }
        if options.isFinal { removed.insert(number) }
        // The loss ends its lease.
        guard !lostJobs.contains(number),
            let (first, second) = leases.add(
                delivery, as: number, options, requestedAt: request.at, by: client, at: now)
        else { return }
        throw Violation(
            Self.name,
            "client \(second.client.rawValue) got message \(number) of \(queue) while it was "
                + "client \(first.client.rawValue)'s")
    }

    /// Every message that no client can have removed must still be in its queue.
    package mutating func finished(_ state: ReplicatedState) throws(Violation) {
        guard let queues = state.services.state(of: Queues.self) else { return }
        var missing: [String: Int] = [:]
        for (number, message) in messages {
            exercised += 1
            let isPresent = queues.contains(number, in: message.queue)
            try Self.require(
                !isPresent || message.acknowledgedBy == nil,
                "message \(number) of \(message.queue) was acknowledged and is still there")
            guard let sentAt = message.sentAt, !isPresent, !removed.contains(number),
                purges[message.queue]?.mayHaveHappened(since: sentAt) != true
            else { continue }
            missing[message.queue, default: 0] += 1
            try Self.require(
                missing[message.queue, default: 0] <= maybeConsumed[message.queue, default: 0],
                "message \(number) of \(message.queue) was sent and never removed, but is missing")
        }
    }

    /// `Hasher` reads an array byte by byte, which is slow for large bodies.
    private static func digest(_ body: [UInt8]) -> Digest {
        var digest = Digest()
        digest.combine(body)
        return digest
    }
}
