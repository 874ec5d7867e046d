/// A command to one queue.
public enum QueueCommand: Wire {
    /// Adds a message.
    case send(NewMessage)
    /// Receives messages, or waits for one.
    case receive(ReceiveOptions)
    /// Removes messages that were processed. If any receipt is stale, none is removed.
    case acknowledge([QueueReceipt])
    /// Makes a received message available again after the delay.
    case giveBack(QueueReceipt, delay: Interval)
    /// Resets the visibility timeout of a delivery, counted from now.
    case extend(QueueReceipt, Interval)
    /// Requeues up to 1,000 dead letters.
    case revive
    /// Removes all messages.
    case purge
    /// Removes up to 1,000 dead letters.
    case purgeDead
    /// Like `giveBack`, but the delivery does not count as an attempt.
    case refund(QueueReceipt, delay: Interval)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .send(let message): writer.write(kind: 0, message)
        case .receive(let options): writer.write(kind: 1, options)
        case .acknowledge(let receipts): writer.write(kind: 2, receipts)
        case .giveBack(let receipt, let delay): writer.write(kind: 3, receipt, delay)
        case .extend(let receipt, let time): writer.write(kind: 4, receipt, time)
        case .revive: writer.write(byte: 5)
        case .purge: writer.write(byte: 6)
        case .purgeDead: writer.write(byte: 7)
        case .refund(let receipt, let delay): writer.write(kind: 8, receipt, delay)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .send(try reader.read())
        case 1: self = .receive(try reader.read())
        case 2: self = .acknowledge(try reader.read())
        case 3: self = .giveBack(try reader.read(), delay: try reader.read())
        case 4: self = .extend(try reader.read(), try reader.read())
        case 5: self = .revive
        case 6: self = .purge
        case 7: self = .purgeDead
        case 8: self = .refund(try reader.read(), delay: try reader.read())
        default: throw .malformed
        }
    }
}

/// A message to send, with its options.
public struct NewMessage: Wire {
    public var body: [UInt8]
    /// 0 to 9. Messages with a higher priority are delivered first.
    public var priority = 0
    /// The message is not delivered until this time has passed.
    public var delay = Interval.zero
    /// After this many deliveries without an acknowledgement, the message becomes a dead letter.
    public var attempts = 5
    /// The message is rejected if the queue already holds this many.
    public var limit = Queues.maxLength
    /// The deduplication key, or empty. Another message with the same key within five minutes is
    /// not added.
    public var key = ""

    public init(_ body: [UInt8]) { self.body = body }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: body, priority, delay, attempts, limit, key)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        body = try reader.read()
        priority = try reader.read()
        delay = try reader.read()
        attempts = try reader.read()
        limit = try reader.read()
        key = try reader.read()
    }
}

/// Options for receiving messages.
public struct ReceiveOptions: Wire {
    /// The maximum number of messages.
    public var count = 1
    /// The visibility timeout: messages not acknowledged within it are delivered again.
    public var visibility = Interval.seconds(30)
    /// How long to wait if the queue has no message; zero to return immediately.
    public var wait = Interval.zero
    /// Removes the messages on delivery, without an acknowledgement. If the answer is lost, so are
    /// the messages.
    public var isFinal = false

    /// Requests one message, without waiting.
    public init() {}

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: count, visibility, wait, isFinal)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        count = try reader.read()
        visibility = try reader.read()
        wait = try reader.read()
        isFinal = try reader.read()
    }
}

/// Identifies one delivery of a message.
public struct QueueReceipt: Wire, Hashable {
    public var message: UInt64
    /// Greater than the number of every earlier delivery.
    public var delivery: UInt64

    public init(message: UInt64, delivery: UInt64) {
        self.message = message
        self.delivery = delivery
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: message, delivery) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(message: try reader.read(), delivery: try reader.read())
    }
}

/// A query about queues.
public enum QueueQuery: Wire {
    /// The size of one queue.
    case state
    /// All queues in name order, starting at this name.
    case list
    /// Dead letters, starting at this message.
    case dead(from: UInt64)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .state: writer.write(byte: 0)
        case .list: writer.write(byte: 1)
        case .dead(let message): writer.write(kind: 2, message)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .state
        case 1: self = .list
        case 2: self = .dead(from: try reader.read())
        default: throw .malformed
        }
    }
}

