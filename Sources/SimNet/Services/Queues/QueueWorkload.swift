/// Sends messages to a few queues and processes those that it receives, sometimes unsuccessfully.
struct QueueWorkload: ServiceWorkload {
    private struct Work: Equatable, Sendable {
        let queue: String
        let receipt: QueueReceipt
    }

    private let queues: [String]
    /// The prefix of its messages.
    private let tag: String
    private let options: WorkloadOptions
    private var work: [Work] = []
    /// The client has sent a message since faults stopped.
    private var hasSent = false
    /// It has also received and acknowledged a message.
    private var hasAcknowledged = false

    init(_ options: WorkloadOptions, _ id: ClientID) {
        queues = options.keys
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
    }

    /// Shows that a message can be sent, received and acknowledged.
    var isSatisfied: Bool { hasSent && hasAcknowledged }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let queue = queues[prng.int(in: 0..<queues.count)]
        if isQuiescing { return finalRequest(operation) }
        if let item = work.first, prng.chance(3, in: 4) { return process(item, &prng) }
        switch prng.int(in: 0..<100) {
        case 0..<45: return send(to: queue, operation, &prng)
        case 45: return .queue(queue, .purge)
        case 46: return .queue(queue, .purgeDead)
        case 47..<50: return .queue(queue, .revive)
        case 50..<54: return .queues(.state, queue)
        case 54: return .queues(.list, prng.chance(1, in: 2) ? "" : queue)
        case 55, 56: return .queues(.dead(from: prng.chance(1, in: 2) ? 0 : prng.below(400)), queue)
        default:
            var receiveOptions = ReceiveOptions()
            receiveOptions.count = prng.chance(1, in: 4) ? prng.int(in: 2..<6) : 1
            receiveOptions.visibility = options.randomDuration(500..<5_000, &prng)
            if prng.chance(2, in: 3) {
                receiveOptions.wait = options.randomDuration(100..<4_000, &prng)
            }
            receiveOptions.isFinal = prng.chance(1, in: 12)
            return .queue(queue, .receive(receiveOptions))
        }
    }

    private func send(
        to queue: String, _ operation: Int, _ prng: inout Prng
    ) -> ServiceMessage {
        var message = NewMessage(options.message("\(tag).\(operation)"))
        message.priority = prng.chance(1, in: 4) ? prng.int(in: 0..<10) : 0
        message.attempts = prng.int(in: 1..<6)
        if prng.chance(1, in: 4) { message.delay = options.randomDuration(1..<3_000, &prng) }
        if prng.chance(1, in: 6) { message.limit = prng.int(in: 1..<10) }
        if prng.chance(1, in: 6) { message.key = "k\(prng.below(3))" }
        return .queue(queue, .send(message))
    }

    private func process(_ item: Work, _ prng: inout Prng) -> ServiceMessage {
        switch prng.int(in: 0..<10) {
        case 0..<5: return .queue(item.queue, .acknowledge([item.receipt]))
        // Over HTTP, each message is acknowledged in its own request.
        case 5 where !options.speaksHTTP:
            let all = work.filter { $0.queue == item.queue }.map(\.receipt)
            return .queue(item.queue, .acknowledge(all))
        case 6, 7:
            return .queue(
                item.queue, .extend(item.receipt, options.randomDuration(200..<4_000, &prng)))
        default:
            let delay = prng.chance(1, in: 2) ? .zero : options.randomDuration(1..<2_000, &prng)
            if prng.chance(1, in: 3) {
                return .queue(item.queue, .refund(item.receipt, delay: delay))
            }
            return .queue(item.queue, .giveBack(item.receipt, delay: delay))
        }
    }

    private func finalRequest(_ operation: Int) -> ServiceMessage {
        if let item = work.last { return .queue(item.queue, .acknowledge([item.receipt])) }
        guard hasSent else {
            return .queue(queues[0], .send(NewMessage(options.message("\(tag).\(operation)"))))
        }
        var receiveOptions = ReceiveOptions()
        receiveOptions.visibility = .seconds(5)
        receiveOptions.wait = .seconds(3)
        return .queue(queues[0], .receive(receiveOptions))
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let answer = answer.answer(of: Queues.self)
        switch (request.command(to: Queues.self), answer) {
        case (nil, .state?), (nil, .dead?), (nil, .list?), (.purge?, .purged?),
            (.purgeDead?, .purged?), (.revive?, .revived?),
            (.extend?, .extended?):
            return true
        case (.receive?, .empty?):
            // Other clients have taken this client's message.
            if isQuiescing { hasSent = false }
            return true
        case (.send(let message)?, .sent?):
            if isQuiescing, message.key.isEmpty { hasSent = true }
            return true
        case (.send(let message)?, .full(let count)?): return count >= message.limit
        case (.receive(let receiveOptions)?, .received(let messages)?):
            if !receiveOptions.isFinal {
                work += messages.map { Work(queue: request.key, receipt: $0.receipt) }
            }
            return messages.count <= receiveOptions.count && messages.allSatisfy { $0.body != nil }
        case (.acknowledge(let receipts)?, .acknowledged?):
            if isQuiescing, hasSent { hasAcknowledged = true }
            receipts.forEach { drop($0) }
            return true
        case (.acknowledge(let receipts)?, .stale?):
            // Drop only the first receipt: the others may still be valid.
            drop(receipts[0])
            return true
        case (.giveBack(let receipt, _)?, .givenBack?), (.giveBack(let receipt, _)?, .stale?),
            (.refund(let receipt, _)?, .givenBack?), (.refund(let receipt, _)?, .stale?),
            (.extend(let receipt, _)?, .stale?):
            drop(receipt)
            return true
        default: return false
        }
    }

    private mutating func drop(_ receipt: QueueReceipt) {
        work.removeAll { $0.receipt == receipt }
    }
}
