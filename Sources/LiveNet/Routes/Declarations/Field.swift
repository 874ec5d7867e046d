import LiveCodecs
import Protocols

/// What the reader and the OpenAPI description know about a field of a request.
///
/// The modifiers change the field itself, so only its declaration may call them.
public class AnyField: @unchecked Sendable {
    let name: String
    /// The name as a member of a JSON object, such as `if_match` for `If-Match`.
    let memberName: String
    /// The type, bounds and description.
    let schema: Schema
    /// Completes "It must be ...".
    let expectation: String
    /// False if null means that the field is absent.
    let acceptsNull: Bool
    /// A closure is specialized for its type. A method would look the type up for each value.
    let parse: (RawValue) throws(HTTPProblem) -> AnyFieldValue
    fileprivate(set) var isRequired = false
    /// The default as JSON.
    fileprivate(set) var defaultText: String?
    /// The field for which this one is another name.
    fileprivate(set) var original: AnyField? {
        didSet { originalID = original.map(ObjectIdentifier.init) }
    }
    private var originalID: ObjectIdentifier?
    /// Equal for a field and its aliases. Comparing it needs no reference counting.
    final var id: ObjectIdentifier { originalID ?? ObjectIdentifier(self) }
    private(set) var prerequisite: AnyField?
    private(set) var excluded: AnyField?
    private(set) var activators: [AnyField] = []
    private(set) var isRequiredWithoutToken = false
    private(set) var isList = false
    private(set) var hasPriorityOverEcho = false

    /// A field without a description is accepted, but not documented.
    var isDocumented: Bool { !schema.description.isEmpty }

    fileprivate init<Value>(_ name: String, of type: FieldType<Value>, _ description: String) {
        self.name = name
        memberName = String(name.lowercased().map { $0 == "-" ? "_" : $0 })
        schema = type.schema(description)
        expectation = type.expectation
        acceptsNull = type.acceptsNull
        parse = { [parse = type.parse] raw throws(HTTPProblem) in
            FieldValue(try parse(raw), of: raw.field)
        }
    }

    /// A value other than the default is refused unless `other` has one too.
    func requires(_ other: AnyField) -> Self {
        prerequisite = other
        return self
    }

    /// A value other than the default is refused if `other` has one too.
    func excludes(_ other: AnyField) -> Self {
        excluded = other
        return self
    }

    /// The field has no effect, whatever its value, unless one of `others` is sent.
    func ignored(without others: AnyField...) -> Self {
        activators = others
        return self
    }

    /// The field is required on a node that has no token to take it from.
    func requiredWithoutToken() -> Self {
        isRequiredWithoutToken = true
        return self
    }

    /// A value in the query replaces the one in a response that is sent back as the body.
    func overridesEcho() -> Self {
        hasPriorityOverEcho = true
        return self
    }

    /// Several header lines with this name form one comma-separated list (RFC 9110, 5.3).
    func list() -> Self {
        isList = true
        return self
    }
}

/// A field of a request. A route lists it under the place where clients send it, and the route's
/// handler gets its validated value as `request[field]`.
public final class Field<Value: Equatable & Sendable>: AnyField, @unchecked Sendable {
    /// The value if the field is absent; nil if it is required.
    private(set) var fallback: Value?

    /// A required field.
    public init(required name: String, _ type: FieldType<Value>, _ description: String) {
        super.init(name, of: type, description)
        isRequired = true
    }

    /// An optional field.
    public convenience init<Wrapped>(
        _ name: String, _ type: FieldType<Wrapped>, _ description: String
    ) where Value == Wrapped? {
        self.init(required: name, type.map { value, _ in value }, description)
        isRequired = false
        fallback = .some(nil)
    }

    /// A field with a default, which is written as a client would send it.
    convenience init(
        _ name: String, _ type: FieldType<Value>, default value: some JSONValue,
        _ description: String
    ) {
        self.init(required: name, type, description)
        var json: [UInt8] = []
        value.appendJSON(to: &json)
        fallback = try? type.parse(RawValue(field: self, content: .json(json[...], JSONReader())))
        precondition(fallback != nil, "the default of \(name) is invalid")
        isRequired = false
        defaultText = String(decoding: json, as: UTF8.self)
    }

    /// Both fields have one value, and must agree if both are sent. Either satisfies a requirement.
    func alias(of other: Field<Value>) -> Self {
        original = other
        isRequired = false
        return self
    }
}

/// The validated value of a field in one request.
class AnyFieldValue {
    final let field: AnyField
    /// The handler has asked for the value. Otherwise the response lists the field as ignored.
    final var wasUsed = false
    var isDefault: Bool { false }

    fileprivate init(field: AnyField) { self.field = field }

    func equals(_ other: AnyFieldValue) -> Bool { false }
}

final class FieldValue<Value: Equatable & Sendable>: AnyFieldValue {
    let value: Value
    override var isDefault: Bool { (field as? Field<Value>)?.fallback == value }

    fileprivate init(_ value: Value, of field: AnyField) {
        self.value = value
        super.init(field: field)
    }

    override func equals(_ other: AnyFieldValue) -> Bool {
        guard let other = other as? Self else { return false }
        // The services tell strings apart by their bytes, and normalizing a long one is slow.
        guard let text = value as? String, let otherText = other.value as? String else {
            return value == other.value
        }
        return text.utf8.elementsEqual(otherText.utf8)
    }
}
