import LiveCodecs
import Protocols

/// The values that a field accepts: their parser, their schema, and the words of a refusal.
public struct FieldType<Value: Equatable & Sendable>: Sendable {
    var schema: Schema
    /// Completes "It must be ...".
    var expectation: String
    var acceptsNull = false
    let parse: @Sendable (RawValue) throws(HTTPProblem) -> Value

    init(
        _ schema: Schema, _ expectation: String, acceptsNull: Bool = false,
        parse: @escaping @Sendable (RawValue) throws(HTTPProblem) -> Value
    ) {
        self.schema = schema
        self.expectation = expectation
        self.acceptsNull = acceptsNull
        self.parse = parse
    }

    /// Converts the value, or refuses it.
    func map<Other>(
        _ transform: @escaping @Sendable (Value, RawValue) throws(HTTPProblem) -> Other
    ) -> FieldType<Other> {
        FieldType<Other>(schema, expectation, acceptsNull: acceptsNull) {
            [parse] raw throws(HTTPProblem) in try transform(try parse(raw), raw)
        }
    }

    /// Null stands for this value, and not for an absent field.
    func null(means value: Value) -> Self {
        Self(schema.nullable, expectation, acceptsNull: true) { [parse] raw throws(HTTPProblem) in
            raw.kind == .null ? value : try parse(raw)
        }
    }

    /// Adds a valid value to the description.
    public func example(_ value: some JSONValue) -> Self {
        var type = self
        type.schema = schema.with("examples", [value])
        return type
    }

    /// A string with a syntax of its own. `parse` returns nil if it is malformed.
    static func parsed(
        _ expectation: String, example: String,
        _ parse: @escaping @Sendable (String) throws(HTTPProblem) -> Value?
    ) -> Self {
        Self(.string, "\(expectation), such as \(example)") { raw throws(HTTPProblem) in
            guard let value = try parse(try FieldType<String>.string.parse(raw)) else {
                throw raw.invalid("is malformed")
            }
            return value
        }.example(example)
    }

    static func choice(_ values: [Value], name: (Value) -> String) -> Self {
        let names = values.map(name)
        let list = [names.dropLast().joined(separator: ", "), names[names.count - 1]]
        let expectation = list.filter { !$0.isEmpty }.joined(separator: " or ")
        return Self(.choice(names), expectation) { raw throws(HTTPProblem) in
            guard let index = names.firstIndex(of: try raw.text().withoutSurroundingSpace.asName)
            else {
                throw raw.invalid("has an unknown value")
            }
            return values[index]
        }
    }

    static func list<Element>(of element: FieldType<Element>, _ counts: ClosedRange<Int>) -> Self
    where Value == [Element] {
        Self(
            .array(element.schema).bounded("Items", counts),
            "a list of \(counts.text) elements, each \(element.expectation)"
        ) { raw throws(HTTPProblem) in
            let elements = try raw.elements(limit: counts.upperBound)
            guard counts.contains(elements.count) else { throw raw.invalid("has too few elements") }
            return try elements.map(element.parse)
        }
    }
}

extension FieldType<String> {
    /// Any string.
    public static let string = Self(.string, "a string") { raw throws(HTTPProblem) in
        switch (raw.kind, raw.isParameter) {
        case (.string, _), (.integer, true), (.bool, true): return try raw.text()
        default: throw raw.invalid("is not a string")
        }
    }

    /// Any string, or the JSON of another value.
    static let label = Self(.string.with("x-converts", true), "a string") {
        raw throws(HTTPProblem) in try raw.text()
    }

    /// The name of something that may exist. Only its length is checked.
    static let reference = string.bytes(1...TextRules.maximumName)

    static func choice(_ names: String...) -> Self { .choice(names) { $0 } }

    /// For a field that other routes have, and that this one must not ignore.
    static func refused(_ reason: String) -> Self {
        Self(.string, "left out") { raw throws(HTTPProblem) in
            throw .invalid(raw.field.name, "\(raw.field.name) cannot be used here. \(reason)")
        }
    }

    func bytes(_ counts: ClosedRange<Int>) -> Self {
        Self(schema.bounded("Length", counts), "a string of \(counts.text) bytes") {
            [parse] raw throws(HTTPProblem) in
            let text = try parse(raw)
            guard counts.contains(text.utf8.count) else {
                throw raw.invalid(text.isEmpty ? "is empty" : "has \(text.utf8.count) bytes")
            }
            return text
        }
    }

    /// Adds the rules for a new name.
    var name: Self {
        var type = map { text, raw throws(HTTPProblem) in
            guard let fault = TextRules.fault(ofName: text.unlessEmpty, in: raw.field.name) else {
                return text
            }
            throw raw.invalid(fault: fault)
        }
        type.expectation += ", without control characters or surrounding white space"
        return type
    }
}

extension FieldType<Bool> {
    static let boolean = Self(.boolean, "true or false") { raw throws(HTTPProblem) in
        switch try raw.text().asName.lowercased() {
        case "true", "1": return true
        case "false", "0": return false
        default: throw raw.invalid("is not a Boolean")
        }
    }
}

