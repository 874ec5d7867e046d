/// Queues of messages. Each message is delivered to one worker at a time until it is acknowledged.
///
/// ```
/// ann sends "resize 17.png"       ──► message 8
/// worker 1 receives               ──► message 8, delivery 9: its own for 30 seconds
/// worker 1 dies; 30 s later worker 2 receives ──► message 8, delivery 14
/// worker 1 acknowledges delivery 9            ──► stale: worker 2 has it now
/// worker 2 acknowledges delivery 14           ──► done, the message is gone
/// ```
///
/// Delivery is therefore at least once. After too many unacknowledged deliveries, a message becomes
/// a dead letter: it is kept, but not delivered until a `revive`.
public struct Queues: Service {
    /// The queues that are not empty.
    private(set) var table = OrderedMap<TextKey, Queue>()
    /// The next expiry of each queue.
    private var expiries = TimerHeap<ClusterTime, TextKey>()
    /// The last number assigned to a message, delivery or consumer.
    private(set) var lastNumber: UInt64 = 0
    /// Estimated memory use.
    public private(set) var byteCount = 0
    /// The number of dead letters in all queues.
    public private(set) var deadCount = 0

    /// How many queues are not empty.
    public var count: Int { table.count }

    public static let number: UInt8 = 4
    public static let name = "queue"
    public static let since: UInt32 = 3
    /// The first cluster version that supports `purgeDead`.
    public static let purgeDeadSince: UInt32 = 10
    /// The first cluster version that supports `refund`.
    public static let refundSince: UInt32 = 11
    /// The shortest visibility timeout that a client may request.
    public static let minVisibility = Interval.milliseconds(100)
    /// The maximum number of messages in a queue.
    public static let maxLength = 1_000_000
    /// The upper bound of both delays and visibility timeouts.
    public static let maxDelay = Interval.seconds(7 * 24 * 3_600)
    public static let maxWait = Interval.seconds(3_600)
    /// The maximum number of messages in one `receive` or `acknowledge`.
    public static let maxMessagesPerCommand = 100
    /// How long a deduplication key is kept.
    static let deduplicationWindow = Interval.seconds(300)
    /// The maximum number of delays, deliveries, waits and keys that one entry expires, and of dead
    /// letters that it revives or removes.
    static let maxWorkPerEntry = 1_000
    /// An answer is full once its messages reach this size. The last message may exceed it.
    static let maxAnswerBytes = 1 << 20
    private static let queueBytes = 400

    public init() {}

    /// Checks the bounds of times, counts and sizes.
    public static func isValid(_ command: QueueCommand, for name: String) -> Bool {
        func isTime(_ time: Interval, _ limit: Interval) -> Bool { time >= .zero && time <= limit }
        return switch command {
        case .send(let message):
            (0...9).contains(message.priority) && (1...1_000).contains(message.attempts)
                && (1...maxLength).contains(message.limit) && message.body.count <= maxAnswerBytes
                && isTime(message.delay, maxDelay)
                && (message.key.isEmpty || TextRules.hasValidNameLength(message.key))
        case .receive(let options):
            (1...maxMessagesPerCommand).contains(options.count) && isTime(options.wait, maxWait)
                && options.visibility > .zero && isTime(options.visibility, maxDelay)
        case .acknowledge(let receipts):
            receipts.count == 1
                || (2...maxMessagesPerCommand).contains(receipts.count)
                    && Set(receipts).count == receipts.count
        case .giveBack(_, let delay), .refund(_, let delay): isTime(delay, maxDelay)
        case .extend(_, let time): time > .zero && isTime(time, maxDelay)
        case .revive, .purge, .purgeDead: true
        }
    }

    /// A message must be a JSON object, and a visibility timeout long enough for the delivery to
    /// reach the worker.
    public static func isAdmissible(_ command: QueueCommand, for name: String) -> Bool {
        switch command {
        case .send(let message): JSONSyntax.isObject(message.body)
        case .receive(let options): options.visibility >= minVisibility
        case .extend(_, let time): time >= minVisibility
        case .acknowledge, .giveBack, .refund, .revive, .purge, .purgeDead: true
        }
    }

