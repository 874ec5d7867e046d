/// A five-field cron expression, as in crontab(5): minute, hour, day of month, month, day of week.
///
/// ```
/// 0 3 * * *             every day at 03:00
/// */15 9-17 * * mon-fri every quarter of an hour from 09:00 to 17:45, on weekdays
/// 0 0 1,15 * fri        on the 1st and the 15th, and also on Fridays
/// 0 18 L * *            on the last day of each month
/// ```
public struct CronExpression: Equatable, Sendable {
    /// Why an expression is refused.
    public struct ParseError: Error, Equatable, Sendable {
        /// The field that is wrong, such as `day of month`; `cron` for the whole expression.
        public let field: String
        public let reason: String
    }

    /// The values that a field matches.
    private struct Values: Equatable, Sendable {
        var bits: UInt64 = 0

        func contains(_ value: Int) -> Bool { bits >> UInt64(value) & 1 == 1 }

        /// How far it is from `value` to the next match, or to `end` if that comes first.
        func distance(from value: Int, end: Int) -> Int {
            min((bits >> UInt64(value)).trailingZeroBitCount, end - value)
        }
    }

    private typealias Text = ArraySlice<UInt8>

    private let minutes: Values
    private let hours: Values
    /// 0 stands for the last day of the month.
    private let days: Values
    private let months: Values
    /// Sunday is 0.
    private let weekdays: Values
    /// Neither day field starts with `*`, so a day has to match only one of them.
    private let matchesEitherDay: Bool

    private static let aliases: KeyValuePairs = [
        "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *",
        "@weekly": "0 0 * * 0", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
        "@hourly": "0 * * * *",
    ]
    private static let monthNames = words("jan feb mar apr may jun jul aug sep oct nov dec")
    private static let weekdayNames = words("sun mon tue wed thu fri sat")
    /// February 29 falls on a given weekday at least once in 40 years.
    private static let searchSeconds = 41 * 366 * Gregorian.daySeconds
    /// More than any offset from UTC.
    private static let offsetBound = 2 * Gregorian.daySeconds

    // MARK: Parsing

    /// Throws if the expression is malformed, or if no date matches it.
    public init(_ text: String) throws(ParseError) {
        guard text.utf8.count <= TextRules.maximumName, text.utf8.allSatisfy({ $0 < 0x80 }) else {
            throw ParseError(field: "cron", reason: "it must be at most 255 ASCII characters")
        }
        var fields = Self.words(text)
        if fields.count == 1,
            let alias = Self.aliases.first(where: { $0.key.utf8.elementsEqual(fields[0]) })
        {
            fields = Self.words(alias.value)
        }
        guard fields.count == 5 else {
            throw ParseError(
                field: "cron",
                reason: "it needs five fields (minute, hour, day of month, month, day of week) "
                    + "or a name such as @daily")
        }
        minutes = try Self.parse(fields[0], "minute", 0...59)
        hours = try Self.parse(fields[1], "hour", 0...23)
        days = try Self.parse(fields[2], "day of month", 1...31, allowsLast: true)
        months = try Self.parse(fields[3], "month", 1...12, names: Self.monthNames)
        // Both 0 and 7 are Sunday.
        let bits = try Self.parse(fields[4], "day of week", 0...7, names: Self.weekdayNames).bits
        weekdays = Values(bits: (bits | bits >> 7) & 0x7F)
        matchesEitherDay = !fields[2].starts(with: "*".utf8) && !fields[4].starts(with: "*".utf8)
        let firstDay = days.bits.trailingZeroBitCount
        let hasDate = (1...12).contains { [months] in
            months.contains($0) && firstDay <= Gregorian.length(ofMonth: $0, in: 2000)
        }
        guard hasDate || matchesEitherDay else {
            throw ParseError(field: "day of month", reason: "none of the months has such a day")
        }
    }

