import ParleyKernel

/// What is wrong with a command line, in words for the person who typed it.
public struct UsageError: Error {
    /// Says it.
    public let text: String

    /// True for an option that asks what there is.
    let asksForHelp: Bool

    /// Makes the error.
    public init(_ text: String) { self.init(text, asksForHelp: false) }

    private init(_ text: String, asksForHelp: Bool) {
        self.text = text
        self.asksForHelp = asksForHelp
    }

    /// There is no such option, or the word is none.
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

/// The words of a command line, taken from the front: options with their values, and the rest.
///
/// `--option=value` is the same as `--option value`. Behind `--` every word stays as it is.
public struct Arguments {
    /// What is not taken yet.
    public private(set) var rest: ArraySlice<String>
    /// The value of the option that `next` has returned, if it was given with `=`.
    private var attached: (option: String, value: String)?
    private var hasPlainWords = false

    /// Takes the words behind a program's or a command's name.
    public init(_ words: some Sequence<String>) { rest = Array(words)[...] }

    /// The next word.
    public mutating func next() -> String? {
        if let (option, value) = attached {
            // Nobody has asked for the value. Nor does anybody know this word, so it is refused.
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

    /// All words that are left, as they are.
    public mutating func takeRest() -> [String] {
        defer { rest = [] }
        return Array(rest)
    }

    /// The value of an option.
    public mutating func value(of option: String) throws(UsageError) -> String {
        let value = attached?.value ?? rest.popFirst()
        attached = nil
        guard let value else { throw UsageError("\(option) takes a value") }
        return try SystemText.checked(value)
    }

    /// The value of an option, a whole number in a range.
    public mutating func number(
        of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> Int {
        try Self.number(value(of: option), of: option, in: range)
    }

    /// The values of an option, with commas, semicolons or spaces between them.
    public mutating func list(of option: String) throws(UsageError) -> [String] {
        let parts = try value(of: option).split { ",;".contains($0) || $0.isWhitespace }
            .map(String.init)
        guard !parts.isEmpty else { throw UsageError("\(option) takes a value") }
        return parts
    }

    /// The values of an option, whole numbers with commas between them.
    public mutating func numbers(
        of option: String, in range: ClosedRange<Int>
    ) throws(UsageError) -> [Int] {
        var numbers: [Int] = []
        for text in try list(of: option) {
            numbers.append(try Self.number(text, of: option, in: range))
        }
        return numbers
    }

    /// The value of an option, a time such as 500ms, 2.5s or 2m; a number alone means seconds.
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