    /// False if the command had no effect, for example because there was no message.
    public static func isSuccess(_ answer: QueueAnswer) -> Bool {
        switch answer {
        case .sent, .received, .acknowledged, .givenBack, .extended, .revived, .purged: true
        case .full, .empty, .stale, .state, .list, .dead: false
        }
    }

    /// True if the queue has room for a full batch, the receipts are current, or a message is
    /// ready, depending on the command.
    public func cannotFail(_ command: QueueCommand, of name: String, isFirst: Bool) -> Bool {
        switch command {
        case .send(let new):
            (table.read(TextKey(name)) { $0.messages.count } ?? 0) + CommandLimits.batchCount
                <= new.limit
        case .acknowledge(let receipts):
            isFirst && table.read(TextKey(name)) { receipts.allSatisfy($0.isCurrent) } == true
        case .giveBack(let receipt, _), .refund(let receipt, _), .extend(let receipt, _):
            isFirst && table.read(TextKey(name)) { $0.isCurrent(receipt) } == true
        case .receive: isFirst && table.read(TextKey(name)) { $0.hasReady } == true
        case .revive, .purge, .purgeDead: true
        }
    }

    /// A delivery is revoked if the client disconnects before receiving it. Only `send` needs
    /// space, so queues can be drained while the state is full.
    public static func traits(of command: QueueCommand) -> CommandTraits {
        switch command {
        case .send: CommandTraits()
        case .receive(let options):
            CommandTraits(grantsResource: true, growsState: false, maxWait: options.wait)
        case .acknowledge, .giveBack, .extend, .revive, .purge: CommandTraits(growsState: false)
        case .purgeDead: CommandTraits(growsState: false, since: purgeDeadSince)
        case .refund: CommandTraits(growsState: false, since: refundSince)
        }
    }

    public mutating func apply(
        _ command: QueueCommand, to name: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<QueueAnswer> {
        guard Queues.isValid(command, for: name) else { throw .malformed }
        return change(TextKey(name), &entry) { $0.apply(command, &$1, &$2) }
    }

    /// Revokes what the command received, because its client has disconnected.
    public mutating func cancel(_ ticket: Ticket, of name: String, _ entry: inout AppliedEntry) {
        change(TextKey(name), &entry) { $0.cancel(ticket, &$1, &$2) }
    }

    /// When the next delay, delivery, wait or key expires.
    public var nextExpiry: ClusterTime? { expiries.next }

    /// Expires the delays, deliveries, waits and keys that are due.
    public mutating func expire(_ entry: inout AppliedEntry) {
        var budget = Queues.maxWorkPerEntry
        while budget > 0, let (name, _) = expiries.popFirst(through: entry.stamp) {
            change(name, &entry) { $0.expire(&$1, &$2, &budget) }
            entry.changed.append(ServiceKey(Queues.number, name))
        }
    }

    private mutating func change<Result>(
        _ name: TextKey, _ entry: inout AppliedEntry,
        _ change: (inout Queue, inout AppliedEntry, inout UInt64) -> Result
    ) -> Result {
        var numbers = lastNumber
        let before = table.read(name) { Queues.size($0) } ?? 0
        let (result, expiry, after, deadCountChange) = table.update(name, default: Queue()) {
            queue in
            let dead = queue.deadCount
            let result = change(&queue, &entry, &numbers)
            let size = queue.isEmpty ? 0 : Queues.size(queue)
            return (result, queue.nextExpiry, size, queue.deadCount - dead)
        }
        deadCount += deadCountChange
        lastNumber = numbers
        byteCount += after - before
        if after == 0 { table.removeValue(forKey: name) }
        if let expiry { expiries.schedule(name, at: expiry) } else { expiries.cancel(name) }
        return result
    }

    private static func size(_ queue: Queue) -> Int { queueBytes + queue.byteCount }

    // MARK: - Queries

    /// The maximum number of queues in a list.
    private static let listLimit = 500

    public static func isList(_ query: QueueQuery) -> Bool { query == .list }

    public func answer(
        _ query: QueueQuery, of name: String, at stamp: ClusterTime
    ) -> QueueAnswer {
        switch query {
        case .state: return .state(table[TextKey(name)]?.view(at: stamp) ?? QueueView())
        case .dead(let first):
            return table[TextKey(name)]?.deadLetters(from: first) ?? .dead([], next: nil)
        case .list:
            var list: [NamedQueue] = []
            for (name, queue) in table.elements(from: TextKey(name)) {
                guard list.count < Queues.listLimit else { return .list(list, next: name.text) }
                list.append(NamedQueue(name: name.text, view: queue.view(at: stamp)))
            }
            return .list(list, next: nil)
        }
    }

    public func contains(_ message: UInt64, in name: String) -> Bool {
        table[TextKey(name)]?.messages.contains(message) ?? false
    }

    /// Fills in the message bodies, which sessions do not store. Omits messages that the client no
    /// longer holds.
    public func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        guard case .received(let found)? = answer.answer(of: Queues.self) else { return answer }
        let queue = table[TextKey(answer.key)]
        let messages = found.compactMap { delivery -> Delivery? in
            if delivery.body != nil { return delivery }
            guard let message = queue?.messages[delivery.receipt.message],
                case .inFlight(delivery.receipt.delivery, _, _) = message.state
            else { return nil }
            var delivery = delivery
            delivery.body = message.body
            return delivery
        }
        return answer.answered(
            (messages.isEmpty ? QueueAnswer.empty : .received(messages)).encoded())
    }

