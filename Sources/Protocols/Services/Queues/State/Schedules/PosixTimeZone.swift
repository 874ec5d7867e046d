/// A POSIX TZ string with the extensions of RFC 8536, 3.3.1, such as `CET-1CEST,M3.5.0,M10.5.0/3`.
///
/// Offsets are stored as seconds east of UTC. The string has them with the opposite sign.
struct PosixTimeZone {
    /// When the clocks change each year.
    struct Change {
        enum Day {
            /// `Jn`: 1 to 365, never counting February 29.
            case julian(Int)
            /// `n`: 0 to 365.
            case ordinal(Int)
            /// `Mm.w.d`: week 5 is the last, and weekday 0 is Sunday.
            case weekday(Int, week: Int, month: Int)
        }

        let day: Day
        /// Seconds since midnight, in the local time before the change.
        let time: Int

        func localTime(in year: Int) -> Int {
            let newYear = Gregorian.firstDay(ofMonth: 1, in: year)
            var date: Int
            switch day {
            case .julian(let day):
                date = newYear + day - (day >= 60 && Gregorian.isLeap(year) ? 0 : 1)
            case .ordinal(let day): date = newYear + day
            case .weekday(let weekday, let week, let month):
                let first = Gregorian.firstDay(ofMonth: month, in: year)
                date = first + (weekday - Gregorian.weekday(ofDay: first) + 7) % 7 + 7 * (week - 1)
                if date - first >= Gregorian.length(ofMonth: month, in: year) { date -= 7 }
            }
            return date * Gregorian.daySeconds + time
        }
    }

    let standardOffset: Int
    /// Nil if the zone has no daylight saving time.
    let daylight: (offset: Int, start: Change, end: Change)?

    init?(_ text: String) {
        var scanner = Scanner(rest: Array(text.utf8)[...])
        guard scanner.skipName(), let west = scanner.time(maxHours: 24) else { return nil }
        standardOffset = -west
        guard !scanner.rest.isEmpty else {
            daylight = nil
            return
        }
        guard scanner.skipName(),
            let daylightWest = scanner.rest.first == UInt8(ascii: ",")
                ? west - 3_600 : scanner.time(maxHours: 24),
            let start = scanner.change(), let end = scanner.change(), scanner.rest.isEmpty
        else { return nil }
        daylight = (-daylightWest, start, end)
    }

    /// The changes of one year in seconds since 1970 UTC, each with the offset after it.
    func transitions(in year: Int) -> [(at: Int, offset: Int)] {
        guard let (offset, start, end) = daylight else { return [] }
        return [
            (start.localTime(in: year) - standardOffset, offset),
            (end.localTime(in: year) - offset, standardOffset),
        ]
    }

    private struct Scanner {
        var rest: ArraySlice<UInt8>

        mutating func take(_ scalar: Unicode.Scalar) -> Bool {
            guard rest.first == UInt8(ascii: scalar) else { return false }
            rest.removeFirst()
            return true
        }

        /// Skips an abbreviation such as `CET` or `<+03>`.
        mutating func skipName() -> Bool {
            let isQuoted = take("<")
            let name = rest.prefix {
                (0x61...0x7A).contains($0 | 0x20) || isQuoted && "0123456789+-".utf8.contains($0)
            }
            rest.removeFirst(name.count)
            return name.count >= 3 && (!isQuoted || take(">"))
        }

        mutating func number(in range: ClosedRange<Int>) -> Int? {
            let digits = rest.prefix(3).prefix { (0x30...0x39).contains($0) }
            rest.removeFirst(digits.count)
            let value = digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
            return !digits.isEmpty && range.contains(value) ? value : nil
        }

        /// Parses `[+-]h[:m[:s]]` as seconds.
        mutating func time(maxHours: Int) -> Int? {
            let isNegative = !take("+") && take("-")
            guard let hours = number(in: 0...maxHours) else { return nil }
            var seconds = hours * 3_600
            for unit in [60, 1] where take(":") {
                guard let value = number(in: 0...59) else { return nil }
                seconds += value * unit
            }
            return isNegative ? -seconds : seconds
        }

        /// Parses `,date[/time]`.
        mutating func change() -> Change? {
            guard take(","), let day = day(),
                let time = take("/") ? time(maxHours: 167) : 2 * 3_600
            else { return nil }
            return Change(day: day, time: time)
        }

        private mutating func day() -> Change.Day? {
            if take("J") { return number(in: 1...365).map { .julian($0) } }
            guard take("M") else { return number(in: 0...365).map { .ordinal($0) } }
            guard let month = number(in: 1...12), take("."), let week = number(in: 1...5),
                take("."), let weekday = number(in: 0...6)
            else { return nil }
            return .weekday(weekday, week: week, month: month)
        }
    }
}
