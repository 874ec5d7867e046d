/// One queue: its messages, and the consumers that wait for one.
struct Queue: Equatable, Sendable {
    private(set) var messages = OrderedMap<UInt64, QueuedMessage>()
    /// By number, in order of arrival.
    private(set) var consumers = OrderedMap<UInt64, Consumer>()
    /// Recent deduplication keys, each with the message that was sent with it.
    private var keys = OrderedMap<TextKey, DeduplicationRecord>()
    /// Estimated memory use.
    private(set) var byteCount = 0

    // Indexes, all derived from the three tables above.

    /// The messages that can be received, in order.
    private var ready = OrderedMap<ReadyKey, Nothing>()
    private var dead = OrderedMap<UInt64, Nothing>()
    private var inFlightCount = 0
    /// When delays, deliveries, waits and deduplication keys expire.
    private var expiries = OrderedMap<Expiry, Nothing>()
    /// In-flight messages and waiting consumers, by the ticket of their `receive` command.
    private var byTicket = OrderedMap<Pair<Ticket, UInt64>, Nothing>()

    /// Higher priorities come first, then older messages.
    private struct ReadyKey: Comparable, Sendable {
        let priority: Int
        let message: UInt64

        static func < (a: ReadyKey, b: ReadyKey) -> Bool {
            a.priority == b.priority ? a.message < b.message : a.priority > b.priority
        }
    }

    private struct Expiry: Comparable, Sendable {
        let time: ClusterTime
        /// The number of a message or consumer. For a key, the number of the message sent with it.
        let number: UInt64
        let key: TextKey?

