/// A simple reference model of queues, as described in `docs/Queues.md`.
///
/// Each queue is three short lists: its messages, its waiting workers, and the deduplication keys
/// of recently sent messages.
struct QueueModel: Sendable {
    enum State: Equatable, Sendable {
        case ready
        case delayed
        /// Held by a worker under this delivery number. The command is nil once the worker has
        /// extended the visibility timeout.
        case taken(UInt64, CommandID?)
        case dead
    }

    struct Message: Sendable {
        let number: UInt64
        let content: NewMessage
        let sentAt: ClusterTime
        var deliveries = 0
        var state = State.ready
        /// When the delay or the visibility timeout expires.
        var expiresAt: ClusterTime?
    }

    struct Waiter: Sendable {
        let number: UInt64
        let options: ReceiveOptions
        let commandID: CommandID
        let expiresAt: ClusterTime
    }

    struct Key: Sendable {
        let text: String
        let message: UInt64
        let expiresAt: ClusterTime
    }

    struct Queue: Sendable {
        var messages: [Message] = []
        var waiters: [Waiter] = []
        var keys: [Key] = []

        var isEmpty: Bool { messages.isEmpty && waiters.isEmpty && keys.isEmpty }

        /// The index of the next message: the oldest one with the highest priority.
        var next: Int? {
            var best: Int?
            for (index, message) in messages.enumerated() where message.state == .ready {
                if let best, messages[best].content.priority >= message.content.priority {
                    continue
                }
                best = index
            }
            return best
        }

        func index(of receipt: QueueReceipt) -> Int? {
            messages.firstIndex {
                guard $0.number == receipt.message, case .taken(receipt.delivery, _) = $0.state
                else { return false }
                return true
            }
        }
    }

    private(set) var queues = SortedMap<TextKey, Queue>()
    private var lastNumber: UInt64 = 0

    // MARK: Commands

    mutating func apply(
        _ command: QueueCommand, to name: String, by commandID: CommandID, _ entry: inout ModelEntry
    ) -> ExpectedOutcome<QueueAnswer> {
        let key = TextKey(name)
        var queue = queues[key] ?? Queue()
        queues[key] = nil
        defer { if !queue.isEmpty { queues[key] = queue } }
        switch command {
        case .send(let new):
            if let known = queue.keys.first(where: { $0.text == new.key && !new.key.isEmpty }) {
                return .done(.sent(known.message, isRepeated: true))
            }
            guard queue.messages.count < new.limit else {
                return .refused(.full(queue.messages.count))
            }
            var message = Message(number: nextNumber(entry), content: new, sentAt: entry.stamp)
            if new.delay > .zero {
                message.state = .delayed
                message.expiresAt = entry.stamp + new.delay
            }
            queue.messages.append(message)
            if !new.key.isEmpty {
                // A key is remembered for five minutes.
                queue.keys.append(
                    Key(
                        text: new.key, message: message.number,
                        expiresAt: entry.stamp + .seconds(300)))
            }
            deliver(&queue, &entry)
            return .done(.sent(message.number, isRepeated: false))
        case .receive(let options):
            let found = take(options, by: commandID, from: &queue, entry)
            if !found.isEmpty { return .done(.received(found)) }
            guard options.wait > .zero else { return .refused(.empty) }
            queue.waiters.append(
                Waiter(
                    number: nextNumber(entry), options: options, commandID: commandID,
                    expiresAt: entry.stamp + options.wait))
            return .waiting
        case .acknowledge(let receipts):
            // Acknowledge all of them or none.
            guard receipts.allSatisfy({ queue.index(of: $0) != nil }) else {
                return .refused(.stale)
            }
            queue.messages.removeAll { message in
                receipts.contains { $0.message == message.number }
            }
            return .done(.acknowledged)
        case .giveBack(let receipt, let delay), .refund(let receipt, let delay):
            guard let index = queue.index(of: receipt) else { return .refused(.stale) }
            if case .refund = command { queue.messages[index].deliveries -= 1 }
            requeue(index, of: &queue, delay, entry)
            deliver(&queue, &entry)
            return .done(.givenBack)
        case .extend(let receipt, let time):
            guard let index = queue.index(of: receipt) else { return .refused(.stale) }
            queue.messages[index].expiresAt = entry.stamp + time
            queue.messages[index].state =
                .taken(receipt.delivery, entry.version >= 7 ? nil : commandID)
            return .done(.extended)
        case .revive:
            var count = 0
            for index in queue.messages.indices where queue.messages[index].state == .dead {
                queue.messages[index].state = .ready
                queue.messages[index].deliveries = 0
                count += 1
            }
            deliver(&queue, &entry)
            return .done(.revived(count))
        case .purge:
            let count = queue.messages.count
            queue.messages = []
            queue.keys = []
            return .done(.purged(count))
        case .purgeDead:
            let count = queue.messages.count { $0.state == .dead }
            queue.messages.removeAll { $0.state == .dead }
            return .done(.purged(count))
        default: return .refused(.notFound)
        }
    }

