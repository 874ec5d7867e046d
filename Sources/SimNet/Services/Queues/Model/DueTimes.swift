/// The due times of a schedule, found by trying one minute after another.
///
/// It shares no code with `CronExpression` and `TimeZoneRules`, so that it can judge them. It knows
/// only the time zones in `SimTimeZone.all`.
package struct DueTimes: Sendable {
    private enum Rule: Sendable {
        case every(milliseconds: Int64)
        case cron(Crontab, SimTimeZone)
    }

    private let rule: Rule

    private static let minute: Int64 = 60_000
    private static let hour = 60 * minute

    /// Nil if the expression or the zone is not one that simulated clients use.
    package init?(_ timing: ScheduleTiming) {
        switch timing {
        case .every(let interval): rule = .every(milliseconds: interval.milliseconds)
        case .cron(let text, let rules):
            guard let crontab = Crontab(text),
                let zone = SimTimeZone.all.first(where: { $0.name == rules.name })
            else { return nil }
            rule = .cron(crontab, zone)
        }
    }

    /// The first due time after `time`.
    package func first(after time: WallTime) -> WallTime {
        switch rule {
        case .every(let period):
            WallTime(milliseconds: time.milliseconds - time.milliseconds % period + period)
        case .cron(let crontab, let zone):
            WallTime(milliseconds: Self.first(after: time.milliseconds, crontab, zone))
        }
    }

    package func contains(_ time: WallTime) -> Bool {
        first(after: WallTime(milliseconds: time.milliseconds - 1)) == time
    }

    /// How many due times there are from `start`, which must be one, up to but excluding `end`.
    package func count(from start: WallTime, to end: WallTime) -> Int {
        if case .every(let period) = rule {
            return Int((end.milliseconds - start.milliseconds + period - 1) / period)
        }
        var count = 0
        var time = start
        while time < end {
            count = count + 1
            time = first(after: time)
        }
        return count
    }

    /// A local time is due when the clocks first show it or jump over it. An expression for every
    /// hour is instead due whenever the clocks show a matching time.
    private static func first(after start: Int64, _ crontab: Crontab, _ zone: SimTimeZone) -> Int64
    {
        var time = start - start % minute
        let followsClock = crontab.matchesEveryHour
        // The latest local time that the clocks have shown. No zone changes by more than an hour.
        var latest = zone.localTime(at: time)
        for back in 1...(followsClock ? 1 : Int64(61)) {
            latest = max(latest, zone.localTime(at: time - back * minute))
        }
        while true {
            time += minute
            let local = zone.localTime(at: time)
            for shown in stride(
                from: followsClock ? local : latest + minute, through: local, by: 60_000)
            where crontab.matches(shown) {
                return time
            }
            latest = max(latest, local)
            if !crontab.matchesDay(local - 2 * hour), !crontab.matchesDay(local + 22 * hour) {
                time += 20 * hour
                latest = zone.localTime(at: time)
            }
        }
    }
}

/// A cron expression as crontab(5) describes it. The text must be valid.
private struct Crontab: Sendable {
    /// For minute, hour, day of month, month and day of week: whether each value matches.
    private var fields: [[Bool]] = []
    private let matchesEitherDay: Bool
    private let matchesLastDay: Bool

    private static let ranges = [0...59, 0...23, 1...31, 1...12, 0...7]
    private static let names = [
        "sun": 0, "mon": 1, "fri": 5, "sat": 6, "jan": 1, "mar": 3, "jun": 6, "dec": 12,
    ]
    private static let aliases = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
        "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
        "@annually": "0 0 1 1 *",
    ]

    init?(_ text: String) {
        let words = (Self.aliases[text] ?? text).lowercased().split(whereSeparator: \.isWhitespace)
        guard words.count == 5 else { return nil }
        matchesEitherDay = !words[2].hasPrefix("*") && !words[4].hasPrefix("*")
        matchesLastDay = words[2].contains("l")
        for (word, range) in zip(words, Self.ranges) {
            var matches = [Bool](repeating: false, count: range.upperBound + 1)
            for item in word.split(separator: ",") where item != "l" {
                let parts = item.split(separator: "/")
                let ends = parts[0].split(separator: "-").map { Self.names[String($0)] ?? Int($0) }
                let first = ends[0] ?? range.lowerBound
                var last = ends.count == 1 && parts.count == 2 ? nil : ends[ends.count - 1]
                // The Sunday at the end of a range.
                if last == 0, first > 0 { last = 7 }
                let step = parts.count == 2 ? Int(parts[1]) ?? 1 : 1
                for value in range where value >= first && value <= last ?? range.upperBound {
                    if (value - first) % step == 0 { matches[value] = true }
                }
            }
            fields.append(matches)
        }
    }

    var matchesEveryHour: Bool { !fields[1].contains(false) }

    func matches(_ local: Int64) -> Bool {
        fields[0][Int(local / 60_000 % 60)] && fields[1][Int(local / 3_600_000 % 24)]
            && matchesDay(local)
    }

    func matchesDay(_ local: Int64) -> Bool {
        let date = CivilTime(WallTime(milliseconds: local))
        let weekday = SimTimeZone.weekday(local)
        let isLast =
            matchesLastDay && CivilTime(WallTime(milliseconds: local + 86_400_000)).day == 1
        let isDay = fields[2][date.day] || isLast
        let isWeekday = fields[4][weekday] || weekday == 0 && fields[4][7]
        return fields[3][date.month] && (matchesEitherDay ? isDay || isWeekday : isDay && isWeekday)
    }
}