        static func < (a: Expiry, b: Expiry) -> Bool {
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
    var nextExpiry: ClusterTime? { expiries.first?.key.time }

    /// The counts reported by `stats`.
    func view(at stamp: ClusterTime) -> QueueView {
        var view = QueueView()
        view.ready = ready.count
        view.taken = inFlightCount
        view.dead = dead.count
        view.delayed = messages.count - ready.count - inFlightCount - dead.count
        view.waiting = consumers.count
        view.bytes = byteCount
        if let oldest = messages.first?.value.sentAt { view.oldest = max(.zero, stamp - oldest) }
        return view
    }

    // MARK: - Commands

    mutating func apply(
        _ command: QueueCommand, _ entry: inout AppliedEntry, _ numbers: inout UInt64
    ) -> Reply<QueueAnswer> {
        switch command {
        case .send(let new): return .done(send(new, &entry, &numbers))
        case .receive(let options): return receive(options, &entry, &numbers)
        case .acknowledge(let receipts):
            guard receipts.allSatisfy(isCurrent) else { return .done(.stale) }
            for receipt in receipts { remove(receipt.message) }
            return .done(.acknowledged)
        case .giveBack(let receipt, let delay):
            guard isCurrent(receipt) else { return .done(.stale) }
            requeue(receipt.message, delay: delay, at: entry.stamp)
            deliver(&entry, &numbers)
            return .done(.givenBack)
        case .refund(let receipt, let delay):
            if isCurrent(receipt) { updateMessage(receipt.message) { $0.deliveries -= 1 } }
            return apply(.giveBack(receipt, delay: delay), &entry, &numbers)
        case .extend(let receipt, let time):
            guard isCurrent(receipt) else { return .done(.stale) }
            // The worker evidently has this message. Detach it from its ticket, so that it is not
            // revoked along with other messages that the same batch received.
            let ticket = entry.version >= 7 ? Ticket.noCommand : entry.ticket
            updateMessage(receipt.message) { message in
                message.state = .inFlight(receipt.delivery, ticket, until: entry.stamp + time)
            }
            return .done(.extended)
        case .revive:
            var count = 0
            while count < Queues.maxWorkPerEntry, let number = dead.first?.key {
                updateMessage(number) { message in
                    message.deliveries = 0
                    message.state = .ready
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
            let numbers = dead.prefix(Queues.maxWorkPerEntry).map(\.key)
            for number in numbers { remove(number) }
            return .done(.purged(numbers.count))
        }
    }

    private mutating func send(
        _ new: NewMessage, _ entry: inout AppliedEntry, _ numbers: inout UInt64
    ) -> QueueAnswer {
        let key = TextKey(new.key)
        if !new.key.isEmpty, let sent = keys[key] { return .sent(sent.message, isRepeated: true) }
        guard messages.count < new.limit else { return .full(messages.count) }
        let number = entry.increment(&numbers)
        var message = QueuedMessage(new, at: entry.stamp)
        if new.delay > .zero { message.state = .delayed(until: entry.stamp + new.delay) }
        add(message, number)
        if !new.key.isEmpty {
            addKey(
                key,
                DeduplicationRecord(
                    message: number, expiresAt: entry.stamp + Queues.deduplicationWindow))
        }
        deliver(&entry, &numbers)
        return .sent(number, isRepeated: false)
    }

    private mutating func receive(
        _ options: ReceiveOptions, _ entry: inout AppliedEntry, _ numbers: inout UInt64
    ) -> Reply<QueueAnswer> {
        let found = takeMessages(options, for: entry.ticket, &entry, &numbers)
        if !found.isEmpty { return .done(.received(found)) }
        guard options.wait > .zero else { return .done(.empty) }
        let consumer = Consumer(
            options: options, ticket: entry.ticket, expiresAt: entry.stamp + options.wait)
        add(consumer, entry.increment(&numbers))
        return .waiting
    }

    /// Takes the next ready messages, up to the requested count and the size limit of an answer.
    private mutating func takeMessages(
        _ options: ReceiveOptions, for ticket: Ticket, _ entry: inout AppliedEntry,
        _ numbers: inout UInt64
    ) -> [Delivery] {
        var found: [Delivery] = []
        var bytes = 0
        while found.count < options.count, bytes < Queues.maxAnswerBytes, let key = ready.first?.key
        {
            let delivery = entry.increment(&numbers)
            updateMessage(key.message) { message in
                message.deliveries += 1
                message.state = .inFlight(delivery, ticket, until: entry.stamp + options.visibility)
                found.append(
                    Delivery(
                        receipt: QueueReceipt(message: key.message, delivery: delivery),
                        count: message.deliveries, body: options.isFinal ? message.body : nil))
                bytes += message.body.count
            }
            if options.isFinal { remove(key.message) }
        }
        return found
    }

    /// Delivers messages to waiting consumers, in order of arrival.
    private mutating func deliver(_ entry: inout AppliedEntry, _ numbers: inout UInt64) {
        while !ready.isEmpty, let (number, consumer) = consumers.first {
            removeConsumer(number)
            let found = takeMessages(consumer.options, for: consumer.ticket, &entry, &numbers)
            entry.settle(consumer.ticket, QueueAnswer.received(found))
        }
    }

    /// True if the receipt is for the latest delivery and its visibility timeout has not expired.
    func isCurrent(_ receipt: QueueReceipt) -> Bool {
        guard case .inFlight(receipt.delivery, _, _)? = messages[receipt.message]?.state else {
            return false
        }
        return true
    }

    /// Makes the message available again, immediately or after the delay. A message that has used
    /// its last attempt becomes a dead letter.
    private mutating func requeue(_ number: UInt64, delay: Interval, at stamp: ClusterTime) {
        updateMessage(number) { message in
            message.state =
                message.deliveries >= message.attempts
                ? .dead : delay > .zero ? .delayed(until: stamp + delay) : .ready
        }
    }

    // MARK: - Cancellation and expiry

    /// Undoes a `receive` whose client disconnected before the answer: ends its wait, and requeues
    /// its messages without counting the delivery.
    mutating func cancel(_ ticket: Ticket, _ entry: inout AppliedEntry, _ numbers: inout UInt64) {
        for number in byTicket.secondKeys(of: ticket, from: 0) {
            if consumers.contains(number) {
                removeConsumer(number)
            } else {
                updateMessage(number) { message in
                    message.deliveries -= 1
                    message.state = .ready
                }
            }
        }
        deliver(&entry, &numbers)
    }

    /// Expires up to `budget` delays, deliveries, waits and keys that are due.
    mutating func expire(
        _ entry: inout AppliedEntry, _ numbers: inout UInt64, _ budget: inout Int
    ) {
        while budget > 0, let expiry = expiries.first?.key, expiry.time <= entry.stamp {
            budget -= 1
            if let key = expiry.key {
                removeKey(key)
            } else if let consumer = consumers[expiry.number] {
                removeConsumer(expiry.number)
                entry.settle(consumer.ticket, QueueAnswer.empty)
            } else if case .delayed? = messages[expiry.number]?.state {
                updateMessage(expiry.number) { $0.state = .ready }
            } else {
                requeue(expiry.number, delay: .zero, at: entry.stamp)
            }
            deliver(&entry, &numbers)
        }
    }

    // MARK: - Tables

    mutating func add(_ message: QueuedMessage, _ number: UInt64) {
        messages[number] = message
        byteCount += QueuedMessage.overheadBytes + message.body.count
        index(message, number, isPresent: true)
    }

    private mutating func remove(_ number: UInt64) {
        guard let message = messages.removeValue(forKey: number) else { return }
        byteCount -= QueuedMessage.overheadBytes + message.body.count
        index(message, number, isPresent: false)
    }

    private mutating func updateMessage(_ number: UInt64, _ change: (inout QueuedMessage) -> Void) {
        guard let before = messages[number] else { return }
        index(before, number, isPresent: false)
        messages.update(number, change)
        if let after = messages[number] { index(after, number, isPresent: true) }
    }

    private mutating func index(_ message: QueuedMessage, _ number: UInt64, isPresent: Bool) {
        let mark: Nothing? = isPresent ? Nothing() : nil
        switch message.state {
        case .ready: ready[ReadyKey(priority: message.priority, message: number)] = mark
        case .delayed(let end): expiries[Expiry(time: end, number: number, key: nil)] = mark
        case .inFlight(_, let ticket, let end):
            expiries[Expiry(time: end, number: number, key: nil)] = mark
            byTicket[Pair(ticket, number)] = mark
            inFlightCount += isPresent ? 1 : -1
        case .dead: dead[number] = mark
        }
    }

    mutating func add(_ consumer: Consumer, _ number: UInt64) {
        consumers[number] = consumer
        byteCount += Consumer.overheadBytes
        expiries[Expiry(time: consumer.expiresAt, number: number, key: nil)] = Nothing()
        byTicket[Pair(consumer.ticket, number)] = Nothing()
    }

    private mutating func removeConsumer(_ number: UInt64) {
        guard let consumer = consumers.removeValue(forKey: number) else { return }
        byteCount -= Consumer.overheadBytes
        expiries.removeValue(forKey: Expiry(time: consumer.expiresAt, number: number, key: nil))
        byTicket.removeValue(forKey: Pair(consumer.ticket, number))
    }

    mutating func addKey(_ key: TextKey, _ sent: DeduplicationRecord) {
        keys[key] = sent
        byteCount += DeduplicationRecord.overheadBytes + 2 * key.text.utf8.count
        expiries[Expiry(time: sent.expiresAt, number: sent.message, key: key)] = Nothing()
    }

    private mutating func removeKey(_ key: TextKey) {
        guard let sent = keys.removeValue(forKey: key) else { return }
        byteCount -= DeduplicationRecord.overheadBytes + 2 * key.text.utf8.count
        expiries.removeValue(forKey: Expiry(time: sent.expiresAt, number: sent.message, key: key))
    }

    // MARK: - Queries

    /// The dead letters starting at `first`, as many as fit in one answer.
    func deadLetters(from first: UInt64) -> QueueAnswer {
        var found: [Delivery] = []
        var bytes = 0
        for (number, _) in dead.elements(from: first) {
            guard found.count < 100, bytes < Queues.maxAnswerBytes else {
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
    var keys: OrderedMap<TextKey, DeduplicationRecord>.Iterator
}

/// A message in a queue.
struct QueuedMessage: Wire {
    let body: [UInt8]
    let priority: Int
    let attempts: Int
    let sentAt: ClusterTime
    var deliveries = 0
    var state = State.ready

    /// Estimated memory use in bytes, without the body.
    static let overheadBytes = 300

    enum State: Wire {
        case ready
        case delayed(until: ClusterTime)
        /// The delivery number and the command that received it; `noCommand` once the worker has
        /// extended the visibility timeout.
        case inFlight(UInt64, Ticket, until: ClusterTime)
        case dead

        func write(to writer: inout ByteWriter) {
            switch self {
            case .ready: writer.write(byte: 0)
            case .delayed(let end): writer.write(kind: 1, end)
            case .inFlight(let delivery, let ticket, let end):
                writer.write(kind: 2, delivery, ticket, end)
            case .dead: writer.write(byte: 3)
            }
        }

        init(from reader: inout ByteReader) throws(DecodeError) {
            switch try reader.byte() {
            case 0: self = .ready
            case 1: self = .delayed(until: try reader.read())
            case 2: self = .inFlight(try reader.read(), try reader.read(), until: try reader.read())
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
        writer.write(fields: body, priority, attempts, sentAt, deliveries, state)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        body = try reader.read()
        priority = try reader.read()
        attempts = try reader.read()
        sentAt = try reader.read()
        deliveries = try reader.read()
        state = try reader.read()
    }
}

/// A client that waits for a message.
struct Consumer {
    let options: ReceiveOptions
    let ticket: Ticket
    let expiresAt: ClusterTime

    static let overheadBytes = 300
}

extension Consumer: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: options, ticket, expiresAt) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            options: try reader.read(), ticket: try reader.read(), expiresAt: try reader.read())
    }
}

/// The message that was sent with a deduplication key. Until `end`, another message with the same
/// key is a duplicate.
struct DeduplicationRecord {
    let message: UInt64
    let expiresAt: ClusterTime

    static let overheadBytes = 200
}

extension DeduplicationRecord: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: message, expiresAt) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(message: try reader.read(), expiresAt: try reader.read())
    }
}