    /// The fields of an expression, in lowercase.
    private static func words(_ text: String) -> [Text] {
        text.utf8.map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 }
            .split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }
    }

    /// Parses a list of `*`, values and ranges, each with an optional step.
    private static func parse(
        _ text: Text, _ field: String, _ range: ClosedRange<Int>, names: [Text] = [],
        allowsLast: Bool = false
    ) throws(ParseError) -> Values {
        func quoted(_ text: Text) -> String { "'\(String(decoding: text, as: UTF8.self))'" }
        func value(_ text: Text) throws(ParseError) -> Int {
            let value = decimal(text) ?? names.firstIndex(of: text).map { $0 + range.lowerBound }
            guard let value, range.contains(value) else {
                let isLast =
                    text.first == UInt8(ascii: "l")
                    || decimal(text.dropLast()) != nil && text.last == UInt8(ascii: "l")
                throw ParseError(
                    field: field,
                    reason: isLast
                        ? "L is supported only as a day of month, without a range or a step"
                        : "\(quoted(text)) is not a value from \(range.lowerBound) to "
                            + "\(range.upperBound)")
            }
            return value
        }
        var values = Values()
        for item in text.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false) {
            if allowsLast, item.elementsEqual("l".utf8) {
                values.bits |= 1
                continue
            }
            let (span, stepText) = split(item, at: "/")
            guard let step = stepText == nil ? 1 : stepText.flatMap(decimal),
                (1...range.count).contains(step)
            else {
                throw ParseError(
                    field: field,
                    reason: "the step of \(quoted(item)) is not from 1 to \(range.count)")
            }
            var first = range.lowerBound
            var last = range.upperBound
            if !span.elementsEqual("*".utf8) {
                let (start, end) = split(span, at: "-")
                first = try value(start)
                // A single value with a step, as in 5/15, runs to the end of the range.
                if let end { last = try value(end) } else if stepText == nil { last = first }
                if first > 0, end?.elementsEqual("sun".utf8) == true { last = 7 }
            }
            guard first <= last else {
                throw ParseError(field: field, reason: "the range \(quoted(item)) runs backward")
            }
            for value in stride(from: first, through: last, by: step) { values.bits |= 1 &<< value }
        }
        return values
    }

    private static func split(_ text: Text, at separator: Unicode.Scalar) -> (Text, Text?) {
        guard let index = text.firstIndex(of: UInt8(ascii: separator)) else { return (text, nil) }
        return (text[..<index], text[(index + 1)...])
    }

    /// Large numbers become 100, which no field allows.
    private static func decimal(_ text: Text) -> Int? {
        guard !text.isEmpty, text.allSatisfy({ (0x30...0x39).contains($0) }) else { return nil }
        return text.reduce(0) { min($0 * 10 + Int($1 - 0x30), 100) }
    }

    // MARK: Due times

    /// True if the expression matches every hour.
    var followsClock: Bool { hours.bits == 1 << 24 - 1 }

    /// The first time after `time` that matches in this zone. `time` must be in
    /// `ScheduleTiming.times`.
    ///
    /// Local times that a change of the clocks skips are due once, at the change. Those that it
    /// repeats are due the first time. An expression for every hour follows the clock instead, so
    /// that its rhythm stays the same.
    func next(after time: WallTime, in zone: TimeZoneRules) -> WallTime? {
        var start = Int(time.milliseconds / 1_000) + 1
        let horizon = start + Self.searchSeconds
        while start < horizon {
            let period = zone.period(containing: start)
            let end = min(period.end ?? horizon, horizon)
            var localStart = start + period.offset
            if !followsClock, let change = period.start {
                // What the clocks would show at the change if it did not happen.
                let unchanged = change + zone.period(containing: change - 1).offset
                if start == change, firstMatch(from: unchanged, before: localStart) != nil {
                    return WallTime(milliseconds: Int64(change) * 1_000)
                }
                localStart = max(localStart, unchanged)
            }
            if let match = firstMatch(from: localStart, before: end + period.offset) {
                return WallTime(milliseconds: Int64(match - period.offset) * 1_000)
            }
            // Skip the changes of the clocks before the next match, which may be decades away.
            guard let match = firstMatch(from: end - Self.offsetBound, before: horizon) else {
                break
            }
            start = max(end, match - Self.offsetBound)
        }
        return nil
    }

    /// The due time that follows another one, if the clocks do not change in between.
    func next(afterDueTime time: WallTime, within period: TimeZoneRules.Period) -> WallTime? {
        let start = Int(time.milliseconds / 1_000) + 1
        let end = min(period.end ?? .max, start + Self.searchSeconds)
        return firstMatch(from: start + period.offset, before: end + period.offset).map {
            WallTime(milliseconds: Int64($0 - period.offset) * 1_000)
        }
    }

    /// The first matching local time in a range. Local times count seconds since 1970.
    private func firstMatch(from start: Int, before end: Int) -> Int? {
        var time = (max(start, 0) + 59) / 60 * 60
        while time < end {
            let (day, second) = time.quotientAndRemainder(dividingBy: Gregorian.daySeconds)
            let date = CivilTime(WallTime(milliseconds: Int64(time) * 1_000))
            let length = Gregorian.length(ofMonth: date.month, in: date.year)
            let dayCount =
                months.contains(date.month)
                ? daysToSkip(from: date.day, of: length, weekday: Gregorian.weekday(ofDay: day))
                : length - date.day + 1
            if dayCount > 0 {
                time += dayCount * Gregorian.daySeconds - second
            } else if !hours.contains(date.hour) {
                time += hours.distance(from: date.hour, end: 24) * 3_600 - second % 3_600
            } else if !minutes.contains(date.minute) {
                time += minutes.distance(from: date.minute, end: 60) * 60
            } else {
                return time
            }
        }
        return nil
    }

    /// How many days from this one on cannot match, in a month of this length; 0 if it matches.
    private func daysToSkip(from day: Int, of length: Int, weekday: Int) -> Int {
        let toDay = days.distance(from: day, end: days.contains(0) ? length : length + 1)
        let toWeekday = weekdays.distance(from: weekday, end: 7)
        return matchesEitherDay ? min(toDay, toWeekday) : max(toDay, toWeekday)
    }
}

/// Calendar arithmetic. Days are counted from January 1, 1970.
enum Gregorian {
    static let daySeconds = 86_400

    static func isLeap(_ year: Int) -> Bool {
        year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
    }

    static func length(ofMonth month: Int, in year: Int) -> Int {
        month == 2 ? (isLeap(year) ? 29 : 28) : 30 + (month + month / 8) % 2
    }

    static func firstDay(ofMonth month: Int, in year: Int) -> Int {
        let years = year - 1
        let newYear = 365 * years + years / 4 - years / 100 + years / 400 - 719_162
        return (1..<month).reduce(newYear) { $0 + length(ofMonth: $1, in: year) }
    }

    /// Sunday is 0. Day 0 was a Thursday.
    static func weekday(ofDay day: Int) -> Int { (day % 7 + 11) % 7 }
}
