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
    public func appendJSON(to json: inout [UInt8]) { description.appendJSON(to: &json) }
}

/// In seconds.
extension Interval: SchemaValue {
    public static var schema: Schema { .number }
    public func appendJSON(to json: inout [UInt8]) { json += secondsText(self).utf8 }
}

/// Bytes that are JSON already.
struct RawJSON: SchemaValue {
    static var schema: Schema { .any }
    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }
    init(_ text: String) { bytes = Array(text.utf8) }

    /// Earlier versions stored messages and values that are not JSON. Those become a string, so that
    /// they cannot break the response.
    init(stored bytes: [UInt8]) {
        self.bytes =
            JSONSyntax.isValue(bytes)
            ? bytes : Array(Schema.literal(String(decoding: bytes, as: UTF8.self)).utf8)
    }

    func appendJSON(to json: inout [UInt8]) { json += bytes }
}