extension FieldType where Value: FixedWidthInteger {
    static func integer(_ bounds: ClosedRange<Value>) -> Self {
        var schema = Schema.integer
        if bounds.lowerBound >= 0 { schema.keywords.append("minimum: \(bounds.lowerBound)") }
        if bounds.upperBound < .max { schema.keywords.append("maximum: \(bounds.upperBound)") }
        return Self(schema, "a whole number from \(bounds.text)") { raw throws(HTTPProblem) in
            let text = try raw.text()
            guard let value = Value(text), bounds.contains(value) else {
                throw raw.invalid(Int128(text) == nil ? fault(ofNumber: text) : "is out of range")
            }
            return value
        }
    }
}

extension FieldType<UInt64> {
    static let unsigned = integer(0...UInt64.max)
}

extension FieldType<Interval> {
    /// A number of seconds, possibly fractional.
    static func seconds(_ bounds: ClosedRange<Interval>) -> Self {
        let minimum = secondsText(bounds.lowerBound)
        let maximum = secondsText(bounds.upperBound)
        var schema = Schema.number
        schema.keywords += ["minimum: \(minimum)", "maximum: \(maximum)"]
        return Self(schema, "a number of seconds from \(minimum) to \(maximum)") {
            raw throws(HTTPProblem) in
            let text = try raw.text()
            guard let value = Int(text).map(Double.init) ?? Double(text) else {
                throw raw.invalid(fault(ofNumber: text))
            }
            // 1.001 * 1,000 is slightly less than 1,001, so round to microseconds first.
            guard value >= 0, value < 1e9,
                case let interval = Interval.milliseconds(Int64((value * 1e6).rounded()) / 1_000),
                bounds.contains(interval)
            else { throw raw.invalid("is out of range") }
            return interval
        }
    }
}

extension FieldType<WallTime> {
    static let time = Self(
        .time,
        "a date and time (RFC 3339), such as 2027-01-31T09:00:00Z or 2027-01-31T10:00:00+01:00"
    ) { raw throws(HTTPProblem) in
        var text = try raw.text().withoutSurroundingSpace.asName.uppercased()
        // `strftime` writes an offset as +0100, and so do generated Python clients.
        if text.count >= 24, let sign = text.suffix(5).first, "+-".contains(sign),
            !text.suffix(4).contains(":")
        {
            text.insert(":", at: text.index(text.endIndex, offsetBy: -2))
        }
        let zone = text.dropFirst(19)
        guard let time = CivilTime.parse(text) else {
            let repaired = text.prefix(19) + String(zone.map { $0 == " " ? "+" : $0 })
            throw raw.invalid(
                CivilTime.parse(String(repaired)) != nil
                    ? "has a space instead of the plus sign, which is written %2B in a URL"
                    : Double(text) != nil ? "is a number" : "is malformed")
        }
        // It could be meant in UTC, in a schedule's zone, or in that of the client.
        guard zone.contains(where: { "Z+-".contains($0) }) else {
            throw raw.invalid("has neither Z for UTC nor an offset")
        }
        let date = String(text.prefix(10))
        guard let day = CivilTime.parse(date + "T00:00:00"), CivilTime(day).text.hasPrefix(date)
        else { throw raw.invalid("has a date that does not exist") }
        // Programs use the years 1 and 9999 for no bound.
        return min(max(time, ScheduleTiming.times.lowerBound), ScheduleTiming.times.upperBound)
    }.example("2027-01-31T09:00:00Z")
}

extension FieldType<[UInt8]> {
    /// A JSON value that is stored.
    static let json = Self(.any, "a JSON value") { raw throws(HTTPProblem) in try raw.json() }

    /// The same with a limit, which does not count white space.
    static func json(maxBytes: Int, isObject: Bool = false) -> Self {
        Self(
            (isObject ? Schema.object([:]) : .any).with("x-max-bytes", maxBytes),
            "a JSON \(isObject ? "object" : "value") of at most \(maxBytes) bytes"
        ) { raw throws(HTTPProblem) in
            guard !isObject || raw.kind == .object else { throw raw.invalid("is not an object") }
            let json = try raw.json()
            guard json.count <= maxBytes else { throw raw.tooLarge }
            return json
        }
    }
}

/// Why a number, as people type it, cannot be read.
private func fault(ofNumber text: String) -> String {
    let text = text.asName
    if text.isEmpty { return "is empty" }
    if text != text.withoutSurroundingSpace { return "has white space at an end" }
    guard text.drop(while: { $0 == "-" }).first?.isNumber == true else { return "is not a number" }
    if Double(text) != nil { return "is not written as a whole number" }
    if text.last?.isLetter == true { return "has a unit" }
    return text.contains(",") ? "has a comma" : "is not a number"
}

extension ClosedRange {
    fileprivate var text: String { "\(lowerBound) to \(upperBound)" }
}

/// Formats an interval as seconds, with a fraction only if needed.
func secondsText(_ span: Interval) -> String { Schema.literal(span) }
