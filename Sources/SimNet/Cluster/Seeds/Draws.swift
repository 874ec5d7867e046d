/// A list of random choices of options, in a notation that fits a table.
///
/// ```
/// focus lock                      sets an option, as in a scenario
/// heartbeat 60ms..160ms           any value of the range; `K` and `M` multiply a number by 1,024
/// loss 16<<8192                   the first value, doubled any number of times up to the second
/// nodes 1/3/3/5                   one of these values
/// failing +recovery               adds to a list
/// 30% tokens yes; greedy yes      both, in 30 seeds of 100
/// focus chat | focus queue        one of these alternatives; a line that begins with `|` has more
/// @small-limits                   the `sharedDraws` of that name
/// ```
///
/// A later line overrides an earlier one. The names are those of `OptionField`.
package struct Draws: ExpressibleByStringLiteral, Sendable {
    private struct Line: Sendable {
        var percent: UInt64 = 100
        var alternatives: [[Setting]] = []
    }

    private enum Setting: Sendable {
        case option(OptionField, Value)
        case shared(String)
    }

    private enum Value: Sendable {
        case oneOf([String])
        case added(String)
        /// The bounds are numbers of `unit`, which is empty or "us".
        case range(ClosedRange<Int>, unit: String)
    }

    private var lines: [Line] = []

    /// Traps if the text is invalid, because all texts are constants.
    package init(stringLiteral text: String) {
        for line in text.split(separator: "\n") {
            var rest = line.prefix { $0 != "#" }.drop { $0 == " " }
            guard let first = rest.split(separator: " ").first else { continue }
            if first != "|" { lines.append(Line()) }
            if first.hasSuffix("%"), let percent = UInt64(first.dropLast()) {
                lines[lines.count - 1].percent = percent
                rest = rest.dropFirst(first.count)
            }
            lines[lines.count - 1].alternatives += rest.split(separator: "|").map {
                $0.split(separator: ";").map(Self.setting)
            }
        }
    }

    func perform(on options: inout Options, _ prng: inout Prng) {
        for line in lines where prng.chance(line.percent, in: 100) {
            for setting in prng.pick(line.alternatives) {
                switch setting {
                case .option(let field, let value):
                    let text = Self.draw(value, for: field, in: options, &prng)
                    let isValid = field.set(text, &options)
                    precondition(isValid, "\(field.name) must be \(field.syntax), not \(text)")
                case .shared(let name):
                    guard let shared = sharedDraws.first(where: { $0.key == name }) else {
                        preconditionFailure("there are no shared draws named \(name)")
                    }
                    shared.value.perform(on: &options, &prng)
                }
            }
        }
    }

    private static func draw(
        _ value: Value, for field: OptionField, in options: Options, _ prng: inout Prng
    ) -> String {
        switch value {
        case .oneOf(let texts): return prng.pick(texts)
        case .range(let range, let unit): return "\(prng.int(in: Range(range)))\(unit)"
        case .added(let item):
            let items = field.text(options).split(separator: ",").map(String.init)
            return (items.filter { $0 != "none" && $0 != item } + [item]).joined(separator: ",")
        }
    }

    // MARK: Parsing

    private static func setting(_ text: Substring) -> Setting {
        let words = text.split(separator: " ").map(String.init)
        if words.count == 1, words[0].hasPrefix("@") {
            return .shared(String(words[0].dropFirst()))
        }
        guard words.count == 2,
            let field = OptionField.named(words[0])
                ?? OptionField.forDraws.first(where: { $0.name == words[0] })
        else { preconditionFailure("'\(text)' is not the name of an option and a value") }
        return .option(field, value(words[1]))
    }

    private static func value(_ text: String) -> Value {
        if text.hasPrefix("+") { return .added(String(text.dropFirst())) }
        if let (range, unit) = range(text, separatedBy: "..") { return .range(range, unit: unit) }
        if let (range, unit) = range(text, separatedBy: "<<") {
            precondition(range.lowerBound > 0, "doubling zero does not end: \(text)")
            let values = sequence(first: range.lowerBound) { $0 * 2 }.prefix(while: range.contains)
            return .oneOf(values.map { "\($0)\(unit)" })
        }
        return .oneOf(text.split(separator: "/").map { number($0).map(String.init) ?? String($0) })
    }

    private static func range(_ text: String, separatedBy separator: String)
        -> (ClosedRange<Int>, unit: String)?
    {
        let bounds = text.split(separator: separator)
        guard bounds.count == 2 else { return nil }
        if let lower = number(bounds[0]), let upper = number(bounds[1]) {
            return (lower...upper, "")
        }
        guard let lower = Interval(String(bounds[0])), let upper = Interval(String(bounds[1]))
        else {
            preconditionFailure("'\(text)' is no range of numbers or of times")
        }
        return (Int(lower.nanoseconds / 1_000)...Int(upper.nanoseconds / 1_000), "us")
    }

    private static func number(_ text: Substring) -> Int? {
        if text.hasSuffix("K") { return Int(text.dropLast()).map { $0 << 10 } }
        if text.hasSuffix("M") { return Int(text.dropLast()).map { $0 << 20 } }
        return Int(text)
    }
}
