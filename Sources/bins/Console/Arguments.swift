import ParleyKernel

/// An invalid command line, with a message for the user.
public struct UsageError: Error {
    public let text: String

    /// True if the unknown option is `--help` or `-h`.
    let asksForHelp: Bool

    public init(_ text: String) { self.init(text, asksForHelp: false) }

    private init(_ text: String, asksForHelp: Bool) {
        self.text = text
        self.asksForHelp = asksForHelp
    }

    /// The error for an unknown option or an unexpected argument.
    public static func unknown(_ word: String) -> UsageError {
        let parts = word.split(separator: "=", maxSplits: 1)
        if word.hasPrefix("--"), parts.count == 2 {
            return UsageError(
                "there is no option '\(parts[0])' here, or it takes no value such as '\(parts[1])'")
        }
        return UsageError(
            word.hasPrefix("-")
                ? "there is no option '\(word)' here" : "'\(word)' is one word too many",
            asksForHelp: ["--help", "-h"].contains(word))
    }
}

/// Command-line arguments, consumed from the front.
///
/// `--option=value` is the same as `--option value`. Arguments after `--` are never split.
public struct Arguments {
    /// The arguments that have not been consumed.
    public private(set) var rest: ArraySlice<String>
    /// The option that `next` last returned and its value, if they were joined by `=`.
    private var attached: (option: String, value: String)?
    private var hasPlainWords = false

    /// Takes the arguments that follow the name of a program or command.
    public init(_ words: some Sequence<String>) { rest = Array(words)[...] }

    public mutating func next() -> String? {
        if let (option, value) = attached {
            // The option takes no value. No caller knows the joined form, so it is rejected.
            attached = nil
            return "\(option)=\(value)"
        }
        guard let word = rest.popFirst() else { return nil }
        if word == "--" { hasPlainWords = true }
        guard !hasPlainWords, word.hasPrefix("--"), let sign = word.firstIndex(of: "=") else {
            return word
        }
        let option = String(word[..<sign])
        attached = (option, String(word[word.index(after: sign)...]))
        return option
    }

    /// Consumes all remaining arguments verbatim.
    public mutating func takeRest() -> [String] {
        defer { rest = [] }
        return Array(rest)
    }

    /// Consumes an option's value, which must be valid UTF-8.
    public mutating func value(of option: String) throws(UsageError) -> String {
        let value = attached?.value ?? rest.popFirst()
        attached = nil
        guard let value else { throw UsageError("\(option) takes a value") }
        return try SystemText.checked(value)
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
        guard !parts.isEmpty else { throw UsageError("\(option) takes a value") }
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

    /// Consumes an option's value as a duration such as 500ms, 2.5s or 2m. The default unit is
    /// seconds.
    public mutating func time(
        of option: String, upTo most: Interval = .seconds(86_400)
    ) throws(UsageError) -> Interval {
        let text = try value(of: option)
        guard let time = Interval(text) ?? Interval(text + "s"), time > .zero, time <= most else {
            throw UsageError(
                "\(option) \(text): give a time such as 60s, 500ms or 2m, \(most.text) at the most")
        }
        return time
    }

    private static func number(
        _ text: String, of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw UsageError(
                "\(option) takes \(range.lowerBound) to \(range.upperBound), not \(text)")
        }
        return number
    }
}
