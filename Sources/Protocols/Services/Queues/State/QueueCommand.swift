/// A command to one queue.
public enum QueueCommand: Wire {
    /// Adds a message.
    case send(NewMessage)
    /// Receives messages, or waits for one.
    case receive(ReceiveOptions)
    /// Removes messages that were processed. If any receipt is stale, none is removed.
    case acknowledge([QueueReceipt])
    /// Makes a received message available again after the delay or, if that is zero, after its
    /// backoff.
    case giveBack(QueueReceipt, delay: Interval)
    /// Resets the visibility timeout of a delivery, counted from now.
    case extend(QueueReceipt, Interval)
    /// Requeues up to 1,000 dead letters.
    case revive
    /// Removes all messages.
    case purge
    /// Removes up to 1,000 dead letters.
    case purgeDead
    /// Like `giveBack`, but the delivery does not count as an attempt, and there is no backoff.
    case refund(QueueReceipt, delay: Interval)
    /// Like `acknowledge`, with a result; nil if the worker's result cannot be stored.
    case complete(QueueReceipt, result: [UInt8]?)
    /// Like `giveBack`, with details.
    case fail(QueueReceipt, JobFailure)
    /// Like `extend`, and replaces the job's progress.
    case report(QueueReceipt, Interval, progress: [UInt8])
    /// Removes one job, whatever its state.
    case cancelJob(UInt64)
    /// Requeues one dead letter.
    case retryJob(UInt64)
    /// Looks a job up as soon as it has ended, or after `wait`.
    case awaitJob(UInt64, wait: Interval)
    /// Pauses or resumes the queue, or changes its rate limit.
    case configure(QueueSettingsChange)
    /// Creates or replaces a schedule. The node that receives the request sets `firstRun` and
    /// `creator`.
    indirect case schedule(
        String, ScheduleDefinition, firstRun: WallTime? = nil, creator: ScheduleCreator? = nil)
    /// Removes a schedule. Its jobs stay.
    case unschedule(String)
    /// Decides due times of a schedule. Only the leader proposes this.
    case runSchedule(String, ScheduleRun)
    /// Removes the unfinished job with this name, and its successor.
    case cancelNamed(String)
    /// Ends the delays of up to 1,000 jobs whose `at` has come. Only the leader proposes this.
    case releaseJobs(through: WallTime)
    /// Creates or replaces a source. The node that receives the request sets `creator`, and
    /// `moderated`: the prefixes of the rooms that the caller may read as a moderator; nil for all.
    indirect case putSource(
        String, SourceDefinition, creator: ScheduleCreator? = nil, moderated: [String]? = nil)
    /// Removes a source, and the gaps that it owes. Its jobs stay.
    case deleteSource(String, moderated: [String]? = nil)
    /// Sets the status of a source, and sends gaps if that allows. Only the leader proposes this.
    case runSource(String, JobSource.Status)
    /// From the leader: sets `SourceTable.allowance`, for the sources of all queues.
    case allowSourceJobs(UInt64)
    /// Like `extend`, for a worker that waits for free capacity in a full cluster. The job's time limit
    /// does not shorten this lease, and counts from now for later leases.
    case extendBlocked(QueueReceipt, Interval)
    /// Moves payloads from a block to a new one. Only the leader proposes this.
    case repack(block: UInt64, [MovedPayload])
    /// Like one `acknowledge` for each receipt: a stale one does not affect the others.
    case acknowledgeEach([QueueReceipt])
    /// Like `extend`, `report` or `extendBlocked`, but the duration may be missing, or a minimum.
    indirect case renew(QueueReceipt, JobRenewal)

    /// The first byte of `receive`.
    static let receiveKind: UInt8 = 1
    /// The first byte of the commands from `complete` on.
    static let firstJobKind: UInt8 = 9
    /// The first byte of `putSource`.
    package static let putSourceKind: UInt8 = 21

