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
        self = try reader.read(Self.init)
    }
}

/// The message that was sent with a deduplication ID. Until `expiresAt`, another message with the same
/// ID is a duplicate.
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

/// A lookup that waits for the end of a job.
struct JobWatcher {
    let message: UInt64
    let ticket: Ticket
    let expiresAt: ClusterTime

    static let overheadBytes = 300
}

extension JobWatcher: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: message, ticket, expiresAt) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// Takes the place of a canceled job in its group, while a worker may still be running it.
struct GroupHold {
    let group: String
    /// See `JobDetails.order`.
    let order: UInt64
    /// The delivery that the worker holds.
    let delivery: UInt64
    let expiresAt: ClusterTime

    /// Less than that of the job, so canceling never grows the state.
    var size: QueueSize {
        QueueSize(estimated: 160, nominal: 200) + QueueSize(2 * group.utf8.count)
    }
}

extension GroupHold: Wire {
    func write(to writer: inout ByteWriter) {
        writer.write(fields: group, order, delivery, expiresAt)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// The part of a queue's state that belongs to no message or client. It has its initial value
/// under `OldRule.plainMessages`.
struct QueueControl: Wire {
    var throttle = Throttle()
    var totals = QueueTotals()
    /// When to serve the consumers that wait although a message is ready.
    var deliverAt: ClusterTime?
    /// When an empty queue forgets its totals.
    var idleUntil: ClusterTime?

    init() {}

    func write(to writer: inout ByteWriter) {
        writer.write(fields: throttle, totals, deliverAt, idleUntil)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        throttle = try reader.read()
        totals = try reader.read()
        deliverAt = try reader.read()
        idleUntil = try reader.read()
    }
}

/// What the queues share while one command, cancellation or expiry is applied.
struct QueueWork {
    /// See `Queues.lastNumber`.
    var lastNumber: UInt64
    /// How many more things may expire.
    var expiries: Int
    /// How many more messages may go to waiting consumers. Resuming a queue could otherwise deliver
    /// millions at once.
    var deliveries: Int
    /// The queue has stored a body or a result, so it may have to seal some.
    var hasNewPayload = false

    @inline(__always)
    init(lastNumber: UInt64, _ entry: borrowing AppliedEntry) {
        self.lastNumber = lastNumber
        expiries = entry.limits.queueWorkPerEntry
        deliveries = entry.hasJobs ? entry.limits.queueWorkPerEntry : .max
    }
}

extension AppliedEntry {
    /// Queues record the times, failures and totals of their jobs.
    @inline(__always) var hasJobs: Bool { !replays(.plainMessages) }
}