/// The result of a command or a query.
public enum QueueAnswer: Wire {
    /// The message is in the queue. If `isRepeated`, nothing was added, and the number is that of
    /// an earlier message with the same key.
    case sent(UInt64, isRepeated: Bool)
    /// The message was rejected because the queue has reached the sender's `limit`.
    case full(Int)
    /// The client holds these messages until their visibility timeout expires.
    case received([Delivery])
    /// There is no message to receive.
    case empty
    /// The messages were removed.
    case acknowledged
    /// The message can be received again, now or after the delay.
    case givenBack
    /// The visibility timeout was extended.
    case extended
    /// The visibility timeout has expired or the message was removed. Another worker may have it.
    case stale
    /// This many dead letters were requeued.
    case revived(Int)
    /// This many messages were removed.
    case purged(Int)
    /// The size of the queue.
    case state(QueueView)
    /// Queues in order of their names. `next` is the first that did not fit.
    case list([NamedQueue], next: String?)
    /// Dead letters. `next` is the first that did not fit.
    case dead([Delivery], next: UInt64?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .sent(let message, let isRepeated): writer.write(kind: 0, message, isRepeated)
        case .full(let count): writer.write(kind: 1, count)
        case .received(let messages): writer.write(kind: 2, messages)
        case .empty: writer.write(byte: 3)
        case .acknowledged: writer.write(byte: 4)
        case .givenBack: writer.write(byte: 5)
        case .extended: writer.write(byte: 6)
        case .stale: writer.write(byte: 7)
        case .revived(let count): writer.write(kind: 8, count)
        case .purged(let count): writer.write(kind: 9, count)
        case .state(let view): writer.write(kind: 10, view)
        case .list(let queues, let next): writer.write(kind: 11, queues, next)
        case .dead(let messages, let next): writer.write(kind: 12, messages, next)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .sent(try reader.read(), isRepeated: try reader.read())
        case 1: self = .full(try reader.read())
        case 2: self = .received(try reader.read())
        case 3: self = .empty
        case 4: self = .acknowledged
        case 5: self = .givenBack
        case 6: self = .extended
        case 7: self = .stale
        case 8: self = .revived(try reader.read())
        case 9: self = .purged(try reader.read())
        case 10: self = .state(try reader.read())
        case 11: self = .list(try reader.read(), next: try reader.read())
        case 12: self = .dead(try reader.read(), next: try reader.read())
        default: throw .malformed
        }
    }
}

/// A message as a worker receives it.
public struct Delivery {
    public var receipt: QueueReceipt
    /// How often the message has been delivered, including this delivery.
    public var count: Int
    /// Nil in the answers that sessions store, to save memory. `Queues.complete` fills it in when
    /// the client is answered.
    public var body: [UInt8]?

    public init(receipt: QueueReceipt, count: Int, body: [UInt8]?) {
        self.receipt = receipt
        self.count = count
        self.body = body
    }
}

extension Delivery: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(fields: receipt, count, body) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(receipt: try reader.read(), count: try reader.read(), body: try reader.read())
    }
}

/// The size of a queue.
public struct QueueView {
    /// Messages that can be received now.
    public var ready = 0
    /// Messages whose delay has not passed.
    public var delayed = 0
    /// Messages that were delivered and not yet acknowledged.
    public var taken = 0
    /// Dead letters.
    public var dead = 0
    /// Clients that wait for a message.
    public var waiting = 0
    /// How long the oldest message has been in the queue.
    public var oldest = Interval.zero
    /// Estimated memory use.
    public var bytes = 0

    public init() {}
}

extension QueueView: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: ready, delayed, taken, dead, waiting, oldest, bytes)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        ready = try reader.read()
        delayed = try reader.read()
        taken = try reader.read()
        dead = try reader.read()
        waiting = try reader.read()
        oldest = try reader.read()
        bytes = try reader.read()
    }
}

/// A queue in a list.
public struct NamedQueue {
    public var name: String
    public var view: QueueView

    public init(name: String, view: QueueView) {
        self.name = name
        self.view = view
    }
}

extension NamedQueue: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(fields: name, view) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(name: try reader.read(), view: try reader.read())
    }
}

extension ServiceMessage {
    /// A command to the named queue.
    public static func queue(_ name: String, _ command: QueueCommand) -> ServiceMessage {
        ServiceMessage(Queues.self, name, command: command)
    }

    /// A query about the named queue, or a list that starts at this name.
    public static func queues(_ query: QueueQuery, _ name: String) -> ServiceMessage {
        ServiceMessage(Queues.self, name, query: query)
    }
}