    /// The command without what a node may add or drop, such as a result, an error or progress. Stored
    /// idempotency keys have its fingerprint, so this must not change for an existing command.
    public var plain: QueueCommand {
        switch self {
        case .complete(let receipt, _):
            return .acknowledge([receipt])
        case .fail(let receipt, let failure):
            return .giveBack(receipt, delay: failure.delay ?? .zero)
        case .report(let receipt, let time, _), .extendBlocked(let receipt, let time):
            return .extend(receipt, time)
        case .renew(let receipt, let renewal): return renewal.exactCommand(for: receipt).plain
        case .schedule(let id, var definition, _, _):
            definition.timing = definition.timing.withoutZoneRules
            if definition.isPaused == false { definition.isPaused = nil }
            return .schedule(id, definition)
        case .receive(var options):
            options.isProvisional = false
            options.readBlocks = nil
            return .receive(options)
        case .send(var new):
            if new.at != nil { new.delay = .zero }
            // An instrumented HTTP client gives each attempt a span of its own.
            new.trace = nil
            return .send(new)
        case .putSource(let id, let definition, _, _): return .putSource(id, definition)
        case .deleteSource(let id, _): return .deleteSource(id)
        case .acknowledge, .giveBack, .extend, .revive, .purge, .purgeDead,
            .refund, .cancelJob, .retryJob, .awaitJob, .configure, .unschedule, .runSchedule,
            .cancelNamed, .releaseJobs, .runSource, .allowSourceJobs, .repack, .acknowledgeEach:
            return self
        }
    }

    public var encodedSizeHint: Int {
        if case .send(let message) = self { 56 + message.body.count } else { 56 }
    }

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
        case .complete(let receipt, let result): writer.write(kind: 9, receipt, result)
        case .fail(let receipt, let failure): writer.write(kind: 10, receipt, failure)
        case .report(let receipt, let time, let progress):
            writer.write(kind: 11, receipt, time, progress)
        case .cancelJob(let id): writer.write(kind: 12, id)
        case .retryJob(let id): writer.write(kind: 13, id)
        case .awaitJob(let id, let wait): writer.write(kind: 14, id, wait)
        case .configure(let change): writer.write(kind: 15, change)
        case .schedule(let id, let definition, let firstRun, let creator):
            writer.write(kind: 16, id, definition, firstRun, creator)
        case .unschedule(let id): writer.write(kind: 17, id)
        case .runSchedule(let id, let run): writer.write(kind: 18, id, run)
        case .cancelNamed(let name): writer.write(kind: 19, name)
        case .releaseJobs(let time): writer.write(kind: 20, time)
        case .putSource(let id, let definition, let creator, let moderated):
            writer.write(kind: 21, id, definition, creator, moderated)
        case .deleteSource(let id, let moderated): writer.write(kind: 22, id, moderated)
        case .runSource(let id, let status): writer.write(kind: 23, id, status)
        case .allowSourceJobs(let count): writer.write(kind: 24, count)
        case .extendBlocked(let receipt, let time): writer.write(kind: 25, receipt, time)
        case .repack(let block, let payloads): writer.write(kind: 26, block, payloads)
        case .acknowledgeEach(let receipts): writer.write(kind: 27, receipts)
        case .renew(let receipt, let renewal): writer.write(kind: 28, receipt, renewal)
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
        case 9: self = .complete(try reader.read(), result: try reader.read())
        case 10: self = .fail(try reader.read(), try reader.read())
        case 11: self = .report(try reader.read(), try reader.read(), progress: try reader.read())
        case 12: self = .cancelJob(try reader.read())
        case 13: self = .retryJob(try reader.read())
        case 14: self = .awaitJob(try reader.read(), wait: try reader.read())
        case 15: self = .configure(try reader.read())
        case 16: self = try reader.read(Self.schedule)
        case 17: self = .unschedule(try reader.read())
        case 18: self = .runSchedule(try reader.read(), try reader.read())
        case 19: self = .cancelNamed(try reader.read())
        case 20: self = .releaseJobs(through: try reader.read())
        case 21: self = try reader.read(Self.putSource)
        case 22: self = .deleteSource(try reader.read(), moderated: try reader.read())
        case 23: self = .runSource(try reader.read(), try reader.read())
        case 24: self = .allowSourceJobs(try reader.read())
        case 25: self = .extendBlocked(try reader.read(), try reader.read())
        case 26: self = .repack(block: try reader.read(), try reader.read())
        case 27: self = .acknowledgeEach(try reader.read())
        case 28: self = .renew(try reader.read(), try reader.read())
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
    /// May be `Queues.unspecifiedAttempts`.
    public var attempts = Queues.defaultAttempts
    /// The message is rejected if the queue already holds this many.
    public var limit = Queues.maxLength
    /// `dedup` over HTTP, or empty. Another message with the same ID within five minutes is
    /// not added.
    public var deduplicationID = ""
    public var options = JobOptions()
    /// Names the job until it is done, dead or canceled; `key` over HTTP. Empty for none. Another
    /// message with this key is a duplicate, unless it `replaces`.
    public var jobKey = ""
    /// Takes the place of a waiting job with the same key, or follows a running one.
    public var replaces = false
    /// The message is not delivered until this time. The node that receives the request sets
    /// `delay` from it.
    public var at: WallTime?
    public var trace: TraceContext?

