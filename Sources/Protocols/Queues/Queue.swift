/// One queue: its messages, and the consumers that wait for one.
struct Queue: Equatable, Sendable {
    private(set) var messages = OrderedMap<UInt64, QueuedMessage>()
    /// By number, in order of arrival.
    private(set) var consumers = OrderedMap<UInt64, Consumer>()
    /// Recent deduplication keys, each with the message that was sent with it.
    private var keys = OrderedMap<TextKey, SentKey>()
    /// Estimated memory use.
    private(set) var byteCount = 0

    // Indexes, all derived from the three tables above.

    /// The messages that can be received, in order.
    private var ready = OrderedMap<Turn, Nothing>()
    private var dead = OrderedMap<UInt64, Nothing>()
    private var takenCount = 0
    /// When delays, deliveries, waits and deduplication keys expire.
    private var ends = OrderedMap<End, Nothing>()
    /// In-flight messages and waiting consumers, by the ticket of their `receive` command.
    private var asked = OrderedMap<Pair<Ticket, UInt64>, Nothing>()

    /// Higher priorities come first, then older messages.
    private struct Turn: Comparable, Sendable {
        let priority: Int
        let message: UInt64

        static func < (a: Turn, b: Turn) -> Bool {
            a.priority == b.priority ? a.message < b.message : a.priority > b.priority
        }
    }

    private struct End: Comparable, Sendable {
        let time: ClusterTime
        /// The number of a message or consumer. For a key, the number of the message sent with it.
        let number: UInt64
        let key: TextKey?

        static func < (a: End, b: End) -> Bool {
            (a.time, a.number, a.key == nil ? 0 : 1) < (b.time, b.number, b.key == nil ? 0 : 1)
        }
    }

    static func == (a: Queue, b: Queue) -> Bool {
        a.messages == b.messages && a.consumers == b.consumers && a.keys == b.keys
    }

    /// True if the queue can be removed without losing anything, including deduplication keys.
    var isEmpty: Bool { messages.isEmpty && consumers.isEmpty && keys.isEmpty }

    /// True if a message can be received.
    var hasReady: Bool { !ready.isEmpty }

    var deadCount: Int { dead.count }

    /// When the next delay, delivery, wait or key expires.
    var nextEnd: ClusterTime? { ends.first?.key.time }

    /// The counts reported by `stats`.
    func view(at stamp: ClusterTime) -> QueueView {
        var view = QueueView()
        view.ready = ready.count
        view.taken = takenCount
        view.dead = dead.count
        view.delayed = messages.count - ready.count - takenCount - dead.count
        view.waiting = consumers.count
        view.bytes = byteCount
        if let oldest = messages.first?.value.sentAt { view.oldest = max(.zero, stamp - oldest) }
        return view
    }

    // MARK: - Commands

    mutating func apply(
        _ command: QueueCommand, _ entry: inout Applied, _ numbers: inout UInt64
    ) -> Reply<QueueAnswer> {
        switch command {
        case .send(let new): return .done(send(new, &entry, &numbers))
        case .receive(let wish): return receive(wish, &entry, &numbers)
        case .acknowledge(let receipts):
            guard receipts.allSatisfy(holds) else { return .done(.stale) }
            for receipt in receipts { remove(receipt.message) }
            return .done(.acknowledged)
        case .giveBack(let receipt, let delay):
            guard holds(receipt) else { return .done(.stale) }
            giveBack(receipt.message, delay: delay, at: entry.stamp)
            deliver(&entry, &numbers)
            return .done(.givenBack)
        case .refund(let receipt, let delay):
            if holds(receipt) { move(receipt.message) { $0.deliveries -= 1 } }
            return apply(.giveBack(receipt, delay: delay), &entry, &numbers)
        case .extend(let receipt, let time):
            guard holds(receipt) else { return .done(.stale) }
            // The worker evidently has this message. Detach it from its ticket, so that it is not
            // revoked along with other messages that the same batch received.
            let ticket = entry.version >= 7 ? Ticket.noCommand : entry.ticket
            move(receipt.message) { message in
                message.place = .taken(receipt.delivery, ticket, until: entry.stamp + time)
            }
            return .done(.extended)
        case .revive:
            var count = 0
            while count < Queues.stepLimit, let number = dead.first?.key {
                move(number) { message in
                    message.deliveries = 0
                    message.place = .ready
                }
                count += 1
            }
            deliver(&entry, &numbers)
            return .done(.revived(count))
        case .purge:
            let count = messages.count
            var rest = Queue()
            for (number, consumer) in consumers { rest.add(consumer, number) }
            self = rest
            return .done(.purged(count))
        case .purgeDead:
            let numbers = dead.prefix(Queues.stepLimit).map(\.key)
            for number in numbers { remove(number) }
            return .done(.purged(numbers.count))
        }
    }

