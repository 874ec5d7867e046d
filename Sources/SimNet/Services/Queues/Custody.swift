/// No message is lost, redelivered after its acknowledgement, or held by two workers at once.
struct Custody: QuestionChecker {
    static let name = "custody"
    /// How many deliveries were checked, plus how many messages were looked up at the end.
    private(set) var exercised = 0

    struct Question: Sendable {
        var queue: String
        var command: QueueCommand
        var at: Instant
    }

    /// A delivery that a client has received.
    private struct Hold: Sendable {
        var delivery: UInt64
        var client: ClientID
        var toldAt: Instant
        /// The time until which no other client may receive the message. Zero once the client has
        /// asked to return it, because that request may take effect at any time.
        var until: Instant
    }

    private struct Message: Sendable {
        var queue: String
        /// A client received confirmation that it was enqueued.
        var isSent = false
        /// A client may have removed it.
        var mayBeGone = false
        /// The delivery whose acknowledgement was confirmed.
        var doneBy: UInt64?
        var holds: [Hold] = []
    }

    var questions: [Asked: Question] = [:]
    private var messages = OrderedMap<UInt64, Message>()
    /// The bodies of all messages. Each body is sent only once.
    private var contents: Set<[UInt8]> = []
    /// The message that was first sent with each deduplication key, and when.
    private var keys: [String: (message: UInt64, at: Instant)] = [:]
    /// How many messages unanswered receive requests may have removed permanently.
    private var taken: [String: Int] = [:]
    /// How many purges are in flight.
    private var purging: [String: Int] = [:]
    /// The last time at which a purge may have removed all messages.
    private var purged: [String: Instant] = [:]

    mutating func asks(_ request: ServiceMessage, at now: Instant) -> Question? {
        // `ModelChecker` covers the queues that batches modify.
        guard let command = request.command(to: Queues.self),
            !BatchUse.others.contains(request.key)
        else { return nil }
        begins(command, request.key, now)
        return Question(queue: request.key, command: command, at: now)
    }

    /// A request was sent, and may take effect at any time from now on.
    private mutating func begins(_ command: QueueCommand, _ queue: String, _ now: Instant) {
        switch command {
        case .send(let message): contents.insert(message.body)
        case .receive(let wish): if wish.isFinal { taken[queue, default: 0] += wish.count }
        case .acknowledge(let receipts):
            for receipt in receipts {
                messages[receipt.message]?.mayBeGone = true
                limit(receipt) { _ in .zero }
            }
        case .giveBack(let receipt, _), .refund(let receipt, _): limit(receipt) { _ in .zero }
        case .extend(let receipt, let time):
            // An extension may also shorten the visibility timeout.
            limit(receipt) { min($0, Self.end(of: time, from: now)) }
        // Clients cannot know which messages are dead letters; `ModelChecker` covers that.
        case .purge, .purgeDead:
            for (number, message) in messages where message.queue == queue {
                messages[number]?.mayBeGone = true
                if command == .purge { messages[number]?.holds = [] }
            }
            purging[queue, default: 0] += 1
            purged[queue] = .distantFuture
        case .revive: break
        }
    }

    private mutating func purgeEnded(_ queue: String, _ now: Instant) {
        purging[queue, default: 0] -= 1
        if purging[queue] == 0 { purged[queue] = now }
    }

    /// Changes the time until which no other client may receive a message.
    private mutating func limit(_ receipt: QueueReceipt, _ end: (Instant) -> Instant) {
        guard var message = messages[receipt.message] else { return }
        for place in message.holds.indices
        where message.holds[place].delivery == receipt.delivery {
            message.holds[place].until = end(message.holds[place].until)
        }
        messages[receipt.message] = message
    }

    mutating func hears(
        _ answer: ServiceMessage?, to question: Question, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        switch question.command {
        case .receive(let wish) where wish.isFinal:
            taken[question.queue, default: 0] -= wish.count
        case .purge, .purgeDead: purgeEnded(question.queue, now)
        default: break
        }
        switch (question.command, answer?.answer(of: Queues.self)) {
        case (.send(let new), .sent(let number, isRepeated: false)?):
            let mayBeGone = question.at < purged[question.queue] ?? .zero
            if !new.key.isEmpty { try putIn(number, under: new.key, question) }
            messages.update(number, default: Message(queue: question.queue)) {
                $0.isSent = true
                if mayBeGone { $0.mayBeGone = true }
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
                messages[receipt.message]?.doneBy = receipt.delivery
            }
        case (.receive(let wish), .received(let deliveries)?):
            let until = Self.end(of: wish.visibility, from: question.at)
            for delivery in deliveries {
                try received(
                    delivery, question.queue,
                    Hold(
                        delivery: delivery.receipt.delivery, client: client, toldAt: now,
                        until: wish.isFinal ? now : until), isFinal: wish.isFinal)
            }
        case (.extend(let receipt, let time), .extended?):
            limit(receipt) { $0 == .zero ? .zero : Self.end(of: time, from: question.at) }
        default: break
        }
    }

    /// A second message with the same key must not be added within five minutes.
    private mutating func putIn(
        _ number: UInt64, under key: String, _ question: Question
    ) throws(Violation) {
        let name = "\(question.queue)/\(key)"
        if let first = keys[name], first.message != number, question.at - first.at < .seconds(280),
            purged[question.queue] ?? .zero < min(first.at, question.at)
        {
            throw Violation(
                Self.name,
                "messages \(first.message) and \(number) of \(question.queue) have one key")
        }
        keys[name] = (number, question.at)
    }

    private mutating func received(
        _ delivery: Delivery, _ queue: String, _ hold: Hold, isFinal: Bool
    ) throws(Violation) {
        exercised += 1
        let number = delivery.receipt.message
        guard let body = delivery.body, contents.contains(body) else {
            throw Violation(Self.name, "message \(number) of \(queue) has a content nobody sent")
        }
        var message = messages[number] ?? Message(queue: queue)
        if let done = message.doneBy, done < hold.delivery {
            throw Violation(
                Self.name,
                "client \(hold.client.rawValue) got message \(number) by delivery \(hold.delivery), "
                    + "and it was acknowledged by delivery \(done)")
        }
        for other in message.holds {
            let (first, second) = other.delivery < hold.delivery ? (other, hold) : (hold, other)
            try Self.require(
                first.delivery == second.delivery || second.toldAt >= first.until,
                "client \(second.client.rawValue) got message \(number) of \(queue) while it was "
                    + "client \(first.client.rawValue)'s")
        }
        message.holds.removeAll { $0.until <= hold.toldAt && $0.delivery < hold.delivery }
        message.holds.append(hold)
        if isFinal { message.mayBeGone = true }
        messages[number] = message
    }

    /// Every message that no client can have removed must still be in its queue.
    mutating func finished(_ state: ReplicatedState) throws(Violation) {
        guard let queues = state.services.state(of: Queues.self) else { return }
        var missing: [String: Int] = [:]
        for (number, message) in messages {
            exercised += 1
            let isThere = queues.contains(number, in: message.queue)
            try Self.require(
                !isThere || message.doneBy == nil,
                "message \(number) of \(message.queue) was acknowledged and is still there")
            guard message.isSent, !message.mayBeGone, !isThere else { continue }
            missing[message.queue, default: 0] += 1
            try Self.require(
                missing[message.queue, default: 0] <= taken[message.queue, default: 0],
                "message \(number) of \(message.queue) was sent, nobody removed it, and it is gone")
        }
    }
}