    private mutating func nextNumber(_ entry: ModelEntry) -> UInt64 {
        lastNumber = entry.number(after: lastNumber)
        return lastNumber
    }

    private mutating func take(
        _ options: ReceiveOptions, by commandID: CommandID, from queue: inout Queue,
        _ entry: ModelEntry
    ) -> [Delivery] {
        var found: [Delivery] = []
        while found.count < options.count, let index = queue.next {
            let delivery = nextNumber(entry)
            queue.messages[index].deliveries += 1
            queue.messages[index].state = .taken(delivery, commandID)
            queue.messages[index].expiresAt = entry.stamp + options.visibility
            let message = queue.messages[index]
            found.append(
                Delivery(
                    receipt: QueueReceipt(message: message.number, delivery: delivery),
                    count: message.deliveries, body: options.isFinal ? message.content.body : nil))
            if options.isFinal { queue.messages.remove(at: index) }
        }
        return found
    }

    /// Gives messages to the first waiting workers.
    private mutating func deliver(_ queue: inout Queue, _ entry: inout ModelEntry) {
        while queue.next != nil, let waiter = queue.waiters.first {
            queue.waiters.removeFirst()
            let found = take(waiter.options, by: waiter.commandID, from: &queue, entry)
            entry.settle(waiter.commandID, Queues.self, QueueAnswer.received(found))
        }
    }

    /// Returns a message to the queue, or makes it a dead letter after too many attempts.
    private func requeue(
        _ index: Int, of queue: inout Queue, _ delay: Interval, _ entry: ModelEntry
    ) {
        let message = queue.messages[index]
        queue.messages[index].expiresAt = nil
        if message.deliveries >= message.content.attempts {
            queue.messages[index].state = .dead
        } else if delay > .zero {
            queue.messages[index].state = .delayed
            queue.messages[index].expiresAt = entry.stamp + delay
        } else {
            queue.messages[index].state = .ready
        }
    }

    // MARK: Cancellation and expiry

    /// Cancels a wait, or returns the messages of a worker that disconnected before it got its
    /// answer. Such a delivery does not count as an attempt.
    mutating func cancel(_ commandID: CommandID, of name: String, _ entry: inout ModelEntry) {
        let key = TextKey(name)
        guard var queue = queues[key] else { return }
        queues[key] = nil
        queue.waiters.removeAll { $0.commandID == commandID }
        for index in queue.messages.indices {
            guard case .taken(_, commandID?) = queue.messages[index].state else { continue }
            queue.messages[index].state = .ready
            queue.messages[index].expiresAt = nil
            queue.messages[index].deliveries -= 1
        }
        deliver(&queue, &entry)
        if !queue.isEmpty { queues[key] = queue }
    }

    private typealias Expiry = (time: ClusterTime, number: UInt64, isKey: Int)

