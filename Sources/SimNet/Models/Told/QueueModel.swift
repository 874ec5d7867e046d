/// A simple reference model of queues, as described in `docs/Queues.md`.
///
/// Each queue is three short lists: its messages, its waiting workers, and the deduplication keys
/// of recently sent messages.
struct QueueModel: Sendable {
    enum Place: Equatable, Sendable {
        case ready
        case delayed
        /// Held by a worker under this delivery number. The command is nil once the worker has
        /// extended the visibility timeout.
        case taken(UInt64, Asker?)
        case dead
    }

    struct Message: Sendable {
        let number: UInt64
        let content: NewMessage
        let sentAt: ClusterTime
        var deliveries = 0
        var place = Place.ready
        /// When the delay or the visibility timeout expires.
        var end: ClusterTime?
    }

    struct Waiter: Sendable {
        let number: UInt64
        let wish: QueueWish
        let asker: Asker
        let end: ClusterTime
    }

    struct Key: Sendable {
        let text: String
        let message: UInt64
        let end: ClusterTime
    }

    struct Queue: Sendable {
        var messages: [Message] = []
        var waiters: [Waiter] = []
        var keys: [Key] = []

        var isEmpty: Bool { messages.isEmpty && waiters.isEmpty && keys.isEmpty }

        /// The index of the next message: the oldest one with the highest priority.
        var next: Int? {
            var best: Int?
            for (place, message) in messages.enumerated() where message.place == .ready {
                if let best, messages[best].content.priority >= message.content.priority {
                    continue
                }
                best = place
            }
            return best
        }

        func place(of receipt: QueueReceipt) -> Int? {
            messages.firstIndex {
                guard $0.number == receipt.message, case .taken(receipt.delivery, _) = $0.place
                else { return false }
                return true
            }
        }
    }

    private(set) var queues = SortedMap<TextKey, Queue>()
    private var lastNumber: UInt64 = 0

    // MARK: Commands