    // MARK: - Snapshots

    /// Writes one message, consumer or key at a time, ordered by queue name.
    public struct Parts: SnapshotParts {
        fileprivate var lastNumber: UInt64?
        fileprivate var queues: OrderedMap<TextKey, Queue>.Iterator
        fileprivate var name = ""
        fileprivate var queue = Queue().parts

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let number = lastNumber {
                lastNumber = nil
                writer.item { $0.write(kind: 1, number) }
                return true
            }
            repeat {
                if let (number, message) = queue.messages.next() {
                    writer.item { $0.write(kind: 2, name, number, message) }
                } else if let (number, consumer) = queue.consumers.next() {
                    writer.item { $0.write(kind: 3, name, number, consumer) }
                } else if let (key, sent) = queue.keys.next() {
                    writer.item { $0.write(kind: 4, name, key.text, sent) }
                } else {
                    guard let (next, nextQueue) = queues.next() else { return false }
                    name = next.text
                    queue = nextQueue.parts
                    continue
                }
                return true
            } while true
        }
    }

    /// Produces no parts if no queue was ever used.
    public func makeParts() -> Parts {
        Parts(lastNumber: lastNumber > 0 ? lastNumber : nil, queues: table.makeIterator())
    }

    /// Appends a message, consumer or key; throws if it is out of order.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if kind == 1 {
            lastNumber = try reader.stream.read()
            return
        }
        let name = TextKey(try reader.stream.read())
        guard table.last?.key ?? name <= name else { throw .malformed }
        var queue = table[name] ?? Queue()
        let before = queue.isEmpty ? 0 : Queues.size(queue)
        // Drop the table's reference, so that changing the queue does not copy it.
        table[name] = Queue()
        switch kind {
        case 2:
            let number: UInt64 = try reader.stream.read()
            guard queue.messages.last?.key ?? 0 < number, number <= lastNumber else {
                throw .malformed
            }
            let message: QueuedMessage = try reader.stream.read()
            if message.state == .dead { deadCount += 1 }
            queue.add(message, number)
        case 3:
            let number: UInt64 = try reader.stream.read()
            guard queue.consumers.last?.key ?? 0 < number, number <= lastNumber else {
                throw .malformed
            }
            queue.add(try reader.stream.read() as Consumer, number)
        case 4: queue.addKey(TextKey(try reader.stream.read()), try reader.stream.read())
        default: throw .malformed
        }
        byteCount += Queues.size(queue) - before
        if let expiry = queue.nextExpiry { expiries.schedule(name, at: expiry) }
        table[name] = queue
    }
}