    private mutating func send(
        _ new: NewMessage, _ entry: inout Applied, _ numbers: inout UInt64
    ) -> QueueAnswer {
        let key = TextKey(new.key)
        if !new.key.isEmpty, let sent = keys[key] { return .sent(sent.message, isRepeated: true) }
        guard messages.count < new.limit else { return .full(messages.count) }
        let number = entry.count(&numbers)
        var message = QueuedMessage(new, at: entry.stamp)
        if new.delay > .zero { message.place = .delayed(until: entry.stamp + new.delay) }
        add(message, number)
        if !new.key.isEmpty {
            remember(key, SentKey(message: number, end: entry.stamp + Queues.keyLife))
        }
        deliver(&entry, &numbers)
        return .sent(number, isRepeated: false)
    }

    private mutating func receive(
        _ wish: QueueWish, _ entry: inout Applied, _ numbers: inout UInt64
    ) -> Reply<QueueAnswer> {
        let found = take(wish, for: entry.ticket, &entry, &numbers)
        if !found.isEmpty { return .done(.received(found)) }
        guard wish.wait > .zero else { return .done(.empty) }
        let consumer = Consumer(wish: wish, ticket: entry.ticket, end: entry.stamp + wish.wait)
        add(consumer, entry.count(&numbers))
        return .waiting
    }

    /// Takes the next ready messages, up to the requested count and the size limit of an answer.
    private mutating func take(
        _ wish: QueueWish, for ticket: Ticket, _ entry: inout Applied, _ numbers: inout UInt64
    ) -> [Delivery] {
        var found: [Delivery] = []
        var bytes = 0
        while found.count < wish.count, bytes < Queues.answerBytes, let turn = ready.first?.key {
            let delivery = entry.count(&numbers)
            move(turn.message) { message in
                message.deliveries += 1
                message.place = .taken(delivery, ticket, until: entry.stamp + wish.visibility)
                found.append(
                    Delivery(
                        receipt: QueueReceipt(message: turn.message, delivery: delivery),
                        count: message.deliveries, body: wish.isFinal ? message.body : nil))
                bytes += message.body.count
            }
            if wish.isFinal { remove(turn.message) }
        }
        return found
    }

    /// Delivers messages to waiting consumers, in order of arrival.
    private mutating func deliver(_ entry: inout Applied, _ numbers: inout UInt64) {
        while !ready.isEmpty, let (number, consumer) = consumers.first {
            leave(number)
            let found = take(consumer.wish, for: consumer.ticket, &entry, &numbers)
            entry.settle(consumer.ticket, QueueAnswer.received(found))
        }
    }

    /// True if the receipt is for the latest delivery and its visibility timeout has not expired.
    func holds(_ receipt: QueueReceipt) -> Bool {
        guard case .taken(receipt.delivery, _, _)? = messages[receipt.message]?.place else {
            return false
        }
        return true
    }

    /// Makes the message available again, immediately or after the delay. A message that has used
    /// its last attempt becomes a dead letter.
    private mutating func giveBack(_ number: UInt64, delay: Interval, at stamp: ClusterTime) {
        move(number) { message in
            message.place =
                message.deliveries >= message.attempts
                ? .dead : delay > .zero ? .delayed(until: stamp + delay) : .ready
        }
    }

    // MARK: - Cancellation and expiry

    /// Undoes a `receive` whose client disconnected before the answer: ends its wait, and requeues
    /// its messages without counting the delivery.
    mutating func cancel(_ ticket: Ticket, _ entry: inout Applied, _ numbers: inout UInt64) {
        for number in asked.partners(of: ticket, from: 0) {
            if consumers.contains(number) {
                leave(number)
            } else {
                move(number) { message in
                    message.deliveries -= 1
                    message.place = .ready
                }
            }
        }
        deliver(&entry, &numbers)
    }

    /// Expires up to `budget` delays, deliveries, waits and keys that are due.
    mutating func expire(
        _ entry: inout Applied, _ numbers: inout UInt64, _ budget: inout Int
    ) {
        while budget > 0, let end = ends.first?.key, end.time <= entry.stamp {
            budget -= 1
            if let key = end.key {
                forget(key)
            } else if let consumer = consumers[end.number] {
                leave(end.number)
                entry.settle(consumer.ticket, QueueAnswer.empty)
            } else if case .delayed? = messages[end.number]?.place {
                move(end.number) { $0.place = .ready }
            } else {
                giveBack(end.number, delay: .zero, at: entry.stamp)
            }
            deliver(&entry, &numbers)
        }
    }

    // MARK: - Tables

    mutating func add(_ message: QueuedMessage, _ number: UInt64) {
        messages[number] = message
        byteCount += QueuedMessage.weight + message.body.count
        index(message, number, isThere: true)
    }

    private mutating func remove(_ number: UInt64) {
        guard let message = messages.removeValue(forKey: number) else { return }
        byteCount -= QueuedMessage.weight + message.body.count
        index(message, number, isThere: false)
    }

    private mutating func move(_ number: UInt64, _ change: (inout QueuedMessage) -> Void) {
        guard let before = messages[number] else { return }
        index(before, number, isThere: false)
        messages.update(number, change)
        if let after = messages[number] { index(after, number, isThere: true) }
    }

