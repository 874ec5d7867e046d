/// When a schedule is due.
public enum ScheduleTiming: Wire {
    /// At every multiple of this interval since 1970. It is a whole number of milliseconds.
    case every(Interval)
    /// At the local times that match a `CronExpression`.
    case cron(String, TimeZoneRules)

    public static let intervals = Interval.seconds(1)...Interval.seconds(366 * 24 * 3_600)
    /// Due times lie between 1970 and the year 9000.
    public static let times =
        WallTime(milliseconds: 0)...WallTime(milliseconds: 221_845_392_000_000)

    /// The first due time after `time`; nil if there is none.
    public func next(after time: WallTime) -> WallTime? {
        var search = DueTimeSearch(self)
        return search.next(after: time)
    }

    /// The zone of a cron expression.
    public var zone: TimeZoneRules? { if case .cron(_, let zone) = self { zone } else { nil } }

    /// The same timing with other rules for its zone.
    public func using(_ zone: TimeZoneRules?) -> ScheduleTiming {
        if case .cron(let text, _) = self, let zone { .cron(text, zone) } else { self }
    }

    /// The timing with only the name of its zone, whose rules may differ between nodes.
    var withoutZoneRules: ScheduleTiming {
        guard case .cron(let text, let zone) = self else { return self }
        return .cron(text, TimeZoneRules(name: zone.name, offset: 0))
    }

    func validate() throws(FieldError) {
        switch self {
        case .every(let interval):
            try ensure("every", interval, in: Self.intervals)
            try ensure(
                interval == .milliseconds(interval.milliseconds), "every must be whole milliseconds"
            )
        case .cron(let text, _):
            try ensure(TextRules.hasValidNameLength(text), "cron must have 1 to 255 bytes")
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .every(let interval): writer.write(kind: 0, interval)
        case .cron(let text, let zone): writer.write(kind: 1, text, zone)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .every(try reader.read())
        case 1: self = .cron(try reader.read(), try reader.read())
        default: throw .malformed
        }
        guard (try? validate()) != nil else { throw .malformed }
    }
}

/// What a schedule does about the due times that passed during downtime.
public enum MissedRuns: UInt8, WireCase, CaseIterable {
    /// One job stands for all of them.
    case once = 0
    /// They get no job.
    case skip = 1
}

/// A recurring job, as a client defines it.
public struct ScheduleDefinition: Wire {
    public var timing: ScheduleTiming
    public var missed = MissedRuns.once
    /// The body of each job.
    public var body: [UInt8]
    public var priority = 0
    public var attempts = Queues.defaultAttempts
    public var options = JobOptions()
    /// Inclusive bounds of the due times.
    public var startAt: WallTime?
    public var endAt: WallTime?
    /// In a command, nil keeps the value that the schedule has. A schedule stores false as nil.
    public var isPaused: Bool?
    /// A due time gets no job while the previous job is neither done nor dead.
    public var skipsOverlap = false

    public init(_ body: [UInt8], _ timing: ScheduleTiming) {
        self.body = body
        self.timing = timing
    }

    /// The job for one due time.
    var message: NewMessage {
        var message = NewMessage(body)
        message.priority = priority
        message.attempts = attempts
        message.options = options
        return message
    }

    func validate() throws(FieldError) {
        let times = ScheduleTiming.times
        try timing.validate()
        try ensure("data", bytes: body.count, atMost: Queues.maxScheduleBytes)
        try message.validate()
        let start = startAt ?? times.lowerBound
        let end = endAt ?? times.upperBound
        try ensure(times.contains(start), "start_at must be between the years 1970 and 9000")
        try ensure(times.contains(end) && start <= end, "end_at must be between start_at and 9000")
    }

    var hasAddedFields: Bool { startAt != nil || endAt != nil || isPaused != nil || skipsOverlap }

    /// The first due time after `time` that is not before the start.
    public func firstRun(after time: WallTime) -> WallTime? {
        let beforeStart = startAt.map { WallTime(milliseconds: $0.milliseconds - 1) }
        return timing.next(after: max(time, beforeStart ?? time))
    }

    func hasEnded(at time: WallTime) -> Bool { time > endAt ?? time }

    public func write(to writer: inout ByteWriter) {
        if hasAddedFields {
            writer.write(kind: addedFieldsMarker, startAt, endAt, isPaused, skipsOverlap)
        }
        writer.write(fields: timing, missed, body, priority, attempts, options)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        if reader.hasAddedFields() {
            startAt = try reader.read()
            endAt = try reader.read()
            isPaused = try reader.read()
            skipsOverlap = try reader.read()
        }
        timing = try reader.read()
        missed = try reader.read()
        body = try reader.read()
        priority = try reader.read()
        attempts = try reader.read()
        options = try reader.read()
    }
}

/// The claims of the token that defined a schedule, as far as revocations refer to them.
public struct ScheduleCreator: Wire {
    public var issuer: String
    public var user: String?
    public var issued: WallTime?
    /// The limit for all schedules of this caller at the node that got the request; nil for none.
    public var maxHourlyRuns: Int?

    public init(issuer: String, user: String?, issued: WallTime?) {
        self.issuer = issuer
        self.user = user
        self.issued = issued
    }

    /// See `Access.caller`.
    public var caller: String { user.map { "\(issuer)/\($0)" } ?? issuer }