    private static func firstExpiry(of queue: Queue) -> Expiry? {
        var expiries = queue.messages.compactMap { message in
            message.expiresAt.map { ($0, message.number, 0) }
        }
        expiries += queue.waiters.map { ($0.expiresAt, $0.number, 0) }
        expiries += queue.keys.map { ($0.expiresAt, $0.message, 1) }
        return expiries.min(by: <)
    }

    /// When the next delay, delivery, wait or key expires.
    var nextExpiry: ClusterTime? {
        queues.compactMap { Self.firstExpiry(of: $0.value)?.time }.min()
    }

    /// Expires delays, deliveries, waits and keys in time order, one queue at a time.
    mutating func expire(_ entry: inout ModelEntry) {
        let due = queues.compactMap { key, queue in
            Self.firstExpiry(of: queue).flatMap { $0.time <= entry.stamp ? ($0.time, key) : nil }
        }
        for (_, key) in due.sorted(by: <) {
            guard var queue = queues[key] else { continue }
            queues[key] = nil
            while let expiry = Self.firstExpiry(of: queue), expiry.time <= entry.stamp {
                handleExpiry(expiry, of: &queue, &entry)
                deliver(&queue, &entry)
            }
            if !queue.isEmpty { queues[key] = queue }
        }
    }

    private mutating func handleExpiry(
        _ expiry: Expiry, of queue: inout Queue, _ entry: inout ModelEntry
    ) {
        if expiry.isKey == 1 {
            queue.keys.removeAll { $0.message == expiry.number }
        } else if let index = queue.waiters.firstIndex(where: { $0.number == expiry.number }) {
            let waiter = queue.waiters.remove(at: index)
            entry.settle(waiter.commandID, Queues.self, QueueAnswer.empty)
        } else if let index = queue.messages.firstIndex(where: { $0.number == expiry.number }) {
            if queue.messages[index].state == .delayed {
                queue.messages[index].state = .ready
                queue.messages[index].expiresAt = nil
            } else {
                requeue(index, of: &queue, .zero, entry)
            }
        }
    }

    // MARK: Queries

    /// The body of the message that a worker holds with this receipt.
    func content(of receipt: QueueReceipt, in name: String) -> [UInt8]? {
        guard let queue = queues[TextKey(name)], let index = queue.index(of: receipt) else {
            return nil
        }
        return queue.messages[index].content.body
    }

    /// The cluster time of an answer, derived from the age of the oldest message. Nil if the queue
    /// has no messages.
    func time(of name: String, _ view: QueueView) -> ClusterTime? {
        queues[TextKey(name)]?.messages.first.map { $0.sentAt + view.oldest }
    }

    /// The answer to a query, without the queue's memory usage.
    func answer(_ query: QueueQuery, of name: String, at now: ClusterTime) -> QueueAnswer {
        switch query {
        case .state: return .state(view(of: queues[TextKey(name)] ?? Queue(), at: now))
        case .list:
            let named = queues.filter { $0.key >= TextKey(name) }.map {
                NamedQueue(name: $0.key.text, view: view(of: $0.value, at: now))
            }
            return .list(named, next: nil)
        case .dead(let first):
            let dead = (queues[TextKey(name)] ?? Queue()).messages.filter {
                $0.state == .dead && $0.number >= first
            }
            let deadLetters = dead.prefix(100).map {
                Delivery(
                    receipt: QueueReceipt(message: $0.number, delivery: 0), count: $0.deliveries,
                    body: $0.content.body)
            }
            return .dead(deadLetters, next: dead.count > 100 ? dead[100].number : nil)
        default: return .notFound
        }
    }

    private func view(of queue: Queue, at now: ClusterTime) -> QueueView {
        var view = QueueView()
        for message in queue.messages {
            switch message.state {
            case .ready: view.ready += 1
            case .delayed: view.delayed += 1
            case .taken: view.taken += 1
            case .dead: view.dead += 1
            }
        }
        view.waiting = queue.waiters.count
        view.oldest = queue.messages.first.map { max(.zero, now - $0.sentAt) } ?? .zero
        return view
    }
}
