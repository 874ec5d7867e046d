/// A UTC date and time in the Gregorian calendar.
///
/// The arithmetic counts days in 400-year eras. Its years begin in March, so that the leap day
/// comes last.
public struct CivilTime: Equatable, Sendable {
    /// 1 to 9999.
    public var year: Int
    /// 1 to 12.
    public var month: Int
    /// The day of the month, starting at 1.
    public var day: Int
    /// 0 to 23.
    public var hour: Int
    public var minute: Int
    /// A leap second, 60, is accepted and treated as the first second of the next minute.
    public var second: Int
    public var millisecond: Int

    private static let dayMilliseconds = 86_400_000
    /// Days from 0000-03-01 to 1970-01-01.
    private static let daysBefore1970 = 719_468
}

extension CivilTime {
    /// Clamps `time` to the years 0001 to 9999 and splits it into its components.
    @inline(__always)
    public init(_ time: WallTime) {
        let clamped = Int(min(max(time.milliseconds, -62_135_596_800_000), 253_402_300_799_999))
        // Positive, because the earliest time is in year 1. Unsigned divisions are shorter.
        let total = UInt(clamped + Self.daysBefore1970 * Self.dayMilliseconds)
        let (days, rest) = total.quotientAndRemainder(dividingBy: UInt(Self.dayMilliseconds))
        hour = Int(rest / 3_600_000)
        minute = Int(rest / 60_000 % 60)
        second = Int(rest / 1000 % 60)
        millisecond = Int(rest % 1000)
        // Counted in quarter days, a century has 146,097 on average, and one of its years 1,461.
        let (century, inCentury) = (4 * days + 3).quotientAndRemainder(dividingBy: 146_097)
        let (yearOfCentury, inYear) = (inCentury | 3).quotientAndRemainder(dividingBy: 1461)
        let (monthFromMarch, inMonth) = (inYear / 4 * 5 + 2).quotientAndRemainder(dividingBy: 153)
        day = Int(inMonth / 5 + 1)
        month = Int(monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9)
        year = Int(100 * century + yearOfCentury + (monthFromMarch < 10 ? 0 : 1))
    }

    private var wallTime: WallTime {
        let shiftedYear = month <= 2 ? year - 1 : year
        let era = shiftedYear / 400
        let yearOfEra = shiftedYear % 400
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
        let days = era * 146_097 + dayOfEra - Self.daysBefore1970
        let seconds = (hour * 60 + minute) * 60 + second
        return WallTime(
            milliseconds: Int64(days * Self.dayMilliseconds + seconds * 1000 + millisecond))
    }

    /// RFC 3339 format: `2026-01-02T03:04:05.678+00:00`.
    public var text: String {
        var bytes: [UInt8] = []
        append(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Appends `text`, which is always 29 bytes long.
    public func append(to bytes: inout [UInt8]) { bytes.append(atMost: 29) { put(into: &$0) } }

    @inline(__always)
    func put(into cursor: inout ByteCursor) {
        var text = cursor.part(length: 29)
        @inline(__always) func put(_ value: Int, width: Int, _ after: StaticString) {
            text.put(decimal: UInt64(value), width: width)
            text.put(after)
        }
        put(year, width: 4, "-")
        put(month, width: 2, "-")
        put(day, width: 2, "T")
        put(hour, width: 2, ":")
        put(minute, width: 2, ":")
        put(second, width: 2, ".")
        put(millisecond, width: 3, "+00:00")
    }

    /// Parses `YYYY-MM-DDThh:mm:ss` with an optional fraction and an optional `Z` or `+hh:mm` (RFC
    /// 3339). The default zone is UTC. Returns nil for anything else.
    public static func parse(_ text: String) -> WallTime? {
        let bytes = Array(text.utf8)
        guard bytes.count >= 19, bytes.count <= 40 else { return nil }
        func digits(_ range: Range<Int>) -> Int? {
            guard range.upperBound <= bytes.count else { return nil }
            var value = 0
            for byte in bytes[range] {
                guard byte >= 48, byte <= 57 else { return nil }
                value = value * 10 + Int(byte - 48)
            }
            return value
        }
        guard let year = digits(0..<4), let month = digits(5..<7), let day = digits(8..<10),
            let hour = digits(11..<13), let minute = digits(14..<16), let second = digits(17..<19),
            bytes[4] == 0x2D, bytes[7] == 0x2D, bytes[10] == 0x54 || bytes[10] == 0x20,
            bytes[13] == 0x3A, bytes[16] == 0x3A, year >= 1, (1...12).contains(month),
            (1...31).contains(day), hour < 24, minute < 60, second < 61
        else { return nil }
        var position = 19
        var millisecond = 0
        if position < bytes.count, bytes[position] == 0x2E {
            var scale = 100
            position += 1
            let start = position
            while position < bytes.count, bytes[position] >= 48, bytes[position] <= 57 {
                millisecond += Int(bytes[position] - 48) * scale
                scale /= 10
                position += 1
            }
            guard position > start else { return nil }
        }
        var offset = 0
        if position < bytes.count, bytes[position] != 0x5A {
            guard bytes.count == position + 6, bytes[position + 3] == 0x3A,
                bytes[position] == 0x2B || bytes[position] == 0x2D,
                let hours = digits(position + 1..<position + 3),
                let minutes = digits(position + 4..<position + 6), hours < 24, minutes < 60
            else { return nil }
            offset = (hours * 60 + minutes) * (bytes[position] == 0x2B ? 60_000 : -60_000)
        } else if position < bytes.count, position + 1 != bytes.count {
            return nil
        }
        let parts = CivilTime(
            year: year, month: month, day: day, hour: hour, minute: minute, second: second,
            millisecond: millisecond)
        return WallTime(milliseconds: parts.wallTime.milliseconds - Int64(offset))
    }
}
