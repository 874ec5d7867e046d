import Foundation

/// Any JSON value, for data that has no type of its own. Write it as a literal:
/// `["file": "cat.png", "width": 80] as JSON`.
public enum JSON: Sendable, Hashable {
    case null
    case bool(Bool)
    /// An integer that fits in `Int`.
    case int(Int)
    /// An integer above `Int.max` that fits in 64 bits, such as a hash.
    case uint(UInt64)
    /// Any other number.
    case double(Double)
    case string(String)
    case array([JSON])
    case object([String: JSON])

    /// The field of an object, or `null` if it is missing.
    public subscript(key: String) -> JSON { object?[key] ?? .null }

    /// The element of an array, or `null` if it is missing.
    public subscript(index: Int) -> JSON {
        if let array, array.indices.contains(index) { array[index] } else { .null }
    }

    public var bool: Bool? { if case .bool(let value) = self { value } else { nil } }
    public var int: Int? { if case .int(let value) = self { value } else { nil } }
    /// The value of any number, including an integer.
    public var double: Double? {
        switch self {
        case .int(let value): Double(value)
        case .uint(let value): Double(value)
        case .double(let value): value
        default: nil
        }
    }
    public var string: String? { if case .string(let value) = self { value } else { nil } }
    public var array: [JSON]? { if case .array(let value) = self { value } else { nil } }
    public var object: [String: JSON]? { if case .object(let value) = self { value } else { nil } }

    /// Converts the value to a type of your own.
    public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try JSONDecoder().decode(type, from: Self.encode(self))
    }

    init(_ text: String?) { self = text.map(JSON.string) ?? .null }

    /// The number of nested arrays and objects.
    var depth: Int {
        guard let children = array ?? object.map({ Array($0.values) }) else { return 0 }
        return 1 + (children.map(\.depth).max() ?? 0)
    }

    /// Joins values that are already encoded, so numbers keep their digits. Names are not escaped.
    static func object(ofEncoded fields: [String: Data]) -> Data {
        let sorted = fields.sorted { $0.key < $1.key }
        let members: [Data] = sorted.map { Data("\"\($0.key)\":".utf8) + $0.value }
        return Data("{".utf8) + Data(members.joined(separator: Data(",".utf8))) + Data("}".utf8)
    }

    /// Sorts the keys, so that equal values make identical requests for an `Idempotency-Key`.
    static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(value)
    }
}

extension JSON: Codable, CustomStringConvertible {
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        if container.decodeNil() {
            self = .null
        } else if let value = try? container.decode(String.self) {
            self = .string(value)
        } else if let value = try? container.decode(Int.self) {
            self = .int(value)
        } else if let value = try? container.decode(UInt64.self) {
            self = .uint(value)
        } else if let value = try? container.decode(Double.self) {
            self = .double(value)
        } else if let value = try? container.decode(Bool.self) {
            self = .bool(value)
        } else if let value = try? container.decode([JSON].self) {
            self = .array(value)
        } else {
            self = .object(try container.decode([String: JSON].self))
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .bool(let value): try container.encode(value)
        case .int(let value): try container.encode(value)
        case .uint(let value): try container.encode(value)
        case .double(let value): try container.encode(value)
        case .string(let value): try container.encode(value)
        case .array(let value): try container.encode(value)
        case .object(let value): try container.encode(value)
        }
    }

    /// The value as JSON text.
    public var description: String {
        (try? Self.encode(self)).map { String(decoding: $0, as: UTF8.self) } ?? "not a number"
    }
}

extension JSON: ExpressibleByBooleanLiteral, ExpressibleByIntegerLiteral, ExpressibleByFloatLiteral,
    ExpressibleByStringInterpolation, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    public init(booleanLiteral value: Bool) { self = .bool(value) }
    public init(integerLiteral value: Int) { self = .int(value) }
    public init(floatLiteral value: Double) { self = .double(value) }
    public init(stringLiteral value: String) { self = .string(value) }
    public init(arrayLiteral elements: JSON...) { self = .array(elements) }
    public init(dictionaryLiteral fields: (String, JSON)...) {
        self = .object(Dictionary(fields) { $1 })
    }
}
