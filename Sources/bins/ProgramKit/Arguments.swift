import ParleyKernel

/// An invalid command line, with a message for the user.
public struct UsageError: Error {
    public let message: String

    /// True if the unknown option is `--help` or `-h`.
    let isHelpRequest: Bool

    public init(_ message: String) { self.init(message, isHelpRequest: false) }

    private init(_ message: String, isHelpRequest: Bool) {
        self.message = message
        self.isHelpRequest = isHelpRequest
    }

    /// The error for an unknown option or an unexpected argument.
    public static func unknown(_ argument: String) -> UsageError {
        let parts = argument.split(separator: "=", maxSplits: 1)
        if argument.hasPrefix("--"), parts.count == 2 {
            return UsageError(
                "unknown option '\(parts[0])', or it does not take a value such as '\(parts[1])'")
        }
        return UsageError(
            argument.hasPrefix("-")
                ? "unknown option '\(argument)'" : "'\(argument)' is an unexpected argument",
            isHelpRequest: ["--help", "-h"].contains(argument))
    }
}

/// Command-line arguments, consumed from the front.
///
/// `--option=value` is the same as `--option value`. Arguments after `--` are never split.
///
/// All programs use this, so the same mistake gives the same message. Swift Argument Parser would
/// be a dependency to fetch, and help is written by hand so that it can have examples.
public struct Arguments {
    /// The arguments that have not been consumed.
    public private(set) var remaining: ArraySlice<String>
    /// The option that `next` last returned and its value, if they were joined by `=`.
    private var inlineValue: (option: String, value: String)?
    private var isAfterSeparator = false
    /// The help text of the command, which names its options.
    var usage = ""

    /// Takes the arguments that follow the name of a program or command.
    public init(_ arguments: some Sequence<String>) { remaining = Array(arguments)[...] }

    public mutating func next() -> String? {
        if let (option, value) = inlineValue {
            // The option takes no value. No caller knows the joined form, so it is rejected.
            inlineValue = nil
            return "\(option)=\(value)"
        }
        guard let argument = remaining.popFirst() else { return nil }
        if argument == "--" { isAfterSeparator = true }
        guard !isAfterSeparator, argument.hasPrefix("--"),
            let equalsSign = argument.firstIndex(of: "=")
        else {
            return argument
        }
        let option = String(argument[..<equalsSign])
        inlineValue = (option, String(argument[argument.index(after: equalsSign)...]))
        return option
    }

    /// Consumes all remaining arguments verbatim.
    public mutating func takeRemaining() -> [String] {
        defer { remaining = [] }
        return Array(remaining)
    }

    /// Consumes an option's value.
    public mutating func value(of option: String) throws(UsageError) -> String {
        // With an empty variable, `--user $NAME --read-only` must not lose its restriction.
        if inlineValue == nil, let next = remaining.first, isOption(next) {
            throw UsageError(
                "\(option) requires a value, but \(next) follows; if that is the value, write \(option)=\(next)"
            )
        }
        let value = inlineValue?.value ?? remaining.popFirst()
        inlineValue = nil
        guard let value else { throw UsageError("\(option) requires a value") }
        return value
    }

    /// Consumes an option's value as an integer in `range`.
    public mutating func number(
        of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> Int {
        try Self.number(value(of: option), of: option, in: range)
    }

    /// Consumes an option's value as a list separated by commas, semicolons or whitespace.
    public mutating func list(of option: String) throws(UsageError) -> [String] {
        let parts = try value(of: option).split { ",;".contains($0) || $0.isWhitespace }
            .map(String.init)
        guard !parts.isEmpty else { throw UsageError("\(option) requires a value") }
        return parts
    }

    /// Consumes an option's value as a list of integers in `range`.
    public mutating func numbers(
        of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> [Int] {
        var numbers: [Int] = []
        for text in try list(of: option) {
            numbers.append(try Self.number(text, of: option, in: range))
        }
        return numbers
    }

    /// Consumes an option's value as a duration such as 500ms, 2.5s, 2m, 12h or 7d. The default
    /// unit is seconds.
    public mutating func duration(
        of option: String, upTo maximum: Interval = .seconds(86_400)
    ) throws(UsageError) -> Interval {
        try Self.duration(value(of: option), of: option, upTo: maximum)
    }

    /// Parses a positive duration.
    public static func duration(_ text: String, of option: String, upTo maximum: Interval)
        throws(UsageError) -> Interval
    {
        var duration = Interval(text.last?.isNumber == true ? text + "s" : text)
        // `Interval` parses neither hours and days, nor more than ten days.
        let units: [Character: Int64] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
        let unit = text.last.flatMap { units[$0] }
        if duration == nil, !text.hasPrefix("-"),
            let thousandths = Interval.scaled(text.dropLast(unit == nil ? 0 : 1), 1_000),
            thousandths <= maximum.milliseconds / (unit ?? 1)
        {
            duration = .milliseconds(thousandths * (unit ?? 1))
        }
        if let duration, duration > .zero, duration <= maximum { return duration }
        let (days, rest) = maximum.milliseconds.quotientAndRemainder(dividingBy: 86_400_000)
        throw UsageError(
            "\(option) \(text.isEmpty ? "''" : text): expected a duration such as 60s, 500ms, 2m, 1.5h or 1d, "
                + "with one unit, above 0 and up to \(rest == 0 ? "\(days)d" : maximum.text)")
    }

    private func isOption(_ argument: String) -> Bool {
        guard argument.hasPrefix("--"), argument != "--" else { return false }
        return usage.split { !$0.isLetter && $0 != "-" }.contains(argument.prefix { $0 != "=" })
    }

    private static func number(
        _ text: String, of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw UsageError(
                "\(option) must be \(Int(text) == nil ? "a whole number " : "")from \(range.lowerBound) to \(range.upperBound), "
                    + "not \(text.isEmpty ? "''" : text)")
        }
        return number
    }
}
