import Protocols

/// A value whose type determines its schema, so that a `Shape` needs only its description.
public protocol SchemaValue: JSONValue {
    static var schema: Schema { get }
}

extension String: SchemaValue { public static var schema: Schema { .string } }
extension UniqueID: SchemaValue { public static var schema: Schema { .string } }
extension Bool: SchemaValue { public static var schema: Schema { .boolean } }
extension Int: SchemaValue { public static var schema: Schema { .integer } }
extension UInt64: SchemaValue { public static var schema: Schema { .integer } }
extension WallTime: SchemaValue { public static var schema: Schema { .time } }

extension Optional: SchemaValue where Wrapped: SchemaValue {
    public static var schema: Schema { Wrapped.schema.nullable }
}

extension Array: SchemaValue where Element: SchemaValue {
    public static var schema: Schema { .array(Element.schema) }
}

extension NodeID: SchemaValue {
    public static var schema: Schema { .string }
    public func appendJSON(to json: inout [UInt8]) {
        guard rawValue == number else { return description.appendJSON(to: &json) }
        json.append(atMost: ByteCursor.decimalLimit + 6) {
            $0.put("\"node")
            $0.put(decimal: UInt64(number))
            $0.put("\"")
        }
    }
}

/// In seconds.
extension Interval: SchemaValue {
    public static var schema: Schema { .number }
    public func appendJSON(to json: inout [UInt8]) {
        json.append(atMost: ByteCursor.secondsLimit) { $0.put(seconds: self) }
    }
}

extension ByteCursor {
    /// The most bytes that `put(seconds:)` writes.
    static var secondsLimit: Int { decimalLimit + 5 }

    mutating func put(seconds interval: Interval) {
        let milliseconds = interval.milliseconds
        let (seconds, fraction) = milliseconds.magnitude.quotientAndRemainder(dividingBy: 1_000)
        if milliseconds < 0 { put("-") }
        put(decimal: UInt64(seconds))
        guard fraction > 0 else { return }
        put(".")
        put(decimal: UInt64(fraction), width: 3)
    }
}

/// A number in quotes, such as an ID, which may be too large for a client's numbers.
struct QuotedNumber: SchemaValue {
    static var schema: Schema { .string }
    private let number: UInt64

    init(_ number: UInt64) { self.number = number }

    func appendJSON(to json: inout [UInt8]) {
        json.append(atMost: ByteCursor.decimalLimit + 2) {
            $0.put("\"")
            $0.put(decimal: number)
            $0.put("\"")
        }
    }
}

/// Bytes that are JSON already.
struct RawJSON: SchemaValue {
    static var schema: Schema { .any }
    private let bytes: [UInt8]
    private var isChecked = true

    init(_ bytes: [UInt8]) { self.bytes = bytes }
    init(_ text: String) { bytes = Array(text.utf8) }

    /// Earlier versions stored messages and values that are not JSON. Those become a string, so that
    /// they cannot break the response.
    init(stored bytes: [UInt8]) {
        self.bytes = bytes
        isChecked = false
    }

    func appendJSON(to json: inout [UInt8]) {
        if isChecked || JSONSyntax.isValue(bytes) { return json.append(bytes: bytes) }
        json += Schema.literal(String(decoding: bytes, as: UTF8.self)).utf8
    }
}