    /// Takes the place of the priority to signal that options follow. Without them, a message is
    /// encoded as in older cluster versions.
    private static let optionsMarker = -64
    /// The same for `jobKey`, `replaces` and `at`, which precede the options.
    private static let jobKeyMarker = -63
    /// The same for `trace`, which comes first.
    private static let traceMarker = -62
}

// The extension keeps the memberwise initializer. Any other ends with a copy of the whole message.
extension NewMessage {
    public init(_ body: [UInt8]) { self.init(body: body) }

    func validate() throws(FieldError) {
        try ensure("priority", priority, in: Queues.priorities)
        try ensure("attempts", Queues.resolved(attempts: attempts), in: Queues.attempts)
        try ensure("limit", limit, in: 1...Queues.maxLimit)
        try ensure("The body", bytes: body.count, atMost: Queues.maxAnswerBytes)
        if let at {
            try ensure(
                ScheduleTiming.times.contains(at) && delay <= Queues.maxJobDelay,
                "at must be between 1970 and ten years from now")
        }
        try ensure("delay", delay, in: .zero...Queues.maxJobDelay)
        try ensure("key", bytes: jobKey.utf8.count, atMost: TextRules.maximumName)
        try ensure(!replaces || !jobKey.isEmpty, "replace can only be used with key")
        try ensure("dedup", bytes: deduplicationID.utf8.count, atMost: TextRules.maximumName)
        try options.validate()
    }

    /// Derives `delay` from `at`. A time that is too far ahead makes the message invalid.
    package func resolved(at now: WallTime) -> NewMessage {
        guard let at, ScheduleTiming.times.contains(at) else { return self }
        var message = self
        let delay = max(at.milliseconds - now.milliseconds, 0)
        message.delay = .milliseconds(min(delay, Queues.maxJobDelay.milliseconds + 1))
        return message
    }

    var hasAddedFields: Bool { !jobKey.isEmpty || replaces || at != nil }

    /// True for an encoded `send` whose message `hasAddedFields` or a trace. It does not copy the
    /// body.
    static func hasAddedFields(inCommand bytes: [UInt8]) -> Bool {
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            guard try reader.byte() == 0 else { return false }
            try reader.skip(try reader.count(limit: reader.remaining))
            let marker = try Int(from: &reader)
            return marker == jobKeyMarker || marker == traceMarker
        } catch {
            return false
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(body)
        if let trace { writer.write(fields: Self.traceMarker, trace) }
        if hasAddedFields { writer.write(fields: Self.jobKeyMarker, jobKey, replaces, at) }
        if !options.isDefault { writer.write(fields: Self.optionsMarker, options) }
        writer.write(fields: priority, delay, attempts, limit, deduplicationID)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let body = try reader.byteString()
        var priority: Int = try reader.read()
        var jobKey = ""
        var replaces = false
        var at: WallTime?
        var options = JobOptions()
        var trace: TraceContext?
        if priority == Self.traceMarker {
            trace = try TraceContext(from: &reader)
            priority = try reader.read()
        }
        if priority == Self.jobKeyMarker {
            jobKey = try reader.string()
            replaces = try reader.flag()
            at = try WallTime?(from: &reader)
            guard !jobKey.isEmpty || replaces || at != nil else { throw .malformed }
            priority = try reader.read()
        }
        if priority == Self.optionsMarker {
            options = try reader.read()
            guard !options.isDefault else { throw .malformed }
            priority = try reader.read()
        }
        try self.init(
            body: body, priority: priority, delay: reader.read(), attempts: reader.read(),
            limit: reader.read(), deduplicationID: reader.read(), options: options, jobKey: jobKey,
            replaces: replaces, at: at, trace: trace)
    }
}

