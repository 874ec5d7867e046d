/// Formatting and parsing of durations such as `500ms` and `2.5s`.
extension Interval {
    private static let units: [(name: String, nanoseconds: Int64)] = [
        ("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000), ("ns", 1),
    ]

    /// Uses the largest unit in which the value is at least 1 and has at most three decimal places.
    public var text: String {
        if self == .zero { return "0s" }
        let sign = nanoseconds < 0 ? "-" : ""
        let size = nanoseconds.magnitude
        for (name, unit) in Interval.units {
            let unit = UInt64(unit)
            guard size >= unit, unit < 1_000 || size % (unit / 1_000) == 0 else { continue }
            var text = "\(sign)\(size / unit)"
            if unit >= 1_000, size % unit != 0 {
                text += "." + Interval.fractionDigits(size % unit / (unit / 1_000))
            }
            return text + name
        }
        return "\(nanoseconds)ns"
    }

    /// Three decimal places without trailing zeros.
    private static func fractionDigits(_ thousandths: UInt64) -> String {
        var digits = String(thousandths)
        digits = String(repeating: "0", count: 3 - digits.utf8.count) + digits
        while digits.hasSuffix("0") { digits.removeLast() }
        return digits
    }

    /// Parses a number followed by `m`, `s`, `ms`, `us` or `ns`. Returns nil for anything else, and
    /// for more than ten days.
    public init?(_ text: String) {
        var rest = Substring(text)
        let isNegative = rest.hasPrefix("-")
        if isNegative || rest.hasPrefix("+") { rest.removeFirst() }
        let number = rest.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let suffix = rest.dropFirst(number.count)
        let units = Interval.units + [("m", 60_000_000_000)]
        guard let unit = units.first(where: { $0.name == suffix })?.nanoseconds,
            let value = Interval.scaled(number, unit)
        else { return nil }
        self.init(nanoseconds: isNegative ? -value : value)
    }

    /// Multiplies a decimal number by `unit`. Returns nil if it is invalid, too large or too
    /// precise.
    public static func scaled(_ number: Substring, _ unit: Int64) -> Int64? {
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        guard (1...2).contains(parts.count), let integerPart = Int64(parts[0]), integerPart >= 0,
            integerPart <= 864_000_000_000_000 / unit
        else { return nil }
        var value = integerPart * unit
        guard parts.count == 2 else { return value }
        guard !parts[1].isEmpty else { return nil }
        var scale = unit
        for digit in parts[1] {
            scale /= 10
            guard scale > 0, let number = digit.wholeNumberValue else { return nil }
            value += Int64(number) * scale
        }
        return value
    }
}