    private mutating func index(_ message: QueuedMessage, _ number: UInt64, isThere: Bool) {
        let mark: Nothing? = isThere ? Nothing() : nil
        switch message.place {
        case .ready: ready[Turn(priority: message.priority, message: number)] = mark
        case .delayed(let end): ends[End(time: end, number: number, key: nil)] = mark
        case .taken(_, let ticket, let end):
            ends[End(time: end, number: number, key: nil)] = mark
            asked[Pair(ticket, number)] = mark
            takenCount += isThere ? 1 : -1
        case .dead: dead[number] = mark
        }
    }

    mutating func add(_ consumer: Consumer, _ number: UInt64) {
        consumers[number] = consumer
        byteCount += Consumer.weight
        ends[End(time: consumer.end, number: number, key: nil)] = Nothing()
        asked[Pair(consumer.ticket, number)] = Nothing()
    }

    private mutating func leave(_ number: UInt64) {
        guard let consumer = consumers.removeValue(forKey: number) else { return }
        byteCount -= Consumer.weight
        ends.removeValue(forKey: End(time: consumer.end, number: number, key: nil))
        asked.removeValue(forKey: Pair(consumer.ticket, number))
    }

    mutating func remember(_ key: TextKey, _ sent: SentKey) {
        keys[key] = sent
        byteCount += SentKey.weight + 2 * key.text.utf8.count
        ends[End(time: sent.end, number: sent.message, key: key)] = Nothing()
    }

    private mutating func forget(_ key: TextKey) {
        guard let sent = keys.removeValue(forKey: key) else { return }
        byteCount -= SentKey.weight + 2 * key.text.utf8.count
        ends.removeValue(forKey: End(time: sent.end, number: sent.message, key: key))
    }

    // MARK: - Queries

    /// The dead letters starting at `first`, as many as fit in one answer.
    func deadLetters(from first: UInt64) -> QueueAnswer {
        var found: [Delivery] = []
        var bytes = 0
        for (number, _) in dead.elements(from: first) {
            guard found.count < 100, bytes < Queues.answerBytes else {
                return .dead(found, next: number)
            }
            guard let message = messages[number] else { continue }
            found.append(
                Delivery(
                    receipt: QueueReceipt(message: number, delivery: 0), count: message.deliveries,
                    body: message.body))
            bytes += message.body.count
        }
        return .dead(found, next: nil)
    }

    /// Iterators over the three tables, for a snapshot.
    var parts: QueueParts {
        QueueParts(
            messages: messages.makeIterator(), consumers: consumers.makeIterator(),
            keys: keys.makeIterator())
    }
}

/// The part of a queue that is still to be written to a snapshot.
struct QueueParts: Sendable {
    var messages: OrderedMap<UInt64, QueuedMessage>.Iterator
    var consumers: OrderedMap<UInt64, Consumer>.Iterator
    var keys: OrderedMap<TextKey, SentKey>.Iterator
}

/// A message in a queue.
struct QueuedMessage: Wire {
    let body: [UInt8]
    let priority: Int
    let attempts: Int
    let sentAt: ClusterTime
    var deliveries = 0
    var place = Place.ready

    /// Estimated memory use in bytes, without the body.
    static let weight = 300

    enum Place: Wire {
        case ready
        case delayed(until: ClusterTime)
        /// The delivery number and the command that received it; `noCommand` once the worker has
        /// extended the visibility timeout.
        case taken(UInt64, Ticket, until: ClusterTime)
        case dead

        func write(to writer: inout ByteWriter) {
            switch self {
            case .ready: writer.write(byte: 0)
            case .delayed(let end): writer.write(kind: 1, end)
            case .taken(let delivery, let ticket, let end):
                writer.write(kind: 2, delivery, ticket, end)
            case .dead: writer.write(byte: 3)
            }
        }

        init(from reader: inout ByteReader) throws(DecodeError) {
            switch try reader.byte() {
            case 0: self = .ready
            case 1: self = .delayed(until: try reader.read())
            case 2: self = .taken(try reader.read(), try reader.read(), until: try reader.read())
            case 3: self = .dead
            default: throw .malformed
            }
        }
    }

    init(_ new: NewMessage, at stamp: ClusterTime) {
        body = new.body
        priority = new.priority
        attempts = new.attempts
        sentAt = stamp
    }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: body, priority, attempts, sentAt, deliveries, place)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        body = try reader.read()
        priority = try reader.read()
        attempts = try reader.read()
        sentAt = try reader.read()
        deliveries = try reader.read()
        place = try reader.read()
    }
}

/// A client that waits for a message.
struct Consumer {
    let wish: QueueWish
    let ticket: Ticket
    let end: ClusterTime

    static let weight = 300
}

extension Consumer: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: wish, ticket, end) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(wish: try reader.read(), ticket: try reader.read(), end: try reader.read())
    }
}

/// The message that was sent with a deduplication key. Until `end`, another message with the same
/// key is a duplicate.
struct SentKey {
    let message: UInt64
    let end: ClusterTime

    static let weight = 200
}

extension SentKey: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: message, end) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(message: try reader.read(), end: try reader.read())
    }
}