/// Options for receiving messages.
public struct ReceiveOptions: Wire {
    /// The maximum number of messages.
    public var count = 1
    /// The visibility timeout: messages not acknowledged within it are delivered again.
    public var visibility = Queues.defaultVisibility
    /// How long to wait if the queue has no message; zero to return immediately.
    public var wait = Interval.zero
    /// Removes the messages on delivery, without an acknowledgement. If the answer is lost, so are
    /// the messages.
    public var isFinal = false
    /// If the command has to wait, its deliveries are provisional: unless the worker extends one
    /// within `Queues.confirmationTimeout`, it is refunded. The worker's node may have died during
    /// the wait.
    public var isProvisional = false
    /// For a final receive: the blocks that its node has read. It stops at a job in another block,
    /// which may be damaged. The node that receives the request sets this; nil allows all blocks.
    package var readBlocks: [UInt64]?

    /// Takes the place of `isFinal`, which `readBlocks` implies.
    private static let readBlocksMarker: UInt8 = 0x41

    /// Requests one message, without waiting.
    public init() {}

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: count, visibility, wait)
        if isProvisional { writer.write(byte: addedFieldsMarker) }
        guard let readBlocks else { return writer.write(isFinal) }
        writer.write(kind: Self.readBlocksMarker, readBlocks)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        count = try reader.read()
        visibility = try reader.read()
        wait = try reader.read()
        isProvisional = reader.hasAddedFields()
        if reader.hasAddedFields(Self.readBlocksMarker) { readBlocks = try [UInt64](from: &reader) }
        isFinal = readBlocks == nil ? try reader.flag() : true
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
    /// One job.
    case job(UInt64)
    /// Up to `limit` jobs in this state whose IDs are greater than `after`.
    case jobs(JobState, after: UInt64, limit: Int)
    case settings
    /// One schedule.
    case schedule(String)
    /// The schedules whose IDs sort after this one.
    case schedules(after: String)
    /// The latest unfinished job with this name.
    case named(String)
    /// One source.
    case source(String)
    /// The sources whose IDs sort after this one.
    case sources(after: String)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .state: writer.write(byte: 0)
        case .list: writer.write(byte: 1)
        case .dead(let message): writer.write(kind: 2, message)
        case .job(let id): writer.write(kind: 3, id)
        case .jobs(let state, let after, let limit): writer.write(kind: 4, state, after, limit)
        case .settings: writer.write(byte: 5)
        case .schedule(let id): writer.write(kind: 6, id)
        case .schedules(let after): writer.write(kind: 7, after)
        case .named(let name): writer.write(kind: 8, name)
        case .source(let id): writer.write(kind: 9, id)
        case .sources(let after): writer.write(kind: 10, after)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .state
        case 1: self = .list
        case 2: self = .dead(from: try reader.read())
        case 3: self = .job(try reader.read())
        case 4: self = .jobs(try reader.read(), after: try reader.read(), limit: try reader.read())
        case 5: self = .settings
        case 6: self = .schedule(try reader.read())
        case 7: self = .schedules(after: try reader.read())
        case 8: self = .named(try reader.read())
        case 9: self = .source(try reader.read())
        case 10: self = .sources(after: try reader.read())
        default: throw .malformed
        }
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
