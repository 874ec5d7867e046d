/// The result of a command or a query.
public enum QueueAnswer: Wire {
    /// The message is in the queue. If `isRepeated`, nothing was added, and the number is that of
    /// an earlier message with the same key or name.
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
    indirect case state(QueueView)
    /// Queues in order of their names. `next` is the first that did not fit.
    case list([NamedQueue], next: String?)
    /// Dead letters. `next` is the first that did not fit.
    case dead([Delivery], next: UInt64?)
    /// A job as of the time `at`.
    indirect case job(JobView, at: ClusterTime)
    /// Jobs in order of their IDs. If there are more, `next` is the last ID of this page.
    case jobs([JobView], next: UInt64?, at: ClusterTime)
    /// There is no such job, schedule or source.
    case notFound
    /// The job was removed. It had this state.
    case canceled(JobState)
    /// The dead letter was requeued.
    case retried
    /// The job was not requeued, because it has this state.
    case notDead(JobState)
    case settings(QueueSettings)
    indirect case schedule(JobSchedule)
    /// Schedules in order of their IDs. If there are more, `next` is the last ID of this page.
    case schedules([JobSchedule], next: String?)
    /// The schedule was removed.
    case unscheduled
    /// The leader's command was applied. The run of a schedule created this job, if any.
    case ran(job: UInt64?)
    /// There are too many schedules or sources, or too many lookups wait for the job.
    case tooMany
    /// The schedule would exceed this many runs per hour: the limit of its caller, or else the
    /// caller's share of `Queues.maxHourlyRuns`.
    case tooFrequent(callerLimit: Int?)
    /// The message is in the queue, and the waiting job with its name was removed.
    case replaced(UInt64, previous: UInt64)
    indirect case source(JobSource)
    /// Sources in order of their IDs. If there are more, `next` is the last ID of this page.
    case sources([JobSource], next: String?)
    case sourceDeleted
    /// The source stays, because the caller may not read all of its rooms as a moderator.
    case notModerator
    /// Nothing was received, because the next job is not in `ReceiveOptions.readBlocks`.
    case unread
    /// For each receipt, true if its message was removed, and false if the receipt is stale.
    case acknowledgedEach([Bool])
    /// The job has `keep`, and its result can never be stored. It has become a dead letter, unless
    /// this answer rolls a batch back.
    case resultNotStored

    /// The first bytes of `received`, `job` and `jobs`.
    static let receivedKind: UInt8 = 2
    static let jobKind: UInt8 = 13
    static let jobsKind: UInt8 = 14

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .sent(let message, let isRepeated): writer.write(kind: 0, message, isRepeated)
        case .full(let count): writer.write(kind: 1, count)
        case .received(let messages):
            writer.write(byte: 2)
            writer.write(count: messages.count)
            for index in messages.indices { messages[index].write(to: &writer) }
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
        case .job(let job, let time): writer.write(kind: 13, job, time)
        case .jobs(let jobs, let next, let time): writer.write(kind: 14, jobs, next, time)
        case .notFound: writer.write(byte: 15)
        case .canceled(let state): writer.write(kind: 16, state)
        case .retried: writer.write(byte: 17)
        case .notDead(let state): writer.write(kind: 18, state)
        case .settings(let settings): writer.write(kind: 19, settings)
        case .schedule(let schedule): writer.write(kind: 20, schedule)
        case .schedules(let schedules, let next): writer.write(kind: 21, schedules, next)
        case .unscheduled: writer.write(byte: 22)
        case .ran(let job): writer.write(kind: 23, job)
        case .tooMany: writer.write(byte: 24)
        case .tooFrequent(let limit): writer.write(kind: 25, limit)
        case .replaced(let job, let previous): writer.write(kind: 26, job, previous)
        case .source(let source): writer.write(kind: 27, source)
        case .sources(let sources, let next): writer.write(kind: 28, sources, next)
        case .sourceDeleted: writer.write(byte: 29)
        case .notModerator: writer.write(byte: 30)
        case .unread: writer.write(byte: 31)
        case .acknowledgedEach(let outcomes): writer.write(kind: 32, outcomes)
        case .resultNotStored: writer.write(byte: 40)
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
        case 13: self = .job(try reader.read(), at: try reader.read())
        case 14: self = .jobs(try reader.read(), next: try reader.read(), at: try reader.read())
        case 15: self = .notFound
        case 16: self = .canceled(try reader.read())
        case 17: self = .retried
        case 18: self = .notDead(try reader.read())
        case 19: self = .settings(try reader.read())
        case 20: self = .schedule(try reader.read())
        case 21: self = .schedules(try reader.read(), next: try reader.read())
        case 22: self = .unscheduled
        case 23: self = .ran(job: try reader.read())
        case 24: self = .tooMany
        case 25: self = .tooFrequent(callerLimit: try reader.read())
        case 26: self = .replaced(try reader.read(), previous: try reader.read())
        case 27: self = .source(try reader.read())
        case 28: self = .sources(try reader.read(), next: try reader.read())
        case 29: self = .sourceDeleted
        case 30: self = .notModerator
        case 31: self = .unread
        case 32: self = .acknowledgedEach(try reader.read())
        case 40: self = .resultNotStored
        default: throw .malformed
        }
    }
}