/// A time zone, both as a POSIX TZ string and as the rules that the string stands for.
///
/// A simulated run begins on Sunday, June 15, 2025, shortly before 15:07 UTC. Most of these zones
/// change their clocks at that minute.
package struct SimTimeZone: Sendable {
    /// A change of the clocks, at a local time in minutes after midnight.
    private enum Change: Sendable {
        case date(month: Int, day: Int, at: Int)
        /// On the Sunday among the seven days from `from` on.
        case sunday(month: Int, from: Int, at: Int)

        func hasPassed(at local: Int64) -> Bool {
            let date = CivilTime(WallTime(milliseconds: local))
            let current = (date.month, date.day, date.hour * 60 + date.minute)
            switch self {
            case .date(let month, let day, let time): return current >= (month, day, time)
            case .sunday(let month, let first, let time):
                let lastSunday = date.day - SimTimeZone.weekday(local)
                return current >= (month, first + (lastSunday - first + 42) % 7, time)
            }
        }
    }

    package let name: String
    /// Minutes east of UTC.
    private var standard: Int64 = 0
    private var daylight: (offset: Int64, start: Change, end: Change, spansNewYear: Bool)?

    package static let all = [
        SimTimeZone(name: "UTC"),
        // Forward by an hour, and back again two minutes later.
        SimTimeZone(
            name: "AAA0BBB,J166/15:07,J166/16:09", standard: 0,
            daylight: (
                60, .date(month: 6, day: 15, at: 907), .date(month: 6, day: 15, at: 969), false
            )),
        // Back by two minutes.
        SimTimeZone(
            name: "AAA-2BBB-2:02,M3.5.0,M6.3.0/17:09", standard: 120,
            daylight: (
                122, .sunday(month: 3, from: 25, at: 120), .sunday(month: 6, from: 15, at: 1_029),
                false
            )),
        SimTimeZone(
            name: "<-03>3<-02>,M6.3.0/12:07,M10.5.0/3", standard: -180,
            daylight: (
                -120, .sunday(month: 6, from: 15, at: 727), .sunday(month: 10, from: 25, at: 180),
                false
            )),
        // Forward across midnight, in the southern hemisphere.
        SimTimeZone(
            name: "AAA-8:52BBB-9:22,J166/23:59,J60/3", standard: 532,
            daylight: (
                562, .date(month: 6, day: 15, at: 1_439), .date(month: 3, day: 1, at: 180), true
            )),
        SimTimeZone(
            name: "CET-1CEST,M3.5.0,M10.5.0/3", standard: 60,
            daylight: (
                120, .sunday(month: 3, from: 25, at: 120), .sunday(month: 10, from: 25, at: 180),
                false
            )),
    ]

    /// The zone as a client sends it.
    package var rules: TimeZoneRules { TimeZoneRules(posix: name) ?? .utc }

    /// The same rules as a TZif file, with one type of local time and no transitions (RFC 8536).
    package var file: [UInt8] {
        var block = ByteWriter(capacity: 64)
        block.bytes = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 31)
        for number in [1, 1, standard * 60] {
            block.write(fixed32: UInt32(truncatingIfNeeded: number).byteSwapped)
        }
        block.bytes += [0, 0, 0]
        return block.bytes + block.bytes + Array("\n\(daylight == nil ? "UTC0" : name)\n".utf8)
    }

    /// What the clocks show at this time. Both count milliseconds since 1970.
    fileprivate func localTime(at time: Int64) -> Int64 {
        let winter = time + standard * 60_000
        guard let daylight else { return winter }
        let summer = time + daylight.offset * 60_000
        let hasStarted = daylight.start.hasPassed(at: winter)
        // In the year's last hour, summer time would already show January.
        let hasEnded = daylight.end.hasPassed(at: summer) || daylight.end.hasPassed(at: winter)
        return (daylight.spansNewYear ? hasStarted || !hasEnded : hasStarted && !hasEnded)
            ? summer : winter
    }

    /// Sunday is 0. January 1, 1970 was a Thursday.
    fileprivate static func weekday(_ local: Int64) -> Int { Int(local / 86_400_000 + 4) % 7 }
}
