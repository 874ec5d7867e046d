/// The optional behavior of a job.
public struct JobOptions: Wire {
    /// How long the job stays after its acknowledgment, with its result.
    public var keep = Interval.zero
    /// The maximum duration of one delivery, however often it is extended; zero for none.
    public var timeLimit = Interval.zero
    /// The delay after the first failed attempt. It doubles with each further one. Zero for the
    /// default; see `ownBackoff`.
    public var backoff = Interval.zero
    /// The jobs of a group are delivered one at a time, in order. Empty for none.
    public var group = ""

    public static let keeps = Interval.zero...Queues.maxKeep
    public static let timeLimits = Queues.minVisibility...Queues.maxDelay
    public static let backoffs = Interval.zero...Queues.maxDelay

    public init() {}

    public var isDefault: Bool {
        keep == .zero && timeLimit == .zero && backoff == .zero && group.isEmpty
    }

    func validate() throws(FieldError) {
        try ensure("keep", keep, in: Self.keeps)
        // Stored jobs may have a shorter limit than clients can set over HTTP.
        try ensure("time_limit", timeLimit, in: .zero...Self.timeLimits.upperBound)
        try ensure("backoff", backoff, in: Self.backoffs)
        try ensure("group", bytes: group.utf8.count, atMost: TextRules.maximumName)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: keep, timeLimit, backoff, group)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        keep = try reader.read()
        timeLimit = try reader.read()
        backoff = try reader.read()
        group = try reader.read()
    }
}

/// The schedule that created a job, and the due time that the job stands for.
public struct JobOrigin: Wire {
    public var schedule: String
    public var due: WallTime

    public init(schedule: String, due: WallTime) {
        self.schedule = schedule
        self.due = due
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: schedule, due) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(schedule: try reader.read(), due: try reader.read())
    }
}

/// What a worker learns about a job besides its body.
public struct DeliveryDetails: Wire {
    /// The maximum number of deliveries.
    public var attempts: Int
    public var options: JobOptions
    public var origin: JobOrigin?
    /// Empty for none.
    public var name: String
    public var trace: TraceContext?
}

extension DeliveryDetails {
    public init(attempts: Int, options: JobOptions = JobOptions(), origin: JobOrigin? = nil) {
        self.init(attempts: attempts, options: options, origin: origin, name: "")
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: attempts, options)
        if let trace { writer.write(kind: traceMarker, trace) }
        if !name.isEmpty { writer.write(kind: addedFieldsMarker, name) }
        writer.write(fields: origin)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let attempts: Int = try reader.read()
        let options: JobOptions = try reader.read()
        let trace = reader.hasAddedFields(traceMarker) ? try TraceContext(from: &reader) : nil
        let name = reader.hasAddedFields() ? try reader.string() : ""
        self.init(
            attempts: attempts, options: options, origin: try reader.read(), name: name,
            trace: trace)
    }
}

/// A worker's report that a delivery failed.
public struct JobFailure: Wire {
    /// When to deliver the job again; nil to use its backoff.
    public var delay: Interval?
    public var error: String?
    /// Makes the job a dead letter, even if it has attempts left.
    public var isFinal: Bool
    /// The host and the process that ran the job.
    public var worker: String?
    /// The stack trace of the error.
    public var trace: String?

    public init(delay: Interval? = nil, error: String? = nil, isFinal: Bool = false) {
        self.delay = delay
        self.error = error
        self.isFinal = isFinal
    }

    var hasAddedFields: Bool { worker != nil || trace != nil }

    public func write(to writer: inout ByteWriter) {
        if hasAddedFields { writer.write(kind: addedFieldsMarker, worker, trace) }
        writer.write(fields: delay, error, isFinal)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        if reader.hasAddedFields() {
            worker = try reader.read()
            trace = try reader.read()
        }
        delay = try reader.read()
        error = try reader.read()
        isFinal = try reader.read()
    }
}

/// An entry in a job's history.
public struct FailedDelivery: Wire {
    /// How a delivery failed.
    public enum Reason: UInt8, WireCase {
        /// The worker gave the job back.
        case failed = 0
        /// The visibility timeout expired.
        case expired = 1
        /// The job's time limit was reached.
        case timedOut = 2
        /// The job has `keep`, and its result can never be stored.
        case unstorableResult = 7
    }

