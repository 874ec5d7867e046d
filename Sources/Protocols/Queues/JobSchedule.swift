/// When a schedule is due.
public enum ScheduleTiming: Wire {
    /// At every multiple of this interval since 1970. It is a whole number of milliseconds.
    case every(Interval)
    /// At the local times that match a `CronExpression`.
    case cron(String, TimeZoneRules)

    public static let intervals = Interval.seconds(1)...Interval.seconds(366 * 24 * 3_600)
    /// Due times lie between 1970 and the year 9000.
    static let times = WallTime(milliseconds: 0)...WallTime(milliseconds: 221_845_392_000_000)

    /// The first due time after `time`; nil if there is none.
    public func next(after time: WallTime) -> WallTime? { next(after: time, expression) }

    /// The parsed cron expression; nil if there is no valid one.
    fileprivate var expression: CronExpression? {
        if case .cron(let text, _) = self { try? CronExpression(text) } else { nil }
    }

    /// Takes `expression`, so that a search for many due times parses it only once.
    fileprivate func next(after time: WallTime, _ expression: CronExpression?) -> WallTime? {
        let time = min(max(time, Self.times.lowerBound), Self.times.upperBound)
        let next: WallTime?
        switch self {
        case .every(let interval):
            let period = interval.milliseconds
            next = WallTime(milliseconds: (time.milliseconds / period + 1) * period)
        case .cron(_, let zone): next = expression?.next(after: time, in: zone)
        }
        return next.flatMap { Self.times.contains($0) ? $0 : nil }
    }

    /// The timing with only the name of its zone, whose rules may differ between nodes.
    var withoutZoneRules: ScheduleTiming {
        guard case .cron(let text, let zone) = self else { return self }
        return .cron(text, TimeZoneRules(name: zone.name, offset: 0))
    }

    var isValid: Bool {
        switch self {
        case .every(let interval):
            Self.intervals.contains(interval) && interval == .milliseconds(interval.milliseconds)
        case .cron(let text, _): TextRules.hasValidNameLength(text)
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
        guard isValid else { throw .malformed }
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
    public var attempts = 5
    public var options = JobOptions()

    public init(_ body: [UInt8], _ timing: ScheduleTiming) {
        self.body = body
        self.timing = timing
    }

    /// The job for one due time.
    var message: NewMessage {
        var message = NewMessage(body)
        (message.priority, message.attempts, message.options) = (priority, attempts, options)
        return message
    }

    var isValid: Bool { timing.isValid && message.isValid && body.count <= Queues.maxScheduleBytes }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: timing, missed, body, priority, attempts, options)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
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

    public init(issuer: String, user: String?, issued: WallTime?) {
        self.issuer = issuer
        self.user = user
        self.issued = issued
    }

    /// See `Access.caller`.
    public var caller: String { user.map { "\(issuer)/\($0)" } ?? issuer }

    public func write(to writer: inout ByteWriter) { writer.write(fields: issuer, user, issued) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(issuer: try reader.read(), user: try reader.read(), issued: try reader.read())
    }
}

/// The leader's decision about one or more due times of a schedule.
///
/// It applies only if the schedule still has this revision and this next run, so a due time is
/// decided once, however many leaders propose it.
public struct ScheduleRun: Wire {
    public var revision: UInt64
    /// The first due time that is decided.
    public var expected: WallTime
    /// The due time that gets a job; nil if none does.
    public var due: WallTime?
    /// How many due times get no job.
    public var skipped: Int
    /// The first due time that is not decided; nil if there is none.
    public var next: WallTime?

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
        return ScheduleRun(
            revision: revision, expected: expected, due: nil, skipped: skipped + 1, next: next)
    }

    var isValid: Bool {
        let last = due ?? expected
        return skipped >= 0 && last >= expected && ScheduleTiming.times.contains(last)
            && next.map { $0 > last && ScheduleTiming.times.contains($0) } ?? true
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: revision, expected, due, skipped, next)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            revision: try reader.read(), expected: try reader.read(), due: try reader.read(),
            skipped: try reader.read(), next: try reader.read())
    }
}

/// A schedule: its definition and its progress.
public struct JobSchedule: Wire {
    public var id: String
    public var definition: ScheduleDefinition
    /// Nil if it was defined without a token.
    public var creator: ScheduleCreator?
    /// Changes whenever the timing does.
    public var revision: UInt64 = 0
    /// The first due time that is not decided yet.
    public var nextRun: WallTime?
    /// The due time of the latest job.
    public var lastRun: WallTime?
    public var lastJob: UInt64?
    /// How many due times got a job.
    public var runs = 0
    /// How many due times got no job of their own.
    public var skipped = 0

    /// The maximum number of missed cron times that one run counts. Later runs count the rest.
    private static let maxMissedPerRun = 256

    public init(id: String, definition: ScheduleDefinition) {
        self.id = id
        self.definition = definition
    }

    /// Decides the due times up to `now`; nil if there are none.
    ///
    /// While the oldest is at most `grace` late, as after a failover, each gets its own job.
    /// Otherwise there was downtime, and at most the latest gets one.
    public func run(at now: WallTime, grace: Interval) -> ScheduleRun? {
        let now = min(now, ScheduleTiming.times.upperBound)
        guard let first = nextRun, first <= now else { return nil }
        func isMissed(_ due: WallTime) -> Bool {
            now.milliseconds - due.milliseconds > grace.milliseconds
        }
        let timing = definition.timing
        var (last, skipped) = (first, 0)
        if isMissed(first), case .every(let interval) = timing {
            let count = (now.milliseconds - first.milliseconds) / interval.milliseconds
            last.milliseconds += count * interval.milliseconds
            skipped = Int(count)
        }
        let expression = timing.expression
        var next = timing.next(after: last, expression)
        while isMissed(first), skipped < Self.maxMissedPerRun, let due = next, due <= now {
            (last, next) = (due, timing.next(after: due, expression))
            skipped += 1
        }
        let run = ScheduleRun(
            revision: revision, expected: first, due: last, skipped: skipped, next: next)
        let isPartial = isMissed(first) && next.map { $0 <= now } ?? false
        return isPartial || definition.missed == .skip && isMissed(last) ? run.withoutJob : run
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, definition, creator, revision)
        writer.write(fields: nextRun, lastRun, lastJob, runs, skipped)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.read()
        definition = try reader.read()
        creator = try reader.read()
        revision = try reader.read()
        nextRun = try reader.read()
        lastRun = try reader.read()
        lastJob = try reader.read()
        runs = try reader.read()
        skipped = try reader.read()
        guard definition.isValid, nextRun.map(ScheduleTiming.times.contains) ?? true else {
            throw .malformed
        }
    }
}
