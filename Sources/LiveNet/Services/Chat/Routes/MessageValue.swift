import LiveCodecs
import Protocols

/// The value of a `Field` in a WebSocket message. Unlike a route, a message converts nothing: `"7"`
/// is not a number.
protocol MessageValue: Equatable, Sendable {
    /// Completes "must be ...".
    static var expectation: String { get }
    static var placeholder: Self { get }
    /// Nil if the value has another type. `json` finds its original text, which is slow.
    static func read(_ value: JSONReader.Value, _ json: () -> [UInt8]?) -> Self?
}

extension Optional: MessageValue where Wrapped: MessageValue {
    static var expectation: String { Wrapped.expectation }
    static var placeholder: Self { nil }
    static func read(_ value: JSONReader.Value, _ json: () -> [UInt8]?) -> Self? {
        Wrapped.read(value, json).map { .some($0) }
    }
}

extension String: MessageValue {
    static let expectation = "a string"
    static let placeholder = ""
    static func read(_ value: JSONReader.Value, _: () -> [UInt8]?) -> Self? { value.string }
}

extension Bool: MessageValue {
    static let expectation = "true or false"
    static let placeholder = false
    static func read(_ value: JSONReader.Value, _: () -> [UInt8]?) -> Self? { value.bool }
}

extension Int: MessageValue {}
extension UInt64: MessageValue {}

extension MessageValue where Self: FixedWidthInteger {
    static var expectation: String { "an integer from 0 to 2^63 - 1" }
    static var placeholder: Self { 0 }
    static func read(_ value: JSONReader.Value, _: () -> [UInt8]?) -> Self? {
        value.int64.flatMap { $0 < 0 ? nil : Self(clamping: $0) }
    }
}

extension [UInt8]: MessageValue {
    static let expectation = "a JSON value"
    static let placeholder = [UInt8]()
    static func read(_: JSONReader.Value, _ json: () -> [UInt8]?) -> Self? { json() }
}

extension MessageEdit.DataEdit: MessageValue {
    static let expectation = "a JSON value"
    static let placeholder = Self.keep
    static func read(_ value: JSONReader.Value, _ json: () -> [UInt8]?) -> Self? {
        .set(value.kind == .null ? nil : json())
    }
}