    /// Which delivery it was, from 1.
    public var attempt: Int
    public var at: ClusterTime
    public var reason: Reason
    /// The error that the worker reported.
    public var reportedError: String?
    public var worker: String?
    /// A job keeps only its latest trace.
    public var trace: String?

    public init(
        attempt: Int, at: ClusterTime, reason: Reason, reportedError: String? = nil,
        worker: String? = nil, trace: String? = nil
    ) {
        self.attempt = attempt
        self.at = at
        self.reason = reason
        self.reportedError = reportedError
        self.worker = worker
        self.trace = trace
    }

    var hasAddedFields: Bool { worker != nil || trace != nil }

    var textBytes: Int {
        func size(_ text: String?) -> Int { text?.utf8.count ?? 0 }
        return size(reportedError) + size(worker) + size(trace)
    }

    /// The error that clients see.
    public var error: String? {
        switch reason {
        case .failed: reportedError
        case .expired: "lease expired"
        case .timedOut: "time limit exceeded"
        case .unstorableResult: "result is too large or not JSON"
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: attempt, at, reason)
        if hasAddedFields { writer.write(kind: addedFieldsMarker, worker, trace) }
        writer.write(fields: reportedError)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(attempt: try reader.read(), at: try reader.read(), reason: try reader.read())
        if reader.hasAddedFields() {
            worker = try reader.read()
            trace = try reader.read()
        }
        reportedError = try reader.read()
    }
}

/// The state of a job, as clients see it.
public enum JobState: UInt8, WireCase, CaseIterable {
    /// It waits for a worker, or for the earlier jobs of its group.
    case ready = 0
    case delayed = 1
    /// A worker holds it.
    case active = 2
    case dead = 3
    case done = 4
    /// It was canceled or purged. Only a lookup that was waiting for the job sees this.
    case canceled = 5
}

/// A job, as a lookup or a list shows it.
public struct JobView: Wire {
    public var id: UInt64
    public var state: JobState
    /// Nil in the answers that sessions store. `Queues.finalize` fills it in if the job still
    /// exists.
    public var body: [UInt8]?
    public var deliveries = 0
    public var attempts = 0
    public var priority = 0
    /// Empty for none.
    public var group = ""
    /// Empty for none.
    public var name = ""
    /// The absolute time of a job that is still delayed until then.
    public var at: WallTime?
    public var origin: JobOrigin?
    public var sentAt: ClusterTime
    /// When the latest delivery began.
    public var startedAt: ClusterTime?
    /// When it became done or dead.
    public var finishedAt: ClusterTime?
    /// When its delay, its visibility timeout or `keep` ends.
    public var dueAt: ClusterTime?
    public var progress: [UInt8]?
    public var result: [UInt8]?
    /// The result of a job without `keep` could not be stored, or a result was in a lost block.
    public var isResultDropped = false
    /// The latest failed deliveries, oldest first.
    public var history: [FailedDelivery] = []

    public init(id: UInt64, state: JobState, sentAt: ClusterTime) {
        self.id = id
        self.state = state
        self.sentAt = sentAt
    }

    /// The latest error in the history.
    public var error: String? { history.last { $0.error != nil }?.error }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, state, body, deliveries, attempts, priority, group)
        if !name.isEmpty || at != nil { writer.write(kind: addedFieldsMarker, name, at) }
        writer.write(fields: origin)
        writer.write(
            fields: sentAt, startedAt, finishedAt, dueAt, progress, result, isResultDropped, history
        )
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.read()
        state = try reader.read()
        body = try reader.read()
        deliveries = try reader.read()
        attempts = try reader.read()
        priority = try reader.read()
        group = try reader.read()
        if reader.hasAddedFields() {
            name = try reader.read()
            at = try reader.read()
        }
        origin = try reader.read()
        sentAt = try reader.read()
        startedAt = try reader.read()
        finishedAt = try reader.read()
        dueAt = try reader.read()
        progress = try reader.read()
        result = try reader.read()
        isResultDropped = try reader.read()
        history = try reader.read()
    }
}