    mutating func apply(
        _ command: QueueCommand, to name: String, by asker: Asker, _ entry: inout ModelEntry
    ) -> Meant<QueueAnswer> {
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
                message.place = .delayed
                message.end = entry.stamp + new.delay
            }
            queue.messages.append(message)
            if !new.key.isEmpty {
                // A key is remembered for five minutes.
                queue.keys.append(
                    Key(text: new.key, message: message.number, end: entry.stamp + .seconds(300)))
            }
            deliver(&queue, &entry)
            return .done(.sent(message.number, isRepeated: false))
        case .receive(let wish):
            let found = take(wish, by: asker, from: &queue, entry)
            if !found.isEmpty { return .done(.received(found)) }
            guard wish.wait > .zero else { return .refused(.empty) }
            queue.waiters.append(
                Waiter(
                    number: nextNumber(entry), wish: wish, asker: asker,
                    end: entry.stamp + wish.wait))
            return .waiting
        case .acknowledge(let receipts):
            // Acknowledge all of them or none.
            guard receipts.allSatisfy({ queue.place(of: $0) != nil }) else {
                return .refused(.stale)
            }
            queue.messages.removeAll { message in
                receipts.contains { $0.message == message.number }
            }
            return .done(.acknowledged)
        case .giveBack(let receipt, let delay), .refund(let receipt, let delay):
            guard let place = queue.place(of: receipt) else { return .refused(.stale) }
            if case .refund = command { queue.messages[place].deliveries -= 1 }
            giveBack(place, of: &queue, delay, entry)
            deliver(&queue, &entry)
            return .done(.givenBack)
        case .extend(let receipt, let time):
            guard let place = queue.place(of: receipt) else { return .refused(.stale) }
            queue.messages[place].end = entry.stamp + time
            queue.messages[place].place =
                .taken(receipt.delivery, entry.version >= 7 ? nil : asker)
            return .done(.extended)
        case .revive:
            var count = 0
            for place in queue.messages.indices where queue.messages[place].place == .dead {
                queue.messages[place].place = .ready
                queue.messages[place].deliveries = 0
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
            let count = queue.messages.count { $0.place == .dead }
            queue.messages.removeAll { $0.place == .dead }
            return .done(.purged(count))
        }
    }

    private mutating func nextNumber(_ entry: ModelEntry) -> UInt64 {
        lastNumber = entry.number(after: lastNumber)
        return lastNumber
    }

    private mutating func take(
        _ wish: QueueWish, by asker: Asker, from queue: inout Queue, _ entry: ModelEntry
    ) -> [Delivery] {
        var found: [Delivery] = []
        while found.count < wish.count, let place = queue.next {
            let delivery = nextNumber(entry)
            queue.messages[place].deliveries += 1
            queue.messages[place].place = .taken(delivery, asker)
            queue.messages[place].end = entry.stamp + wish.visibility
            let message = queue.messages[place]
            found.append(
                Delivery(
                    receipt: QueueReceipt(message: message.number, delivery: delivery),
                    count: message.deliveries, body: wish.isFinal ? message.content.body : nil))
            if wish.isFinal { queue.messages.remove(at: place) }
        }
        return found
    }

    /// Gives messages to the first waiting workers.
    private mutating func deliver(_ queue: inout Queue, _ entry: inout ModelEntry) {
        while queue.next != nil, let waiter = queue.waiters.first {
            queue.waiters.removeFirst()
            let found = take(waiter.wish, by: waiter.asker, from: &queue, entry)
            entry.settle(waiter.asker, Queues.self, QueueAnswer.received(found))
        }
    }

    /// Returns a message to the queue, or makes it a dead letter after too many attempts.
    private func giveBack(
        _ place: Int, of queue: inout Queue, _ delay: Interval, _ entry: ModelEntry
    ) {
        let message = queue.messages[place]
        queue.messages[place].end = nil
        if message.deliveries >= message.content.attempts {
            queue.messages[place].place = .dead
        } else if delay > .zero {
            queue.messages[place].place = .delayed
            queue.messages[place].end = entry.stamp + delay
        } else {
            queue.messages[place].place = .ready
        }
    }

    // MARK: Cancellation and expiry

    /// Cancels a wait, or returns the messages of a worker that disconnected before it got its
    /// answer. Such a delivery does not count as an attempt.
    mutating func cancel(_ asker: Asker, of name: String, _ entry: inout ModelEntry) {
        let key = TextKey(name)
        guard var queue = queues[key] else { return }
        queues[key] = nil
        queue.waiters.removeAll { $0.asker == asker }
        for place in queue.messages.indices {
            guard case .taken(_, asker?) = queue.messages[place].place else { continue }
            queue.messages[place].place = .ready
            queue.messages[place].end = nil
            queue.messages[place].deliveries -= 1
        }
        deliver(&queue, &entry)
        if !queue.isEmpty { queues[key] = queue }
    }

    private typealias End = (time: ClusterTime, number: UInt64, isKey: Int)

    private static func firstEnd(of queue: Queue) -> End? {
        var ends = queue.messages.compactMap { message in
            message.end.map { ($0, message.number, 0) }
        }
        ends += queue.waiters.map { ($0.end, $0.number, 0) }
        ends += queue.keys.map { ($0.end, $0.message, 1) }
        return ends.min(by: <)
    }

    /// When the next delay, delivery, wait or key expires.
    var nextEnd: ClusterTime? { queues.compactMap { Self.firstEnd(of: $0.value)?.time }.min() }

    /// Expires delays, deliveries, waits and keys in time order, one queue at a time.
    mutating func expire(_ entry: inout ModelEntry) {
        let over = queues.compactMap { key, queue in
            Self.firstEnd(of: queue).flatMap { $0.time <= entry.stamp ? ($0.time, key) : nil }
        }
        for (_, key) in over.sorted(by: <) {
            guard var queue = queues[key] else { continue }
            queues[key] = nil
            while let end = Self.firstEnd(of: queue), end.time <= entry.stamp {
                this(end, of: &queue, &entry)
                deliver(&queue, &entry)
            }
            if !queue.isEmpty { queues[key] = queue }
        }
    }

    private mutating func this(_ end: End, of queue: inout Queue, _ entry: inout ModelEntry) {
        if end.isKey == 1 {
            queue.keys.removeAll { $0.message == end.number }
        } else if let place = queue.waiters.firstIndex(where: { $0.number == end.number }) {
            let waiter = queue.waiters.remove(at: place)
            entry.settle(waiter.asker, Queues.self, QueueAnswer.empty)
        } else if let place = queue.messages.firstIndex(where: { $0.number == end.number }) {
            if queue.messages[place].place == .delayed {
                queue.messages[place].place = .ready
                queue.messages[place].end = nil
            } else {
                giveBack(place, of: &queue, .zero, entry)
            }
        }
    }

    // MARK: Queries

    /// The body of the message that a worker holds with this receipt.
    func content(of receipt: QueueReceipt, in name: String) -> [UInt8]? {
        guard let queue = queues[TextKey(name)], let place = queue.place(of: receipt) else {
            return nil
        }
        return queue.messages[place].content.body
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
                $0.place == .dead && $0.number >= first
            }
            let letters = dead.prefix(100).map {
                Delivery(
                    receipt: QueueReceipt(message: $0.number, delivery: 0), count: $0.deliveries,
                    body: $0.content.body)
            }
            return .dead(letters, next: dead.count > 100 ? dead[100].number : nil)
        }
    }

    private func view(of queue: Queue, at now: ClusterTime) -> QueueView {
        var view = QueueView()
        for message in queue.messages {
            switch message.place {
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