/// A message as a worker receives it.
public struct Delivery: Wire {
    public var receipt: QueueReceipt
    /// How often the message has been delivered, including this delivery.
    public var count: Int
    /// Nil in the answers that sessions store, to save memory. `Queues.finalize` fills it in when
    /// the client is answered.
    public var body: [UInt8]?
    /// Filled in together with the body. Nil for dead letters.
    public var details: DeliveryDetails?
    /// The worker must confirm it before it starts; see `ReceiveOptions.isProvisional`.
    public var isProvisional: Bool
    /// Where `Queues.finalize` finds the sealed body of a message that its delivery has removed.
    var span: PayloadSpan?
}

extension Delivery {
    public init(receipt: QueueReceipt, count: Int, body: [UInt8]?) {
        self.init(receipt: receipt, count: count, body: body, isProvisional: false)
    }

    /// One byte has the flags of the optional fields, so that a delivery without details is
    /// encoded as in older cluster versions.
    public func write(to writer: inout ByteWriter) {
        let flags: UInt8 = (body.isSome ? 1 : 0) | (details.isSome ? 2 : 0) | (span.isSome ? 8 : 0)
        writer.bytes.append(atMost: 31) { [receipt, count, isProvisional] in
            $0.put(varint: receipt.message)
            $0.put(varint: receipt.delivery)
            $0.put(varint: UInt64(truncatingIfNeeded: count << 1 ^ count >> 63))
            $0.put(byte: isProvisional ? flags | 4 : flags)
        }
        if let body { writer.write(body) }
        details?.write(to: &writer)
        span?.write(to: &writer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let receipt: QueueReceipt = try reader.read()
        let count: Int = try reader.read()
        let flags = try reader.byte()
        guard flags < 16 else { throw .malformed }
        try self.init(
            receipt: receipt, count: count, body: flags & 1 != 0 ? reader.byteString() : nil,
            details: flags & 2 != 0 ? DeliveryDetails(from: &reader) : nil,
            isProvisional: flags & 4 != 0, span: flags & 8 != 0 ? PayloadSpan(from: &reader) : nil)
    }
}

/// The size of a queue.
public struct QueueView: Wire {
    /// Messages that wait for a worker, or for the earlier jobs of their group.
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
    /// The nominal size; see `QueueSize`.
    public var bytes = 0
    /// How long the message that has been ready the longest has been ready.
    public var oldestReady = Interval.zero
    /// Acknowledged jobs that are kept.
    public var done = 0
    public var schedules = 0
    public var sources = 0
    public var settings = QueueSettings()
    public var totals = QueueTotals()

    public init() {}

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: ready, delayed, taken, dead, waiting, oldest, bytes)
        writer.write(fields: oldestReady, done, schedules)
        if sources > 0 { writer.write(kind: addedFieldsMarker, sources) }
        writer.write(fields: settings, totals)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        ready = try reader.read()
        delayed = try reader.read()
        taken = try reader.read()
        dead = try reader.read()
        waiting = try reader.read()
        oldest = try reader.read()
        bytes = try reader.read()
        oldestReady = try reader.read()
        done = try reader.read()
        schedules = try reader.read()
        if reader.hasAddedFields() { sources = try reader.read() }
        settings = try reader.read()
        totals = try reader.read()
    }
}

/// A queue's counters. They restart once the queue has been empty for `StateLimits.idleQueueLife`.
public struct QueueTotals: Wire {
    public var sent: UInt64 = 0
    public var completed: UInt64 = 0
    /// Failed deliveries, whether or not the job had attempts left.
    public var failed: UInt64 = 0

    public init() {}

    public func write(to writer: inout ByteWriter) { writer.write(fields: sent, completed, failed) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        sent = try reader.read()
        completed = try reader.read()
        failed = try reader.read()
    }
}

/// A queue in a list.
public struct NamedQueue: Wire {
    public var name: String
    public var view: QueueView

    public init(name: String, view: QueueView) {
        self.name = name
        self.view = view
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: name, view) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(name: try reader.read(), view: try reader.read())
    }
}
