/// Sends messages to a few queues and processes those that it receives, sometimes unsuccessfully.
struct QueueUse: ServiceUse {
    private struct Work: Equatable, Sendable {
        let queue: String
        let receipt: QueueReceipt
    }

    private let queues: [String]
    /// The prefix of its messages.
    private let tag: String
    private let habits: ServiceHabits
    private var work: [Work] = []
    /// The client has sent a message since faults stopped.
    private var hasSent = false
    /// It has also received and acknowledged a message.
    private var hasWorked = false

    init(_ habits: ServiceHabits, _ id: ClientID) {
        queues = habits.keys
        tag = habits.tag ?? "c\(id.rawValue)"
        self.habits = habits
    }

    /// Shows that a message can be sent, received and acknowledged.
    var isSatisfied: Bool { hasSent && hasWorked }

    mutating func next(_ operation: Int, isLast: Bool, _ prng: inout Prng) -> ServiceMessage {
        let queue = queues[prng.int(in: 0..<queues.count)]
        if isLast { return last(operation) }
        if let one = work.first, prng.chance(3, in: 4) { return treat(one, &prng) }
        switch prng.int(in: 0..<100) {
        case 0..<45: return send(to: queue, operation, &prng)
        case 45: return .queue(queue, .purge)
        case 46: return .queue(queue, .purgeDead)
        case 47..<50: return .queue(queue, .revive)
        case 50..<54: return .queues(.state, queue)
        case 54: return .queues(.list, prng.chance(1, in: 2) ? "" : queue)
        case 55, 56: return .queues(.dead(from: prng.chance(1, in: 2) ? 0 : prng.below(400)), queue)
        default:
            var wish = QueueWish()
            wish.count = prng.chance(1, in: 4) ? prng.int(in: 2..<6) : 1
            wish.visibility = habits.time(500..<5_000, &prng)
            if prng.chance(2, in: 3) { wish.wait = habits.time(100..<4_000, &prng) }
            wish.isFinal = prng.chance(1, in: 12)
            return .queue(queue, .receive(wish))
        }
    }

    private func send(
        to queue: String, _ operation: Int, _ prng: inout Prng
    ) -> ServiceMessage {
        var message = NewMessage(habits.message("\(tag).\(operation)"))
        message.priority = prng.chance(1, in: 4) ? prng.int(in: 0..<10) : 0
        message.attempts = prng.int(in: 1..<6)
        if prng.chance(1, in: 4) { message.delay = habits.time(1..<3_000, &prng) }
        if prng.chance(1, in: 6) { message.limit = prng.int(in: 1..<10) }
        if prng.chance(1, in: 6) { message.key = "k\(prng.below(3))" }
        return .queue(queue, .send(message))
    }

    private func treat(_ one: Work, _ prng: inout Prng) -> ServiceMessage {
        switch prng.int(in: 0..<10) {
        case 0..<5: return .queue(one.queue, .acknowledge([one.receipt]))
        // Over HTTP, each message is acknowledged in its own request.
        case 5 where !habits.speaksHTTP:
            let all = work.filter { $0.queue == one.queue }.map(\.receipt)
            return .queue(one.queue, .acknowledge(all))
        case 6, 7: return .queue(one.queue, .extend(one.receipt, habits.time(200..<4_000, &prng)))
        default:
            let delay = prng.chance(1, in: 2) ? .zero : habits.time(1..<2_000, &prng)
            if prng.chance(1, in: 3) {
                return .queue(one.queue, .refund(one.receipt, delay: delay))
            }
            return .queue(one.queue, .giveBack(one.receipt, delay: delay))
        }
    }

    private func last(_ operation: Int) -> ServiceMessage {
        if let one = work.last { return .queue(one.queue, .acknowledge([one.receipt])) }
        guard hasSent else {
            return .queue(queues[0], .send(NewMessage(habits.message("\(tag).\(operation)"))))
        }
        var wish = QueueWish()
        wish.visibility = .seconds(5)
        wish.wait = .seconds(3)
        return .queue(queues[0], .receive(wish))
    }

    mutating func take(
        _ answer: ServiceMessage, to request: ServiceMessage, isLast: Bool
    ) -> Bool {
        let answer = answer.answer(of: Queues.self)
        switch (request.command(to: Queues.self), answer) {
        case (nil, .state?), (nil, .dead?), (nil, .list?), (.purge?, .purged?),
            (.purgeDead?, .purged?), (.revive?, .revived?),
            (.extend?, .extended?):
            return true
        case (.receive?, .empty?):
            // Other clients have taken this client's message.
            if isLast { hasSent = false }
            return true
        case (.send(let message)?, .sent?):
            if isLast, message.key.isEmpty { hasSent = true }
            return true
        case (.send(let message)?, .full(let count)?): return count >= message.limit
        case (.receive(let wish)?, .received(let messages)?):
            if !wish.isFinal {
                work += messages.map { Work(queue: request.key, receipt: $0.receipt) }
            }
            return messages.count <= wish.count && messages.allSatisfy { $0.body != nil }
        case (.acknowledge(let receipts)?, .acknowledged?):
            if isLast, hasSent { hasWorked = true }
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