    public func write(to writer: inout ByteWriter) {
        writer.write(issuer)
        if let maxHourlyRuns { writer.write(kind: addedFieldsMarker, maxHourlyRuns) }
        writer.write(fields: user, issued)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        issuer = try reader.read()
        if reader.hasAddedFields() { maxHourlyRuns = try Int(from: &reader) }
        user = try reader.read()
        issued = try reader.read()
    }
}

/// The leader's decision about one or more due times of a schedule.
///
/// It applies only if the schedule still has this revision and this next run, so a due time is
/// decided once, however many leaders propose it.
public struct ScheduleRun: Wire {
    /// A change of `JobSchedule.isSuspended`.
    public enum Suspension: UInt8, WireCase {
        case begins = 0
        case ends = 1
    }

    public var revision: UInt64
    /// The first due time that is decided.
    public var expected: WallTime
    /// The due time that gets a job; nil if none does.
    public var due: WallTime?
    /// How many due times get no job.
    public var skipped: Int
    /// The first due time that is not decided; nil if there is none.
    public var next: WallTime?
    /// See `JobSchedule.nextOffset`.
    public var nextOffset: Int?
    public var suspension: Suspension?

    public init(
        revision: UInt64, expected: WallTime, due: WallTime?, skipped: Int, next: WallTime?
    ) {
        self.revision = revision
        self.expected = expected
        self.due = due
        self.skipped = skipped
        self.next = next
    }

    /// The same decision, but no due time gets a job.
    public var withoutJob: ScheduleRun {
        guard due != nil else { return self }
        var run = self
        run.due = nil
        run.skipped = skipped + 1
        return run
    }

    var isValid: Bool {
        let last = due ?? expected
        let advances = next.map { $0 > last && ScheduleTiming.times.contains($0) } ?? true
        return skipped >= 0 && last >= expected && ScheduleTiming.times.contains(last)
            && (advances || suspension == .ends && due == nil && next == expected)
            && TimeZoneRules.offsets.contains(nextOffset ?? 0)
    }

    var hasAddedFields: Bool { nextOffset != nil || suspension != nil }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: revision, expected, due, skipped)
        if hasAddedFields { writer.write(kind: addedFieldsMarker, nextOffset, suspension) }
        writer.write(fields: next)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            revision: try reader.read(), expected: try reader.read(), due: try reader.read(),
            skipped: try reader.read(), next: nil)
        if reader.hasAddedFields() {
            nextOffset = try reader.read()
            suspension = try reader.read()
        }
        next = try reader.read()
    }
}

/// A schedule: its definition and its progress.
///
/// The node that receives the definition computes the first due time, and adds the rules of the
/// zone. Each `ScheduleRun` brings the next due time. So applying needs no clock and no `tzdata`,
/// which differ between nodes, and a recording replays on any machine.
///
/// A wrong clock at the receiving node, or later at the leader, can put the next run far ahead.
public struct JobSchedule: Wire {
    public var id: String
    public var definition: ScheduleDefinition
    /// Nil if it was defined without a token.
    public var creator: ScheduleCreator?
    /// Changes whenever the timing does, or due times are passed over without being counted.
    public var revision: UInt64 = 0
    /// The first due time that is not decided yet.
    public var nextRun: WallTime?
    /// The offset from UTC with which `nextRun` was computed; nil if the stored zone has the same.
    public var nextOffset: Int?
    /// Its creator was revoked when it was last due. The leader resumes it once that has ended.
    public var isSuspended = false
    /// The due time of the latest job.
    public var lastRun: WallTime?
    public var lastJob: UInt64?
    /// How many due times got a job.
    public var runs = 0
    /// How many due times got no job of their own.
    public var skipped = 0

    public init(id: String, definition: ScheduleDefinition) {
        self.id = id
        self.definition = definition
    }

    /// `nextRun`, unless the schedule is paused or suspended, or has ended.
    public var upcomingRun: WallTime? {
        guard let nextRun, definition.isPaused != true, !isSuspended else { return nil }
        return definition.hasEnded(at: nextRun) ? nil : nextRun
    }

    /// What the schedule counts toward rate limits. Rare schedules tend to be due together, so each
    /// counts as at least one run per minute.
    public var hourlyRuns: Int {
        guard upcomingRun != nil else { return 0 }
        guard case .every(let interval) = definition.timing else { return 60 }
        return max(60, Int((3_600_000 - 1) / interval.milliseconds) + 1)
    }

    private var hasAddedFields: Bool { nextOffset != nil || isSuspended }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, definition, creator, revision)
        if hasAddedFields { writer.write(kind: addedFieldsMarker, nextOffset, isSuspended) }
        writer.write(fields: nextRun, lastRun, lastJob, runs, skipped)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.read()
        definition = try reader.read()
        creator = try reader.read()
        revision = try reader.read()
        if reader.hasAddedFields() {
            nextOffset = try reader.read()
            isSuspended = try reader.read()
        }
        nextRun = try reader.read()
        lastRun = try reader.read()
        lastJob = try reader.read()
        runs = try reader.read()
        skipped = try reader.read()
        guard (try? definition.validate()) != nil, TimeZoneRules.offsets.contains(nextOffset ?? 0),
            nextRun.map(ScheduleTiming.times.contains) ?? true
        else {
            throw .malformed
        }
    }
}
